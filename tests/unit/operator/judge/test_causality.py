"""The check `wallClockOrder`, against a comparison of all pairs."""

import pytest

from faultlab.contract.clocks import Stamp
from faultlab.contract.run import RunEvent
from faultlab_operator.judge.causality.check import EventOrders
from faultlab_operator.judge.causality.order import CausalOrder
from faultlab_operator.systems.contract import SystemRun

from tests.support.executions import execute
from tests.support.sentences import assert_mentions


def _events(stamps: list[Stamp]) -> list[RunEvent]:
    return [
        RunEvent(n, stamp.wall_time, "member", "Step", f"event {n}", n, weight="news", clocks=stamp)
        for n, stamp in enumerate(stamps)
    ]


def _orders(events: list[RunEvent]) -> EventOrders:
    return EventOrders([SystemRun({}, (), (), (), events, ())])


@pytest.mark.parametrize("seed", range(10))
def test_it_finds_the_events_that_are_stamped_before_a_cause_and_counts_concurrent_pairs(seed: int) -> None:
    stamps, pasts = execute(seed, ahead_ms=60)
    order = CausalOrder(_events(stamps))
    early = [
        n for n, past in enumerate(pasts) if any(stamps[c].wall_time > stamps[n].wall_time for c in past)
    ]
    assert early
    assert [inversion.effect.event.id for inversion in order.wall_clock_inversions] == early
    assert all(cause.event.id in pasts[effect.event.id] for cause, effect in order.wall_clock_inversions)
    assert order.concurrent_pairs == order.pairs - sum(map(len, pasts))
    assert not order.lamport_inversions


@pytest.mark.parametrize(("ahead_ms", "result"), [(0, "pass"), (60, "fail")])
def test_only_a_clock_that_is_ahead_fails_it(ahead_ms: int, result: str) -> None:
    assert _orders(_events(execute(1, ahead_ms).stamps)).check().result == result


def test_it_is_unknown_where_no_two_clocks_were_compared() -> None:
    assert "set logicalClocks: true" in _orders([]).check().message
    apart = [Stamp(host, 1, {host: 1}, "2026-01-01T00:00:00.000000Z") for host in "ab"]
    assert [_orders(events).check().result for events in ([], _events(apart))] == ["unknown", "unknown"]


def test_the_tables_show_the_same_events_in_three_orders() -> None:
    at = "2026-01-01T00:00:0{}.000000Z".format
    cause, effect = Stamp("a", 1, {"a": 1}, at(5)), Stamp("b", 4, {"a": 2, "b": 1}, at(1))
    orders = _orders(_events([cause, effect, Stamp("c", 2, {"c": 2}, at(2))]))
    orders.check()
    events, by_clock = orders.sections[0].tables
    assert events.rows[0] == ("A", "event 1", "00:00:01.000", "4", "[2, 1, 0]")
    assert [row[1] for row in by_clock.rows] == ["A B C", "C B A", "C → A; B"]
    wrong, possible, right = (row[2] for row in by_clock.rows)
    assert_mentions(wrong, "wrong", "A", "after", "C")
    assert_mentions(possible, "possible", "A and B", "concurrent")
    assert_mentions(right, "right", "concurrent", "A with B", "B with C", absent="A with C")
