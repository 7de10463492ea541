"""Finds out whether the members speak what the load was told.

Most servers close a connection unanswered where they are spoken to in another protocol, and so does one that
is just ending. So a member that answers wrongly ends the load at once, and one that hangs up gets a moment.
What has once let a client in is what it was said to be: whatever it does later belongs to the run.
"""

from collections.abc import Callable
from typing import Final

from faultlab.contract.member import PeerAddress
from faultlab.load.dialects.contract import Connect, Connected, NotAsSaid, NotSent, Unanswered

SILENT_NS: Final = 3_000_000_000
"""For how long a member may hang up on everybody from the load's start."""


class Understanding:
    """Makes the ways to all members for one process of a load."""

    def __init__(self, connect: Connect, give_up: Callable[[str], None], clock: Callable[[], int]) -> None:
        """`give_up` is told why the load makes no sense; `clock` returns nanoseconds."""
        self._connect = connect
        self._give_up = give_up
        self._clock = clock
        self._understood: set[str] = set()
        self._silent_since: dict[str, int] = {}

    def connect(self, member: PeerAddress, timeout_s: float) -> Connected:
        """A `Connect`."""
        try:
            way = self._connect(member, timeout_s)
        except NotSent as error:
            if member.name not in self._understood:
                self._wonder(member.name, error)
            raise
        self._understood.add(member.name)
        return way

    def _wonder(self, member: str, error: NotSent) -> None:
        if not isinstance(error, Unanswered):
            self._silent_since.pop(member, None)
        elif self._clock() - self._silent_since.setdefault(member, self._clock()) >= SILENT_NS:
            self._give_up(str(error))
        if isinstance(error, NotAsSaid):
            self._give_up(str(error))
