"""Decides which isolation levels a history meets. `valid` always rests on an order that was found.

The absence of a cycle is not enough: on registers, that passes histories which no execution explains.
"""

import time
from collections.abc import Iterable, Iterator
from functools import partial
from itertools import compress, product
from typing import Final

import msgspec

from faultlab.checker.consistency.result import Undecided
from faultlab.checker.isolation.anomalies import (
    anomaly_from_cases,
    anomaly_from_cycle,
    anomaly_from_finding,
    find_weakest_forbidding_level,
    has_non_repeatable_read,
)
from faultlab.checker.isolation.cycles import find_shortest_cycles
from faultlab.checker.isolation.descriptions import explain
from faultlab.checker.isolation.graph import IsolationGraph, Timeline, has_equal_times, has_times
from faultlab.checker.isolation.levels import LEVELS, Level, Order, Rule, find_weakest_level, get_level
from faultlab.checker.isolation.resolve import Resolver
from faultlab.checker.isolation.result import Anomaly, IsolationResult
from faultlab.checker.isolation.search import refute
from faultlab.checker.isolation.transactions import Transactions, from_operations
from faultlab.checker.isolation.versions import Resolved
from faultlab.checker.result import Verdict
from faultlab.checker.values import format_json, thaw
from faultlab.garbage_collector import pause_garbage_collector
from faultlab.history.operations import Operation
from faultlab.text import format_count

_MAX_RESOLVE_WORK: Final = 200_000
"""Bounds the ways to match ambiguous reads with writes, times the number of transactions."""
_SLACKS: Final = (30, 100)
"""How many lines late a transaction may be recorded, in the orders that are tried first."""
_NO_TIMES: Final = (
    "the history has no invocations or no times, so nobody knows which transactions finished before others "
    "began; record both, or check a level without real time, such as serializable"
)
_TOO_COARSE: Final = (
    "the times are too coarse: some transactions end at the very time at which others begin, and the verdict "
    "depends on which was first; record nanoseconds of one clock, or check a level without real time"
)


@pause_garbage_collector()
def check_isolation(
    operations: Iterable[Operation], level: str, *, all_levels: bool = False, time_limit_s: float = 60
) -> IsolationResult:
    """Checks transactions of `["append", key, element]`, `["w", key, value]` and `["r", key, result]`.

    `level` is one of `LEVELS`, or Elle's name for it. With `all_levels`, all others are decided too. The
    time limit bounds the search that registers and unread appends may need; all other work is linear.
    Raises UnknownModelError, and HistoryError for a malformed operation or an element that is appended twice.
    """
    started = time.monotonic()
    required_level = get_level(level)
    return check_transactions(from_operations(operations), required_level, all_levels, started, time_limit_s)


def check_transactions(
    transactions: Transactions, level: Level, all_levels: bool, started: float, time_limit_s: float
) -> IsolationResult:
    """Decides `level` and the levels that it includes, or all levels, and returns the verdicts and anomalies,
    as `check_isolation` does. `started` is the value of `time.monotonic()` before the history was read.
    """
    levels = [other for other in LEVELS.values() if all_levels or level.includes(other)]
    judge = _LevelChecker(transactions, time.monotonic() + time_limit_s)
    judge.decide(levels)
    verdict = judge.verdicts[level.name]
    anomalies = sorted(judge.anomalies.values(), key=lambda anomaly: list(LEVELS).index(anomaly.level))
    if verdict == "invalid":
        proof = next(anomaly for anomaly in anomalies if level.includes(LEVELS[anomaly.level]))
        message = f"{proof.title}: {explain(proof)}"
    elif verdict == "unknown":
        message = judge.doubts[level.name]
    else:
        committed = sum(judge.resolved.committed)
        message = f"no anomaly in {format_count(committed, 'committed transaction')}"
    appended = any(key.function == "append" for key in transactions.keys)
    return IsolationResult(
        verdict,
        level.name,
        "list-append" if appended else "rw-register",
        len(transactions),
        round((time.monotonic() - started) * 1000, 3),
        message,
        {other.name: judge.verdicts[other.name] for other in levels},
        tuple(anomalies),
        {name: why for name, why in judge.doubts.items() if judge.verdicts[name] == "unknown"},
    )


class _LevelChecker:
    """Decides isolation levels for one history, and collects the verdicts, the anomalies and the doubts."""

    def __init__(self, transactions: Transactions, deadline: float) -> None:
        self.transactions = transactions
        self.deadline = deadline
        self.resolver = Resolver(transactions)
        self.resolved = self.resolver.resolve({})
        self.verdicts: dict[str, Verdict] = {}
        self.doubts: dict[str, str] = {}
        self.anomalies: dict[tuple[str, str, str], Anomaly] = {}

    def decide(self, levels: list[Level]) -> None:
        """Decides the levels, of which the last includes all others, and stores the results in `verdicts`,
        `anomalies` and `doubts`.
        """
        top = levels[-1]
        for finding in self.resolved.findings.values():
            # Such a transaction is internally inconsistent, which the same levels forbid.
            misnamed = finding.name == "lost-update" and any(
                has_non_repeatable_read(self.transactions, number, finding.key)
                for number in finding.transactions
            )
            if top.includes(find_weakest_forbidding_level(finding)) and not misnamed:
                self._record_anomalies(anomaly_from_finding(self.transactions, finding))
        # Most histories meet their level, and then one graph answers for all.
        proofs = None if self.anomalies else self._decide_level(top, share=0.7 if len(levels) > 1 else 1)
        for level in levels:
            if self.verdicts.get(level.name) == "valid":
                continue
            if not self._is_violated(level):
                self._record_anomalies(
                    *(proofs if level is top and proofs is not None else self._decide_level(level, 0.5))
                )
            elif level.order == Order.NONE:  # for the other kinds of anomaly
                self._record_anomalies(
                    *(
                        proofs
                        if level is top and proofs
                        else self._find_cycle_anomalies(self._build_graph(level))
                    )
                )
        for level in levels:
            if self._is_violated(level):
                self.verdicts[level.name] = "invalid"

    def _is_violated(self, level: Level) -> bool:
        """Returns whether the level forbids an anomaly that has been found so far."""
        return any(level.includes(LEVELS[anomaly.level]) for anomaly in self.anomalies.values())

    def _record_anomalies(self, *anomalies: Anomaly) -> None:
        """Records the anomalies, keeping of each kind the one with the shortest cycle."""
        for anomaly in anomalies:
            kind = anomaly.name, anomaly.plain, anomaly.level
            if len(anomaly.cycle) < len(self.anomalies.setdefault(kind, anomaly).cycle):
                self.anomalies[kind] = anomaly

    def _build_graph(self, level: Level) -> IsolationGraph:
        return IsolationGraph(self.transactions, self.resolved, level)

    def _find_cycle_anomalies(self, graph: IsolationGraph) -> list[Anomaly]:
        """Returns an anomaly for the shortest cycle of each shape in the graph; empty if it has no cycle."""
        unordered = graph.find_unordered_nodes()
        cycles = find_shortest_cycles(graph, unordered) if unordered else {}
        return [anomaly_from_cycle(self.transactions, shape, cycle) for shape, cycle in cycles.items()]

    def _decide_level(self, level: Level, share: float) -> list[Anomaly]:
        """Returns the anomalies that refute a level; if there are none, sets the level's verdict.

        It may use the fraction `share` of the time that is left.
        """
        now = time.monotonic()
        deadline = now + (self.deadline - now) * share
        try:
            proofs = self._refute(self.resolved, level, deadline)
            if not proofs and self.resolver.ambiguous:
                proofs = self._refute_each_matching(level, deadline)
        except Undecided as doubt:
            self.verdicts[level.name] = "unknown"
            self.doubts[level.name] = str(doubt)
            return []
        if not proofs:
            self.verdicts |= {name: "valid" for name, other in LEVELS.items() if level.includes(other)}
        return proofs

    def _refute(self, resolved: Resolved, level: Level, deadline: float) -> list[Anomaly]:
        """Returns proofs against the level, or none if it is met.

        Raises Undecided, also if a proof against a real-time level rests only on the order of events with
        equal times.
        """
        proofs = self._refute_graph(
            IsolationGraph(self.transactions, resolved, level, by_lines=True), deadline
        )
        if proofs and level.order == Order.REAL_TIME and has_equal_times(self.transactions):
            proofs = self._refute_graph(IsolationGraph(self.transactions, resolved, level), deadline)
            if not proofs:
                raise Undecided(_TOO_COARSE if has_times(self.transactions) else _NO_TIMES)
        return proofs

    def _refute_graph(self, graph: IsolationGraph, deadline: float) -> list[Anomaly]:
        """Returns anomalies that prove that the graph allows no order, or an empty list if there is an order.
        Raises Undecided if the search cannot tell.
        """
        if not graph.find_unordered_nodes(guess=True):
            return []
        if proofs := self._find_cycle_anomalies(graph):
            return proofs
        # `map` frees each graph before the next one is built.
        if any(map(partial(_can_find_order, deadline=deadline), self._iter_stricter_graphs(graph))):
            return []
        cases = refute(graph, deadline)
        return [anomaly_from_cases(self.transactions, graph.level, cases)] if cases else []

    def _iter_stricter_graphs(self, graph: IsolationGraph) -> Iterator[IsolationGraph]:
        """Yields graphs that allow only some of this one's orders, and are far easier to search.

        Databases mostly keep to real time, at least for their writers, whatever they promise. Each choice
        then affects only its neighbours in time. Without times, the order of lines or of sessions is used.
        """
        transactions = self.transactions
        resolved = graph.resolved
        level = graph.level
        if level.order == Order.REAL_TIME:
            return
        if level.rule == Rule.SNAPSHOT and all(key.function != "w" for key in transactions.keys):
            yield IsolationGraph(
                transactions, resolved, find_weakest_level(Rule.SERIAL, level.order)
            )  # needs no search
        if has_times(transactions):
            yield IsolationGraph(
                transactions, resolved, find_weakest_level(level.rule, Order.REAL_TIME), by_lines=True
            )
            writers: set[int] = set()
            for key in transactions.keys:
                writers.update(key.writer.values())
            committed = [number for number in sorted(writers) if resolved.committed[number]]
            timeline = Timeline(committed, transactions.starts, transactions.ends)
            yield IsolationGraph(transactions, resolved, level, punctual=timeline)
            return
        lines = list(range(len(transactions)))
        committed = list(compress(lines, resolved.committed))
        for slack in _SLACKS:
            timeline = Timeline(committed, [line - slack for line in lines], lines)
            yield IsolationGraph(transactions, resolved, level, punctual=timeline)
        if level.order == Order.NONE:
            yield IsolationGraph(transactions, resolved, find_weakest_level(level.rule, Order.SESSION))

    def _refute_each_matching(self, level: Level, deadline: float) -> list[Anomaly]:
        """Tries each way to match the ambiguous reads with writes: returns nothing if one meets the level,
        and one proof, marked ambiguous, if all fail. Raises Undecided if some match stays untried or
        undecided.
        """
        ambiguous = self.resolver.ambiguous
        name, _, value = next(iter(ambiguous))
        what = (
            "is both initially and later null"
            if value is None
            else f"got {format_json(thaw(value)):.80} twice"
        )
        doubt = Undecided(f"{name} {what}, so nobody knows which write a read saw; write unique values")
        undecided = False
        proofs = list[Anomaly]()
        for tried, sources in enumerate(product(*ambiguous.values())):
            if tried * len(self.transactions) > _MAX_RESOLVE_WORK or time.monotonic() > deadline:
                raise doubt
            resolved = self.resolver.resolve(dict(zip(ambiguous, sources, strict=True)))
            findings = [
                finding
                for finding in resolved.findings.values()
                if level.includes(find_weakest_forbidding_level(finding))
            ]
            try:
                found = [anomaly_from_finding(self.transactions, finding) for finding in findings[:1]]
                if not (found := found or self._refute(resolved, level, deadline)):
                    return []
                proofs = proofs or found
            except Undecided:
                undecided = True
        if undecided:
            raise doubt
        return [msgspec.structs.replace(proofs[0], level=level.name, ambiguous=True)]


def _can_find_order(graph: IsolationGraph, deadline: float) -> bool:
    """Returns whether an order is found within half of the time that is left. False proves nothing."""
    if graph.find_unordered_nodes():
        return False
    try:
        return not graph.open_keys() or not refute(graph, (time.monotonic() + deadline) / 2)
    except Undecided:
        return False
