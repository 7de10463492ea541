"""The logical clocks of an event, and the order that they give (Lamport 1978; Fidge 1988; Mattern 1989)."""

from collections.abc import Iterable

import msgspec


class Stamp(msgspec.Struct, frozen=True, rename="camel", omit_defaults=True):
    """A member's clocks at one of its events."""

    host: str
    """The owner of the clocks: `MEMBER@START` for a process, since a member that restarts is a new host. In
    the simulator clocks outlive a crash, and this is the member's name."""
    lamport: int
    vector: dict[str, int]
    """How many steps (events, sends and receipts) of each host lead up to this event. Absent means 0."""
    wall_time: str = ""
    """What the member's own wall clock showed, right or wrong; RFC 3339. Empty in the simulator's traces."""

    @property
    def step(self) -> int:
        """The event's position among the steps of its own host, from 1."""
        return self.vector.get(self.host, 0)

    def happened_before(self, other: Stamp) -> bool:
        """Whether steps of one host and messages lead from this event to the other."""
        known = other.vector.get(self.host, 0)
        return self.step < known if self.host == other.host else self.step <= known

    def concurrent_with(self, other: Stamp) -> bool:
        """Whether these are two events of which neither happened before the other."""
        return not (self.host == other.host or self.happened_before(other) or other.happened_before(self))


def build_host_labels(hosts: Iterable[str]) -> dict[str, str]:
    """Maps each host to a readable name, sorted: the member's name for its first host, then `demo-0-life2`
    and so on.
    """
    lives: dict[str, int] = {}
    labels: dict[str, str] = {}
    for host in sorted(set(hosts), key=lambda host: host.partition("@")):
        member = host.partition("@")[0]
        lives[member] = lives.get(member, 0) + 1
        labels[host] = member if lives[member] == 1 else f"{member}-life{lives[member]}"
    return labels
