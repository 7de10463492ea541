"""Formats the measured value of a bounded figure for the summary. Pure."""

from collections.abc import Iterable
from typing import Final, NamedTuple

from msgspec.structs import replace

from faultlab.contract.run import CheckRecord
from faultlab.contract.summary import Damage, Figure
from faultlab_operator.common.formatting import format_quantity
from faultlab_operator.judge.figures.catalog import FIGURES
from faultlab_operator.judge.steady.catalog import STEADY_CHECKS
from faultlab_operator.runs.record import RunRecord
from faultlab_operator.systems.checks import Wording
from faultlab_operator.systems.damage import sample_onsets

_ORDINALS: Final = ("first", "second", "third", "fourth", "fifth", "sixth", "seventh", "eighth", "ninth")


class FigureValue(NamedTuple):
    """The value of one figure in one period."""

    run: RunRecord
    check: str
    period: str
    value: float
    endpoint: str = ""
    is_whole: bool = True
    """False if the value is that of one of the period's faults, which broke the bound by itself."""

    @property
    def clause(self) -> str:
        """A clause such as `31% of requests failed during the fault`."""
        wording = self._wording
        value = format_quantity(self.value, wording.unit).removesuffix("/s")
        text = wording.clause.format(
            value=value, requests="requests" if self.run.is_request_load else "operations"
        )
        return f"{text} {self._period_phrase}{f' at {self.endpoint}' if self.endpoint else ''}"

    @property
    def figures(self) -> tuple[Figure, ...]:
        """The value as a figure.

        Empty for one endpoint or part of a period, because a figure's name must mean the same in every run.
        """
        wording = self._wording
        figure = Figure(
            f"{self.check}.{self.period}", f"{wording.label} {self._period_phrase}", self.value, wording.unit
        )
        return (figure,) if self.is_whole and not self.endpoint else ()

    def add_to_record(self, record: CheckRecord, onsets_ns: Iterable[int], caveat: str = "") -> CheckRecord:
        """Returns the record with this value as its figure, and as its `held` clause or its damage.

        `caveat` says how a bound was broken although this value is within it.
        """
        if record.result == "pass":
            return replace(record, held=self.clause, figures=self.figures)
        if record.result == "unknown":
            return record
        clause = f"{self.clause}, but {caveat}" if caveat else self.clause
        damage = Damage(self.value, self._wording.unit, clause, sample_onsets(onsets_ns))
        return replace(record, damage=damage, figures=self.figures)

    @property
    def _wording(self) -> Wording:
        wording = (FIGURES.get(self.check) or STEADY_CHECKS[self.check]).wording
        assert wording is not None, "a check that bounds a figure declares its wording"
        return wording

    @property
    def _period_phrase(self) -> str:
        """The period in words, such as "before the fault" or "during the second fault"."""
        faults = [fault.name for fault in self.run.faults]
        all_of_them = "the faults" if len(faults) > 1 else "the fault"
        phrases = {
            "before": f"before {all_of_them}" if faults else "under load",
            "warmUp": "during the warm-up",
            "fault": f"during {all_of_them}" if self.is_whole else "during one of the faults",
            "change": "during the change",
            "after": f"after {all_of_them}" if faults else "in the end",
            "settle": "in the end",
        }
        if self.period in phrases:
            return phrases[self.period]
        if self.period in self.run.scenario_spec.phase_names:
            return f"during {self.period}"
        if len(faults) == 1:
            return "during the fault"
        position = next(
            index for index, name in enumerate(faults) if name.endswith(get_fault_suffix(self.period))
        )
        return (
            f"during the {_ORDINALS[position]} fault" if position < len(_ORDINALS) else "during a later fault"
        )


def get_fault_suffix(period: str) -> str:
    """Returns the end of the name of the fault that the period `timeline.N` refers to."""
    return f"-fault-{int(period.removeprefix('timeline.')) + 1}"
