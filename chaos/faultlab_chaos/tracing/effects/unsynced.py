"""Turns a crash into a power failure: writes that were not synced are undone before the container restarts.

Each write is recorded in an undo log, and is removed from it when its file is synced. Synced data must never
be lost. So where the tracer cannot see a file's writes or its syncs, it leaves the file alone and reports it.
It also reports the files that are written on a volume outside the path, from which a store may recover.
"""

import errno
import mmap
import os
import time
from collections.abc import Callable, Sequence
from contextlib import suppress

from faultlab_chaos.tracing import syscalls
from faultlab_chaos.tracing.effects.base import Effect, to_printable
from faultlab_chaos.tracing.effects.calls import matches_path
from faultlab_chaos.tracing.files import file_systems, requests, rings
from faultlab_chaos.tracing.files.mappings import KnownMappings, Mapping, read_mappings
from faultlab_chaos.tracing.files.requests import Sync, Write
from faultlab_chaos.tracing.files.undo_log import Entry, UndoLog
from faultlab_chaos.tracing.processes import read_process_tree, read_status
from faultlab_chaos.tracing.syscalls import Call, Inode, OpenFile, look_up_numbers, read_inode, strip_tag

MAX_REPORTED = 8
"""The same limit as `wire.MAX_UNFOLLOWED`, which the worker cannot import."""
MAPPED, IO_URING, UNREADABLE, OUTSIDE_PATH = "mapped", "ioUring", "unreadable", "outsidePath"
"""The values of `wire.UnfollowedReason`."""
_MAX_REMEMBERED = 4096
_SCAN_EVERY_S = 1.0
_MAX_SCAN_SHARE = 0.02
"""The maximum share of the tracer's time for regular scans, during which the container's calls wait."""
_MS_SYNC = 0x4
_FALLOC_KEEP_SIZE = 0x1
_CALL_WILL_FAIL = (errno.ENOENT, errno.EFAULT, errno.ESRCH)
"""The errors that mean the traced call will fail too: a closed descriptor, a bad address, or a dead thread.
"""

_WRITES = syscalls.WRITES | requests.COPIES
_MMAP = look_up_numbers("mmap")
_MUNMAP = look_up_numbers("munmap")
_PROTECTS = look_up_numbers("mprotect", "pkey_mprotect")
_CHANGES_MAPPING = _PROTECTS | _MUNMAP | look_up_numbers("mremap")


class LoseUnsynced(Effect):
    """Records the unsynced writes to files under `path`, and undoes them if the container crashes.

    Files that match a pattern in `exclude` lose nothing and are not reported. `volumes` are mount points.
    """

    def __init__(self, process: int, path: str, exclude: Sequence[str], volumes: Sequence[str]) -> None:
        super().__init__(process)
        self.problem = f"it has not written to a file under {path} yet"
        self._path = path
        self._exclude = exclude
        self._volumes = tuple(f"{volume}/" for volume in volumes)
        self._log = UndoLog()
        self._mappings = KnownMappings()
        self._syncing: dict[int, tuple[Inode, int | None]] = {}
        """The sync that each thread is in, as the file and the last entry that it covers (None for all)."""
        self._writing: dict[int, dict[int, Entry]] = {}
        """The entries of the write that each thread is in, by their index in the call."""
        self._reported: set[str] = set()
        self._left_alone: dict[Inode, str] = {}
        """The files of which nothing is undone, with the reason."""
        self._all_left_alone = ""
        """Why all files are left alone, once a sync of any file could go unseen. Empty until then."""

        # sync_file_range is not among them: it flushes neither the file's size nor the disk's cache.
        self._before = _index_by_call_number(
            (_WRITES, self._before_write),
            (syscalls.SYNCS, self._before_fsync),
            (look_up_numbers("msync"), self._before_msync),
            (look_up_numbers("syncfs"), self._before_syncfs),
            (look_up_numbers("sync"), lambda _: self._log.keep_all()),
            (look_up_numbers("ftruncate"), lambda call: self._resize(call.link, call.arguments[1])),
            (look_up_numbers("truncate"), self._before_truncate),
            (look_up_numbers("fallocate"), self._before_fallocate),
            (look_up_numbers("io_submit"), self._before_io_submit),
            (look_up_numbers("io_uring_setup"), self._before_ring_setup),
            (look_up_numbers("io_uring_enter"), self._before_ring_enter),
        )
        self._after = _index_by_call_number(
            (_WRITES, self._after_write),
            (syscalls.SYNCS, self._after_sync),
            (look_up_numbers("io_submit"), self._after_io_submit),
            (syscalls.OPENS, self._after_open),
            (_MMAP, self._after_mmap),
            (_CHANGES_MAPPING, self._after_change_of_mapping),
        )
        self.intercepts = frozenset({*self._before, *self._after})

    def begin(self) -> None:
        """Schedules the first scan of the container for as soon as calls are intercepted."""
        # Not now: a mapping could be made between the scan and the first intercepted call.
        self.wake_at = 0.0

    def wake(self, now: float) -> None:
        """Scans for mappings and rings that no call has shown, and schedules the next scan."""
        self._scan()
        self.wake_at = now + max(_SCAN_EVERY_S, (time.monotonic() - now) / _MAX_SCAN_SHARE)

    def selects(self, call: Call) -> bool:
        """Returns whether an intercepted call may write, truncate, sync or map a file."""
        address, length, protection, flags, *_ = call.arguments
        if call.number in _WRITES:
            return bool(call.path)  # Any path: a recorded file may have been renamed since.
        if call.number in syscalls.OPENS:
            return requests.truncates(call)
        if call.number in _MMAP:
            return bool(flags & mmap.MAP_SHARED and not flags & mmap.MAP_ANONYMOUS)
        if call.number in _PROTECTS and not protection & mmap.PROT_WRITE:
            return False
        if call.number in _CHANGES_MAPPING:
            return self._mappings.has_mapping_at(strip_tag(address), length)
        return True

    def before_call(self, call: Call) -> None:
        """Runs the call's entry handler, and stops following all files after an unexpected OSError."""
        # A thread that has ended inside a call leaves these behind, and its id may be used again.
        self._syncing.pop(call.thread, None)
        self._writing.pop(call.thread, None)
        try:
            if call.number in self._before:
                self._before[call.number](call)
        except OSError as error:
            if error.errno not in _CALL_WILL_FAIL:
                self._leave_all_alone(UNREADABLE)

    def after_call(self, call: Call, result: int) -> None:
        """Runs the call's exit handler, and treats all recorded writes as durable after an OSError."""
        try:
            if call.number in self._after:
                self._after[call.number](call, result)
        except OSError:  # Another thread has closed the descriptor, so the call may have met any file.
            self._log.keep_all()

    def on_exit(self, exit_code: int) -> None:
        """Undoes the unsynced writes after a non-zero exit, and records the losses as damage."""
        if exit_code == 0:
            return
        self.counters["crashes"] += 1
        for loss in self._log.undo():
            self.counters["lostWrites"] += loss.writes
            self.counters["lostBytes"] += loss.length
            self.damage.append(
                {"path": to_printable(loss.path), "offset": loss.offset, "lostBytes": loss.length}
            )

    def end(self) -> None:
        """Treats all recorded writes as durable, so that nothing is undone after the fault."""
        self._log.keep_all()

    # Writes.

    def _before_write(self, call: Call) -> None:
        """Records a write in the undo log if it can be undone, and notes a synchronous write as a sync."""
        write = requests.parse_write(call)
        inode = read_inode(call.link)
        if write.synchronous:
            self._syncing[call.thread] = inode, None
        if self._can_undo(inode, write) and (entry := self._record(inode, write)):
            self._writing[call.thread] = {0: entry}

    def _after_write(self, call: Call, result: int) -> None:
        """Shortens the log entry of a partial or failed write, and makes a synchronous write durable."""
        for entry in self._writing.pop(call.thread, {}).values():
            if result < entry.length:
                self._log.shorten(entry, max(result, 0))
        self._after_sync(call, result)

    def _before_io_submit(self, call: Call) -> None:
        """Records the writes of an io_submit, and counts its syncs as done at once.

        Another thread may learn that a sync has completed before this call returns.
        """
        entries = self._writing[call.thread] = {}
        for index, request in requests.iter_submitted(call):
            inode = read_inode(request.file.link)
            if isinstance(request, Sync):
                self._log.keep(inode)
            elif not self._can_undo(inode, request):
                continue
            elif request.synchronous:
                self._log.keep_future_write(inode, request)
            elif entry := self._record(inode, request):
                entries[index] = entry

    def _after_io_submit(self, call: Call, accepted: int) -> None:
        """Empties the log entries of the asynchronous writes that io_submit did not accept."""
        for index, entry in self._writing.pop(call.thread, {}).items():
            if index >= accepted:
                self._log.shorten(entry, 0)

    def _can_undo(self, inode: Inode, write: Write) -> bool:
        """Counts a write that is about to happen, and returns whether it can be undone.

        If it cannot, the earlier writes that it builds on are marked as durable.
        """
        path = write.file.path
        if not write.length or (write.offset or 0) < 0:
            return False
        if self._is_excluded(path) or not matches_path(path, self._path):
            self._log.keep(inode)
            self._report_unfollowed(path, OUTSIDE_PATH)
            return False
        self.problem = ""
        self.counters["writes"] += 1

        if reason := self._all_left_alone or self._left_alone.get(inode):
            self._report_unfollowed(path, reason)
            return False
        if inode in self._mappings.writable:
            if self._mappings.outdated:
                self._scan()
            offset = os.stat(write.file.link).st_size if write.offset is None else write.offset
            byte_range = range(offset, offset + write.length)
            if self._all_left_alone or self._mappings.can_write(inode, byte_range):
                self._log.keep_range(inode, byte_range)
                return False
        return True

    def _record(self, inode: Inode, write: Write) -> Entry | None:
        """Adds a write to the undo log and returns its entry.

        After an OSError, treats the file's writes as durable and returns None.
        """
        try:
            return self._log.record(inode, write)
        except OSError as error:
            self._log.keep(inode)
            if isinstance(error, PermissionError):
                self._leave_alone(inode, write.file.path, UNREADABLE)
            return None

    # Changes of a file's size.

    def _resize(self, file: str, size: int) -> None:
        """Tells the undo log that a file is about to grow, or forgets the file's entries if it shrinks."""
        inode = read_inode(file)
        if size >= os.stat(file).st_size:
            self._log.allow_size(inode, size)
        else:
            self._log.start_over(inode)

    def _before_truncate(self, call: Call) -> None:
        """Records the new size of the file at the call's path, or keeps all writes if it is not found."""
        try:
            self._resize(requests.read_path_argument(call), call.arguments[1])
        except FileNotFoundError:  # It may lead through a link that only the container can follow.
            self._log.keep_all()

    def _before_fallocate(self, call: Call) -> None:
        """Records the growth that fallocate causes, or forgets the entries if data may change."""
        _, mode, offset, length, *_ = call.arguments
        if mode & 0xFFFFFFFF == 0:
            self._log.allow_size(read_inode(call.link), offset + length)
        elif mode & 0xFFFFFFFF != _FALLOC_KEEP_SIZE:
            self._log.start_over(read_inode(call.link))

    def _after_open(self, call: Call, result: int) -> None:
        """Forgets the log entries of a file that a successful open has truncated."""
        if result >= 0:
            self._log.start_over(read_inode(OpenFile(call.thread, result).link))

    # Syncs.

    def _before_fsync(self, call: Call) -> None:
        """Remembers the file and the latest recorded write, which is as far as this sync will cover."""
        self._syncing[call.thread] = read_inode(call.link), self._log.latest

    def _after_sync(self, call: Call, result: int) -> None:
        """Marks the writes that the thread's sync covered as durable, if the call succeeded."""
        covered = self._syncing.pop(call.thread, None)
        if covered is not None and result >= 0:
            self._log.keep(*covered)

    def _before_msync(self, call: Call) -> None:
        """Marks the synced range of a mapped file as durable, including data from `write`.

        MS_ASYNC does nothing on Linux.
        """
        address, length, flags, *_ = call.arguments
        if not (flags & _MS_SYNC and self._log):
            return
        for mapping in read_mappings(call.thread):
            if byte_range := mapping.to_file_range(strip_tag(address), _round_up_to_pages(length)):
                # Compare only inode numbers: a mapping whose name is gone may show another device than stat
                # does.
                candidates = (mapping.resolve_inode()[1], mapping.listed_inode[1])
                for inode, _, _ in self._log.list_files():
                    if inode[1] in candidates:
                        self._log.keep_range(inode, byte_range)

    def _before_syncfs(self, call: Call) -> None:
        """Marks the writes of all files that may be on the synced file system as durable."""
        for inode, _, link in self._log.list_files():
            if file_systems.may_share_file_system(call.link, link):
                self._log.keep(inode)

    # io_uring.

    def _before_ring_setup(self, call: Call) -> None:
        """Stops following all files if the new io_uring uses SQPOLL, whose requests need no system call."""
        if requests.read_setup_flags(call) & rings.SETUP_SQPOLL:
            self._leave_all_alone(IO_URING)

    def _before_ring_enter(self, call: Call) -> None:
        """Applies the syncs pending in an io_uring, and stops following the files that the ring changes.

        Stops following all files if the ring cannot be read.
        """
        if self._all_left_alone:
            return
        found = rings.read_pending_requests(call)
        if found is None:
            self._leave_all_alone(IO_URING)
            return
        for file in found.synced:
            with suppress(FileNotFoundError):  # Only this request fails.
                self._log.keep(read_inode(file.link))
        for file in found.changed:
            if file.path:
                self._leave_alone(read_inode(file.link), file.path, IO_URING)

    # Mappings.

    def _after_mmap(self, call: Call, address: int) -> None:
        """Records a new shared mapping of a file, and marks the file's writable mapped range as durable."""
        _, length, protection, _, descriptor, offset = call.arguments
        file = OpenFile(call.thread, descriptor & 0xFFFFFFFF)
        if address < 0 or not file.path:
            return
        writable = bool(protection & mmap.PROT_WRITE)
        inode = read_inode(file.link)
        self._mappings.add(
            Mapping(call.thread, address, _round_up_to_pages(length), writable, offset, inode, file.path)
        )
        if inode in self._mappings.writable:
            self._leave_mapped_range_alone(inode)

    def _after_change_of_mapping(self, call: Call, result: int) -> None:
        """Marks the known mappings as outdated after munmap, or rescans after another successful change."""
        if call.number in _MUNMAP:
            self._mappings.outdated = True
        elif result >= 0:
            self._scan()

    def _leave_mapped_range_alone(self, inode: Inode) -> None:
        """Marks the mapped range of a file as durable, and reports the file as unfollowed.

        Undoing a write in that range could destroy a later write through the mapping, or leave half of a
        page.
        """
        path, byte_range = self._mappings.writable[inode]
        self._log.keep_range(inode, byte_range)
        self._report_unfollowed(path, MAPPED)

    def _scan(self) -> None:
        """Finds what no intercepted call has shown, such as mappings and rings from before the fault.

        Refreshes the known mappings, and stops following the ranges that are mapped writable, or all files if
        an io_uring polls.
        """
        found: list[Mapping] = []
        for process, threads in read_process_tree(self.process).items():
            if any(map(rings.is_polling, threads)):
                self._leave_all_alone(IO_URING)
            # The main thread may have ended before the others, and then it shows nothing.
            has_ended = read_status(process).get("State", "").startswith("Z")
            with suppress(OSError):
                found += read_mappings(threads[-1] if has_ended and threads else process)
        self._mappings = KnownMappings(found)
        for inode in self._mappings.writable:
            self._leave_mapped_range_alone(inode)
        if self._all_left_alone:
            self._report_open_files()

    # Files that cannot be followed.

    def _leave_alone(self, inode: Inode, path: str, reason: str) -> None:
        """Stops following one file: treats its recorded writes as durable, and reports it.

        Stops following all files once more than `_MAX_REMEMBERED` are left alone.
        """
        self._log.keep(inode)
        self._report_unfollowed(path, reason)
        self._left_alone[inode] = reason
        if len(self._left_alone) > _MAX_REMEMBERED:
            self._leave_all_alone(reason)

    def _leave_all_alone(self, reason: str) -> None:
        """Stops following all files, because a sync could go unseen from now on.

        Treats all recorded writes as durable, and reports the files with the reason. Only the first call has
        an effect.
        """
        if self._all_left_alone:
            return
        self._all_left_alone = reason
        for _, path, _ in self._log.list_files():
            self._report_unfollowed(path, reason)
        self._log.keep_all()
        self._report_open_files()

    def _report_open_files(self) -> None:
        """Reports every file that the container has open for writing as unfollowed."""
        for process in read_process_tree(self.process):
            for file in syscalls.list_open_files(process):
                with suppress(OSError):
                    if file.path and file.position_and_flags[1] & os.O_ACCMODE != os.O_RDONLY:
                        self._report_unfollowed(file.path, self._all_left_alone)

    def _is_excluded(self, path: str) -> bool:
        return any(matches_path(path, pattern) for pattern in self._exclude)

    def _report_unfollowed(self, path: str, reason: str) -> None:
        """Reports a file once, if it is under the fault's path or on a volume, and is not excluded."""
        if self._is_excluded(path):
            return
        if matches_path(path, self._path):
            self.problem = ""  # The fault does all that it can. The judge says whether that is enough.
        elif f"{path}/".startswith(self._volumes) and not path.endswith(" (deleted)"):
            reason = OUTSIDE_PATH
        else:
            return
        if path not in self._reported and len(self._reported) < MAX_REPORTED:
            self._reported.add(path)
            self.unfollowed.append({"path": to_printable(path), "reason": reason})


def _index_by_call_number(
    *handlers: tuple[frozenset[int], Callable[..., None]],
) -> dict[int, Callable[..., None]]:
    """Returns a dict from system call number to handler, given each handler's set of numbers."""
    by_number: dict[int, Callable[..., None]] = {}
    for call_numbers, handler in handlers:
        by_number.update(dict.fromkeys(call_numbers, handler))
    return by_number


def _round_up_to_pages(length: int) -> int:
    return length + -length % mmap.PAGESIZE
