"""Places the phases that a scenario's `changes` begin on the history's clock. Pure."""

from typing import NamedTuple

import msgspec

from faultlab.contract.load import Arrival
from faultlab.contract.run import RunEvent
from faultlab_operator.common.formatting import format_history_time
from faultlab_operator.judge.availability import Window, select_due_within
from faultlab_operator.judge.figures.catalog import Unmeasurable
from faultlab_operator.judge.load_calibration import MIN_RATE_SHARE
from faultlab_operator.judge.loaded_run import RecordedRun
from faultlab_operator.judge.windows import find_load_end, read_load_changes, to_history_ns
from faultlab_operator.resources.duration import Duration
from faultlab_operator.runs.record import PHASE_BEGAN
from faultlab_operator.runs.scenario_spec import format_phase


class Phase(NamedTuple):
    """The time from a change to the next one that was due later, or else to the end of the load."""

    name: str
    """The change's name, or `changes.N` for one without."""
    window: Window
    clause: str
    """What happened at its start, as in `the phase rush began: the load was changed to users=80`."""

    def describe(self) -> str:
        """Returns a sentence about the phase's start."""
        return f"At {format_history_time(self.window.start_ns)} {self.clause}."


def find_phases(run: RecordedRun) -> list[Phase]:
    """Returns the phases in order; none unless the scenario names a change or changes its load."""
    record = run.record
    began: dict[str, tuple[int, RunEvent]] = {}
    for event in run.events:
        if event.type == PHASE_BEGAN and event.subject and event.time_ns is not None:
            began.setdefault(event.subject, (event.time_ns, event))
    if not began or not run.operations or record.load_started_at is None:
        return []
    ends = [to_history_ns(record, phase.started_at) for phase in record.phases if phase.name == "FinalRead"]
    if ended := find_load_end(read_load_changes(run.history)):
        ends.append(ended.time_ns)
    ends = ends or [run.operations[-1].start]
    due_ms = {
        format_phase(change.name, index): Duration(change.at).ms
        for index, change in enumerate(record.scenario_spec.changes)
    }
    phases: list[Phase] = []
    for name, (start_ns, event) in began.items():
        later = (time_ns for other, (time_ns, _) in began.items() if due_ms[other] > due_ms[name])
        phases.append(Phase(name, Window(start_ns, max(start_ns, min([*ends, *later]))), event.message))
    return sorted(phases, key=lambda phase: phase.window.start_ns)


def get_phase_window(run: RecordedRun, name: str) -> Window:
    """Returns the window of the named phase. Raises Unmeasurable if the history does not cover it."""
    for phase in find_phases(run):
        if phase.name == name and run.record.history_complete:
            return phase.window
    raise Unmeasurable(f"the history does not cover the phase {name}")


def describe_unoffered_rate(run: RecordedRun, name: str) -> str:
    """Returns a clause if the load offered less than the named phase's rate, and else an empty string."""
    spec = run.record.scenario_spec
    if name not in spec.phase_names or spec.load.shape or spec.load.locustfile:
        return ""
    due_ms = next(Duration(change.at).ms for change in spec.changes if change.name == name)
    arrival = msgspec.to_builtins(spec.load.arrival)
    for change in sorted(spec.changes, key=lambda change: Duration(change.at).ms):
        if Duration(change.at).ms <= due_ms:
            arrival |= change.spec.get("arrival", {})
    planned = msgspec.convert(arrival, Arrival).rate
    window = get_phase_window(run, name)
    offered = sum(1 for _ in select_due_within(run.operations, window)) / window.seconds
    if planned is None or offered >= MIN_RATE_SHARE * planned:
        return ""
    return (
        f"the load offered only {offered:,.0f} of the phase's {planned:,.0f} operations/s: raise its users, "
        "or lower the rate"
    )
