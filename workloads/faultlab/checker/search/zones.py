"""Decides without a search whether a register whose values are written once has an order.

Gibbons and Korach ("Testing Shared Memories", 1997): a write and the reads of its value are adjacent in every
order, so they act as one operation, whose *zone* lies between their first return and their last invocation.
A cas ties the value that it writes to the one that it found, so here a zone covers a whole chain of values.

Zone A must precede zone B if A's first return is before B's last invocation. If B need not also precede A,
the sum of A's two times is the smaller one. So if the zones have any order, that of their sums is one.
"""

from collections.abc import Hashable, Sequence
from math import inf
from typing import Final

NO_VALUE: Final = object()

Access = tuple[int, float, Hashable, Hashable]
"""Start, end (inf if it may never have happened), the value needed and the value written, or NO_VALUE."""


def zones_have_order(accesses: Sequence[Access]) -> bool | None:
    """Returns whether the accesses are linearizable from null; None if a value is written twice.

    They must be sorted by start, and no start may equal an end.
    """
    writers: dict[Hashable, tuple[float, float, Hashable, Hashable]] = {None: (-inf, -inf, NO_VALUE, None)}
    first_return: dict[Hashable, float] = {}
    last_call: dict[Hashable, float] = {}
    for access in accesses:  # ordered by start
        start, end, need, make = access
        if make is NO_VALUE:
            last_call[need] = start
            if end < first_return.get(need, inf):
                first_return[need] = end
        elif make in writers:
            return None
        else:
            writers[make] = access

    # A write with an unknown outcome took effect only if something depends on it.
    values = [value for value, writer in writers.items() if writer[1] != inf]
    pending = {*values, *last_call}
    heads: list[Hashable] = []
    successors: dict[Hashable, Hashable] = {}
    values = list(pending)
    for value in values:
        if value not in writers:
            return False
        need = writers[value][2]
        if need is NO_VALUE:
            heads.append(value)
            continue
        successors[need] = value
        if need not in pending:
            pending.add(need)
            values.append(need)

    zones: list[tuple[float, float, float]] = []
    for value in heads:
        returned = inf
        called = -inf
        while value is not NO_VALUE:
            pending.remove(value)
            start_of_write, end, _, _ = writers[value]
            called = max(called, start_of_write)
            end = min(end, first_return.get(value, inf))
            if end < called:
                return False
            returned = min(returned, end)
            called = max(called, last_call.get(value, -inf))
            value = successors.get(value, NO_VALUE)
        zones.append((returned + called, returned, called))
    # A value on no chain is part of a cycle, or came from one of two swaps of the same value.
    return not pending and _respects_real_time(sorted(zones))


def _respects_real_time(zones: Sequence[tuple[float, float, float]]) -> bool:
    """Returns whether no zone, in this order, returned before an earlier one was last invoked."""
    latest = -inf
    for _, returned, called in zones:
        if returned < latest:
            return False
        latest = max(latest, called)
    return True
