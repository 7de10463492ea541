"""Shrinks a failing run to fewer faults and operations, as long as the same invariant breaks.

This is delta debugging (Zeller and Hildebrandt, "Simplifying and Isolating Failure-Inducing Input", 2002)
over the plan: chunks of it are removed, the larger first, and a chunk stays out if the run still fails
without it. A run is a function of its seed, options and plan, so each attempt is exact. The result need not
be the smallest, but no single action can be removed from it (unless the budget ran out first, which is
reported).
"""

from collections.abc import Callable, Sequence
from typing import Any

import msgspec

from .action import Action

Fails = Callable[[Any, Sequence[Action]], bool]
"""Returns whether a run with these options and this plan still breaks the original invariant."""


class ShrinkResult[Options: msgspec.Struct](msgspec.Struct, frozen=True):
    """The result of shrinking: the smaller run's options and plan, and the attempts used."""

    options: Options
    plan: tuple[Action, ...]
    attempts: int
    minimal: bool
    """Whether no single action can be removed. False if the budget ran out first."""


class _Budget:
    """Limits the number of attempts."""

    def __init__(self, limit: int) -> None:
        self._limit = limit
        self.used = 0

    def spend(self) -> bool:
        """Uses up one attempt. Returns False if none is left."""
        if self.used >= self._limit:
            return False
        self.used += 1
        return True


def shrink[Options: msgspec.Struct](
    options: Options, plan: Sequence[Action], fails: Fails, max_attempts: int = 150
) -> ShrinkResult[Options]:
    """Removes faults and operations from a failing run while it still fails, and returns the smaller run.

    `fails` is called at most `max_attempts` times, each a whole run.
    """
    budget = _Budget(max_attempts)
    kept, minimal = _ddmin(list(plan), lambda actions: fails(options, actions), budget)
    fewer: Options = _reduce_operations(options, kept, fails, budget)
    return ShrinkResult(fewer, tuple(kept), budget.used, minimal)


def shrink_list[Item](
    items: list[Item], fails: Callable[[list[Item]], bool], max_attempts: int
) -> list[Item]:
    """Returns `items` without those that `fails` does not need, calling it at most `max_attempts` times."""
    return _ddmin(items, fails, _Budget(max_attempts))[0]


def _ddmin[Item](
    items: list[Item], fails: Callable[[list[Item]], bool], budget: _Budget
) -> tuple[list[Item], bool]:
    """Runs ddmin: removes halves, then quarters, and so on down to single items.

    Returns (the remaining items, whether they are minimal).
    """
    if not items:
        return items, True
    if budget.spend() and fails([]):
        return [], True
    size = len(items)
    while size >= 1:
        offset = 0
        has_shrunk = False
        while offset < len(items) and len(items) > 1:
            candidate = items[:offset] + items[offset + size :]
            if not candidate:
                break
            if not budget.spend():
                return items, False
            if fails(candidate):
                items = candidate
                has_shrunk = True
            else:
                offset += size
        # Removing one item may make another unnecessary, so single items are retried until all are needed.
        size = size if size == 1 and has_shrunk else min(size, len(items)) // 2
    return items, True


def _reduce_operations(options: Any, plan: list[Action], fails: Fails, budget: _Budget) -> Any:
    """Returns the options with the clients' operations halved for as long as the run fails and the budget
    lasts.
    """
    while (clients := options.clients).operations > 1:
        clients = msgspec.structs.replace(clients, operations=clients.operations // 2)
        fewer = msgspec.structs.replace(options, clients=clients)
        if not budget.spend() or not fails(fewer, plan):
            break
        options = fewer
    return options
