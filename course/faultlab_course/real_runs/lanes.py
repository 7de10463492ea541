"""Building blocks of a lesson's timeline that covers a whole run. Pure."""

import math
from collections.abc import Iterable
from typing import Final

from faultlab.history.operations import Operation
from faultlab_course.mechanism import Lane, Span, Timeline
from faultlab_course.real_runs.teaching import FinishedRun
from faultlab_operator.common.times import NS_PER_S

_MIN_GAP_NS: Final = NS_PER_S // 2
"""Requests that end closer together than this are drawn as one span."""


def get_end_ns(request: Operation) -> int:
    """Returns when the request's reply came, or when it was sent if it got none."""
    return request.completed or request.start


def find_last_end_ns(run: FinishedRun) -> int:
    """Returns when the run's last request ended, and so the outcome was known."""
    return max(map(get_end_ns, run.operations), default=0)


def make_span(from_ns: int, until_ns: int) -> Span:
    """Returns a timeline's span in seconds, rounded to two decimals."""
    return Span(start=round(from_ns / NS_PER_S, 2), end=round(until_ns / NS_PER_S, 2))


def merge_into_spans(requests: Iterable[Operation]) -> tuple[Span, ...]:
    """Returns the spans of time in which these requests ended; ends within `_MIN_GAP_NS` share a span."""
    intervals: list[list[int]] = []
    for at_ns in sorted(map(get_end_ns, requests)):
        if intervals and at_ns - intervals[-1][1] < _MIN_GAP_NS:
            intervals[-1][1] = at_ns
        else:
            intervals.append([at_ns, at_ns])
    return tuple(make_span(from_ns, until_ns) for from_ns, until_ns in intervals)


def timeline(title: str, run: FinishedRun, at_ns: int, lanes: Iterable[Lane]) -> Timeline:
    """Returns a timeline of the lanes from the load's start to the run's last step, with `at_ns` as now."""
    last_ns = max([find_last_end_ns(run), *(fault.end_ns for fault in run.faults)])
    now = make_span(0, min(at_ns, last_ns)).end
    return Timeline(title=title, seconds=math.ceil(last_ns / NS_PER_S), now=now, lanes=tuple(lanes))
