"""The general figures of a summary, and how many faults it counts."""

import json
import re
from collections import Counter
from statistics import median

from . import service
from .availability import calls_during, judge_calls, longest_gap, served
from .data import without_lost
from .files import Call, Run
from .rules import Values, figure, rule, split_names

MS = 10**6


@rule(r"(?:the run's|The run had) <n> faults")
def all_faults(run: Run, _: re.Match[str]) -> Values:
    yield (len(run.faults),)


@rule(r"^The nemesis drew <n> faults?: (.*)\.$")
def nemesis(run: Run, match: re.Match[str]) -> Values:
    """Recounts the nemesis' faults, which it draws once the timeline's faults are over."""
    record = json.loads((run.directory / "run.json").read_text())
    scripted = (entry["fault"]["spec"].get("repeat") or {} for entry in record["spec"].get("timeline") or ())
    rounds = sum(repeat.get("times", 1) for repeat in scripted)
    drawn = [fault for fault in record["faults"] if int(fault["name"].rpartition("-")[2]) > rounds]
    kinds = Counter(fault.get("action") or fault["kind"].lower() for fault in drawn)
    stated = {}
    for phrase in split_names(match[2]):
        count, *words = phrase.split()
        stated["".join(words).removesuffix("s")] = int(count)
    yield len(drawn), match[2] if stated == kinds else kinds


SETTING = r"[\w.]+=(?:\[.*?\]|\{.*?\}|\S+?)"


@rule(rf"(?:Prevented by |^Setting )({SETTING}(?:, {SETTING})*)(?::| prevented) ")
def settings(run: Run, _: re.Match[str]) -> Values:
    expect = json.loads((run.directory / "run.json").read_text())["spec"]["expect"]
    return [(entry["preventedBy"],) for entry in expect if "preventedBy" in entry]


def _during(run: Run) -> list[Call]:
    if not run.faults:
        return run.calls
    return list({call: None for fault in run.faults for call in calls_during(run, fault)})


def _list_failures(run: Run) -> list[bool]:
    if not run.faults:
        return [not served(call) for call in run.calls]
    judged: dict[Call, bool] = {}
    for fault in run.faults:
        judged |= judge_calls(run, fault)
    return list(judged.values())


@figure("operationsServed")
def operations_served(run: Run) -> float:
    return _list_failures(run).count(False)


@figure("operationsRefused")
def operations_refused(run: Run) -> float:
    return _list_failures(run).count(True)


@figure("medianRead")
def median_read(run: Run) -> float:
    return median(c.end - c.start for c in _during(run) if c.outcome == "ok" and not c.is_write) / MS


@figure("medianWrite")
def median_write(run: Run) -> float:
    return median(c.end - c.start for c in _during(run) if c.outcome == "ok" and c.is_write) / MS


@figure("longestOutage")
def longest_outage(run: Run) -> float:
    calls = without_lost(run)
    gaps = [longest_gap(calls, fault.start, fault.end) for fault in run.faults]
    return max(end - start for start, end in gaps) / MS


@figure("requests")
def requests(run: Run) -> float:
    return sum(request.served or bool(request.failure) for request in service.main_period(run))


@figure("requestsFailed")
def requests_failed(run: Run) -> float:
    return sum(bool(request.failure) for request in service.main_period(run))


@figure("requestsP99")
def requests_p99(run: Run) -> float:
    return service.p99_ns(service.main_period(run)) / MS


@figure("failover")
def failover(run: Run) -> float:
    """The longest, over the faults, from the old leader's last successful write to a later one's first."""
    writes = sorted((c for c in run.calls if c.is_write and c.outcome == "ok"), key=lambda call: call.end)
    has_terms = any("term" in (write.completion or {}) for write in writes)
    lengths = [(_by_term if has_terms else _by_member)(writes, fault.start) for fault in run.faults]
    return max(length_ns for length_ns in lengths if length_ns is not None) / MS


def _by_term(writes: list[Call], start: int) -> int | None:
    ends = [(call.completion["term"], call.end) for call in writes if "term" in (call.completion or {})]
    old = max(term for term, end in ends if end < start)
    first = min((end for term, end in ends if term > old), default=None)
    return None if first is None else first - max(end for term, end in ends if term == old)


def _by_member(writes: list[Call], start: int) -> int | None:
    last = [write for write in writes if write.end < start][-1]
    first = next((write.end for write in writes if write.end >= start and write.member != last.member), None)
    if first is None:
        return None
    very_last = max(write.end for write in writes if write.member == last.member)
    return first - (very_last if very_last < first else last.end)
