"""Gaps between writes, failures on each side of a fault, and the load that the machine managed."""

import json
import re
from collections.abc import Iterator
from statistics import median

from . import service
from .data import without_lost
from .faults import periods
from .files import Call, Fault, Run
from .records import confirmed_at, on_history_clock
from .rules import Values, format_duration, format_time, rule, split_names

SECOND = 10**9
UNITS = {"ms": 10**6, "s": SECOND, "m": 60 * SECOND, "h": 3600 * SECOND}
DURATION_PART = r"([\d.]+)(ms|s|m|h)"


def longest_gap(calls: list[Call], start: int, end: int) -> tuple[int, int]:
    """Returns the longest gap between successful writes that overlaps the period from `start` to `end`."""
    writes = [call for call in calls if call.is_write]
    if any("NOTYET" in (write.completion or {}).get("error", "") for write in writes[:100]):
        # The system refused writes on purpose until the fault.
        writes = [write for write in writes if write.outcome == "ok" or write.start >= start] or writes
    longest, previous = (0, 0), writes[0].start
    for now in [*sorted(write.end for write in writes if write.outcome == "ok"), writes[-1].start]:
        if now > start and previous < end and now - previous > longest[1] - longest[0]:
            longest = previous, now
        previous = now
    return longest


@rule(r"(lost writes as failed, no write|(?<!as failed, )[Nn]o write) succeeded for <time>, until <time>")
def outage(run: Run, match: re.Match[str]) -> Values:
    calls = without_lost(run) if "lost" in match[1] else run.calls
    following = [*(fault.start for fault in run.faults[1:]), run.end]
    for period, until in zip(periods(run), following, strict=True):
        for start, end in ((period.start, period.end), (period.end, until)):
            first, last = longest_gap(calls, start, end)
            yield match[1], format_duration(last - first), format_time(last)


@rule(r"kept succeeding: the longest gap between two( that were not lost)? was <time>")
def no_outage(run: Run, match: re.Match[str]) -> Values:
    for period in periods(run):
        first, last = longest_gap(without_lost(run) if match[1] else run.calls, period.start, period.end)
        yield match[1], format_duration(last - first)


@rule(r"<n> of <n> (?:operations? )?sent to <names>")
def side(run: Run, match: re.Match[str]) -> Values:
    members = split_names(match[3])
    for period in periods(run):
        sent = [failed for call, failed in judge_calls(run, period).items() if call.member in members]
        yield sum(sent), len(sent), match[3]


def judge_calls(run: Run, fault: Fault) -> dict[Call, bool]:
    """Returns whether each call during the fault failed.

    If the scenario checks failures during faults, late answers count too, and calls that were under way.
    """
    expect = json.loads((run.directory / "run.json").read_text())["spec"].get("expect") or ()
    names = {
        entry.get("check") or entry["anomaly"]
        for entry in expect
        if "fault" in (entry.get("during"), entry.get("relativeTo"))
    }
    if not any(name.startswith(("errorRate", "availability")) for name in names):
        return {call: not served(call) for call in calls_during(run, fault)}
    cutoff = service.load_end(run)
    judged = {}
    for request in service.requests_in(run, fault.start, min(fault.end, cutoff), cutoff, is_fault=True):
        is_late = request.end - service.due(request.call) > service.timeout_of(run, request.call)
        judged[request.call] = is_late or not served(request.call)
    confirmed = confirmed_at(run, fault)
    return {
        call: failed for call, failed in judged.items() if failed or not fault.start <= call.end < confirmed
    }


def calls_during(run: Run, fault: Fault) -> list[Call]:
    confirmed = confirmed_at(run, fault)
    begun = (call for call in run.calls if fault.start <= call.start < fault.end)
    return [call for call in begun if call.start >= confirmed or not served(call)]


def served(call: Call) -> bool:
    """A cas that finds another value has been served, although the history calls it failed."""
    answer = call.completion or {}
    compared = answer.get("error") == "the value was another"
    return call.outcome == "ok" or (call.outcome == "fail" and call.invoke["f"] == "cas" and compared)


def _due(call: Call) -> int:
    return int(min(call.start, call.invoke.get("intended", call.start)))


def _changes_due(run: Run) -> Iterator[int]:
    """Yields the times at which the scenario was to change its systems."""
    for change in run.record["spec"].get("changes") or ():
        timeline = next(phase for phase in run.record["phases"] if phase["name"] == "Fault")
        delay = sum(float(number) * UNITS[unit] for number, unit in re.findall(DURATION_PART, change["at"]))
        yield on_history_clock(run, timeline["startedAt"]) + round(delay)


def baseline(run: Run) -> tuple[int, int]:
    """The five seconds before the first fault or change, but from a second after the load was lowered."""
    end = run.faults[0].start if run.faults else ([c for c in run.calls if c.is_write] or run.calls)[-1].start
    end = min([end, *_changes_due(run)])
    changes = [line["value"] for line in run.history if (line["process"], line["f"]) == ("nemesis", "load")]
    settled = [change["timeNs"] + SECOND for change in changes if change.get("by") == "lab"]
    start = max(run.calls[0].start, end - 5 * SECOND, *(time for time in settled if time + SECOND <= end))
    return start, end


@rule(r"^(?:The fault|Fault <n>) was extended from (\S+) to (\S+),")
def extended(run: Run, match: re.Match[str]) -> Values:
    injected = [fault for fault in run.record["faults"] if fault["injectedAt"]]
    fault = sorted(injected, key=lambda fault: fault["injectedAt"])[int(match[1] or 1) - 1]
    specs = [entry["fault"]["spec"] for entry in run.record["spec"]["timeline"]]
    specs += [spec for spec in specs if spec.get("repeat") for _ in range(spec["repeat"]["times"] - 1)]
    written = specs[int(fault["name"].rpartition("-")[2]) - 1]["duration"]
    yield match[1], written, fault["spec"]["duration"]


@rule(r"^The scenario lowered the minimum number of operations per fault from <n> to <n>")
def lowered_minimum(run: Run, match: re.Match[str]) -> Values:
    """The default is the system's, which no file has."""
    yield match[1], str(run.record["spec"]["minimumOperationsPerFault"])


@rule(r"^The load was reduced from <n> to <n> operations/s \D+<n> writes/s")
def reduced_load(run: Run, match: re.Match[str]) -> Values:
    """The target rate is a setting, which neither file has."""
    start, end = baseline(run)
    due = [call.is_write for call in run.calls if start <= _due(call) < end]
    seconds = (end - start) / SECOND
    yield match[1], f"{len(due) / seconds:,.0f}", f"{sum(due) / seconds:,.0f}"


@rule(r"^Half of the answers took longer than <n> ms")
def slow(run: Run, _: re.Match[str]) -> Values:
    def is_during_a_fault(call: Call) -> bool:
        return any(fault.start <= _due(call) < fault.end for fault in run.faults)

    calm = [call for call in run.calls if not is_during_a_fault(call)]
    yield (f"{median(call.end - _due(call) for call in calm if call.outcome == 'ok') / 10**6:,.0f}",)
