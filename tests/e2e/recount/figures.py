"""The figures of a period: throughput, latency, errors, and what the members' samples give."""

import re

from .availability import served
from .files import Call, Json, Run
from .rules import Values, rule

PERIOD = "^From <time> to <time>, "


def _period(match: re.Match[str]) -> range:
    start, end = (round(float(text.removesuffix(" s")) * 10) * 10**8 for text in match.group(1, 2))
    return range(start, end)


def _calls(run: Run, match: re.Match[str]) -> list[Call]:
    period = _period(match)
    return [call for call in run.calls if call.start in period]


def _samples(run: Run, match: re.Match[str], field: str) -> list[Json]:
    events = [event for event in run.of_type("StatusSampled") if event["timeNs"] in _period(match)]
    return [sample for event in events if field in (sample := event | event["facts"]["counters"])]


def _of_last_leader(run: Run, match: re.Match[str], field: str) -> list[int]:
    samples = _samples(run, match, field)
    last_term = max((sample["term"] for sample in samples), default=None)
    return [sample[field] for sample in samples if sample["term"] == last_term]


@rule(PERIOD)
def undisturbed(run: Run, match: re.Match[str]) -> Values:
    """No fault begins within a period."""
    if not any(fault.start in _period(match) for fault in run.faults):
        yield match.groups()


@rule(PERIOD + "clients completed <n> operations/s")
def throughput(run: Run, match: re.Match[str]) -> Values:
    period = _period(match)
    count = sum(served(call) and call.end in period for call in _calls(run, match))
    yield *match.group(1, 2), round(count * 10**9 / len(period))


@rule(PERIOD + "the median latency was <n> ms")
def latency(run: Run, match: re.Match[str]) -> Values:
    calls = filter(served, _calls(run, match))
    times = sorted(call.end - min(call.start, call.invoke.get("intended", call.start)) for call in calls)
    yield *match.group(1, 2), f"{times[(len(times) - 1) // 2] / 10**6:,.1f}"


@rule(PERIOD + "clients got an error or no reply for <n> of <n> operation")
def errors(run: Run, match: re.Match[str]) -> Values:
    calls = _calls(run, match)
    yield *match.group(1, 2), sum(not served(call) for call in calls), len(calls)


@rule(PERIOD + ".*(lag|voters).* went from <n> to <n>")
def changed(run: Run, match: re.Match[str]) -> Values:
    values = _of_last_leader(run, match, match[3])
    yield *match.group(1, 2, 3), values[0], values[-1]


@rule(PERIOD + "the number of voters stayed at <n>")
def unchanged(run: Run, match: re.Match[str]) -> Values:
    yield *match.group(1, 2), *set(_of_last_leader(run, match, "voters"))


@rule(PERIOD + r"<n> members? \w+ <n> (?:bytes|ms of CPU) per write")
def cost(run: Run, match: re.Match[str]) -> Values:
    field, digits = ("cpuMs", 2) if "CPU" in match[0] else ("peerBytes", 0)
    samples = _samples(run, match, field)
    first = {sample["subject"]: sample for sample in reversed(samples)}
    last = {sample["subject"]: sample for sample in samples}
    total = sum(
        (last[name][field] - first[name][field]) / (last[name]["applied"] - first[name]["applied"])
        for name in last
    )
    yield *match.group(1, 2), len(last), f"{total:,.{digits}f}"
