"""What a set, a queue or a log returned, compared with what was put there."""

from collections.abc import Mapping
from typing import Final, NamedTuple

from faultlab.history.operations import Operation
from faultlab_operator.judge.lost_writes import DurabilityResult

UNEXPECTED: Final = "noUnexpectedValues"
DUPLICATES: Final = "noDuplicates"
OFFSETS: Final = "oneValuePerOffset"
LOG_ORDER: Final = "logInOrder"


class Violations(NamedTuple):
    """The violations of one check."""

    total: int
    message: str
    """The message about the first violation."""
    proof: tuple[Operation, ...]


class StoreContents(NamedTuple):
    """The result of comparing what the user's own client read with what it wrote."""

    durability: DurabilityResult
    checked: int = 0
    """The number of reads, dequeues or polls that returned something."""
    violations: Mapping[str, Violations] = {}
    """The violations, by the name of the check."""
    failed_write_read: Operation | None = None
    """The first write that the client called failed, and whose value was read nevertheless."""
