"""Counts the errors that ended operations, separately by whether it is certain that nothing happened."""

import re
from collections.abc import Iterable
from typing import Final

import msgspec

from faultlab.contract.load_timeline import ErrorCount
from faultlab.history.events import EventType

MAX_ERRORS: Final = 50
"""The limit on distinct errors; further ones count as `OTHERS`."""
OTHERS: Final = "other errors"
_MAX_ERROR_LENGTH: Final = 160
_VARYING: Final = re.compile(r"(?<![\w-])\d(?:[\d.:]*\d)?")


class ErrorTotal(msgspec.Struct):
    """How often one worker had one error, and when it last did."""

    outcome: EventType
    error: str
    count: int = 0
    last_ns: int = 0


class ErrorCounter:
    """Counts one worker's errors."""

    def __init__(self) -> None:
        self._totals: dict[tuple[EventType, str], ErrorTotal] = {}

    def add(self, outcome: EventType, error: str, now_ns: int, times: int = 1) -> str:
        """Counts an error, ignoring variable parts such as ports and terms; returns its text as it was
        counted. Beyond `MAX_ERRORS` kinds, new errors are counted as `OTHERS`.
        """
        key = outcome, _VARYING.sub("…", error)[:_MAX_ERROR_LENGTH]
        if key not in self._totals and len(self._totals) >= MAX_ERRORS:
            key = outcome, OTHERS
        total = self._totals.setdefault(key, ErrorTotal(*key))
        total.count += times
        total.last_ns = now_ns
        return total.error

    def totals(self) -> list[ErrorTotal]:
        """Returns the total of each distinct error so far."""
        return list(self._totals.values())


def merge_errors(all_totals: Iterable[Iterable[ErrorTotal]], ahead_ms: int) -> list[ErrorCount]:
    """Merges the workers' errors, most frequent first. `ahead_ms` is the wall clock's offset from theirs."""
    sums: dict[tuple[EventType, str], tuple[int, int]] = {}
    for totals in all_totals:
        for total in totals:
            count, last_ns = sums.get((total.outcome, total.error), (0, 0))
            sums[total.outcome, total.error] = count + total.count, max(last_ns, total.last_ns)
    counts = [
        ErrorCount(outcome, error, count, last_ns // 1_000_000 + ahead_ms)
        for (outcome, error), (count, last_ns) in sums.items()
    ]
    return sorted(counts, key=lambda error_count: -error_count.count)
