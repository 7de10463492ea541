"""What a service did behind its front door after the faults. It is part of `run.json`.

The operator reads this record to decide how long a run settles, and the judge to decide `workResumes` and
`errorsStop`. Times are wall times in nanoseconds, and rates are messages per second in both directions.
"""

from typing import Final

import msgspec

from faultlab_operator.common.times import NS_PER_S
from faultlab_operator.resources.duration import Duration
from faultlab_operator.runs.scenario_spec import ExpectEntry, LinkRate

DEFAULT_WAIT_S: Final = 65
"""How long a run waits for work to resume and errors to stop. Circuit breakers often stay open for 60 s."""
MIN_STEADY_RATE: Final = 2.0
"""One call a second. A link with less may only have heartbeats."""
MIN_SHARE: Final = 0.2
"""The share of its usual rate from which a link works. A stalled worker may still send heartbeats."""


def get_wait_ns(entry: ExpectEntry) -> float:
    """Returns the time that an entry of `expect` allows after the last heal."""
    return NS_PER_S * (Duration(entry.drain_timeout).seconds if entry.drain_timeout else DEFAULT_WAIT_S)


class LinkWork(msgspec.Struct, frozen=True, rename="camel"):
    """The traffic from one workload to another."""

    caller: str
    callee: str
    before: tuple[float, ...]
    """The rates in the last few periods before the first fault, or else before the run's end."""
    after: float
    """The highest rate over a few seconds since the last heal."""


class Aftermath(msgspec.Struct, frozen=True, rename="camel"):
    """The time from the last heal, or from the warm-up's end in a run without faults, to `end_ns`."""

    load_ns: int
    """When the load had its first response, after its setup."""
    onset_ns: int | None
    """When the first fault began; None without one."""
    healed_ns: int
    end_ns: int
    links: tuple[LinkWork, ...] = ()
    """Only those whose callee was measured until the end."""

    def is_overdue(self, entry: ExpectEntry) -> bool:
        """Returns whether the time that the entry allows after the heal has passed."""
        return self.end_ns >= self.healed_ns + get_wait_ns(entry)

    def list_steady_links(self) -> list[LinkRate]:
        """Returns the links that worked steadily before the faults, each with its lowest rate.

        A periodic job leaves gaps, and the calls that fill a cache die down. Neither is steady.
        """
        return [
            LinkRate(link.caller, link.callee, min(link.before))
            for link in self.links
            if min(link.before) >= MIN_STEADY_RATE and 2 * link.before[-1] >= link.before[0]
        ]

    def list_silent_links(self, entry: ExpectEntry) -> list[tuple[LinkRate, LinkWork | None]]:
        """Returns the entry's links that were not seen to work again, each with its traffic if measured.

        A link that has worked again stays so, since it may then have filled a cache. What it had lost of its
        usual rate before the first fault is not demanded back.
        """
        measured = {(link.caller, link.callee): link for link in self.links}
        silent = []
        for usual in self.list_steady_links() if entry.baseline is None else entry.baseline:
            link = measured.get((usual.caller, usual.callee))
            rate = usual.messages_per_second
            if link and self.onset_ns and max(link.before) >= MIN_STEADY_RATE:
                rate = min(rate, max(link.before))
            if link is None or link.after < MIN_SHARE * rate:
                silent.append((LinkRate(usual.caller, usual.callee, rate), link))
        return silent
