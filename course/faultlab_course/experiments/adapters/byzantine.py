"""The adapter of the Byzantine group."""

from faultlab_course.mechanism import Panel
from faultlab_course.run import Member

from ..mechanisms.byzantine import build_byzantine_panels, get_decision_tone
from .hosted import HostedAdapter


class ByzantineAdapter(HostedAdapter):
    """The adapter of a group of replicas in which some members lie."""

    @property
    def liars(self) -> tuple[str, ...]:
        """The members that lie."""
        liars: tuple[str, ...] = self.simulation.settings.select_liars(self.names)
        return liars

    def describe_member(self, name: str) -> Member:
        """Returns a member as primary or replica, captioned as a liar or with its decision or vote."""
        protocol = self.simulation.protocols[name]
        durable = protocol.durable
        role = "primary" if protocol.primary(durable.view) == name else "replica"
        if name in self.liars:
            return Member(name=name, role=role, caption="lies", tone="warn")
        if durable.committed:
            value = durable.committed[0].value.decode()
            honest = [self.simulation.protocols[other] for other in self.names if other not in self.liars]
            return Member(name=name, role=role, caption=f"chose {value}", tone=get_decision_tone(honest))
        votes = [statement.value.decode() for statement in durable.sent if statement.kind == "PREPARE"]
        return Member(name=name, role=role, caption=f"for {votes[0]}" if votes else "")

    def build_panels(self) -> tuple[Panel, ...]:
        """Returns the panels that show what each honest member received, and the quorum that it has."""
        return build_byzantine_panels(self.simulation)
