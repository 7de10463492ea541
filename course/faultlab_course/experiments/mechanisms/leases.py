"""A time line of a leader's lease and its followers' promises, each measured on its owner's clock."""

from typing import NamedTuple

from faultlab.sim.loop import MS
from faultlab.systems.raft.simulation.cluster import RaftSimulation
from faultlab_course.mechanism import Lane, Span, Timeline, Tone

_SECOND_NS = 1000 * MS


class _Period(NamedTuple):
    began_ns: int
    """The true time at which it began."""
    start_ns: int
    """What its owner's clock showed then."""
    length_ns: int


class LeaseTracker:
    """Follows the lease of the first leader, which a member forgets when it steps down."""

    def __init__(self, simulation: RaftSimulation, lasts_ns: int) -> None:
        self._simulation = simulation
        self._lasts_ns = lasts_ns
        self._holder = ""
        self._periods: dict[str, _Period] = {}
        """The holder's latest lease, and each follower's latest promise to the holder."""
        self._successors: dict[str, int] = {}
        """The true time at which each later leader was elected."""

    def on_elected(self, name: str) -> None:
        """Notes the first leader as the holder, and the time at which any other is elected."""
        self._holder = self._holder or name
        if name != self._holder:
            self._successors.setdefault(name, self._simulation.loop.now)

    def on_heartbeat(self, source: str, target: str) -> None:
        """Notes that a heartbeat has arrived, with which a follower renews its promise not to vote."""
        if source == self._holder:
            clock_ns = self._simulation.machines[target].clock.monotonic_ns()
            self._periods[target] = _Period(
                self._simulation.loop.now, clock_ns, self._simulation.options.election_ns
            )

    def read_lease(self) -> None:
        """Notes the holder's lease if it has been renewed."""
        process = self._simulation.machines[self._holder].process if self._holder else None
        period = None if process is None else process.node.core.get_lease_period_ns()
        known = self._periods.get(self._holder)
        if process is None or period is None or (known and known.start_ns == period[0]):
            return
        (start_ns, end_ns) = period
        clock = process.machine.clock
        began_ns = self._simulation.loop.now - clock.to_simulation_ns(clock.monotonic_ns() - start_ns)
        self._periods[self._holder] = _Period(began_ns, start_ns, end_ns - start_ns)

    def build_panel(self) -> Timeline:
        """Returns a lane for the lease, for each promise and for each later leader."""
        now_ns = self._simulation.loop.now
        names = sorted(self._periods, key=lambda name: (name != self._holder, name))
        lanes = [self._build_lane(name) for name in names]
        for name, elected_ns in self._successors.items():
            process = self._simulation.machines[name].process
            if process is not None and process.node.core.role == "leader":
                lanes.append(Lane(name=f"{name} leads", spans=(_make_span(elected_ns, now_ns),), tone="main"))
        return Timeline(
            title="The lease and the promises, in true time",
            note="Each clock shows how much of the period has passed for its owner. The lease is safe only if"
            " it ends before the promises do.",
            seconds=self._lasts_ns / _SECOND_NS,
            now=round(now_ns / _SECOND_NS, 3),
            lanes=tuple(lanes),
        )

    def _build_lane(self, name: str) -> Lane:
        """Returns a member's lease or promise, with the true time at which its clock lets it end."""
        period = self._periods[name]
        clock = self._simulation.machines[name].clock
        passed_ns = clock.monotonic_ns() - period.start_ns
        ends_ns = self._simulation.loop.now + clock.to_simulation_ns(period.length_ns - passed_ns)
        is_running = passed_ns < period.length_ns
        is_holder = name == self._holder
        text = f"{period.length_ns // MS} ms on its clock: over"
        tone: Tone = "plain"
        if is_running:
            text = f"{passed_ns // MS} of {period.length_ns // MS} ms on its clock"
            tone = "bad" if is_holder and self._successors else "good"
        return Lane(
            name=f"Lease of {name}" if is_holder else f"Promise of {name}",
            text=text,
            spans=(_make_span(period.began_ns, min(ends_ns, self._lasts_ns)),),
            tone=tone,
            dial=round(min(1, passed_ns / period.length_ns), 2),
        )


def _make_span(start_ns: int, end_ns: int) -> Span:
    """Returns the span between two times, in seconds."""
    return Span(start=round(start_ns / _SECOND_NS, 3), end=round(end_ns / _SECOND_NS, 3))
