"""Checks what a client's methods return, and converts it to JSON's types. Runs in the client's process."""

import inspect
import operator
from collections.abc import Callable, Iterable, Mapping
from itertools import islice, pairwise
from typing import Any, Final

from faultlab.intervals import Intervals

LONGEST_TEXT: Final = 8000
"""The limit in characters.

The load masks a text before it shortens it further, since half a secret is not recognised.
"""
MOST_POLLED: Final = 1000
"""A poll may stop early, so the history needs no more messages of one poll than this."""
_METHODS_OF_FUTURES: Final = ("add_done_callback", "add_callback", "addCallback", "rawlink", "wait")
"""The methods that identify a future: Python's, Kafka's and Cassandra's drivers', Twisted's, gevent's,
kazoo's and thread pools'.
"""


class Mistake(Exception):
    """The client does not keep its contract. The message says how, and what to do."""


def checked(method: str, arguments: list[Any], result: Any) -> Any:
    """Validates what a client's method returned, and converts it to JSON's types.

    Raises `ClientContractError`, and whatever a generator of the client's raises.
    """
    if method in ("add", "put", "enqueue"):
        _check_acknowledgement(method, result)
    convert = _RESULTS.get(method)
    return None if convert is None else convert(result, *arguments)


def _wrong(method: str, wanted: str, found: Any) -> Mistake:
    kind = "" if found is None else f"the {type(found).__name__} "
    return Mistake(f"{method} must return {wanted}, and returned {kind}{repr(found)[:LONGEST_TEXT]}")


def _check_acknowledgement(method: str, result: Any) -> None:
    """Raises `ClientContractError` if a write's result, such as False or a future, shows that it is not
    acknowledged.
    """
    if result is None:
        return
    if result is False:
        raise Mistake(f"{method} returned False, but returning means success: raise an exception instead")
    is_future = any(hasattr(type(result), name) for name in _METHODS_OF_FUTURES)
    if is_future or inspect.isawaitable(result) or inspect.isgenerator(result) or inspect.isasyncgen(result):
        raise Mistake(
            f"{method} returned a {type(result).__name__}, so the write may not have happened yet: wait for "
            "the store's acknowledgement"
        )


def _integer(method: str, wanted: str, value: Any) -> int:
    if isinstance(value, bool) or not hasattr(value, "__index__") or abs(value) >= 2**63:
        raise _wrong(method, wanted, value)
    return int(operator.index(value))


def _items(method: str, wanted: str, result: Any) -> Iterable[Any]:
    if isinstance(result, str | bytes | Mapping) or not isinstance(result, Iterable):
        raise _wrong(method, wanted, result)
    items: Iterable[Any] = result
    return items


def _fields(method: str, wanted: str, item: Any, count: int) -> list[Any]:
    fields = list(islice(_items(method, wanted, item), count + 1))
    if len(fields) != count:
        raise _wrong(method, wanted, item)
    return fields


def _read(result: Any) -> dict[str, Any]:
    values = list(_items("read", "a list of int", result))
    if set(map(type, values)) - {int} or max(map(abs, values), default=0) >= 2**63:
        values = [_integer("read", "each value as an int", value) for value in values]
    values.sort()
    distinct, repeated = Intervals.of(values), Intervals()
    if len(distinct) < len(values):
        repeated = Intervals.of(value for value, following in pairwise(values) if value == following)
    return {"ranges": distinct.ranges(), "repeated": repeated.ranges()}


def _optional(method: str) -> Callable[..., int | None]:
    return lambda result, *_: None if result is None else _integer(method, "an int or None", result)


def _cas(result: Any, *_: Any) -> bool:
    if not isinstance(result, int) or result not in (0, 1):
        raise _wrong("cas", "True or False", result)
    return bool(result)


def _send(result: Any, *_: Any) -> int:
    expected = "the message's offset, an int of at least 0"
    offset = _integer("send", expected, result)
    if offset < 0:
        raise _wrong("send", expected, result)
    return offset


def _poll(result: Any, *_: Any) -> list[list[int]]:
    expected = "a list of (offset, value), each an int"
    messages: list[list[int]] = []
    for pair in islice(_items("poll", expected, result), MOST_POLLED):
        fields = _fields("poll", expected, pair, 2)
        messages.append([_integer("poll", expected, field) for field in fields])
    return messages


def _txn(result: Any, steps: list[list[Any]]) -> list[list[Any]]:
    expected = "the steps that it was given, with a list of int in place of each None"
    done = [_fields("txn", expected, step, 3) for step in _fields("txn", expected, result, len(steps))]
    for requested, step in zip(steps, done, strict=True):
        if step[:2] != requested[:2] or (requested[0] == "append" and step[2] != requested[2]):
            raise _wrong("txn", expected, step)
        if requested[0] == "r":
            values = () if step[2] is None else _items("txn", expected, step[2])
            step[2] = [_integer("txn", expected, value) for value in values]
        else:
            step[2] = requested[2]
    return done


def _leader(result: Any) -> str | None:
    if result is not None and not isinstance(result, str):
        raise _wrong("leader", "a pod's name, an address or None", result)
    return result[:LONGEST_TEXT] if result else None


_RESULTS: Final[Mapping[str, Callable[..., Any]]] = {
    "read": _read,
    "get": _optional("get"),
    "cas": _cas,
    "dequeue": _optional("dequeue"),
    "send": _send,
    "poll": _poll,
    "txn": _txn,
    "leader": _leader,
    "failed": lambda result, *_: bool(result),
}
"""The converters by method. The results of other methods are ignored."""
