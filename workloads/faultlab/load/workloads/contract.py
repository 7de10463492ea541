"""The workload interface: the operations on one type of key, how each is requested, and what a reply proves.

A workload knows nothing of time, members, sessions or failures. `load/mixture.py` decides what is drawn next,
and on which key. `load/client.py` decides where it is sent and how often, and what it means that a member
refused or never replied; it also writes the history. So a workload keeps only the state that it needs for its
next draws.
"""

from typing import Any, ClassVar, NamedTuple, Protocol

import msgspec

from faultlab.contract.load import Keys
from faultlab.history.events import EventType
from faultlab.history.operations import READS

READ = "read"
"""The one operation that every workload of the lab's own clients has."""
NUMBERS_PER_WORKER = 50_000_000
"""More values than a history has room for. Those of 16 workers stay below a billion."""


class Invocation(NamedTuple):
    """One operation as it is requested. `f`, `key` and `value` are recorded in the history."""

    f: str
    key: str
    """The key, or the name of a group of keys if the operation touches several."""
    value: Any
    """The argument; None if there is none, as for a read."""
    type: str = "register"
    """The key's type, which selects the workload."""

    @property
    def reads_only(self) -> bool:
        """Whether the operation stores nothing, so that it is never sent again."""
        return self.f in READS


class Answer(msgspec.Struct, frozen=True, gc=False):
    """The outcome that a reply proves."""

    type: EventType
    """`ok` if the operation happened, `fail` if it was decided and changed nothing, and `info` if that is
    unknown.
    """
    value: Any = None
    """The value recorded for an ok operation."""
    error: str | None = None
    """The reason for any other outcome."""


class Channel(Protocol):
    """Carries one operation to one member."""

    def request(self, command: tuple[Any, ...], timeout_s: float) -> Any:
        """Sends a RESP command, and returns the reply as hiredis parses it: bytes, int, None, or a list of
        them.

        For the user's own client, a command is a method's name with its arguments, and the reply is its
        result. It raises if there is no reply or an error reply. The client handles that, so a workload must
        not catch it.
        """
        ...


class Keyspace:
    """The keys and values that one process of a load may use."""

    def __init__(
        self,
        count: int,
        *,
        worker: int,
        prefix: str = "",
        value_bytes: int = 0,
        hot_items: int | None = None,
        numbers_from: int | None = None,
    ) -> None:
        """Creates the keyspace. If `numbers_from` is given, the values are numbers above it."""
        self.count = count
        """The number of keys of each type, numbered from 0."""
        self.hot_items = hot_items
        """How many of a shop's items are ordered; None for all."""
        self._worker = worker
        self.name_keys(prefix, Keys())
        self._written = 0
        self._numbers_from = numbers_from
        self._value_bytes = value_bytes

    def name_keys(self, prefix: str, keys: Keys) -> None:
        """Chooses the form of the keys' names, which `format_numbered_key` explains."""
        self._prefix = prefix
        self._in_order = keys.in_order
        self._number_last = keys.distribution == "sequential"

    def key(self, name: str) -> str:
        """Returns the key with this load's prefix, since other loads on the same system have keys of their
        own.
        """
        return f"{self._prefix}{name}"

    def format_numbered_key(self, letter: str, number: int, suffix: str = "") -> str:
        """Returns the name of a numbered key: `PREFIX-k7`.

        With `in_order` it is `k000007-PREFIX`. The order of the bytes is then that of the numbers, so a store
        that divides keys by ranges can be set up before the load has a prefix. For `sequential` it is
        `PREFIX-k000007`, which has the same order and shows which key comes next, as with ids.
        """
        if self._number_last:
            return self.key(f"{letter}{number:06}{suffix}")
        if not self._in_order:
            return self.key(f"{letter}{number}{suffix}")
        return f"{letter}{number:06}{suffix}-{self._prefix}".rstrip("-")

    def pad(self, value: str) -> str:
        """Returns a value as it is sent. The history records it without the padding."""
        return value.ljust(self._value_bytes, ".")

    def unpad(self, stored: str | None) -> str | None:
        """Reverses `pad`. A value with damaged padding is marked, so that it matches no write."""
        if stored is None or not self._value_bytes:
            return stored
        value = stored.rstrip(".")
        return value if self.pad(value) == stored else f"{value} ({len(stored)} bytes)"

    def value(self) -> str:
        """Returns a value unique in this run, so that a read identifies the write it saw."""
        self._written += 1
        if self._numbers_from is not None:
            return str(self._numbers_from + self._worker * NUMBERS_PER_WORKER + self._written)
        return f"{self._worker}-{self._written}"


class Workload(Protocol):
    """Draws and performs the operations on one key type. Each process has its own instance."""

    def __init__(self, keyspace: Keyspace) -> None: ...

    type: ClassVar[str]
    """The type of its keys, which no other workload touches."""
    changes: ClassVar[tuple[str, ...]]
    """The workload's operations besides READ. Each has a weight in a LoadTest's `mix`."""
    model: ClassVar[str | None]
    """The name in `faultlab.checker.MODELS` by which the judge checks its keys; None if only its system's own
    checks apply."""

    def draw(self, f: str, number: int) -> Invocation:
        """Returns an operation on key `number`.

        `f` is READ or one of `changes`; the workload may substitute another.
        """
        ...

    def list_final_reads(self) -> list[Invocation]:
        """Returns the final reads: one for each key that this process or another may have changed."""
        ...

    def perform(self, channel: Channel, operation: Invocation, timeout_s: float) -> Answer:
        """Sends the operation once, and interprets the reply.

        For a retry it is called again, and must send the same command.
        """
        ...


class SoleWorkload(Protocol):
    """A workload that replaces all others in a load, so that every operation is one of its own."""

    @property
    def type(self) -> str:
        """The name of the type of key that the workload uses."""

    def draw(self, f: str, number: int) -> Invocation:
        """Returns an operation of the kind `f` on key `number`."""

    def perform(self, channel: Channel, operation: Invocation, timeout_s: float) -> Answer:
        """Sends the operation over the channel, and interprets the reply."""


def classify_unexpected(operation: Invocation, reply: Any) -> Answer:
    """Classifies an impossible reply as `info`, since its effect is unknown."""
    return Answer("info", error=f"unexpected reply to {operation.f}: {reply!r}"[:200])


def decode_text(value: bytes | None) -> str | None:
    """Decodes a value for the history; invalid UTF-8 survives the round trip."""
    return None if value is None else value.decode("utf-8", "surrogateescape")
