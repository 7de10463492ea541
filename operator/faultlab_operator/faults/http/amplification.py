"""Decides `amplification`: how many more calls than usual reach a pod for each request of the load. Pure.

Calls and requests are counted between the relay's readings within each period, so the figures can differ a
little from the totals.
"""

from collections.abc import Iterator
from contextlib import suppress
from math import sqrt
from typing import Final, Literal, NamedTuple

from faultlab.contract.http_calls import CallsRecord
from faultlab.contract.run import CheckRecord
from faultlab.contract.summary import Damage, Figure
from faultlab.history.table import select_started_between
from faultlab.text import format_count
from faultlab_operator.common.times import parse_wall_ns
from faultlab_operator.faults.verdict_hooks import Comparison, JudgedRun, NamedPeriod
from faultlab_operator.runs.scenario_spec import ExpectEntry
from faultlab_operator.systems.checks import Check

MIN_SAMPLE: Final = 20
"""The number of calls and of requests that their ratio needs."""
EDGE_CALLS: Final = 2
"""A request that begins just before a period may make its call inside it."""
MIN_DEVIATIONS: Final = 3
"""If only some requests make a call, a Fail must exceed the bound by this many standard deviations."""


class CallCounts(NamedTuple):
    """The calls that reached the pods, and the load's requests in the same time."""

    calls: int
    requests: int
    period: NamedPeriod
    length_ns: int
    """The time that the readings cover."""

    @property
    def ratio(self) -> float:
        """The number of calls for each request of the load."""
        return self.calls / self.requests


class _Finding(NamedTuple):
    result: Literal["pass", "fail", "unknown"]
    message: str
    factor: float = 0.0
    requests: int = 0
    start_ns: int = 0


class NotCounted(Exception):
    """The calls were not counted well enough for a comparison. The message is a clause that says why."""


def _check_amplification(entry: ExpectEntry, run: JudgedRun) -> CheckRecord:
    """Checks that the calls per request did not exceed the usual number by more than the entry's factor.

    The worst HTTP fault decides, over the whole period or a single fault. The result is `unknown` if too few
    calls were counted.
    """
    name = AMPLIFICATION.name
    if not run.record.calls:
        reason = "no calls were counted, which takes an HTTP fault in the scenario's own namespace"
        return CheckRecord(name, "unknown", 0, 0.0, f"cannot be measured: {reason}")
    during = run.get_period(entry.during or "fault")
    baseline = run.get_period(entry.relative_to or "before")
    worst = max(
        _iter_findings(entry, run, during, baseline),
        key=lambda finding: (finding.result == "fail", finding.result == "unknown", finding.factor),
    )
    if worst.result == "unknown":
        return CheckRecord(name, "unknown", worst.requests, 0.0, worst.message)
    clause = f"each request caused {worst.factor:.2f} times as many calls as usual {during.phrase}"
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


def _iter_findings(
    entry: ExpectEntry, run: JudgedRun, during: NamedPeriod, baseline: NamedPeriod
) -> Iterator[_Finding]:
    """Yields a finding for each HTTP fault, and for each span of `during` that fails by itself."""
    for calls in run.record.calls:
        try:
            usual = count_baseline_calls(calls, run, baseline)
            yield _compare(entry, calls, count_calls(calls, run, during), usual)
        except NotCounted as error:
            yield _Finding("unknown", f"cannot be measured for {calls.calls}: {error}")
            continue
        # Mild faults must not make up for one that breaks the bound.
        if len(during.spans) > 1:
            for span in during.spans:
                with suppress(NotCounted):
                    observed = count_calls(calls, run, during._replace(spans=[span]))
                    finding = _compare(entry, calls, observed, usual)
                    if finding.result == "fail":
                        yield finding


def count_calls(calls: CallsRecord, run: JudgedRun, period: NamedPeriod) -> CallCounts:
    """Counts calls and requests from the first to the last reading in each span.

    Raises NotCounted if the readings cover less than a third of a span, or some calls bypassed the relay.
    """
    assert run.record.load_started_at is not None, "a run with periods had a load"
    zero_ns = parse_wall_ns(run.record.load_started_at)
    called = requested = length_ns = 0
    for start_ns, end_ns in period.spans:
        inside = [reading for reading in calls.readings if start_ns <= reading.time_ns - zero_ns < end_ns]
        if not inside or inside[-1].time_ns - inside[0].time_ns < (end_ns - start_ns) / 3:
            raise NotCounted("the calls were not counted for long enough")
        first, last = inside[0], inside[-1]
        if last.gaps > first.gaps or calls.lost:
            raise NotCounted("some calls were not counted, because they did not pass through a relay")
        length_ns += last.time_ns - first.time_ns
        called += last.calls - first.calls
        requested += sum(
            1 for _ in select_started_between(run.operations, first.time_ns - zero_ns, last.time_ns - zero_ns)
        )
    return CallCounts(called, requested, period, length_ns)


def count_baseline_calls(calls: CallsRecord, run: JudgedRun, baseline: NamedPeriod) -> CallCounts:
    """Counts the calls and requests of the baseline period. Raises NotCounted if there are too few."""
    usual = count_calls(calls, run, baseline)
    if min(usual.calls, usual.requests) < MIN_SAMPLE:
        raise NotCounted(
            f"there were {format_count(usual.calls, 'call')} for {format_count(usual.requests, 'request')} "
            f"{baseline.phrase}, and {MIN_SAMPLE} of each are needed: use a longer warm-up, "
            "or send more requests that need the target"
        )
    return usual


def _compare(entry: ExpectEntry, calls: CallsRecord, observed: CallCounts, usual: CallCounts) -> _Finding:
    """Returns a finding with the ratio of the observed calls per request to the usual ones: `pass` within the
    entry's limit, `fail` above it, or `unknown` if the excess may be chance.

    Raises NotCounted if too few requests began.
    """
    limit = float(entry.at_most or 0)
    when = observed.period.phrase
    start_ns, _ = observed.period.spans[0]
    # A storm can be evident even if it leaves the users time for only a few requests.
    requests = max(observed.requests, MIN_SAMPLE)
    excess = observed.calls - limit * usual.ratio * requests
    variance = max(0.0, usual.ratio * (1 - usual.ratio)) * requests * (1 + requests / usual.requests)
    is_evident = excess > limit * (EDGE_CALLS + MIN_DEVIATIONS * sqrt(variance))
    if not observed.requests or (observed.requests < MIN_SAMPLE and not is_evident):
        raise NotCounted(
            f"only {format_count(observed.requests, 'request')} began {when}, and {MIN_SAMPLE} are needed"
        )
    factor = observed.ratio / usual.ratio
    message = (
        f"{factor:.2f} times as many calls as usual ({calls.calls}): "
        f"{format_count(observed.calls, 'call')} for "
        f"{format_count(observed.requests, 'request')} {when}, and {usual.calls:,} for {usual.requests:,} "
        f"{usual.period.phrase}; at most {entry.at_most} expected"
    )
    if factor > limit and not is_evident:
        message += "; but with so few calls that may be chance: use a longer run, or more users"
        return _Finding("unknown", message, factor, observed.requests, start_ns)
    return _Finding("pass" if factor <= limit else "fail", message, factor, observed.requests, start_ns)


AMPLIFICATION: Final[Check[Comparison]] = Check(
    name="amplification",
    question="For each request of the load, how many times as many calls as before reached the fault's pods?",
    details="The bound is a factor: 1 means no retries, and less shows a circuit breaker. It needs an "
    "HTTP fault in the timeline, and counts the calls that meet its `match` and `callers`, in all pods that "
    "its target can choose. By default `during` is `fault`, and `relativeTo` is `before`.",
    measures="the number of calls per request, divided by that of the period `relativeTo`",
    held="callers did not multiply their calls",
    violated="callers multiplied their calls",
    anomaly="amplificationTooHigh",
    subject="any",
    rule="Extra calls, from retries or a cache that no longer fills, overload a dependency that is failing.",
    remedy="Retry at one layer only, with a budget and exponential backoff, and serve stale cache entries.",
    severity=10,
    example={"atMost": "1.5"},
    by=Comparison(_check_amplification),
)
