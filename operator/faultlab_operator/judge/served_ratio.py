"""How much of a load a system had the capacity for. Pure."""

from collections.abc import Sequence
from typing import Final

from faultlab.history.operations import UNEQUAL, Operation

NO_CAPACITY: Final = "BUSY"
"""The error code for a request rejected because of overload."""


def share_served(operations: Sequence[Operation], missed: int = 0) -> float | None:
    """The part of what was offered that was answered; None where nothing was refused for want of capacity.

    `missed`: operations that were due and never began. What is read after the last write is no load: it is
    asked for until it is answered.
    """
    last = max((operation.start for operation in operations if operation.is_write), default=None)
    load = [operation for operation in operations if last is None or operation.start <= last]
    if not any((operation.error or "").startswith(NO_CAPACITY) for operation in load):
        return None
    answered = sum(operation.outcome == "ok" or operation.error == UNEQUAL for operation in load)
    return answered / (len(load) + missed)
