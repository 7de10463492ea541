"""What the sandbox's page shows, as finished documents. `web/src/sandbox/documents.ts` has the same."""

from typing import Literal

from faultlab_course.mechanism import Panel, RunDocument, Tone
from faultlab_course.run import Member


class Wire(RunDocument, frozen=True, kw_only=True):
    """The link between two members that exchange messages."""

    one: str
    other: str
    cut: bool


class Flight(RunDocument, frozen=True, kw_only=True):
    """A message on its way."""

    number: int
    """Identifies the message while it travels."""
    source: str
    target: str
    place: int
    """The message's position on its link, from 1 for the oldest. `drop` and `delay` name it by this."""
    label: str
    """A word or two, for the diagram."""
    text: str
    tone: Tone = "plain"
    routine: bool = False
    """Whether this is a heartbeat or the like, at which a step does not stop."""
    fields: tuple[tuple[str, str], ...] = ()
    """The name and value of each field, as the protocol's paper names them."""
    flown_ms: float
    left_ms: float


class Note(RunDocument, frozen=True, kw_only=True):
    """Something that has happened."""

    position: int
    """The first position of the tape at which it has happened."""
    at_ms: int
    text: str
    tone: Tone = "plain"
    by_student: bool = False
    minor: bool = False
    """Whether this only says what became of a message, and not what a member did."""


class Request(RunDocument, frozen=True, kw_only=True):
    """A client's read or write."""

    text: str
    answer: str
    tone: Tone
    start_ms: int
    end_ms: int | None = None
    blamed: bool = False
    """Whether the request is among the few that the checker names as its proof."""


class Check(RunDocument, frozen=True, kw_only=True):
    """An invariant, and how it was first broken, if it was."""

    name: str
    rule: str
    broken: str = ""


class Verdict(RunDocument, frozen=True, kw_only=True):
    """What the checkers say of the run so far."""

    result: Literal["valid", "invalid", "unknown"]
    """Whether the history is linearizable."""
    allows_siblings: bool
    """Whether the model lets a read return the values of several concurrent writes."""
    text: str
    checks: tuple[Check, ...]


class Option(RunDocument, frozen=True, kw_only=True):
    """One value of a setting."""

    spelled: str
    title: str


class Control(RunDocument, frozen=True, kw_only=True):
    """A setting."""

    name: str
    title: str
    chosen: str
    options: tuple[Option, ...]


class Progress(RunDocument, frozen=True, kw_only=True):
    """A goal of a challenge."""

    text: str
    reached: bool


class Difference(RunDocument, frozen=True, kw_only=True):
    """The first point at which something happens with a challenge's weakness that does not without it."""

    position: int
    instead: str
    """What happens there with the weakness."""


class Task(RunDocument, frozen=True, kw_only=True):
    """The challenge, and how far the student has come."""

    name: str
    title: str
    text: str
    hint: str
    lesson: str
    goals: tuple[Progress, ...]
    solved: bool
    replayed: bool
    """Whether some of the actions come from a replay of the solution, and not from the student."""
    safe: bool
    safe_title: str
    compared_link: str
    """Leads to the same actions with the weakness taken away, or with it back."""
    solution_link: str
    guide: str = ""
    """A note on the current actions, during a replay of the solution."""
    difference: Difference | None = None
    """Only a run without the weakness has one."""


class View(RunDocument, frozen=True, kw_only=True):
    """The sandbox at one position."""

    link: str
    """The link that reproduces this view, including all later actions."""
    start_link: str
    """Leads to the same sandbox without any action."""
    system: str
    controls: tuple[Control, ...]
    task: Task | None = None
    position: int
    end: int
    waits_next: bool
    """Whether the next position only lets 10 ms pass."""
    now_ms: int
    members: tuple[Member, ...]
    offers: dict[str, tuple[str, ...]]
    """The verbs that would have an effect on each machine now. Spare machines have `add`."""
    verbs: tuple[str, ...]
    """All verbs that the student may use here."""
    left_column: tuple[str, ...]
    """The members that are drawn opposite the others. Without any, all form a ring."""
    timers: dict[str, float]
    """What is left of each election timer, from 1 to 0."""
    wires: tuple[Wire, ...]
    flights: tuple[Flight, ...]
    state: tuple[Panel, ...]
    notes: tuple[Note, ...]
    """The latest notes, oldest first."""
    requests: tuple[Request, ...]
    """The latest requests, and any earlier ones that are blamed."""
    verdict: Verdict


class ChallengeEntry(RunDocument, frozen=True, kw_only=True):
    """A challenge in a list."""

    name: str
    title: str
    short_title: str
    link: str


class SystemEntry(RunDocument, frozen=True, kw_only=True):
    """What the page shows of a system before the simulator has loaded."""

    name: str
    title: str
    about: str
    why_it_lacks: str
    link: str
    challenges: tuple[ChallengeEntry, ...]
