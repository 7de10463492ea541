"""How a check is declared, and what its function returns.

Every check, whether a system's or the judge's, is one `Check`. It holds the texts that readers see and, in
`by`, the way in which the check is decided. Validation, the reference, `faultlab explain` and `faultlab find`
take what they know about a check from its declaration.
"""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from typing import Literal, NamedTuple

from faultlab.contract.run import CheckRecord, RunEvent
from faultlab.contract.summary import Damage, Figure, Unit
from faultlab.history.events import Event
from faultlab.history.gaps import TimedGap
from faultlab.history.operations import Operation
from faultlab_operator.systems.system_run import SystemRun

DespiteGap = Literal["nothing", "earlierViolation", "anyViolation", "anyResult"]
"""Which results of a check stand if the history has a gap. All others become unknown.

- `earlierViolation`: the check sees only the operations up to the gap, and a violation among them stands.
- `anyViolation`: it sees all recorded operations, and no further operation could explain a violation.
- `anyResult`: it does not depend on the operations.
"""

Judge = Callable[[Sequence[Event], str], CheckRecord]
"""Checks a history against one of the checker's models."""

SelectCertain = Callable[[Sequence[RunEvent], Sequence[Event], Sequence[TimedGap]], Sequence[RunEvent]]
"""Takes the members' events, the history and its gaps, and returns some of the events."""


class Violation(NamedTuple):
    """How a check was violated."""

    message: str
    """One sentence without a full stop, with an example."""
    proof: Sequence[RunEvent] | Sequence[Operation]
    """The events (of an `Invariant`) or operations (of an `OfHistory`) that prove it."""
    damage: Damage | None = None
    """The size of the violation. Without it, the summary can only repeat the check's `violated`."""


class CheckOutcome(NamedTuple):
    """What the function of an `Invariant` or an `OfHistory` found."""

    checked: int
    """How many events or operations could have violated the check.

    If there are none, the result is unknown.
    """
    violation: Violation | None = None
    figures: tuple[Figure, ...] = ()
    """What the check counted, even if it passed."""
    undecided: str = ""
    """Why the check is unknown although no violation was found: `the audit failed`."""


class Measurement(NamedTuple):
    """What the function of a `Measure` found."""

    number: float | None
    """The measured value; None if it could not be measured."""
    explanation: str
    """How the number came about, or why there is none."""
    damage: Damage | None = None
    """What to report if the number exceeds the scenario's bound."""
    figures: tuple[Figure, ...] = ()
    quiet_minimum: float = 0.0
    """The part of a timed number that a busy machine cannot have caused."""


class Invariant(NamedTuple):
    """Decides a check from the members' events. It runs in every run, once for each component of the system.

    A violation is proof, even in a run that is otherwise invalid.
    """

    run: Callable[[Sequence[RunEvent]], CheckOutcome]
    """The pure function that decides the check."""
    again: Callable[[Sequence[Event], Judge], CheckRecord] | None = None
    """A second function that decides the same question from the history that the members wrote.

    If the two results differ, one of the sources is wrong, and the check is unknown. An `unknown` record with
    operations is compatible with both results, so the members' events decide. The record's damage and figures
    count if `run` returns none.
    """
    idle: str = ""
    """The message for a run that never exercised the invariant, if that is normal.

    The check is then omitted unless the scenario expects it. Empty if every run exercises the invariant.
    """
    select_certain: SelectCertain = lambda *_: ()
    """Selects the events that prove a violation although the history, which `again` needs, has a gap."""


class OfHistory(NamedTuple):
    """Decides a check by the clients' operations, if a scenario expects it or its anomaly.

    A violation is proof, even in a run that is otherwise invalid.
    """

    run: Callable[[SystemRun], CheckOutcome]
    """The pure function that decides the check."""


class Measure(NamedTuple):
    """Decides a check by a number, which a scenario bounds: `{check: NAME, atMost: "1.25"}`."""

    take: Callable[[SystemRun], Measurement]
    """The pure function that measures the number."""
    of_load: bool = True
    """Whether the measurement needs a load."""
    is_timed: bool = False
    """Whether the number depends on how fast the members run, so that a busy machine can spoil it."""
    ending_s: int = 0
    """Set if the number is about so many seconds before `SystemRun.ending`. `during` can name a phase."""


class Wording(NamedTuple):
    """How a summary states the value of a figure that a check bounds."""

    label: str
    unit: Unit
    clause: str
    """A template with the placeholders `value` and `requests`. The latter may also be "operations"."""


@dataclass(frozen=True, kw_only=True)
class Check[ByT]:
    """A property that a run can confirm or violate, with all the texts that readers see about it."""

    name: str
    """The name by which a scenario expects the check: `{check: NAME}`."""
    question: str
    """What the check asks: `Did deleted values stay deleted?`"""
    held: str
    """A clause for a pass, which can be joined to others by "and": `deleted values stayed deleted`."""
    violated: str
    """A clause for a violation, in the same form as `held`: `deleted values came back`."""
    by: ByT
    """How the check is decided. A system's check has an `Invariant`, an `OfHistory` or a `Measure`."""
    anomaly: str | None = None
    """The name by which a scenario expects a violation: `{anomaly: NAME}`."""
    details: str = ""
    """Sentences for the reference, where the question leaves something open, such as the unit of a bound."""
    measures: str = ""
    """The quantity that is compared with the check's bound, such as `the number of voting members`."""
    wording: Wording | None = None
    """Needed if the check bounds a figure of a period."""

    subject: Literal["store", "service", "any"] = "store"
    """What the check can judge: the operations on a store or lock, the requests to a service, or both."""
    of_members: bool = False
    """Whether a store's check needs only its members' events, so that it also works under a Locust file."""
    workloads: tuple[str, ...] | None = None
    """The workloads of a user's own client that can show a violation; None if all can."""
    options: tuple[str, ...] = ()
    """The optional fields of an entry of `expect`, besides those that every check of its family takes."""
    example: Mapping[str, str] | None = None
    """The fields of an entry of `expect` that a healthy system meets, for the reference."""
    depends_on_cpu: bool = False
    """Whether a busy machine can spoil the result, so that the run must watch for that."""
    despite_gap: DespiteGap = "nothing"
    """Which results stand if the history has a gap. An `Invariant` has `select_certain` instead."""

    rule: str = ""
    """Why a violation is a failure, in a sentence or two. `faultlab find` prints it with a finding."""
    remedy: str = ""
    """What usually repairs a violation, in a sentence or two. It goes with `rule`."""
    severity: int = 0
    """Orders a run's violations in a finding, the highest first. Safety violations come before all."""
    is_default: bool = False
    """Whether `faultlab find` expects the check, without further fields, in each experiment on a service."""
    needs_true_clocks: bool = False
    """Whether the check is no default under a fault that moves clocks."""
    needs_faults: bool = False
    """Whether a run without faults cannot decide the check, so that a search's control run leaves it out."""
    suits_any_fault: bool = True
    """False if the right result depends on the fault, so that a search cannot carry the check over."""
    compares_with_start: bool = False
    """Whether it compares a run's end with its start, so that time alone, without a fault, may break it."""

    def __post_init__(self) -> None:
        needed = ["name", "question", "held", "violated"]
        if self.rule or self.remedy:
            needed += ["rule", "remedy"]
        if missing := [field for field in needed if not getattr(self, field)]:
            raise ValueError(f"the check {self.name!r} needs words for: {', '.join(missing)}")

    @property
    def judges_services(self) -> bool:
        return self.subject != "store"

    @property
    def invariant(self) -> bool:
        """Whether it is checked in every run, even if the scenario does not ask for it."""
        return isinstance(self.by, Invariant)

    def with_decider[OtherT](self, by: OtherT) -> Check[OtherT]:
        """Returns a copy of the check whose `by`, which decides it, is replaced."""
        return Check(**{**vars(self), "by": by})
