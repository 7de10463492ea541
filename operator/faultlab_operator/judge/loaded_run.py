"""Loads a run's directory for the judge, the report and comparisons."""

import dataclasses
import math
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from functools import cached_property
from itertools import chain
from pathlib import Path

from msgspec.structs import replace

from faultlab.contract.load import PROCESSES_PER_WORKER
from faultlab.contract.run import RunEvent
from faultlab.history.events import Event, HistoryError
from faultlab.history.gaps import GAP, Gap, TimedGap, cut_at_gaps, find_gaps
from faultlab.history.operations import NEMESIS, Operation, pair_events
from faultlab.history.reading import read_events
from faultlab.history.table import (
    OperationList,
    OperationTable,
    StoredHistory,
)
from faultlab.history.totals import Totals, compute_totals
from faultlab.masking.manifests import ManifestSecrets
from faultlab_operator.common.times import NS_PER_S
from faultlab_operator.judge.activity import Activity, count_activity
from faultlab_operator.judge.leadership import find_leadership_periods
from faultlab_operator.judge.lost_writes import (
    DurabilityResult,
    LossPoint,
    OverwrittenMiss,
    Staleness,
    allow_for_gaps,
    check_durability,
    measure_staleness,
)
from faultlab_operator.judge.own_client.contents import StoreContents
from faultlab_operator.judge.own_client.ending import ClientNotes, read_client_notes
from faultlab_operator.judge.own_client.workloads import analyze_contents
from faultlab_operator.judge.windows import backdate_outside_faults, to_history_ns
from faultlab_operator.runs.diagnostics import ContainerLog, WithheldLogs, read_containers, read_logs
from faultlab_operator.runs.errors import RecordError
from faultlab_operator.runs.limits import is_long
from faultlab_operator.runs.reading import read_record, read_run_events
from faultlab_operator.runs.record import (
    EVENTS_FILE,
    HISTORY_FILE,
    RunRecord,
    drop_teardown_events,
    get_history_bytes,
    mask_secrets,
)
from faultlab_operator.runs.resource_usage import UsageRecord, read_usage_record

MAX_REPLICA_LAG_NS = 2 * NS_PER_S
"""How far a member that serves reads by itself may lag, once all faults are healed and it has settled."""


@dataclass(frozen=True)
class _ExtendedHistory:
    """A history with one more event. It can be read repeatedly, without being held in memory."""

    history: Iterable[Event]
    last: Event

    def __iter__(self) -> Iterator[Event]:
        return chain(self.history, [self.last])


@dataclass(frozen=True)
class RecordedRun:
    """The contents of a run's directory."""

    record: RunRecord
    history: Iterable[Event]
    """The history's events. A long run reads them from the file on each iteration, so prefer `operations`."""
    operations: Sequence[Operation]
    """The operations in order of invocation, up to the first malformed event.

    A long run keeps them on disk: see `faultlab.history.table`.
    """
    events: list[RunEvent]
    resource_usage: UsageRecord = field(default_factory=UsageRecord)
    logs: Sequence[ContainerLog] = ()
    withheld_logs: Sequence[WithheldLogs] = ()
    """Both are read only for `workResumes` and `errorsStop`. A verdict must not quote the logs."""

    @cached_property
    def recorded_gaps(self) -> list[TimedGap]:
        """The gaps that the history itself marks, the earliest first."""
        return find_gaps(self.history.nemesis if isinstance(self.history, StoredHistory) else self.history)

    @cached_property
    def history_with_gaps(self) -> Iterable[Event]:
        """The history, with a gap added if it is the unfinished history of several processes.

        Each worker writes its own file through a buffer, so a worker that is killed loses its last operations
        while the others go on and read what it wrote. Up to the last event of the shortest file nothing is
        missing. The merge of several pods' histories marks its gaps itself.
        """
        load = self.record.scenario_spec.load
        if self.record.history_complete or load.workers == 1 or load.worker_pods or not self.operations:
            return self.history
        last_ns = {
            event.process // PROCESSES_PER_WORKER: event.time
            for event in self.history
            if isinstance(event.process, int)
        }
        time_ns = min(last_ns.get(worker, 0) for worker in range(load.workers))
        return _ExtendedHistory(
            self.history, Event(NEMESIS, "info", GAP, None, Gap("a load worker"), time_ns)
        )

    @cached_property
    def gaps(self) -> list[TimedGap]:
        """The gaps of `history_with_gaps`, the earliest first."""
        history = self.history_with_gaps
        return self.recorded_gaps if history is self.history else find_gaps(history)

    @cached_property
    def complete_until_ns(self) -> float:
        """The time before which every operation is known with its completion; infinity without a gap."""
        if not self.gaps:
            return math.inf
        never_completed = (operation.start for operation in self.operations if operation.completion is None)
        return min(self.gaps[0].time_ns, next(never_completed, math.inf))

    def cut_at_gaps(self) -> RecordedRun:
        """Returns the run with its operations as they stood at the first gap."""
        store = OperationTable if isinstance(self.operations, OperationTable) else OperationList
        return dataclasses.replace(self, operations=store(cut_at_gaps(self.operations, self.gaps)))

    @cached_property
    def rival_leaders(self) -> tuple[str, ...]:
        """The members that all claim leadership at the end, with no terms to rank them; usually empty."""
        if not self.operations:
            return ()
        end_ns = self.operations[-1].start
        members = self.record.members.get(self.record.system_under_load, ())
        leading = [
            period for period in find_leadership_periods(self.events, members) if period.contains(end_ns)
        ]
        without_terms = {period.leader for period in leading if period.term is None}
        return tuple(sorted(without_terms)) if len(without_terms) > 1 else ()

    @cached_property
    def client_notes(self) -> ClientNotes:
        """The load's notes on the user's own client."""
        return read_client_notes(self.history)

    @cached_property
    def contents(self) -> StoreContents | None:
        """What the user's own client found in the store; None for other loads."""
        if not self.record.workload:
            return None
        return analyze_contents(
            self.record.workload, self.operations, self.client_notes.final_reads, self.loss_points
        )

    @cached_property
    def durability(self) -> DurabilityResult:
        """What became of the acknowledged writes.

        Nothing is judged if there are rival leaders, no load, or a load of requests to a service.
        """
        if self.rival_leaders or not self.record.has_load or self.record.is_request_load:
            return DurabilityResult(0, [], 0, 0)
        if self.contents is not None:
            return allow_for_gaps(self.contents.durability, self.gaps)
        lag_ns = MAX_REPLICA_LAG_NS if self.record.weak_reads else 0
        result = check_durability(self.operations, lag_ns, list(self.loss_points.values()))
        return allow_for_gaps(result, self.gaps)

    @property
    def staleness(self) -> Staleness:
        """The reads that missed an acknowledged write."""
        if self.contents is not None:
            return self.contents.durability.staleness or Staleness(0, 0, [], set(), None)
        return self.durability.staleness or measure_staleness(self.operations)

    @cached_property
    def loss_points(self) -> dict[str, LossPoint]:
        """The point at which each fault may have lost writes, by the fault's name.

        A kill loses what was written before it, and has certainly happened once it is confirmed. The same
        goes for the removal of pods, once they are gone. Any other fault may also lose what is written while
        it lasts.
        """
        record = self.record
        points: dict[str, LossPoint] = {}
        if record.load_started_at:
            for fault in record.faults:
                if fault.onset and fault.injected_at:
                    onset_ns = to_history_ns(record, fault.onset)
                    removed = fault.replacement.removed if fault.replacement else ()
                    gone_times_ns = [to_history_ns(record, pod.gone_at) for pod in removed if pod.gone_at]
                    if gone_ns := max(gone_times_ns, default=0):
                        points[fault.name] = LossPoint(gone_ns, gone_ns)
                    elif fault.action == "kill":
                        killed_ns = max(onset_ns, to_history_ns(record, fault.injected_at))
                        points[fault.name] = LossPoint(killed_ns, killed_ns)
                    elif fault.healed_at:
                        points[fault.name] = LossPoint(to_history_ns(record, fault.healed_at), onset_ns)
        return points

    @cached_property
    def covered_losses(self) -> list[OverwrittenMiss]:
        """The acknowledged writes that were certainly lost, although later writes then replaced them."""
        return (
            []
            if self.record.copies_may_lag
            else [loss for loss in self.durability.overwritten_misses if loss.conclusive]
        )

    @cached_property
    def dropped_writes(self) -> list[Operation]:
        """Further acknowledged writes that never took effect, as far as the system can tell.

        Empty unless some writes are missing in the end.
        """
        missing = {write.index for write in self.durability.lost}
        system = self.record.loaded_system
        if system is None or not missing:
            return []
        return [
            write for write in system.checks.dropped_on_arrival(self.operations) if write.index not in missing
        ]

    @cached_property
    def missing_writes(self) -> dict[int, Operation]:
        """The acknowledged writes that are missing in the end or were dropped on arrival, by index."""
        return {write.index: write for write in (*self.durability.lost, *self.dropped_writes)}

    def require_well_formed(self) -> None:
        """Raises HistoryError if `operations` end early, at a malformed event."""
        if not isinstance(self.history, StoredHistory):
            pair_events(self.history)
        elif self.history.malformed is not None:
            raise self.history.malformed


def load_run(directory: Path, long_history: Iterable[Event] | None = None) -> RecordedRun:
    """Reads a run's directory. Raises RecordError if it is not the directory of a run.

    If the history is long, `long_history` is read instead of the file, so that the caller sees its events
    too.
    """
    record = read_record(directory)
    events = read_run_events(directory)
    record = _note_truncation(_mask_stored_secrets(record), get_history_bytes(directory), len(events))
    path = directory / HISTORY_FILE
    events = drop_teardown_events(events)
    usage = read_usage_record(directory)
    logs = read_logs(directory).containers if record.aftermath else ()
    withheld = read_containers(directory).withheld_logs if record.aftermath else ()
    history: Iterable[Event]
    operations: Sequence[Operation]
    try:
        if is_long(path):
            history = _store_history(path, long_history)
            operations = history.operations
        else:
            history = list(read_events(path)) if path.exists() else []
            operations = pair_operations(history)
    except HistoryError as error:
        raise RecordError(str(error)) from error
    record = backdate_outside_faults(record, operations)
    return RecordedRun(record, history, operations, events, usage, logs, withheld)


def _mask_stored_secrets(record: RunRecord) -> RunRecord:
    """Returns the record with its secrets masked, whoever wrote it: a report must not show them.

    The expectations stay as they are, since they name requests as the history has them.
    """
    masked = mask_secrets(record, ManifestSecrets(record.spec, declared=()))
    if "expect" not in record.spec:
        return masked
    return replace(masked, spec=masked.spec | {"expect": record.spec["expect"]})


def _note_truncation(record: RunRecord, size: int, event_count: int) -> RunRecord:
    """Returns the record with a reason added if the history or the events are shorter than recorded.

    A file that was cut at the end of a line is well formed, but may lack what decides the verdict.
    """
    if size < record.history_bytes:
        shortfall = f"has only {size:,}" if size else "is missing or empty"
        reason = f"the run recorded {record.history_bytes:,} bytes of history, but {HISTORY_FILE} {shortfall}"
        record = replace(record, history_complete=False, reasons=(*record.reasons, reason))
    if event_count < record.event_count:
        reason = f"the run recorded {record.event_count:,} events, but {EVENTS_FILE} has only {event_count:,}"
        record = replace(record, reasons=(*record.reasons, reason))
    return record


def _store_history(path: Path, events: Iterable[Event] | None) -> StoredHistory:
    """Returns the history as an on-disk table. Counts the operations meanwhile, which saves a second pass."""
    whole = Totals()
    over_time = Activity()

    def count(batch: list[Operation]) -> None:
        whole.add(batch)
        over_time.add(batch)

    stored = StoredHistory(path, count, events)
    stored.operations.summaries.update({compute_totals: whole, count_activity: over_time})
    return stored


def pair_operations(history: list[Event]) -> list[Operation]:
    """Returns the clients' operations up to the first malformed event, which is enough to draw them."""
    try:
        operations = pair_events(history)
    except HistoryError as error:
        operations = pair_events(history[: (error.event or 1) - 1])
    return OperationList(sorted(operations, key=lambda operation: operation.start))
