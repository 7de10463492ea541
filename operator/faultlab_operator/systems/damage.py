"""Helps checks to state their damage."""

from collections.abc import Iterable
from math import ceil
from typing import Final

from faultlab.contract.summary import Damage

MAX_ONSETS: Final = 10_000


def sample_onsets(times_ns: Iterable[int | None]) -> tuple[int, ...]:
    """Returns the known times, sorted, for `Damage.onsets_ns`.

    More than `MAX_ONSETS` are sampled evenly, which blames the same faults.
    """
    known = sorted(time for time in times_ns if time is not None)
    return tuple(known[:: max(1, ceil(len(known) / MAX_ONSETS))])


def counted_damage(
    count: int, one: str, more: str, times_ns: Iterable[int | None] = (), *, at_least: bool = False
) -> Damage:
    """Returns the damage for `count` occurrences at these times.

    `one` and `more` are the singular and plural text after the number: `read was stale`, `reads were stale`.
    """
    clause = f"{count:,} {one if count == 1 else more}"
    return Damage(count, "count", f"at least {clause}" if at_least else clause, sample_onsets(times_ns))
