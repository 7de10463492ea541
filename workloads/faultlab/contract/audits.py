"""What the audits of a Locust file found, and how long they may take.

An audit is a listener that runs when the load has ended, and that asserts something.
"""

import math
from collections.abc import Mapping
from typing import Final, Literal

import msgspec

TIMEOUT_VARIABLE: Final = "FAULTLAB_AUDIT_TIMEOUT"
"""The variable in `locustfile.env` with the scenario's `auditTimeout` in seconds.

A listener finds the remaining time in it.
"""
DEFAULT_TIMEOUT_S: Final = 30.0
GRACE_S: Final = 10.0
"""The listeners are cut off this much later, so that one which waits for all of its time can still assert."""
SETTLING_AUDIT: Final = "accepted_work_finishes"
"""The name of the audit which checks that accepted work finishes, as opposed to that data is kept."""
LOSS_AUDIT: Final = "acknowledged_creates_are_readable"
DUPLICATES_AUDIT: Final = "no_create_is_stored_twice"


class UndecidedError(Exception):
    """An audit of the lab's own could not reach a result. The message says why, and what to change."""


Outcome = Literal[
    "passed",
    "failed",
    "unanswered",
    "crashed",
    "unfinished",
    "skipped",
    "abandoned",
    "swallowed",
    "alwaysTrue",
    "undecided",
]
"""Only the first two are a result.

`unanswered`: one of its calls met a server error or got no answer, so its assertions prove nothing.
`skipped`: it is a coroutine or a generator, which Locust does not run.
`abandoned`: it returned while the function in `message` had yet to finish.
`swallowed`: it caught the failure in `message`, and no retry made up for that.
`alwaysTrue`: it asserted a tuple, at the location in `message`.
`undecided`: it raised UndecidedError with `message`.
"""


class Audit(msgspec.Struct, frozen=True, rename="camel"):
    """What one audit found in one of the load's processes."""

    name: str
    """The name of the audit's function."""
    file: str
    line: int
    """The line at which the function is defined."""
    outcome: Outcome
    message: str = ""
    """The failed assertion's message, the error of the unanswered call, or the type of the exception."""
    place: str = ""
    """The location of the failed assertion: `locustfile.py, line 12`."""
    reached: tuple[str, ...] = ()
    """The locations of all assertions that the audit reached."""
    process: int | Literal["master"] | None = None
    """A worker's number. None if the load has only one process."""
    time_ms: float = 0.0
    retried: bool = False
    """Whether it passed only after an assertion had failed, and was tried again."""


def read_audit_timeout_s(variables: Mapping[str, str]) -> float:
    """Returns the seconds that a Locust file's variables give to its audits; `DEFAULT_TIMEOUT_S` if the
    variable is missing, negative or not a finite number.
    """
    try:
        seconds = float(variables.get(TIMEOUT_VARIABLE, DEFAULT_TIMEOUT_S))
    except ValueError:
        return DEFAULT_TIMEOUT_S
    return seconds if 0 <= seconds < math.inf else DEFAULT_TIMEOUT_S
