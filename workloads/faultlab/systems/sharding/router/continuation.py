"""Passes intermediate results to callbacks."""

from collections.abc import Callable, Sequence
from functools import partial
from typing import Any

from faultlab.runtime.resp.encoder import Result


class CallbackSlot:
    """A reply slot that passes its result to a callback."""

    __slots__ = ("_call",)

    def __init__(self, call: Callable[[Result], None]) -> None:
        self._call = call

    def resolve(self, result: Result, member: str | None, term: int | None) -> None:
        """Passes the result to the callback."""
        del member, term
        self._call(result)


def is_error(result: Result) -> bool:
    """Returns whether the result is an error reply."""
    return isinstance(result, str) and result.startswith("-")


def gather[Item](
    items: Sequence[Item],
    send: Callable[[Item, Callable[[Any], None]], None],
    on_results: Callable[[list[Any]], None],
    on_error: Callable[[str], None],
) -> None:
    """Sends a request for each item concurrently, and passes the results to `on_results` in the same order.

    If any request fails, `on_error` gets the first error instead, once all have ended.
    """
    results: dict[int, Any] = {}

    def on_result(index: int, result: Any) -> None:
        results[index] = result
        if len(results) < len(items):
            return
        error = next(filter(is_error, results.values()), None)
        if error is None:
            on_results([results[position] for position in range(len(items))])
        else:
            on_error(error)

    if not items:
        on_results([])
    for position, item in enumerate(items):
        send(item, partial(on_result, position))
