"""The model `stale-reads`: the guarantees of a store whose members answer reads from their own memory.

Writes go through the log, so without the reads each key must be linearizable as in `mixed`: as a register, a
list or a counter. A read may be arbitrarily stale. It must only return a state that can have existed, through
operations that began before the read completed and did not certainly fail:

- for a register, a value of some write or cas;
- for a list, a prefix of one order of its appends;
- for a counter, a number that enough increments can have made.
"""

import math
from bisect import bisect_right
from collections.abc import Hashable, Sequence
from typing import Any

from faultlab.checker.models.base import Search, build_operation_error, has_possible_predecessor
from faultlab.checker.models.mixed import MixedModel
from faultlab.checker.values import freeze
from faultlab.history.operations import Operation


class StaleReadsModel(MixedModel):
    """Like `mixed`, but a read may return any state that ever existed."""

    name = "stale-reads"

    def search(self, operations: Sequence[Operation]) -> Search:
        """Returns the search for an order of the writes, or a failed search if a read returned a value out of
        thin air.
        """
        updates = [operation for operation in operations if operation.f != "read"]
        reads = [
            operation
            for operation in operations
            if operation.f == "read" and operation.result is not None and operation.end is not None
        ]
        model = self.get_key_model(operations)
        check = _CHECKS.get(model.name)
        phantom = check(updates, reads) if check else model.find_phantom_read(operations) is not None
        return _NoOrder() if phantom else super().search(updates)

    def searches_from_any_state(self, _operations: Sequence[Operation]) -> list[Search] | None:
        """Returns None: a read may show any earlier state, so no later window can prove it wrong."""
        return None

    def find_phantom_read(self, _operations: Sequence[Operation]) -> Operation | None:
        """Returns None, since `search` already checks for phantom reads."""
        return None

    def step(self, state: Any, operation: Operation) -> Hashable | None:
        """Applies a write, and leaves the state unchanged for a read, which is not ordered (see `search`)."""
        return state if operation.f == "read" else super().step(state, operation)


def _has_phantom_value(updates: Sequence[Operation], reads: Sequence[Operation]) -> bool:
    """Returns whether a read shows a value that no update before the read can have written."""
    writers: dict[Hashable, list[Operation]] = {}
    for operation in updates:
        value = operation.value[1] if operation.f == "cas" else operation.value
        writers.setdefault(freeze(value), []).append(operation)
    return not all(has_possible_predecessor(read, writers.get(freeze(read.result), ())) for read in reads)


def _has_phantom_list(updates: Sequence[Operation], reads: Sequence[Operation]) -> bool:
    """Returns whether a read shows a list that the appends cannot have produced, even as a stale copy.

    Raises HistoryError unless the appends are unique and end in their only comma.
    """
    appends_by_value: dict[str, list[Operation]] = {}
    if reads:
        for operation in updates:
            if operation.f != "append" or not operation.value.endswith(",") or "," in operation.value[:-1]:
                raise build_operation_error(
                    operation, "stale-reads takes lists of appends that each end in their only comma"
                )
            appends_by_value.setdefault(operation.value, []).append(operation)
    longest_read = ""
    values: list[str] = []
    for read in sorted(reads, key=lambda read: len(str(read.result))):
        if not isinstance(read.result, str) or not read.result.startswith(longest_read):
            return True
        longest_read = read.result
        values = [f"{value}," for value in longest_read.split(",")[:-1]]
        if "".join(values) != longest_read or not all(
            has_possible_predecessor(read, appends_by_value.get(value, ())) for value in values
        ):
            return True
    for value in values:
        if len(appends_by_value[value]) > 1:
            raise build_operation_error(
                appends_by_value[value][1], f"{value!r} is appended twice; stale-reads needs unique values"
            )
    return len(set(values)) < len(values) or _overtakes(
        [appends_by_value[value][0] for value in values], updates
    )


def _overtakes(listed: Sequence[Operation], appends: Sequence[Operation]) -> bool:
    """Whether one of the `listed` appends began after the end of one that is listed later, or not at all."""
    unlisted = {op.index for op in appends} - {op.index for op in listed}
    first_ended = min((op for op in appends if op.index in unlisted), key=_end_or_infinity, default=None)
    for append in reversed(listed):
        if (
            first_ended is not None
            and first_ended.end is not None
            and not has_possible_predecessor(first_ended, [append])
        ):
            return True
        first_ended = min(append, first_ended or append, key=_end_or_infinity)
    return False


def _end_or_infinity(operation: Operation) -> float:
    """Returns the operation's end, or infinity if its outcome is unknown."""
    return math.inf if operation.end is None else operation.end


def _has_phantom_number(updates: Sequence[Operation], reads: Sequence[Operation]) -> bool:
    """Returns whether a read shows a count that the increments cannot have reached by then.

    Raises HistoryError unless all updates increment by 1.
    """
    if reads:
        for operation in updates:
            if operation.f != "incr" or operation.value not in (None, 1):
                raise build_operation_error(operation, "stale-reads takes counters that only go up by 1")
    starts = sorted(operation.start for operation in updates)
    updates_by_process: dict[int | str, list[Operation]] = {}
    for operation in sorted(updates, key=lambda operation: operation.index):
        updates_by_process.setdefault(operation.process, []).append(operation)
    for read in reads:
        assert read.end is not None
        begun = bisect_right(starts, read.end)
        later = updates_by_process.get(read.process, [])
        for operation in later[bisect_right(later, read.index, key=lambda operation: operation.index) :]:
            if operation.start > read.end:
                break
            begun -= 1
        if not str(read.result).isdecimal() or int(read.result) > begun:
            return True
    return _reads_future_count(updates, reads)


def _reads_future_count(updates: Sequence[Operation], reads: Sequence[Operation]) -> bool:
    """Returns whether a read shows a number that the counter can have reached only after the read.

    The reply to an incr says which step it made. The other steps were made by increments without a reply, at
    the earliest in the order in which those began.
    """
    answered = {str(op.result): op.start for op in updates if op.result is not None}
    others = iter(sorted(op.start for op in updates if op.result is None))
    reached = [-math.inf]
    for count in range(1, len(updates) + 1):
        start = answered[str(count)] if str(count) in answered else next(others, math.inf)
        reached.append(max(reached[-1], start))
    return any(reached[int(read.result)] > _end_or_infinity(read) for read in reads)


_CHECKS = {"mixed": _has_phantom_value, "append": _has_phantom_list, "kv": _has_phantom_number}
"""The phantom read checks, by the name of the key's model."""


class _NoOrder:
    """A search that has already failed."""

    explored = 0
    furthest = 0
    memory_bytes = 0

    def run(self, _budget: int, _deadline: float) -> bool | None:
        """Returns False at once: there is no order."""
        return False
