"""Adds a hash prefix to future sequential keys, so that they do not all hit one range.

The rule starts at a key that is far enough ahead for every node to learn of the rule before that key is
written. Older keys stay where they are, and are still found there.
"""

from collections.abc import Iterator
from math import ceil

from faultlab.contract.sharding import Mitigation

from ...placement.shard_map import Scattered
from .. import formatting
from ..contract import HotSpot, SetRule
from ..frontier import DIGITS
from ..load_snapshot import LoadSnapshot
from .contract import MAX_PARTS, MAX_RULES, Proposal

RULE_PROPAGATION_S = 10.0
"""The time allowed for every node to learn of a new rule."""
SCATTER_COST = 6
"""Scattering is costly, because a range read then has to query every hash prefix."""


def propose_scatter(spot: HotSpot, snapshot: LoadSnapshot, _settings: Mitigation) -> Iterator[Proposal]:
    """Proposes scattering the future keys of a hot spot that ascending writes cause.

    The keys must end in a fixed-length number; other keys are not predictable. Yields nothing if their prefix
    is already scattered or MAX_RULES is reached.
    """
    if spot.kind != "frontier" or spot.shard is None or spot.key is None:
        return
    shard = snapshot.shards[spot.shard]
    prefix = spot.key.rstrip(DIGITS)
    number = spot.key[len(prefix) :]
    if not number or len(snapshot.rules) >= MAX_RULES:
        return
    new_key_writes = shard.writes * shard.ahead
    first_key = b"%s%0*d" % (prefix, len(number), int(number) + ceil(shard.writes * RULE_PROPAGATION_S))
    already_scattered = any(isinstance(rule, Scattered) and rule.prefix == prefix for rule in snapshot.rules)
    if already_scattered or len(first_key) > len(spot.key):
        return
    yield Proposal(
        mitigation="scatter",
        action=SetRule(Scattered(prefix, first_key, MAX_PARTS)),
        shift=snapshot.shift_to_all(spot.node, new_key_writes),
        cost=SCATTER_COST,
        reason=f"{formatting.format_share(new_key_writes / snapshot.measured[spot.node])} of it is new keys "
        "at the end of"
        f" {formatting.format_shard(spot.shard)}, so from {formatting.format_key(first_key)} on they get "
        f"one of {MAX_PARTS}"
        " hash prefixes",
        effect_delay_s=RULE_PROPAGATION_S,
    )
