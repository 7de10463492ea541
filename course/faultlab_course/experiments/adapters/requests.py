"""Builds commands and decodes replies, for the clients of lessons and of the sandbox."""

from collections.abc import Callable
from typing import Any, NamedTuple

from faultlab.runtime.resp.encoder import Result


class ReplySlot(NamedTuple):
    """A slot that calls a function with the member's reply."""

    on_reply: Callable[[Result], None]

    def resolve(self, result: Result, member: str | None, term: int | None) -> None:
        """Passes the member's reply to `on_reply`."""
        del member, term
        self.on_reply(result)


class Command(NamedTuple):
    """A command's words, with the function and the value that the history records."""

    words: list[str]
    f: str
    value: Any = None


class KeyValueCommands:
    """Builds reads and writes. With siblings, a write replaces the values that its client read last."""

    def __init__(self, *, has_siblings: bool) -> None:
        self._has_siblings = has_siblings
        self._last_read: dict[tuple[str, str], tuple[str, list[str]]] = {}
        """The context and the values of the latest read, by client and key."""

    def make_read(self, key: str) -> Command:
        """Returns the command that reads a key: MVGET if the store keeps siblings, or else GET."""
        return Command(["MVGET" if self._has_siblings else "GET", key], "read")

    def make_write(self, client: str, key: str, value: str) -> Command:
        """Returns the command with which a client sets a key.

        If the store keeps siblings, the command is an MVSET with the context of the client's last read.
        """
        if not self._has_siblings:
            return Command(["SET", key, value], "write", value)
        context, replaced = self._last_read.get((client, key), ("", []))
        return Command(["MVSET", key, context, value], "update", {"value": value, "replaces": replaced})

    def finish_read(self, client: str, key: str, reply: Result) -> Any:
        """Returns the value or the siblings that a client has read, and remembers them for its next write."""
        if not self._has_siblings:
            return decode_reply(reply)
        context, values = decode_reply(reply)
        self._last_read[client, key] = (context, values)
        return values


def decode_reply(result: Any) -> Any:
    """Returns a reply as plain values: bytes as text, and `+OK` as `OK`."""
    if isinstance(result, bytes):
        return result.decode(errors="replace")
    if isinstance(result, list):
        return [decode_reply(element) for element in result]
    return result.removeprefix("+") if isinstance(result, str) else result
