"""Keeps the last seconds of one lock for the lab's page, whose samples would miss most tenures."""

from collections import defaultdict
from collections.abc import Iterable
from itertools import chain
from typing import Final

from faultlab.contract.locks import UNAVAILABLE_AFTER_S
from faultlab.contract.web_ui.locks import LockOutage, LockTimeline, TenureSpan, append_tenure

WINDOW_MS: Final = 5000
"""Longer than the time between two polls of the guard's status, even if one of them fails."""


class RecentActivity:
    """A lock's finished tenures and outages within `WINDOW_MS`. Times are Unix milliseconds."""

    def __init__(self, lock: str) -> None:
        self._lock = lock
        self._spans_by_pod: defaultdict[str, list[TenureSpan]] = defaultdict(list)
        self._outages: list[LockOutage] = []
        self._entered_ms: int | None = None

    def add_entrance(self, now_ms: int) -> None:
        """Notes that a client got the lock, which ends an outage."""
        self._outages += self._find_outage(now_ms, ongoing=False)
        self._entered_ms = now_ms

    def confirm_outage(self, waited_ms: int) -> None:
        """Cuts the last outage down to the time for which a client waited."""
        if self._outages:
            until_ms = self._outages[-1].until_ms
            self._outages[-1] = LockOutage(self._lock, until_ms - waited_ms, until_ms, waited=True)

    def add_tenure(self, span: TenureSpan) -> None:
        append_tenure(self._spans_by_pod[span.member], span)

    def build_timeline(self, inside: Iterable[TenureSpan], now_ms: int) -> LockTimeline:
        """Returns the window that ends now, with the tenures that have not left. Forgets what is older."""
        since_ms = now_ms - WINDOW_MS
        for pod, spans in list(self._spans_by_pod.items()):
            spans[:] = _select_since(spans, since_ms)
            if not spans:
                del self._spans_by_pod[pod]
        self._outages = [outage for outage in self._outages if outage.until_ms >= since_ms]
        return LockTimeline(
            since_ms,
            tuple(chain(*self._spans_by_pod.values(), _select_since(inside, since_ms))),
            (*self._outages, *self._find_outage(now_ms, ongoing=True)),
        )

    def _find_outage(self, now_ms: int, *, ongoing: bool) -> list[LockOutage]:
        """Returns the outage since the last entrance, if that is long enough ago."""
        if self._entered_ms is None or now_ms - self._entered_ms <= UNAVAILABLE_AFTER_S * 1000:
            return []
        return [LockOutage(self._lock, self._entered_ms, now_ms, ongoing=ongoing)]


def _select_since(spans: Iterable[TenureSpan], since_ms: int) -> list[TenureSpan]:
    """Returns the spans that end at `since_ms` or later, except those whose lease ended before they began."""
    return [span for span in spans if (span.until_ms or 0) >= max(since_ms, span.from_ms)]
