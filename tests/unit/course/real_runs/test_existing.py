"""What the lesson on logs and queues takes from the history of a user's `queue` client."""

from typing import Any, cast

import pytest

from faultlab.history.events import Event
from faultlab.history.operations import pair_events
from faultlab_course.real_runs.teaching import FinishedRun, load_teaching
from faultlab_operator.systems import SYSTEMS

from tests.support.sentences import Mentioning

TEACHING = load_teaching(SYSTEMS["ExistingSystem"])
Call = tuple[int, str, int | None]
"""The client, its method, and the value that it sent or got."""
ORDERS: list[Call] = [(0, "enqueue", 1), (1, "enqueue", 2)]


def takes(client: int, *values: int) -> list[Call]:
    return [(client, "dequeue", value) for value in (*values, None)]


def run_of(calls: list[Call]) -> FinishedRun:
    events = []
    for number, (client, f, value) in enumerate(calls):
        events.append(Event(client, "invoke", f, "queue", value if f == "enqueue" else None, 10 * number))
        events.append(Event(client, "ok", f, "queue", value, 10 * number + 5, member="broker-0"))
    return FinishedRun({}, ("broker-0",), pair_events(events), (), None, cast("Any", None))


@pytest.mark.parametrize(
    ("calls", "misread"),
    [
        pytest.param([*ORDERS, *takes(0, 1, 2), *takes(1, 1, 2), *takes(2, 1, 2)], 0, id="a log"),
        pytest.param([*ORDERS, *takes(0, 1), *takes(1, 2)], 2, id="a queue"),
        pytest.param(
            [*ORDERS, *takes(0, 1, 2), *takes(1, 1, 2), *takes(2, 2)], 1, id="a log without its start"
        ),
        pytest.param(
            [ORDERS[0], *takes(0, 1), ORDERS[1], *takes(2, 1, 2)], 0, id="an order after the last look"
        ),
        pytest.param([*ORDERS, (0, "dequeue", 1), *takes(2, 1, 2)], 0, id="a consumer that is only behind"),
    ],
)
def test_an_order_is_misread_if_a_consumer_caught_up_without_it(calls: list[Call], misread: int) -> None:
    assert TEACHING.facts(run_of(calls)) == {"orders_accepted": 2, "orders_misread": misread}


def test_the_steps_say_what_each_consumer_got() -> None:
    run = run_of([ORDERS[0], *takes(0, 1), ORDERS[1], *takes(0, 2), *takes(2)])
    assert [cue.text for cue in TEACHING.moments(run)] == [
        Mentioning("Projector 1", "read all", "2 of 2"),
        Mentioning("Projector 2", "new", "empty"),
        Mentioning("Projector 2", "read all", "0 of 2"),
    ]


def test_a_run_without_a_queue_gets_nothing() -> None:
    run = run_of([(0, "read", 1)])
    assert (TEACHING.facts(run), list(TEACHING.moments(run))) == ({}, [])
