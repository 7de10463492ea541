"""Places faults, changes of the load and the baseline on the history's clock. Pure."""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from typing import Any

import msgspec

from faultlab.contract.load import LoadChange
from faultlab.contract.run import FaultRecord
from faultlab.history.events import Event
from faultlab.history.operations import NEMESIS, Operation
from faultlab.history.table import StoredHistory
from faultlab_operator.common.times import NS_PER_MS, NS_PER_S, format_wall_ns, parse_wall_ns
from faultlab_operator.judge.activity import is_unequal_cas
from faultlab_operator.judge.availability import Window, select_invoked_within
from faultlab_operator.resources.duration import Duration
from faultlab_operator.runs.record import RunRecord

STEADY_NS = 5 * NS_PER_S
"""The length of the baseline before a fault, which leaves out the load's start-up."""
MAX_FAILURE_GAP_NS = 2 * NS_PER_S
"""Failed operations that are no further apart belong to one outage."""


@dataclass(frozen=True)
class FaultWindow:
    """One fault on the history's clock, from its injection to its heal."""

    name: str
    window: Window


def to_history_ns(record: RunRecord, wall_time: str) -> int:
    """Converts a wall time to the history's clock. The load must have started."""
    assert record.load_started_at is not None
    return parse_wall_ns(wall_time) - parse_wall_ns(record.load_started_at)


def find_fault_windows(record: RunRecord) -> list[FaultWindow]:
    """Returns the windows of the faults that were injected and healed, ordered by start.

    Returns an empty list if no load ran, because then the history has no clock.
    """
    if record.load_started_at is None:
        return []
    windows: list[FaultWindow] = []
    for fault in record.faults:
        if fault.onset is not None and fault.healed_at is not None:
            start, end = to_history_ns(record, fault.onset), to_history_ns(record, fault.healed_at)
            windows.append(FaultWindow(fault.name, Window(start, end)))
    return sorted(windows, key=lambda fault: fault.window.start_ns)


def backdate_outside_faults(record: RunRecord, operations: Sequence[Operation]) -> RunRecord:
    """Returns the record with each outside fault beginning at the first of the failures that lead up to it.

    Clients may notice a fault long before a readiness probe does, and their failures must not count as the
    baseline. Failures that began before the window opened are not the fault's, and move nothing.
    """
    faults = list(record.faults)
    for index, fault in enumerate(faults):
        if not (fault.opened_at and fault.onset and record.load_started_at):
            continue
        opened_ns = to_history_ns(record, fault.opened_at)
        onset_ns = to_history_ns(record, fault.onset)
        earlier = select_invoked_within(operations, Window(opened_ns - MAX_FAILURE_GAP_NS, onset_ns))
        failures = [op for op in earlier if op.outcome != "ok" and not is_unequal_cas(op)]
        for failure in reversed(failures):
            if (failure.completed or onset_ns) >= onset_ns - MAX_FAILURE_GAP_NS:
                onset_ns = failure.start
        if onset_ns >= opened_ns:
            began_at = format_wall_ns(parse_wall_ns(record.load_started_at) + onset_ns)
            faults[index] = msgspec.structs.replace(fault, began_at=began_at)
    return msgspec.structs.replace(record, faults=tuple(faults))


def list_begun_faults(record: RunRecord, end_ns: int) -> list[tuple[FaultRecord, Window]]:
    """Returns each fault that took effect, ordered by start. One that was never healed lasts to `end_ns`."""
    faults: list[tuple[FaultRecord, Window]] = []
    for fault in record.faults:
        if fault.onset is not None:
            start_ns = to_history_ns(record, fault.onset)
            healed_ns = to_history_ns(record, fault.healed_at) if fault.healed_at else end_ns
            faults.append((fault, Window(start_ns, max(start_ns, healed_ns))))
    return sorted(faults, key=lambda pair: pair[1].start_ns)


def find_unconfirmed_start(record: RunRecord, window: Window) -> Window:
    """Returns the time from the onset of the fault that opens the window until it was confirmed.

    A failure in that time may be the fault's doing, but a success does not show that it was withstood.
    The result is empty if no fault opens the window.
    """
    confirmations_ns = [
        to_history_ns(record, fault.injected_at)
        for fault in record.faults
        if fault.onset and fault.injected_at and to_history_ns(record, fault.onset) == window.start_ns
    ]
    return Window(window.start_ns, min(confirmations_ns, default=window.start_ns))


def select_during_fault(
    record: RunRecord, operations: Sequence[Operation], window: Window
) -> Iterator[Operation]:
    """Yields the operations invoked in a fault's window, except those sent before it was confirmed and
    then served. Such an operation may have been committed before the fault, even if its answer came later.
    """
    unconfirmed = find_unconfirmed_start(record, window)
    for operation in select_invoked_within(operations, window):
        is_served = operation.outcome == "ok" or is_unequal_cas(operation)
        if not (is_served and unconfirmed.contains(operation.start)):
            yield operation


def find_deferred_writes(record: RunRecord, operations: Sequence[Operation]) -> list[Operation]:
    """Returns the writes that a system refused on purpose until the first fault. They are not an outage."""
    onsets = [fault.onset for fault in record.faults if fault.onset]
    if not (onsets and record.load_started_at and record.load_profile.defers_writes):
        return []
    onsets_ns = [to_history_ns(record, onset) for onset in onsets]
    earlier = select_invoked_within(operations, Window(0, min(onsets_ns)))
    return [operation for operation in earlier if operation.is_write and operation.outcome != "ok"]


def iter_notes(history: Iterable[Event], name: str) -> Iterator[Any]:
    """Yields the values that the load pod recorded in the history under this name."""
    for event in history.nemesis if isinstance(history, StoredHistory) else history:
        if event.process == NEMESIS and event.f == name:
            yield event.value


def read_load_changes(history: Iterable[Event]) -> tuple[LoadChange, ...]:
    """Extracts the load changes that the load pod recorded in the history."""
    return tuple(msgspec.convert(note, LoadChange) for note in iter_notes(history, "load"))


def find_load_end(changes: Iterable[LoadChange]) -> LoadChange | None:
    """Returns the change by which the load ended before the scenario stopped it, if there is one."""
    return next((change for change in changes if change.what == "ended"), None)


def find_first_system_change_ns(record: RunRecord) -> int | None:
    """Returns when the first of the scenario's `changes` was due, or None if the run did not get that far."""
    delays_ms = [Duration(change.at).ms for change in record.scenario_spec.changes]
    timeline = next((phase for phase in record.phases if phase.name == "Fault"), None)
    if not delays_ms or timeline is None or record.load_started_at is None:
        return None
    return to_history_ns(record, timeline.started_at) + round(min(delays_ms) * NS_PER_MS)


def find_steady_window(
    windows: Sequence[FaultWindow],
    operations: Sequence[Operation],
    changes: Sequence[LoadChange] = (),
    system_changed_ns: int | None = None,
) -> Window:
    """Returns the last seconds in which the load ran undisturbed at its final rate.

    They end at the first fault or change of a system. Reads after the last write do not count as load.
    """
    if not operations:
        return Window(0, 0)
    last = next((operation for operation in reversed(operations) if operation.is_write), operations[-1])
    end = windows[0].window.start_ns if windows else last.start
    if system_changed_ns is not None:
        end = min(end, system_changed_ns)
    settled = [change.time_ns + NS_PER_S for change in changes if change.by == "lab"]
    # If the load was lowered at the last moment, only the seconds before that are available.
    start = max([operations[0].start, *(time_ns for time_ns in settled if time_ns <= end - NS_PER_S)])
    return Window(max(start, end - STEADY_NS), end)
