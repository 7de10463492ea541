"""Whether new connections to a load's Service succeeded, as a probe in the load's pod found.

The history of a scenario's load has a `ConnectionsReport` near its end, as the value of an `info` of the
process `nemesis` whose `f` is `CONNECTIONS`. Times are on the history's clock.
"""

from collections.abc import Iterator
from typing import Final, Literal

import msgspec

CONNECTIONS: Final = "connections"
CONNECT_TIMEOUT_MS: Final = 10_000
"""How long the probe waits for an answer."""
MAX_ENTRIES: Final = 100_000
"""The most entries of attempts in a report; later ones are dropped. Even at worst, that takes five hours."""

Outcome = Literal["opened", "refused", "unanswered", "unresolved"]
"""`unanswered`: until the probe gave up, or the load ended. `unresolved`: the name had no address."""


class Attempts(msgspec.Struct, array_like=True):
    """Consecutive, evenly spaced connection attempts with the same outcome."""

    first_ns: int
    last_ns: int
    count: int
    outcome: Outcome
    waited_ms: int
    """How long each attempt had certainly gone unanswered.

    It is a lower bound, so a busy machine cannot raise it.
    """

    def times_ns(self) -> Iterator[int]:
        """Yields when each attempt began."""
        for index in range(self.count):
            yield self.first_ns + (self.last_ns - self.first_ns) * index // max(1, self.count - 1)


class ConnectionsReport(msgspec.Struct, frozen=True, rename="camel"):
    attempts: tuple[Attempts, ...] = ()
