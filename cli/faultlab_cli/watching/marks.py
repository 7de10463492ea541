"""Merges the events of members, faults and scenarios into one sequence of marks. Pure."""

from collections import OrderedDict
from collections.abc import Iterator
from typing import Final

import msgspec

from faultlab.contract.member import Weight
from faultlab.contract.web_ui import Change, Fault, Lab, Mark, Run

MAX_REMEMBERED: Final = 20_000
"""The limit on remembered events; the oldest is forgotten."""
QUIET_MS: Final = 10_000
"""A member's repeated event is suppressed within this period.

A member that is cut off campaigns several times a second.
"""


class MarkExtractor:
    """Reports each change once, however often the lab's state is sent."""

    def __init__(self, since_ms: int, namespace: str | None = None) -> None:
        """Drops events before `since_ms` and, if `namespace` is given, those of other namespaces."""
        self._since_ms = since_ms
        self._namespace = namespace
        self._reported: OrderedDict[tuple[str | None, str], int] = OrderedDict()

    def iter_new_marks(self, change: Change) -> Iterator[Mark]:
        """Yields the marks in a change that have not been reported yet, and remembers them.

        Marks of other namespaces, and those from before the start time, are left out.
        """
        match change:
            case Lab():
                for fault in change.faults:
                    yield from self.iter_new_marks(fault)
                for run in change.runs:
                    yield from self.iter_new_marks(run)
                return
            case Fault():
                namespace = parse_namespace(change.id)
                marks = list(iter_fault_marks(change))
            case Run():
                namespace = change.namespace
                marks = list(iter_run_marks(change))
            case Mark():
                namespace = parse_namespace(change.of or "")
                marks = [change]
            case _:
                return
        if self._namespace not in (None, namespace):
            return
        for mark in marks:
            if mark.at_ms >= self._since_ms and self._is_new(mark):
                yield msgspec.structs.replace(mark, namespace=namespace or None)

    def _is_new(self, mark: Mark) -> bool:
        """Remembers the mark, and returns whether it is not a repeat of one already reported.

        A member's mark counts as a repeat for QUIET_MS after the last mark with the same message.
        """
        key = (mark.of, mark.message)
        last_ms = self._reported.pop(key, None)
        self._reported[key] = max(mark.at_ms, last_ms or 0)
        if len(self._reported) > MAX_REMEMBERED:
            self._reported.popitem(last=False)
        return last_ms is None or mark.at_ms > last_ms + (QUIET_MS if mark.member else 0)


def parse_namespace(id_: str) -> str:
    """Returns the namespace within the id of a system, load or fault."""
    return id_.partition("/")[2].partition("/")[0]


def iter_fault_marks(fault: Fault) -> Iterator[Mark]:
    """Yields a mark for each step of the fault's lifecycle so far, named as in a run's events."""
    name = fault.id.rpartition("/")[2]
    injection_text = f"{name} {fault.does}" if fault.does else f"{name} begins"
    for event, at_ms, description in (
        ("Injected", fault.began_ms, injection_text),
        ("EffectObserved", fault.observed_ms, f"probes prove that {name} is in effect"),
        ("Healed", fault.ended_ms, f"{name} healed"),
        ("HealVerified", fault.verified_ms, f"probes prove that {name} is healed"),
    ):
        if at_ms is not None:
            yield Mark(at_ms, event, description, of=fault.id)
    if fault.phase == "refused" and fault.at_ms:
        yield Mark(fault.at_ms, "Refused", f"{name} was refused: {fault.message}", of=fault.id)
    if fault.phase == "waiting" and fault.at_ms and fault.message:
        yield Mark(fault.at_ms, "Waiting", f"{name} waits: {fault.message}", of=fault.id)


def iter_run_marks(run: Run) -> Iterator[Mark]:
    """Yields a mark for each phase of the run so far, and for its verdict."""
    for phase in run.phases:
        if phase.name != "Done":
            yield Mark(phase.began_ms, "PhaseChanged", f"{run.name}: phase {phase.name}", of=run.id)
    if run.verdict is not None and run.ended_ms is not None:
        reasons = f": {'; '.join(run.reasons)}" if run.reasons else ""
        weight: Weight = "alarm" if run.verdict == "Fail" else "news"
        yield Mark(run.ended_ms, "Verdict", f"{run.name}: {run.verdict}{reasons}", weight, of=run.id)
