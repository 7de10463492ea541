"""Checks what a client's methods return, and converts it to JSON's types. Runs in the client's process."""

import inspect
import operator
from collections.abc import Callable, Iterable, Mapping
from itertools import islice, pairwise
from typing import Any, Final

from faultlab.intervals import Intervals

MAX_TEXT_LENGTH: Final = 8000
"""The limit in characters.

The load masks a text before it shortens it further, since half a secret is not recognised.
"""
MAX_POLLED_MESSAGES: Final = 1000
"""A poll may stop early, so the history needs no more messages of one poll than this."""
_METHODS_OF_FUTURES: Final = ("add_done_callback", "add_callback", "addCallback", "rawlink", "wait")
"""The methods that identify a future: Python's, Kafka's and Cassandra's drivers', Twisted's, gevent's,
kazoo's and thread pools'.
"""


class ClientContractError(Exception):
    """The client does not keep its contract. The message says how, and what to do."""


def validate_result(method: str, arguments: list[Any], result: Any) -> Any:
    """Validates what a client's method returned, and converts it to JSON's types.

    Raises `ClientContractError`, and whatever a generator of the client's raises.
    """
    if method in ("add", "put", "enqueue"):
        _check_acknowledgement(method, result)
    convert = _RESULTS.get(method)
    return None if convert is None else convert(result, *arguments)


def build_result_error(method: str, expected: str, found: Any) -> ClientContractError:
    """Returns the error that says what a client's method must return, and what it returned."""
    kind = "" if found is None else f"the {type(found).__name__} "
    return ClientContractError(
        f"{method} must return {expected}, and returned {kind}{repr(found)[:MAX_TEXT_LENGTH]}"
    )


def _check_acknowledgement(method: str, result: Any) -> None:
    """Raises `ClientContractError` if a write's result, such as False or a future, shows that it is not
    acknowledged.
    """
    if result is None:
        return
    if result is False:
        raise ClientContractError(
            f"{method} returned False, but returning means success: raise an exception instead"
        )
    is_future = any(hasattr(type(result), name) for name in _METHODS_OF_FUTURES)
    if is_future or inspect.isawaitable(result) or inspect.isgenerator(result) or inspect.isasyncgen(result):
        raise ClientContractError(
            f"{method} returned a {type(result).__name__}, so the write may not have happened yet: wait for "
            "the store's acknowledgement"
        )


def _require_integer(method: str, expected: str, value: Any) -> int:
    """Returns the value as an int. Raises ClientContractError for a bool, a non-integer or over 63 bits."""
    if isinstance(value, bool) or not hasattr(value, "__index__") or abs(value) >= 2**63:
        raise build_result_error(method, expected, value)
    return int(operator.index(value))


def _require_iterable(method: str, expected: str, result: Any) -> Iterable[Any]:
    """Returns the result if it is iterable and no text or mapping. Raises ClientContractError otherwise."""
    if isinstance(result, str | bytes | Mapping) or not isinstance(result, Iterable):
        raise build_result_error(method, expected, result)
    items: Iterable[Any] = result
    return items


def _require_fields(method: str, expected: str, item: Any, count: int) -> list[Any]:
    """Returns the item's fields as a list. Raises ClientContractError unless there are exactly `count`."""
    fields = list(islice(_require_iterable(method, expected, item), count + 1))
    if len(fields) != count:
        raise build_result_error(method, expected, item)
    return fields


def _convert_read(result: Any) -> dict[str, Any]:
    """Converts the integers of a set's read into ranges: of all values, and of the repeated values."""
    values = list(_require_iterable("read", "a list of int", result))
    if set(map(type, values)) - {int} or max(map(abs, values), default=0) >= 2**63:
        values = [_require_integer("read", "each value as an int", value) for value in values]
    values.sort()
    distinct = Intervals.from_values(values)
    repeated = Intervals()
    if len(distinct) < len(values):
        repeated = Intervals.from_values(value for value, following in pairwise(values) if value == following)
    return {"ranges": distinct.ranges(), "repeated": repeated.ranges()}


def _make_optional_int_converter(method: str) -> Callable[..., int | None]:
    """Returns a converter that accepts an int or None as the result of `method`."""
    return lambda result, *_: None if result is None else _require_integer(method, "an int or None", result)


def _convert_cas(result: Any, *_: Any) -> bool:
    """Returns the result of `cas` as a bool. Raises ClientContractError unless it is a bool, 0 or 1."""
    if not isinstance(result, int) or result not in (0, 1):
        raise build_result_error("cas", "True or False", result)
    return bool(result)


def _convert_send(result: Any, *_: Any) -> int:
    """Returns the offset that `send` returned. Raises ClientContractError unless it is an int >= 0."""
    expected = "the message's offset, an int of at least 0"
    offset = _require_integer("send", expected, result)
    if offset < 0:
        raise build_result_error("send", expected, result)
    return offset


def _convert_poll(result: Any, *_: Any) -> list[list[int]]:
    """Returns the result of `poll` as at most `MAX_POLLED_MESSAGES` pairs of offset and value."""
    expected = "a list of (offset, value), each an int"
    messages: list[list[int]] = []
    for pair in islice(_require_iterable("poll", expected, result), MAX_POLLED_MESSAGES):
        fields = _require_fields("poll", expected, pair, 2)
        messages.append([_require_integer("poll", expected, field) for field in fields])
    return messages


def _convert_txn(result: Any, steps: list[list[Any]]) -> list[list[Any]]:
    """Returns a transaction's steps with a list of int for each read.

    Raises ClientContractError if the steps differ from the requested steps.
    """
    expected = "the steps that it was given, with a list of int in place of each None"
    done = [
        _require_fields("txn", expected, step, 3)
        for step in _require_fields("txn", expected, result, len(steps))
    ]
    for requested, step in zip(steps, done, strict=True):
        if step[:2] != requested[:2] or (requested[0] == "append" and step[2] != requested[2]):
            raise build_result_error("txn", expected, step)
        if requested[0] == "r":
            values = () if step[2] is None else _require_iterable("txn", expected, step[2])
            step[2] = [_require_integer("txn", expected, value) for value in values]
        else:
            step[2] = requested[2]
    return done


def _convert_leader(result: Any) -> str | None:
    """Returns the name or address that `leader` returned, cut to length, or None if it is empty."""
    if result is not None and not isinstance(result, str):
        raise build_result_error("leader", "a pod's name, an address or None", result)
    return result[:MAX_TEXT_LENGTH] if result else None


_RESULTS: Final[Mapping[str, Callable[..., Any]]] = {
    "read": _convert_read,
    "get": _make_optional_int_converter("get"),
    "cas": _convert_cas,
    "dequeue": _make_optional_int_converter("dequeue"),
    "send": _convert_send,
    "poll": _convert_poll,
    "txn": _convert_txn,
    "leader": _convert_leader,
    "failed": lambda result, *_: bool(result),
}
"""The converters by method. The results of other methods are ignored."""
