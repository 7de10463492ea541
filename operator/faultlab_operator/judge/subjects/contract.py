"""The interface through which the judge treats a store, a service, or any other subject of a run."""

from collections.abc import Mapping, Sequence
from typing import NamedTuple, Protocol

from faultlab.contract.run import ServiceRecord, TableRecord
from faultlab.contract.summary import Figure
from faultlab_operator.common.pod_problems import UnreadyContainer
from faultlab_operator.judge.availability import MeasuredDuration
from faultlab_operator.judge.doubts import Reason
from faultlab_operator.judge.steady.state import SteadyState
from faultlab_operator.judge.story.narrative import Story
from faultlab_operator.systems.contract import ReportSection


class Description(NamedTuple):
    """What a subject contributes to the verdict document."""

    story: Story
    figures: tuple[Figure, ...] = ()
    """The figures on what the subject's clients noticed."""
    notes: tuple[str, ...] = ()
    """What a reader must know to interpret the figures."""
    tables: tuple[TableRecord, ...] = ()
    served: float | None = None
    """See `VerdictDocument.served`."""
    service: ServiceRecord | None = None


class Subject(Protocol):
    """What a run has tested. It adds its own measurements, doubts and description to the verdict.

    One subject is created for each run, from the run's `Measurements`.
    """

    @property
    def durations(self) -> Mapping[str, MeasuredDuration]:
        """The value of each of `MEASURES` by its name, or why this run has none."""

    @property
    def steady_state(self) -> SteadyState:
        """Measures the periods of the run, and checks bounds on errors, latency and recovery."""

    @property
    def unready(self) -> Sequence[UnreadyContainer]:
        """The containers that were not ready at the end, and that `find_doubts` does not cover."""

    def find_load_doubts(self) -> list[Reason]:
        """Returns why the load proves too little. Called only if the run started and was not aborted."""

    def find_doubts(self) -> list[Reason]:
        """Returns the subject's doubts other than those about the load."""

    def describe(self, sections: Sequence[ReportSection]) -> Description:
        """Describes what happened. `sections` are the report sections of the systems and the checks."""
