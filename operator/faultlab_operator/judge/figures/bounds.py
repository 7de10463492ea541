"""Checks expectations such as `{check: throughput, during: timeline.0, atMost: "200"}`. Pure."""

from collections.abc import Iterator, Sequence
from typing import Final

from msgspec.structs import replace

from faultlab.contract.run import CheckRecord
from faultlab_operator.common.formatting import format_history_time
from faultlab_operator.common.times import NS_PER_MS, NS_PER_S
from faultlab_operator.judge.availability import Window
from faultlab_operator.judge.checks.outcomes import make_unknown
from faultlab_operator.judge.figures.catalog import FIGURES, Period, Unmeasurable
from faultlab_operator.judge.figures.values import FigureValue, get_fault_suffix
from faultlab_operator.judge.loaded_run import RecordedRun
from faultlab_operator.judge.phases import get_phase_window
from faultlab_operator.judge.starvation import Starvation
from faultlab_operator.judge.steady.catalog import PERIODS
from faultlab_operator.judge.windows import read_load_changes, to_history_ns
from faultlab_operator.runs.record import RunRecord
from faultlab_operator.runs.scenario_spec import ExpectEntry
from faultlab_operator.systems.contract import ReportSection, Sentence

MARGIN_NS: Final = 500 * NS_PER_MS
"""The time left out at both ends of a period, since injecting, healing and polling all take time."""
_PHASES: Final = {"warmUp": "WarmUp", "settle": "Settle"}


class FigureChecks:
    """Measures the figures that a run's expectations ask for."""

    def __init__(self, run: RecordedRun, starvation: Starvation) -> None:
        self._run = run
        self._starvation = starvation
        self._sentences: list[Sentence] = []

    def check(self, entry: ExpectEntry) -> CheckRecord:
        """Checks a figure of one period against the entry's bounds, or its ratio to that of `relativeTo`.

        The result is `unknown` if the figure cannot be measured, or if a busy machine may explain a
        violation.
        """
        figure = entry.check or ""
        during = entry.during or ""
        baseline = entry.relative_to
        name = f"{figure} during {during}"
        try:
            divisor = self._measure(figure, baseline)[0] if baseline else 1
            value, text = self._measure(figure, during)
        except Unmeasurable as error:
            return make_unknown(name, f"cannot be measured: {error}")
        if not divisor:
            return make_unknown(name, f"cannot be measured: it was 0 during {baseline}")
        figure_value = FigureValue(self._run.record, figure, during, value)
        value /= divisor
        ratio = f", {value:.2f} times the figure during {baseline}" if baseline else ""
        is_within_bounds = float(entry.at_least or 0) <= value <= float(entry.at_most or "inf")
        message = f"{text}{ratio}; {describe_bounds(entry)} expected"
        record = CheckRecord(name, "pass" if is_within_bounds else "fail", 0, 0.0, message)
        if not is_within_bounds and FIGURES[figure].by.is_timed:
            for period in entry.periods:
                windows = [Window(*find_period_limits(self._run, period))]
                if value and self._starvation.disturbs(windows):
                    return self._starvation.excuse(record, windows, f"during {period}")
        record = figure_value.add_to_record(record, find_period_limits(self._run, during)[:1])
        if not baseline:
            return record
        compared = figure_value._replace(period=baseline, value=divisor)
        return replace(record, figures=(*compared.figures, *record.figures))

    def build_section(self) -> ReportSection:
        """Returns a report section with a sentence for each figure so far. The first two are its headline."""
        sentences = tuple(dict.fromkeys(self._sentences))
        return ReportSection(
            timed=sentences, headline=tuple(sentence.text for sentence in sorted(sentences[:2]))
        )

    def _measure(self, figure: str, during: str) -> tuple[float, str]:
        """Returns a figure's value and description for a period, and keeps a sentence about it."""
        start_ns, end_ns = find_period_limits(self._run, during)
        value, text = FIGURES[figure].by.take(
            Period(start_ns, end_ns, self._run.operations, self._run.events)
        )
        self._sentences.append(
            Sentence(
                end_ns, f"From {format_history_time(start_ns)} to {format_history_time(end_ns)}, {text}."
            )
        )
        return value, text


def describe_bounds(entry: ExpectEntry) -> str:
    """Returns an entry's bounds as text, such as `at least 100 and at most 200`."""
    bounds = {"at least": entry.at_least, "at most": entry.at_most}
    return " and ".join(f"{prefix} {bound}" for prefix, bound in bounds.items() if bound)


def find_period_errors(
    expect: Sequence[ExpectEntry], fault_count: int, phases: Sequence[str] = ()
) -> Iterator[str]:
    """Yields a message for each period in `expect` that a run with so many faults and these phases lacks."""
    known = [*PERIODS, *_PHASES, *(f"timeline.{index}" for index in range(fault_count)), *phases]
    for index, entry in enumerate(expect):
        for period in entry.periods:
            if period not in known:
                yield f"expect[{index}]: there is no period {period}: write one of {', '.join(known)}"


def find_period_limits(run: RecordedRun, during: str) -> tuple[int, int]:
    """Returns the (start, end) of the named period on the history's clock. Raises Unmeasurable.

    Both are rounded to tenths of a second, so that the story gives the exact period.
    """
    is_phase = during in run.record.scenario_spec.phase_names
    window = get_phase_window(run, during) if is_phase else _find_window(run, during)
    start_ns, end_ns = round(window.start_ns + MARGIN_NS, -8), round(window.end_ns - MARGIN_NS, -8)
    if end_ns - start_ns < NS_PER_S:
        raise Unmeasurable(f"{during} was too short to measure: let it last 3s or more")
    return start_ns, end_ns


def _find_window(run: RecordedRun, during: str) -> Window:
    """Returns the warm-up, the settling or a fault, up to the next fault. Raises Unmeasurable."""
    record = run.record
    start, end = _find_wall_times(record, during)
    if (
        start is None
        or end is None
        or not (run.operations and record.load_started_at and record.history_complete)
    ):
        raise Unmeasurable(f"the history does not cover {during}")
    start_ns, end_ns = max(to_history_ns(record, start), run.operations[0].start), to_history_ns(record, end)
    onsets = (to_history_ns(record, fault.onset) for fault in record.faults if fault.onset)
    stops = (change.time_ns for change in read_load_changes(run.history) if change.what == "ended")
    end_ns = min([end_ns, *stops, *(onset for onset in onsets if onset > start_ns + MARGIN_NS)])
    return Window(start_ns, end_ns)


def _find_wall_times(record: RunRecord, during: str) -> tuple[str | None, str | None]:
    """Returns when the phase or fault that `during` names began and ended; None for an unknown time."""
    if during in _PHASES:
        phases = (
            (phase.started_at, phase.ended_at) for phase in record.phases if phase.name == _PHASES[during]
        )
        return next(phases, (None, None))
    suffix = get_fault_suffix(during)
    faults = ((fault.observed_at, fault.healed_at) for fault in record.faults if fault.name.endswith(suffix))
    return next(faults, (None, None))
