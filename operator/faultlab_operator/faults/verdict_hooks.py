"""What a kind of fault can add to a run's verdict and report.

The hooks run in the judge's process. They are pure, and their modules import no network library. They are
called for every run, whatever its faults, and return nothing if the record has no figures of theirs.
"""

from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass
from typing import ClassVar, NamedTuple

from faultlab.contract.run import CheckRecord, FaultRecord
from faultlab.history.operations import Operation
from faultlab_operator.runs.doubt import Doubt, Reason
from faultlab_operator.runs.record import RunRecord
from faultlab_operator.runs.scenario_spec import ExpectEntry
from faultlab_operator.systems.checks import Check

Span = tuple[int, int]
"""A half-open interval (start, end) on the history's clock, in nanoseconds."""


class NamedPeriod(NamedTuple):
    """A period that an expectation names, such as `fault`."""

    phrase: str
    """The period in a sentence: `during the fault`."""
    spans: Sequence[Span]
    """Several if the period consists of several faults."""


class JudgedRun(NamedTuple):
    """What a hook knows of a run."""

    record: RunRecord
    operations: Sequence[Operation]
    span: Span
    """The time in which the load is judged."""
    get_period: Callable[[str], NamedPeriod]
    """Returns a period by its name. If the run lacks it, this raises an error that makes a check unknown."""


@dataclass(frozen=True)
class Comparison:
    """Decides a check by an upper bound, `atMost`, on a figure of `during` relative to `relativeTo`.

    A check without an `example` chooses its bound and its periods itself, and so takes no fields.
    """

    run: Callable[[ExpectEntry, JudgedRun], CheckRecord]
    """Evaluates an entry of `spec.expect`. The judge turns a pass into unknown if the run was aborted."""
    healthy_bound: ClassVar[str] = "atMost"


class CounterSeries(NamedTuple):
    """The readings of a counter. The report draws its rate together with that of the load's requests."""

    title: str
    """The chart's heading."""
    label: str
    """The counter's name in the legend."""
    readings: Sequence[tuple[int, int]]
    """Pairs of a wall time in nanoseconds and the total until then, in order."""


class VerdictHooks(NamedTuple):
    """A kind's part in the verdict and the report. All fields are optional."""

    doubts: tuple[Doubt, ...] = ()
    """The declarations of the doubts that the next two hooks find."""
    find_untested_doubt: Callable[[FaultRecord], Reason | None] = lambda _: None
    """Returns a doubt if this fault was injected but met nothing.

    It replaces the judge's general doubts about the fault's proofs and its idle targets.
    """
    find_doubts: Callable[[JudgedRun], Iterable[Reason]] = lambda _: ()
    """Returns the doubts about the run as a whole."""
    checks: tuple[Check[Comparison], ...] = ()
    """The checks that a scenario can expect if its timeline has such a fault."""
    list_counters: Callable[[RunRecord], Iterable[CounterSeries]] = lambda _: ()
    """Returns the counters to draw in the report."""
