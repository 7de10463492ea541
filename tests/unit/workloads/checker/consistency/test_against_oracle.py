"""Random small histories get the oracle's verdict, and each cycle is closed and true to the history."""

from collections import Counter
from dataclasses import replace
from itertools import combinations
from random import Random
from typing import Any

import pytest

from faultlab.checker.consistency import CONSISTENCY_MODELS, ConsistencyResult, check_events, sequential
from faultlab.history import Event, Operation

from benchmarks.common.synthetic_histories import Workload, apply_to_string, generate
from tests.support.budget import seeds
from tests.unit.workloads.checker.consistency.notation import events_of
from tests.unit.workloads.checker.consistency.oracle import GUARANTEES, Txn, allows
from tests.unit.workloads.checker.consistency.random_histories import random_history

pytestmark = [pytest.mark.slow, pytest.mark.seeds]
ORDERED = [model for model in CONSISTENCY_MODELS if model != "eventual"]
KINDS = pytest.mark.parametrize("transactional", [False, True], ids=["operations", "transactions"])
S = 10**9


def values_of(operation: Operation, *, read: bool) -> set[Any]:
    """What it read, or what it wrote. Values are unique across keys."""
    if operation.f == "txn":
        found = [value for f, _, value in operation.result or operation.value if (f == "r") == read]
    elif operation.f == "cas":
        found = [operation.value[0 if read else 1]]
    else:
        found = [operation.result if read else operation.value] if (operation.f == "read") == read else []
    return {element for value in found for element in (value if isinstance(value, list) else [value])} - {
        None
    }


def assert_sound(found: ConsistencyResult) -> None:
    operations = {operation.index: operation for operation in found.window}
    assert [step.after for step in found.cycle] == [
        step.before for step in (*found.cycle[1:], *found.cycle[:1])
    ]
    for step in (*found.cycle, *found.premises):
        before, after = operations[step.before], operations[step.after]
        assert "fail" not in (before.outcome, after.outcome)
        if step.kind == "session":
            assert (before.session, before.outcome) == (after.session, "ok")
            assert before.index < after.index
        elif step.kind == "wr":
            assert values_of(before, read=False) & values_of(after, read=True)
        else:
            assert values_of(after, read=False)


def verdict_of(model: str, history: list[Txn], transactional: bool, *, versions: bool = False) -> str:
    return "valid" if allows(model, history, transactional=transactional, versions=versions) else "invalid"


@KINDS
@pytest.mark.parametrize("model", ORDERED)
def test_the_verdict_is_the_oracles(model: str, transactional: bool) -> None:
    """A small history with unique values is never unknown."""
    verdicts: Counter[str] = Counter()
    for seed in seeds(500):
        history = random_history(Random(seed), transactional=transactional)
        found = check_events(events_of(history, transactional=transactional), model)
        assert found.result == verdict_of(model, history, transactional), (seed, history, found.message)
        assert_sound(found)
        verdicts["cycle" if found.cycle else found.result] += 1
    assert min(verdicts[result] for result in ("valid", "invalid", "cycle")) > verdicts.total() / 100, (
        verdicts
    )


@pytest.fixture
def by_graph(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("faultlab.checker.consistency.check.prove_sequential", lambda *_: None)


@KINDS
@pytest.mark.usefixtures("by_graph")
def test_the_search_for_a_sequential_order_needs_no_help_from_times(
    transactional: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(sequential, "_has_order_suggested_by_times", lambda _: False)
    test_the_verdict_is_the_oracles("sequential", transactional)


@pytest.mark.usefixtures("by_graph")
@pytest.mark.parametrize("lists", [False, True], ids=["registers", "lists"])
def test_a_linearizable_history_is_sequential_without_a_search(
    lists: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.delattr(sequential, "find_order")
    workload = Workload(300, processes=8, keys=3, info=0.1)
    if lists:
        workload = replace(workload, apply=apply_to_string, weights={"get": 1, "append": 1})
    for seed in seeds(20):
        assert check_events(generate(workload, seed), "sequential").result == "valid", seed


@KINDS
@pytest.mark.parametrize("model", ORDERED)
def test_repeated_values_and_deletes_get_the_oracles_verdict_or_none(model: str, transactional: bool) -> None:
    verdicts: Counter[str] = Counter()
    for seed in seeds(100):
        history = random_history(Random(seed), transactional=transactional, unique=False)
        found = check_events(events_of(history, transactional=transactional), model)
        verdicts[found.result] += 1
        if found.result == "unknown":
            writes = [(key, value) for txn in history for f, key, value in txn.steps if f != "r"]
            assert len(set(writes)) < len(writes) or any(value is None for _, value in writes), seed
        else:
            assert found.result == verdict_of(model, history, transactional), (seed, history, found.message)
    assert verdicts.keys() == {"valid", "invalid", "unknown"}


@pytest.mark.parametrize("model", ["session", *GUARANTEES])
def test_versions_order_the_writes_of_a_register(model: str) -> None:
    verdicts = set()
    for seed in seeds(300):
        history = random_history(Random(seed), transactional=False)
        events = events_of(history)
        for number, (txn, completion) in enumerate(zip(history, events[1::2], strict=True), start=1):
            # A read reports the version of the write that it found.
            written = [step[1:] for step in txn.steps if step[0] == "w"]
            for other, event in zip(history, events[1::2], strict=True):
                if written and (event is completion or other.steps == [["r", *written[0]]]):
                    event.version = number
        if any(txn.outcome == "info" and txn.steps[-1][0] == "w" for txn in history):
            continue  # nobody may know its version
        found = check_events(events, model)
        assert found.result == verdict_of(model, history, False, versions=True), (
            seed,
            history,
            found.message,
        )
        assert_sound(found)
        verdicts.add(found.result)
    assert verdicts == {"valid", "invalid"}


def converged(events: list[Event], healed_s: int) -> str:
    """The manual's rule for `eventual`, for events in pairs. Only the key x is a register."""
    pairs = [
        (asked, done) for asked, done in zip(events[::2], events[1::2], strict=True) if done.type != "fail"
    ]
    writes = [done for _, done in pairs if done.f != "read"]
    settled = max([healed_s * S, *(write.time for write in writes)]) + S
    last = {
        (done.key, done.member): done.value or None
        for asked, done in pairs
        if (done.f, done.type) == ("read", "ok") and asked.time >= settled
    }
    keys, members = {write.key for write in writes}, {event.member for event in events}
    pairs_of_reads = [
        ((key, first), (key, second)) for key in keys for first, second in combinations(members, 2)
    ]
    if any(
        first in last and second in last and last[first] != last[second] for first, second in pairs_of_reads
    ):
        return "invalid"
    complete = pairs_of_reads and all(first in last and second in last for first, second in pairs_of_reads)
    return "valid" if complete else "unknown"


def test_eventual_compares_every_pair_of_members() -> None:
    verdicts: Counter[str] = Counter()
    for seed in seeds(500):
        rng, events, now = Random(seed), [], 0
        keys, members = rng.choice(["x", "L", "xL"]), rng.choice(["ab", "abc"])
        for process in range(rng.randint(8, 20)):
            key, member = rng.choice(keys), rng.choice(members)
            if rng.random() < (0.6 if process < 3 else 0.02):
                f, value = "write" if key == "x" else "append", process + 1
            else:
                # An empty list is written in several ways.
                f, value = (
                    "read",
                    rng.choice([1] * 9 + [2, None] if key == "x" else [None, [], ""] * 3 + [[1]]),
                )
            for kind in ("invoke", rng.choices(["ok", "info", "fail"], [10, 1, 1])[0]):
                now += rng.choice([0, S // 2, S])
                events.append(Event(process, kind, f, key, value, now, member=member))
        healed_s = rng.randint(0, 8)
        nemesis = [Event("nemesis", "info", f, None, None, healed_s * S) for f in ("start", "stop")]
        found = check_events([*events, *nemesis], "eventual")
        assert found.result == converged(events, healed_s), (seed, events, found.message)
        verdicts[found.result] += 1
    assert min(verdicts[result] for result in ("valid", "invalid", "unknown")) > verdicts.total() / 10, (
        verdicts
    )
