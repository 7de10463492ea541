"""The search for an order of versions, on a clock that advances by one second whenever it is read."""

from itertools import count
from types import SimpleNamespace

import msgspec
import pytest

from faultlab.checker.isolation import check, check_isolation, search
from faultlab.history import Event, Operation, pair_events

from tests.unit.workloads.checker.isolation.registers import register_history


@pytest.fixture(autouse=True)
def _counting_clock(monkeypatch: pytest.MonkeyPatch) -> None:
    clock = SimpleNamespace(monotonic=count().__next__)
    monkeypatch.setattr(check, "time", clock)
    monkeypatch.setattr(search, "time", clock)


def in_turn(*steps: tuple[str, int]) -> list[Operation]:
    """One transaction for each step on x, one after another."""
    return pair_events(
        Event(0, kind, "txn", None, [[f, "x", value]], 2 * number + (kind == "ok"))
        for number, (f, value) in enumerate(steps)
        for kind in ("invoke", "ok")
    )


@pytest.mark.parametrize(
    ("steps", "why"),
    [
        ((("w", 1), ("w", 2), ("r", 1)), "out of time"),
        ((("w", 1), ("w", 1), ("r", 1), ("w", 2), ("w", 2), ("r", 2)), "write unique values"),
    ],
)
def test_out_of_time_is_unknown_and_never_a_guess(steps: tuple[tuple[str, int], ...], why: str) -> None:
    operations = in_turn(*steps)
    hurried = check_isolation(operations, "strictSerializable", time_limit_s=0)
    assert (hurried.result, hurried.anomalies) == ("unknown", ())
    assert why in hurried.message
    assert hurried.doubts["strictSerializable"] == hurried.message
    assert check_isolation(operations, "strictSerializable", time_limit_s=1000).result != "unknown"


@pytest.mark.parametrize(("read_at", "verdict"), [(7, "unknown"), (8, "invalid")])
def test_an_ambiguous_read_is_an_anomaly_only_if_every_write_is_ruled_out(read_at: int, verdict: str) -> None:
    """The first 1 is overwritten. The second may not be if the read begins as the last write ends."""
    steps = [("w", 1, 0), ("w", 2, 2), ("w", 1, 4), ("w", 3, 6), ("r", 1, read_at)]
    events = []
    for process, (f, value, start) in enumerate(steps):
        events.append(Event(process, "invoke", "txn", None, [[f, "x", value]], start))
        events.append(Event(process, "ok", "txn", None, [[f, "x", value]], start + 1))
    found = check_isolation(pair_events(events), "strictSerializable", time_limit_s=100_000)
    assert (found.result, bool(found.anomalies)) == (verdict, verdict == "invalid")


def test_what_needs_no_search_is_decided_without_time() -> None:
    found = check_isolation(in_turn(("w", 1), ("w", 2), ("r", 1)), "strictSerializable", time_limit_s=0)
    assert found.levels["adyaReadCommitted"] == "valid"


@pytest.mark.slow
@pytest.mark.parametrize("lag", [0, 30], ids=["fresh reads", "readers on a replica"])
@pytest.mark.parametrize("level", ["serializable", "snapshotIsolation"])
def test_a_long_history_of_registers_takes_a_few_steps_for_each_transaction(level: str, lag: int) -> None:
    operations = register_history(2000, lag)
    assert check_isolation(operations, level, time_limit_s=8 * len(operations)).result == "valid"


def test_without_times_the_order_of_completions_guides_the_search() -> None:
    completed = sorted(register_history(2000, 0), key=lambda operation: operation.end)
    operations = [msgspec.structs.replace(operation, start=0, end=0) for operation in completed]
    assert check_isolation(operations, "snapshotIsolation", time_limit_s=16_000).result == "valid"
