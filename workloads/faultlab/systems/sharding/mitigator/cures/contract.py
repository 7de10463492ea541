"""A cure is a function that examines a hot node and proposes actions.

A proposal says what it would take off the node and what it costs; which one is taken is decided elsewhere
(choice.py). Costs are compared with that of another leader for a shard, which is 1.
"""

from collections.abc import Callable, Iterable, Mapping
from typing import NamedTuple, TypeAlias

from faultlab.contract.sharding import Cure, Mitigation

from ..contract import Action, HotSpot
from ..picture import Picture

KEYS_LIKE_A_LEADER = 10_000
"""Copying this many keys costs as much as one leader change."""
MAX_RULES = 32
"""The maximum number of key rules in a map: every command is checked against them."""
MAX_PARTS = 16
"""The most parts of a counter or of scattered keys; a full read has to ask all of them."""


class Proposal(NamedTuple):
    """One thing that could be done."""

    cure: Cure
    action: Action
    shift: Mapping[str, float]
    """The load that nodes would get or lose, in operations a second."""
    cost: float
    because: str
    """The reason and the action: "half of it is ..., so ..."."""
    shows_after_s: float = 0.0
    """The delay between the action and its effect on the load."""


Policy: TypeAlias = Callable[[HotSpot, Picture, Mitigation], Iterable[Proposal]]
"""One cure."""


def begins_with(key: bytes, beginnings: Iterable[str]) -> bool:
    """Whether a key is one of those that a setting names by how they begin."""
    return key.startswith(tuple(each.encode() for each in beginnings))
