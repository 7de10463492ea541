"""Places the phases that a scenario's `changes` begin on the history's clock. Pure."""

from typing import NamedTuple

from faultlab.contract.run import RunEvent
from faultlab_operator.common.formatting import format_history_time
from faultlab_operator.judge.availability import Window
from faultlab_operator.judge.figures.catalog import Unmeasurable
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
