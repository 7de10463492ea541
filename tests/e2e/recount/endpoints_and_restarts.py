"""The ready endpoints of the load's Service, and the containers that restarted."""

import re
from collections.abc import Iterator
from datetime import UTC, datetime, timedelta
from itertools import pairwise

from . import bounds, service
from .files import Json, Run
from .rules import Values, format_duration, rule


def _on_the_clock(run: Run, wall_ns: int) -> int:
    since_1970 = datetime.fromisoformat(run.record["loadStartedAt"]) - datetime.fromtimestamp(0, UTC)
    return wall_ns - since_1970 // timedelta(microseconds=1) * 1000


def _periods(run: Run, check: str) -> Iterator[list[bounds.Window]]:
    """The windows of each expectation with this check."""
    for entry in run.record["spec"]["expect"]:
        if entry.get("check") == check and "during" in entry:
            yield bounds._period(run, entry["during"]).windows
        elif entry.get("check") == check:
            yield [(bounds._period(run, "before").windows[0][0], service.load_end(run))]


def _fewest(run: Run) -> Iterator[tuple[int, int]]:
    """Yields, for each expectation, the fewest ready endpoints and for how long there were so few."""
    for windows in _periods(run, "readyEndpoints"):
        spent: dict[int, int] = {}
        for change, following in pairwise(run.record["endpoints"]["changes"]):
            since, until = (_on_the_clock(run, boundary["timeNs"]) for boundary in (change, following))
            shared = sum(max(0, min(until, end) - max(since, start)) for start, end in windows)
            if shared and change["ready"] is not None:
                spent[change["ready"]] = spent.get(change["ready"], 0) + shared
        yield from sorted(spent.items())[:1]


@rule(r"had at least <n> ready endpoints?")
def enough_endpoints(run: Run, _: re.Match[str]) -> Values:
    return [(fewest,) for fewest, _ in _fewest(run)]


@rule(r"had (?:only <n>|no) ready endpoints? for <time>")
def too_few_endpoints(run: Run, _: re.Match[str]) -> Values:
    return [(fewest or None, format_duration(lasted)) for fewest, lasted in _fewest(run)]


def _is_held_by_a_kill(run: Run, restart: Json) -> bool:
    time = _on_the_clock(run, restart["timeNs"])
    was_stopped = restart["exitCode"] in (0, 137, 143) and restart["reason"] != "OOMKilled"
    aftermath = 10**10 if was_stopped else 0
    during = {fault.event["subject"] for fault in run.faults if fault.start <= time < fault.end + aftermath}
    return any(
        restart["pod"] in fault["pods"]
        and fault["containers"].get(restart["pod"]) in (None, restart["container"])
        for fault in run.record["faults"]
        if fault["name"] in during and fault["action"] == "kill" and fault["keptDown"]
    )


@rule(r"containers restarted (once|[\d,]+ times)")
def restarts(run: Run, _: re.Match[str]) -> Values:
    counted = [
        restart for restart in run.record["restarts"]["restarts"] if not _is_held_by_a_kill(run, restart)
    ]
    times = [_on_the_clock(run, restart["timeNs"]) for restart in counted]
    for windows in _periods(run, "restarts"):
        count = sum(start <= time < end for time in times for start, end in windows)
        yield ("once" if count == 1 else f"{count:,} times",)
