"""The members' logical clocks, and the stamps that they have given to writes."""

from collections.abc import Iterable, Mapping, Sequence
from typing import Any, Literal, NamedTuple

from msgspec.structs import replace

from faultlab.contract.clocks import Stamp
from faultlab.runtime.logical_clocks import LogicalClocks
from faultlab.sim.simulation import Simulation
from faultlab_course.mechanism import Cell, ClockEvent, Panel, SpaceTime, Table, make_row

_MAX_LABEL_CHARACTERS = 10


class StampedWrite(NamedTuple):
    """A write, with the clocks of the member that took it."""

    text: str
    stamp: Stamp


class _Sent(NamedTuple):
    source: str
    target: str
    label: str
    cause: int
    """The index of the sender's latest event."""
    stamp: Stamp


class SpaceTimeRecorder:
    """Keeps logical clocks that count only what a space-time diagram shows: writes, and their receipts.

    The members' own clocks also count every acknowledgement and repetition, which nobody could follow.
    """

    def __init__(self, kind: Literal["lamport", "vector"], names: Sequence[str]) -> None:
        self._kind = kind
        self._names = tuple(names)
        self._clocks = {name: LogicalClocks(name) for name in names}
        self._events: list[ClockEvent] = []
        self._latest: dict[str, int] = {}
        """The index of each member's latest event."""
        self._in_flight: dict[int, _Sent] = {}
        self._seen: set[tuple[str, str, str, bool]] = set()
        """The source, target and label of each message that is drawn, and whether it was lost."""

    def read_clocks(self, member: str) -> Stamp:
        """Returns a member's clocks without counting an event."""
        return self._get_clocks(member).now()

    def add_write(self, member: str, text: str) -> None:
        """Counts a client's write as an event of the member. Sending the write on is part of that event."""
        self._get_clocks(member).tick()
        self._add_event(member, f"writes {_shorten(text)}", None)

    def on_sent(self, frame: int, source: str, target: str, label: str) -> None:
        """Notes a message that carries data, with the clocks of its sender's latest event."""
        if source in self._latest:
            self._in_flight[frame] = _Sent(
                source, target, label, self._latest[source], self.read_clocks(source)
            )

    def on_arrived(self, frame: int, *, lost: bool) -> None:
        """Counts the receipt of a message as an event, or marks it as lost. Repetitions are ignored."""
        sent = self._in_flight.pop(frame, None)
        if sent is None or (sent.source, sent.target, sent.label, lost) in self._seen:
            return
        self._seen.add((sent.source, sent.target, sent.label, lost))
        if lost:
            cause = self._events[sent.cause]
            self._events[sent.cause] = replace(cause, lost_to=tuple(sorted({*cause.lost_to, sent.target})))
        else:
            self._get_clocks(sent.target).receive((sent.stamp.lamport, dict(sent.stamp.vector)))
            self._add_event(sent.target, f"gets {_shorten(sent.label)}", sent.cause)

    def build_panels(self, writes: Sequence[StampedWrite]) -> tuple[Panel, ...]:
        """Returns the diagram, and a table of the writes' stamps."""
        if self._kind == "lamport":
            rule = "A write adds 1. A receipt takes the larger of its own time and the sender's, and adds 1."
            table = _build_lamport_table(writes)
        else:
            rule = (
                "Each event adds 1 to its server's own entry. A receipt first takes the larger of each"
                " entry and the sender's."
            )
            table = _build_vector_table(writes, self._names)
        diagram = SpaceTime(
            title="Events, with time running downwards",
            note=rule,
            members=tuple(self._clocks),
            events=tuple(self._events),
        )
        return diagram, table

    def _get_clocks(self, member: str) -> LogicalClocks:
        """Returns a member's clocks, which are new for a member that has joined."""
        return self._clocks.setdefault(member, LogicalClocks(member))

    def _add_event(self, member: str, text: str, cause: int | None) -> None:
        """Adds an event with the member's clock as it is now."""
        now = self.read_clocks(member)
        stamp = str(now.lamport) if self._kind == "lamport" else format_vector(now.vector, self._names)
        self._latest[member] = len(self._events)
        self._events.append(ClockEvent(member=member, text=text, stamp=stamp, cause=cause))


def _shorten(write: str) -> str:
    """Returns a write such as `x = 1`, or only its key if both do not fit beside an event."""
    return write if len(write) <= _MAX_LABEL_CHARACTERS else write.partition(" = ")[0]


def format_vector(vector: Mapping[str, int], names: Iterable[str]) -> str:
    """Formats a vector like `[2, 0, 1]`, in the order of `names`."""
    return str([vector.get(name, 0) for name in names])


def _build_lamport_table(writes: Sequence[StampedWrite]) -> Table:
    """Returns a table of the writes' wall and Lamport times, which marks a wall time before its cause."""
    rows = []
    for index, (text, stamp) in enumerate(writes):
        wall = Cell(text=stamp.wall_time[11:23])
        causes = [earlier.stamp for earlier in writes[:index] if _precedes(earlier.stamp, stamp)]
        if any(cause.wall_time > stamp.wall_time for cause in causes):
            wall = Cell(text=wall.text, detail="before its cause", tone="bad")
        rows.append(make_row(f"{index + 1}. {text}", wall, str(stamp.lamport)))
    columns = ("write", "wall time", "Lamport time")
    return Table(title="Writes, in their true order", columns=columns, rows=tuple(rows))


def _build_vector_table(writes: Sequence[StampedWrite], names: Sequence[str]) -> Table:
    """Returns a table of the writes' vectors, which names the earlier writes concurrent with each."""
    rows = []
    for index, (text, stamp) in enumerate(writes):
        unseen = [earlier.text for earlier in writes[:index] if not _precedes(earlier.stamp, stamp)]
        relation = Cell(text="after them" if index else "")
        if unseen:
            relation = Cell(text="concurrent", detail=f"with {', '.join(unseen)}", tone="warn")
        rows.append(
            make_row(f"{index + 1}. {text}", str(stamp.lamport), format_vector(stamp.vector, names), relation)
        )
    return Table(
        title="Writes, in their true order",
        note="Two writes are concurrent if each vector has an entry that is larger than the other's.",
        columns=("write", "Lamport time", "vector", "to earlier writes"),
        rows=tuple(rows),
    )


def _precedes(earlier: Stamp, later: Stamp) -> bool:
    """Returns whether no entry of the first stamp's vector is greater than in the second's."""
    return all(count <= later.vector.get(host, 0) for host, count in earlier.vector.items())


def build_entries_table(simulation: Simulation[Any]) -> Table:
    """Returns a table with each member's vector as a column, which marks entries of replaced processes."""
    now = {name: machine.logical_clocks.now() for name, machine in simulation.machines.items()}
    running = {stamp.host for stamp in now.values()}
    rows = []
    hosts: set[str] = set()
    for current in now.values():
        hosts.update(current.vector)
    for host in sorted(hosts):
        member, _, life = host.partition("@")
        counts = [str(stamp.vector.get(host, "")) for stamp in now.values()]
        ended = "" if host in running else Cell(text="replaced", tone="warn")
        rows.append(make_row(f"{member}, start {life or 1}", *counts, ended))
    return Table(
        title="Each member's vector",
        note="Each column is a vector. It has an entry for every process that the member has heard of.",
        columns=("entry for", *now, "process"),
        rows=tuple(rows),
    )
