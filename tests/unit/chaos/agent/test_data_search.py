"""The agent recognizes database files by their content, and changes nothing in the container."""

import dbm.dumb
import os
import shutil
import sqlite3
import time
from contextlib import closing
from pathlib import Path
from subprocess import PIPE, Popen
from types import SimpleNamespace

import msgspec
import pytest

from faultlab_chaos.agent import data_search
from faultlab_chaos.agent.containers import Container, ContainerFinder
from faultlab_chaos.agent.data_search import search_container, search_process
from faultlab_chaos.contract.data_search import DURABILITY_OFF, REDIS_LOG, SearchContainer
from faultlab_chaos.tracing.processes import read_start_ticks

from tests.support.platforms import needs_linux

pytestmark = needs_linux


@pytest.fixture
def volume(tmp_path, monkeypatch):
    """The only writable mount of this process, with a read-only one in it."""
    mounts = {"/": "other", str(tmp_path): "data", str(tmp_path / "seed"): "other"}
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


@pytest.mark.parametrize(
    ("modified_s", "forked_after_s", "count"),
    [(1, 1, 0), (1, -1, 1), (None, 1, 1)],
    ids=["unpacked by a pull", "moved there by the container", "written just now"],
)
def test_a_file_from_the_moment_of_the_start_counts_unless_it_was_unpacked(
    tmp_path, modified_s, forked_after_s, count
):
    write_database(file := tmp_path / "rpmdb.sqlite")
    os.utime(file, modified_s and (modified_s, modified_s))
    changed_s = file.stat().st_ctime
    walk = data_search._Walk((), changed_s - 2, time.monotonic() + 60, changed_s + forked_after_s)
    assert len(list(walk.read_heads(str(tmp_path), "/"))) == count


def test_the_process_began_when_the_kernel_says_but_not_after_the_containers_start(monkeypatch):
    monkeypatch.setattr(data_search, "search_process", lambda _pid, _since_s, forked_at_s: forked_at_s)
    before_s = time.time()
    with Popen(["cat"], stdin=PIPE) as child:
        after_s = time.time()
        container = Container("id", child.pid, read_start_ticks(child.pid))
    finder = SimpleNamespace(find=lambda _: {"": container})
    assert before_s - 0.1 < search_container(finder, SearchContainer("id", after_s + 60)) < after_s + 0.1
    assert search_container(finder, SearchContainer("id", 100)) == 101


@pytest.mark.parametrize("offset", [12, 16, 24], ids=["0.9 with 32 bits", "0.9", "1.0"])
def test_each_version_of_lmdb_is_recognized(volume, offset):
    (volume / "data.mdb").write_bytes(bytes(offset) + (0xBEEFC0DE).to_bytes(4, "little") + bytes(100))
    assert list_found() == [("LMDB", "data.mdb")]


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
    ("link", "source", "is_read"),
    [("..data", "/", True), ("other", "/..2027_01_03/settings", True), ("other", "/", False)],
    ids=["a Secret", "a subPath of a Secret", "a read-only claim"],
)
def test_settings_in_a_secret_are_read_and_not_reported(tmp_path, monkeypatch, link, source, is_read):
    write_database(tmp_path / "..2027_01_03" / "seed.db")
    (tmp_path / "..2027_01_03" / "settings").write_text("# canary\n" * 9999 + "synchronous_commit = off\n")
    (tmp_path / link).symlink_to("..2027_01_03")
    table = f"1 0 0:1 / / ro - overlay none rw\n2 1 0:2 {source} {tmp_path} ro - tmpfs none rw\n"
    with monkeypatch.context() as patch:
        patch.setattr(Path, "read_text", lambda *_, **__: table)
        mounts = data_search._read_mounts(os.getpid())
    monkeypatch.setattr(data_search, "_read_mounts", lambda _: mounts)
    data = search_process(os.getpid(), 0)
    assert (data.has_durability_off, data.files, data.plain_files) == (is_read, (), ())
    assert b"canary" not in msgspec.json.encode(data)


@pytest.mark.usefixtures("volume")
@pytest.mark.parametrize(
    ("argument", "variables", "is_off"),
    [("fsync=off", {}, True), ("-", {"ETCD_UNSAFE_NO_FSYNC": "true"}, True), ("fsync=on", {}, False)],
)
def test_settings_that_a_process_was_started_with_are_seen(argument, variables, is_off):
    with Popen(["sh", "-c", "echo; read line", argument], env=variables, stdin=PIPE, stdout=PIPE) as server:
        server.stdout.read(1)
        assert search_process(server.pid, 0).has_durability_off == is_off


@pytest.mark.parametrize(("folder", "count"), [("/etc/mysql", 1), ("/usr/share/mysql", 0)])
def test_settings_that_came_with_the_image_are_read_in_etc(tmp_path, folder, count):
    (tmp_path / "my.cnf").write_text("innodb_flush_log_at_trx_commit = 0")
    walk = data_search._Walk((), time.time() + 60, time.monotonic() + 60)
    assert len(list(walk.read_heads(str(tmp_path), folder))) == count


@pytest.mark.parametrize(
    "setting", ["--appendfsync no", "--no-sync", "fsync=on", "ETCD_UNSAFE_NO_FSYNC=false", "a=1 # fsync=off"]
)
def test_other_settings_leave_durability_on(setting):
    assert not DURABILITY_OFF.search(setting)


def test_the_kernels_file_systems_are_not_searched():
    mounts = data_search._read_mounts(os.getpid())
    assert (mounts["/proc"], mounts["/dev/shm"]) == ("other", "data")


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
