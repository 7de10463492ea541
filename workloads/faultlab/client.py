"""Typed base classes for a client of your own store. They are optional: any class named `Client` will do.

    from faultlab.client import SetClient

    class Client(SetClient):
        def open(self, member: str, members: list[str]) -> None: ...
        def add(self, value: int) -> None: ...
        def read(self) -> list[int]: ...

The lab makes one instance for each user, and calls one of its methods at a time. Each method may be `def` or
`async def`. Returning means that the operation happened. An exception means that nobody knows, unless
`failed` says otherwise. A failed `assert` in your own files fails the run.
Keys are strings, and values are integers of up to 53 bits.
"""

from abc import ABC, abstractmethod
from collections.abc import AsyncIterable, Awaitable, Iterable, Sequence
from typing import Any, TypeAlias, TypeVar

__all__ = [
    "BaseClient",
    "ListAppendClient",
    "LogClient",
    "QueueClient",
    "RegisterClient",
    "SetClient",
    "Step",
]

_T = TypeVar("_T")
_Result: TypeAlias = _T | Awaitable[_T]
_Many: TypeAlias = Iterable[_T] | AsyncIterable[_T] | Awaitable[Iterable[_T]]

Step: TypeAlias = Sequence[Any]
"""`["append", key, value]`, or `["r", key, None]`, whose result is `["r", key, values]`."""


class BaseClient(ABC):
    """What the clients of all workloads have. A method that you do not override counts as absent."""

    @abstractmethod
    def open(self, member: str, members: list[str]) -> object:
        """Connects, and changes no data. `member` is this client's `host:port`, and `members` has all."""

    def setup(self) -> object:
        """Creates tables or topics. It is repeated at one member after another until it succeeds."""
        return None

    def close(self) -> object:
        """Disconnects. After an unknown outcome the lab closes the client, and opens a new one."""
        return None

    def leader(self) -> _Result[str | None]:
        """Returns the leader's pod name, DNS name or address, as this client's member sees it."""
        return None

    def failed(self, error: BaseException) -> _Result[bool]:
        """Whether this error proves that the operation had no effect, and never will."""
        del error
        return False


class SetClient(BaseClient):
    """For `workload: set`."""

    @abstractmethod
    def add(self, value: int) -> object:
        """Stores the value, and returns once the store has acknowledged it."""

    @abstractmethod
    def read(self) -> _Many[int]:
        """Returns all values, in any order."""


class RegisterClient(BaseClient):
    """For `workload: register`."""

    @abstractmethod
    def get(self, key: str) -> _Result[int | None]:
        """Returns the key's value; None if it has none."""

    @abstractmethod
    def put(self, key: str, value: int) -> object:
        """Sets the key's value."""

    def cas(self, key: str, old: int, new: int) -> _Result[bool]:
        """Atomically sets the key to `new` if it holds `old`, and returns whether it did. Optional."""
        raise NotImplementedError


class QueueClient(BaseClient):
    """For `workload: queue`."""

    @abstractmethod
    def enqueue(self, value: int) -> object:
        """Publishes a message, and returns once the store has acknowledged it."""

    @abstractmethod
    def dequeue(self) -> _Result[int | None]:
        """Takes one message and acknowledges it. Returns None, without a long wait, if there is none."""


class LogClient(BaseClient):
    """For `workload: log`."""

    @abstractmethod
    def send(self, key: str, value: int) -> _Result[int]:
        """Appends to the key's log, and returns the message's offset. Offsets may have gaps."""

    @abstractmethod
    def poll(self, key: str, offset: int) -> _Many[tuple[int, int]]:
        """Returns some `(offset, value)` pairs from this offset on, in order; none only at the log's end."""


class ListAppendClient(BaseClient):
    """For `workload: list-append`."""

    @abstractmethod
    def txn(self, steps: list[Step]) -> _Result[Sequence[Step]]:
        """Runs the steps in one transaction, commits it, and returns them with the lists that were read."""
