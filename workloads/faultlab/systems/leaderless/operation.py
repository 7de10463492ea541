"""A request while its coordinator works on it."""

from dataclasses import dataclass, field

from .commands import Command
from .versions import Record


@dataclass
class Operation:
    """A request at its coordinator. It outlives the answer, for hints and background repair."""

    id: int
    client: str | None  # None once answered.
    command: Command
    targets: dict[str, str]  # Each member that is asked, and the owner that it acts for.
    quorum: int
    deadline_ms: int
    record: Record = field(default_factory=Record)  # The record to write, or the merged replies.
    replies: dict[str, Record] = field(default_factory=dict)
    stored: set[str] = field(default_factory=set)  # The members that have `record`.
