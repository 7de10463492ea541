"""Searches partitions in rounds of growing budgets, so that one hard key does not hide another's verdict."""

import time
from collections.abc import Sequence
from dataclasses import dataclass
from operator import attrgetter
from typing import Literal, NamedTuple

from faultlab.checker.models.base import Model, RegisterModel, Search
from faultlab.checker.models.mixed import MixedModel
from faultlab.checker.order import in_order_of_lines, is_open, overlaps
from faultlab.checker.search.witness import register_has_order
from faultlab.history.operations import Operation

_FIRST_BUDGET = 50_000
_LARGEST_BUDGET = 400_000
"""Memory is checked between rounds, so a round is short enough to exceed the limit only a little."""
_FIRST_PASS = 4
"""Configurations per operation for the first pass: enough for a search that rarely backtracks."""
_OVERLAP_BYTES = 16
"""The minimum memory that a search needs per pair of overlapping operations."""


class Finding(NamedTuple):
    """The outcome of searching some partitions."""

    kind: Literal["ordered", "invalid", "out of time", "out of memory", "unfinished"]
    name: str = ""
    """The partition at which the search ended, unless all are ordered."""
    doubtful: bool = False
    """Whether that partition has no order in which equal times are in the order of lines."""
    phantom_read: Operation | None = None
    furthest: int = 0
    """See `Search.furthest`."""
    place: int = 0
    """The invalid partition's position; names need not be unique."""
    coarse: tuple[str, ...] = ()
    """The partitions that are ordered only if equal times are not in the order of lines."""


@dataclass
class _Task:
    """The search of one partition, which is created when the partition is first reached.

    If times are too coarse to say who came first, line order is tried first, and then the certain order.
    """

    place: int
    name: str
    part: Sequence[Operation]
    search: Search | None = None
    by_lines: bool = False
    """Whether the search takes equal times in the order of lines."""
    doubtful: bool = False
    """Whether there is no order in which equal times are in the order of lines."""


def search_parts(
    model: Model,
    parts: Sequence[tuple[str, Sequence[Operation]]],
    deadline: float,
    memory_bytes: int,
    rounds: int | None = None,
) -> Finding:
    """Searches each (name, operations) partition for an order, in rounds of growing budgets.

    It stops at the first invalid partition, at a limit, or as `unfinished` after `rounds` rounds.
    """
    tasks = [_Task(index, name, operations) for index, (name, operations) in enumerate(parts)]
    budget, done = _FIRST_BUDGET, 0
    coarse: list[str] = []
    while tasks:
        if done == rounds:
            return Finding("unfinished")
        undecided: list[_Task] = []
        used_bytes = 0
        for task in tasks:
            if time.monotonic() > deadline:
                return Finding("out of time", task.name, task.doubtful)
            verdict = _turn(model, task, budget, deadline, memory_bytes)
            if verdict is True:
                task.search = None
                coarse += [task.name] if task.doubtful else []
                continue
            assert task.search is not None
            if verdict is not None:
                return Finding(
                    "invalid", task.name, task.doubtful, verdict or None, task.search.furthest, task.place
                )
            undecided.append(task)
            used_bytes += task.search.memory_bytes
            if used_bytes > memory_bytes:
                return Finding("out of memory", task.name, task.doubtful)
        tasks, budget, done = undecided, min(2 * budget, _LARGEST_BUDGET), done + 1
    return Finding("ordered", coarse=tuple(coarse))


def _turn(
    model: Model, task: _Task, budget: int, deadline: float, memory_limit: int
) -> bool | Operation | None:
    """Continues a partition's search for one round. Returns the result of `Search.run`, or a phantom read.

    The scan for phantom reads runs only if a quick first pass finds no order, so valid histories skip it.
    """
    if task.search is None:
        task.by_lines = is_open(task.part)
        strict = in_order_of_lines(task.part) if task.by_lines else task.part
        if type(model) in (RegisterModel, MixedModel) and register_has_order(
            sorted(strict, key=attrgetter("start")) if task.by_lines else strict
        ):
            return True
        task.search = model.search(strict)
        verdict = task.search.run(_FIRST_PASS * len(task.part), deadline)
        if verdict:
            return True
        phantom_read = model.phantom_read(task.part)
        if phantom_read is not None:
            return phantom_read
    else:
        verdict = None
    if verdict is None:
        verdict = task.search.run(budget, deadline)
    if verdict is False and task.by_lines:
        task.by_lines, task.doubtful = False, True
        if _OVERLAP_BYTES * overlaps(task.part) > memory_limit:
            return True
        task.search = model.search(task.part)
        verdict = task.search.run(budget, deadline)
    return verdict
