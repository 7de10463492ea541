"""An operation that a model cannot interpret is refused, and one from an unknown state is judged fairly."""

import math
from itertools import product
from typing import Any

import pytest

from faultlab.checker import MODELS, check
from faultlab.history import Event, HistoryError, pair_events

from tests.unit.workloads.checker.conftest import history_of, tries_every_order


@pytest.mark.parametrize(
    ("model", "f", "value", "result"),
    [
        ("kv", "mset", {}, "OK"),
        ("kv", "mget", [], []),
        ("kv", "mget", ["a", "b"], [None]),
        ("kv", "cas", ["1"], 1),
        ("kv", "incr", "much", 1),
        ("kv", "exists", None, "yes"),
        ("fenced-mutex", "acquire", None, "token"),
        ("siblings", "read", None, 1),
        ("siblings", "write", 1, 1),
        ("txn", "incr", [], []),
        ("write-once", "write", 1, 1),
        ("write-once", "propose", None, 1),
        ("write-once", "propose", 1, None),
    ],
)
def test_a_malformed_operation_gets_no_verdict(model: str, f: str, value: Any, result: Any) -> None:
    with pytest.raises(HistoryError):
        check([Event(0, "invoke", f, "k", value, 0), Event(0, "ok", f, "k", result, 1)], model)


def has_order_from_some_state(model: str, events: list[Event]) -> bool:
    searches = MODELS[model].searches_from_any_state(pair_events(events))
    assert searches is not None
    return any(search.run(1000, math.inf) for search in searches)


@pytest.mark.parametrize("options", ["nx", "xx", "get", "nx get", "xx get"])
def test_a_conditional_set_fits_an_unknown_state_if_it_fits_a_known_one(options: str) -> None:
    value = {"value": "new", **dict.fromkeys(options.split(), True)}
    replies = [("info", None), ("ok", None), ("ok", "old" if "get" in options else "OK")]
    beginnings = [[], *(history_of((0, "set", state, 0, 1)) for state in ("old", "new"))]
    for reply, read in product(replies, [None, "old", "new"]):
        events = history_of((1, "set", value, 2, 3, *reply), (2, "get", read, 4, 5))
        fits = any(tries_every_order("kv", pair_events(beginning + events)) for beginning in beginnings)
        # An unknown state cannot express "any value but null", which a refused `nx` leaves.
        is_beyond_the_model = (options, reply, read) == ("nx", ("ok", None), None)
        assert has_order_from_some_state("kv", events) == fits or is_beyond_the_model, (reply, read)


@pytest.mark.parametrize(("read", "fits"), [(7, True), (1, False)])
def test_a_value_may_have_been_chosen_before_a_window_but_cannot_change(read: int, fits: bool) -> None:
    events = history_of((0, "propose", 1, 0, 1, "ok", 7), (1, "read", read, 2, 3))
    assert has_order_from_some_state("write-once", events) == fits


@pytest.mark.parametrize(("incrementer", "is_invalid"), [(0, True), (1, False)])
def test_no_stale_read_shows_its_own_clients_next_increment(incrementer: int, is_invalid: bool) -> None:
    """The increment begins at the instant at which the read ends, so only their client orders them."""
    events = history_of((0, "read", "1", 0, 5)) + history_of((incrementer, "incr", None, 5, 6, "info"))
    assert (check(events, "stale-reads").result == "invalid") == is_invalid
