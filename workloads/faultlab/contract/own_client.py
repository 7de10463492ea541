"""What the operator, the load and the judge agree on about a user's own client (`speaks: client`).

| workload | `f` | key | value | result |
|---|---|---|---|---|
| set | add | `set` | the value | |
| | read | `set` | | a `SetRead` |
| queue | enqueue | `queue` | the value | |
| | dequeue | `queue` | | the value, or null |
| log | send | a log | the value | its offset |
| | poll | a log | `{key: offset}` | `{key: [[offset, value], ...]}` |

The histories of `register` and `list-append` are those of the lab's own clients. The process `nemesis` adds
a `ClientProblem` under the `f` TROUBLE, a `Miss` of an unsent file under MISS, a `FailedAssertion` under
ASSERTION, and the `FinalReads` under FINAL_READS.
"""

import re
from collections.abc import Mapping
from typing import Final, Literal, NamedTuple, TypedDict

import msgspec

SPEAKS: Final = "client"
DEFAULT_FILE: Final = "client.py"
LOCK_FIELD: Final = "lockClass"
"""The field of a LockComparison's backend that has the user's own lock, which is sent like a client."""
LOCK_CLASS: Final = "Lock"
LOG_FILE: Final = "load.log"
MAX_LOG_BYTES: Final = 2 * 1024**2
"""The limit on the log's size. Later lines are dropped."""

WorkloadName = Literal["set", "register", "queue", "log", "list-append"]


class ClientWorkload(NamedTuple):
    """The methods, default mix and default checks of one `workload`."""

    methods: Mapping[str, tuple[str, ...]]
    """The methods that a client needs besides `open`, with their parameters."""
    weights: Mapping[str, int]
    """The default mix."""
    checks: tuple[str, ...]
    """What a scenario without `expect` checks."""


_DURABILITY_CHECKS: Final = ("acknowledgedWritesKept", "noUnexpectedValues")

CLIENT_WORKLOADS: Final[Mapping[str, ClientWorkload]] = {
    # A read returns the whole set, so reads are rare.
    "set": ClientWorkload({"add": ("value",), "read": ()}, {"add": 98, "read": 2}, _DURABILITY_CHECKS),
    "register": ClientWorkload(
        {"get": ("key",), "put": ("key", "value")}, {"read": 50, "write": 35, "cas": 15}, ("linearizable",)
    ),
    # The queue grows, or a fault would find nothing to lose.
    "queue": ClientWorkload(
        {"enqueue": ("value",), "dequeue": ()}, {"enqueue": 55, "dequeue": 45}, _DURABILITY_CHECKS
    ),
    "log": ClientWorkload(
        {"send": ("key", "value"), "poll": ("key", "offset")},
        {"send": 70, "poll": 30},
        (*_DURABILITY_CHECKS, "oneValuePerOffset", "logInOrder"),
    ),
    "list-append": ClientWorkload(
        {"txn": ("steps",)}, {"txn": 80, "read": 20}, ("acknowledgedWritesKept", "serializable")
    ),
}
OPTIONAL_METHODS: Final[Mapping[str, tuple[str, ...]]] = {
    "setup": (),
    "close": (),
    "leader": (),
    "failed": ("error",),
    "cas": ("key", "old", "new"),
}


def reword_for_field(message: str, field: str) -> str:
    """Replaces "locustfile" in a message by `field`, the spec field that holds the load's code."""
    return message if field == "locustfile" else re.sub(r"(?<![-\w])locustfile\b|Locust file", field, message)


class SetRead(TypedDict):
    """The result of a set's read. Values are consecutive, so ranges keep the history short."""

    count: int
    ranges: list[list[int]]
    """The first and the last value of each run of consecutive ones, in order."""
    repeated: list[list[int]]
    """The ranges of the values that the read returned more than once."""


CLIENT_PROBLEM: Final = "client"
MISS: Final = "missed-file"
ASSERTION: Final = "failed-assertion"
FINAL_READS: Final = "finalReads"


class ClientProblem(msgspec.Struct, frozen=True):
    """Operations went wrong because of the client, and not because of the store."""

    what: Literal["mistake", "restart"]
    message: str


class FailedAssertion(msgspec.Struct, frozen=True, rename="camel"):
    """One failure of an assertion in the client's own files. Its texts are masked."""

    method: str
    """The method that the lab had called."""
    place: str
    """The assertion's location: `client.py, line 12`."""
    message: str
    error: str
    """The error with which the history records the call, if that was an operation."""
    is_last_recorded: bool = False
    """Whether the load process has reached its limit, and leaves later failures out."""


class FinalReads(msgspec.Struct, frozen=True, rename="camel"):
    """Recorded once the final reads have shown every write, or their time is over."""

    began_ns: int
    last_part_ns: int
    """Only reads that began from this time on show how the store ended."""
    down: tuple[str, ...] = ()
    """The members that answered no read then, and whose port was closed."""
