"""The three ways in which systems written for earlier releases declare checks. Each becomes a `Check`."""

from collections.abc import Callable, Mapping, Sequence
from typing import Any, NamedTuple

from faultlab.contract.run import CheckRecord, RunEvent
from faultlab.history.events import Event
from faultlab_operator.systems.checks import (
    Check,
    CheckReturn,
    Invariant,
    Judge,
    Measure,
    OfHistory,
    make_default_phrases,
)
from faultlab_operator.systems.system_run import SystemRun

KINDS_BY_KEYWORD = {"checks": Invariant, "judges": OfHistory, "measures": Measure}
"""The keywords of `System` that take these declarations by name."""


class MembersCheck(NamedTuple):
    """See `Invariant`."""

    meaning: str
    run: Callable[[Sequence[RunEvent]], CheckReturn]
    anomaly: str | None = None
    again: Callable[[Sequence[Event], Judge], CheckRecord] | None = None
    idle: str = ""


class HistoryCheck(NamedTuple):
    """See `OfHistory`."""

    meaning: str
    run: Callable[[SystemRun], CheckReturn]
    anomaly: str | None = None


class MembersMeasure(NamedTuple):
    """See `Measure`."""

    meaning: str
    take: Callable[[SystemRun], tuple[float | None, str]]
    of_load: bool = True


def convert_legacy_checks(
    by_name: Mapping[str, MembersCheck | HistoryCheck | MembersMeasure],
) -> list[Check[Any]]:
    """Converts old declarations to `Check`s. They have no phrases, so a summary calls them by their names."""
    checks: list[Check[Any]] = []
    for name, old in by_name.items():
        by: Invariant | OfHistory | Measure
        if isinstance(old, MembersCheck):
            by = Invariant(old.run, old.again, old.idle)
            anomaly = old.anomaly
        elif isinstance(old, HistoryCheck):
            by = OfHistory(old.run)
            anomaly = old.anomaly
        else:
            by = Measure(old.take, old.of_load)
            anomaly = None
        held, violated = make_default_phrases(name)
        question = old.meaning or f"Did {name} hold?"
        checks.append(
            Check(name=name, question=question, held=held, violated=violated, by=by, anomaly=anomaly)
        )
    return checks
