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
    """The message about the first violation."""
    proof: tuple[Operation, ...]


class Contents(NamedTuple):
    """The result of comparing what the user's own client read with what it wrote."""

    kept: Kept
    checked: int = 0
    """The number of reads, dequeues or polls that returned something."""
    violations: Mapping[str, Found] = {}
    """The violations, by the name of the check."""
    refuted: Operation | None = None
    """The first write that the client called failed, and whose value was read nevertheless."""
