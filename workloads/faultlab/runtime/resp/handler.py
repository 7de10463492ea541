"""The interface that a system implements for the client port: its commands and their execution."""

from collections.abc import Mapping
from enum import IntEnum
from typing import Literal, Protocol, runtime_checkable

import msgspec

from .encoder import Result

MAX_USER_BYTES = 256
"""The maximum size of the name of a user, in UTF-8."""

Shape = Literal["map", "set", "array", "arrayIfCount"]
"""The type of a reply that is a collection. `arrayIfCount`: a single value unless a count follows the key."""


class Kind(IntEnum):
    """How requests on one connection may overlap: only with requests of the same kind."""

    LOCAL = 0
    READ = 1
    WRITE = 2


class CommandSpec(msgspec.Struct, frozen=True):
    """One command, as `COMMAND` describes it and as it is dispatched."""

    name: str
    arity: int
    """The number of arguments including the name; negative means at least that many, as in Redis."""
    kind: Kind
    summary: str
    flags: tuple[str, ...] = ()
    first_key: int = 0
    last_key: int = 0
    step: int = 0
    reveals: bool | bytes = False
    """Whether a write's reply reveals the old value: always, or with this option after the value."""
    changes: bool = True
    """False for a write that changes no key, and so needs only read permission."""

    names_keys: bool = False
    """Whether the reply lists keys, and so must be limited to those that the user may read."""
    shape: Shape | None = None
    """Set where an empty or null result does not show the reply's type (shapes.py)."""
    may_overtake: bool = False
    """Whether the handler may apply this write before one that was submitted earlier.

    If so, the connection delays it while one of its own writes to the same key is in flight.
    """

    def extract_keys(self, args: list[bytes]) -> list[bytes]:
        """Returns the keys among a request's arguments."""
        if not self.first_key:
            return []
        last = self.last_key if self.last_key >= 0 else len(args) + self.last_key
        return args[self.first_key : last + 1 : self.step]

    def reveals_value(self, args: list[bytes]) -> bool:
        """Returns whether the reply to these arguments reveals the previous value."""
        if isinstance(self.reveals, bytes):
            return self.reveals in [arg.upper() for arg in args[3:]]
        return self.reveals

    def accepts_arg_count(self, count: int) -> bool:
        """Returns whether the command takes `count` arguments, including its name."""
        return count == self.arity if self.arity >= 0 else count >= -self.arity


class Slot(Protocol):
    """The position of one reply in its connection's order of replies."""

    def resolve(self, result: Result, member: str | None, term: int | None) -> None:
        """Delivers the result, and must be called exactly once.

        `member` and `term` identify the leader that proposed or served the request, if known.
        """
        ...


class Handler(Protocol):
    """The system behind the port. Called on the loop; must not block."""

    commands: Mapping[str, CommandSpec]
    """The system's commands by upper-case name. All are of kind READ or WRITE."""

    def prepare(self, spec: CommandSpec, args: list[bytes], user: str) -> bytes | str:
        """Validates a request whose arity is right, and returns its encoding for `submit` or an error line.

        `user` is the name of the logged-in user, or "" if no login is required.
        """
        ...

    def unwrap(self, spec: CommandSpec, args: list[bytes]) -> tuple[CommandSpec, list[bytes]] | str:
        """Returns the command and arguments that decide which keys a request touches.

        That is the request itself, or the command that it carries. Returns an error line if `prepare` would
        refuse the carried command.
        """
        ...

    def prepare_transaction(
        self,
        spec: CommandSpec,
        args: list[bytes],
        user: str,
        commands: list[bytes],
        watches: list[tuple[bytes, int]],
    ) -> bytes | str:
        """Encodes a transaction, or returns an error line. `commands` are prepared, `watches` pair keys with
        WATCH's results, and `spec` and `args` are the final request, which unwraps to EXEC. Called only on
        handlers that have EXEC and WATCH."""
        ...

    def confine(self, command: bytes, prefixes: tuple[bytes, ...]) -> bytes:
        """Restricts a prepared `names_keys` command to these prefixes. Called only if such commands exist."""
        ...

    def submit(self, kind: Kind, command: bytes, slot: Slot) -> None:
        """Takes a prepared request; resolves the slot now or later, within a bounded time."""
        ...

    def info(self) -> dict[str, dict[str, object]]:
        """Returns the system's sections of INFO."""
        ...


@runtime_checkable
class PerConnection(Protocol):
    """A handler that keeps state for each client."""

    def for_connection(self) -> Handler:
        """Returns the handler for a new connection."""
        ...
