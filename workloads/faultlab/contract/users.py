"""What became of the users of a load on a service, and which exceptions its Locust file raised.

The load's history ends with a `UsersReport`, as the value of an `info` of the process `nemesis` whose `f` is
`USERS`. Times are on the history's clock.
"""

from typing import Final, Literal

import msgspec

from faultlab.contract.audits import Audit
from faultlab.contract.locustfile.left_behind import Miss

USERS: Final = "users"
TASK: Final = "TASK"
"""The pseudo-method of an operation that represents a task, because no request is known."""
USER_STOPPED: Final = "timeout: no answer when its user was stopped"
"""The error of a request that was open when a shape took its user away: the answer might still have come."""
KEEP_ALIVE_RACE: Final = "connection: the server closed a reused connection before it read the request"
"""The error of a request that crossed the end of an idle connection. No server can rule that out."""
UNCLASSIFIED: Final = "unclassified: "
"""How the error of a request begins if the load cannot tell its kind. The judge files it as `rejected`."""
ENDING_LIMIT_S: Final = 30
"""How long the end of a load waits for Locust to stop, including `on_stop` and `test_stopping`."""

PrecedingOutcome = Literal["nothing", "success", "failure"]
"""What came before an exception in the same run of its task: no request, or one with this outcome."""


class ExceptionTally(msgspec.Struct, rename="camel"):
    """The exceptions of one type that one task raised at one line."""

    type: str
    file: str
    line: int | None
    """The innermost line in the user's own files; None if the traceback has none."""
    message: str
    """The message of the first exception."""
    task: str
    """The qualified name of the task; empty outside tasks, as in `on_start` and in event listeners."""
    after: PrecedingOutcome
    first_ns: int
    last_ns: int
    count: int = 1
    deaths: int = 0
    """The users that it ended."""
    at_end: bool = False
    """Raised because the load ended: in `on_stop`, or in a listener such as `test_stop`."""


class FailedAtEnd(msgspec.Struct, rename="camel"):
    """The failed requests for one endpoint that `on_stop` or a listener sent when the load ended."""

    endpoint: str
    error: str
    """The error of the first request."""
    count: int = 1


class UserClass(msgspec.Struct, rename="camel"):
    """The users of one class, until the load began to end."""

    name: str
    started: int = 0
    running: int = 0
    died: int = 0
    """Ended by an exception."""
    stopped: int = 0
    """The users that stopped by themselves, as with `StopUser`.

    Users that a shape takes away are not counted.
    """
    last_end_ns: int | None = None
    """When the last one died or stopped."""
    first_dismissed_ns: int | None = None
    """When a shape first took one away."""


class UsersReport(msgspec.Struct, frozen=True, rename="camel"):
    """What became of a load's users, with the exceptions and audits of their Locust file."""

    classes: tuple[UserClass, ...] = ()
    exceptions: tuple[ExceptionTally, ...] = ()
    """Several may have the same type and line: one for each task, worker and `after`."""
    completed_tasks: tuple[str, ...] = ()
    """The tasks that ran to their end at least once."""
    failed_at_end: tuple[FailedAtEnd, ...] = ()
    exit_code: int = 0
    """The exit code that the file has set, in any process; never Locust's own for failed requests."""
    unfinished: bool = False
    """Whether a listener was cut off."""
    needed_users: dict[str, int] = {}
    """How many users the load needs until each class that was meant to run gets one."""
    misses: tuple[Miss, ...] = ()
    """What the file asked for, and would have found on the user's machine."""
    audits: tuple[Audit, ...] = ()
    """One for each audit and process. Empty if not measured."""
    may_audit: bool = False
    """Whether the file has an assertion, and a listener for the end of the load."""
    unaudited_pods: tuple[str, ...] = ()
    """The worker pods that left before the end although they may audit. No audit has seen their records."""
    waited_s: float = ENDING_LIMIT_S
    """How long the end of the load waited for the listener that is `unfinished`."""
    old_connections: tuple[tuple[int, int], ...] | None = None
    """The start and end of each period in which the requests do not show how a new user fares.

    Requests then succeeded without opening a connection to the Service, or connections to it failed outside
    any request. None if the load did not follow its connections.
    """
    setup_ns: int = 0
    """When the first users were past `on_start`, or the load stopped waiting for them. 0 if unknown."""


def describe_exception(kind: str, file: str, line: int | None, message: str) -> str:
    """Formats an exception as `locustfile.py, line 19: KeyError: 'SHOP_KEY'`."""
    location = file if line is None else f"{file}, line {line}"
    return f"{location}: {kind}: {message}" if message else f"{location}: {kind}"
