"""What a set, a queue or a log returned, compared with what was put there."""

from collections.abc import Mapping
from typing import Final, NamedTuple

from faultlab.history.operations import Operation
from faultlab_operator.judge.lost_writes import Kept

UNEXPECTED: Final = "noUnexpectedValues"
DUPLICATES: Final = "noDuplicates"
OFFSETS: Final = "oneValuePerOffset"
LOG_ORDER: Final = "logInOrder"


class Found(NamedTuple):
    """The violations of one check."""

    total: int
    message: str
    """About the first."""
    proof: tuple[Operation, ...]


class Contents(NamedTuple):
    kept: Kept
    checked: int = 0
    """The reads, dequeues or polls that returned something."""
    violations: Mapping[str, Found] = {}
    """By the name of the check."""
    refuted: Operation | None = None
    """The first write that the client called failed, and whose value was read nevertheless."""
