"""Finds the user classes that a load is meant to run, and how many users it takes until each gets one."""

from collections.abc import Sequence
from functools import wraps
from itertools import chain, islice
from typing import Any, Final

from locust.dispatch import _kl_generator
from locust.env import Environment

MAX_USERS: Final = 100_000
"""A class that needs even more users is reported as needing this many."""


class UserClassTracker:
    """Tracks the user classes that Locust is asked to run.

    In a worker it sees none, since the master assigns the users.
    """

    def __init__(self) -> None:
        self._choices: list[list[Any]] = []
        """The classes among which Locust was asked to share users out; a LoadTestShape may choose them."""

    def attach(self, environment: Environment) -> None:
        """Wraps the runner's `start`, to record each distinct choice of user classes."""
        start_users = environment.runner.start

        @wraps(start_users)
        def start(user_count: int, spawn_rate: float, wait: bool = False, user_classes: Any = None) -> Any:
            choice = list(user_classes or environment.user_classes)
            if choice not in self._choices:
                self._choices.append(choice)
            return start_users(user_count, spawn_rate, wait=wait, user_classes=user_classes)

        environment.runner.start = start

    def needed_users(self) -> dict[str, int]:
        """Returns how many users each class takes until it gets one; see `UsersReport.needed_users`."""
        needed: dict[str, int] = {}
        for choice in self._choices:
            needed |= _compute_needed_users(choice)
        return needed


def _compute_needed_users(classes: Sequence[Any]) -> dict[str, int]:
    """Returns the user count at which each class gets its first user, in Locust's order: fixed counts, then
    weights. The count is at most `MAX_USERS`, and classes that can never run are left out.
    """
    fixed = {cls.__name__: cls.fixed_count for cls in classes if cls.fixed_count}
    weights = {cls.__name__: cls.weight for cls in classes if not cls.fixed_count}
    order = chain(islice(_kl_generator(fixed.items()), sum(fixed.values())), _kl_generator(weights.items()))
    # Tags may have left a class without tasks.
    waiting = {cls.__name__ for cls in classes if cls.tasks and (cls.fixed_count or cls.weight > 0)}
    needed = dict.fromkeys(sorted(waiting), MAX_USERS)
    for users, name in enumerate(islice(order, MAX_USERS), 1):
        if name in waiting:
            waiting.remove(name)
            needed[name] = users
        if not waiting:
            break
    return needed
