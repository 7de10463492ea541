"""The models with several values per key and with several keys per operation."""

from collections.abc import Callable
from typing import Any

import pytest

from faultlab.checker import check
from faultlab.history import Event, HistoryError

History = Callable[..., list[Event]]


@pytest.mark.parametrize(
    ("seen", "verdict"), [(["c", "b"], "valid"), (["c"], "invalid"), (["a", "b", "c"], "invalid")]
)
def test_concurrent_updates_stay_and_the_replaced_value_goes(
    history: History, seen: list[str], verdict: str
) -> None:
    events = history(
        (0, "update", {"value": "a", "replaces": []}, 0, 1),
        (0, "update", {"value": "b", "replaces": ["a"]}, 2, 3),
        (1, "update", {"value": "c", "replaces": ["a"]}, 4, 5),
        (2, "read", seen, 6, 7),
    )
    assert check(events, "siblings").result == verdict


@pytest.mark.parametrize(
    ("second", "verdict"),
    [
        pytest.param([["r", "x", 1], ["r", "y", 1]], "valid", id="after"),
        pytest.param([["r", "x", None], ["r", "y", None]], "valid", id="before"),
        pytest.param([["r", "x", 1], ["r", "y", None]], "invalid", id="fractured read"),
        pytest.param([["r", "x", None], ["w", "z", 2]], "invalid", id="write skew"),
    ],
)
@pytest.mark.parametrize("group", ["g", None])
def test_concurrent_transactions_must_be_serializable(
    history: History, second: Any, verdict: str, group: str | None
) -> None:
    first = [["r", "z", None], ["w", "x", 1], ["w", "y", 1]]
    events = history((0, "txn", first, 0, 9, "ok", ..., group), (1, "txn", second, 1, 8, "ok", ..., group))
    assert check(events, "txn").result == verdict


@pytest.mark.parametrize(
    ("model", "f", "message"),
    [("txn", "txn", "a list of"), ("siblings", "update", "replaces"), ("sets", "add", "one of")],
)
def test_malformed_values_and_unknown_models_are_rejected(model: str, f: str, message: str) -> None:
    with pytest.raises(HistoryError, match=message):
        check([Event(0, "invoke", f, "k", 5, 0, model=model)], "mixed")


@pytest.mark.parametrize(
    ("model", "f", "values", "answer", "message"),
    [
        ("mixed", "append", ["a"], ["a"], "--consistency sequential"),
        ("mixed", "append", [1], [1], "--consistency sequential"),
        ("stale-reads", "append", ["a,"], ["a,"], "string or null"),
        ("stale-reads", "append", ["a", "b"], "ab", "comma"),
        ("stale-reads", "append", ["a,", "a,"], "a,a,", "unique values"),
        ("stale-reads", "incr", [5], "5", "up by 1"),
    ],
)
def test_a_sound_history_that_the_model_cannot_judge_is_refused(
    history: History, model: str, f: str, values: list[Any], answer: Any, message: str
) -> None:
    events = history(
        *((number, f, value, 0, 1) for number, value in enumerate(values)), (9, "read", answer, 2, 3)
    )
    events[0].value = values[0]  # `history` invokes an incr without its amount
    with pytest.raises(HistoryError, match=message):
        check(events, model)


@pytest.mark.parametrize("model", ["txn", "mixed"])
def test_a_plain_read_that_misses_a_transaction_is_not_called_valid(history: History, model: str) -> None:
    events = history(
        (0, "txn", [["w", "x", 1]], 0, 1, "ok", ..., None), (1, "read", None, 2, 3, "ok", ..., "x")
    )
    with pytest.raises(HistoryError, match="a list of"):
        check(events, model)
