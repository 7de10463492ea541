"""Shrinks an invalid history to a few operations that are still invalid.

Every cut below is sound: it never turns a history that has an order into one that has none. So a window
without an order proves the whole history invalid. The cuts are made in this order:

1. *The end.* Operations after some return are left out, and those still open then become info. An order of
   the whole history, up to that return, is an order of the prefix. The shortest prefix without an order is
   taken.
2. *Leaving out.* Reads may be left out, and so may writes whose value no remaining operation needs
   (`Model.dependencies`). All but the last few to return are tried first, then halves, quarters and so on
   down to single operations, until none can go.
3. *The beginning.* If many operations are left, those that returned before some time are left out, and the
   start state becomes arbitrary: the rest must have no order from any state. Operations open at that time may
   have taken effect before it, so their updates become info and their reads are dropped. Then step 2 is
   repeated.

If the first step takes too long, short stretches of the history are tried one after another, cut at both ends
as in steps 1 and 3.
"""

import time
from collections.abc import Sequence
from typing import NamedTuple

import msgspec

from faultlab.checker.models.base import Model
from faultlab.history.operations import Operation

_CHECK_BUDGET = 100_000
_SMALL_WINDOW = 8
_STRETCH_SIZES = (32, 128, 512)
_LONG_PARTITION = 20_000
"""A longer partition is first narrowed to a stretch, since every search of a prefix takes seconds."""
_LONG_STRETCH = 4_096


def cut_after(model: Model, operations: Sequence[Operation], time_ns: int) -> list[Operation]:
    """Keeps operations invoked up to `time_ns`; those still open become info, or are dropped if read-only.

    This is sound: an order of the whole history, up to that time, is an order of the result.
    """
    result: list[Operation] = []
    for operation in operations:
        if operation.end is not None and operation.end <= time_ns:
            result.append(operation)
        elif operation.start <= time_ns:
            result.extend(_as_unknown(model, operation))
    return result


def cut_before(model: Model, operations: Sequence[Operation], time_ns: int) -> list[Operation]:
    """Keeps operations returning after `time_ns`; those open then become info, or are dropped if read-only.

    This is sound if the start state may be anything: an order of the whole history, from the last operation
    that had returned on, is an order of the result without the operations that took effect before.
    """
    result: list[Operation] = []
    for operation in operations:
        if operation.end is None or operation.start > time_ns:
            result.append(operation)
        elif operation.end > time_ns:
            result.extend(_as_unknown(model, operation))
    return result


def _as_unknown(model: Model, operation: Operation) -> list[Operation]:
    """Returns the operation with an unknown outcome, in a list; the list is empty if the operation only
    reads.
    """
    if model.is_read_only(operation):
        return []
    return [msgspec.structs.replace(operation, outcome="info", end=None, result=None)]


class Window(NamedTuple):
    """Operations without an order, as they were searched: those open at the end or start are info."""

    operations: list[Operation]
    from_start: bool
    """True if there is no order from the initial state; False if there is none from any state."""
    minimal: bool
    """Whether every further sound cut was found to give an order; False if time ran out."""


def find_window(model: Model, operations: Sequence[Operation], furthest: int, deadline: float) -> Window:
    """Shrinks a partition that has no order to a small window. Its first `furthest` returns are known to have
    one.

    Running out of time gives a larger window, never a wrong one: each window was found to have no order.
    """
    shrink = _WindowShrinker(model, deadline)
    if len(operations) > _LONG_PARTITION and (
        wide := shrink.find_invalid_stretch(list(operations), furthest, (_LONG_STRETCH,))
    ):
        kept, minimal = shrink.leave_out(
            shrink.find_invalid_stretch(wide, 0) or wide, from_start=False, until_s=deadline
        )
        return Window(kept, False, minimal)
    prefix, shortest = shrink.cut_end(list(operations), furthest)
    if not shortest:
        stretch = shrink.find_invalid_stretch(list(operations), furthest)
        if stretch is not None:
            kept, minimal = shrink.leave_out(stretch, from_start=False, until_s=deadline)
            return Window(kept, False, minimal)
    best = Window(prefix, True, False)
    now = time.monotonic()
    kept, minimal = shrink.leave_out(prefix, from_start=True, until_s=now + (deadline - now) / 4)
    best = Window(kept, True, minimal)
    if len(kept) > _SMALL_WINDOW:
        tail = shrink.cut_beginning(prefix)
        if tail is not None:
            other, minimal = shrink.leave_out(tail, from_start=False, until_s=deadline)
            if len(other) < len(kept):
                best = Window(other, False, minimal)
    return best


class _WindowShrinker:
    def __init__(self, model: Model, deadline: float) -> None:
        self._model = model
        self._deadline = deadline

    def _has_order(self, operations: Sequence[Operation]) -> bool | None:
        """Returns whether the operations have an order from the initial state; None if that takes too long to
        decide.
        """
        return self._model.search(operations).run(_CHECK_BUDGET, self._deadline)

    def _is_certainly_invalid(self, operations: Sequence[Operation], *, from_start: bool = True) -> bool:
        """Whether it is certain that the operations have no order, from the initial state or, without
        `from_start`, from any state. False if a search runs out of budget.
        """
        if from_start:
            return self._has_order(operations) is False
        searches = self._model.searches_from_any_state(operations)
        return searches is not None and all(
            search.run(_CHECK_BUDGET, self._deadline) is False for search in searches
        )

    def cut_end(self, operations: list[Operation], furthest: int) -> tuple[list[Operation], bool]:
        """Returns the shortest prefix without an order and True, or a longer one and False if that takes too
        long.
        """
        ends = sorted(operation.end for operation in operations if operation.end is not None)
        low, high = furthest, len(ends)
        best = operations
        middle = low + 1
        now = time.monotonic()
        give_up_at = now + (self._deadline - now) / 3
        while low + 1 < high and time.monotonic() < give_up_at:
            prefix = cut_after(self._model, operations, ends[middle - 1])
            found = self._has_order(prefix)
            if found is None:
                return best, False
            if found:
                low = middle
            else:
                high = middle
                best = prefix
            middle = (low + high) // 2
        return best, low + 1 >= high

    def find_invalid_stretch(
        self, operations: list[Operation], furthest: int, sizes: Sequence[int] = _STRETCH_SIZES
    ) -> list[Operation] | None:
        """Returns a short stretch, after the first `furthest` returns, that has no order from any state; or
        None.
        """
        if self._model.searches_from_any_state(()) is None:
            return None
        ends = sorted(operation.end for operation in operations if operation.end is not None)
        for size in sizes:
            for last in range(furthest + 1, len(ends) + size // 2, size // 2):
                if time.monotonic() > self._deadline:
                    return None
                prefix = cut_after(self._model, operations, ends[min(last, len(ends)) - 1])
                stretch = cut_before(self._model, prefix, ends[last - size - 1]) if last > size else prefix
                if self._is_certainly_invalid(stretch, from_start=False):
                    return stretch
        return None

    def cut_beginning(self, prefix: list[Operation]) -> list[Operation] | None:
        """Returns the shortest suffix found that has no order from any state, or None."""
        if self._model.searches_from_any_state(()) is None:
            return None
        ends = sorted(operation.end for operation in prefix if operation.end is not None)
        low = -1
        high = len(ends)
        best = None
        step = 2
        while low + 1 < high and time.monotonic() < self._deadline:
            # From the end in growing steps until a tail has no order, then halfway between.
            middle = max(0, len(ends) - step) if best is None else (low + high) // 2
            tail = cut_before(self._model, prefix, ends[middle - 1]) if middle else prefix
            if self._is_certainly_invalid(tail, from_start=False):
                low = middle
                best = tail
            else:
                high = middle
                step = 2 * step
        return best

    def _keep_last_returns(
        self, operations: list[Operation], *, from_start: bool, until_s: float
    ) -> list[Operation]:
        """Tries the last 1, 2, 4, ... operations to return, with their dependencies, and returns the first
        without an order.

        The last operation to return is always an offending one. Operations that stay only because of each
        other would not be found one by one.
        """
        by_end = sorted(
            (index for index in range(len(operations)) if operations[index].end is not None),
            key=lambda index: -(operations[index].end or 0),
        )
        count = 1
        while count < len(by_end) and time.monotonic() < until_s:
            kept = set(by_end[:count])
            kept |= self._model.dependencies(operations, kept)
            trial = [operations[index] for index in sorted(kept)]
            if len(trial) < len(operations) and self._is_certainly_invalid(trial, from_start=from_start):
                return trial
            count *= 2
        return operations

    def leave_out(
        self, operations: list[Operation], *, from_start: bool, until_s: float
    ) -> tuple[list[Operation], bool]:
        """Drops every operation without which the rest is still certainly invalid, keeping what the rest
        depends on. Returns the rest, and whether it finished before `until_s`.
        """
        kept = self._keep_last_returns(operations, from_start=from_start, until_s=until_s)
        chunk = max(1, len(kept) // 2)
        while True:
            changed = False
            position = 0
            while position < len(kept):
                if time.monotonic() > until_s:
                    return kept, False
                left = set(range(len(kept))) - set(range(position, position + chunk))
                left |= self._model.dependencies(kept, left)
                trial = [kept[index] for index in sorted(left)]
                if len(trial) < len(kept) and self._is_certainly_invalid(trial, from_start=from_start):
                    kept = trial
                    changed = True
                else:
                    position += chunk
            if chunk == 1 and not changed:
                return kept, True
            chunk = max(1, chunk // 2)
