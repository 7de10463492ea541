"""Draws the plan of faults and shard operations for one run.

Shard operations and ordinary faults start at random times. Targeted faults wait for a certain step of a move.
"""

from random import Random
from typing import Any

import msgspec

from faultlab.sim.action import Action
from faultlab.sim.loop import MS
from faultlab.sim.topologies import draw_cut

from .options import Options

STEPS = ("begin", "take", "copy", "close", "finish", "gave", "flip", "end")
"""The steps of a move: those of store/steps.py, publishing the new map, and ending the old group."""
ROLES = ("source", "target", "directory")
"""The groups whose leader a fault can target."""
TARGETED_FAULT_WEIGHTS = {
    "crashAt": 4,
    "powerAt": 2,
    "pauseAt": 1,
    "cutAt": 2,
    "slowAt": 1,
    "lateAt": 2,
    "cancelAt": 1,
}
"""The relative frequency of each kind of targeted fault."""
ORDERS = ("move", "move", "split", "split", "merge", "merge", "cancel")
MITIGATION_ORDERS = ("cache", "cache", "cache", "uncache", "readReplicas")


def draw_plan(rng: Random, options: Options) -> tuple[Action, ...]:
    """Draws a run's actions from the seed's random stream `plan`, and returns them in order of time."""
    drafts: list[Action] = []
    for kind, mean in options.faults.items():
        drafts += [_draw_fault(rng, kind, options) for _ in _draw_poisson_range(rng, mean)]
    drafts += [_draw_order(rng, options, ORDERS) for _ in _draw_poisson_range(rng, options.orders)]
    drafts += [_draw_targeted_fault(rng, options) for _ in _draw_poisson_range(rng, options.aimed)]
    drafts += [_draw_fault(rng, "wipe", options) for _ in _draw_poisson_range(rng, options.wipes)]
    for _ in _draw_poisson_range(rng, options.mitigations):
        drafts.append(_draw_order(rng, options, MITIGATION_ORDERS))
    drafts.sort(key=lambda action: action.at_ns)
    return tuple(msgspec.structs.replace(action, id=position) for position, action in enumerate(drafts))


def _draw_poisson_range(rng: Random, mean: float) -> range:
    """Returns a range whose length is drawn from a Poisson distribution with this mean."""
    count = 0
    elapsed = rng.expovariate(1)
    while elapsed < mean:
        count += 1
        elapsed += rng.expovariate(1)
    return range(count)


def _draw_fault(rng: Random, kind: str, options: Options) -> Action:
    """Draws one fault of the given kind: its start, target and duration, and the kind's own fields."""
    names = options.names
    changes: dict[str, Any] = {}
    if kind == "cut":
        detail, cut = draw_cut(rng, rng.sample(names, len(names)))
        changes = {"target": "", "cut": cut, "detail": detail}
    elif kind == "loss":
        changes = {"target": "", "amount": rng.choice((0.1, 0.3))}
    elif kind == "powerAll":
        changes = {"target": ""}
    elif kind in ("slow", "slowDisk"):
        changes = {"amount": rng.choice((3.0, 10.0))}
    elif kind == "power":
        changes = {"detail": rng.choice(("", "writing"))}
    action = Action(
        id=0,
        at_ns=int(options.chaos_ns * rng.random()),
        kind=kind,
        target=rng.choice(("leader", *names)),
        pick=rng.randrange(len(names)),
        lasts_ns=_draw_duration_ns(rng, options),
    )
    return msgspec.structs.replace(action, **changes)


def _draw_order(rng: Random, options: Options, orders: tuple[str, ...]) -> Action:
    """Draws one of the orders. `pick` seeds the choice of shards and keys, which depends on the map then."""
    return Action(
        id=0,
        at_ns=int(options.chaos_ns * rng.uniform(0.05, 0.8)),
        kind="order",
        detail=rng.choice(orders),
        pick=rng.randrange(1 << 30),
    )


def _draw_targeted_fault(rng: Random, options: Options) -> Action:
    """Draws a fault that waits for a step of a move, and then lasts for `amount` milliseconds."""
    # "end" gets extra weight, because a group ends long after its move, and few runs get that far.
    step = rng.choice((*STEPS, "end", "end"))
    kind = rng.choices(list(TARGETED_FAULT_WEIGHTS), list(TARGETED_FAULT_WEIGHTS.values()))[0]
    return Action(
        id=0,
        at_ns=int(options.chaos_ns * rng.uniform(0, 0.8)),
        kind=kind,
        # A late message is most harmful after the final changes.
        detail="before close" if kind == "lateAt" else f"{rng.choice(('before', 'after'))} {step}",
        target=rng.choice(ROLES),
        pick=rng.choice((0, 0, rng.randrange(10 * MS))),
        amount=_draw_duration_ns(rng, options) / MS,
    )


def _draw_duration_ns(rng: Random, options: Options) -> int:
    """Returns a duration of about an election timeout, or one so long that a node misses whole moves."""
    return int(options.election_ms * MS * rng.choice((0.2, 1, 4, 15)) * rng.uniform(0.7, 1.4))
