"""Client sessions: a repeated write gets the same reply again, but is applied only once (thesis, 6.3).

A client opens a session, numbers its writes upwards, and sends each as `REQ session number COMMAND ...`. The
reply to each number is cached, and returned if the number comes again with the same command. All of this is
replicated state, so it survives leader changes, restarts and snapshots, and every member caches and expires
the same replies.

A session is visible only to its user; otherwise cached replies could bypass the access rules. For the same
reason a number that is reused with a different command is refused, which also exposes clients that number
their requests wrongly.

Sessions expire by *log time*. The leader stamps session commands with its wall clock when it proposes them,
and log time is the latest timestamp so far. A leader whose clock is behind therefore stops log time rather
than turning it back. A leader whose clock is ahead expires sessions early, and clients get `-SESSIONEXPIRED`.

Beyond MAX_SESSIONS or MAX_CACHED_BYTES, the least recently used session (in log order) is evicted. Beyond
MAX_CACHED_REPLIES or MAX_SESSION_BYTES in one session, its lowest numbers are evicted. A request with an
evicted or lower number is refused with `-SESSIONSTALE`, and never applied.
"""

import hashlib
import heapq
from collections.abc import Callable, Iterable

import msgspec

from faultlab.runtime.resp.encoder import Result, error_line
from faultlab.systems.raft.kv.data.keyspace import GENERATIONS

MAX_SESSIONS = 10_000
MAX_CACHED_REPLIES = 256
"""Replies kept per session. A client can safely retry this many concurrent requests."""
MAX_SESSION_BYTES = 4 * 1024 * 1024
MAX_CACHED_BYTES = 64 * 1024 * 1024
DEFAULT_TTL_MS = 10 * 60 * 1000
MAX_TTL_MS = 24 * 60 * 60 * 1000

_SESSION_BYTES = 512
_ELEMENT_BYTES = 8
_REPLY_OVERHEAD_BYTES = 128
"""The bytes counted for each cached reply in addition to its contents."""

EXPIRED = error_line(
    "SESSIONEXPIRED there is no such session: it expired, was closed, or was evicted; this request was not "
    "applied now, an earlier one with its number may have been; open another with SESSION OPEN"
)
STALE = error_line(
    f"SESSIONSTALE the number is below the {MAX_CACHED_REPLIES} latest of its session that are kept; "
    "it was not applied now, and may have been before; use increasing numbers"
)


Fingerprint = bytes
"""A 64-bit hash of a command, to detect a sequence number reused for another command."""


class NewRequest:
    """The result of `Sessions.look_up` for a request that has yet to be applied."""


NEW_REQUEST = NewRequest()


class Session(msgspec.Struct):
    """One client's session. `replies` are ordered by number; numbers up to `floor` are stale."""

    id: int
    """The index of the entry that opened it."""
    user: str
    """The user who opened the session; "" without authentication."""
    ttl_ms: int
    used_ms: int
    """The log time of the session's latest use."""
    floor: int
    replies: dict[int, Result]
    commands: dict[int, Fingerprint]
    """The fingerprint of the command behind each of `replies`."""
    kept_bytes: int
    generation: int = 0
    """The generation in which this object was created. Older objects are shared with a frozen copy."""


class Sessions:
    """All sessions of one store, the least recently used first."""

    def __init__(
        self, *, ignore_numbers: bool = False, own_clock_ms: Callable[[], int] | None = None
    ) -> None:
        """Both arguments are deliberate bugs for teaching.

        `ignore_numbers` applies repeated requests again. `own_clock_ms` expires sessions by this member's
        clock instead of log time.
        """
        self._ignore_numbers = ignore_numbers
        self._own_clock_ms = own_clock_ms
        self._by_id: dict[int, Session] = {}
        self._deadlines: list[tuple[int, int]] = []
        """A heap of (deadline, id): each session once, with its deadline or an earlier one."""
        self._kept_bytes = 0
        self._generation = next(GENERATIONS)
        self.log_time_ms = 0

    def __len__(self) -> int:
        return len(self._by_id)

    @property
    def used_bytes(self) -> int:
        """The estimated memory of the sessions and their cached replies."""
        return self._kept_bytes + _SESSION_BYTES * len(self._by_id)

    def has_reply(self, session_id: int, number: int) -> bool:
        """Returns whether the session has cached the reply to this number."""
        session = self._by_id.get(session_id)
        return session is not None and number in session.replies

    def advance(self, stamp_ms: int) -> None:
        """Advances log time to `stamp_ms` if that is later, and removes the sessions that were idle for
        longer than their time to live.
        """
        self.log_time_ms = max(self.log_time_ms, stamp_ms)
        now_ms = self._now_ms()
        deadlines = self._deadlines
        while deadlines and deadlines[0][0] < now_ms:
            _, session_id = deadlines[0]
            session = self._by_id.get(session_id)
            if session is None:
                heapq.heappop(deadlines)
            elif (deadline := session.used_ms + session.ttl_ms) < now_ms:
                heapq.heappop(deadlines)
                self._remove(session)
            else:
                heapq.heapreplace(deadlines, (deadline, session_id))

    def open(self, session_id: int, user: str, ttl_ms: int) -> None:
        """Opens a session that expires `ttl_ms` after its last use.

        Its id is the index of the opening entry.
        """
        self._add(Session(session_id, user, ttl_ms, self._now_ms(), 0, {}, {}, 0, self._generation))
        while len(self._by_id) > MAX_SESSIONS:
            self._remove(next(iter(self._by_id.values())))

    def close(self, session_id: int, user: str) -> bool:
        """Closes a session if it belongs to `user`; returns whether it did."""
        session = self._by_id.get(session_id)
        if session is None or session.user != user:
            return False
        self._remove(session)
        return True

    def look_up(
        self, session_id: int, user: str, number: int, fingerprint: Fingerprint
    ) -> Result | NewRequest:
        """Returns the request's cached reply, an error reply, or NEW_REQUEST.

        Marks the session as used, but only if it belongs to this user.
        """
        session = self._by_id.get(session_id)
        if session is None or session.user != user:
            return EXPIRED
        del self._by_id[session_id]
        if session.generation != self._generation:
            session = msgspec.structs.replace(
                session,
                replies=session.replies.copy(),
                commands=session.commands.copy(),
                generation=self._generation,
            )
        self._by_id[session_id] = session
        session.used_ms = self._now_ms()
        if self._ignore_numbers:
            return NEW_REQUEST
        if number <= session.floor:
            return STALE
        cached_fingerprint = session.commands.get(number)
        if cached_fingerprint is None:
            return NEW_REQUEST
        return (
            session.replies[number]
            if cached_fingerprint == fingerprint
            else _make_reuse_error(session_id, number)
        )

    def cache_reply(self, session_id: int, number: int, fingerprint: Fingerprint, reply: Result) -> None:
        """Caches the reply to the request for which `look_up` has just returned NEW_REQUEST.

        Beyond the session's limits, drops its lowest-numbered replies and raises its floor. Beyond the
        store's limit, removes the least recently used sessions.
        """
        session = self._by_id[session_id]
        replies = session.replies
        in_order = not replies or number > next(reversed(replies))
        cost = _count_reply_bytes(reply) - (_count_reply_bytes(replies[number]) if number in replies else 0)
        replies[number] = reply
        session.commands[number] = fingerprint
        if not in_order:
            session.replies = replies = dict(sorted(replies.items()))
        session.kept_bytes += cost
        self._kept_bytes += cost
        while len(replies) > MAX_CACHED_REPLIES or session.kept_bytes > MAX_SESSION_BYTES:
            lowest = next(iter(replies))
            dropped = _count_reply_bytes(replies.pop(lowest))
            del session.commands[lowest]
            session.kept_bytes -= dropped
            self._kept_bytes -= dropped
            session.floor = lowest
        while self._kept_bytes > MAX_CACHED_BYTES:
            self._remove(next(iter(self._by_id.values())))

    def freeze(self) -> list[Session]:
        """Returns all sessions, least recently used first.

        Later changes do not affect the returned objects.
        """
        self._generation = next(GENERATIONS)
        return list(self._by_id.values())

    def replace(self, sessions: Iterable[Session], log_time_ms: int) -> None:
        """Replaces all sessions with frozen ones, which are given least recently used first."""
        self._by_id.clear()
        self._deadlines.clear()
        self._kept_bytes = 0
        self._generation = next(GENERATIONS)
        self.log_time_ms = log_time_ms
        for session in sessions:
            self._add(session)

    def _add(self, session: Session) -> None:
        """Registers a session, counts its cached bytes, and puts its deadline on the expiry heap."""
        self._by_id[session.id] = session
        self._kept_bytes += session.kept_bytes
        heapq.heappush(self._deadlines, (session.used_ms + session.ttl_ms, session.id))
        if len(self._deadlines) > 2 * MAX_SESSIONS:
            self._deadlines = [(live.used_ms + live.ttl_ms, live.id) for live in self._by_id.values()]
            heapq.heapify(self._deadlines)

    def _remove(self, session: Session) -> None:
        """Forgets a session and subtracts its cached bytes. Its deadline stays on the expiry heap."""
        del self._by_id[session.id]
        self._kept_bytes -= session.kept_bytes

    def _now_ms(self) -> int:
        """Returns log time, or the time of the member's own clock if such a clock was given."""
        return self.log_time_ms if self._own_clock_ms is None else self._own_clock_ms()


def compute_fingerprint(command: bytes) -> Fingerprint:
    """Returns an 8-byte hash of an encoded command."""
    return hashlib.blake2b(command).digest()[:8]


def count_cached_bytes(replies: Iterable[Result]) -> int:
    """Returns the size that kept replies count against the limits."""
    return sum(map(_count_reply_bytes, replies))


def _make_reuse_error(session_id: int, number: int) -> str:
    """Returns the error line for a request number that the session used for a different command."""
    return error_line(
        f"ERR request number {number} of session {session_id} was used for another command; this one was not"
        " applied; give each request a number of its own"
    )


def _count_reply_bytes(reply: Result) -> int:
    """Returns the size with which a cached reply is counted: its content plus a fixed overhead."""
    kind = type(reply)
    if kind is str or kind is bytes:
        return _REPLY_OVERHEAD_BYTES + len(reply)  # type: ignore[arg-type]
    if kind is int or reply is None:
        return _REPLY_OVERHEAD_BYTES
    return _REPLY_OVERHEAD_BYTES + size_of_result(reply)


def size_of_result(result: Result) -> int:
    """Returns the size of a result: its strings plus an overhead per array element."""
    if isinstance(result, bytes | str):
        return len(result)
    if isinstance(result, list):
        return sum(map(size_of_result, result)) + _ELEMENT_BYTES * len(result)
    if isinstance(result, dict):
        texts = sum(map(len, result)) + sum(map(size_of_result, result.values()))
        return texts + 2 * _ELEMENT_BYTES * len(result)
    return 0
