"""Locates the keys of a range while rules store some of them under other names (stored_names.py)."""

from collections.abc import Iterator, Sequence
from typing import Any

from faultlab.systems.sharding.placement.intervals import Interval, difference, union
from faultlab.systems.sharding.placement.shard_map import Scattered
from faultlab.systems.sharding.placement.space import TokenSpace, prefix_end
from faultlab.systems.sharding.router.hot_keys.counters import add_up
from faultlab.systems.sharding.router.rule_book import RuleBook
from faultlab.systems.sharding.router.stored_names import list_sub_shard_names, make_prefix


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


class CounterCorrections:
    """Corrects range results for sub-sharded counters, given the values of all their sub-shards."""

    def __init__(self, space: TokenSpace, book: RuleBook) -> None:
        self._names = [(key, list_sub_shard_names(space, rule)) for key, rule in book.counters.items()]
        self.key_args: list[tuple[bytes]] = []
        """The sub-shards to read, in the form that `MultiKeyRequest` takes."""
        for _, names in self._names:
            self.key_args += [(name,) for name in names]

    def compute_correction(
        self, values: Sequence[Any], start: bytes, end: bytes | None, *, total: bool
    ) -> int:
        """Returns what to add to the count or sum of a range, so that each counter is one key with its total.

        `values` are those of `key_args`. `total` selects the sum instead of the count.
        """
        inside = Interval(start, end)
        correction = 0
        offset = 0
        for key, names in self._names:
            sub_shard_values = values[offset : offset + len(names)]
            offset += len(names)
            weights = [_get_contribution(value, total=total) for value in sub_shard_values]
            reported = sum(
                weight for name, weight in zip(names, weights, strict=True) if inside.contains(name)
            )
            true_weight = sum(weights) if total else int(any(weights))
            correction += (true_weight if inside.contains(key) else 0) - reported
        return correction

    def compute_totals(self, values: Sequence[Any]) -> dict[bytes, bytes | None]:
        """Returns each counter's total from the values of `key_args`; None for a counter that does
        not exist."""
        totals: dict[bytes, bytes | None] = {}
        offset = 0
        for key, names in self._names:
            totals[key] = add_up(list(values[offset : offset + len(names)]))
            offset += len(names)
        return totals


def _get_contribution(value: Any, *, total: bool) -> int:
    """Returns what a stored value contributes: 1 to a count, or with `total` its integer to a sum.

    A missing value contributes 0, and so does a non-integer to a sum.
    """
    if value is None:
        return 0
    try:
        return int(value) if total else 1
    except ValueError:
        return 0
