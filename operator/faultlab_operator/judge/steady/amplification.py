"""Decides `amplification`: how many more calls than usual reach a pod for each request of the load. Pure."""

from collections.abc import Iterator, Sequence
from contextlib import suppress
from math import sqrt
from typing import Final, Literal, NamedTuple

from faultlab.contract.http_calls import CallsRecord
from faultlab.contract.run import CheckRecord
from faultlab.contract.summary import Damage, Figure
from faultlab.history.table import select_started_between
from faultlab.text import format_count
from faultlab_operator.common.times import parse_wall_ns
from faultlab_operator.judge.availability import Window
from faultlab_operator.judge.figures.catalog import Unmeasurable
from faultlab_operator.judge.loaded_run import RecordedRun
from faultlab_operator.judge.steady.catalog import AMPLIFICATION, MIN_REQUESTS
from faultlab_operator.judge.steady.periods import Timeline, describe_period
from faultlab_operator.runs.scenario_spec import ExpectEntry

EDGE_CALLS: Final = 2
"""A request that begins just before a period may make its call inside it."""
MIN_DEVIATIONS: Final = 3
"""If only some requests make a call, a Fail must exceed the bound by this many standard deviations."""


class CallCounts(NamedTuple):
    """The calls that reached the pods, and the load's requests in the same time."""

    calls: int
    requests: int

    @property
    def ratio(self) -> float:
        return self.calls / self.requests


class _Finding(NamedTuple):
    result: Literal["pass", "fail", "unknown"]
    message: str
    factor: float = 0.0
    requests: int = 0
    start_ns: int = 0


def check_amplification(entry: ExpectEntry, run: RecordedRun, timeline: Timeline) -> CheckRecord:
    """Checks `amplification`. The worst HTTP fault decides, over the whole period or a single fault."""
    name, during = AMPLIFICATION.name, entry.during or "fault"
    try:
        findings = list(_iter_findings(entry, run, timeline))
    except Unmeasurable as error:
        return CheckRecord(name, "unknown", 0, 0.0, f"cannot be stated: {error}")
    worst = max(
        findings, key=lambda finding: (finding.result == "fail", finding.result == "unknown", finding.factor)
    )
    if worst.result == "pass" and run.record.abort_reason:
        return CheckRecord(name, "unknown", 0, 0.0, f"the run was aborted; until then {worst.message}")
    if worst.result == "unknown":
        return CheckRecord(name, "unknown", worst.requests, 0.0, worst.message)
    clause = f"each request caused {worst.factor:.2f} times as many calls as usual {describe_period(during)}"
    failed = worst.result == "fail"
    return CheckRecord(
        name,
        worst.result,
        worst.requests,
        0.0,
        worst.message,
        damage=Damage(worst.factor, "count", clause, (worst.start_ns,)) if failed else None,
        figures=(Figure(name, "Calls for each request, compared with before", worst.factor),),
        held="" if failed else clause,
    )


def _iter_findings(entry: ExpectEntry, run: RecordedRun, timeline: Timeline) -> Iterator[_Finding]:
    """Yields a finding for each HTTP fault, and for each window that fails by itself. Raises Unmeasurable."""
    if not run.record.calls:
        raise Unmeasurable("no calls were counted, which takes an HTTP fault in the scenario's own namespace")
    windows = timeline.get_period(entry.during or "fault").windows
    baseline = timeline.get_period(entry.relative_to or "before").windows
    for calls in run.record.calls:
        try:
            usual = _count_baseline_calls(
                calls, run, baseline, describe_period(entry.relative_to or "before")
            )
            yield _compare(entry, calls, count_calls(calls, run, windows), usual, windows[0].start_ns)
        except Unmeasurable as error:
            yield _Finding("unknown", f"cannot be stated for {calls.calls}: {error}")
            continue
        # Mild faults must not make up for one that breaks the bound.
        for window in windows if len(windows) > 1 else ():
            with suppress(Unmeasurable):
                finding = _compare(entry, calls, count_calls(calls, run, [window]), usual, window.start_ns)
                if finding.result == "fail":
                    yield finding


def count_calls(calls: CallsRecord, run: RecordedRun, windows: Sequence[Window]) -> CallCounts:
    """Counts calls and requests from the first to the last reading in each window. Raises Unmeasurable."""
    assert run.record.load_started_at is not None, "a run with periods had a load"
    zero_ns = parse_wall_ns(run.record.load_started_at)
    called = requested = 0
    for window in windows:
        inside = [reading for reading in calls.readings if window.contains(reading.time_ns - zero_ns)]
        if not inside or inside[-1].time_ns - inside[0].time_ns < window.length_ns / 3:
            raise Unmeasurable("the calls were not counted for long enough")
        first, last = inside[0], inside[-1]
        if last.gaps > first.gaps or calls.lost:
            raise Unmeasurable("some calls were not counted, because they did not pass through a relay")
        called += last.calls - first.calls
        requested += sum(
            1 for _ in select_started_between(run.operations, first.time_ns - zero_ns, last.time_ns - zero_ns)
        )
    return CallCounts(called, requested)


def _count_baseline_calls(
    calls: CallsRecord, run: RecordedRun, windows: Sequence[Window], when: str
) -> CallCounts:
    usual = count_calls(calls, run, windows)
    if min(usual) < MIN_REQUESTS:
        raise Unmeasurable(
            f"there were {format_count(usual.calls, 'call')} for {format_count(usual.requests, 'request')} "
            f"{when}, and "
            f"{MIN_REQUESTS} of each are needed: use a longer warm-up, "
            f"or send more requests that need the target"
        )
    return usual


def _compare(
    entry: ExpectEntry, calls: CallsRecord, observed: CallCounts, usual: CallCounts, start_ns: int
) -> _Finding:
    """Compares the observed calls per request with the usual ones. Raises Unmeasurable."""
    limit, when = float(entry.at_most or 0), describe_period(entry.during or "fault")
    # A storm can be evident even if it leaves the users time for only a few requests.
    requests = max(observed.requests, MIN_REQUESTS)
    excess = observed.calls - limit * usual.ratio * requests
    variance = max(0.0, usual.ratio * (1 - usual.ratio)) * requests * (1 + requests / usual.requests)
    is_evident = excess > limit * (EDGE_CALLS + MIN_DEVIATIONS * sqrt(variance))
    if not observed.requests or (observed.requests < MIN_REQUESTS and not is_evident):
        raise Unmeasurable(
            f"only {format_count(observed.requests, 'request')} began {when}, and {MIN_REQUESTS} are needed"
        )
    factor = observed.ratio / usual.ratio
    message = (
        f"{factor:.2f} times as many calls as usual ({calls.calls}): "
        f"{format_count(observed.calls, 'call')} for "
        f"{format_count(observed.requests, 'request')} {when}, and {usual.calls:,} for {usual.requests:,} "
        f"{describe_period(entry.relative_to or 'before')}; at most {entry.at_most} expected"
    )
    if factor > limit and not is_evident:
        message += "; but with so few calls that may be chance: use a longer run, or more users"
        return _Finding("unknown", message, factor, observed.requests, start_ns)
    return _Finding("pass" if factor <= limit else "fail", message, factor, observed.requests, start_ns)
