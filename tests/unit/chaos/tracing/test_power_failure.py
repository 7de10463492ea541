"""What `loseUnsynced` drops, what it keeps, and which files it names, for each way to write and to sync."""

import fcntl
import mmap
import os
import random
import re
import sys
from pathlib import Path
from typing import get_args

import pytest
from msgspec.structs import replace

from faultlab_chaos.contract import wire
from faultlab_chaos.contract.wire import DiskInjection, InjectionState, UnfollowedFile
from faultlab_chaos.tracing.effects import unsynced
from faultlab_chaos.tracing.files import undo_log
from faultlab_chaos.tracing.files.requests import Write
from faultlab_chaos.tracing.syscalls import OpenFile, read_inode

from tests.unit.chaos.tracing.nodes import LEASE_MS, LOAD_IO_CALLS, Node, Program

PAGE = mmap.PAGESIZE
KERNEL = tuple(map(int, re.findall(r"\d+", os.uname().release)[:2]))
OLD = b"." * 3 * PAGE
READ_ONLY = "protection=mmap.PROT_READ"


class Store:
    """A program with `io_calls.py`, and with the open files `log` and `other`, which hold OLD."""

    def __init__(self, node: Node) -> None:
        self.node = node
        for name in ("log", "other"):
            (node.folder / name).write_bytes(OLD)
        self.program = self.start()
        self.fault = DiskInjection("f", LEASE_MS, (), action="loseUnsynced", path=str(node.folder))

    def start(self) -> Program:
        self.program = self.node.start()
        self.program(LOAD_IO_CALLS)
        self.program("(other := create('other'))")
        return self.program

    def __call__(self, expression: str) -> object:
        """Fails the test if the call fails."""
        if "submit" in expression:
            self._needs("syscall(IO_SETUP, 1, buffer(bytes(8)))", "asynchronous I/O")
        if "ring" in expression:
            self._needs("ring()[0]", "io_uring")
        result = self.program(expression)
        assert result != -1
        assert not isinstance(result, str), result
        return result

    def _needs(self, call: str, what: str) -> None:
        if self.program(call) < 0:
            pytest.skip(f"this kernel, or a seccomp filter, refuses {what}")

    def needs_listed_requests(self) -> None:
        if KERNEL < (6, 1):
            pytest.skip("this kernel does not list the requests of an io_uring")

    def begin(self) -> None:
        self.fault = replace(self.fault, pods=(self.program.pod,))
        self.node.apply(self.fault)

    def crash(self) -> InjectionState:
        self.program.crash()
        return self.node.heal(self.fault)

    def content(self, name: str = "log") -> bytes:
        return (self.node.folder / name).read_bytes()

    def named(self, reason: wire.UnfollowedReason, *names: str) -> set[UnfollowedFile]:
        return {UnfollowedFile(str(self.node.folder / name), reason) for name in names}


@pytest.fixture
def store(node: Node) -> Store:
    return Store(node)


SYNCS = {
    "fsync": "os.fsync({})",
    "msync": f"on_pages('msync', map_file({{}}, {READ_ONLY}), 4)",
    "aio fsync": "submit(iocb('fsync', {}))",
    "aio fdatasync": "submit(iocb('read', log, b'?'), iocb('fdatasync', {}))",
    "aio RWF_DSYNC": "submit(iocb('write', {}, b'.', 9, RWF_DSYNC))",
    "aio O_DSYNC": "submit(iocb('writev', create('/proc/self/fd/%d' % {}, os.O_DSYNC), b'.', 9))",
    "sendfile O_DSYNC": "os.sendfile(create('/proc/self/fd/%d' % {}, os.O_DSYNC), log, 0, 1)",
    "ring fsync": "through_ring('fsync', {})",
    "fsync of stderr": "os.fsync(os.dup2({}, 2))",
}


@pytest.mark.slow
@pytest.mark.parametrize("sync", SYNCS)
def test_a_sync_protects_its_own_file_and_no_other(store: Store, sync: str) -> None:
    if "ring" in sync:
        store.needs_listed_requests()
    store.begin()
    store("os.write(log, b'new'), os.write(other, b'new')")
    store(SYNCS[sync].format("other"))
    state = store.crash()
    assert (store.content("other")[:3], store.content()) == (b"new", OLD)
    assert (state.counters["lostBytes"], state.unfollowed) == (3, ())


NO_SYNCS = {
    "MS_ASYNC": f"on_pages('msync', map_file(log, {READ_ONLY}), 1)",
    "msync of another page": f"on_pages('msync', map_file(log, first=1, {READ_ONLY}), 4)",
    "msync of a mapping's end": f"on_pages('msync', map_file(log, 2, {READ_ONLY}) + PAGE, 4)",
    "msync of a private mapping": "on_pages('msync', map_file(log, kind=mmap.MAP_PRIVATE), 4)",
    "sync_file_range": "libc.sync_file_range(log, ctypes.c_long(0), ctypes.c_long(0), 7)",
    "syncfs of another file system": "libc.syncfs(os.open('/proc', os.O_RDONLY))",
    "aio read": "submit(iocb('read', log, b'?'))",
    "aio with bad addresses": "submit(1), submit(iocb('write', 999, b'?'))",
    "ring read": "through_ring('read', log, b'?')",
    "ring write to a pipe": "through_ring('write', os.pipe()[1], b'?')",
    "no ring": "syscall(IO_URING_ENTER, log, 1, 0, 0, 0, 0), 0",
    "truncation of another file": "os.truncate('other', 0), os.truncate(os.path.abspath('other'), 0)",
    "ftruncate that extends": "os.ftruncate(log, 9 * PAGE)",
    "fallocate": "os.posix_fallocate(log, 0, 9 * PAGE)",
    "openat2": "openat2(b'log', os.O_RDWR), 0",
    "writev with a bad address": "libc.writev(other, 1, 1), 0",
}


@pytest.mark.slow
@pytest.mark.parametrize("call", NO_SYNCS)
def test_what_is_no_sync_protects_nothing(store: Store, call: str) -> None:
    if "ring" in call:
        store.needs_listed_requests()
    if "syncfs" in call and "overlay" in _file_system_of(store.node.folder):
        pytest.skip("a syncfs may reach any file on overlayfs")
    store.begin()
    store("os.write(log, b'new')")
    store(NO_SYNCS[call])
    assert store.crash().unfollowed == ()
    assert store.content() == OLD


def _file_system_of(folder: Path) -> str:
    mounts = [line.split() for line in Path("/proc/self/mounts").read_text().splitlines()]
    return max((len(at), kind) for _, at, kind, *_ in mounts if folder.is_relative_to(at))[1]


def test_syncfs_protects_every_file_of_its_file_system(store: Store) -> None:
    """The call counts on entry. The kernel refuses O_PATH, so the disk of other tests is not held up."""
    store.begin()
    store("os.write(log, b'new'), os.write(other, b'new')")
    store.program("libc.syncfs(os.open('.', os.O_PATH))")
    store.crash()
    assert store.content()[:3] == store.content("other")[:3] == b"new"


WRITES = {
    "sendfile": "os.lseek(log, {at}, 0), os.sendfile(log, source, 0, 2**30)",
    "copy_file_range": "os.lseek(log, {at}, 0), copy_file_range(source, log, 2**30, 0)",
    "copy_file_range to an offset": "copy_file_range(source, log, 2**30, 0, {at})",
    "splice": "os.splice(piped(b'x' * PAGE), log, 2**30, None, {at})",
    "aio": "submit(iocb('write', log, b'x' * PAGE, {at}))",
    "aio vectors": "submit(iocb('writev', log, b'x' * PAGE, {at}), 1, iocb('write', log, b'?'))",
    "aio O_DIRECT": "submit(iocb('write', create('log', os.O_DIRECT), b'x' * PAGE, {at}))",
}


@pytest.mark.slow
@pytest.mark.parametrize("write", WRITES)
def test_each_way_to_write_is_undone_back_to_the_last_sync(store: Store, write: str) -> None:
    (store.node.folder / "source").write_bytes(b"x" * PAGE)
    store("(source := create('source'))")
    if "O_DIRECT" in write and store.program("create('log', os.O_DIRECT)") == "EINVAL":
        pytest.skip("this file system has no O_DIRECT")
    store.begin()
    store(WRITES[write].format(at=0) + ", os.fdatasync(log)")
    for at in (PAGE, 3 * PAGE):
        store(WRITES[write].format(at=at))
    assert store.content().count(b"x") == 3 * PAGE
    state = store.crash()
    assert store.content() == b"x" * PAGE + OLD[PAGE:]
    assert (state.counters["lostWrites"], state.counters["lostBytes"]) == (2, 2 * PAGE)


def test_msync_keeps_the_appends_that_lead_up_to_its_pages(store: Store) -> None:
    store.begin()
    store("os.pwrite(log, b'lost', 0)")
    for page in (3, 4, 5):
        store(f"os.pwrite(log, b'x' * PAGE, {page} * PAGE)")
    store(f"on_pages('msync', map_file(log, 6, {READ_ONLY}) + 4 * PAGE, 4)")
    store.crash()
    assert store.content() == OLD + b"x" * 2 * PAGE


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(5))
def test_no_synced_byte_is_ever_dropped(store: Store, seed: int) -> None:
    """Each write has a value of its own. A byte may end as it was at its last sync, or as any later write."""
    draw = random.Random(seed)
    store.begin()
    store(f"(view := map_file(log, 8, {READ_ONLY}))")
    synced, since = dict(enumerate(OLD)), []
    for value in range(100, 140):
        if draw.random() < 0.8:
            at, length = draw.randrange(len(store.content()) + 1), draw.randrange(1, PAGE // 2)
            store(f"os.pwrite(log, bytes([{value}]) * {length}, {at})")
            since.append((value, range(at, at + length)))
        else:
            page = draw.randrange(5)
            store(f"on_pages('msync', view + {page} * PAGE, 4)")
            synced |= dict(enumerate(store.content()[page * PAGE : (page + 1) * PAGE], page * PAGE))
    assert store.crash().counters["lostBytes"]
    left, written = store.content(), dict(since)
    for at, value in synced.items():
        assert left[at] == value or (left[at] > value and at in written[left[at]]), at


MAPPINGS = {
    "mmap": "(view := map_file(log))",
    "mprotect": f"(view := map_file(log, {READ_ONLY})), on_pages('mprotect', view, 3)",
}


@pytest.mark.slow
@pytest.mark.parametrize("before", [True, False], ids=["before the fault", "during it"])
@pytest.mark.parametrize("mapping", MAPPINGS)
def test_a_writable_mapping_is_left_alone_and_named(store: Store, mapping: str, before: bool) -> None:
    if before:
        store(MAPPINGS[mapping])
    store.begin()
    store("os.write(log, b'written')")
    if not before:
        store(MAPPINGS[mapping])
    store("store(view, b'map')")
    state = store.crash()
    assert store.content()[:7] == b"maptten"
    assert set(state.unfollowed) == store.named("mapped", "log")


@pytest.mark.slow
def test_a_store_that_only_maps_is_under_the_fault_and_named_once_over_restarts(store: Store) -> None:
    for _ in range(2):
        store("(view := map_file(log))")
        store.begin()
        store("store(view, b'map')")
        store.node.proven(store.fault)
        store.program.crash()
        store.start()
    assert store.node.heal(store.fault).unfollowed == tuple(store.named("mapped", "log"))


def test_writes_beside_a_mapping_are_still_lost(store: Store) -> None:
    store("(view := map_file(log))")
    store.begin()
    store("os.pwrite(log, b'lost', 3 * PAGE), store(view, b'map'), on_pages('msync', view, 4)")
    store.crash()
    assert store.content() == b"map" + OLD[3:]


def test_a_file_is_followed_again_once_it_is_unmapped(store: Store) -> None:
    store.begin()
    store("on_pages('munmap', map_file(log)), os.write(log, b'lost')")
    store.crash()
    assert store.content() == OLD


def test_a_mapping_that_grows_is_left_alone_in_its_new_part(store: Store) -> None:
    store("(view := mmap.mmap(log, 3 * PAGE), view.resize(PAGE), os.ftruncate(log, 3 * PAGE)) and 0")
    store.begin()
    store(
        "view.resize(3 * PAGE), os.pwrite(log, b'written', 2 * PAGE), view.seek(2 * PAGE), view.write(b'map')"
    )
    store.crash()
    assert store.content()[2 * PAGE :].startswith(b"maptten")


def test_only_a_few_files_are_named_and_only_those_under_the_path(store: Store) -> None:
    store.fault = replace(store.fault, path="/*.index")
    store.begin()
    store("map_file(log)")
    store("[map_file(create(b'\\xff\\n%d.index' % number)) for number in range(20)]")
    state = store.crash()
    names = [f"??{number}.index" for number in range(wire.MAX_UNFOLLOWED)]
    assert set(state.unfollowed) == store.named("mapped", *names)


@pytest.mark.parametrize("write", ["os.write(other, b'new')", "store(map_file(other), b'new')"])
@pytest.mark.parametrize("on_volume", [True, False])
def test_a_write_outside_the_path_is_named_if_it_is_on_a_volume(
    store: Store, write: str, on_volume: bool
) -> None:
    volume = str(store.node.folder if on_volume else store.node.folder / "oth")
    store.fault = replace(store.fault, path="/*/log", volumes={store.program.pod.name: (volume,)})
    store.begin()
    store(f"os.write(log, b'lost'), {write}")
    assert set(store.crash().unfollowed) == (store.named("outsidePath", "other") if on_volume else set())
    assert (store.content("other")[:3], store.content()) == (b"new", OLD)


def test_an_excluded_file_loses_nothing_and_is_not_named(store: Store) -> None:
    volumes = {store.program.pod.name: (str(store.node.folder),)}
    store.fault = replace(store.fault, exclude=("/*/other", "/*.index"), volumes=volumes)
    store.begin()
    store("os.write(log, b'lost'), os.write(other, b'new'), map_file(create('a.index'))")
    assert not store.crash().unfollowed
    assert (store.content("other")[:3], store.content()) == (b"new", OLD)


def test_a_file_that_a_ring_writes_is_left_alone_and_named(store: Store) -> None:
    store.needs_listed_requests()
    store.begin()
    store("os.write(log, b'lost'), os.write(other, b'one')")
    store("through_ring('write', other, b'two', 3), os.pwrite(other, b'three', 6)")
    state = store.crash()
    assert (store.content("other")[:11], store.content()) == (b"onetwothree", OLD)
    assert set(state.unfollowed) == store.named("ioUring", "other")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("before", "during"),
    [("0", "through_ring('fsync', log, flags=FIXED_FILE)"), ("0", "ring(SQPOLL)"), ("ring(SQPOLL)", "0")],
    ids=["registered file", "polled", "polled since before the fault"],
)
def test_all_files_are_left_alone_where_a_ring_may_sync_unseen(
    store: Store, before: str, during: str
) -> None:
    if "SQPOLL" in before + during and KERNEL < (5, 12):
        pytest.skip("this kernel's polling threads belong to no process")
    store(before)
    store.begin()
    store("os.write(log, b'one')")
    store(during)
    store("os.write(log, b'two')")
    state = store.crash()
    assert store.content()[:6] == b"onetwo"
    assert set(state.unfollowed) == store.named("ioUring", "log", "other")


@pytest.mark.skipif(os.geteuid() == 0, reason="root may open any file")
def test_a_file_that_the_tracer_cannot_open_is_named_and_protects_no_other(store: Store) -> None:
    store.begin()
    store("os.write(log, b'lost'), os.fchmod(other, 0o400), os.write(other, b'new')")
    assert set(store.crash().unfollowed) == store.named("unreadable", "other")
    assert (store.content("other")[:3], store.content()) == (b"new", OLD)


def test_a_file_whose_attribute_syncs_every_write_loses_nothing(store: Store) -> None:
    get_flags, set_flags, synchronous = 0x80086601, 0x40086602, 0x8
    with (store.node.folder / "log").open() as log:
        try:
            flags = int.from_bytes(fcntl.ioctl(log, get_flags, bytes(8)), sys.byteorder)
            fcntl.ioctl(log, set_flags, (flags | synchronous).to_bytes(8, sys.byteorder))
        except OSError:
            pytest.skip("this file system has no such attribute")
    store.begin()
    store("os.write(log, b'new')")
    assert store.crash().counters["crashes"] == 1
    assert store.content()[:3] == b"new"


def test_a_later_write_does_not_cut_off_a_synchronous_one_that_is_still_under_way(tmp_path: Path) -> None:
    log = undo_log.UndoLog()
    with (tmp_path / "log").open("wb", buffering=0) as opened:
        file, inode = OpenFile(os.getpid(), opened.fileno()), read_inode(opened.fileno())
        log.keep_future_write(inode, Write(file, 0, 6, synchronous=True))
        log.record(inode, Write(file, 6, 5, synchronous=False))
        opened.write(b"syncedlater")
        log.record(inode, Write(file, 11, 4, synchronous=False))
        opened.write(b"lost")
    log.undo()
    assert (tmp_path / "log").read_bytes() == b"syncedlater"


def test_the_worker_and_the_contract_agree() -> None:
    assert unsynced.MAX_REPORTED == wire.MAX_UNFOLLOWED
    reasons = (unsynced.MAPPED, unsynced.IO_URING, unsynced.UNREADABLE, unsynced.OUTSIDE_PATH)
    assert get_args(wire.UnfollowedReason) == reasons


@pytest.mark.parametrize(("bound", "limit"), [("MAX_FILES", 2), ("MAX_BYTES", 5 * len(OLD) // 2)])
def test_a_full_log_treats_its_oldest_write_as_durable(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, bound: str, limit: int
) -> None:
    monkeypatch.setattr(undo_log, bound, limit)
    log = undo_log.UndoLog()
    new = b"x" * len(OLD)
    paths = [tmp_path / name for name in "abc"]
    for path in paths:
        path.write_bytes(OLD)
        with path.open("r+b") as opened:
            file = OpenFile(os.getpid(), opened.fileno())
            log.record(read_inode(file.link), Write(file, 0, len(new), synchronous=False))
            opened.write(new)
    log.undo()
    assert [path.read_bytes() for path in paths] == [new, OLD, OLD]


def test_a_punched_hole_is_not_filled_with_old_data(store: Store) -> None:
    store.begin()
    store("os.write(log, b'new'), os.write(other, b'lost')")
    keep_size, punch_hole = 1, 2
    call = "libc.fallocate({}, {}, ctypes.c_long(0), ctypes.c_long(PAGE))"
    if store.program(call.format("log", keep_size | punch_hole)):
        pytest.skip("this file system cannot punch holes")
    store(call.format("other", keep_size))
    store.crash()
    assert (store.content(), store.content("other")) == (bytes(PAGE) + OLD[PAGE:], OLD)


def test_a_truncation_by_a_path_that_only_the_container_can_follow_is_not_undone(store: Store) -> None:
    store.begin()
    store("os.write(log, b'new'), os.truncate('/proc/self/fd/%d' % os.dup2(log, 200), 2)")
    store.crash()
    assert store.content() == b"ne"


def test_both_of_two_writable_mappings_of_a_file_are_left_alone(store: Store) -> None:
    store("map_file(log), map_file(log, first=2)")
    store.begin()
    store("os.pwrite(log, b'x', 0), os.pwrite(log, b'x', 2 * PAGE)")
    store.crash()
    assert store.content()[::PAGE] == b"x.x"


def test_an_asynchronous_write_outside_the_path_is_kept(store: Store) -> None:
    store.fault = replace(store.fault, path=str(store.node.folder / "log"))
    store.begin()
    store("submit(iocb('write', other, b'new'), iocb('write', log, b'lost'))")
    store.crash()
    assert (store.content("other")[:3], store.content()) == (b"new", OLD)
