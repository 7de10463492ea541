"""Finds the errors that containers logged more often since the first fault than before it, and ranks them."""

from collections import Counter, defaultdict
from collections.abc import Iterable, Mapping, Sequence
from itertools import pairwise
from typing import Final, NamedTuple

from msgspec.structs import replace

from faultlab_operator.common.times import NS_PER_S
from faultlab_operator.judge.availability import Window
from faultlab_operator.judge.diagnosis.messages import Severity
from faultlab_operator.judge.diagnosis.records import LogRecord, read_records
from faultlab_operator.runs.aftermath import Aftermath
from faultlab_operator.runs.diagnostics import ContainerLog
from faultlab_operator.runs.lead import LoggedError, Timing

MAX_ERRORS: Final = 100
MIN_RISE: Final = 3
"""An error that also occurred before the fault counts once its rate is more than this many times as high."""
MIN_VARIANTS: Final = 10
"""A word that takes this many values in otherwise equal messages is a parameter, such as a user's name."""
MAX_TEMPLATE_WORDS: Final = 20
MAX_BASELINE_NS: Final = 15 * NS_PER_S
"""How much of the load's time before the first fault shows which errors are routine."""
PAUSE_SHARE: Final = 0.7
"""An error has stopped once it pauses for this share of that time.

A periodic error that did not occur in that time has longer pauses, so it never counts as lasting.
"""
LASTING_PAUSES: Final = 3
"""An error is lasting if it has gone on for this many times the length of such a pause."""


class ErrorTimeline(NamedTuple):
    """The wall times that decide whether an error is new, and whether it persists."""

    load_ns: int
    """When the clients began. Errors before that belong to the system's startup."""
    fault_ns: int | None = None
    """When the first fault or change began."""
    harmful_fault_ns: int = 0
    """When the fault began under which requests first failed."""
    settled_ns: int | None = None
    """An error after this time has outlasted the last fault."""

    @property
    def onset_ns(self) -> int:
        """The time from which errors count: the first fault's onset, or else the load's start."""
        return self.load_ns if self.fault_ns is None else self.fault_ns

    @property
    def baseline(self) -> Window:
        """The time under load before the onset."""
        return Window(self.load_ns, self.onset_ns)


def find_new_errors(
    records: Sequence[LogRecord], timeline: ErrorTimeline, targets: set[str]
) -> list[LoggedError]:
    """Returns up to MAX_ERRORS errors whose rate rose at the timeline's onset, the best lead first.

    The best lead has the most occurrences beyond its earlier rate. Each step of severity doubles their
    weight, so that an application's stack trace outranks its proxy's lines about the same requests.
    `targets` are the pods that faults hit, whose ordinary errors are expected and rank lower.
    """
    target_workloads = {_get_workload(record) for record in records if record.log.pod in targets}
    logs = {id(record.log): record.log for record in records}
    cuts = {key: _list_cuts(log) for key, log in logs.items()}
    ranked: list[tuple[tuple[bool, bool, float, int], LoggedError]] = []
    for occurrences in _group_errors(records):
        earlier = [record for record in occurrences if record.time_ns < timeline.onset_ns]
        later = occurrences[len(earlier) :]
        if not later:
            continue
        usual_count = _estimate_usual_count(earlier, later, timeline, cuts)
        if len(later) <= MIN_RISE * usual_count:
            continue
        first = later[0]
        # A database that was killed or cut off is expected to complain.
        is_expected = _get_workload(first) in target_workloads and first.message.severity <= Severity.ERROR
        was_harmless = later[-1].time_ns < timeline.harmful_fault_ns
        rise = (len(later) - usual_count) * 2**first.message.severity
        is_new = not usual_count and not any(cut.overlap_ns(timeline.baseline) for cut in cuts[id(first.log)])
        timing = _classify_timing(later[-1], timeline, is_expected=is_expected)
        error = _summarize(later, _pick_example(earlier, later), timing, is_new=is_new)
        ranked.append(((was_harmless, is_expected, -rise, first.time_ns), error))
    ranked.sort(key=lambda candidate: candidate[0])
    return [error for _, error in ranked[:MAX_ERRORS]]


def _estimate_usual_count(
    earlier: Sequence[LogRecord],
    later: Sequence[LogRecord],
    timeline: ErrorTimeline,
    cuts: Mapping[int, Sequence[Window]],
) -> float:
    """Returns how often an error would have occurred since the onset at its earlier rate.

    `cuts` has the dropped stretches of each log, by the log's `id`.
    """
    if not earlier or _were_startup_errors(earlier, later, timeline):
        return 0.0
    count = sum(record.time_ns >= timeline.load_ns for record in earlier) or len(earlier)
    before_ns = _measure_uncut_ns(timeline.baseline, cuts[id(earlier[-1].log)])
    since_ns = _measure_uncut_ns(Window(timeline.onset_ns, later[-1].time_ns), cuts[id(later[0].log)])
    return count * max(1, since_ns / before_ns)


def _classify_timing(last: LogRecord, timeline: ErrorTimeline, *, is_expected: bool) -> Timing:
    """Returns how an error relates to the faults, given its last occurrence."""
    if timeline.settled_ns is not None and last.time_ns >= timeline.settled_ns:
        return "persists"
    if is_expected:
        return "inTarget"
    return "withLoad" if timeline.fault_ns is None else "withFault"


def _pick_example(earlier: Sequence[LogRecord], later: Sequence[LogRecord]) -> LogRecord:
    """Returns the occurrence to quote, with a new text if there is one.

    An old error about one host and a new one about another share a template.
    """
    known = {record.message.text for record in earlier}
    return next((record for record in later if record.message.text not in known), later[0])


def count_lasting_errors(logs: Sequence[ContainerLog], aftermath: Aftermath) -> dict[str, int]:
    """Returns the workloads that still log an error which they did not log before the first fault.

    The number is how often each has logged such errors in the last seconds. In a run without faults, the end
    of the warm-up takes the place of the first fault.
    """
    onset_ns = aftermath.onset_ns or aftermath.healed_ns
    baseline = Window(max(aftermath.load_ns, onset_ns - MAX_BASELINE_NS), onset_ns)
    recent_ns = max(aftermath.healed_ns, aftermath.end_ns - LASTING_PAUSES * PAUSE_SHARE * baseline.length_ns)
    counts: Counter[str] = Counter()
    records: list[LogRecord] = []
    for log in logs:
        # Parsing is slow, and the operator asks every second.
        lines = [line for line in log.lines if not onset_ns <= line.time_ns < recent_ns]
        records += [record._replace(log=log) for record in read_records(replace(log, lines=tuple(lines)))]
    records.sort(key=lambda record: record.time_ns)
    for occurrences in _group_errors(record for record in records if record.time_ns <= aftermath.end_ns):
        first = occurrences[0]
        if first.time_ns < onset_ns or first.message.severity < Severity.ERROR:
            continue
        cuts = _list_cuts(first.log)  # A flood loses its middle, which is no pause.
        times_ns = [round(recent_ns), *(record.time_ns for record in occurrences), aftermath.end_ns]
        pause_ns = max(_measure_uncut_ns(Window(*gap), cuts) for gap in pairwise(times_ns))
        if pause_ns < PAUSE_SHARE * _measure_uncut_ns(baseline, cuts):
            counts[_get_workload(first)] += len(occurrences)
    return counts


def find_last_error(records: Sequence[LogRecord], *, was_serving: bool) -> LoggedError | None:
    """Returns the error that probably ended a container, given at least one of its last records.

    A supervisor may complain after the fatal error, so the more severe error wins. But a container that
    `was_serving` also logs errors that it has handled, so only its last second of errors counts, and all
    stack traces are equal. Without any error, returns None for such a container, and else the last record.
    """
    groups = _group_errors(records)
    if not groups:
        return None if was_serving else _summarize(records[-1:], records[-1], "beforeExit")
    groups.sort(key=lambda group: group[-1].time_ns)
    ceiling = Severity.STACK_TRACE if was_serving else Severity.APPLICATION_TRACE
    if was_serving:
        groups = [group for group in groups if group[-1].time_ns >= groups[-1][-1].time_ns - NS_PER_S]
    last = max(reversed(groups), key=lambda group: min(group[-1].message.severity, ceiling))
    return _summarize(last, last[-1], "beforeExit")


def _list_cuts(log: ContainerLog) -> list[Window]:
    """Returns the stretches of wall time that were dropped from the middle of a log."""
    return [Window(last.time_ns, line.time_ns) for last, line in pairwise(log.lines) if line.cut_before]


def _measure_uncut_ns(window: Window, cuts: Sequence[Window]) -> int:
    """Returns how much of the window lies outside the cuts, but at least 1 ns."""
    return max(1, window.length_ns - sum(cut.overlap_ns(window) for cut in cuts))


def _group_errors(records: Iterable[LogRecord]) -> list[list[LogRecord]]:
    """Groups the warnings and errors by workload, container, message template and stack frame."""
    errors = [record for record in records if record.message.severity > Severity.INFO]
    templates = _find_templates({record.pattern for record in errors})
    groups: defaultdict[object, list[LogRecord]] = defaultdict(list)
    for record in errors:
        key = _get_workload(record), record.log.container, templates[record.pattern], record.message.frame
        groups[key].append(record)
    return list(groups.values())


def _find_templates(patterns: set[str]) -> dict[str, str]:
    """Maps each pattern to itself, with a wildcard in place of a word that is a parameter."""
    variants: Counter[str] = Counter()
    for pattern in patterns:
        variants.update(_list_templates(pattern))
    templates: dict[str, str] = {}
    for pattern in patterns:
        best = max(_list_templates(pattern), key=lambda template: variants[template], default=pattern)
        templates[pattern] = best if variants[best] >= MIN_VARIANTS else pattern
    return templates


def _list_templates(pattern: str) -> list[str]:
    """Returns the pattern once for each word but the first two, with a wildcard in place of that word."""
    words = pattern.split()
    positions = range(2, min(len(words), MAX_TEMPLATE_WORDS))
    return [" ".join([*words[:position], "*", *words[position + 1 :]]) for position in positions]


def _get_workload(record: LogRecord) -> str:
    """Returns the workload of the pod that logged the record, or the pod's name if it has none."""
    return record.log.workload or record.log.pod


def _were_startup_errors(
    earlier: Sequence[LogRecord], later: Sequence[LogRecord], timeline: ErrorTimeline
) -> bool:
    """Returns whether the occurrences before the fault were only the service waiting for its dependencies.

    That is not so for a service that prints the same complaint at every start.
    """
    if earlier[-1].time_ns >= timeline.load_ns:
        return False
    return later[0].message.frame is not None or any(
        record.log.lines[0].time_ns < timeline.onset_ns for record in later
    )


def _summarize(
    occurrences: Sequence[LogRecord], example: LogRecord, timing: Timing, *, is_new: bool = True
) -> LoggedError:
    """Merges the repetitions of one logged error into a record of its text, count, pods and time span.

    The text is that of `example`. The record also notes whether any of the logs was truncated.
    """
    first = occurrences[0]
    logs = {id(record.log): record.log for record in occurrences}.values()
    log_was_cut = False
    for log in logs:
        log_was_cut |= log.cut_after or any(line.cut_before for line in log.lines)
    return LoggedError(
        message=example.message.text,
        frame=first.message.frame,
        text=example.text,
        pods=tuple(dict.fromkeys(log.pod for log in logs)),
        container=first.log.container,
        count=len(occurrences),
        first_ns=first.time_ns,
        last_ns=occurrences[-1].time_ns,
        timing=timing,
        log_was_cut=log_was_cut,
        is_new=is_new,
    )
