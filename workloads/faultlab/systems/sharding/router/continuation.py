"""A reply slot that passes an intermediate result to a callback."""

from collections.abc import Callable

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
