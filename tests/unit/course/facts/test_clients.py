"""The facts that simulated and real runs share, on histories small enough to count by hand."""

from typing import Any

import pytest

from faultlab.history.events import Event
from faultlab.history.operations import CAS_MISMATCH, Operation, pair_events
from faultlab_course.facts.clients import compute_client_facts, compute_consistency_facts, compute_write_rate
from faultlab_course.facts.consensus import compute_counter_facts, compute_foreign_facts

MS = 1_000_000


def history(*rows: tuple[Any, ...]) -> list[Operation]:
    """Builds operations on x from rows of function, value, start and end in ms, and any outcome but ok."""
    events = []
    for process, (f, value, start_ms, end_ms, *rest) in enumerate(rows):
        outcome, error = (*rest, None)[:2] if rest else ("ok", None)
        events.append(Event(process, "invoke", f, "x", None if f == "read" else value, start_ms * MS))
        if end_ms is not None:
            events.append(Event(process, outcome, f, "x", value, end_ms * MS, error=error))
    return pair_events(sorted(events, key=lambda event: event.time))


def test_operations_are_counted_and_timed_before_and_during_the_fault() -> None:
    operations = history(
        ("write", "a", 0, 10),
        ("write", "b", 1100, 1200, "info"),
        ("write", "c", 1500, 1540),
        ("cas", ["z", "y"], 1600, 1640, "fail", CAS_MISMATCH),
        ("write", "d", 2100, 2110, "fail"),
        ("write", "still open", 2200, None),
    )
    facts = compute_client_facts(operations, (1000 * MS, 2000 * MS))
    assert (facts["writes_ok"], facts["writes_failed"]) == (3, 2)
    assert (facts["writes_ok_in_fault"], facts["writes_failed_in_fault"]) == (2, 1)
    assert (facts["write_ms"], facts["write_ms_in_fault"]) == (10, 40)
    assert (facts["fault_s"], facts["write_gap_s"]) == (1, 1.53)
    assert "read_ms" not in facts


def test_writes_that_never_succeed_again_leave_a_gap_to_the_end() -> None:
    operations = history(("write", "a", 0, 10), ("write", "b", 2900, 3010, "info"))
    assert compute_client_facts(operations, None)["write_gap_s"] == 3


@pytest.mark.parametrize(
    ("rows", "stale", "lost"),
    [
        ([("write", "a", 0, 1), ("write", "b", 2, 3), ("read", "b", 4, 5)], 0, 0),
        ([("write", "a", 0, 1), ("write", "b", 2, 3), ("read", "a", 4, 5)], 1, 1),
        ([("write", "a", 0, 1), ("write", "b", 2, 3), ("read", None, 4, 5)], 1, 2),
        ([("write", "a", 0, 1), ("write", "b", 2, 3), ("read", "a", 4, 5), ("read", "b", 6, 7)], 1, 0),
        # Writes that overlap, or whose outcome is unknown, may take effect in either order.
        ([("write", "a", 0, 3), ("write", "b", 2, 4), ("read", "a", 5, 6)], 0, 0),
        ([("write", "a", 0, 1, "info"), ("write", "b", 2, 3), ("read", "a", 4, 5)], 0, 0),
        ([("write", "a", 0, 1), ("write", "b", 2, 5), ("read", "a", 4, 6)], 0, 0),
        ([("append", "1,", 0, 1), ("append", "11,", 2, 3), ("read", "11,", 4, 5)], 1, 1),
        ([("append", "1,", 0, 1), ("append", "2,", 2, 3, "info"), ("read", "1,", 4, 5)], 0, 0),
    ],
)
def test_only_an_acknowledged_write_can_be_missed_or_lost(rows: list[Any], stale: int, lost: int) -> None:
    facts = compute_client_facts(history(*rows), None)
    assert (facts["stale_reads"], facts["lost_writes"]) == (stale, lost)


@pytest.mark.parametrize(("read", "linearizable"), [("b", True), ("a", False)])
def test_a_stale_read_of_another_client_is_sequential_but_not_linearizable(
    read: str, linearizable: bool
) -> None:
    facts = compute_consistency_facts(
        history(("write", "a", 0, 1), ("write", "b", 2, 3), ("read", read, 4, 5))
    )
    assert (facts["linearizable"], facts["sequential"]) == (linearizable, True)


def test_an_increment_with_an_unknown_outcome_may_count_once() -> None:
    rows = [("incr", None, 0, 1, "info"), ("incr", 2, 2, 3)]
    assert compute_counter_facts(history(*rows)) == {"extra_increments": 0}
    assert compute_counter_facts(history(*rows, ("read", "3", 4, 5))) == {"extra_increments": 1}
    assert compute_foreign_facts(history(*rows, ("read", "3", 4, 5))) == {"foreign_reads": 0}


def test_a_value_that_nobody_wrote_is_foreign() -> None:
    operations = history(("write", "a", 0, 1), ("read", "a", 2, 3), ("read", "junk", 4, 5))
    assert compute_foreign_facts(operations) == {"foreign_reads": 1}


def test_the_rate_of_writes_is_zero_in_a_gap() -> None:
    rates = [
        rate
        for _, rate in compute_write_rate(history(("write", "a", 0, 1), ("write", "b", 3999, 4000))).points
    ]
    assert (rates[0], set(rates[1:-1]), rates[-1]) == (10, {0}, 10)
