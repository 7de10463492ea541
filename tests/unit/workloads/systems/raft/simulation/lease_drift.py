"""Runs that demonstrate the lease's assumption about clock drift: one stays within it, and one exceeds it."""

from typing import Any

from faultlab.sim.action import Action
from faultlab.sim.loop import MS
from faultlab.systems.raft.simulation.options import ClientOptions, Options

_ELECTION_NS = 150 * MS


def lease_options() -> Options:
    """Returns options with lease reads, in which members assume at most 10 percent of clock drift."""
    return Options(
        members=5,
        spares=0,
        election_ns=_ELECTION_NS,
        reads="lease",
        check_quorum=True,
        max_clock_drift_percent=10,
        drift=0.0,
        # Clients stay with the leader that they know, and soon try another member if a write gets no reply.
        on_follower="redirect",
        clients=ClientOptions(count=7, operations=400, keys=1, reads=0.7, patience_ns=_ELECTION_NS // 4),
        chaos_ns=_ELECTION_NS * 40,
        recovery_ns=_ELECTION_NS * 60,
    )


def lease_plan(drift: float) -> tuple[Action, ...]:
    """Returns a plan that repeatedly slows the leader's clock and isolates the leader from its peers.

    The leader's clock runs slow by `drift` and all others fast by `drift`, while clients still reach every
    member. The lease's assumption is true if (1 + drift) / (1 - drift) <= 1.1, that is, drift <= 0.047.
    """
    names = lease_options().names
    first, *others = names
    grudge = {first: others, **{other: [first] for other in others}}
    plan: list[Action] = []

    def add(at_ns: int, **fields: Any) -> None:
        plan.append(Action(id=len(plan), at_ns=at_ns, **fields))

    for number in range(1, 7):
        at_ns = number * 6 * _ELECTION_NS
        for name in names:
            add(at_ns, kind="drift", target=name, amount=1 + drift)
        add(at_ns + 1, kind="drift", target="leader", amount=1 - drift)
        duration_ns = 4 * _ELECTION_NS
        add(at_ns + 2, kind="cut", target="leader", pivot=first, cut=grudge, lasts_ns=duration_ns)
    return tuple(plan)
