"""LOCKWAIT: blocks a client until it is first in a lock's queue, so that a release wakes only the next one.

A queue is a set whose entries are in log order. An entry is live while the key `NAME:ENTRY` exists
(`faultlab.locks.raft`). The command reads only what this member has applied and adds nothing to the log, so
members of different versions need not agree on it. Applied state may be old, but it is committed, and no
other entry can ever overtake an entry that was first at some index.
"""

from itertools import islice
from typing import Final, NamedTuple

import msgspec

from faultlab.runtime.host import Scheduler
from faultlab.runtime.resp.encoder import Result, error_line
from faultlab.runtime.resp.handler import CommandSpec, Kind, Slot
from faultlab.systems.raft.kv import commands
from faultlab.systems.raft.kv.store import KeyValueStore

LOCKWAIT: Final = CommandSpec(
    "LOCKWAIT",
    4,
    Kind.READ,
    "NAME ENTRY MILLISECONDS: waits until the entry is first in a lock's queue.",
    ("readonly", "blocking", "no_multi"),
    1,
    1,
    1,
)
PREFIX: Final = b"\xc1"
"""Marks a prepared LOCKWAIT. MessagePack never uses this byte, so no other command begins with it."""
MAX_WAIT_MS: Final = 10_000
MAX_WAITERS: Final = 4096
MAX_NAME_BYTES: Final = 4096
"""The limit on the lock's name and the entry together."""
MAX_EXPIRED: Final = 64
"""Entries examined at the head of a queue. If all have expired, any waiter is woken to remove them."""


def prepare(spec: CommandSpec, args: list[bytes], user: str = "") -> commands.Prepared:
    """Checks and encodes LOCKWAIT, or any command of the store; returns an error reply if it is invalid."""
    if spec is not LOCKWAIT:
        return commands.prepare(spec, args, user)
    _, name, entry, timeout = args
    timeout_ms = commands.parse_integer(timeout)
    if timeout_ms is None or not 0 < timeout_ms <= MAX_WAIT_MS:
        return error_line(f"ERR LOCKWAIT waits for 1 to {MAX_WAIT_MS} milliseconds")
    if len(name) + len(entry) > MAX_NAME_BYTES:
        return error_line(f"ERR LOCKWAIT takes a name and an entry of at most {MAX_NAME_BYTES} bytes")
    return PREFIX + msgspec.msgpack.encode((name, entry, timeout_ms))


class _Waiter(NamedTuple):
    slot: Slot
    deadline_s: float


class LockWaiters:
    """The blocked clients of one member.

    The reply is the applied index followed by the expired entries ahead, or nil after the timeout.
    """

    def __init__(self, store: KeyValueStore, scheduler: Scheduler) -> None:
        self._store = store
        self._scheduler = scheduler
        self._queues: dict[bytes, dict[bytes, _Waiter]] = {}
        self.count = 0
        """The number of blocked clients."""

    def add(self, command: bytes, slot: Slot) -> None:
        """Blocks the client of a prepared LOCKWAIT, and wakes the lock's first waiter, which may be this
        client. An earlier waiter for the same entry gets nil. Replies BUSY if too many clients wait.
        """
        name, entry, timeout_ms = msgspec.msgpack.decode(command[len(PREFIX) :])
        if entry in self._queues.get(name, ()):
            self._reply(name, entry, None)
        if self.count >= MAX_WAITERS:
            slot.resolve(error_line(f"BUSY LOCKWAIT has {MAX_WAITERS} waiting clients"), None, None)
            return
        self.count += 1
        self._queues.setdefault(name, {})[entry] = _Waiter(slot, self._scheduler.time() + timeout_ms / 1000)
        self._wake_first(name)

    def wake(self) -> None:
        """Replies to each client that has reached the head of its queue. Call it after applying entries."""
        for name in tuple(self._queues):
            self._wake_first(name)

    def expire(self, now_s: float) -> None:
        """Replies nil to the clients whose timeout has passed."""
        for name, waiters in tuple(self._queues.items()):
            for entry in [entry for entry, waiter in waiters.items() if waiter.deadline_s <= now_s]:
                self._reply(name, entry, None)

    def _wake_first(self, name: bytes) -> None:
        """Wakes the waiter of the first live entry, or any waiter if only expired entries were found.

        The reply is the applied index followed by the expired entries that were passed over.
        """
        waiters = self._queues[name]
        expired = list[bytes]()
        for entry in islice(self._store.members(name), MAX_EXPIRED):
            if self._store.value(name + b":" + entry) is not None:
                if entry in waiters:
                    self._reply(name, entry, [self._store.applied_index, *expired])
                return
            expired.append(entry)
        if expired:
            self._reply(name, next(iter(waiters)), [self._store.applied_index, *expired])

    def _reply(self, name: bytes, entry: bytes, result: Result) -> None:
        """Removes a waiter from the lock's blocked clients, and schedules `result` as its reply."""
        waiters = self._queues[name]
        # Deferred: a reply lets the connection start its next request, which may be another LOCKWAIT.
        self._scheduler.call_soon(waiters.pop(entry).slot.resolve, result, None, None)
        self.count -= 1
        if not waiters:
            del self._queues[name]
