"""A serializable database of registers, whose clients hear of their commits in another order."""

import random
from typing import Any

from faultlab.history import Event, Operation, pair_events


def register_history(size: int, lag: int) -> list[Operation]:
    """Transaction n takes effect at the time n. If it only reads, it may miss the latest `lag` others."""
    rng = random.Random(1)
    states: list[dict[int, int]] = [{}]
    events = []
    for number in range(size):
        plan = [(rng.choice("rw"), key) for key in rng.sample(range(10), rng.randint(1, 4))]
        behind = rng.randint(0, min(lag, number)) if all(f == "r" for f, _ in plan) else 0
        steps: list[Any] = [[f, key, number if f == "w" else states[-1 - behind].get(key)] for f, key in plan]
        states.append(states[-1] | {key: number for f, key in plan if f == "w"})
        for kind, sign in (("invoke", -1), ("ok", 1)):
            time = int((number + sign * (0.1 + 6 * rng.random())) * 1e9)
            events.append(Event(number, kind, "txn", None, steps, time))
    return pair_events(sorted(events, key=lambda event: event.time))
