"""The lab deletes only what it created in a world's home."""

import pytest

from faultlab_embedded.world import WorldError, down, up
from faultlab_embedded.world.home import WorldHome

from tests.support.platforms import needs_linux

pytestmark = needs_linux


def write(folder, *names):
    for name in names:
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text("mine")


def list_files(folder):
    return {path.relative_to(folder).as_posix() for path in folder.rglob("*") if path.is_file()}


@pytest.mark.parametrize("name", ["thesis.txt", "logs/today.txt", "state/terraform.tfstate", "kubeconfig"])
def test_a_folder_that_is_in_use_is_refused_and_left_as_it_was(tmp_path, name):
    write(tmp_path, name)
    tmp_path.chmod(0o755)
    with pytest.raises(WorldError, match="FAULTLAB_HOME"):
        up(tmp_path, persist=False)
    with pytest.raises(WorldError, match="FAULTLAB_HOME"):
        down(tmp_path, purge=True)
    assert list_files(tmp_path) == {name}
    assert tmp_path.stat().st_mode & 0o777 == 0o755


def test_a_purge_keeps_files_that_were_added_to_the_home(tmp_path):
    WorldHome(tmp_path).make()
    write(tmp_path, "thesis.txt", "src/main.py", "claims/1/data", "pki/token", "temporary")
    down(tmp_path)
    assert list_files(tmp_path) == {"thesis.txt", "src/main.py", ".faultlab-home", "starting"}


@pytest.mark.parametrize(
    "names", [("state/registry.sqlite", "claims/1/data"), ("world.log", "alive"), ("progress/lessons/raft",)]
)
def test_a_released_home_without_a_marker_opens(tmp_path, names):
    write(tmp_path, *names)
    down(tmp_path)
    assert list_files(tmp_path) >= {*names, ".faultlab-home"}
