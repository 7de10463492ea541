"""The models as their definitions state them, decided by trying every order. Shares no code with the checker.

The definitions are those of docs/reference/consistency-models.md, which follows Lamport (sequential),
Bouajjani et al. (the causal models), Terry et al. (the session guarantees), Biswas and Enea (the isolation
levels) and Adya (a list's versions follow the commit order). A key is a list if its name is in upper case.
"""

from collections.abc import Callable, Iterable, Iterator, Sequence
from itertools import combinations, count, product
from typing import Any, NamedTuple

Relation = set[tuple[int, int]]
GUARANTEES = ("readYourWrites", "monotonicReads", "monotonicWrites", "writesFollowReads")


class Txn(NamedTuple):
    """Outside transactional histories it is one step, or a cas: a read and a write of one register."""

    session: int
    steps: list[list[Any]]
    outcome: str = "ok"


class _Read(NamedTuple):
    txn: int
    key: str
    values: list[int]
    """All elements of a list; the value of a register, if it has one."""
    own: list[int]
    """What its transaction had written to the key by then."""
    sources: list[int]
    """The writers of the values that are not among `own`."""


def allows(model: str, history: Sequence[Txn], *, transactional: bool, versions: bool = False) -> bool:
    """Whether the model allows the history for some choice of what it leaves open.

    With `versions`, a register's writes have versions that rise in the order of the history.
    """
    outcomes = [{"ok": [True], "fail": [False], "info": [False, True]}[txn.outcome] for txn in history]
    for chosen in product(*outcomes):
        effective: list[Txn] = []
        for txn, kept in zip(history, chosen, strict=True):
            if not kept:
                continue
            if transactional and txn.outcome == "info":
                # An unanswered transaction's reads say nothing. A cas that took effect found its old value.
                effective.append(txn._replace(steps=[step for step in txn.steps if step[0] != "r"]))
            else:
                effective.append(txn)
        if any(
            _allows(model, attribution, transactional, versions) for attribution in _attributions(effective)
        ):
            return True
    return False


def _attributions(txns: list[Txn]) -> Iterator[list[Txn]]:
    """Replaces written values by unique numbers, and yields every way to do the same in the reads."""
    numbers, writes = count(1), {}
    numbered = [
        [[f, key, value if f == "r" else next(numbers)] for f, key, value in txn.steps] for txn in txns
    ]
    reads = []
    for txn, steps in zip(txns, numbered, strict=True):
        for (f, key, value), step in zip(txn.steps, steps, strict=True):
            if f == "r":
                reads.append(step)
            else:
                writes.setdefault((key, value), []).append(step[2])
    choices = []
    for _, key, value in reads:
        if key.isupper():
            candidates = product(*(writes.get((key, element), []) for element in value))
            choices.append([writers for writers in candidates if len({*writers}) == len(writers)])
        else:
            choices.append([(number,) for number in writes.get((key, value), [])] + [()] * (value is None))
    for chosen in product(*choices):
        for step, values in zip(reads, chosen, strict=True):
            step[2] = list(values)
        yield [txn._replace(steps=steps) for txn, steps in zip(txns, numbered, strict=True)]


def _allows(model: str, txns: list[Txn], transactional: bool, versions: bool) -> bool:
    whole = _History(txns)
    if not whole.is_plausible():
        return False
    if model == "session" or model in GUARANTEES:
        return whole.step_by_step().has_guarantees(GUARANTEES if model == "session" else (model,), versions)
    if model == "sequential":
        return whole.has_order([(read, None) for read in whole.reads])
    if model == "causalMemory":
        return all(whole.has_order([(read, None) for read in reads]) for reads in whole.reads_by_session())
    if model == "causal" and not transactional:
        return all(whole.has_order([(read, whole.causal)]) for read in whole.reads)
    if model == "readCommitted":
        visible = [
            {(source, earlier.txn) for earlier in whole.reads[:at] for source in earlier.sources}
            for at in range(len(whole.reads))
        ]
    else:
        relation = {
            "readAtomic": whole.so | whole.wr,
            "causal": whole.causal,
            "causalConvergence": whole.causal,
        }
        visible = [relation[model]] * len(whole.reads)
    return whole.has_order(list(zip(whole.reads, visible, strict=True)), prefixes=transactional)


def _join(left: Relation, right: Relation) -> Relation:
    return {(a, d) for a, b in left for c, d in right if b == c}


def _orders(
    items: Sequence[int], before: Relation, may_follow: Callable[[list[int], int], bool] = lambda *_: True
) -> Iterator[list[int]]:
    """All total orders that extend the relation, and in which each item may follow those before it."""

    def extend(done: list[int]) -> Iterator[list[int]]:
        left = [candidate for candidate in items if candidate not in done]
        if not left:
            yield done
        for candidate in left:
            if not any((other, candidate) in before for other in left) and may_follow(done, candidate):
                yield from extend([*done, candidate])

    return extend([])


class _History:
    """Transactions that all took effect, whose writes are unique."""

    def __init__(self, txns: list[Txn], origins: Sequence[int] | None = None) -> None:
        """`origins` says which of them are steps of one transaction."""
        self.txns, self.all = txns, range(len(txns))
        self.origins = origins = origins or self.all
        writer = {value: t for t in self.all for f, _, value in txns[t].steps if f != "r"}
        self.reads = []
        for t in self.all:
            for at, (f, key, values) in enumerate(txns[t].steps):
                if f == "r":
                    own = [value for g, name, value in txns[t].steps[:at] if g != "r" and name == key]
                    sources = dict.fromkeys(writer[value] for value in values if value not in own)
                    self.reads.append(_Read(t, key, values, own, list(sources)))
        self.so = {
            (a, b)
            for a, b in combinations(self.all, 2)
            if txns[a].session == txns[b].session and (txns[a].outcome == "ok" or origins[a] == origins[b])
        }
        self.wr = {(source, read.txn) for read in self.reads for source in read.sources}
        self.causal = self.so | self.wr
        while more := _join(self.causal, self.causal) - self.causal:
            self.causal |= more

    def step_by_step(self) -> _History:
        steps = [(t, step) for t in self.all for step in self.txns[t].steps]
        return _History([self.txns[t]._replace(steps=[step]) for t, step in steps], [t for t, _ in steps])

    def reads_by_session(self) -> Iterable[list[_Read]]:
        """An operation without an answer outlives its session's view, and has one of its own."""
        sessions = {}
        for read in self.reads:
            txn = self.txns[read.txn]
            name = txn.session if txn.outcome == "ok" else ("unanswered", self.origins[read.txn])
            sessions.setdefault(name, []).append(read)
        return sessions.values()

    def written(self, key: str, txns: Iterable[int]) -> list[int]:
        return [value for t in txns for f, name, value in self.txns[t].steps if f != "r" and name == key]

    def results_from(self, read: _Read, txns: Iterable[int]) -> bool:
        """Whether the read gets its answer after these transactions and its own earlier steps."""
        values = self.written(read.key, txns) + read.own
        return read.values == (values if read.key.isupper() else values[-1:])

    def is_plausible(self) -> bool:
        """What every model asks: no effect precedes its cause, and reads show whole transactions."""
        return not any(a == b for a, b in self.causal) and all(
            self.results_from(read, read.sources) for read in self.reads
        )

    def has_order(self, reads: Sequence[tuple[_Read, Relation | None]], *, prefixes: bool = False) -> bool:
        """Whether one order explains each read from what is visible to it; None: all that comes earlier.

        With `prefixes`, a read of a list also shows the beginning of all appends in that order.
        """

        def explains(earlier: list[int], read: _Read, visible: Relation | None) -> bool:
            return self.results_from(
                read, [t for t in earlier if visible is None or t in read.sources or (t, read.txn) in visible]
            )

        def may_follow(earlier: list[int], t: int) -> bool:
            return all(explains(earlier, read, visible) for read, visible in reads if read.txn == t)

        lists = [read for read, _ in reads if prefixes and read.key.isupper()]
        return any(
            all(self.written(read.key, order)[: len(read.values)] == read.values for read in lists)
            for order in _orders(self.all, self.causal, may_follow)
        )

    def has_guarantees(self, names: Sequence[str], versions: bool) -> bool:
        so, read_before = self.so, _join(self.wr, self.so)
        own, seen, writes, reads = (name in names for name in GUARANTEES)
        follows = (so if writes else set()) | (read_before if reads else set())
        visible = (
            (so if own else set()) | (read_before if seen else set()) | _join(follows, self.wr | read_before)
        )
        older = set(combinations(self.all, 2)) if versions else self.causal
        for session in self.reads_by_session():
            for key in {read.key for read in session}:
                writers = [t for t in self.all if self.written(key, [t])]
                views = [
                    (read, {t for t in writers if (t, read.txn) in visible or t in read.sources})
                    for read in session
                    if read.key == key
                ]
                if key.isupper():
                    fits = all(
                        sees == set(read.sources) and not follows & set(combinations(read.sources[::-1], 2))
                        for read, sees in views
                    )
                else:
                    fits = any(
                        all(self.results_from(read, [t for t in order if t in sees]) for read, sees in views)
                        for order in _orders(writers, older)
                    )
                if not fits:
                    return False
        return True
