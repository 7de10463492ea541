"""Turns findings and cycles, which hold numbers, into anomalies with operations, names and values."""

from collections.abc import Sequence
from itertools import chain, pairwise, product, takewhile
from typing import Any, Final

from faultlab.checker.consistency.steps import list_steps
from faultlab.checker.isolation.cycles import Link, Shape, classify_cycle
from faultlab.checker.isolation.graph import Label
from faultlab.checker.isolation.levels import Level, Order, Rule, find_weakest_level
from faultlab.checker.isolation.result import Anomaly, Edge
from faultlab.checker.isolation.search import MAX_CASES
from faultlab.checker.isolation.transactions import Finding, Key, Transactions
from faultlab.checker.values import freeze, thaw
from faultlab.history.operations import Operation

_FINDINGS: Final = {
    "thin-air-read": ("thin-air-read", "read of a value that nobody wrote", Rule.WRITES),
    "duplicate-elements": ("duplicate-elements", "duplicate elements", Rule.WRITES),
    "reordered-appends": ("G0", "reordered appends", Rule.WRITES),
    "G1a": ("G1a", "aborted read", Rule.FLOW),
    "G1b": ("G1b", "intermediate read", Rule.FLOW),
    "future-read": ("G1c", "future read", Rule.FLOW),
    "incompatible-order": ("incompatible-order", "incompatible order", Rule.FLOW),
    "internal": ("internal", "internal inconsistency", Rule.SNAPSHOT),
    "lost-update": ("P4", "lost update", Rule.SNAPSHOT),
}
_EVERY_ORDER: Final = "cycle in every order of the writes"
_CYCLES: Final = {
    "G0": "write cycle",
    "G1c": "cyclic information flow",
    "G-single": "cycle with one anti-dependency",
    "G-nonadjacent": "cycle with separate anti-dependencies",
    "G2-item": "cycle with anti-dependencies",
    "G-SI": _EVERY_ORDER,
}
"""A description that fits every cycle of each class. `_find_common_name` has the names of particular cycles.
"""


def find_weakest_forbidding_level(finding: Finding) -> Level:
    """Returns the weakest level that forbids a finding."""
    return find_weakest_level(_FINDINGS[finding.name][2], Order.NONE)


def anomaly_from_finding(transactions: Transactions, finding: Finding) -> Anomaly:
    """Builds the anomaly for a finding.

    A lost update gets a cycle: each transaction missed the other's write.
    """
    name, plain, _ = _FINDINGS[finding.name]
    cycle: tuple[Edge, ...] = ()
    if finding.name == "lost-update":
        (one, other) = finding.transactions
        label = Label("rw", "missed", finding.key)
        cycle = _build_edges(transactions, [Link(one, other, label), Link(other, one, label)])
        if not _may_overlap(transactions, one, other):
            name = finding.name  # P4 is an interleaving; a failover loses updates without one
    values = [[*map(thaw, value)] if type(value) is list else thaw(value) for value in finding.values]
    operations = tuple(map(transactions.operation, dict.fromkeys(finding.transactions)))
    return Anomaly(
        name,
        plain,
        find_weakest_forbidding_level(finding).name,
        operations,
        cycle,
        finding.key.name,
        (*values,),
    )


def anomaly_from_cycle(
    transactions: Transactions, shape: Shape, cycle: Sequence[Link], others: Sequence[Sequence[Link]] = ()
) -> Anomaly:
    """Returns the report of a dependency cycle: its names, isolation level, operations and edges, and its key
    if only one is involved. If the cycle rests on assumptions, `others` are the other cases' cycles.
    """
    all_links = list(chain(cycle, *others))
    numbers = dict.fromkeys(link.before for link in all_links)
    keys = {link.label.key.name for link in all_links if link.label.key}
    return Anomaly(
        shape.name,
        _choose_plain_name(transactions, shape, [cycle, *others]),
        shape.level.name,
        tuple(map(transactions.operation, numbers)),
        _build_edges(transactions, cycle),
        keys.pop() if len(keys) == 1 else None,
        other_cases=tuple(_build_edges(transactions, other) for other in others),
    )


def anomaly_from_cases(transactions: Transactions, level: Level, cycles: list[list[Link]]) -> Anomaly:
    """Builds the anomaly for a refutation by cases.

    It proves only that this level is not met, even if a weaker level forbids the cycles of some cases.
    """
    cycle = max(cycles, key=lambda case: (classify_cycle(case).rule, classify_cycle(case).order, -len(case)))
    bases = {classify_cycle(case).base for case in cycles}
    alike = len(bases) == 1 and len(cycles) < MAX_CASES
    if level.rule == Rule.SERIAL:
        base = "G2-item"
    elif alike:
        base = bases.pop()
    else:
        base = "G-SI"
    others = [case for case in cycles if case is not cycle]
    return anomaly_from_cycle(transactions, Shape(base, level.rule, level.order), cycle, others)


def _may_overlap(transactions: Transactions, one: int, other: int) -> bool:
    """Returns whether two transactions may have run at once, by their times and their session's order."""
    first, second = sorted((one, other), key=transactions.invocations.__getitem__)
    starts, ends = transactions.starts, transactions.ends
    apart = ends[first] < starts[second] or ends[second] < starts[first]
    in_turn = transactions.completions[first] < transactions.invocations[second]
    return not (apart or (in_turn and transactions.sessions[one] == transactions.sessions[other]))


def _choose_plain_name(transactions: Transactions, shape: Shape, cases: Sequence[Sequence[Link]]) -> str:
    """Returns the everyday name of an anomaly if one fits every case, and otherwise a general description."""
    names = {
        _find_common_name(transactions, case) if classify_cycle(case).base == shape.base else None
        for case in cases
    }
    if len(names) == 1 and len(cases) < MAX_CASES and (name := names.pop()):
        return name
    return _EVERY_ORDER if len(cases) > 1 else _CYCLES[shape.base]


def _find_common_name(transactions: Transactions, cycle: Sequence[Link]) -> str | None:
    """Returns the name of Berenson et al. (1995) or of Sovran et al. (2011), such as `write skew`, if the
    cycle has their form; otherwise None.
    """
    # Each rw edge, with the label of the edge that leads to its reader.
    misses = [(cycle[index - 1].label, link) for index, link in enumerate(cycle) if link.label.kind == "rw"]
    missed_keys = {link.label.key for _, link in misses}
    if len(misses) == len(cycle):
        return "write skew" if len(missed_keys) > 1 else None
    if len(misses) == 2:
        observers = all(entry.kind in ("wr", "session") for entry, _ in misses)
        return "long fork" if observers and len(missed_keys) == 2 else None
    if len(misses) != 1:
        return None
    return _name_cycle_with_one_miss(transactions, cycle, *misses[0])


def _name_cycle_with_one_miss(
    transactions: Transactions, cycle: Sequence[Link], entry: Label, miss: Link
) -> str | None:
    """Names a cycle whose only rw edge is `miss`: a stale read, read skew, non-repeatable read or lost
    update; None if no name fits. `entry` is the edge that leads to its reader.
    """
    reader = miss.before
    key = miss.label.key
    if entry.kind in ("session", "realtime"):
        return "stale read"
    if entry.key is not key or key is None:
        return "read skew" if entry.kind == "wr" else None
    if has_non_repeatable_read(transactions, reader, key):
        return "non-repeatable read"
    on_one_key = all(link.label.key is key for link in cycle)
    first = next(f for f, name, _ in list_steps(transactions.operation(reader)) if name == key.name)
    return "lost update" if entry.kind == "ww" and on_one_key and first == "r" else None


def has_non_repeatable_read(transactions: Transactions, number: int, key: Key) -> bool:
    """Whether a transaction read different values of a key before it wrote any. It then lost no update."""
    key_steps = [
        (f, value) for f, name, value in list_steps(transactions.operation(number)) if name == key.name
    ]
    return len({freeze(value or None) for _, value in takewhile(lambda step: step[0] == "r", key_steps)}) > 1


def _build_edges(transactions: Transactions, cycle: Sequence[Link]) -> tuple[Edge, ...]:
    """Converts a cycle's links into edges between events, with the key and values behind each."""
    edges: list[Edge] = []
    for link in cycle:
        before, after = transactions.operation(link.before), transactions.operation(link.after)
        kind, reason, key = link.label
        values = (key.name, *_find_edge_values(link, key, before, after)) if key else ()
        edges.append(Edge(before.index, after.index, kind, reason, *values))
    return tuple(edges)


def _find_edge_values(link: Link, key: Key, before: Operation, after: Operation) -> tuple[Any, Any]:
    """Returns what each of the two transactions read or wrote, of the steps that make the edge."""
    if link.label.kind == "wr":
        return _find_wr_values(key, _list_values_written(before, key), _list_values_read(after, key))
    if link.label.kind == "rw":
        return _find_rw_values(key, _list_values_read(before, key), _list_values_written(after, key))
    return _find_ww_values(link, key, _list_values_written(before, key), _list_values_written(after, key))


def _list_values_read(operation: Operation, key: Key) -> list[Any]:
    """Returns the results of a transaction's reads of a key."""
    return [value for f, name, value in list_steps(operation) if name == key.name and f == "r"]


def _list_values_written(operation: Operation, key: Key) -> list[Any]:
    """Returns the values that a transaction wrote or appended to a key."""
    return [value for f, name, value in list_steps(operation) if name == key.name and f != "r"]


def _read_includes(key: Key, read: Any, written: Any) -> bool:
    """Whether the result of a read is the written value or, for a list, contains it."""
    if key.function == "append":
        return freeze(written) in map(freeze, read or ())
    return freeze(written) == freeze(read)


def _find_wr_values(key: Key, writes: list[Any], reads: list[Any]) -> tuple[Any, Any]:
    """Returns (write, read): the first read that shows one of the writes, and the last one that it shows."""
    pairs = product(reads, reversed(writes))
    return next((write, read) for read, write in pairs if _read_includes(key, read, write))


def _find_rw_values(key: Key, reads: list[Any], writes: list[Any]) -> tuple[Any, Any]:
    """Returns (read, write): the first read that misses one of the writes, and the write that it misses.

    Falls back to the first read if none misses any.
    """
    if key.function != "append":
        writes = writes[-1:]  # Others can see only a transaction's last write to a register.
    for read in reads:
        for write in writes:
            if not _read_includes(key, read, write):
                return read, write
    return reads[0], writes[0]


def _find_ww_values(link: Link, key: Key, firsts: list[Any], seconds: list[Any]) -> tuple[Any, Any]:
    """Returns the two values that make a ww edge: one of the earlier transaction, and one of the later."""
    if link.label.reason == "next":
        for read in (key.longest, *[read for _, read in key.strays]):
            for first, second in pairwise(
                element for element in dict.fromkeys(read) if element in key.writer
            ):
                if (key.writer[first], key.writer[second]) == (link.before, link.after):
                    return thaw(first), thaw(second)
    if link.label.reason == "unread":
        listed = set(key.longest)
        for _, stray_read in key.strays:
            listed.update(stray_read)
        firsts = [value for value in firsts if freeze(value) in listed]
        seconds = [value for value in seconds if freeze(value) not in listed]
    return firsts[-1], seconds[0 if key.function == "append" else -1]
