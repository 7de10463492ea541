"""How a check is declared, and what its function returns.

Every check, a system's or the judge's, is one `Check`: its words, and in `by` the way in which it is decided.
"""

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Any, Generic, NamedTuple, TypeVar

from faultlab.contract.lesson import Damage, Figure
from faultlab.contract.run import CheckRecord, RunEvent
from faultlab.history.events import Event
from faultlab.history.operations import Operation
from faultlab_operator.systems.system_run import SystemRun

ByT = TypeVar("ByT", covariant=True)
OtherT = TypeVar("OtherT")

Judge = Callable[[Sequence[Event], str], CheckRecord]
"""Checks a history against one of the checker's models."""


class Violation(NamedTuple):
    """How a check was violated."""

    message: str
    """One sentence without a full stop, with an example."""
    proof: Sequence[RunEvent] | Sequence[Operation]
    """The events (of an `Invariant`) or operations (of an `OfHistory`) that prove it."""
    damage: Damage | None = None
    """Its size. Without one, the lesson can only say the check's `violated`."""


class CheckOutcome(NamedTuple):
    """What the function of an `Invariant` or an `OfHistory` found."""

    checked: int
    """The number of events or operations that could have violated the check. If none did, it is unknown."""
    violation: Violation | None = None
    figures: tuple[Figure, ...] = ()
    """What it counted, also if it held."""
    undecided: str = ""
    """Why the check is unknown although no violation was found: `the audit failed`."""


Outcome = CheckOutcome
"""Its name in the guides of earlier releases."""


class Measurement(NamedTuple):
    """What the function of a `Measure` found."""

    number: float | None
    """None if it cannot be stated."""
    explanation: str
    """How the number came about, or why there is none."""
    damage: Damage | None = None
    """What to report if the number exceeds the scenario's bound."""
    figures: tuple[Figure, ...] = ()


Returned = CheckOutcome | tuple[int, tuple[str, Sequence[Any]] | None]
"""A `CheckOutcome`, or a plain tuple of its first two fields."""


def outcome_of(returned: Returned) -> CheckOutcome:
    """Gives a plain tuple the names and defaults of a `CheckOutcome`."""
    if isinstance(returned, CheckOutcome):
        return returned
    checked, violation = returned
    return CheckOutcome(checked, None if violation is None else Violation(*violation))


class Invariant(NamedTuple):
    """Decides a check by the members' events, in every run, for each part of the system by itself.

    A violation is proof, even in a run that is otherwise invalid.
    """

    run: Callable[[Sequence[RunEvent]], Returned]
    """Pure."""
    again: Callable[[Sequence[Event], Judge], CheckRecord] | None = None
    """Answers the same question by the history that members wrote. Where the two answers differ, one of those
    who gave them is wrong, and nothing is known. An `unknown` with operations allows for both answers: then
    the members' events decide. The record's damage and figures count if `run` gives none."""
    idle: str = ""
    """The message for a run that never exercised the invariant, which is normal. The check is then omitted
    unless the scenario expects it. Empty: every run has something."""


class OfHistory(NamedTuple):
    """Decides a check by the clients' operations, if a scenario expects it or its anomaly.

    A violation is proof, even in a run that is otherwise invalid.
    """

    run: Callable[[SystemRun], Returned]
    """Pure."""


class Measure(NamedTuple):
    """Decides a check by a number, which a scenario bounds: `{check: NAME, atMost: "1.25"}`."""

    take: Callable[[SystemRun], Measurement | tuple[float | None, str]]
    """Pure."""
    of_load: bool = True
    """Whether it needs a load."""
    is_timed: bool = False
    """Whether the number depends on how fast the members run, so that a busy machine can spoil it."""


@dataclass(frozen=True, kw_only=True)
class Check(Generic[ByT]):
    """A property that a run can show to hold or to be violated, with all the words that readers see of it."""

    name: str
    """As in `{check: NAME}`."""
    question: str
    """`Did deleted values stay deleted?`"""
    held: str
    """A clause that can be joined to others by "and": `deleted values stayed deleted`."""
    violated: str
    """Likewise: `deleted values came back`."""
    by: ByT
    """For a system's check an `Invariant`, an `OfHistory` or a `Measure`."""
    anomaly: str | None = None
    """As in `{anomaly: NAME}`, by which a scenario expects a violation."""
    details: str = ""
    """Sentences for the reference, where the question leaves something open, such as the unit of a bound."""
    measures: str = ""
    """The quantity that is compared with the check's bound, such as `the number of voting members`."""

    def __post_init__(self) -> None:
        if missing := [word for word in ("name", "question", "held", "violated") if not getattr(self, word)]:
            raise ValueError(f"the check {self.name!r} needs words for: {', '.join(missing)}")

    @property
    def invariant(self) -> bool:
        """Whether it is checked in every run, even if the scenario does not ask for it."""
        return isinstance(self.by, Invariant)

    def decided(self, by: OtherT) -> "Check[OtherT]":
        """Returns the same check, decided in another way."""
        return Check(**{**vars(self), "by": by})


def plain_phrases(name: str) -> tuple[str, str]:
    """`held` and `violated` for a check of which only the name is known."""
    return f"{name} held", f"{name} was violated"
