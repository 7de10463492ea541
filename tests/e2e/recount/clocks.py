"""The orders of events, by comparing the whole vectors of every pair."""

import re
from datetime import datetime, timedelta
from itertools import permutations

from .files import Json, Run
from .rules import Values, format_duration, rule


def _events(run: Run) -> list[Json]:
    return [event for event in run.events if "clocks" in event and event["weight"] != "checkpoint"]


def _ordered(run: Run) -> list[tuple[Json, Json]]:
    """Returns every pair of a cause and one of its effects."""
    pairs: list[tuple[Json, Json]] = []
    for cause, effect in permutations(_events(run), 2):
        cause_vector = cause["clocks"]["vector"]
        if all(count <= effect["clocks"]["vector"].get(host, 0) for host, count in cause_vector.items()):
            pairs.append((cause, effect))
    return pairs


def _gap_ns(cause: Json, effect: Json) -> int:
    first, second = (datetime.fromisoformat(event["clocks"]["wallTime"]) for event in (cause, effect))
    return (first - second) // timedelta(microseconds=1) * 1000


def stamped_too_early(run: Run) -> list[tuple[Json, int]]:
    """Each effect with how much earlier than a cause it is stamped, once for each such cause."""
    return [(effect, gap) for cause, effect in _ordered(run) if (gap := _gap_ns(cause, effect)) > 0]


@rule(r"^Sorted by wall clock, (none|[\d,]+) of the members' <n> events?")
def by_wall_clock(run: Run, _: re.Match[str]) -> Values:
    wrong = {effect["id"] for cause, effect in _ordered(run) if _gap_ns(cause, effect) > 0}
    yield len(wrong) or "none", len(_events(run))


@rule(r'"(.*)" is stamped <time> earlier than "(.*)", which happened before it')
def inversion(run: Run, _: re.Match[str]) -> Values:
    for cause, effect in _ordered(run):
        if _gap_ns(cause, effect) > 0:
            yield effect["message"], format_duration(_gap_ns(cause, effect)), cause["message"]


@rule(r"^Sorted by Lamport time, (none|\d+) of them")
def by_lamport_time(run: Run, _: re.Match[str]) -> Values:
    wrong = {b["id"] for a, b in _ordered(run) if a["clocks"]["lamport"] >= b["clocks"]["lamport"]}
    yield (len(wrong) or "none",)


@rule(r"which events are concurrent: <n> of <n> pairs?")
def concurrent(run: Run, _: re.Match[str]) -> Values:
    pairs = len(_events(run)) * (len(_events(run)) - 1) // 2
    yield pairs - len(_ordered(run)), pairs
