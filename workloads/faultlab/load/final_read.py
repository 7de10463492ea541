"""The final read: after the load has ended every key is read once more, as part of the history.

It finds a write that was acknowledged and lost, even if nobody happened to read it. A reader tries the
members in turn. Many keys are divided among several readers, each with a range of its own: if a store divides
its keys by ranges, one member would otherwise have to serve all of them, one after the other.

With `every_member`, each key is read at each member, which shows whether the replicas have converged.
"""

from collections import Counter
from collections.abc import Callable, Sequence
from functools import partial
from itertools import pairwise
from typing import Final

from faultlab.load.client import LoadClient
from faultlab.load.workloads.contract import Invocation

LIMIT_S: Final = 20.0
"""The time limit of the final read."""
RETRY_S: Final = 0.1
MAX_FAILURES_IN_A_ROW: Final = 3
"""A member that fails this often in a row is skipped while others answer: its pod may be gone."""
READERS: Final = 16
MAX_KEYS_FOR_ONE_READER: Final = 100
"""One reader is enough for up to this many keys, as long as a read takes less than 200 ms."""

TaskRunner = Callable[[Sequence[Callable[[], None]]], None]
"""A function that runs all the given tasks, and returns when they have ended."""


def run_sequentially(tasks: Sequence[Callable[[], None]]) -> None:
    """Runs the tasks sequentially, for callers without an event loop."""
    for task in tasks:
        task()


class FinalRead:
    """Reads every key; `unread` counts those not read in time."""

    def __init__(
        self,
        reads: Sequence[Invocation],
        clients: Callable[[], Sequence[LoadClient]],
        *,
        sleep: Callable[[float], None],
        clock: Callable[[], int],
        every_member: bool = False,
    ) -> None:
        """`clients` creates one client for each member; `clock` returns nanoseconds."""
        self.unread = 0
        self._reads = reads
        self._clients = clients
        self._sleep = sleep
        self._clock = clock
        self._every_member = every_member
        self._give_up_ns = 0

    def run(self, together: TaskRunner) -> None:
        """Reads all keys, and returns when that is done or the time is up. `together` runs the readers."""
        self._give_up_ns = self._clock() + int(LIMIT_S * 1e9)
        readers = 1 if len(self._reads) <= MAX_KEYS_FOR_ONE_READER and not self._every_member else READERS
        ends = [len(self._reads) * reader // readers for reader in range(readers + 1)]
        together([partial(self._read_range, *stretch) for stretch in pairwise(ends)])

    def _read_range(self, begin: int, end: int) -> None:
        """Reads one reader's range of keys, at any member or at every member as configured, with clients that
        it closes afterwards. Counts the keys not read in time in `unread`.
        """
        clients = self._clients()
        choices = [[client] for client in clients] if self._every_member else [list(clients)]
        failures: Counter[LoadClient] = Counter()
        try:
            for number in range(begin, end):
                if not all(self._read_from_any(number, choice, failures) for choice in choices):
                    self.unread += 1
        finally:
            for client in clients:
                client.close()

    def _read_from_any(
        self, number: int, clients: Sequence[LoadClient], failures: Counter[LoadClient]
    ) -> bool:
        """Tries the read with the clients in turn until one succeeds; returns False if time ran out.

        Counts each client's failures in a row in `failures`, and skips those with too many unless all have.
        """
        attempt = number
        while self._clock() < self._give_up_ns:
            if all(failures[client] >= MAX_FAILURES_IN_A_ROW for client in clients):
                failures.clear()
            answering = [client for client in clients if failures[client] < MAX_FAILURES_IN_A_ROW]
            client = answering[attempt % len(answering)]
            if client.perform(self._reads[number], None).type == "ok":
                failures[client] = 0
                return True
            failures[client] += 1
            attempt += 1
            self._sleep(RETRY_S)
        return False
