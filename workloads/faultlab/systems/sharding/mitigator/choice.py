"""Chooses the applicable cure with the lowest cost for the load that it removes."""

from collections.abc import Callable, Iterable
from typing import NamedTuple

from msgspec.structs import replace

from faultlab.contract.sharding import Cure, Mitigation

from . import words
from .contract import HotSpot
from .cures import CURES, FOR, Proposal
from .picture import Picture

MOST_COST = 50.0
"""The highest cost per mean load of relief, so a leader change must relieve a fiftieth of the mean."""
LEAST_PART = 0.2
"""A cure that leaves a rule or a new shard behind must remove this share of the excess load."""

_WORDS: dict[Cure, str] = {
    "move": "moving shards",
    "split": "a split",
    "cache": "caching a key",
    "readReplicas": "reads by followers",
    "subShard": "counting in parts",
    "scatter": "a hash prefix for new keys",
}


class Chosen(NamedTuple):
    """The best proposal and what it is worth."""

    proposal: Proposal
    relief: float
    """The drop in the hottest affected node's load, in multiples of the mean, counted down to `cool_at`."""
    what: str


def choose(
    spot: HotSpot, picture: Picture, settings: Mitigation, may: Callable[[Proposal], bool]
) -> Chosen | None:
    """None where nothing helps. `may`: whether a proposal is open at this moment."""
    for cures in FOR[spot.kind]:
        open_now = [
            (proposal, relief)
            for proposal, relief in _helpful(spot, picture, settings, cures)
            if proposal.cure in settings.allow and may(proposal)
        ]
        if open_now:
            (best, relief), *others = sorted(open_now, key=lambda each: each[0].cost / each[1])
            why = next((_compare(each, relief) for each in others if each[0].cure != best.cure), "")
            return Chosen(best, relief, f"{describe(spot)}; {best.because}{why}")
    return None


def regret(spot: HotSpot, picture: Picture, settings: Mitigation) -> str:
    """The sentence for a hot spot about which nothing can be done."""
    freely = replace(settings, linearizable_keys=(), sub_shardable_keys=("",))
    cures = [cure for cures in FOR[spot.kind] for cure in cures]
    allowed = {proposal.cure for proposal, _ in _helpful(spot, picture, settings, cures)} & {*settings.allow}
    barred = {proposal.cure for proposal, _ in _helpful(spot, picture, freely, cures)} - allowed
    why = describe(spot) + ("" if spot.kind == "node" else f" because of {spot.where}")
    if barred:
        names = " or ".join(f"`{cure}`" for cure in sorted(barred))
        return f"{why}; {names} would help, but the settings forbid it here"
    return f"{why}, and nothing that could be done now would help enough"


def _compare(other: tuple[Proposal, float], relief: float) -> str:
    """Why it was not this one."""
    return f"; {_WORDS[other[0].cure]} would {'help less' if other[1] < relief else 'cost more'}"


def describe(spot: HotSpot) -> str:
    """How hot the node is."""
    return f"{spot.node} gets {words.heat(spot.heat)}"


def _helpful(
    spot: HotSpot, picture: Picture, settings: Mitigation, cures: Iterable[Cure]
) -> list[tuple[Proposal, float]]:
    """Returns the proposals of these cures that are worth their cost, each with its relief."""
    heat = picture.heat(spot.node)
    found = []
    for cure in cures:
        for proposal in CURES[cure](spot, picture, settings):
            relief = heat - max(picture.hottest_after(spot.node, proposal.shift), settings.cool_at)
            least = 0.0 if cure == "move" else LEAST_PART * (heat - settings.cool_at)
            if relief >= max(least, proposal.cost / MOST_COST):
                found.append((proposal, relief))
    return found
