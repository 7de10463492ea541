"""Checks expectations such as `{check: throughput, during: timeline.0, atMost: "200"}`. Pure."""

from collections.abc import Iterator, Sequence
from typing import Final

from msgspec.structs import replace

from faultlab.contract.run import CheckRecord
from faultlab_operator.common.formatting import seconds
from faultlab_operator.common.times import NS_PER_MS, NS_PER_S
from faultlab_operator.judge.availability import Window
from faultlab_operator.judge.figures.catalog import FIGURES, Period, Unmeasurable
from faultlab_operator.judge.figures.stated import Stated, fault_suffix
from faultlab_operator.judge.loaded_run import RecordedRun
from faultlab_operator.judge.starvation import Starvation
from faultlab_operator.judge.steady.catalog import PERIODS
from faultlab_operator.judge.windows import history_ns, load_changes
from faultlab_operator.runs.record import RunRecord
from faultlab_operator.runs.scenario_spec import ExpectEntry
from faultlab_operator.systems.contract import ReportSection, Sentence

MARGIN_NS: Final = 500 * NS_PER_MS
"""Left out at both ends of a period: injecting, healing and polling a member all take time."""
_TIMED: Final = ("throughput", "latencyMs", "followerLag")
_PHASES: Final = {"warmUp": "WarmUp", "settle": "Settle"}


class FigureChecks:
    """Measures the figures that a run's expectations ask for."""

    def __init__(self, run: RecordedRun, starvation: Starvation) -> None:
        self._run, self._starvation = run, starvation
        self._sentences: list[Sentence] = []

    def check(self, entry: ExpectEntry) -> CheckRecord:
        figure, during, baseline = entry.check or "", entry.during or "", entry.relative_to
        name = f"{figure} during {during}"
        try:
            divisor = self._measure(figure, baseline)[0] if baseline else 1
            value, text = self._measure(figure, during)
        except Unmeasurable as error:
            return CheckRecord(name, "unknown", 0, 0.0, f"cannot be stated: {error}")
        if not divisor:
            return CheckRecord(name, "unknown", 0, 0.0, f"cannot be stated: it was 0 during {baseline}")
        stated = Stated(self._run.record, figure, during, value)
        value /= divisor
        ratio = f", {value:.2f} times the figure during {baseline}" if baseline else ""
        holds = float(entry.at_least or 0) <= value <= float(entry.at_most or "inf")
        message = f"{text}{ratio}; {describe_bounds(entry)} expected"
        record = CheckRecord(name, "pass" if holds else "fail", 0, 0.0, message)
        for period in entry.periods if not holds and figure in _TIMED else ():
            windows = [Window(*_limits(self._run, period))]
            if value and self._starvation.disturbs(windows):
                return self._starvation.excuse(record, windows, f"during {period}")
        record = stated.added_to(record, _limits(self._run, during)[:1])
        if not baseline:
            return record
        compared = stated._replace(period=baseline, value=divisor)
        return replace(record, figures=(*compared.figures, *record.figures))

    def account(self) -> ReportSection:
        """Returns a sentence for each figure checked so far. The first two make the headline."""
        sentences = tuple(dict.fromkeys(self._sentences))
        return ReportSection(timed=sentences, headline=tuple(each.text for each in sorted(sentences[:2])))

    def _measure(self, figure: str, during: str) -> tuple[float, str]:
        start_ns, end_ns = _limits(self._run, during)
        value, text = FIGURES[figure].by.take(
            Period(start_ns, end_ns, self._run.operations, self._run.events)
        )
        self._sentences.append(Sentence(end_ns, f"From {seconds(start_ns)} to {seconds(end_ns)}, {text}."))
        return value, text


def describe_bounds(entry: ExpectEntry) -> str:
    """`at least 100 and at most 200`."""
    bounds = {"at least": entry.at_least, "at most": entry.at_most}
    return " and ".join(f"{words} {bound}" for words, bound in bounds.items() if bound)


def period_errors(expect: Sequence[ExpectEntry], faults: int) -> Iterator[str]:
    """Yields a message for each period that a scenario with so many faults in its timeline lacks."""
    known = [*PERIODS, *_PHASES, *(f"timeline.{index}" for index in range(faults))]
    for index, entry in enumerate(expect):
        for period in entry.periods:
            if period not in known:
                yield f"expect[{index}]: there is no period {period}: write one of {', '.join(known)}"


def _limits(run: RecordedRun, during: str) -> tuple[int, int]:
    """Rounded to tenths of a second, so that the story gives the exact period."""
    record = run.record
    start, end = _wall_times(record, during)
    if (
        start is None
        or end is None
        or not (run.operations and record.load_started_at and record.history_complete)
    ):
        raise Unmeasurable(f"the history does not cover {during}")
    start_ns, end_ns = max(history_ns(record, start), run.operations[0].start), history_ns(record, end)
    onsets = (history_ns(record, fault.onset) for fault in record.faults if fault.onset)
    stops = (change.time_ns for change in load_changes(run.history) if change.what == "ended")
    end_ns = min([end_ns, *stops, *(onset for onset in onsets if onset > start_ns + MARGIN_NS)])
    start_ns, end_ns = round(start_ns + MARGIN_NS, -8), round(end_ns - MARGIN_NS, -8)
    if end_ns - start_ns < NS_PER_S:
        raise Unmeasurable(f"{during} was too short to measure: let it last 3s or more")
    return start_ns, end_ns


def _wall_times(record: RunRecord, during: str) -> tuple[str | None, str | None]:
    if during in _PHASES:
        phases = ((each.started_at, each.ended_at) for each in record.phases if each.name == _PHASES[during])
        return next(phases, (None, None))
    suffix = fault_suffix(during)
    faults = ((each.observed_at, each.healed_at) for each in record.faults if each.name.endswith(suffix))
    return next(faults, (None, None))
