"""Sets the store up, and tries the client on it before anything is recorded.

A client that cannot read its own write while nothing is broken would make any store look as if it lost data.
One that answers from its own memory would hide every loss, so a new process reads what the first has written.
A store that has only just started may refuse for a while, so each step is repeated at one member after
another until a deadline. The trial's keys and values are not the run's.
"""

import logging
import time
import uuid
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import closing, suppress
from itertools import count, cycle
from typing import Any, Final

from faultlab.contract.member import PeerAddress
from faultlab.contract.own_client import ClientProblem
from faultlab.intervals import Intervals
from faultlab.load.drivers.addresses import get_pod_name
from faultlab.load.drivers.contract import ClientError
from faultlab.load.own_client.leaders import resolve_pod_name
from faultlab.load.own_client.process import ClientProcess, sanitize_text
from faultlab.load.own_client.results import ClientContractError
from faultlab.load.own_client.workloads import SET_READ_TIMEOUT_S, derive_first_value

log = logging.getLogger("faultlab.load")

PAUSE_S: Final = 0.25
INITIAL_MAX_LAG_S: Final = 0.5
"""How long a read may lag at first. It doubles with each attempt in which one lagged longer."""
MAX_REDELIVERIES: Final = 5


class _WrongResult(Exception):
    """The client answered, but not with what it had written."""


class _LaggingRead(_WrongResult):
    """A read does not show the client's write, but a later read may."""


class _Attempt:
    """One open client, with keys and values that nobody has used."""

    def __init__(
        self,
        process: ClientProcess,
        member: PeerAddress,
        timeout_s: float,
        max_lag_s: float,
        deadline: float,
    ) -> None:
        """Opens a client at the member. Raises ClientError."""
        self._process = process
        self._member = member
        self._timeout_s = timeout_s
        self._max_lag_s = max_lag_s
        self._connection = process.connect(member, timeout_s)
        self.deadline = deadline
        """The deadline of the whole trial."""
        self.methods = process.methods
        name = uuid.uuid4().hex[:8]
        self.key = f"{name}-trial0"
        self.other_key = f"{name}-trial1"
        self.values = count(derive_first_value(name) + 1)
        """Unused values for a set or a queue. Under a key of its own, small numbers will do."""

    def call(self, method: str, *arguments: Any, timeout_s: float = 0.0) -> Any:
        """Calls one of the client's methods and returns its result. Raises ClientError."""
        result = self._connection.request((method, *arguments), max(timeout_s, self._timeout_s)).value
        if isinstance(result, Exception):
            raise ClientError(str(result))
        return result

    def restart_process(self) -> None:
        """Continues in a new process, which knows only what the store has.

        Raises ClientError and `ClientContractError`.
        """
        self.close()
        self._process.stop()
        self._process.start()
        self._connection = self._process.connect(self._member, self._timeout_s)

    def close(self) -> None:
        self._connection.close()

    def retry_while_lagging(self, message: str) -> Iterator[None]:
        """Yields once per try while a read may lag, and then raises `_LaggingRead` with the message."""
        until = min(time.monotonic() + self._max_lag_s, self.deadline)
        yield
        while time.monotonic() < until:
            time.sleep(0.05)
            yield
        raise _LaggingRead(message)


def _try_set(attempt: _Attempt) -> None:
    """Checks that `read` shows two added values after a restart of the client's process."""
    first, second = next(attempt.values), next(attempt.values)
    attempt.call("add", first)
    attempt.call("add", second)
    attempt.restart_process()
    for _ in attempt.retry_while_lagging(
        f"read misses the client's own writes, add({first}) and add({second})"
    ):
        values = Intervals(attempt.call("read", timeout_s=SET_READ_TIMEOUT_S)["ranges"])
        if first in values and second in values:
            return


def _try_register(attempt: _Attempt) -> None:
    """Checks that `get` shows each `put`, also after a restart, and that `cas` works if it exists."""
    key = attempt.key

    def wait_for(value: int, write: str) -> None:
        for _ in attempt.retry_while_lagging(f"get misses the client's own write, {write}"):
            if attempt.call("get", key) == value:
                return

    attempt.call("put", key, 1)
    attempt.restart_process()
    wait_for(1, f"put({key!r}, 1)")
    attempt.call("put", key, 2)
    wait_for(2, f"put({key!r}, 2)")
    if (found := attempt.call("get", attempt.other_key)) is not None:
        raise _WrongResult(f"get must return None for a key that nobody has written, and returned {found}")
    if "cas" in attempt.methods:
        if attempt.call("cas", key, 3, 4):
            raise _WrongResult(f"cas({key!r}, 3, 4) returned True, although the key held 2")
        if not attempt.call("cas", key, 2, 5):
            raise _WrongResult(f"cas({key!r}, 2, 5) returned False, although the key held 2")
        wait_for(5, f"cas({key!r}, 2, 5)")


def _try_queue(attempt: _Attempt) -> None:
    """Checks that two enqueued values are dequeued after a restart, and that the queue then empties."""
    # Two, because a consumer that takes a batch and returns one message drops the others.
    enqueued = {next(attempt.values), next(attempt.values)}
    for value in sorted(enqueued):
        attempt.call("enqueue", value)
    attempt.restart_process()
    taken: list[int] = []
    for _ in attempt.retry_while_lagging(
        f"dequeue misses the client's own writes, enqueue of {sorted(enqueued)}"
    ):
        previous = None
        repeats = 0
        while (found := attempt.call("dequeue")) is not None:
            repeats = repeats + 1 if found == previous else 0
            if repeats > MAX_REDELIVERIES:
                raise _WrongResult(
                    f"dequeue returns {found} again and again: remove or acknowledge the message"
                )
            previous = found
            taken += [found] if found in enqueued else []
            if time.monotonic() > attempt.deadline:
                raise _WrongResult(
                    "dequeue never returns None: empty the queue, or return None when it is empty"
                )
        if enqueued.issubset(taken):
            return


def _try_log(attempt: _Attempt) -> None:
    """Checks that `send` returns growing offsets, and that `poll` finds the messages after a restart."""
    key = attempt.key
    sent = [[attempt.call("send", key, value), value] for value in (1, 2)]
    if sent[1][0] <= sent[0][0]:
        raise _WrongResult(
            f"send must return growing offsets, and returned {sent[0][0]} and then {sent[1][0]}"
        )
    attempt.restart_process()
    for offset, expected in ((0, sent[0]), (sent[1][0], sent[1])):
        call = f"poll({key!r}, {offset})"
        for _ in attempt.retry_while_lagging(f"{call} misses the client's own write at offset {expected[0]}"):
            if pairs := attempt.call("poll", key, offset):
                break
        if pairs[0] != expected:
            raise _WrongResult(f"{call} must begin with {tuple(expected)}, and began with {tuple(pairs[0])}")
    if pairs := attempt.call("poll", attempt.other_key, 0):
        raise _WrongResult(
            f"poll must return nothing for a key that nobody has sent to, and returned {pairs[:3]}"
        )


def _try_transactions(attempt: _Attempt) -> None:
    """Checks that `txn` reads earlier appends in order after a restart, and sees its own appends."""
    key = attempt.key
    other = attempt.other_key
    attempt.call("txn", [["append", key, 2]])
    attempt.call("txn", [["append", key, 1]])
    attempt.restart_process()
    for _ in attempt.retry_while_lagging(f"txn misses the client's own appends to {key!r}"):
        appended, untouched = (
            step[2] for step in attempt.call("txn", [["r", key, None], ["r", other, None]])
        )
        if {1, 2} <= set(appended):
            break
    if appended != [2, 1] or untouched:
        raise _WrongResult(
            f"txn must read the lists [2, 1] and [], and read {appended[:5]} and {untouched[:5]}"
        )
    steps = attempt.call("txn", [["append", key, 3], ["r", key, None]])
    if steps[1][2][-1:] != [3]:
        raise _WrongResult("a read in txn misses the append before it in the same transaction")


_ROUND_TRIPS: Final[Mapping[str, Callable[[_Attempt], None]]] = {
    "set": _try_set,
    "register": _try_register,
    "queue": _try_queue,
    "log": _try_log,
    "list-append": _try_transactions,
}


class ClientTrial:
    """Sets the store up and checks that the client works. It runs once, on a process that has started."""

    def __init__(
        self, process: ClientProcess, members: Sequence[PeerAddress], *, timeout_s: float, limit_s: float
    ) -> None:
        """`timeout_s` is for one operation, and `limit_s` for all."""
        self._process = process
        self._members = members
        self._timeout_s = timeout_s
        self._limit_s = limit_s
        self._deadline = time.monotonic() + limit_s
        self._first_problem = ""

    def run(self, workload: str) -> None:
        """Calls the client's `setup`, and tries a write and a read, `failed` and `leader`, skipping methods
        that the client lacks. Retries each step until the deadline, then raises `ClientContractError`, which
        says what does not work.
        """
        process = self._process
        previous_handler = process.on_problem
        process.on_problem = self._record_problem
        try:
            if "setup" in process.methods:
                self._retry_until_deadline(
                    "setup", lambda attempt: attempt.call("setup", timeout_s=self._limit_s / 2)
                )
            self._retry_until_deadline("a write and a read", _ROUND_TRIPS[workload])
            if "failed" in process.methods:
                self._retry_until_deadline("failed", _try_failed)
            if "leader" in process.methods:
                self._retry_until_deadline("leader", self._try_leader)
        finally:
            process.on_problem = previous_handler

    def _record_problem(self, problem: ClientProblem) -> None:
        """Keeps the message of the trial's first problem, and ignores later problems."""
        restart = f"the client's process had to be restarted, because {problem.message}"
        self._first_problem = self._first_problem or (
            restart if problem.what == "restart" else problem.message
        )

    def _try_leader(self, attempt: _Attempt) -> None:
        """Raises `_WrongResult` unless `leader` names a member, and at most one member names itself."""
        answer = attempt.call("leader")
        if answer is None or resolve_pod_name(answer, self._members) is None:
            pods = ", ".join(map(get_pod_name, self._members))
            raise _WrongResult(f"leader must name one of {pods}, or its address, and returned {answer!r}")
        leading = [get_pod_name(member) for member in self._members if self._is_own_leader(member)]
        if len(leading) > 1:
            raise _WrongResult(
                f"leader must name the store's one leader, but {' and '.join(leading)} each name themselves: "
                "return None at a member that does not know, and leave leader out if there are several"
            )

    def _is_own_leader(self, member: PeerAddress) -> bool:
        """Returns whether a client connected to the member names that member as leader; False on an error."""
        with suppress(ClientError), closing(self._process.connect(member, self._timeout_s)) as connection:
            answer = connection.request(("leader",), self._timeout_s).value
            return isinstance(answer, str) and resolve_pod_name(answer, self._members) == get_pod_name(member)
        return False

    def _retry_until_deadline(self, step_name: str, step: Callable[[_Attempt], object]) -> None:
        """Runs a step with a new client at one member after another until it succeeds.

        Raises `ClientContractError` at the deadline, or at once if the client's process has reported a
        problem.
        """
        max_lag_s = INITIAL_MAX_LAG_S
        wrong_result = ""
        errors: dict[str, str] = {}
        for member in cycle(self._members):
            try:
                attempt = _Attempt(self._process, member, self._timeout_s, max_lag_s, self._deadline)
                with closing(attempt):
                    step(attempt)
            except _LaggingRead as error:
                wrong_result = f"{sanitize_text(str(error))} (it was asked in a new process)"
                max_lag_s *= 2
            except _WrongResult as error:
                wrong_result = sanitize_text(str(error))
            except ClientError as error:
                if errors.get(member.name) != str(error):
                    log.info("%s does not work yet at %s: %s", step_name, get_pod_name(member), error)
                errors[member.name] = str(error)
            else:
                if not self._first_problem:
                    log.info("%s succeeded at %s", step_name, get_pod_name(member))
                    return
            if self._first_problem:
                raise ClientContractError(self._first_problem)
            if time.monotonic() + PAUSE_S >= self._deadline:
                reasons = "; ".join(list(dict.fromkeys(errors.values()))[:3])
                raise ClientContractError(
                    wrong_result or f"{step_name} did not succeed within {self._limit_s:g} s: {reasons}"
                )
            time.sleep(PAUSE_S)


def _try_failed(attempt: _Attempt) -> None:
    """Raises ClientContractError if the client's `failed` takes a timeout for a definite failure."""
    try:
        says_failed = attempt.call("failed")
    except ClientError:  # It expects the driver's own errors. Raising means unknown, which is right.
        return
    if says_failed:
        raise ClientContractError(
            "failed returns True for a TimeoutError, although an operation that timed out may have happened: "
            "return True only for errors that prove the opposite"
        )
