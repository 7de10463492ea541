"""Adds a hash prefix to sequential keys from some key on, so that they do not all hit one range.

That key lies ahead of those that are written now, by as many as will come until every node knows of the rule:
older keys stay where they are, and are found there.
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
TO_LOSE_THE_ORDER = 6
"""The cost of scattering: a range read has to ask for each hash."""


def scatter(spot: HotSpot, picture: Picture, _settings: Mitigation) -> Iterator[Proposal]:
    """Proposes scattering keys that end in a fixed-length number; other keys are not predictable."""
    if spot.kind != "frontier" or spot.shard is None or spot.key is None:
        return
    shard, prefix = picture.shards[spot.shard], spot.key.rstrip(DIGITS)
    number = spot.key[len(prefix) :]
    if not number or len(picture.rules) >= MAX_RULES:
        return
    new = shard.writes * shard.ahead
    first = b"%s%0*d" % (prefix, len(number), int(number) + ceil(shard.writes * UNTIL_ALL_KNOW_S))
    known = any(isinstance(rule, Scattered) and rule.prefix == prefix for rule in picture.rules)
    if known or len(first) > len(spot.key):
        return
    yield Proposal(
        "scatter",
        SetRule(Scattered(prefix, first, MAX_PARTS)),
        picture.spread(spot.node, new),
        TO_LOSE_THE_ORDER,
        f"{words.part(new / picture.seen[spot.node])} of it is new keys at the end of "
        f"{words.shard(spot.shard)}, so from {words.key(first)} on they get one of {MAX_PARTS} hash prefixes",
        shows_after_s=UNTIL_ALL_KNOW_S,
    )
