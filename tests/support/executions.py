"""Random executions whose happened-before is known without any clock."""

import random
from datetime import UTC, datetime, timedelta
from typing import NamedTuple

from faultlab.contract.clocks import Stamp
from faultlab.runtime.logical_clocks import CarriedClocks, LogicalClocks

START = datetime(2026, 1, 1, tzinfo=UTC)


class Execution(NamedTuple):
    stamps: list[Stamp]
    """The events in the order of real time, at least a millisecond apart."""
    pasts: list[frozenset[int]]
    """The indexes of the events that happened before each event."""


def execute(seed: int, ahead_ms: int = 0, steps: int = 150) -> Execution:
    """Three members send, lose and reorder messages, and restart. The clock of m0 is `ahead_ms` ahead."""
    rng = random.Random(seed)
    clocks = [LogicalClocks(f"m{member}@000") for member in range(3)]
    known: list[frozenset[int]] = [frozenset()] * 3
    under_way: list[tuple[CarriedClocks, frozenset[int]]] = []
    found = Execution([], [])
    for now_ms in range(1, steps):
        member, choice = rng.randrange(3), rng.random()
        own = clocks[member]
        if choice < 0.02:
            clocks[member], known[member] = LogicalClocks(f"m{member}@{now_ms:03}"), frozenset()
        elif choice < 0.35:
            under_way.append((own.tick(), known[member]))
        elif choice < 0.65 and under_way:
            carried, past = under_way.pop(rng.randrange(len(under_way)))
            own.receive(carried)
            known[member] |= past
        else:
            wall = START + timedelta(milliseconds=now_ms + ahead_ms * (member == 0))
            found.pasts.append(known[member])
            known[member] |= {len(found.stamps)}
            found.stamps.append(Stamp(own.host, *own.tick(), wall.strftime("%Y-%m-%dT%H:%M:%S.%fZ")))
    return found
