"""The interface of a strategy: a function that examines a hot node and proposes actions.

A proposal states how it would shift the load and what it costs; choice.py chooses among the proposals. The
unit of cost is one change of a shard's leader.
"""

from collections.abc import Callable, Iterable, Mapping
from typing import NamedTuple

from faultlab.contract.sharding import Mitigation, MitigationKind

from ..contract import Action, HotSpot
from ..load_snapshot import LoadSnapshot

KEYS_COPIED_PER_COST_UNIT = 10_000
"""Copying this many keys costs as much as one leader change."""
MAX_RULES = 32
"""The maximum number of key rules in a map: every command is checked against them."""
MAX_PARTS = 16
"""The limit on a counter's sub-shards and on hash prefixes, because a full read has to query them all."""


class Proposal(NamedTuple):
    """An action that would relieve a hot node, with its expected effect and its cost."""

    mitigation: MitigationKind
    action: Action
    shift: Mapping[str, float]
    """The expected change of each node's load, in operations per second."""
    cost: float
    reason: str
    """A clause for users that gives the cause and the action: "half of it is ..., so ..."."""
    effect_delay_s: float = 0.0
    """The delay between the action and its effect on the load."""


type Strategy = Callable[[HotSpot, LoadSnapshot, Mitigation], Iterable[Proposal]]
"""A function that proposes mitigations of one kind for a hot spot."""
