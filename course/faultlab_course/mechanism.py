"""The state that explains a run's outcome, as a step carries it: a few kinds of panel that all systems share.

A panel holds only what the run has at that step. Players draw it, and mark what differs from the step before.
They match panels by their `title`, and rows, logs and quorums by their `name`, so those must stay the same
from step to step.

A drawing for each lesson would contradict the run after a change of settings, and a program for each system
would have to be written for both the page and the terminal.
"""

from collections.abc import Iterable, Mapping, Sequence
from itertools import pairwise
from typing import Literal

import msgspec

Tone = Literal["plain", "main", "good", "warn", "bad"]
"""A colour. The text must say the same, because not everybody sees it."""

MAX_COLUMNS = 5
"""The limit for logs that are drawn side by side.

More columns do not fit on a phone, and appear only where logs differ.
"""


class RunDocument(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True, rename="camel"):
    """The base class of the structs that make up a run's JSON document."""


class _Panel(RunDocument, frozen=True, kw_only=True, tag_field="kind"):
    title: str
    note: str = ""
    """How to read the panel, or what follows from it."""


class Cell(RunDocument, frozen=True, kw_only=True):
    """One value of a table."""

    text: str = ""
    detail: str = ""
    """Smaller text below the main text."""
    tone: Tone = "plain"
    share: float | None = None
    """A fraction from 0 to 1, drawn as a bar."""
    ticking: bool = False
    """Whether the value changes with time alone, like a timer, so that its changes are not marked."""


class Row(RunDocument, frozen=True, kw_only=True):
    """A member, a key or whatever else a table lists."""

    name: str
    cells: tuple[Cell, ...]


class Table(_Panel, frozen=True, kw_only=True, tag="table"):
    """Variables, such as each member's term or each copy's timestamp."""

    columns: tuple[str, ...]
    """The heading of the rows' names, and then one for each cell."""
    rows: tuple[Row, ...]
    figure: Literal["history", "storage"] | None = None
    """How a page draws the cells: as operations on each row's time line, or as a cache and a disk."""


class Entry(RunDocument, frozen=True, kw_only=True):
    """An entry of a log, or several consecutive ones that are alike."""

    first: int
    last: int
    text: str = ""
    term: int | None = None
    settled: bool = False
    """Committed, acknowledged or processed, as the panel's note says."""


class Log(RunDocument, frozen=True, kw_only=True):
    """The entries that one member has."""

    name: str
    entries: tuple[Entry, ...]
    position: str = ""
    """Such as `commit 4` or `offset 2`."""


class Logs(_Panel, frozen=True, kw_only=True, tag="logs"):
    """Logs side by side. Entries with the same `first` share a column; `align_logs` arranges that."""

    logs: tuple[Log, ...]


class Vote(RunDocument, frozen=True, kw_only=True):
    """One member's answer in a quorum."""

    member: str
    answer: Literal["yes", "no", "none", "spare"]
    """A spare answer was given, but the quorum was complete without it."""
    text: str = ""
    """What it answered, if that matters."""


class Quorum(RunDocument, frozen=True, kw_only=True):
    """The answers that somebody has collected."""

    name: str
    needed: int
    votes: tuple[Vote, ...]

    @property
    def count(self) -> int:
        """How many have said yes."""
        return sum(vote.answer == "yes" for vote in self.votes)


class Quorums(_Panel, frozen=True, kw_only=True, tag="quorums"):
    """Votes, promises or acknowledgements, each against the number that is needed."""

    quorums: tuple[Quorum, ...]


class Arc(RunDocument, frozen=True, kw_only=True):
    """A section of a ring. Positions on the ring go from 0 to 1."""

    start: float
    end: float
    owner: str
    moved: bool = False
    """Whether the section had another owner when the run began."""


class Ring(_Panel, frozen=True, kw_only=True, tag="ring"):
    """The hashes of a partitioned store, and who owns which."""

    owners: tuple[str, ...]
    arcs: tuple[Arc, ...]
    keys: tuple[float, ...] = ()
    """The position of each key on the ring."""


class Statement(RunDocument, frozen=True, kw_only=True):
    """One statement of a transaction."""

    transaction: str
    text: str = ""
    """What it did, in plain words."""
    sql: str = ""
    """The statement as an application would write it, on a table such as `doctors`."""
    sent: str = ""
    """The statement that the lab's load sent for it, if that differs."""
    result: str = ""
    tone: Tone = "plain"


class Schedule(_Panel, frozen=True, kw_only=True, tag="schedule"):
    """Transactions side by side, with their statements in one order. Later steps only add statements."""

    transactions: tuple[str, ...]
    statements: tuple[Statement, ...]


class Dependency(RunDocument, frozen=True, kw_only=True):
    """A transaction of a cycle, and why it must come before the next."""

    name: str
    why: str


class Cycle(_Panel, frozen=True, kw_only=True, tag="cycle"):
    """Each transaction must come before the next, and the last before the first."""

    dependencies: tuple[Dependency, ...]


class Span(RunDocument, frozen=True, kw_only=True):
    """A stretch of a time line, in seconds from its beginning. An instant has the same start and end."""

    start: float
    end: float


class Lane(RunDocument, frozen=True, kw_only=True):
    """One line of a time line, such as a client's leases."""

    name: str
    text: str = ""
    spans: tuple[Span, ...] = ()
    tone: Tone = "plain"
    dial: float | None = None
    """The share of a lease that has passed on its owner's clock, from 0 to 1. It is drawn as a clock."""


class Timeline(_Panel, frozen=True, kw_only=True, tag="timeline"):
    """What has happened so far in a period of the run, on one axis."""

    seconds: float
    """The length of the axis."""
    now: float
    lanes: tuple[Lane, ...]


class RingNode(RunDocument, frozen=True, kw_only=True):
    """A node on a ring. It owns the positions after the node before it, up to its own."""

    name: str
    position: int


class RingKey(RunDocument, frozen=True, kw_only=True):
    """A key at the position of its hash."""

    position: int
    holder: str
    """The node that stores the key now."""
    moved: bool = False


class NodeRing(_Panel, frozen=True, kw_only=True, tag="nodeRing"):
    """The ring of consistent hashing, with the nodes themselves on it."""

    size: int
    """The number of positions, which begin at 0."""
    nodes: tuple[RingNode, ...]
    """In the order in which they joined."""
    keys: tuple[RingKey, ...]


class ClockEvent(RunDocument, frozen=True, kw_only=True):
    """An event of a space-time diagram, with its member's logical clock after the event."""

    member: str
    text: str
    stamp: str
    cause: int | None = None
    """If the event is the receipt of a message, the index of the event after which that was sent."""
    lost_to: tuple[str, ...] = ()
    """The members to which a message was sent after this event, and lost."""


class SpaceTime(_Panel, frozen=True, kw_only=True, tag="spaceTime"):
    """A line for each member, with its events in their true order. Later steps only add events."""

    members: tuple[str, ...]
    events: tuple[ClockEvent, ...]


class Reader(RunDocument, frozen=True, kw_only=True):
    """A consumer of a shared log."""

    name: str
    offset: int | None
    """The position of its next entry, or None while it is down."""


class SharedLog(_Panel, frozen=True, kw_only=True, tag="sharedLog"):
    """One log, and the position of each of its readers."""

    entries: tuple[str, ...]
    """The entries from offset 0 on."""
    readers: tuple[Reader, ...]


Panel = Table | Logs | Quorums | Ring | Schedule | Cycle | Timeline | NodeRing | SpaceTime | SharedLog


def make_row(name: str, *cells: Cell | str) -> Row:
    """Returns a row in which each string becomes a plain cell."""
    return Row(name=name, cells=tuple(Cell(text=cell) if isinstance(cell, str) else cell for cell in cells))


def make_votes(members: Iterable[str], answers: Mapping[str, bool]) -> tuple[Vote, ...]:
    """Returns a vote for each member: `yes` or `no` as in `answers`, or `none` if it has not answered."""
    result: list[Vote] = []
    for member in members:
        if member in answers:
            result.append(Vote(member=member, answer="yes" if answers[member] else "no"))
        else:
            result.append(Vote(member=member, answer="none"))
    return tuple(result)


def align_logs(logs: Sequence[Log]) -> tuple[Log, ...]:
    """Folds logs of single entries into shared columns, about MAX_COLUMNS of them.

    Entries share a column only if no log ends, or changes its term or `settled`, between them. So folding
    hides what the entries say, but never where the logs differ. The latest entries are unfolded first.
    """
    starts: set[int] = set()
    for log in logs:
        if log.entries:
            starts |= {log.entries[0].first, log.entries[-1].last + 1}
        for before, entry in pairwise(log.entries):
            if (before.term, before.settled) != (entry.term, entry.settled):
                starts.add(entry.first)
    if not starts:
        return tuple(logs)
    indexes = range(min(starts), max(starts))
    # Of a long log only the last entry gets a column of its own: more would show nothing new.
    for index in reversed(indexes if len(indexes) <= 2 * MAX_COLUMNS else indexes[-1:]):
        if len(starts) <= MAX_COLUMNS:
            starts.add(index)
    spans = [(first, following - 1) for first, following in pairwise(sorted(starts))]
    return tuple(msgspec.structs.replace(log, entries=_fold_entries(log.entries, spans)) for log in logs)


def _fold_entries(entries: Sequence[Entry], spans: Iterable[tuple[int, int]]) -> tuple[Entry, ...]:
    """Returns one entry for each (first, last) span of indexes whose first entry the log has.

    A span of several entries is folded into one with the text `…`.
    """
    by_index = {entry.first: entry for entry in entries}
    folded: list[Entry] = []
    for first, last in spans:
        if first == last and first in by_index:
            folded.append(by_index[first])
        elif first in by_index:
            folded.append(msgspec.structs.replace(by_index[first], last=last, text="…"))
    return tuple(folded)
