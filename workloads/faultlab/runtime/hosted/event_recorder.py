"""A hosted member's events, and the status derived from them."""

from faultlab.contract.member import MemberEvent

from ..clock import Clock
from ..events import EventRing
from .protocol import Event


class EventRecorder:
    """Timestamps events and tracks the role, term and leader that they report."""

    def __init__(self, member: str, role: str, clock: Clock, incarnation: str) -> None:
        """`incarnation` distinguishes this process from others of the same member."""
        self.member = member
        self.role = role
        self.term: int | None = None
        self.leader: str | None = None
        self.incarnation = incarnation
        self.events: EventRing[MemberEvent] = EventRing()
        self._clock = clock

    def record(self, event: Event) -> None:
        """Timestamps an event and adds it to the ring.

        Also adopts the role, term and leader that the event reports, if any.
        """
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
                facts=None if event.facts is None else event.facts.as_json(),
            )
        )
