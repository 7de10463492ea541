"""A scenario without a load, whose systems bring their own clients, as a comparison of locks does."""

from collections.abc import Sequence
from itertools import chain

from faultlab_operator.judge import doubts
from faultlab_operator.judge.doubts import Reason
from faultlab_operator.judge.measurements import Measurements
from faultlab_operator.judge.measures import mark_all_unmeasurable
from faultlab_operator.judge.steady.state import SteadyState
from faultlab_operator.judge.story.narrative import narrate
from faultlab_operator.judge.subjects.contract import Description
from faultlab_operator.systems.contract import ReportSection


class OwnClientsSubject:
    """The `Subject` of a run without a load. Only the systems' checks know if their clients did enough."""

    def __init__(self, measured: Measurements) -> None:
        self._measured = measured
        self.durations = mark_all_unmeasurable("this run had no load whose writes could be measured")
        self.steady_state = SteadyState(measured)
        self.unready = measured.record.unready

    def find_load_doubts(self) -> list[Reason]:
        """Returns no doubts, because the run has no load."""
        return []

    def find_doubts(self) -> list[Reason]:
        """Returns a doubt for each row that was not staged. The systems' checks judge their clients."""
        titles = chain.from_iterable(section.unstaged for section in self._measured.report_sections.values())
        return [doubts.ROW_NOT_STAGED.make_reason(title=title) for title in titles]

    def describe(self, sections: Sequence[ReportSection]) -> Description:
        """Returns a description that has only the run's story, without figures or notes."""
        measured = self._measured
        return Description(
            narrate(measured.run, measured.useful_operations, measured.durability.describe_losses(), sections)
        )
