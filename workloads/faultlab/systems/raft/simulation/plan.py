"""Draws the faults of a run as data: their effects, targets, starts and durations.

The whole plan is drawn before the run, from its own random stream. So any action can be left out without
changing the others, which is how a failing run is shrunk. An action may name its target by role (`leader`,
`follower`), and the role is resolved to a member when the action starts.
"""

from collections.abc import Sequence
from random import Random

import msgspec

from faultlab.sim.action import Action
from faultlab.sim.topologies import Cut, draw_cut

from .options import FaultKind, Options

MIN_CUT_TIMEOUTS = 1.2
"""The minimum length of a partition, in election timeouts, so that a follower may give up on its leader."""


def draw_plan(rng: Random, options: Options) -> tuple[Action, ...]:
    """Draws a run's actions from the seed's random stream `plan`, and returns them in order of time."""
    drafts: list[Action] = []
    kinds: Sequence[FaultKind] = sorted(options.faults)
    for kind in kinds:
        for _ in range(_draw_poisson(rng, options.faults[kind])):
            action = _draw_action(rng, kind, options)
            drafts += [action, *_draw_companions(rng, action, options)]
    drafts.sort(key=lambda action: action.at_ns)
    return tuple(msgspec.structs.replace(action, id=position) for position, action in enumerate(drafts))


def _draw_companions(rng: Random, action: Action, options: Options) -> list[Action]:
    """Returns at most one fault that aggravates this one, because some bugs need two at once.

    By chance, a pause gets an isolation, overlapping membership changes a partition, and an fsync fault a
    power cut.
    """
    chance = rng.random()
    lease = options.reads == "lease"
    if action.kind == "pause" and chance < (0.95 if lease else 0.7) and options.members > 1:
        # The target misses its successor's election, and keeps its old role for a while.
        longer_ns = action.lasts_ns + int(options.election_ns * rng.uniform(0.3, 2))
        longer_ns = max(longer_ns, int(options.election_ns * MIN_CUT_TIMEOUTS))
        cut = msgspec.structs.replace(action, kind="cut", at_ns=action.at_ns - 1, lasts_ns=longer_ns)
        return [_make_isolation(cut, options, rng.choice(("both", "in")))]
    if action.kind == "members" and action.detail and chance < 0.6 and options.members > 2:
        cut = msgspec.structs.replace(
            action,
            kind="cut",
            at_ns=action.at_ns - options.election_ns // 10,
            lasts_ns=options.election_ns * 4,
            voters=(),
        )
        near_side = rng.sample(options.names, 2)
        far_side = [name for name in options.machines if name not in near_side]
        return [
            msgspec.structs.replace(
                cut, pivot=near_side[0], detail="apart", cut=_make_bipartition(near_side, far_side)
            )
        ]
    if action.kind == "fsync" and chance < 0.7:
        later_ns = action.at_ns + int(options.election_ns * rng.choice((0.01, 0.1, 0.5)))
        return [msgspec.structs.replace(action, kind="power", at_ns=later_ns, lasts_ns=options.election_ns)]
    return []


def _make_isolation(cut: Action, options: Options, direction: str) -> Action:
    """Returns `cut` as the isolation of its target: of incoming packets, and outgoing ones too if "both"."""
    pivot = options.names[0]
    others = list(options.machines[1:])
    grudge = {pivot: others}
    if direction == "both":
        grudge.update({other: [pivot] for other in others})
    return msgspec.structs.replace(cut, pivot=pivot, detail="isolate", cut=grudge)


def _make_bipartition(side: list[str], other: list[str]) -> Cut:
    """Returns the grudge that separates two groups of machines in both directions."""
    return {**{name: list(other) for name in side}, **{name: list(side) for name in other}}


def _draw_poisson(rng: Random, mean: float) -> int:
    """Draws from a Poisson distribution with Knuth's algorithm."""
    count = -1
    remaining = mean
    while remaining >= 0:
        remaining -= rng.expovariate(1)
        count += 1
    return count


def _draw_action(rng: Random, kind: FaultKind, options: Options) -> Action:
    """Draws one fault of the given kind: its target, start and duration, and the kind's own fields."""
    election_ns = options.election_ns
    target, pick = _draw_target(rng, options)
    common = Action(
        id=0,
        # The first election may have ended by then.
        at_ns=int(election_ns * 2 + rng.random() * (options.chaos_ns - election_ns * 2)),
        kind=kind,
        target=target,
        pick=pick,
        # Long enough to let elections happen, or short enough to interrupt one.
        lasts_ns=int(election_ns * rng.choice((0.2, 1.0, 3.0, 6.0)) * rng.uniform(0.7, 1.4)),
    )
    changes = _FIELDS_BY_KIND[kind](rng, options) if kind in _FIELDS_BY_KIND else {}
    return msgspec.structs.replace(common, **changes)


def _draw_target(rng: Random, options: Options) -> tuple[str, int]:
    """Draws "leader", "follower" or a machine name, and returns it with a number that picks among the
    followers.
    """
    chance = rng.random()
    if chance < 0.45:
        return "leader", 0
    if chance < 0.75:
        return "follower", rng.randrange(options.members)
    return rng.choice(options.names), 0


def _draw_cut_fields(rng: Random, options: Options) -> dict[str, object]:
    """Draws a partition around a pivot, its target and its duration; empty for a single machine."""
    names = list(options.machines)
    if len(names) < 2:
        return {"target": "", "cut": {}}
    pivot = rng.choice(options.names)
    names.remove(pivot)
    kind, cut = draw_cut(rng, [pivot, *names])
    target = "leader" if rng.random() < 0.6 else ""
    lasts_ns = int(
        options.election_ns * MIN_CUT_TIMEOUTS * rng.choice((1.25, 2.5, 5.0)) * rng.uniform(0.8, 1.3)
    )
    return {"target": target, "cut": cut, "pivot": pivot, "detail": kind, "lasts_ns": lasts_ns}


def _draw_pause_fields(rng: Random, options: Options) -> dict[str, object]:
    """Draws a pause. With leases it outlasts the lease, and usually targets the leader."""
    lease = options.reads == "lease"
    lengths = (2.0, 3.0, 4.0) if lease else (0.5, 1.5, 4.0)
    changes: dict[str, object] = {"target": "leader"} if lease and rng.random() < 0.8 else {}
    return {"lasts_ns": int(options.election_ns * rng.choice(lengths) * rng.uniform(0.7, 1.4)), **changes}


def _draw_power_fields(rng: Random, _options: Options) -> dict[str, object]:
    """Draws whether the power fails at once or, twice as often, during a disk write."""
    return {"detail": rng.choice(("", "writing", "writing"))}


def _draw_loss_fields(rng: Random, _options: Options) -> dict[str, object]:
    """Draws the share of messages that the whole network loses."""
    return {"target": "", "amount": rng.choice((0.1, 0.3, 0.6))}


def _draw_slow_fields(rng: Random, _options: Options) -> dict[str, object]:
    """Draws the factor by which a machine's links or disk are slowed."""
    return {"amount": rng.choice((3.0, 10.0, 30.0))}


def _draw_hang_fields(rng: Random, options: Options) -> dict[str, object]:
    """Draws how long a disk hangs: it may recover before, while or after a leader gives way."""
    return {"lasts_ns": int(options.election_ns * rng.uniform(1, 10))}


def _draw_drift_fields(rng: Random, options: Options) -> dict[str, object]:
    """Draws a clock rate that differs from 1 by at most `options.drift`."""
    return {"amount": 1 + rng.uniform(-options.drift, options.drift), "lasts_ns": 0}


def _draw_jump_fields(rng: Random, _options: Options) -> dict[str, object]:
    """Draws how far a wall clock jumps, in ms: from a minute back to an hour ahead."""
    return {"amount": rng.choice((-60_000.0, -1000.0, 500.0, 5000.0, 3_600_000.0)), "lasts_ns": 0}


def _draw_damage_fields(rng: Random, options: Options) -> dict[str, object]:
    """Draws the kind of disk damage, its random `amount`, and the member whose data is damaged."""
    return {
        "detail": rng.choice(("flip", "lost", "misdirected")),
        "amount": rng.random(),
        "target": rng.choice((*options.names, "leader")),
    }


def _draw_transfer_fields(rng: Random, options: Options) -> dict[str, object]:
    """Draws the member to which the leader transfers its leadership, or leaves the member unnamed."""
    to = rng.choice((*options.names, ""))
    return {"target": "leader", "voters": (to,) if to else (), "lasts_ns": 0}


def _draw_members_fields(rng: Random, options: Options) -> dict[str, object]:
    """Draws a membership change: either a new set of voters, or several overlapping changes.

    The overlapping changes go straight to the leader's core, and shrink the cluster to the leader and
    `amount` other voters.
    """
    machines = options.machines
    if rng.random() < 0.4:
        return {"target": "leader", "detail": "impatient", "amount": float(rng.randint(1, 3)), "lasts_ns": 0}
    size = rng.randint(1 if options.members < 3 else 2, len(machines))
    return {"target": "", "voters": tuple(sorted(rng.sample(machines, size))), "lasts_ns": 0}


def _draw_load_fields(rng: Random, _options: Options) -> dict[str, object]:
    """Draws the size of a burst of client requests."""
    return {"target": "", "amount": float(rng.choice((20, 60))), "lasts_ns": 0}


def _draw_power_all_fields(_rng: Random, _options: Options) -> dict[str, object]:
    """Returns an empty target, because the power fails on all machines. Draws nothing."""
    return {"target": ""}


_FIELDS_BY_KIND = {
    "cut": _draw_cut_fields,
    "power": _draw_power_fields,
    "pause": _draw_pause_fields,
    "loss": _draw_loss_fields,
    "slow": _draw_slow_fields,
    "slowDisk": _draw_slow_fields,
    "hungDisk": _draw_hang_fields,
    "drift": _draw_drift_fields,
    "jump": _draw_jump_fields,
    "damage": _draw_damage_fields,
    "transfer": _draw_transfer_fields,
    "members": _draw_members_fields,
    "load": _draw_load_fields,
    "powerAll": _draw_power_all_fields,
}
"""The functions that draw the fields of an `Action` which are specific to its kind."""
