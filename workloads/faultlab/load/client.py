"""A client with a home member, which runs one operation at a time and records each.

Its workload (`faultlab.load.workloads`) defines how an operation is requested and what a reply proves. What a
refusal or a missing reply means for the history is decided here and nowhere else: `fail` if the operation
certainly did not happen, and `info` if the outcome is unknown.

**Sessions and retries.** A client opens a session by itself and sends each write within it, under a sequence
number (`REQ`). The outcome is unknown after a timeout, a lost connection or `-UNKNOWN`. The client then sends
the same number to the other members in turn, until one reports the outcome or the retry limit is reached. The
session ensures that the write is applied once however often it arrives, so the history records it as one
operation, from the first invocation to the final reply. Only without a reply is it `info`. A refusal of a
retry proves nothing about the earlier attempts, so it does not count as a reply. A refusal of the first
attempt does (`fail`), and is not retried. Reads are sent once.

If a driver has no sessions, an unknown outcome stays unknown, and a refused request is sent again only if the
driver marks that refusal as transient.

**Home.** Whatever happened, the next operation begins at the home member, so each side of a partition keeps
the clients whose home is there. A client whose home cannot decide anything spends a bounded time elsewhere
before it returns. If members redirect, a client stays with the member that it was sent to for as long as that
member replies and leads; then it returns home. If a driver has a `MemberSelector`, that picks the member for
each operation, given the client's home. The history names the members that each operation really went to.

**Removed members.** A client whose home is removed from the system takes another. Only a redirect still
leads to such a member, because it may lead until it has handed over.

**Roaming.** A roaming client makes the next member its home before each operation. It keeps a connection to
each member, so that connecting does not count towards latency.
"""

import time
from collections.abc import Callable, Collection, Sequence
from itertools import cycle
from typing import Any

import hiredis
import msgspec
from msgspec.structs import replace

from faultlab.contract.member import PeerAddress
from faultlab.history.events import EventType
from faultlab.load.drivers.addresses import get_pod_name, is_outdated, is_removed, list_remaining
from faultlab.load.drivers.contract import (
    ClientError,
    Connect,
    Gone,
    Indefinite,
    MemberConnection,
    MemberSelector,
    NotSent,
)
from faultlab.load.mixture import WorkloadMix
from faultlab.load.recorder import HistoryRecorder
from faultlab.load.workloads.contract import Invocation

INDEFINITE_ERRORS = ("UNKNOWN",)
"""Error codes after which the operation may have happened; every other error reply is definite."""

_REFUSALS = ("NOTLEADER", "BUSY", "MOVED", "OOM", "EXECABORT")
"""Error codes that say nothing about the outcome of earlier attempts."""
_LOST_SESSIONS = ("SESSIONEXPIRED", "SESSIONSTALE")

RETRY_PAUSE_S = 0.05
"""The pause before every retry but the first; an election takes longer than this."""

MAX_UNRESOLVABLE_S = 2.0
"""A member that is recreated has its DNS name back within this time."""

STOPPED = "the client was stopped before it had an answer"


class OperationResult(msgspec.Struct, frozen=True, gc=False):
    """How an operation ended, as it goes into the history and into Locust's statistics."""

    type: EventType
    value: Any
    latency_ms: float
    error: str | None
    answered: bool
    """Whether the system did its work. That is true of a cas that lost its race, although it is a `fail`."""


class _Refused(Exception):
    """The member replied with an error."""


class _MemberChannel:
    """The `Channel` through which a workload sends one operation to one member."""

    __slots__ = ("_connection", "_number", "answered_by", "term", "version")

    def __init__(self, connection: MemberConnection, number: tuple[str, ...]) -> None:
        self._connection = connection
        self._number = number
        self.term: int | None = None
        """The term in the member's reply."""
        self.version: int | None = None
        self.answered_by: PeerAddress | None = None

    def request(self, command: tuple[str, ...], timeout_s: float) -> Any:
        """Sends the command once, under the operation's number if it has one, and returns the reply's value.

        Stores the reply's term, version and member on the channel, and raises `_Refused` for an error reply.
        """
        reply = self._connection.request((*self._number, *command), timeout_s)
        self.term = reply.term
        self.version = reply.version
        self.answered_by = reply.answered_by
        if isinstance(reply.value, hiredis.ReplyError):
            raise _Refused(str(reply.value))
        return reply.value


class _AttemptResult(msgspec.Struct, frozen=True, gc=False):
    """The result of sending an operation. Like the others of each operation, it is a Struct for speed."""

    type: EventType
    member: PeerAddress
    value: Any = None
    error: str | None = None
    term: int | None = None
    decided: bool = False
    """Whether the workload took the reply as a definite outcome."""
    version: int | None = None


class LoadClient:
    """Performs operations one after another. Connects when needed."""

    def __init__(
        self,
        member: PeerAddress,
        recorder: HistoryRecorder,
        mixture: WorkloadMix,
        *,
        timeout_s: float,
        connect: Connect,
        members: Sequence[PeerAddress] = (),
        retry_limit_s: float = 0.0,
        sessions: bool = True,
        transient_errors: Collection[str] = (),
        guide: MemberSelector | None = None,
        roam: bool = False,
        route: Callable[[str, PeerAddress], PeerAddress] | None = None,
        sleep: Callable[[float], None] = time.sleep,
        clock: Callable[[], int] = time.monotonic_ns,
    ) -> None:
        """Creates a client whose home is `member`.

        `members` are those that a redirect may name, and that retries go to. If `transient_errors` is not
        empty, only requests refused with one of these codes are sent again. `guide` picks the member to send
        to instead of home. `clock` measures the time of `sleep`, in nanoseconds.
        """
        self.member = member
        """The member that receives the next operation."""
        self._home = self._next_home = member
        self._members = {(peer.host, peer.client_port): peer for peer in (member, *members)}
        self._recorder = recorder
        self._mixture = mixture
        self._timeout_s = timeout_s
        self._retry_limit_s = retry_limit_s
        self._sessions = sessions
        self._transient_errors = transient_errors
        self._guide = guide
        self._sleep = sleep
        self._connect = connect
        self._clock = clock
        self._connection: MemberConnection | None = None
        self._roam = roam
        self._route = route
        """Finds a key's member, given the home member. Raises NotSent."""
        self._idle: dict[str, MemberConnection] = {}
        """A roaming client's connections to the other members, by name."""
        self._process = recorder.allocate_process()
        self._first_process = self._process
        """Identifies the client as `session` in the history, across timeouts."""
        self._session: int | None = None
        self._number = 0
        self._gone_since_ns: int | None = None
        """When the home member's name stopped resolving."""

    def perform(self, operation: Invocation, intended_ns: int | None) -> OperationResult:
        """Performs the operation, with retries if configured, and records one invocation and one completion,
        even if interrupted. After an unknown outcome, the client continues under a new process number.
        """
        self._select_member()
        unroutable = self._follow_route(operation)
        first_member = self.member
        pod = get_pod_name(self.member)
        invoked_ns = self._recorder.record_invocation(
            self._process, operation, pod, intended_ns, self._first_process
        )
        since_ns = invoked_ns if intended_ns is None else intended_ns
        try:
            result, attempts = (unroutable, 1) if unroutable else self._execute(operation)
        except BaseException:
            self._disconnect()  # Or the next operation would continue a transaction that is half done.
            last = get_pod_name(self.member)
            self._recorder.complete(
                self._process, operation, "info", since_ns=since_ns, member=last, error=STOPPED
            )
            self._process = self._recorder.allocate_process()
            raise
        latency_ms = self._recorder.complete(
            self._process,
            operation,
            result.type,
            since_ns=since_ns,
            member=pod if result.member is first_member else get_pod_name(result.member),
            value=result.value,
            term=result.term,
            error=result.error,
            attempts=attempts,
            version=result.version,
        )
        if result.type == "info":
            self._process = self._recorder.allocate_process()
        return OperationResult(result.type, result.value, latency_ms, result.error, result.decided)

    def close(self) -> None:
        """Closes the current connection, the idle connections and the member selector."""
        self._disconnect()
        while self._idle:
            self._idle.popitem()[1].close()
        if self._guide:
            self._guide.close()

    def set_home(self, member: PeerAddress) -> None:
        """Makes `member` the home member, starting with the next operation."""
        self._next_home = member

    def adopt_members(self, other: LoadClient) -> None:
        """Takes the home, members and routing of an unused client, and keeps its own process and session.

        Call it between operations, after the store's members have changed.
        """
        self.close()
        self.member = self._home = self._next_home = other._home
        self._members = other._members
        self._connect = other._connect
        self._guide = other._guide
        self._route = other._route

    def _select_member(self) -> None:
        """Switches to the next operation's member: a new home member, or the member selector's choice.

        A roaming client changes its home member each time, and any client does if its home was removed.
        """
        if self._roam:
            self._next_home = self._list_members_after(self._home)[0]
        elif is_removed(self._next_home):
            # Each client picks by its own number, so that they do not all move to the same member.
            remaining = self._list_members_after(self._next_home)
            self._next_home = remaining[self._first_process % len(remaining)]
        if self._next_home is not self._home:
            self._home = self._next_home
            self._switch_to(self._home)
        if self._guide:
            self._switch_to(self._guide.target(self._home))

    def _follow_route(self, operation: Invocation) -> _AttemptResult | None:
        """Moves to the key's member, if the client routes by key.

        Returns a failed result if no member is known for the key, and otherwise None.
        """
        if self._route:
            try:
                self._switch_to(self._route(operation.key, self._home))
            except NotSent as error:
                return _AttemptResult("fail", self.member, error=str(error))
        return None

    def _execute(self, operation: Invocation) -> tuple[_AttemptResult, int]:
        """Sends the operation, retrying if allowed; returns the result and the number of attempts.

        If sessions are enabled, a write is numbered first, and fails unsent if no session can be opened.
        """
        number: tuple[str, ...] = ()
        result = None
        if self._sessions and not operation.reads_only:
            number, result = self._take_request_number()
        result = result or self._send(operation, number)
        if self._transient_errors:
            return self._retry_refused(operation, result)
        if result.type == "info" and self._retry_limit_s and not operation.reads_only:
            return self._retry(operation, number, result)
        return result, 1

    def _take_request_number(self) -> tuple[tuple[str, ...], _AttemptResult | None]:
        """Returns the next write's `REQ` prefix and None, opening a session first if needed.

        Returns an empty prefix and a failed result if no session can be opened.
        """
        if self._session is None:
            member = self.member
            try:
                reply = self._ensure_connection().request(("SESSION", "OPEN"), self._timeout_s)
            except ClientError as error:
                self._return_to_home_member()
                return (), _AttemptResult("fail", member, error=f"no session, so nothing was sent: {error}")
            if not isinstance(reply.value, int):
                self._handle_error_reply(str(reply.value))
                return (), _AttemptResult("fail", member, error=str(reply.value))
            self._session = reply.value
            self._number = 0
        self._number += 1
        return ("REQ", str(self._session), str(self._number)), None

    def _send(self, operation: Invocation, number: tuple[str, ...]) -> _AttemptResult:
        """Sends the operation once to the current member, connecting if needed, and follows a redirect for
        the next request. A broken connection sends the client back to its home member, with the result `fail`
        if nothing was sent and `info` otherwise.
        """
        member = self.member
        try:
            result = self._attempt(operation, number, self._ensure_connection(), member, self._timeout_s)
        except NotSent as refusal:
            self._replace_lost_home(gone=isinstance(refusal, Gone))
            self._return_to_home_member()
            return _AttemptResult("fail", member, error=str(refusal))
        except Indefinite as error:
            self._return_to_home_member()
            return _AttemptResult("info", member, error=str(error))
        self._gone_since_ns = None
        if result.error and not result.decided:
            self._handle_error_reply(result.error)
        return result

    def _retry_refused(self, operation: Invocation, result: _AttemptResult) -> tuple[_AttemptResult, int]:
        """Resends while the refusal is transient and the retry limit lasts, then switches back to the home
        member. Returns the last result and the number of attempts.
        """
        deadline_ns = self._clock() + int(self._retry_limit_s * 1e9)
        attempts = 1
        while (result.error or "").partition(" ")[
            0
        ] in self._transient_errors and self._clock() < deadline_ns:
            if attempts > 1 or self.member is result.member:
                self._sleep(RETRY_PAUSE_S)
            attempts += 1
            result = self._send(operation, ())
        self._switch_to(self._home)
        return result, attempts

    def _attempt(
        self,
        operation: Invocation,
        number: tuple[str, ...],
        connection: MemberConnection,
        member: PeerAddress,
        timeout_s: float,
    ) -> _AttemptResult:
        """Sends one attempt through the workload and classifies the reply: an error reply is `info` if its
        code is indefinite, and otherwise `fail`. Errors of the connection propagate.
        """
        channel = _MemberChannel(connection, number)
        try:
            answer = self._mixture.perform(channel, operation, timeout_s)
        except _Refused as refusal:
            error = str(refusal)
            unsure = error.partition(" ")[0] in INDEFINITE_ERRORS
            return _AttemptResult(
                "info" if unsure else "fail", channel.answered_by or member, None, error, channel.term
            )
        return _AttemptResult(
            answer.type,
            channel.answered_by or member,
            answer.value,
            answer.error,
            channel.term,
            answer.type != "info",
            channel.version,
        )

    def _retry(
        self, operation: Invocation, number: tuple[str, ...], unknown_result: _AttemptResult
    ) -> tuple[_AttemptResult, int]:
        """Resends an operation with an unknown outcome to one member after another, until the outcome is
        known, the session is lost or the retry limit is over. Returns the result and the number of attempts.
        """
        deadline_ns = self._clock() + int(self._retry_limit_s * 1e9)
        others = cycle(self._list_members_after(unknown_result.member))
        target: PeerAddress | None = None
        attempts = 1
        while (left_s := (deadline_ns - self._clock()) / 1e9) > 0:
            member = target or next(others)
            target = None
            attempts += 1
            result = self._resend(operation, number, member, min(left_s, self._timeout_s))
            code, _, rest = (result.error or "").partition(" ")
            if result.type != "info" and code not in _REFUSALS:
                return result, attempts
            if code in _LOST_SESSIONS:
                self._session = None
                return result, attempts
            if code == "MOVED":
                target = self._parse_redirect(rest)
            unknown_result = replace(unknown_result, member=member)
            self._sleep(min(RETRY_PAUSE_S, left_s))
        return unknown_result, attempts

    def _resend(
        self, operation: Invocation, number: tuple[str, ...], member: PeerAddress, timeout_s: float
    ) -> _AttemptResult:
        """Sends the operation again, over a connection that is opened for this attempt only.

        The result is `info` if the connection fails or the session is lost.
        """
        try:
            connection = self._connect(member, timeout_s)
            try:
                result = self._attempt(operation, number, connection, member, timeout_s)
            finally:
                connection.close()
        except ClientError as error:
            return _AttemptResult("info", member, error=str(error))
        lost = (result.error or "").partition(" ")[0] in _LOST_SESSIONS
        return replace(result, type="info") if lost else result

    def _list_members_after(self, member: PeerAddress) -> Sequence[PeerAddress]:
        """Returns the members that were not removed, in ring order, starting after `member`."""
        ring = list(self._members.values())
        start = ring.index(member) + 1
        return list_remaining([*ring[start:], *ring[:start]])

    def _ensure_connection(self) -> MemberConnection:
        """Returns the connection for a whole operation.

        Only this method replaces one, so never within an operation.
        """
        if self._connection is None:
            self._connection = self._idle.pop(self.member.name, None)
        if self._connection is None or is_outdated(self._connection):
            self._disconnect()
            self._connection = self._connect(self.member, self._timeout_s)
        return self._connection

    def _handle_error_reply(self, error: str) -> None:
        """Follows a redirect, returns home or drops the session, as the error's code requires."""
        code, _, rest = error.partition(" ")
        if code == "MOVED":
            self._switch_to(self._parse_redirect(rest) or self.member)
        elif code == "NOTLEADER":
            self._switch_to(self._home)
        elif code in _LOST_SESSIONS:
            self._session = None

    def _parse_redirect(self, target: str) -> PeerAddress | None:
        """Returns the member that a redirect (`0 HOST:PORT`) names, or None if there is no such member."""
        host, _, port = target.rpartition(" ")[2].rpartition(":")
        return self._members.get((host, int(port))) if port.isdigit() else None

    def _replace_lost_home(self, *, gone: bool) -> None:
        """Moves the client's home to the next member if its home has been gone for more than
        `MAX_UNRESOLVABLE_S` and any member takes any request. The first call with `gone` only starts that
        timer.
        """
        if not gone or not self._transient_errors or self.member is not self._home:
            return
        now_ns = self._clock()
        if self._gone_since_ns is None:
            self._gone_since_ns = now_ns
        elif now_ns - self._gone_since_ns > MAX_UNRESOLVABLE_S * 1e9:
            self._home = self._next_home = self._list_members_after(self._home)[0]
            self._gone_since_ns = None

    def _return_to_home_member(self) -> None:
        """Drops the broken connection and returns to the home member."""
        self._disconnect()
        self.member = self._home

    def _switch_to(self, member: PeerAddress) -> None:
        """Makes `member` the target of the next operation.

        A roaming or routing client keeps the old connection.
        """
        if member is not self.member:
            if (self._roam or self._route) and self._connection:
                self._idle[self.member.name] = self._connection
                self._connection = None
            self._disconnect()
            self.member = member

    def _disconnect(self) -> None:
        if self._connection:
            self._connection.close()
            self._connection = None
