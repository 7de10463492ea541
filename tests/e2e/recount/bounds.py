"""The values of bounded figures, such as the error rate during a fault, in clauses and as figures."""

import json
import math
import re
from collections import defaultdict
from collections.abc import Iterator
from copy import copy
from functools import partial
from typing import NamedTuple

from . import service
from .files import Call, Json, Run
from .rules import Values, figure, format_duration, format_time, rule

SECOND, TENTH, MS = 10**9, 10**8, 10**6
OF_STEADY_STATE = ("before", "fault", "change", "after")
WHEN = (
    r" (?:(?:before|during|after) the faults?"
    r"|during (?:the \w+ fault|a later fault|one of the faults|the warm-up|the change)"
    r"|in the end|under load|during [a-z][\w-]*)(?: at (.+?)(?=, but |[;.]$|[;.] |, | and |$))?"
)
Window = tuple[int, int]


def _spec(run: Run) -> Json:
    spec: Json = json.loads((run.directory / "run.json").read_text())["spec"]
    return spec


def _check(entry: Json) -> str:
    return str(entry.get("check") or re.sub("Too(High|Low)$", "", entry["anomaly"]))


def _phase(run: Run, name: str) -> Window:
    changes = run.of_type("PhaseChanged")
    at = next(position for position, event in enumerate(changes) if event["subject"] == name)
    return changes[at]["timeNs"], changes[at + 1]["timeNs"]


def phase_window(run: Run, name: str) -> Window | None:
    """Returns the time from the change of this name to the next later one; None if no change has the name."""
    changes = _spec(run).get("changes", ())
    due = {c.get("name") or f"changes.{i}": service.nanoseconds(c["at"]) for i, c in enumerate(changes)}
    began = {event["subject"]: event["timeNs"] for event in run.of_type("PhaseBegan")}
    if name not in began:
        return None
    return began[name], min([service.load_end(run), *(began[o] for o in began if due[o] > due[name])])


def _of_timeline(run: Run, type_: str, period: str) -> int:
    suffix = f"-fault-{int(period.removeprefix('timeline.')) + 1}"
    return int(next(event["timeNs"] for event in run.of_type(type_) if event["subject"].endswith(suffix)))


def _load_changes(run: Run) -> list[Json]:
    return [line["value"] for line in run.history if (line["process"], line["f"]) == ("nemesis", "load")]


def _of_store(run: Run, check: str, period: str) -> float:
    """Half a second is left out at both ends, which are rounded to tenths."""
    if phase := phase_window(run, period):
        start, end = phase
    elif period in ("warmUp", "settle"):
        start, end = _phase(run, period[0].upper() + period[1:])
    else:
        start, end = _of_timeline(run, "EffectObserved", period), _of_timeline(run, "Healed", period)
    start = max(start, run.calls[0].start)
    stops = (change["timeNs"] for change in _load_changes(run) if change["what"] == "ended")
    onsets = (fault.start for fault in run.faults if fault.start > start + SECOND // 2 and not phase)
    end = min([end, *stops, *onsets])
    within = range(round(start + SECOND // 2, -8), round(end - SECOND // 2, -8))
    calls = [call for call in run.calls if call.start in within]
    served = [call for call in calls if _is_served(call)]
    if check == "throughput":
        return sum(call.end in within for call in served) * SECOND / len(within)
    if check == "errorRate":
        return (len(calls) - len(served)) / len(calls)  # `1 - served / calls` rounds a tie differently.
    if check == "latencyMs":
        return sorted(call.end - service.due(call) for call in served)[(len(served) - 1) // 2] / MS
    return _of_samples(run, check, within)


def _is_served(call: Call) -> bool:
    return call.outcome == "ok" or (call.completion or {}).get("error") == "the value was another"


def _of_samples(run: Run, check: str, within: range) -> float:
    field = {"followerLag": "lag", "bytesPerWrite": "peerBytes", "cpuMsPerWrite": "cpuMs"}.get(check, check)
    events = (event | event["facts"]["counters"] for event in run.of_type("StatusSampled"))
    samples = [event for event in events if event["timeNs"] in within and field in event]
    if not check.endswith("PerWrite"):
        return float(max(reversed(samples), key=lambda sample: sample["term"])[field])
    first = {sample["subject"]: sample for sample in reversed(samples)}
    last = {sample["subject"]: sample for sample in samples}
    return float(
        sum(
            (last[at][field] - first[at][field]) / (last[at]["applied"] - first[at]["applied"]) for at in last
        )
    )


class Period(NamedTuple):
    windows: list[Window]
    cutoff: int
    is_fault: bool = False


def _next_tenth(time_ns: int) -> int:
    return -(-time_ns // TENTH) * TENTH


def _period(run: Run, name: str) -> Period:
    end = service.load_end(run)
    if phase := phase_window(run, name):
        return Period([(_next_tenth(phase[0]), phase[1])], phase[1])
    if name in ("before", "warmUp"):
        onset = service.first_disturbance(run)
        lowered = (c["timeNs"] for c in _load_changes(run) if c.get("by") == "lab" and c["timeNs"] < onset)
        start = _next_tenth(max([service.start_up_end(run), *(time + SECOND for time in lowered)]))
        return Period([(start, min(onset, _phase(run, "Fault")[0]) if name == "warmUp" else onset)], onset)
    if name in ("after", "settle"):
        ends = [fault.end for fault in run.faults]
        ends += [end if rollout.end is None else rollout.end for rollout in run.rollouts]
        healed = max(ends) if ends else _phase(run, "Settle")[0]
        bounds = [
            expectation["atMost"]
            for expectation in _spec(run)["expect"]
            if _check(expectation) in ("recovered", "notRecovered")
        ]
        allowed = max(map(service.nanoseconds, bounds), default=0) if name == "after" else 0
        if _spec(run).get("endWhenRecovered"):
            allowed = max(0, min(allowed, end - healed - 3 * SECOND))
        return Period([(_next_tenth(healed + allowed), end)], end)
    if name not in ("fault", "change"):
        start = _of_timeline(run, "Injected", name)
        later = (fault.start for fault in run.faults if fault.start > start + SECOND // 2)
        return Period([(start, min([end, _of_timeline(run, "Healed", name), *later]))], end, is_fault=True)
    spans = [(fault.start, fault.end) for fault in run.faults]
    if name == "change":
        spans = [service.rollout_window(run, rollout) for rollout in run.rollouts]
    windows: list[Window] = []
    for began, ended in (span for span in spans if span[0] < end):
        start, until = windows.pop() if windows and began <= windows[-1][1] else (began, 0)
        windows.append((start, max(until, min(ended, end))))
    return Period(windows, end, is_fault=True)


def _as_requests(run: Run) -> Run:
    """Returns the run with a store's operations as requests, with the responses that a service would have
    given.
    """
    translated = copy(run)
    translated.calls = [copy(call) for call in run.calls]
    for call in translated.calls:
        if call.completion:
            error = "timeout" if call.outcome == "info" else "rejected"
            outcome = {"type": "ok"} if _is_served(call) else {"error": error}
            call.completion = {**call.completion, "value": None, **outcome}
    return translated


def _of_requests(run: Run, check: str, period: Period, endpoint: str = "") -> float | None:
    is_service = run.calls[0].invoke["f"] == "request"
    source = run if is_service else _as_requests(run)
    by_call: dict[Call, service.ObservedRequest] = {}
    for window in period.windows:
        found = service.requests_in(source, *window, period.cutoff, is_fault=period.is_fault)
        if period.is_fault and check != "throughput":
            found = service.drop_unconfirmed(run, found, window[0])
        for request in found:
            if not endpoint or endpoint in (key := request.call.invoke["key"], key.partition(" ")[2]):
                by_call[request.call] = request
    requests = by_call.values()
    counted = [request for request in requests if request.served or request.failure]
    if check == "throughput":
        served = 0
        for request in counted:
            if request.served and any(start <= request.end < end for start, end in period.windows):
                served += 1
        return served * SECOND / sum(end - start for start, end in period.windows)
    if not counted:
        return None
    if check == "errorRate":
        return sum(bool(request.failure) for request in counted) / len(counted)
    if check == "availability":
        return _availability(run, counted, period.windows)
    timed = (
        request
        for request in requests
        if request.timed and (is_service or request.served or _hung(run, request))
    )
    times = sorted(request.end - service.due(request.call) for request in timed)
    return times[math.ceil(len(times) * (99 if check == "p99" else 50) / 100) - 1] / MS if times else None


def _hung(run: Run, request: service.ObservedRequest) -> bool:
    answer = request.call.completion
    if answer is None or answer["time"] > request.end or answer.get("error", "").startswith("timeout"):
        return True
    return request.end - service.due(request.call) > service.timeout_of(run, request.call)


def _availability(run: Run, requests: list[service.ObservedRequest], windows: list[Window]) -> float:
    """The mean over the seconds. A request that hangs fails in every second that it lasts."""
    seconds = [(at, min(at + SECOND, end)) for start, end in windows for at in range(start, end, SECOND)]
    outcomes: dict[Window, list[bool]] = defaultdict(list)
    for request in requests:
        first, *later = (second for second in seconds if second[1] > request.call.start)
        hung = bool(request.failure) and _hung(run, request)
        for second in (first, *(other for other in later if hung and other[0] < request.end)):
            outcomes[second].append(request.served)
    weighted = sum((end - start) * sum(own) / len(own) for (start, end), own in outcomes.items())
    return weighted / sum(end - start for start, end in outcomes)


def _is_of_store(run: Run, entry: Json) -> bool:
    periods = {entry.get("during"), entry.get("relativeTo")}
    is_steady = "anomaly" in entry or _check(entry) in ("p99", "availability") or periods & {*OF_STEADY_STATE}
    return _check(entry) not in STEADY or not (is_steady or run.calls[0].invoke["f"] == "request")


def _value(check: str, run: Run, period: str) -> float | None:
    entries = (expectation for expectation in _spec(run)["expect"] if _check(expectation) == check)
    entry = next(
        (
            expectation
            for expectation in entries
            if period in (expectation["during"], expectation.get("relativeTo"))
        ),
        None,
    )
    if entry is not None and _is_of_store(run, entry):
        return _of_store(run, check, period)
    return _of_requests(run, check, _period(run, period))


def _values(run: Run, check: str, clause: str) -> Iterator[tuple[float | None, str | None]]:
    """Yields the value and the endpoint of each expectation on this figure whose period fits the clause."""
    for entry in (entry for entry in _spec(run)["expect"] if _check(entry) == check):
        endpoint, during = (
            entry.get("endpoint"),
            "before" if " before the fault" in clause else entry["during"],
        )
        if _is_of_store(run, entry):
            yield _of_store(run, check, entry["during"]), None
            continue
        period = _period(run, during)
        is_part = "one of the faults" in clause
        for windows in ([window] for window in period.windows) if is_part else [period.windows]:
            yield _of_requests(run, check, period._replace(windows=windows), endpoint or ""), endpoint


def percent(share: float) -> str:
    return f"{min(max(share, 0.001), 0.999) if 0 < share < 1 else share:.1%}".replace(".0%", "%")


def _time(ms: float) -> str:
    if round(ms) >= 1000:
        return f"{ms / 1000:,.1f} s"
    return f"{ms:.1f} ms" if 0 < ms < 9.95 else f"{ms:.0f} ms"


def _rate(per_second: float) -> str:
    return f"{per_second:.1f}" if 0 < per_second < 99.95 else f"{per_second:,.0f}"


def _size(count: float) -> str:
    if round(count) < 1024:
        return f"{count:,.0f} B"
    return f"{count / 1024:.1f} KiB" if count / 1024 < 9.95 else f"{count / 1024:,.0f} KiB"


PERCENT = r"(?<![\d.])([\d.]+%)"
STEADY = {
    "errorRate": (PERCENT + " of (?:requests|operations) failed", percent),
    "availability": ("availability was " + PERCENT, percent),
    "p99": ("p99 was <time>", _time),
    "latencyMs": ("the median latency was <time>", _time),
    "throughput": ("throughput was <n> (?:requests|operations) a second", _rate),
}
SAMPLED = {
    "followerLag": ("the slowest follower's lag was <n> entries", "{:,.0f}".format),
    "voters": ("the number of voters was <n>", "{:,.0f}".format),
    "bytesPerWrite": (r"a write caused ([\d.,]+ \w+) of traffic", _size),
    "cpuMsPerWrite": ("a write took <time> of CPU time", _time),
}


def _stated(check: str, run: Run, match: re.Match[str]) -> Values:
    as_text = {**STEADY, **SAMPLED}[check][1]
    return [(as_text(value), at) for value, at in _values(run, check, match[0]) if value is not None]


for _name, (_pattern, _) in {**STEADY, **SAMPLED}.items():
    rule(_pattern + WHEN)(partial(_stated, _name))
    figure(f"{_name}.*")(partial(_value, _name))


@rule(r"^At <time> (the phase \S+ began.*|.+ was changed to .+)\.$")
def phase_began(run: Run, _: re.Match[str]) -> Values:
    """The numbers are the scenario's own settings, and must be quoted unchanged."""
    return [(format_time(event["timeNs"]), event["message"]) for event in run.of_type("PhaseBegan")]


@rule(r"the service (?:was back(?: to normal)?|looked normal|had not recovered) <time> after the fault ended")
def recovery(run: Run, match: re.Match[str]) -> Values:
    """The clause does not name the symptom, so low throughput counts too: it ends with a whole second."""
    yield from service.recovery(run if run.calls[0].invoke["f"] == "request" else _as_requests(run), match)
    for fault in run.faults:
        end = min([service.load_end(run), *(other.start for other in run.faults if other.start > fault.end)])
        yield from ((format_duration(ns),) for ns in (*range(0, end - fault.end, SECOND), end - fault.end))
