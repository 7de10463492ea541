"""Counts a store's failed operations during its faults, for the story and the summary. Pure."""

from collections import Counter
from collections.abc import Iterator, Sequence

from faultlab.history.operations import Operation
from faultlab_operator.judge.activity import is_unequal_cas
from faultlab_operator.judge.availability import Window
from faultlab_operator.judge.loaded_run import RecordedRun
from faultlab_operator.judge.steady.catalog import resolve_check_name
from faultlab_operator.judge.steady.periods import Timeline
from faultlab_operator.judge.steady.requests import RequestClassifier
from faultlab_operator.judge.steady.tally import Tally
from faultlab_operator.judge.windows import find_fault_windows, read_load_changes, select_during_fault


def count_outcomes(run: RecordedRun, faults: Sequence[Window]) -> Counter[tuple[str | None, bool]]:
    """Counts the operations during these faults by their last member, and by whether they failed.

    A scenario that checks failures during its faults has said what a failure is, such as an answer after
    `requestTimeout`. The count is then that check's own, so that a verdict never has two.
    """
    spec = run.record.scenario_spec
    checks = {resolve_check_name(entry) for entry in spec.expect if "fault" in entry.periods}
    if not checks.isdisjoint(("errorRate", "availability")):
        timeline = Timeline(run, find_fault_windows(run.record), read_load_changes(run.history))
        period = timeline.merge_fault_windows(faults)
        if timeline.end_ns and period.windows:
            return Tally(period, RequestClassifier(run.operations, spec)).by_member
    return Counter(
        (operation.last_member, operation.outcome != "ok" and not is_unequal_cas(operation))
        for operation in select_during_faults(run, faults)
    )


def select_during_faults(run: RecordedRun, faults: Sequence[Window]) -> Iterator[Operation]:
    """Yields each operation that began during any of the faults, once. Without faults, yields all."""
    if not faults:
        yield from run.operations
    counted_until_ns = 0
    for fault in sorted(faults, key=lambda window: window.start_ns):
        if fault.end_ns > counted_until_ns:
            yield from select_during_fault(
                run.record, run.operations, Window(max(fault.start_ns, counted_until_ns), fault.end_ns)
            )
            counted_until_ns = fault.end_ns
