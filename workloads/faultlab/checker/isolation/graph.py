"""The dependency graph of one level. A cycle in it is an anomaly that the level forbids.

For snapshot isolation each transaction has two nodes, its start and its commit. rw leads from a start to a
commit, and every other edge from a commit to a start, so no cycle has two rw in a row (Cerone and Gotsman,
"Analysing Snapshot Isolation", 2016). At the other levels both are the same node.

Where many transactions precede many others, the edges pass through hubs, which keeps their number linear.
"""

from bisect import bisect_left
from collections.abc import Iterable, Iterator, Sequence
from itertools import chain, compress, pairwise, repeat
from typing import NamedTuple

from faultlab.checker.isolation.levels import Level, Order, Rule
from faultlab.checker.isolation.result import Kind, Reason
from faultlab.checker.isolation.transactions import Key, Transactions
from faultlab.checker.isolation.versions import Resolved, Run, Versions


class Label(NamedTuple):
    """Why an edge exists."""

    kind: Kind
    reason: Reason
    key: Key | None = None


class EdgeGroup(NamedTuple):
    """Edges from `befores[i]` to `afters[i]` with one label.

    Edges from a start to its own commit have no label.
    """

    label: Label | None
    befores: Sequence[int]
    afters: Sequence[int]


class Timeline(NamedTuple):
    """The numbers of some transactions, with the start and end times of all transactions."""

    members: list[int]
    starts: list[int]
    ends: list[int]


class IsolationGraph:
    """The dependency graph of a history for one isolation level.

    Nodes are numbers: first the commits, numbered like their transactions, then the starts, then the hubs.
    """

    def __init__(
        self,
        transactions: Transactions,
        resolved: Resolved,
        level: Level,
        *,
        by_lines: bool = False,
        punctual: Timeline | None = None,
    ) -> None:
        """Builds the graph. With `by_lines`, equal times are ordered as the lines of the history are.

        The `punctual` transactions have to commit in the order of their times, whatever the level.
        """
        self.transactions = transactions
        self.resolved = resolved
        self.level = level
        self.count = len(transactions)
        self.shift = self.count if level.rule == Rule.SNAPSHOT else 0
        """The distance from a transaction's commit to its start."""
        self.first_hub = self.size = self.count + self.shift
        self.bundles: list[EdgeGroup] = []
        """Where two edges join the same nodes, the one that makes the better proof is first."""
        if self.shift:
            self.bundles.append(EdgeGroup(None, range(self.shift, self.first_hub), range(self.count)))
        for versions in resolved.versions:
            self._add_writes(versions)
        if level.rule >= Rule.FLOW:
            for versions in resolved.versions:
                self._add_dependencies(Label("wr", "saw", versions.key), *versions.wr)
        if level.rule >= Rule.SNAPSHOT:
            for versions in resolved.versions:
                self._add_overwrites(versions)
        # Real time includes the order of sessions, unless times are equal or uncertain.
        if level.order == Order.SESSION or (level.order and (transactions.widened or not by_lines)):
            self._add_sessions()
        if level.order == Order.REAL_TIME:
            self._add_real_time(by_lines)
        if punctual:
            self._add_timeline(Label("realtime", "realtime"), *punctual, commits=True)
        self.successors: list[list[int]] = [[] for _ in range(self.size)]
        self._degrees = [0] * self.size
        self._link(self.bundles)

    def _link(self, bundles: Iterable[EdgeGroup]) -> None:
        """Adds the groups' edges to the successor lists and in-degrees, except for self-loops."""
        successors = self.successors
        degrees = self._degrees
        for _, befores, afters in bundles:
            for before, after in zip(befores, afters, strict=True):
                if before != after:
                    successors[before].append(after)
                    degrees[after] += 1

    def _to_start_nodes(self, numbers: Sequence[int]) -> Sequence[int]:
        """Returns the transactions' start nodes, which differ from their commits only for snapshots."""
        shift = self.shift
        return [number + shift for number in numbers] if shift else numbers

    def _add_dependencies(self, label: Label, befores: Sequence[int], afters: Sequence[int]) -> None:
        """Adds a group of edges with this label, from the commit of each of `befores` to the start of its
        counterpart in `afters`.
        """
        if shift := self.shift:
            # A loop stays a loop, which is ignored.
            afters = [b if a == b else b + shift for a, b in zip(befores, afters, strict=True)]
        if befores:
            self.bundles.append(EdgeGroup(label, befores, afters))

    def _add_writes(self, versions: Versions) -> None:
        """Adds the write-write edges of one key, including those to its loose versions."""
        key = versions.key
        last = versions.start.last
        self._add_dependencies(Label("ww", "next", key), *versions.ww)
        if not versions.loose:
            return
        firsts = [run.first for run in versions.loose]
        if key.function == "append" and last >= 0:
            self._add_dependencies(Label("ww", "unread", key), [last] * len(firsts), firsts)
        unbroken = versions.updater if key.function == "append" else last
        if unbroken >= 0 and self.level.rule >= Rule.SNAPSHOT:
            self._add_dependencies(Label("ww", "unbroken", key), [unbroken] * len(firsts), firsts)

    def _add_overwrites(self, versions: Versions) -> None:
        """Adds the read-write edges of one key: from each reader to the writers that it missed."""
        label = Label("rw", "missed", versions.key)
        self.bundles.append(EdgeGroup(label, self._to_start_nodes(versions.rw.befores), versions.rw.afters))
        if not (versions.loose and versions.start.readers):
            return
        firsts = [run.first for run in versions.loose]
        # Through the hub a reader that also wrote would reach itself. It is the updater, whose ww edges say
        # more than these would, or else its update was lost, which is a finding of its own.
        writers = set(firsts)
        readers = [number for number in versions.start.readers if number not in writers]
        hub = self._allocate_hubs(1)[0]
        self.bundles.append(EdgeGroup(label, self._to_start_nodes(readers), [hub] * len(readers)))
        self.bundles.append(EdgeGroup(label, [hub] * len(firsts), firsts))

    def _allocate_hubs(self, count: int) -> range:
        """Adds `count` helper nodes that stand for no transaction, and returns their numbers."""
        self.size += count
        return range(self.size - count, self.size)

    def _add_sessions(self) -> None:
        """Adds edges that order the committed transactions of each session by their recorded times."""
        transactions = self.transactions
        starts, ends = list(transactions.starts), list(transactions.ends)
        for number, (earlier, later) in transactions.widened.items():
            starts[number] += earlier
            ends[number] -= later
        starts, ends = _break_ties_by_line(transactions, starts, ends)
        sessions: dict[int | str, list[int]] = {}
        for number in compress(range(self.count), self.resolved.committed):
            sessions.setdefault(transactions.sessions[number], []).append(number)
        for members in sessions.values():
            self._add_timeline(Label("session", "session"), members, starts, ends)

    def _add_real_time(self, by_lines: bool) -> None:
        """Adds edges from each acknowledged transaction to those that began after its end.

        With `by_lines`, the order of the history's lines breaks ties.
        """
        starts, ends = self.transactions.starts, self.transactions.ends
        if by_lines and has_equal_times(self.transactions):
            starts, ends = _break_ties_by_line(self.transactions, starts, ends)
        members = list(compress(range(self.count), self.resolved.committed))
        self._add_timeline(Label("realtime", "realtime"), members, starts, ends)

    def _add_timeline(
        self, label: Label, members: list[int], starts: list[int], ends: list[int], *, commits: bool = False
    ) -> None:
        """Orders each acknowledged member before those that began after its end, by a chain of hubs.

        With `commits` it only precedes their commits, and need not be in their snapshots.
        """
        outcomes = self.transactions.outcomes
        finished = sorted([number for number in members if outcomes[number] == "ok"], key=ends.__getitem__)
        times = [ends[number] for number in finished]
        # For each member, how many members had finished when it began.
        finished_counts = list(map(bisect_left, repeat(times), map(starts.__getitem__, members)))
        cuts = sorted({0, *finished_counts})
        hubs = self._allocate_hubs(len(cuts) - 1)
        hub_at = dict(zip(cuts[1:], hubs, strict=True))
        entered = chain.from_iterable(
            map(repeat, hubs, map(int.__sub__, cuts[1:], cuts, strict=False), strict=False)
        )
        followers = list(compress(members, finished_counts))
        nodes = followers if commits else self._to_start_nodes(followers)
        self.bundles += [
            EdgeGroup(label, finished[: cuts[-1]], list(entered)),
            EdgeGroup(label, hubs[:-1], hubs[1:]),
            EdgeGroup(label, list(map(hub_at.__getitem__, filter(None, finished_counts))), nodes),
        ]

    def iter_ordering_edges(self, first: Run, second: Run) -> Iterator[tuple[Kind, int, int]]:
        """Yields the (kind, before, after) edges that put one run of a key's versions before another."""
        yield "ww", first.last, second.first + self.shift
        for reader in first.readers:
            yield "rw", reader + self.shift, second.first

    def open_keys(self) -> list[Versions]:
        """Returns the versions of the keys on which the order of several loose versions matters; none below
        snapshot isolation.
        """
        if self.level.rule < Rule.SNAPSHOT:
            return []
        # Where transactions run one at a time, any order of them also orders the appends that nobody read.
        return [
            versions
            for versions in self.resolved.versions
            if len(versions.loose) > 1 and (self.shift or versions.key.function != "append")
        ]

    def find_unordered_nodes(self, *, guess: bool = False) -> list[int]:
        """Returns the nodes on or behind a cycle (Kahn's algorithm).

        With `guess`, the loose versions of each key are ordered as their writers finished.
        """
        successors = self.successors
        degrees = list(self._degrees)
        guessed: list[tuple[int, int]] = []
        if guess:
            for versions in self.open_keys():
                for runs in pairwise(run for run in versions.loose if run.first != versions.updater):
                    for _, before, after in self.iter_ordering_edges(*runs):
                        guessed.append((before, after))
        for before, after in guessed:
            successors[before].append(after)
            degrees[after] += 1
        ready = [node for node, degree in enumerate(degrees) if not degree]
        for node in ready:
            for after in successors[node]:
                degrees[after] -= 1
                if not degrees[after]:
                    ready.append(after)
        for before, _ in guessed:
            successors[before].pop()
        return [] if len(ready) == self.size else list(compress(range(self.size), degrees))

    def labels(self, nodes: Iterable[int]) -> dict[int, list[Label | None]]:
        """Returns the labels of the edges that leave these nodes, in the order of `successors`."""
        labels: dict[int, list[Label | None]] = {node: [] for node in nodes}
        for label, befores, afters in self.bundles:
            for before, after in zip(befores, afters, strict=True):
                if before in labels and before != after:
                    labels[before].append(label)
        return labels


def has_times(transactions: Transactions) -> bool:
    """Whether the history says anything about real time: not all of its starts and ends are equal."""
    return len({*transactions.starts, *transactions.ends}) > 1


def has_equal_times(transactions: Transactions) -> bool:
    """Whether an acknowledged transaction ended at the very time at which one began."""
    acknowledged = compress(transactions.ends, map("ok".__eq__, transactions.outcomes))
    return not set(transactions.starts).isdisjoint(acknowledged)


def _break_ties_by_line(
    transactions: Transactions, starts: list[int], ends: list[int]
) -> tuple[list[int], list[int]]:
    """Returns start and end times that are all distinct, with the event's number as the least significant
    digit.
    """
    scale = max(transactions.completions, default=0) + 1
    return (
        [time * scale + line for time, line in zip(starts, transactions.invocations, strict=True)],
        [time * scale + line for time, line in zip(ends, transactions.completions, strict=True)],
    )
