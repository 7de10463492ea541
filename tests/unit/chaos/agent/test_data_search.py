"""The agent recognizes database files by their content, and changes nothing in the container."""

import dbm.dumb
import os
import shutil
import sqlite3
import time
from contextlib import closing
from pathlib import Path
from subprocess import PIPE, Popen

import pytest

from faultlab_chaos.agent import data_search
from faultlab_chaos.agent.containers import ContainerFinder
from faultlab_chaos.agent.data_search import search_container, search_process
from faultlab_chaos.contract.data_search import DURABILITY_OFF, REDIS_LOG, SearchContainer

from tests.support.platforms import needs_linux

pytestmark = needs_linux


@pytest.fixture
def volume(tmp_path, monkeypatch):
    """The only writable mount of this process, with a read-only one in it."""
    mounts = {"/": False, str(tmp_path): True, str(tmp_path / "seed"): False}
    monkeypatch.setattr(data_search, "_read_mounts", lambda _: mounts)
    return tmp_path


def write_database(path: Path) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    with closing(sqlite3.connect(path)) as database:
        database.execute("create table notes (text)")


def list_found(since_s: float = 0) -> list[tuple[str, str]]:
    return sorted((file.format, Path(file.path).name) for file in search_process(os.getpid(), since_s).files)


def test_a_closed_database_is_found_under_any_name_and_a_name_alone_is_not_enough(volume):
    write_database(volume / "a" / ".b" / "picture.png")
    (volume / "notes.sqlite").write_text("plain text")
    with dbm.dumb.open(str(volume / "shelf"), "c") as shelf:
        shelf["key"] = "value"
    assert [found for found in list_found() if found[0] != "dbm"] == [("SQLite", "picture.png")]
    assert "dbm" in dict(list_found())


def test_links_pipes_and_read_only_mounts_are_passed_over(volume, tmp_path_factory):
    write_database(outside := tmp_path_factory.mktemp("outside") / "other.db")
    write_database(volume / "seed" / "seed.db")
    (volume / "file").symlink_to(outside)
    (volume / "folder").symlink_to(outside.parent)
    os.mkfifo(volume / "pipe")
    data = search_process(os.getpid(), 0)
    assert (data.files, data.unfinished_mounts) == ((), ())


def test_a_search_leaves_even_the_access_times_alone(volume):
    write_database(file := volume / "folder" / "notes.db")
    for path in (file, file.parent):
        os.utime(path, (1, 2))
    assert list_found()
    assert [path.stat().st_atime for path in (file, file.parent)] == [1, 1]


def test_old_files_count_on_a_volume_but_came_with_the_image_in_the_root(volume):
    write_database(volume / "old.db")
    later_s = time.time() + 60
    assert list_found(later_s) == [("SQLite", "old.db")]
    for since_s, count in ((0, 1), (later_s, 0)):
        walk = data_search._Walk((), since_s, time.monotonic() + 60)
        assert len(list(walk.read_heads(str(volume), "/"))) == count


def test_a_log_of_redis_counts_as_open_only_while_it_is(volume):
    with (volume / "appendonly.aof.1.incr.aof").open("w"):
        assert list_found() == [(REDIS_LOG, "appendonly.aof.1.incr.aof")]
    assert list_found() == []


def test_a_log_is_no_evidence_beside_a_second_redis_that_has_none(volume):
    (volume / "redis-server").symlink_to(shutil.which("cat"))
    with (volume / "appendonly.aof").open("w"):
        with Popen(["cat"], executable=volume / "redis-server", stdin=PIPE, stdout=PIPE, bufsize=0) as second:
            second.stdin.write(b"x")
            second.stdout.read(1)  # It runs under its new name by now.
            assert list_found() == []
        assert list_found() == [(REDIS_LOG, "appendonly.aof")]


@pytest.mark.parametrize(("limit", "value"), [("MAX_MOUNT_S", -1), ("MAX_DEPTH", 1)])
def test_a_mount_beyond_a_limit_is_reported_as_unfinished(volume, monkeypatch, limit, value):
    monkeypatch.setattr(data_search, limit, value)
    assert search_process(os.getpid(), 0).unfinished_mounts == (str(volume),)


def test_a_setting_that_was_changed_at_run_time_is_seen(volume):
    (volume / "postgresql.conf").write_text("#fsync = off\n" * 999)
    assert not search_process(os.getpid(), 0).has_durability_off
    (volume / "postgresql.auto.conf").write_text("# Do not edit.\n" * 99 + "synchronous_commit = 'off'\n")
    assert search_process(os.getpid(), 0).has_durability_off


@pytest.mark.parametrize(
    "setting", ["--appendfsync no", "--no-sync", "fsync=on", "ETCD_UNSAFE_NO_FSYNC=false", "a=1 # fsync=off"]
)
def test_other_settings_leave_durability_on(setting):
    assert not DURABILITY_OFF.search(setting)


def test_the_kernels_file_systems_are_not_searched():
    mounts = data_search._read_mounts(os.getpid())
    assert (mounts["/proc"], mounts["/dev/shm"]) == (False, True)


def test_a_container_that_is_gone_gives_an_error_and_not_an_empty_result(tmp_path):
    assert search_container(ContainerFinder([tmp_path]), SearchContainer("containerd://gone", 0)).error


def test_a_plain_file_counts_if_it_is_new_and_no_log_or_cache(volume):
    for name in ("logs/today", "a/__pycache__/b", ".cache/c", "d/server.pid", "e/old.txt"):
        (volume / name).parent.mkdir(parents=True)
        (volume / name).write_text("text")
    os.utime(volume / "e/old.txt", (1, 1))
    assert search_process(os.getpid(), 2).plain_files == ()
    (volume / "catalog").write_text("text")
    assert [Path(file.path).name for file in search_process(os.getpid(), 2).plain_files] == ["catalog"]
