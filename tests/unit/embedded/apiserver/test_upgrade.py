"""The objects' file is upgraded by its format number, and one from a later release is left alone."""

import sqlite3
from contextlib import closing
from pathlib import Path

import pytest

from faultlab_embedded.store import upgrade
from faultlab_embedded.store.errors import InternalError
from faultlab_embedded.store.open import open_registry
from faultlab_embedded.world import WorldError, up
from faultlab_embedded.world.home import WorldHome

from tests.support.platforms import needs_linux
from tests.support.sentences import assert_mentions


@pytest.fixture
def home(tmp_path: Path) -> WorldHome:
    """A home whose ConfigMap `paint` has the colour `r`."""
    home = WorldHome(tmp_path / "a home?#")
    registry = open_registry(home.database)
    registry.create("configmaps", {"metadata": {"name": "paint"}, "data": {"colour": "r"}})
    registry.close()
    return home


def extend_colour(connection: sqlite3.Connection) -> None:
    connection.execute("""update objects set data = cast(replace(data, '":"r', '":"rr') as blob)""")


def read_colour(home: WorldHome) -> str:
    with closing(open_registry(home.database)) as registry:
        return registry.get("configmaps", "default", "paint")["data"]["colour"]


def read_files(home: WorldHome) -> dict[Path, object]:
    paths = [home.path, *home.path.rglob("*")]
    return {path: (path.stat().st_mode, path.is_file() and path.read_bytes()) for path in paths}


def test_each_missing_step_runs_once(home: WorldHome, monkeypatch: pytest.MonkeyPatch) -> None:
    for colour in ("rr", "rrr"):
        monkeypatch.setattr(upgrade, "STEPS", (*upgrade.STEPS, extend_colour))
        assert [read_colour(home), read_colour(home)] == [colour, colour]


def test_a_failed_upgrade_is_undone(home: WorldHome, monkeypatch: pytest.MonkeyPatch) -> None:
    steps = (*upgrade.STEPS, extend_colour, lambda connection: connection.execute("drop table missing"))
    with monkeypatch.context() as patch:
        patch.setattr(upgrade, "STEPS", steps)
        with pytest.raises(InternalError, match="missing"):
            read_colour(home)
    assert read_colour(home) == "r"


@needs_linux
@pytest.mark.parametrize("was_closed", [True, False])
def test_a_home_from_a_later_release_is_refused_and_unchanged(home, monkeypatch, was_closed: bool) -> None:
    with monkeypatch.context() as patch:
        patch.setattr(upgrade, "STEPS", (*upgrade.STEPS, extend_colour))
        later = open_registry(home.database)
    if was_closed:
        later.close()
    monkeypatch.setattr("faultlab_embedded.world.launcher._start", lambda *_: None)
    before = read_files(home)
    with pytest.raises(WorldError) as refusal:
        up(home.path)
    assert_mentions(str(refusal.value), "later release", f"format {len(upgrade.STEPS) + 1}", "FAULTLAB_HOME")
    assert read_files(home) == before
    later.close()


def test_the_registry_refuses_a_later_format_too(home: WorldHome, monkeypatch: pytest.MonkeyPatch) -> None:
    with monkeypatch.context() as patch:
        patch.setattr(upgrade, "STEPS", (*upgrade.STEPS, extend_colour))
        read_colour(home)
    before = read_files(home)
    with pytest.raises(InternalError, match="later release"):
        read_colour(home)
    assert read_files(home) == before
