"""Typed base classes for a client of your own store. They are optional: any class named `Client` will do.

    from faultlab.client import SetClient

    class Client(SetClient):
        def open(self, member: str, members: list[str]) -> None: ...
        def add(self, value: int) -> None: ...
        def read(self) -> list[int]: ...

The lab makes one instance for each user, and calls one of its methods at a time. Each method may be `def` or
`async def`. Returning means that the operation happened. An exception means an unknown outcome, unless
`failed` says otherwise. A failed `assert` in your own files fails the run.
Keys are strings, and values are integers of up to 53 bits.
"""

from abc import ABC, abstractmethod
from collections.abc import AsyncIterable, Awaitable, Iterable, Sequence
from typing import Any

__all__ = [
    "BaseClient",
    "ListAppendClient",
    "LogClient",
    "QueueClient",
    "RegisterClient",
    "SetClient",
    "Step",
]

type _Result[T] = T | Awaitable[T]
type _Many[T] = Iterable[T] | AsyncIterable[T] | Awaitable[Iterable[T]]

type Step = Sequence[Any]
"""`["append", key, value]`, or `["r", key, None]`, whose result is `["r", key, values]`."""


class BaseClient(ABC):
    """The methods that the clients of all workloads share. A method that you do not override counts as
    absent.

    Derive from the class for your workload, such as `SetClient`, whose docstring has a whole example.
    """

    @abstractmethod
    def open(self, member: str, members: list[str]) -> object:
        """Connects, and changes no data.

        `member` is this client's `host:port`, and `members` lists all members.
        """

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
        """Returns whether this error proves that the operation had no effect, and never will."""
        del error
        return False


class SetClient(BaseClient):
    """The client for `workload: set`, which adds unique values and checks that none is lost.

    Example:

        import redis
        from faultlab.client import SetClient

        class Client(SetClient):
            def open(self, member, members):
                self.db = redis.Redis.from_url(f"redis://{member}")

            def add(self, value):
                self.db.sadd("values", value)

            def read(self):
                return [int(value) for value in self.db.smembers("values")]
    """

    @abstractmethod
    def add(self, value: int) -> object:
        """Stores the value, and returns once the store has acknowledged it."""

    @abstractmethod
    def read(self) -> _Many[int]:
        """Returns all values, in any order."""


class RegisterClient(BaseClient):
    """The client for `workload: register`, which reads and writes single keys.

    Example:

        import redis
        from faultlab.client import RegisterClient

        class Client(RegisterClient):
            def open(self, member, members):
                self.db = redis.Redis.from_url(f"redis://{member}")

            def get(self, key):
                value = self.db.get(key)
                return None if value is None else int(value)

            def put(self, key, value):
                self.db.set(key, value)
    """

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
    """The client for `workload: queue`, which publishes messages and consumes them.

    Example:

        import redis
        from faultlab.client import QueueClient

        class Client(QueueClient):
            def open(self, member, members):
                self.db = redis.Redis.from_url(f"redis://{member}")

            def enqueue(self, value):
                self.db.rpush("jobs", value)

            def dequeue(self):
                value = self.db.lpop("jobs")
                return None if value is None else int(value)
    """

    @abstractmethod
    def enqueue(self, value: int) -> object:
        """Publishes a message, and returns once the store has acknowledged it."""

    @abstractmethod
    def dequeue(self) -> _Result[int | None]:
        """Takes one message and acknowledges it. Returns None, without a long wait, if there is none."""


class LogClient(BaseClient):
    """The client for `workload: log`, which appends to logs with offsets, as in Kafka, and reads them back.

    Example:

        import redis
        from faultlab.client import LogClient

        class Client(LogClient):
            def open(self, member, members):
                self.db = redis.Redis.from_url(f"redis://{member}")

            def send(self, key, value):
                return self.db.rpush(key, value) - 1

            def poll(self, key, offset):
                values = self.db.lrange(key, offset, offset + 99)
                return list(enumerate(map(int, values), start=offset))
    """

    @abstractmethod
    def send(self, key: str, value: int) -> _Result[int]:
        """Appends to the key's log, and returns the message's offset. Offsets may have gaps."""

    @abstractmethod
    def poll(self, key: str, offset: int) -> _Many[tuple[int, int]]:
        """Returns some `(offset, value)` pairs from this offset on, in order; none only at the log's end."""


class ListAppendClient(BaseClient):
    """The client for `workload: list-append`, whose transactions append to lists and read them.

    Example:

        import redis
        from faultlab.client import ListAppendClient

        class Client(ListAppendClient):
            def open(self, member, members):
                self.db = redis.Redis.from_url(f"redis://{member}")

            def txn(self, steps):
                transaction = self.db.pipeline()
                for f, key, value in steps:
                    if f == "append":
                        transaction.rpush(key, value)
                    else:
                        transaction.lrange(key, 0, -1)
                return [
                    [f, key, value if f == "append" else list(map(int, reply))]
                    for (f, key, value), reply in zip(steps, transaction.execute())
                ]
    """

    @abstractmethod
    def txn(self, steps: list[Step]) -> _Result[Sequence[Step]]:
        """Runs the steps in one transaction, commits it, and returns them with the lists that were read."""
