"""A connection's transaction state: MULTI, EXEC, DISCARD, WATCH and UNWATCH.

Between MULTI and EXEC, commands are only checked and queued. EXEC, or a command that carries it, sends all of
them as one request, whose reply contains their replies. If a command was refused while it was queued, EXEC
refuses the whole transaction (`-EXECABORT`). WATCH is a request of its own, and the system's result is kept
for EXEC. If a watched key has changed since, EXEC has no effect and replies with null.

A system without transactions accepts MULTI too, and refuses everything up to EXEC. Clients send a whole
transaction before they read a reply, so refusing only MULTI would run its commands one by one.
"""

from collections.abc import Callable
from typing import Protocol

from .encoder import Result, error_line
from .handler import Shape, Slot
from .shapes import NULL_ARRAY, apply_shape

MAX_TRANSACTION_BYTES = 4 * 1024 * 1024
"""The limit on queued commands, the same as for one request."""
_COMMAND_OVERHEAD_BYTES = 16

EXEC_ABORT = error_line("EXECABORT Transaction discarded because of previous errors.")
NESTED = error_line("ERR MULTI calls can not be nested")
WATCH_INSIDE = error_line("ERR WATCH inside MULTI is not allowed")
NOT_INSIDE = error_line("ERR Command not allowed inside a transaction")
UNSUPPORTED = error_line(
    "ERR this store has no transactions; nothing happened. End this one with DISCARD and send the commands"
    " without MULTI (redis-py: pipeline(transaction=False))"
)
_TOO_LONG = error_line(f"ERR a transaction has at most {MAX_TRANSACTION_BYTES} bytes; split it into several")

LocalCommand = Callable[[], Result]
"""Answers a command that the system never sees."""


class Transaction:
    """The commands that one connection has queued since MULTI."""

    def __init__(self) -> None:
        self.commands: list[bytes] = []
        """The prepared commands."""
        self._shapes: list[Shape | None] = []
        self._local_commands: list[LocalCommand | None] = []
        """One entry for each queued command, in order: the local command, or None for one of `commands`."""
        self._bytes = 0
        self.broken = False
        """Whether a command was refused while it was queued."""

    def add(self, command: bytes | LocalCommand, shape: Shape | None = None) -> Result:
        """Queues a command, and returns `+QUEUED`.

        If the transaction would exceed `MAX_TRANSACTION_BYTES`, marks it as broken and returns an error
        instead.
        """
        self._bytes += _COMMAND_OVERHEAD_BYTES + (len(command) if isinstance(command, bytes) else 0)
        if self._bytes > MAX_TRANSACTION_BYTES:
            self.broken = True
            return _TOO_LONG
        if isinstance(command, bytes):
            self.commands.append(command)
            self._shapes.append(shape)
            self._local_commands.append(None)
        else:
            self._local_commands.append(command)
        return "+QUEUED"

    def merge(self, result: Result, resp3: bool) -> Result:
        """Runs the queued local commands, and returns their replies interleaved with the system's.

        A result that is not a list, such as an error or None, is returned as it is, and no local command
        runs.
        """
        if not isinstance(result, list):
            return result
        replies = (
            apply_shape(reply, shape, resp3) for reply, shape in zip(result, self._shapes, strict=False)
        )
        return [next(replies) if local is None else local() for local in self._local_commands]


class _Client(Protocol):
    """The client state that decides how a reply is encoded."""

    resp3: bool


class ExecSlot:
    """The reply slot of EXEC."""

    __slots__ = ("_client", "_slot", "_transaction")

    def __init__(self, slot: Slot, transaction: Transaction, client: _Client) -> None:
        self._slot = slot
        self._transaction = transaction
        self._client = client

    def resolve(self, result: Result, member: str | None, term: int | None) -> None:
        """Merges the system's replies with the local ones and answers EXEC."""
        reply = self._transaction.merge(result, self._client.resp3)
        if reply is None and not self._client.resp3:
            reply = NULL_ARRAY
        self._slot.resolve(reply, member, term)


class WatchSlot:
    """The reply slot of WATCH: the client gets OK, and the connection keeps the result."""

    __slots__ = ("_keys", "_slot", "_watches")

    def __init__(self, slot: Slot, keys: list[bytes], watches: list[tuple[bytes, int]]) -> None:
        self._slot = slot
        self._keys = keys
        self._watches = watches

    def resolve(self, result: Result, member: str | None, term: int | None) -> None:
        """Remembers the watched keys with the system's integer result, and answers WATCH with OK.

        Any other result, such as an error, is passed on, and nothing is watched.
        """
        if isinstance(result, int):
            self._watches += [(key, result) for key in dict.fromkeys(self._keys)]
            result = "+OK"
        self._slot.resolve(result, member, term)


class DiscardedSlot:
    """A slot whose reply is discarded."""

    def resolve(self, result: Result, member: str | None, term: int | None) -> None:
        """Discards the result."""
