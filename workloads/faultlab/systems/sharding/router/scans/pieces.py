"""Locates the keys of a range while rules store some of them under other names (names.py). Pure."""

from collections.abc import Iterator, Sequence
from typing import Any

from faultlab.systems.sharding.placement.intervals import Interval, difference, union
from faultlab.systems.sharding.placement.shard_map import Scattered
from faultlab.systems.sharding.placement.space import Space, behind_all
from faultlab.systems.sharding.router.hot_keys.counters import add_up
from faultlab.systems.sharding.router.names import counters, lead
from faultlab.systems.sharding.router.rule_book import RuleBook


def pieces(space: Space, book: RuleBook, start: bytes, end: bytes | None) -> list[Interval]:
    """The stored names of all keys from `start` up to `end`, in pieces; each in the order of its keys."""
    if not book.scattered or space.kind != "keys":
        return [Interval(start, end)]
    leads = {lead(space, part, rule.parts) for rule in book.scattered for part in range(rule.parts)}
    hidden = union(Interval(each, behind_all(each)) for each in leads)
    plain = difference((Interval(start, end),), hidden)
    return [*plain, *(piece for rule in book.scattered for piece in _scattered(space, rule, start, end))]


def _scattered(space: Space, rule: Scattered, start: bytes, end: bytes | None) -> Iterator[Interval]:
    first, last = max(start, rule.first), behind_all(rule.prefix)
    if end is not None:
        last = end if last is None else min(end, last)
    for part in range(rule.parts):
        head = lead(space, part, rule.parts)
        if last is None or first < last:
            yield Interval(head + first, behind_all(head) if last is None else head + last)


class InParts:
    """Hot counters that were read with all their parts, to correct the shards' partial values."""

    def __init__(self, space: Space, book: RuleBook) -> None:
        self._names = [(key, counters(space, rule)) for key, rule in book.counters.items()]
        self.words = [(name,) for _, names in self._names for name in names]
        """The keys to read, for by_keys.py."""

    def count(self, values: Sequence[Any], start: bytes, end: bytes | None, *, total: bool) -> int:
        """Computes the correction to the count or sum of the keys from `start` up to `end`, so that each
        counter counts as one key with its whole value."""
        inside, missing, at = Interval(start, end), 0, 0
        for key, names in self._names:
            parts = values[at : at + len(names)]
            at += len(names)
            weights = [_weight(value, total=total) for value in parts]
            reported = sum(weight for name, weight in zip(names, weights, strict=True) if inside.holds(name))
            whole = sum(weights) if total else int(any(weights))
            missing += (whole if inside.holds(key) else 0) - reported
        return missing

    def rows(self, values: Sequence[Any]) -> dict[bytes, bytes | None]:
        """The whole of each counter; None where there is nothing of it."""
        whole: dict[bytes, bytes | None] = {}
        at = 0
        for key, names in self._names:
            whole[key] = add_up(list(values[at : at + len(names)]))
            at += len(names)
        return whole


def _weight(value: Any, *, total: bool) -> int:
    if value is None:
        return 0
    try:
        return int(value) if total else 1
    except ValueError:
        return 0
