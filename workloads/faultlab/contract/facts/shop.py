"""The facts of the events of an OrderProcessing. Orders have their full names."""

import msgspec

from faultlab.contract.facts import Facts


class InDoubt(Facts, frozen=True):
    """A participant of two-phase commit has voted yes, and has heard no decision for a while."""

    EVENTS = ("InDoubt", "StillPrepared")
    order: str
    tables: tuple[str, ...]
    """The tables in which the transaction holds row locks."""


class Resolution(Facts, frozen=True):
    """A participant that was in doubt has applied the decision."""

    EVENTS = ("DoubtResolved",)
    order: str
    committed: bool


class SagaAction(Facts, frozen=True):
    """Something unusual about one step or compensation of a saga."""

    EVENTS = ("StepTimedOut", "CompensatedEarly", "LateStepIgnored", "DuplicateIgnored")
    order: str
    action: str
    """`reserve`, `release`, ..."""


class ResumedSagas(Facts, frozen=True):
    """A restarted orchestrator has found unfinished sagas in its log."""

    EVENTS = ("SagasResumed",)
    commands: dict[str, str]
    """The command that the orchestrator sends again, by order."""


class LateRow(Facts, frozen=True):
    """A relay has published a row of its outbox after one with a higher number."""

    EVENTS = ("CommittedLate",)
    order: str
    number: int
    after: int


class OffsetJump(Facts, frozen=True):
    """A reader asked its log for one offset, and got another."""

    EVENTS = ("MessagesMissed", "LogTruncated")
    wanted: int
    got: int


class ModelCheckpoint(Facts, frozen=True):
    """A projector's read model after `position` messages of its log."""

    EVENTS = ("ModelAt",)
    position: int
    digest: int
    projection: str


class Progress(msgspec.Struct, frozen=True, array_like=True):
    """One local transaction of an order."""

    order: str
    item: str
    result: str
    """A state of the order (`pending`), an effect (`charged`, `refunded`), or a refusal (`declined`)."""


class Work(Facts, frozen=True):
    """What a member did since its last such event. Only the page's diagrams read it."""

    EVENTS = ("Worked",)
    steps: tuple[Progress, ...] = ()
    skipped: int = 0
    """The number of steps that did not fit."""
    published: dict[str, int] = msgspec.field(default_factory=dict)
    """The number of messages for each role's queue or log."""
    taken: int = 0
    """The number of messages that the member took from its own queue or log."""
    offset: int | None = None
    """The next offset that it reads, on a log."""
    keeps_up: bool = False
    """Whether it spent most of the time waiting for messages, so that none can be waiting for it."""
