"""The anomalies of isolation are found in a history that has them, and their absence has to be earned."""

import time
from types import SimpleNamespace
from typing import Any, cast

import pytest

from faultlab.contract.load import LIST_APPEND, NOT_SERIALIZABLE
from faultlab.contract.run import CheckRecord
from faultlab.history.operations import Operation
from faultlab_operator.judge.checks.isolation import ISOLATION_CHECKS, run_isolation_check
from faultlab_operator.judge.checks.levels import run_level_check
from faultlab_operator.judge.loaded_run import RecordedRun
from faultlab_operator.judge.lost_writes import check_durability
from faultlab_operator.runs.scenario_spec import read_spec

from tests.support.sentences import assert_mentions


def txn(start: int, *steps: list[Any], aborted: bool = False) -> Operation:
    """Returns a transaction that lasts for 10 ns."""
    f = "txn" if any(step[0] == "append" for step in steps) else "read"
    ended: Any = (None, "fail") if aborted else (list(steps), "ok")
    error = NOT_SERIALIZABLE if aborted else None
    return Operation(start, start, f, "g", None, *ended, start, start + 10, error=error, model=LIST_APPEND)


def deposit(start: int, read: list[str], *, aborted: bool = False) -> Operation:
    return txn(start, ["r", "account", read], ["append", "account", str(start)], aborted=aborted)


def leave(start: int, doctor: str, *, aborted: bool = False) -> Operation:
    return txn(start, ["r", "alice", []], ["r", "bob", []], ["append", doctor, str(start)], aborted=aborted)


def audit(start: int, debits: list[str], paid: list[str]) -> Operation:
    return txn(start, ["r", "debits", debits], ["r", "credits", paid])


TRANSFER = txn(1, ["append", "debits", "d"], ["append", "credits", "c"])


def judged(name: str, *operations: Operation, pattern: str = "") -> CheckRecord:
    spec = {"load": {"transactions": {"pattern": pattern or ISOLATION_CHECKS[name].by.pattern}}}
    run = SimpleNamespace(record=SimpleNamespace(scenario_spec=read_spec(spec)), operations=operations)
    return run_isolation_check(cast("RecordedRun", run), name)


@pytest.mark.parametrize(
    ("name", "history", "size", "facts"),
    [
        (
            "noLostUpdate",
            [deposit(1, []), deposit(2, []), deposit(3, [])],
            (20, "dollars"),
            ["$20", "deposits"],
        ),
        ("noReadSkew", [TRANSFER, audit(2, [], ["c"])], (1, "count"), ["1 audit", "transfer"]),
        ("noWriteSkew", [leave(1, "alice"), leave(2, "bob")], (1, "count"), ["1 shift", "doctor"]),
    ],
)
def test_an_anomaly_is_counted_and_proven(
    name: str, history: list[Operation], size: tuple[int, str], facts: list[str]
) -> None:
    found = judged(name, *history)
    assert found.result == "fail"
    assert found.damage is not None
    assert (found.damage.size, found.damage.unit) == size
    assert_mentions(found.damage.clause, *facts)
    assert {operation["index"] for operation in found.evidence["operations"]} == {1, 2}
    assert {(edge["before"], edge["after"]) for edge in found.evidence["cycle"]} == {(1, 2), (2, 1)}


def test_a_deposit_that_built_on_an_overwritten_one_vanishes_too() -> None:
    deposits = [deposit(1, []), deposit(2, []), deposit(3, ["1"])]
    found = judged("noLostUpdate", *deposits, txn(20, ["r", "account", ["2"]]))
    assert found.damage is not None
    assert found.damage.size == 20


@pytest.mark.parametrize(
    ("name", "history", "aborted"),
    [
        ("noLostUpdate", [deposit(1, []), deposit(2, [], aborted=True)], 0.5),
        ("noLostUpdate", [deposit(1, []), deposit(2, ["1"])], 0),
        ("noReadSkew", [TRANSFER, audit(2, [], [])], 0),
        ("noWriteSkew", [leave(1, "alice"), leave(2, "bob", aborted=True)], 0.5),
    ],
)
def test_its_prevention_passes_with_the_share_of_aborts(
    name: str, history: list[Operation], aborted: float
) -> None:
    found = judged(name, *history)
    assert (found.result, [figure.value for figure in found.figures]) == ("pass", [0, aborted])
    assert judged(name, *history, pattern="random").result == "unknown"


@pytest.mark.parametrize(
    ("name", "history"),
    [
        ("noLostUpdate", [deposit(1, []), deposit(20, ["1"])]),
        ("noReadSkew", [TRANSFER, audit(20, ["d"], ["c"]), audit(21, ["d"], ["c"])]),
        ("noWriteSkew", [leave(1, "alice")]),
    ],
)
def test_transactions_that_never_overlap_prove_nothing(name: str, history: list[Operation]) -> None:
    found = judged(name, *history)
    assert found.result == "unknown"
    assert "raise transactions.pause" in found.message


@pytest.mark.parametrize(("debits", "paid", "gone"), [(["d"], ["c"], []), (["d"], [], [1]), ([], [], [1])])
def test_a_transaction_is_lost_if_the_final_read_lacks_any_of_its_appends(
    debits: list[str], paid: list[str], gone: list[int]
) -> None:
    kept = check_durability([TRANSFER, audit(20, debits, paid)])
    assert (kept.judged, [operation.index for operation in kept.lost]) == (1, gone)


def test_snapshots_of_which_neither_contains_the_other_are_a_long_fork() -> None:
    writes = txn(1, ["append", "debits", "d"]), txn(2, ["append", "credits", "c"])
    forked = judged("noLongFork", *writes, audit(3, ["d"], []), audit(4, [], ["c"]))
    cycle = [(edge["before"], edge["kind"], edge["after"]) for edge in forked.evidence["cycle"]]
    assert cycle == [(1, "wr", 3), (3, "rw", 2), (2, "wr", 4), (4, "rw", 1)]
    assert judged("noLongFork", *writes, audit(3, ["d"], []), audit(4, ["d"], ["c"])).result == "pass"
    assert judged("noLongFork", *writes, audit(30, ["d"], ["c"])).result == "unknown"


@pytest.mark.parametrize(
    ("level", "history", "result"),
    [
        ("serializable", [leave(1, "alice"), leave(2, "bob")], "fail"),
        ("snapshotIsolation", [leave(1, "alice"), leave(2, "bob")], "pass"),
        ("snapshotIsolation", [TRANSFER, audit(2, [], ["c"])], "fail"),
        ("serializable", [TRANSFER, audit(20, ["d"], ["c"])], "unknown"),
        ("serializable", [], "unknown"),
        ("serializable", [leave(1, "alice"), txn(2, ["r", "bob", []])], "pass"),
        ("snapshotIsolation", [deposit(1, []), deposit(2, ["1"])], "pass"),
        ("serializable", [deposit(1, []), deposit(2, ["1"])], "unknown"),
        ("snapshotIsolation", [txn(1, ["append", "debits", "d"]), audit(2, ["d"], [])], "unknown"),
    ],
)
def test_a_level_holds_only_for_overlapping_transactions_without_its_cycle(
    level: str, history: list[Operation], result: str
) -> None:
    spec = read_spec({"expect": [{"check": level}]})
    record = SimpleNamespace(history_complete=True, scenario_spec=spec, workload="")
    run = SimpleNamespace(record=record, operations=history, require_well_formed=lambda: None)
    found = run_level_check(cast("RecordedRun", run), time.monotonic() + 60, level)
    assert found.result == result
    assert bool(found.evidence and found.evidence["cycle"]) == (result == "fail")
