"""All files that `--locustfile` names are sent, and run together."""

from pathlib import Path
from typing import Any

import msgspec
import pytest

from faultlab.contract.locustfile.variables import FURTHER_FILES_VARIABLE
from faultlab_cli.errors import CliError
from faultlab_cli.runs.locustfile import with_locustfile
from faultlab_operator.resources.user_code import Locustfile

from tests.unit.workloads.load.program import LOAD, running, wait_for_status
from tests.unit.workloads.load.service.fake_service import serving
from tests.unit.workloads.load.service.test_audits import _report
from tests.unit.workloads.load.service.test_own_locustfile import _config

USER = """
from locust import HttpUser, constant, events, task

class {name}(HttpUser):
    wait_time = constant(0.05)

    @task
    def ask(self):
        self.client.get(PATH)

@events.test_stop.add_listener
def audit_{name}(**_):
    assert PATH
"""
FILES = {
    "loads/readers.py": "from writers import Writer\nPATH = '/read'" + USER.format(name="Reader"),
    "loads/writers.py": "PATH = '/write'" + USER.format(name="Writer"),
    "loads/more/admins.py": "from _paths import PATH" + USER.format(name="Admin"),
    "loads/more/_paths.py": "PATH = '/admin'",
    "twin.py": "PATH = '/twin'" + USER.format(name="Writer"),
    "notes/todo.txt": "",
}


@pytest.fixture(autouse=True)
def project(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    for name, text in FILES.items():
        (tmp_path / "project" / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / "project" / name).write_text(text)
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.chdir(tmp_path / "project")


def send(*options: str, own: Any = None, exclude: tuple[str, ...] = ()) -> Locustfile:
    document = with_locustfile({"spec": {"load": {"locustfile": own}}}, *map(Path, options), exclude=exclude)
    return Locustfile.model_validate(document["spec"]["load"]["locustfile"])


def configure(folder: Path, port: int, sent: Locustfile) -> Path:
    (folder / "files.json").write_bytes(msgspec.json.encode(sent.get_files()))
    own = {"files": str(folder / "files.json"), "place": sent.path, "env": sent.env}
    return _config(folder, port, sent.inline, own, users=3)


def test_repeated_options_lists_and_folders_mean_the_same() -> None:
    files = ("loads/more/admins.py", "loads/readers.py", "loads/writers.py")
    sent = send(*files)
    assert sent.files is not None
    assert sent.files.keys() == {"loads/more/_paths.py", *files[1:]}
    assert sent == send(",".join(files)) == send("loads") == send("loads/more,loads/readers.py", "loads")


def test_one_file_replaces_all_files_of_an_earlier_run() -> None:
    assert FURTHER_FILES_VARIABLE not in (send("twin.py", own=send("loads").wire()).env or {})


@pytest.mark.parametrize(
    ("option", "says"),
    [
        ("twin.py,missing.py", "missing.py: No such file"),
        ("twin.py,", "Is a directory"),
        ("notes", "no Python file"),
        ("twin.py,loads/writers.py", "writers.py is excluded"),
    ],
)
def test_no_named_file_is_left_out_in_silence(option: str, says: str) -> None:
    with pytest.raises(CliError, match=says):
        send(option, exclude=("writers.py",))


@pytest.mark.slow
def test_the_users_and_audits_of_all_files_run_once(tmp_path: Path, unused_tcp_port: int) -> None:
    sent = send("loads/readers.py", "loads")
    with (
        serving() as service,
        running(configure(tmp_path, service.server_port, sent), unused_tcp_port) as base,
    ):
        wait_for_status(base, lambda _: {"/read", "/write", "/admin"} <= set(service.paths))
        audits = [(audit.name, audit.outcome) for audit in _report(base).audits]
    assert sorted(audits) == [(f"audit_{name}", "passed") for name in ("Admin", "Reader", "Writer")]


@pytest.mark.slow
def test_two_classes_of_one_name_are_refused(tmp_path: Path) -> None:
    config = configure(tmp_path, 1, send("twin.py", "loads/writers.py"))
    done = LOAD.run(["--config", str(config), "--headless", "--run-time", "1s"])
    assert done.returncode == 2
    assert "each have a class Writer" in done.stderr
