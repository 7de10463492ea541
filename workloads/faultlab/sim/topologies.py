"""Partitions for the plan: the chaos agents' topologies, with the members' positions drawn from the seed.

They are the same pure functions that a NetworkPartition's manifest names (`faultlab_chaos.contract`), so a
cut means the same in every world. The result is plain data: who does not hear whom.
"""

from collections.abc import Sequence
from random import Random

import faultlab_chaos.contract.grudges as grudges
from faultlab_chaos.contract.grudges import Direction, Grudge

Cut = dict[str, list[str]]
"""Maps each member to the members that it does not hear. Both are sorted."""


def draw_cut(rng: Random, names: Sequence[str]) -> tuple[str, Cut]:
    """Draws a random partition of at least two `names`. Returns (the topology's name, its cut).

    If the topology singles out a member, that is the first of `names`.
    """
    order = [names[0], *rng.sample(list(names[1:]), len(names) - 1)]
    direction: Direction = rng.choices(("both", "in", "out"), (6, 2, 2))[0]
    kinds = ["isolate", "halves", "oneWay"]
    if len(order) >= 3:
        kinds += ["minority", "bridge", "ring"]
    kind = rng.choice(kinds)
    return kind, build_cut(rng, kind, order, direction)


def build_cut(rng: Random, kind: str, order: list[str], direction: Direction) -> Cut:
    """Returns the cut of the topology `kind`, which singles out the first name in `order`."""
    return grudge_to_cut(_build_grudge(rng, kind, order, direction))


def grudge_to_cut(grudge: Grudge) -> Cut:
    """Converts a grudge to a cut, with sorted lists."""
    return {target: sorted(grudge[target]) for target in sorted(grudge)}


def _build_grudge(rng: Random, kind: str, order: list[str], direction: Direction) -> Grudge:
    """Returns the grudge of the named topology for the members in `order`; by default a one-way cut."""
    match kind:
        case "isolate":
            return grudges.isolate(order, order[0], direction)
        case "halves":
            return grudges.halves(order, [order[0]] if rng.random() < 0.5 else [], direction)
        case "minority":
            return grudges.minority(order, [order[0]], direction=direction)
        case "bridge":
            return grudges.bridge(order, rng.choice(order))
        case "ring":
            return grudges.majorities_ring(order)
        case _:
            return grudges.one_way([order[0]], order[1 : 1 + rng.randint(1, len(order) - 1)])
