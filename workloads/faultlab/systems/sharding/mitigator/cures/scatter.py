"""Adds a hash prefix to future sequential keys, so that they do not all hit one range.

The rule starts at a key that is far enough ahead for every node to learn of the rule before that key is
written. Older keys stay where they are, and are still found there.
"""

from collections.abc import Iterator
from math import ceil

from faultlab.contract.sharding import Mitigation

from ...placement.shard_map import Scattered
from .. import words
from ..contract import HotSpot, SetRule
from ..frontier import DIGITS
from ..picture import Picture
from .contract import MAX_PARTS, MAX_RULES, Proposal

UNTIL_ALL_KNOW_S = 10.0
"""The time allowed for every node to learn of a new rule."""
TO_LOSE_THE_ORDER = 6
"""Scattering is costly, because a range read then has to query every hash prefix."""


def scatter(spot: HotSpot, picture: Picture, _settings: Mitigation) -> Iterator[Proposal]:
    """Proposes scattering keys that end in a fixed-length number; other keys are not predictable."""
    if spot.kind != "frontier" or spot.shard is None or spot.key is None:
        return
    shard, prefix = picture.shards[spot.shard], spot.key.rstrip(DIGITS)
    number = spot.key[len(prefix) :]
    if not number or len(picture.rules) >= MAX_RULES:
        return
    new_key_writes = shard.writes * shard.ahead
    first_key = b"%s%0*d" % (prefix, len(number), int(number) + ceil(shard.writes * UNTIL_ALL_KNOW_S))
    already_scattered = any(isinstance(rule, Scattered) and rule.prefix == prefix for rule in picture.rules)
    if already_scattered or len(first_key) > len(spot.key):
        return
    yield Proposal(
        cure="scatter",
        action=SetRule(Scattered(prefix, first_key, MAX_PARTS)),
        shift=picture.spread(spot.node, new_key_writes),
        cost=TO_LOSE_THE_ORDER,
        because=f"{words.part(new_key_writes / picture.seen[spot.node])} of it is new keys at the end of"
        f" {words.shard(spot.shard)}, so from {words.key(first_key)} on they get one of {MAX_PARTS}"
        " hash prefixes",
        shows_after_s=UNTIL_ALL_KNOW_S,
    )
