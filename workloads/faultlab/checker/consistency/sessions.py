"""The session guarantees of Terry et al. (1994). Each names writes that a read must see.

A list shows whether it contains them. A register must return one of them or a newer value, where "newer" is
any order of the key's writes that the session sticks to. That order extends the order of versions if the
history has them, and the causal order otherwise.

The guarantees say nothing about atomicity, so the steps of a transaction count one by one. Only a cas is left
as a node that both reads and writes.

One order for all sessions would blame `readYourWrites` for clients that disagree about concurrent writes.
"""

from collections.abc import Hashable, Iterator
from dataclasses import dataclass, field
from enum import Enum
from itertools import chain, groupby
from typing import NamedTuple

from faultlab.checker.consistency.graph import Cycle, DependencyGraph, Edge, iter_session_edges, read_edges
from faultlab.checker.consistency.history import Key, Node, Read, ResolvedHistory, iter_set_bits
from faultlab.checker.consistency.visibility import find_inversions


class Guarantee(Enum):
    """A session guarantee. Its value lists the shapes of the paths from a write to a read that must see it.

    In `wr wr`, the operation in the middle is a cas.
    """

    READ_YOUR_WRITES = ("session",)
    MONOTONIC_READS = ("wr session",)
    MONOTONIC_WRITES = ("session wr", "session wr session")
    WRITES_FOLLOW_READS = ("wr session wr", "wr session wr session", "wr wr", "wr wr session")


class _Session(NamedTuple):
    """Sets of writes, after one operation of a session."""

    required: int = 0
    """The writes that the session's next read must see."""
    passed_on: int = 0
    """The writes that a reader of the session's next write must see."""
    carried: int = 0
    """The writes that a reader of this operation must see."""


@dataclass(slots=True)
class _View:
    """One session's knowledge of one register.

    The required writes only grow. So if the session's order has a cycle, it has one that involves at most two
    reads: each returns a write that the other one had to see.
    """

    known: int = 0
    """The required writes and all older ones."""
    overwritten: int = 0
    """The writes that must not be read any more."""
    returned: int = 0
    """The writes that were read and are not yet in `known`."""
    hidden: dict[int, int] = field(default_factory=dict)
    """Maps each write in `returned` to the writes that it is newer than: those `known` when it was read."""


def check_sessions(guarantees: tuple[Guarantee, ...], history: ResolvedHistory) -> None:
    """Raises Cycle unless every session has all of the guarantees."""
    steps = history
    if history.transactional:
        DependencyGraph(
            history
        ).sort_topologically()  # transactions may read from each other although their steps have an order
        steps = history.split_transactions()
        history.doubt = history.doubt or steps.doubt
    _SessionCheck(guarantees, steps).run()


class _SessionCheck:
    def __init__(self, guarantees: tuple[Guarantee, ...], history: ResolvedHistory) -> None:
        self._guarantees = guarantees
        self._graph = graph = DependencyGraph(history)
        self._carried = {key: [0] * len(key.writers) for key in history.keys.values() if key.is_list}
        registers = [key for key in history.keys.values() if key.writers and not key.is_list]
        self._by_version = {key: order for key in registers if (order := _compute_version_order(key))}
        if len(self._by_version) < len(registers):
            graph.compute_write_order()
        graph.earlier.update(self._by_version)

    def run(self) -> None:
        """Raises Cycle if a read misses a write that the guarantees require, or a list is out of order."""
        views: dict[tuple[Hashable, Key], _View] = {}
        for read, required in self._iter_requirements():
            if read.key.is_list or not read.observed:
                if missing := required & ~read.elements:
                    raise self._build_missed_write_cycle(read, missing.bit_length() - 1, [])
            elif not self._may_return(
                views.setdefault((read.node.session, read.key), _View()), read, required
            ):
                raise self._explain(read, required)
        for key, carried in self._carried.items():
            if any(carried):
                for edge in find_inversions(key, carried):
                    raise Cycle(self._graph, [*self._graph.find_path(edge.after, edge.before), edge])

    def _iter_requirements(self) -> Iterator[tuple[Read, int]]:
        """Yields each read with the bit set of the writes of its key that the guarantees oblige it to see.

        Also stores in `_carried` the writes that each write carries with it.
        """
        own_writes, own_reads, pass_writes, pass_reads = (
            guarantee in self._guarantees for guarantee in Guarantee
        )
        states: dict[Node, _Session] = {}
        newest: dict[tuple[Hashable, Hashable], int] = {}
        for node, _ in self._graph.walk(states, len(_Session._fields)):
            required, carried, _carried = states[node.previous] if node.previous else _Session()
            if pass_writes or pass_reads:
                for source in reversed(node.sources):
                    # A session's later writes carry all that its earlier ones do.
                    if source.operation.index >= newest.get(pair := (node.session, source.session), -1):
                        newest[pair] = source.operation.index
                        required |= states[source].carried
            seen = 0
            written = node.written()
            for read in node.reads:
                yield read, read.key.select(required)
                if read.observed:
                    seen |= (read.elements or 1 << read.observed[0]) << read.key.offset
            if pass_reads:
                carried |= seen
            for key, number in node.writes.items():
                if key in self._carried:
                    self._carried[key][number] = key.select(carried)
            required |= (written if own_writes else 0) | (seen if own_reads else 0)
            passed_on = carried | written if pass_writes else carried
            states[node] = _Session(required, passed_on, carried)

    def _may_return(self, view: _View, read: Read, required: int) -> bool:
        """Returns whether the read's result fits the session's view of the register, and updates the view."""
        source = read.observed[0]
        earlier = self._graph.earlier[read.key]
        for number in self._graph.iter_latest_writes(read.key, required & ~view.known):
            view.overwritten |= earlier[number]
            view.known |= earlier[number] | 1 << number
        for number in iter_set_bits(view.returned & view.known):
            view.overwritten |= view.hidden.pop(number)
        view.returned = view.returned & ~view.known | 1 << source
        view.hidden[source] = view.known & ~(1 << source)
        return not view.overwritten >> source & 1

    def _explain(self, read: Read, required: int) -> Cycle:
        """Returns the cycle that proves the read stale: a required write is newer than the one that the read
        returned, and the premises say why.
        """
        key = read.key
        source = read.observed[0]
        if (newer := self._find_same_or_newer(key, required & ~(1 << source), source)) is not None:
            return self._build_missed_write_cycle(read, newer, self._prove_older(key, source, newer))
        for other, its_required in self._iter_requirements():
            if (other.key, other.node.session) != (key, read.node.session) or other.observed in (
                (),
                (source,),
            ):
                continue
            between = other.observed[0]
            hidden = self._find_same_or_newer(key, its_required, source)
            newer = self._find_same_or_newer(key, required, between)
            if hidden is not None and newer is not None:
                premises = [
                    *self._prove_older(key, source, hidden),
                    *self._find_obligation_path(key.writers[hidden], other),
                    Edge(key.writers[hidden], key.writers[between], "ww", other),
                    *self._prove_older(key, between, newer),
                ]
                return self._build_missed_write_cycle(read, newer, premises)
        raise AssertionError("a write is overwritten only by a required write or through an earlier read")

    def _find_same_or_newer(self, key: Key, writes: int, number: int) -> int | None:
        """Returns the lowest of the bit set `writes` that is the write `number` or a newer one; None if there
        is none.
        """
        earlier = self._graph.earlier[key]
        return min(
            (write for write in iter_set_bits(writes) if write == number or earlier[write] >> number & 1),
            default=None,
        )

    def _prove_older(self, key: Key, old: int, new: int) -> list[Edge]:
        """Returns the edges that show that the write `old` precedes the write `new`; none if they are the
        same.
        """
        if old == new:
            return []
        ends = key.writers[old], key.writers[new]
        return [Edge(*ends, "version")] if key in self._by_version else self._graph.find_path(*ends)

    def _build_missed_write_cycle(self, read: Read, number: int, premises: list[Edge]) -> Cycle:
        """Returns the cycle that shows that the read had to see write `number` of its key, and missed it."""
        writer = read.key.writers[number]
        return Cycle(
            self._graph,
            [*self._find_obligation_path(writer, read), Edge(read.node, writer, "rw", read)],
            premises,
        )

    def _find_obligation_path(self, writer: Node, read: Read) -> list[Edge]:
        """Returns the path by which one of the guarantees obliges the read to see the writer."""
        for shape in chain.from_iterable(guarantee.value for guarantee in self._guarantees):
            # Walk the shape backwards from the read, keeping a path from each node that is reached.
            paths: dict[Node, list[Edge]] = {read.node: []}
            for kind in reversed(shape.split()):
                visited: set[Node] = set()
                longer_paths: dict[Node, list[Edge]] = {}
                for node, path in paths.items():
                    for edge in read_edges(node) if kind == "wr" else iter_session_edges(node, visited):
                        longer_paths[edge.before] = [edge, *path]
                paths = longer_paths
            if writer in paths:
                return paths[writer]
        raise AssertionError("every required write has a path of its guarantee's shape")


def _compute_version_order(key: Key) -> list[int] | None:
    """Returns, for each write, the set of writes with a lower version; None if an effective write has no
    version.
    """
    versions = {
        read.observed[0]: read.node.operation.version
        for read in key.reads
        if read.observed and not read.node.operation.is_write
    }
    for number, writer in enumerate(key.writers):
        if writer.session is not None and versions.get(number) is None:
            versions[number] = writer.operation.version
    if None in versions.values():
        return None
    earlier = [0] * len(key.writers)
    lower = 0
    for _, equal in groupby(sorted(versions, key=lambda number: versions[number] or 0), versions.get):
        before = lower
        for number in equal:
            earlier[number] = before
            lower |= 1 << number
    return earlier
