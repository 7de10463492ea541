"""Orders a Jepsen history by `:index`.

Jepsen's checkers take the order of events from the index. `:time` is measured separately, and can run
backwards from one index to the next.
"""

from collections.abc import Iterable
from itertools import pairwise
from typing import Any

from faultlab.history.events import Event
from faultlab.history.operations import NEMESIS


def sort_by_index(entries: Iterable[tuple[int, Event, Any]]) -> list[tuple[int, Event]]:
    """Maps (line, event, index) to (line, event), sorted by index and with strictly increasing times.

    Times are raised as little as possible. Nothing changes unless each client event has its own index.
    """
    records = list(entries)
    indexes = [index for _, event, index in records if event.process != NEMESIS]
    if all(isinstance(index, int) for index in indexes) and len(set(indexes)) == len(indexes):
        records.sort(key=lambda entry: entry[2] if isinstance(entry[2], int) else -1)
        for before, event in pairwise(event for _, event, _ in records if event.process != NEMESIS):
            event.time = max(event.time, before.time + 1)
    return [(line, event) for line, event, _ in records]
