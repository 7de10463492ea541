"""The result of a consistency check, and the exceptions that end a check early."""

import time
from collections.abc import Sequence
from typing import Literal, NamedTuple

import msgspec

from faultlab.checker.result import Verdict
from faultlab.history.operations import Operation

EdgeKind = Literal["session", "wr", "ww", "rw", "realtime", "version", "assumed"]
"""`wr`, `ww` and `rw` are Adya's write-read, write-write and read-write dependencies."""


class Dependency(msgspec.Struct, frozen=True):
    """One operation must precede another. Both are identified by their `index`."""

    before: int
    after: int
    kind: EdgeKind
    why: str


class ConsistencyResult(msgspec.Struct, frozen=True, rename="camel"):
    """A verdict; the fields from `anomaly` on are set if it is `invalid`."""

    result: Verdict
    consistency: str
    operations: int
    elapsed_ms: float
    message: str
    anomaly: str | None = None
    window: tuple[Operation, ...] = ()
    """All operations that the proof mentions."""
    cycle: tuple[Dependency, ...] = ()
    """Empty if the anomaly is not about order, such as a read of a value that nobody wrote."""
    premises: tuple[Dependency, ...] = ()
    """The dependencies from which those of the cycle were derived."""
    diverged_keys: int = 0
    """For `eventual`: the number of keys on which the members disagree."""


class Violation(Exception):
    """The history violates the model."""

    def __init__(
        self,
        anomaly: str,
        message: str,
        operations: Sequence[Operation],
        cycle: Sequence[Dependency] = (),
        premises: Sequence[Dependency] = (),
        diverged_keys: int = 0,
    ) -> None:
        super().__init__(message)
        self.anomaly = anomaly
        self.operations = tuple(operations)
        self.cycle = tuple(cycle)
        self.premises = tuple(premises)
        self.diverged_keys = diverged_keys


class Undecided(Exception):
    """The verdict is unknown; the message says why."""


class Budget(NamedTuple):
    """The limits of one check. `deadline` is a value of `time.monotonic()`."""

    deadline: float
    memory_bytes: int

    def check(self, needed_bytes: int = 0) -> None:
        """Raises Undecided if the deadline has passed, or if `needed_bytes` exceeds the memory limit."""
        if time.monotonic() > self.deadline:
            raise Undecided("out of time")
        if needed_bytes > self.memory_bytes:
            raise Undecided(f"out of memory: the check needs more than {self.memory_bytes >> 20} MiB")
