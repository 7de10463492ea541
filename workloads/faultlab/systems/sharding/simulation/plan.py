"""Generates the plan of faults and shard operations for one run.

Faults and orders to move come at random times; other faults wait for a certain step of a move.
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
AIMED = {"crashAt": 4, "powerAt": 2, "pauseAt": 1, "cutAt": 2, "slowAt": 1, "lateAt": 2, "cancelAt": 1}
"""The relative frequency of each kind of targeted fault."""
ORDERS = ("move", "move", "split", "split", "merge", "merge", "cancel")


def draw_plan(rng: Random, options: Options) -> tuple[Action, ...]:
    """The plan of a seed, from its stream `plan`, in the order of time."""
    drafts = [
        _fault(rng, kind, options) for kind, mean in options.faults.items() for _ in _so_many(rng, mean)
    ]
    drafts += [_order(rng, options) for _ in _so_many(rng, options.orders)]
    drafts += [_aimed(rng, options) for _ in _so_many(rng, options.aimed)]
    drafts += [_fault(rng, "wipe", options) for _ in _so_many(rng, options.wipes)]
    drafts.sort(key=lambda action: action.at_ns)
    return tuple(msgspec.structs.replace(action, id=place) for place, action in enumerate(drafts))


def _so_many(rng: Random, mean: float) -> range:
    """Poisson's: so many where `mean` are expected."""
    count, left = 0, rng.expovariate(1)
    while left < mean:
        count += 1
        left += rng.expovariate(1)
    return range(count)


def _fault(rng: Random, kind: str, options: Options) -> Action:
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
        lasts_ns=_spell_ns(rng, options),
    )
    return msgspec.structs.replace(action, **changes)


def _order(rng: Random, options: Options) -> Action:
    """`pick` is the seed of what exactly: it depends on the map of that moment."""
    return Action(
        id=0,
        at_ns=int(options.chaos_ns * rng.uniform(0.05, 0.8)),
        kind="order",
        detail=rng.choice(ORDERS),
        pick=rng.randrange(1 << 30),
    )


def _aimed(rng: Random, options: Options) -> Action:
    """Waits for its step as long as the chaos lasts; `amount`: how many milliseconds the fault lasts then."""
    # A group ends long after its move: few of those who wait for that live to see it.
    step, kind = rng.choice((*STEPS, "end", "end")), rng.choices(list(AIMED), list(AIMED.values()))[0]
    return Action(
        id=0,
        at_ns=int(options.chaos_ns * rng.uniform(0, 0.8)),
        kind=kind,
        # A late message is most harmful after the final changes.
        detail="before close" if kind == "lateAt" else f"{rng.choice(('before', 'after'))} {step}",
        target=rng.choice(ROLES),
        pick=rng.choice((0, 0, rng.randrange(10 * MS))),
        amount=_spell_ns(rng, options) / MS,
    )


def _spell_ns(rng: Random, options: Options) -> int:
    """Around the election timeout, or so long that a node misses whole moves."""
    return int(options.election_ms * MS * rng.choice((0.2, 1, 4, 15)) * rng.uniform(0.7, 1.4))
