"""The data of a run that a system's checks and its report section get."""

from collections.abc import Callable, Collection, Mapping, Sequence
from typing import Any, NamedTuple

from faultlab.contract.run import FaultRecord, RunEvent
from faultlab.history.gaps import TimedGap
from faultlab.history.operations import Operation


class Ending(NamedTuple):
    """The end of the load, or of one of its phases."""

    at_ns: int | None = None
    """On the history's clock; None for the time of the last write."""
    phase: str = ""

    @property
    def phrase(self) -> str:
        """The time in words."""
        return f"at the end of {self.phase}" if self.phase else "in the end"


class SystemRun(NamedTuple):
    """Everything in a run's record that concerns one system."""

    settings: Mapping[str, Any]
    """The system's spec as it ran."""
    parts: tuple[str, ...]
    """The names of the system's components; see `Topology.parts`."""
    expect: Sequence[Mapping[str, str]]
    """The expectations from the scenario's spec."""
    faults: Sequence[tuple[int, int]]
    """Each fault's window from its earliest possible effect to its heal, on the history's clock (ns)."""
    events: Sequence[RunEvent]
    """The events of the system's members."""
    operations: Sequence[Operation]
    """The operations of the run's history, ordered by start time."""
    targets: Sequence[Collection[str]] = ()
    """The members that each of `faults` cut off, paused or killed."""
    stale_reads: Callable[[Sequence[Operation]], Sequence[tuple[Operation, Operation]]] = lambda _: ()
    """Finds the stale reads among the operations of whole keys, each with a write that it missed."""
    fault_records: Sequence[FaultRecord] = ()
    """The record of each of `faults`, with its kind and its edges."""
    gaps: Sequence[TimedGap] = ()
    """The gaps in the history. The judge allows for them in checks, but not in a report's section."""
    ending: Ending = Ending()
    """Where the measures end that are about the last seconds."""
    name: str = ""
    """The system's name."""
    timeline: Sequence[tuple[str, str]] = ()
    """The title, which may be empty, and the fault's name of each entry in the scenario's timeline."""
    recorded_count: int = 0
    """How many events the run had when judging began; 0 if unknown. The judge may miss later events."""
