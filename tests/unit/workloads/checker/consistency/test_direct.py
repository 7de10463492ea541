"""The proof key by key gives the answers and errors of the graph."""

import math
from collections import Counter
from random import Random
from typing import Any

import pytest
from msgspec.structs import replace

from faultlab.checker.consistency import check_consistency
from faultlab.checker.consistency.direct import prove_sequential
from faultlab.checker.consistency.result import Budget
from faultlab.history import Event, HistoryError, Operation, pair_events

from benchmarks.common.synthetic_histories import Workload, apply_to_string, generate

pytestmark = pytest.mark.slow

SEEDS = 3000
KINDS = pytest.mark.parametrize("kind", ["registers", "strings", "lists"])
CHANGES: dict[str, list[Any]] = {
    "f": ["read", "write", "cas", "append", "delete", "incr", "txn"],
    "key": [None, "k0", "other"],
    "value": [None, True, 1, "1,", "1", [1], [1, 2]],
    "result": [None, True, 0, 1.0, "", [], "1,1,", "1", [True], ["1,"]],
    "outcome": ["ok", "fail", "info"],
    "session": [0, 1],
    "completion": [None, 0],
    "start": [0],
    "model": ["txn"],
}


def linearizable(seed: int, kind: str, count: int) -> list[Operation]:
    rng = Random(seed)
    workload = Workload(
        count,
        rng.randint(1, 4),
        rng.randint(1, 3),
        info=rng.choice((0, 0.3)),
        weights={"read": 1, "write": 1, "cas": 1} if kind == "registers" else {"get": 1, "append": 1},
        apply=Workload.apply if kind == "registers" else apply_to_string,
    )
    events = generate(workload, seed)
    for event in events if kind == "lists" else ():
        if event.value is not None:
            elements = [int(element) for element in event.value.split(",")[:-1]]
            event.value = elements if event.f == "get" else elements[0]
    return pair_events(events)


def damaged(seed: int, kind: str) -> list[Operation]:
    """Up to three fields get an odd value, or that of another operation."""
    rng, operations = Random(seed), linearizable(seed, kind, 4 + seed % 12)
    for _ in range(rng.randint(0, 3)):
        position = rng.randrange(len(operations))
        if rng.random() < 0.5:
            field = rng.choice(list(CHANGES))
            value = rng.choice(CHANGES[field])
        else:
            field = rng.choice(["result", "result", "value", "process"])
            value = getattr(rng.choice(operations), field)
        operations[position] = replace(operations[position], **{field: value})
    return operations


def answer(operations: list[Operation], **limits: Any) -> Any:
    try:
        return replace(check_consistency(operations, "sequential", **limits), elapsed_ms=0)
    except HistoryError as error:
        return str(error), error.event


def is_proven(operations: list[Operation]) -> bool:
    return prove_sequential(operations, Budget(math.inf, 1 << 30)) is not None


def without_the_proof(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("faultlab.checker.consistency.check.prove_sequential", lambda *_: None)


@KINDS
def test_a_linearizable_history_needs_no_graph(kind: str) -> None:
    for seed in range(30):
        assert is_proven(linearizable(seed, kind, 200)), seed


@KINDS
def test_damaged_histories_get_the_answer_of_the_graph(kind: str, monkeypatch: pytest.MonkeyPatch) -> None:
    histories = [damaged(seed, kind) for seed in range(SEEDS)]
    quick = list(map(answer, histories))
    without_the_proof(monkeypatch)
    for seed, operations in enumerate(histories):
        assert quick[seed] == answer(operations), seed
    assert min(Counter(map(is_proven, histories)).values()) > SEEDS // 5
    assert {getattr(outcome, "result", "error") for outcome in quick} == {
        "valid",
        "invalid",
        "unknown",
        "error",
    }


def test_a_session_that_overlaps_by_its_times_alone_is_refused() -> None:
    events = [
        Event(0, "invoke", "write", "x", 1, 10, session="a"),
        Event(0, "ok", "write", "x", 1, 30),
        Event(1, "invoke", "read", "x", None, 20, session="a"),
        Event(1, "ok", "read", "x", 1, 40),
    ]
    with pytest.raises(HistoryError, match=r"overlaps event 1.*session"):
        check_consistency(pair_events(events), "sequential")


@pytest.mark.parametrize("limit", [{"memory_limit_mb": 1}, {"time_limit_s": -1}])
def test_the_limits_are_those_of_the_graph(limit: dict[str, int], monkeypatch: pytest.MonkeyPatch) -> None:
    operations = linearizable(1, "strings", 1000)
    sizes = range(660, 860, 4)  # A megabyte is enough for about 700 steps.
    quick = [answer(operations[:size], **limit) for size in sizes]
    without_the_proof(monkeypatch)
    assert quick == [answer(operations[:size], **limit) for size in sizes]
    assert quick[-1].result == "unknown"
