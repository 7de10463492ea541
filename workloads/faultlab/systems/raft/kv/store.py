"""The replicated state machine: a key-value map that changes only by commands in log order.

It is deterministic: the same log gives the same map, sessions, results and digest on every member. It uses no
randomness or connection state, and takes the time from the log (`sessions`).
"""

import hashlib
from collections.abc import Callable, Iterable, Mapping
from typing import Any, ClassVar

import msgspec

from faultlab import __version__
from faultlab.runtime.resp.encoder import Result, error_line
from faultlab.runtime.resp.handler import Kind
from faultlab.systems.raft.core.messages import Entry
from faultlab.systems.raft.errors import NewerVersion
from faultlab.systems.raft.kv.data.collection import Collection
from faultlab.systems.raft.kv.data.instruction import MAX_REPLY_BYTES as MAX_REPLY_BYTES
from faultlab.systems.raft.kv.data.instruction import UNSTAMPED, Instruction, Op
from faultlab.systems.raft.kv.data.keyspace import GENERATIONS, Keyspace
from faultlab.systems.raft.kv.data.table import INSTRUCTIONS
from faultlab.systems.raft.kv.log_digest import LogDigest
from faultlab.systems.raft.kv.sessions import NewRequest, Sessions, compute_fingerprint, size_of_result
from faultlab.systems.raft.kv.snapshot import FrozenStore, read_chunks
from faultlab.systems.raft.kv.watched import WatchedKeys
from faultlab.systems.raft.rules import Rule

_decode = msgspec.msgpack.Decoder(list).decode
_encode = msgspec.msgpack.Encoder().encode
_EXEC = int(Op.EXEC)
_FIXED_ARRAY_END = 0xA0

_REPLIES_TOO_LONG = error_line(
    f"ERR this command was carried out, but the answers of its transaction are longer than {MAX_REPLY_BYTES}"
    " bytes together"
)

_NO_COMMAND = b"\xc1"
"""Marks entries that are not commands in the digest. No command's encoding begins with this byte."""

_Function = Callable[[Keyspace, list[Any]], Result]

_VERSION_1_WRITES: dict[int, _Function] = {
    op: row.run for op, row in INSTRUCTIONS.items() if row.since == 1 and row.kind is Kind.WRITE
}
"""The operations that every version supports. Nearly all entries use them."""
_READS: dict[int, _Function] = {op: row.run for op, row in INSTRUCTIONS.items() if row.kind is Kind.READ}


class KeyValueStore:
    """The key-value state machine and its applied position in the log."""

    _FAST_OPS: ClassVar[Mapping[int, _Function]] = _VERSION_1_WRITES
    """The operations applied on the fast path, without further checks."""

    def __init__(
        self, break_rule: Rule | None = None, *, own_clock_ms: Callable[[], int] | None = None
    ) -> None:
        """`own_clock_ms` is the wall clock by which the deliberate bug `expireByOwnClock`
        expires sessions."""
        self._data = Keyspace()
        self._digest = LogDigest()
        self._keep_sessions = break_rule != "snapshotWithoutSessions"
        by_own_clock = break_rule == "expireByOwnClock"
        if by_own_clock and own_clock_ms is None:
            raise ValueError("the rule expireByOwnClock needs own_clock_ms")
        self._sessions = Sessions(
            ignore_numbers=break_rule == "forgetSession", own_clock_ms=own_clock_ms if by_own_clock else None
        )
        self._methods: dict[int, Callable[[list[Any]], Result]] = {
            Op.SESSION_OPEN: self._open_session,
            Op.SESSION_CLOSE: self._close_session,
            Op.REQ: self._execute_once,
            Op.WATCH: self._watch,
            Op.EXEC: self._transact,
        }
        self._watched = WatchedKeys()
        self._fast_path = self._FAST_OPS
        """The fast path; empty while keys are watched, because each write must then be checked."""
        self.log_version = 1
        """The log format version that this state needs: the highest of any command applied so far.

        Members with an older program cannot use the state.
        """
        self.applied_index = 0
        self.applied_term = 0

    def __len__(self) -> int:
        return len(self._data)

    @property
    def session_count(self) -> int:
        return len(self._sessions)

    @property
    def expiring_count(self) -> int:
        """The number of keys that have a deadline."""
        return len(self._data.expires)

    @property
    def used_bytes(self) -> int:
        """The estimated memory of the keys and sessions, which counts against the bound (node/memory.py)."""
        return self._data.used_bytes + self._sessions.used_bytes

    def has_reply(self, command: bytes) -> bool:
        """Returns whether the command repeats a REQ that was applied, so that it will add nothing."""
        if command[1] != Op.REQ or command[0] >= _FIXED_ARRAY_END:
            return False
        _, session, number, *_ = _decode(command)
        return self._sessions.has_reply(session, number)

    def is_due(self, now_ms: int) -> bool:
        """Whether a key would expire at log time `now_ms`."""
        return self._data.is_due(now_ms)

    def apply(self, entry: Entry) -> Result:
        """Applies the next entry of the log and returns its result; None for a no-op or configuration entry.

        Entries must come in order, each once.
        """
        index = entry.index
        data = entry.data
        assert index == self.applied_index + 1, f"entry {index} applied after {self.applied_index}"
        self.applied_index = index
        self.applied_term = term = entry.term
        if entry.kind:
            self._digest.add(index, term, _NO_COMMAND + data)
            return None
        self._digest.add(index, term, data)
        if not data:
            return None
        args = _decode(data)
        function = self._fast_path.get(args[0])
        return function(self._data, args) if function is not None else self._execute_slow_path(args)

    def read(self, command: bytes) -> Result:
        """Executes a read-only command on the current state, and returns its result."""
        args = _decode(command)
        return _READS[args[0]](self._data, args)

    def value(self, key: bytes) -> bytes | None:
        """Returns the local, possibly stale, value of a string key; None for any other key."""
        value = self._data.get(key)
        return value if isinstance(value, bytes) else None

    def members(self, key: bytes) -> Iterable[bytes]:
        """Returns the local, possibly stale, members of a set, oldest first; nothing for any other key."""
        value = self._data.get(key)
        return value.items if isinstance(value, Collection) and value.kind == "set" else ()

    def digest(self) -> str:
        """Returns a hexadecimal hash over the index, term and data of every entry applied so far."""
        return self._digest.hex()

    def freeze(self) -> FrozenStore:
        """Returns an immutable shallow copy of the state, which takes a few milliseconds for 100,000 keys."""
        frozen = self._copy_state(with_sessions=self._keep_sessions)
        self._data.generation = next(GENERATIONS)
        return frozen

    def restore(self, chunks: Iterable[bytes]) -> None:
        """Replaces the state with the snapshot in `chunks`, which may have any size.

        Raises BadState without changing anything. To decode a large snapshot off the event loop, call
        `read_chunks` there and `load` here.
        """
        self.load(read_chunks(chunks))

    def load(self, frozen: FrozenStore) -> None:
        """Replaces the state with a frozen one, which later changes do not affect."""
        self._data = Keyspace(frozen.data, frozen.expires, frozen.log_time_ms)
        self.log_version = frozen.log_version
        self._watched = WatchedKeys(frozen.watched)
        self._fast_path = {} if self._watched else self._FAST_OPS
        self._sessions.replace(frozen.sessions, frozen.log_time_ms)
        self._digest = LogDigest(frozen.applied_index, frozen.applied_term, frozen.digest)
        self.applied_index = frozen.applied_index
        self.applied_term = frozen.applied_term

    def fingerprint(self) -> str:
        """Returns a hex hash of the whole state, including sessions. Takes time proportional to its size."""
        hasher = hashlib.blake2b(digest_size=16)
        for chunk in self._copy_state(with_sessions=True).chunks():
            hasher.update(chunk)
        return hasher.hexdigest()

    def _copy_state(self, *, with_sessions: bool) -> FrozenStore:
        """Returns a frozen, shallow copy of the state, with no sessions unless `with_sessions`."""
        sessions = self._sessions.freeze()
        return FrozenStore(
            self.applied_index,
            self.applied_term,
            self._digest.state(),
            self._sessions.log_time_ms,
            dict(self._data),
            sessions if with_sessions else (),
            self.log_version,
            self._data.expires.copy(),
            self._watched.freeze(),
        )

    def _execute(self, args: list[Any]) -> Result:
        """Runs a decoded command, on the fast path if its op has one, and returns the reply."""
        function = self._fast_path.get(args[0])
        return function(self._data, args) if function is not None else self._execute_slow_path(args)

    def _execute_slow_path(self, args: list[Any]) -> Result:
        """Applies an operation off the fast path, and returns its reply; raises NewerVersion for an unknown
        one. Also raises the store's log version to the operation's, advances log time to its timestamp, and
        marks the watched keys that it writes.
        """
        op = args[0]
        method = self._methods.get(op)
        if method is not None:
            return method(args)
        row = INSTRUCTIONS.get(op)
        if row is None:
            raise NewerVersion(
                f"entry {self.applied_index} of the log holds command {op!r:.40}, which version"
                f" {__version__} does not know: a newer one wrote it. Run that here, the data is intact"
            )
        self.log_version = max(self.log_version, row.since)
        if row.stamped and args[-1] != UNSTAMPED:
            self._advance_time(args[-1])
        if self._watched and row.kind is Kind.WRITE:
            return self._execute_watched(row, args)
        return row.run(self._data, args)

    def _execute_watched(self, row: Instruction, args: list[Any]) -> Result:
        """Runs the command and returns its reply.

        Marks the watched keys that it wrote, even with an unchanged value; an error reply marks none.
        """
        data = self._data
        watched = self._watched
        keys = [key for key in args[row.keys] if key in watched]
        before = [(data.get(key), data.expires.get(key)) for key in keys]
        result = row.run(data, args)
        if not (isinstance(result, str) and result.startswith("-")):
            for key, (value, deadline_ms) in zip(keys, before, strict=True):
                same = (value is None or type(value) is bytes) and data.get(key) == value
                if result == "+OK" or not same or data.expires.get(key) != deadline_ms:
                    watched.mark_changed(key, self.applied_index)
        return result

    def _watch(self, args: list[Any]) -> Result:
        """Starts watching keys; returns the index that the transaction must present."""
        self.log_version = max(self.log_version, 2)
        self._watched.watch(args[1:], self.applied_index)
        self._fast_path = {}
        return self.applied_index

    def _transact(self, args: list[Any]) -> Result:
        """Ends a transaction's watches, runs its commands and returns their replies; None, without running
        any, if a watched key changed. Advances log time first. Replies beyond MAX_REPLY_BYTES are replaced by
        errors, but their commands still run.
        """
        _, watches, commands, stamp_ms = args
        self.log_version = max(self.log_version, 2)
        if stamp_ms != UNSTAMPED:
            self._advance_time(stamp_ms)
        unchanged = self._watched.release(list(zip(watches[::2], watches[1::2], strict=True)))
        if not self._watched:
            self._fast_path = self._FAST_OPS
        if not unchanged:
            return None
        replies: list[Result] = []
        size = 0
        for command in commands:
            reply = self._execute(_decode(command))
            size += size_of_result(reply)
            replies.append(reply if size <= MAX_REPLY_BYTES else _REPLIES_TOO_LONG)
        return replies

    def _advance_time(self, stamp_ms: int) -> None:
        """Advances log time, expires sessions and keys, and marks expired watched keys as changed."""
        self._sessions.advance(stamp_ms)
        data = self._data
        if not data.expires:
            if stamp_ms > data.now_ms:
                data.now_ms = stamp_ms
            return
        for key in data.advance_time(stamp_ms):
            if key in self._watched:
                self._watched.mark_changed(key, self.applied_index)

    def _open_session(self, args: list[Any]) -> Result:
        """Opens a session, and returns its id, which is the index of this entry."""
        _, ttl_ms, *user, stamp_ms = args
        self._advance_time(stamp_ms)
        self._sessions.open(self.applied_index, user[0] if user else "", ttl_ms)
        return self.applied_index

    def _close_session(self, args: list[Any]) -> Result:
        """Advances log time and closes a session; returns 1, or 0 if the user has no such session."""
        _, session, *user, stamp_ms = args
        self._advance_time(stamp_ms)
        return int(self._sessions.close(session, user[0] if user else ""))

    def _execute_once(self, args: list[Any]) -> Result:
        """Executes a REQ: advances log time, applies the write, and caches and returns its reply.

        If the session already has an answer for that number, returns that answer and applies nothing (thesis,
        6.3).
        """
        _, session, number, command, *user, stamp_ms = args
        sessions = self._sessions
        self._advance_time(stamp_ms)
        # A retried transaction has watched its keys again under new indexes, so only its commands count.
        fingerprint = compute_fingerprint(command if command[1] != _EXEC else _encode(_decode(command)[2]))
        cached = sessions.look_up(session, user[0] if user else "", number, fingerprint)
        if not isinstance(cached, NewRequest):
            return cached
        reply = self._execute(_decode(command))
        sessions.cache_reply(session, number, fingerprint, reply)
        return reply
