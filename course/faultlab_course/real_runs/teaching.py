"""What a kind of system adds when the course shows one of its real runs.

A system that adds something has a module in `systems`, with `TEACHING`. Only the process that
builds a lesson imports it. Times are nanoseconds on the history's clock.
"""

import importlib
import importlib.util
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from typing import Any, NamedTuple

from faultlab.contract.run import FaultRecord, RunEvent, VerdictDocument
from faultlab.contract.summary import Figure
from faultlab.history.operations import Operation
from faultlab_course.facts.stores import compute_side_facts
from faultlab_course.mechanism import Panel
from faultlab_course.run import Message, Value
from faultlab_operator.systems.contract import System

CLIENTS = "clients"
"""The name of the load in a step's diagram."""
HEAL_LAG_NS = 500_000_000
"""A heal is recorded once every agent has confirmed it, so links work again up to this much earlier."""


class InjectedFault(NamedTuple):
    """A fault that took effect."""

    record: FaultRecord
    start_ns: int
    """The time from which the fault acted on all of its targets."""
    end_ns: int


class FinishedRun(NamedTuple):
    """A run that has a verdict, as far as it concerns the system under load."""

    spec: Mapping[str, Any]
    """The system's spec, as it ran."""
    members: tuple[str, ...]
    operations: Sequence[Operation]
    """The clients' operations, ordered by their start."""
    events: Sequence[RunEvent]
    """The members' events."""
    fault: tuple[int, int] | None
    """The interval from the start of the first fault to the last heal; None if there was no fault."""
    verdict: VerdictDocument
    faults: Sequence[InjectedFault] = ()

    def get_figure(self, name: str) -> float | None:
        """Returns the value of one of the verdict's figures, such as `writesLost`; None if it has no such
        figure.
        """
        figures: list[Figure] = []
        for check in self.verdict.checks:
            figures += check.figures
        figures += self.verdict.lesson.figures
        return next((figure.value for figure in figures if figure.name == name), None)

    def violated(self, check: str) -> bool | None:
        """Returns whether a check found damage, expected or not; None if it gave no result."""
        records = [
            record for record in self.verdict.checks if record.check == check and record.result != "unknown"
        ]
        return any(record.damage is not None for record in records) if records else None


class Cue(NamedTuple):
    """Something in a run that becomes a step of a lesson. It names members by their full names."""

    at_ns: int
    text: str
    """One sentence that says what happens, without explaining it."""
    messages: tuple[Message, ...] = ()


class Teaching(NamedTuple):
    """The hooks by which a kind of system adds facts, steps and panels to a lesson.

    All are pure functions.
    """

    facts: Callable[[FinishedRun], Mapping[str, Value]] = lambda _: {}
    """Returns facts that are declared in `faultlab_course.facts`.

    They replace general facts of the same name.
    """
    moments: Callable[[FinishedRun], Iterable[Cue]] = lambda _: ()
    """Returns up to twelve cues, in addition to those for faults, members' events and replies to clients."""
    caption: Callable[[FinishedRun, str, int], str] = lambda *_: ""
    """Returns the essence of a member's state at a time, in at most 16 characters."""
    state: Callable[[FinishedRun, int], Iterable[Panel]] = lambda *_: ()
    """Returns panels with the state that explains the outcome, as it was at a time.

    Members have full names.
    """
    hidden: Callable[[FinishedRun], Collection[str]] = lambda _: ()
    """Returns the members that the diagram leaves out."""
    names: Callable[[FinishedRun], Mapping[str, str]] = lambda _: {}
    """Returns the names that a student sees for members.

    The default is the name without the system's prefix.
    """
    roles: Mapping[str, str] = {}
    """The names that a student sees for roles, where they differ."""
    term: str = "term"
    """The protocol's own word for a term, such as `view` or `ballot`."""
    covered_events: Collection[str] = ()
    """The types of events that get no step of their own, because `cues` has better ones."""


def load_teaching(system: System[Any]) -> Teaching:
    """Imports the `TEACHING` of a system. Returns one that adds nothing if the system has none."""
    name = f"{__package__}.systems.{system.resource.__module__.split('.')[-2]}"
    if importlib.util.find_spec(name) is None:
        return Teaching()
    teaching: Teaching = importlib.import_module(name).TEACHING
    return teaching


def compute_partition_facts(run: FinishedRun) -> dict[str, Value]:
    """Returns facts that compare the operations on both sides of the run's partition; empty without one."""
    cut_off = next((fault.record.cut_off for fault in run.faults if fault.record.cut_off), ())
    if run.fault is None or not cut_off:
        return {}
    return compute_side_facts(run.operations, (run.fault[0], run.fault[1] - HEAL_LAG_NS), cut_off)
