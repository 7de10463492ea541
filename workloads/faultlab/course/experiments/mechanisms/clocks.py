"""The members' wall clocks and logical clocks, and the stamps that they have given to writes."""

from collections.abc import Iterable, Mapping, Sequence
from typing import Any, Literal, NamedTuple

from faultlab.contract.clocks import Stamp
from faultlab.course.mechanism import Cell, Panel, Table, make_row
from faultlab.sim.simulation import Simulation

from .values import format_time_of_day


class StampedWrite(NamedTuple):
    """A write, with the clocks of the member that took it."""

    text: str
    stamp: Stamp


def build_clock_panels(
    simulation: Simulation[Any], kind: Literal["lamport", "vector", "entries"], writes: Sequence[StampedWrite]
) -> tuple[Panel, ...]:
    """Returns a table of the members' clocks now, and a table of the writes' stamps.

    The kind `entries` returns only one table, which shows each entry of the vectors.
    """
    now = {name: machine.logical_clocks.now() for name, machine in simulation.machines.items()}
    if kind == "entries":
        return (_build_entries_table(now),)
    members = []
    for name, stamp in now.items():
        if kind == "lamport":
            wall = Cell(text=format_time_of_day(simulation.machines[name].clock.wall_us()), ticking=True)
            members.append(make_row(name, wall, str(stamp.lamport)))
        else:
            members.append(make_row(name, str(stamp.lamport), format_vector(stamp.vector, now)))
    columns = ("wall time", "Lamport time") if kind == "lamport" else ("Lamport time", "vector")
    clocks = Table(title="Clocks now", columns=("member", *columns), rows=tuple(members))
    return clocks, _build_lamport_table(writes) if kind == "lamport" else _build_vector_table(
        writes, list(now)
    )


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


def _build_entries_table(now: Mapping[str, Stamp]) -> Table:
    """Returns a table with each member's vector as a column, which marks entries of replaced processes."""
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
