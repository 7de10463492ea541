"""Locates the keys of a range while rules store some of them under other names (stored_names.py)."""

from collections.abc import Iterator

from faultlab.systems.sharding.placement.intervals import Interval, difference, union
from faultlab.systems.sharding.placement.shard_map import Scattered
from faultlab.systems.sharding.placement.space import TokenSpace, prefix_end
from faultlab.systems.sharding.router.rule_book import RuleBook
from faultlab.systems.sharding.router.stored_names import make_prefix


def find_stored_ranges(space: TokenSpace, book: RuleBook, start: bytes, end: bytes | None) -> list[Interval]:
    """Returns the intervals of stored names that contain all keys from `start` up to `end`.

    Within each interval, the names are in the order of the client's keys.
    """
    if not book.scattered or space.kind != "keys":
        return [Interval(start, end)]
    prefixes: set[bytes] = set()
    for rule in book.scattered:
        prefixes.update(make_prefix(space, index, rule.parts) for index in range(rule.parts))
    # Prefixed names that happen to sort into the range are read through their rule's intervals instead.
    hidden = union(Interval(prefix, prefix_end(prefix)) for prefix in prefixes)
    intervals = list(difference((Interval(start, end),), hidden))
    for rule in book.scattered:
        intervals += _find_scattered_ranges(space, rule, start, end)
    return intervals


def _find_scattered_ranges(
    space: TokenSpace, rule: Scattered, start: bytes, end: bytes | None
) -> Iterator[Interval]:
    """Yields, for each of the rule's prefixes, the stored names of its keys from `start` up to `end`."""
    first, last = max(start, rule.first), prefix_end(rule.prefix)
    if end is not None:
        last = end if last is None else min(end, last)
    for index in range(rule.parts):
        prefix = make_prefix(space, index, rule.parts)
        if last is None or first < last:
            yield Interval(prefix + first, prefix_end(prefix) if last is None else prefix + last)
