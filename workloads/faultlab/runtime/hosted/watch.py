"""A hosted member's events, and the status derived from them."""

from faultlab.contract.member import MemberEvent

from ..clock import Clock
from ..events import EventRing
from .protocol import Event


class Watch:
    """Gives events their place in time, and remembers what they said of role, term and leader."""

    def __init__(self, member: str, role: str, clock: Clock, incarnation: str) -> None:
        """`incarnation`: what tells this process from others of the same member."""
        self.member = member
        self.role = role
        self.term: int | None = None
        self.leader: str | None = None
        self.incarnation = incarnation
        self.events: EventRing[MemberEvent] = EventRing()
        self._clock = clock

    def tell(self, event: Event) -> None:
        """Something has happened."""
        self.role = event.role or self.role
        self.term = self.term if event.term is None else event.term
        self.leader = event.leader or self.leader
        self.events.add(
            MemberEvent(
                id=self.events.next_id,
                member=self.member,
                type=event.type,
                term=event.term,
                wall_time=self._clock.wall_time(),
                monotonic_ns=self._clock.monotonic_ns(),
                incarnation=self.incarnation,
                role=event.role,
                leader=event.leader,
                detail=event.detail,
                message=event.message,
                weight=event.weight,
            )
        )
