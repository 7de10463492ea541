"""Isolation levels of histories with open, misplaced or malformed transactions, or with uncertain times."""

from pathlib import Path
from typing import Any

import pytest

from faultlab.checker.isolation import check_isolation
from faultlab.checker.isolation.command import check_file
from faultlab.checker.isolation.reading import read_regular_file
from faultlab.history import Event, HistoryError, HistoryReader, pair_events, write_events

from tests.unit.workloads.checker.conftest import history_of
from tests.unit.workloads.checker.isolation.test_names import checked, step


def make_transaction(process: int, text: str, start: int, **fields: Any) -> list[Event]:
    steps = [step(word) for word in text.split()]
    return [
        Event(process, "invoke", "txn", None, steps, start, **fields),
        Event(process, "ok", "txn", None, steps, start + 1, **fields),
    ]


@pytest.mark.parametrize(
    ("read", "result"), [("x:1 y:1", "valid"), ("x: y:", "valid"), ("x:1 y:", "invalid")]
)
def test_a_transaction_that_never_ended_happened_wholly_or_not_at_all(
    tmp_path: Path, read: str, result: str
) -> None:
    path, fault = tmp_path / "history.jsonl", Event("nemesis", "info", "kill", None, None, 1)
    write_events(path, [make_transaction(0, "x+1 y+1", 0)[0], fault, *make_transaction(1, read, 2)])
    assert read_regular_file(path) is not None
    assert check_file(path, HistoryReader(path), "mixed", "serializable", 60).result == result


@pytest.mark.parametrize(
    "events",
    [
        make_transaction(0, "x+1", 0)[:1] + make_transaction(0, "x+2", 5),
        make_transaction(0, "x+1", 5)[:1] + make_transaction(0, "x+1", 0)[1:],
        make_transaction(0, "x+1", 0) + make_transaction(0, "x=2", 5),
        make_transaction(0, "x+1 x?1", 0),
    ],
    ids=["two at once", "ends before it begins", "both list and register", "a list read as a number"],
)
def test_a_malformed_file_gets_no_verdict(tmp_path: Path, events: list[Event]) -> None:
    path = tmp_path / "history.jsonl"
    write_events(path, events)
    with pytest.raises(HistoryError):
        check_file(path, HistoryReader(path), "mixed", "serializable", 60)


def test_a_compare_and_set_has_no_isolation_level() -> None:
    with pytest.raises(HistoryError, match="cas"):
        check_isolation(pair_events(history_of((0, "cas", [None, 1], 0, 1))), "serializable")


def test_a_read_that_no_append_explains_breaks_the_weakest_level() -> None:
    assert checked("x+1; x:17", "readUncommitted").result == "invalid"


@pytest.mark.parametrize(("reader", "result"), [(0, "invalid"), (1, "valid")])
def test_an_uncertain_clock_does_not_reorder_a_session(reader: int, result: str) -> None:
    events = make_transaction(0, "x+1", 100, uncertainty_ns=50)
    events += make_transaction(reader, "x:", 110, uncertainty_ns=50)
    assert check_isolation(pair_events(events), "strong-session-serializable").result == result
