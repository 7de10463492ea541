"""Searches partitions in rounds of growing budgets, so that one hard key does not hide another's verdict."""

import time
from collections.abc import Sequence
from dataclasses import dataclass
from operator import attrgetter
from typing import Literal, NamedTuple

from faultlab.checker.models.base import Model, RegisterModel, Search
from faultlab.checker.models.mixed import MixedModel
from faultlab.checker.order import count_overlaps, has_ambiguous_times, is_uncertain, rank_by_line_order
from faultlab.checker.search.chains import chains_have_order
from faultlab.checker.search.witness import register_has_order
from faultlab.history.operations import Operation

_FIRST_BUDGET = 50_000
_MAX_BUDGET = 400_000
"""Memory is checked between rounds, so a round is short enough to exceed the limit only a little."""
_FIRST_PASS = 4
"""Configurations per operation for the first pass: enough for a search that rarely backtracks."""
_OVERLAP_BYTES = 16
"""The minimum memory that a search needs per pair of overlapping operations."""


class SearchOutcome(NamedTuple):
    """The outcome of searching some partitions."""

    kind: Literal["ordered", "invalid", "out of time", "out of memory", "unfinished"]
    name: str = ""
    """The partition at which the search ended, unless all are ordered."""
    doubtful: bool = False
    """Whether that partition has no order in which equal times are in the order of lines."""
    phantom_read: Operation | None = None
    furthest: int = 0
    """See `Search.furthest`."""
    partition_index: int = 0
    """The invalid partition's position; names need not be unique."""
    coarse: tuple[str, ...] = ()
    """The partitions that are ordered only if equal times are not in the order of lines."""


@dataclass
class _PartitionTask:
    """The search of one partition, which is created when the partition is first reached.

    If times are too coarse or uncertain to say who came first, line order is tried first, and then the
    certain order.
    """

    index: int
    name: str
    operations: Sequence[Operation]
    search: Search | None = None
    by_lines: bool = False
    """Whether the search takes equal times in the order of lines."""
    doubtful: bool = False
    """Whether there is no order in which equal times are in the order of lines."""


def search_partitions(
    model: Model,
    partitions: Sequence[tuple[str, Sequence[Operation]]],
    deadline: float,
    memory_bytes: int,
    rounds: int | None = None,
) -> SearchOutcome:
    """Searches each (name, operations) partition for an order, in rounds of growing budgets.

    It stops at the first invalid partition, at a limit, or as `unfinished` after `rounds` rounds.
    """
    tasks = [_PartitionTask(index, name, operations) for index, (name, operations) in enumerate(partitions)]
    budget = _FIRST_BUDGET
    done = 0
    coarse: list[str] = []
    while tasks:
        if done == rounds:
            return SearchOutcome("unfinished")
        undecided: list[_PartitionTask] = []
        used_bytes = 0
        for task in tasks:
            if time.monotonic() > deadline:
                return SearchOutcome("out of time", task.name, task.doubtful)
            verdict = _advance_search(model, task, budget, deadline, memory_bytes)
            if verdict is True:
                task.search = None
                coarse += [task.name] if task.doubtful else []
                continue
            assert task.search is not None
            if verdict is not None:
                return SearchOutcome(
                    "invalid", task.name, task.doubtful, verdict or None, task.search.furthest, task.index
                )
            undecided.append(task)
            used_bytes += task.search.memory_bytes
            if used_bytes > memory_bytes:
                return SearchOutcome("out of memory", task.name, task.doubtful)
        tasks = undecided
        budget = min(2 * budget, _MAX_BUDGET)
        done = done + 1
    return SearchOutcome("ordered", coarse=tuple(coarse))


def _advance_search(
    model: Model, task: _PartitionTask, budget: int, deadline: float, memory_limit: int
) -> bool | Operation | None:
    """Continues a partition's search for one round. Returns the result of `Search.run`, or a phantom read.

    The scan for phantom reads runs only if a quick first pass finds no order, so valid histories skip it.
    """
    if task.search is None:
        may_be_register = type(model) in (RegisterModel, MixedModel)
        if may_be_register and is_uncertain(task.operations) and chains_have_order(task.operations):
            return True
        task.by_lines = has_ambiguous_times(task.operations)
        strict = rank_by_line_order(task.operations) if task.by_lines else task.operations
        if may_be_register and register_has_order(
            sorted(strict, key=attrgetter("start")) if task.by_lines else strict
        ):
            return True
        task.search = model.search(strict)
        verdict = task.search.run(_FIRST_PASS * len(task.operations), deadline)
        if verdict:
            return True
        phantom_read = model.find_phantom_read(task.operations)
        if phantom_read is not None:
            return phantom_read
    else:
        verdict = None
    if verdict is None:
        verdict = task.search.run(budget, deadline)
    # With uncertain times, line order is only a shortcut, and need not be refuted.
    if task.by_lines and (verdict is False or (verdict is None and is_uncertain(task.operations))):
        task.by_lines = False
        if _OVERLAP_BYTES * count_overlaps(task.operations) > memory_limit:
            task.doubtful = True
            return True
        task.doubtful = not is_uncertain(task.operations)
        task.search = model.search(task.operations)
        verdict = task.search.run(budget, deadline)
    return verdict
