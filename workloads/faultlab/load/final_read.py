"""The final read: after the load has ended every key is read once more, as part of the history.

A write that was acknowledged and lost is found even if nobody happened to read it. A reader asks the members
in turn. Many keys have several readers, each with a stretch of its own: where a store divides its keys by
ranges, one member would otherwise have to answer all of them, one after the other.
"""

from collections.abc import Callable, Sequence
from functools import partial
from itertools import pairwise
from typing import Final

from faultlab.load.client import Client
from faultlab.load.workloads.contract import Invocation

LIMIT_S: Final = 20.0
"""The time limit of the final read."""
RETRY_S: Final = 0.1
READERS: Final = 16
KEYS_OF_ONE: Final = 500
"""Up to so many keys one reader is enough."""

Together = Callable[[Sequence[Callable[[], None]]], None]
"""Runs all of them and returns when they have ended."""


def one_by_one(tasks: Sequence[Callable[[], None]]) -> None:
    """Runs the tasks sequentially, for callers without an event loop."""
    for task in tasks:
        task()


class FinalRead:
    """Reads every key; `unread` counts those not read in time."""

    def __init__(
        self,
        reads: Sequence[Invocation],
        clients: Callable[[], Sequence[Client]],
        *,
        sleep: Callable[[float], None],
        clock: Callable[[], int],
    ) -> None:
        """`clients` makes one for each member; `clock` returns nanoseconds."""
        self.unread = 0
        self._reads = reads
        self._clients = clients
        self._sleep = sleep
        self._clock = clock
        self._give_up_ns = 0

    def run(self, together: Together) -> None:
        """Returns once all is read, or the time is over."""
        self._give_up_ns = self._clock() + int(LIMIT_S * 1e9)
        readers = 1 if len(self._reads) <= KEYS_OF_ONE else READERS
        ends = [len(self._reads) * reader // readers for reader in range(readers + 1)]
        together([partial(self._read, *stretch) for stretch in pairwise(ends)])

    def _read(self, begin: int, end: int) -> None:
        """Reads one reader's range of keys."""
        clients = self._clients()
        try:
            for number in range(begin, end):
                turn = number
                while self._clock() < self._give_up_ns:
                    outcome = clients[turn % len(clients)].perform(self._reads[number], None)
                    if outcome.type == "ok":
                        break
                    turn += 1
                    self._sleep(RETRY_S)
                else:
                    self.unread += 1
        finally:
            for client in clients:
                client.close()
