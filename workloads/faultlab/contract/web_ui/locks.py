"""What the picture of a LockComparison draws: who held each lock, and when nobody got it.

The guard reports it for the live page, and a replay derives it from the history. Times are Unix milliseconds.
"""

from typing import Final

import msgspec

from faultlab.contract.web_ui.document import Document

MERGE_WITHIN_MS: Final = 250
"""A pod's successive tenures form one span if each ends within this time of the end of the one before."""


class TenureSpan(Document, frozen=True):
    """One tenure of a lock, or a quick succession of tenures by the clients of one pod."""

    lock: str
    member: str
    from_ms: int
    until_ms: int | None = None
    """When the client left or its lease ran out; for a current holder, now. None if that was not recorded."""
    token: int | None = None
    """The fencing token of the first tenure."""
    count: int = 1
    expired: bool = False
    """Whether the lease ran out before the client left."""


class LockOutage(Document, frozen=True):
    """A time of more than `UNAVAILABLE_AFTER_S` in which nobody got the lock."""

    lock: str
    from_ms: int
    until_ms: int
    waited: bool = False
    """Whether a client is known to have waited throughout. Otherwise all of them may have been resting."""
    ongoing: bool = False


class LockTimeline(Document, frozen=True):
    """All tenures and outages that end at `since_ms` or later. They replace those of earlier documents."""

    since_ms: int
    tenures: tuple[TenureSpan, ...] = ()
    outages: tuple[LockOutage, ...] = ()


class LockTotals(Document, frozen=True):
    """One lock's counters, as in the comparison's status."""

    accepted: int = 0
    """Late writes that even the register with a token check accepted."""
    refused: int = 0
    overlaps: int = 0
    longest_outage_ms: int | None = None


def append_tenure(spans: list[TenureSpan], tenure: TenureSpan) -> None:
    """Adds a finished tenure to the spans of its pod, so that a busy lock needs only a few."""
    last = spans[-1] if spans else None
    if (
        last is not None
        and last.until_ms is not None
        and tenure.until_ms is not None
        and not (last.expired or tenure.expired)
        and (last.count > 1 or last.until_ms - last.from_ms < MERGE_WITHIN_MS)
        and tenure.until_ms - last.until_ms < MERGE_WITHIN_MS
    ):
        until_ms = max(last.until_ms, tenure.until_ms)
        spans[-1] = msgspec.structs.replace(last, until_ms=until_ms, count=last.count + 1)
    else:
        spans.append(tenure)
