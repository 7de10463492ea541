"""What the judge asks of a store, a service, or any other subject of a run."""

from collections.abc import Mapping, Sequence
from typing import NamedTuple, Protocol

from faultlab.contract.lesson import Figure
from faultlab.contract.run import ServiceRecord, TableRecord
from faultlab_operator.common.pod_problems import Unready
from faultlab_operator.judge.availability import Measure
from faultlab_operator.judge.doubts import Reason
from faultlab_operator.judge.steady.checks import SteadyState
from faultlab_operator.judge.story.narrative import Story
from faultlab_operator.systems.contract import ReportSection


class Description(NamedTuple):
    """A subject's part of the verdict document."""

    story: Story
    figures: tuple[Figure, ...] = ()
    """What its clients noticed."""
    notes: tuple[str, ...] = ()
    """What a reader must know to interpret the figures."""
    tables: tuple[TableRecord, ...] = ()
    served: float | None = None
    """See `VerdictDocument.served`."""
    service: ServiceRecord | None = None


class Subject(Protocol):
    """One is made for each run, from its `Measurements`. It adds its own measurements, doubts and words."""

    @property
    def times(self) -> Mapping[str, Measure]:
        """Each of `MEASURES` by its name, or why this run has none."""

    @property
    def steady_state(self) -> SteadyState:
        """Measures the periods of the run, and checks bounds on errors, latency and recovery."""

    @property
    def unready(self) -> Sequence[Unready]:
        """The containers that were not ready at the end, and that `doubts` does not cover."""

    def load_shortfalls(self) -> list[Reason]:
        """Returns why the load proves too little. Only asked if the run started and was not aborted."""

    def doubts(self) -> list[Reason]:
        """Returns all its other doubts."""

    def describe(self, sections: Sequence[ReportSection]) -> Description:
        """Tells what happened. `sections` are what the systems and the checks have to say."""
