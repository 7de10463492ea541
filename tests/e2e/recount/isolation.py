"""Deposits, audits and shifts of a load with transactions."""

import re
from collections import Counter
from itertools import combinations
from operator import lt
from typing import Any

from .files import Run
from .rules import Values, figure, rule


def _committed(run: Run, f: str) -> list[tuple[str, list[Any]]]:
    """Returns the group and the steps of each committed transaction with the function `f`."""
    done = (call.completion for call in run.calls if call.outcome == "ok" and call.invoke["f"] == f)
    return [(completion["key"], completion["value"]) for completion in done if completion]


@figure("moneyVanished")
def money_vanished(run: Run) -> int:
    """Returns the sum of the deposits that the last read of their account does not show."""
    accounts = {group: steps[0][2] for group, steps in _committed(run, "read")}
    return 10 * sum(steps[1][2] not in accounts[group] for group, steps in _committed(run, "txn"))


@rule(r"\$<n> vanished when deposits")
def vanished(run: Run, _: re.Match[str]) -> Values:
    yield (money_vanished(run),)


@figure("auditsWrong")
def audits_wrong(run: Run) -> int:
    return sum(len(debits[2]) != len(paid[2]) for _, (debits, paid) in _committed(run, "read"))


@rule(r"<n> audits? saw a transfer half done")
def half_done(run: Run, _: re.Match[str]) -> Values:
    yield (audits_wrong(run),)


@figure("shiftsUncovered")
def shifts_uncovered(run: Run) -> int:
    """Counts the shifts that nobody covers, according to the last read of each shift."""
    return sum(bool(alice[2] and bob[2]) for alice, bob in dict(_committed(run, "read")).values())


@rule(r"<n> shifts? (?:was|were) left without a doctor")
def uncovered(run: Run, _: re.Match[str]) -> Values:
    yield (shifts_uncovered(run),)


@figure("longForks")
def long_forks(run: Run) -> int:
    """Counts the pairs of reads that contradict each other's order, judging by the lengths of their lists."""
    groups: dict[str, set[tuple[int, ...]]] = {}
    for group, steps in _committed(run, "read"):
        groups.setdefault(group, set()).add(tuple(len(step[2]) for step in steps))
    pairs = (pair for lengths in groups.values() for pair in combinations(lengths, 2))
    return sum(
        any(map(lt, first, second, strict=False)) and any(map(lt, second, first, strict=False))
        for first, second in pairs
    )


@rule(r"<n> pairs? of snapshots disagreed")
def forked(run: Run, _: re.Match[str]) -> Values:
    yield (long_forks(run),)


@rule(r"at least <n> case of ")
def first_case(_run: Run, _: re.Match[str]) -> Values:
    """Accepts the first case, which is in the verdict's evidence."""
    yield (1,)


@figure("transactionsAborted")
def transactions_aborted(run: Run) -> float:
    ends = Counter(
        "aborted" if re.search("40001|40P01", (call.completion or {}).get("error", "")) else call.outcome
        for call in run.calls
        if call.is_write
    )
    return ends["aborted"] / (ends["aborted"] + ends["ok"])
