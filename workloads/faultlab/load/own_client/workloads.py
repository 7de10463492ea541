"""The five workloads as calls of a client's methods. `faultlab.contract.own_client` shows their histories.

Registers, logs and lists have keys with the run's prefix. A set and a queue have no key, and may hold what an
earlier run left. So their values have the run's own first five digits, and others of that form are ignored.
"""

import hashlib
import random
import time
from collections.abc import Callable, Mapping
from typing import Any, Final

from faultlab.contract.load import TransactionSettings
from faultlab.contract.own_client import SetRead
from faultlab.history.operations import CAS_MISMATCH
from faultlab.intervals import Intervals
from faultlab.load.workloads.contract import READ, Answer, Channel, Invocation, Keyspace, SoleWorkload
from faultlab.load.workloads.list_transactions import ListTransactions
from faultlab.load.workloads.registers import Registers

RUN_VALUES: Final = 10**11
"""The size of one run's block of values, which has room for 2,000 workers."""
_ALL_RUNS: Final = range(10**15, 9 * 10**15)
"""Below 2**53, so that a double holds each exactly."""
SET_READ_TIMEOUT_S: Final = 5.0
"""Reading a whole set takes longer than other operations."""
MAX_RANGES: Final = 100_000
"""The most ranges in one read of a set, which must fit into one event of a history."""


def derive_first_value(key_prefix: str) -> int:
    """Returns where the block of a run's values begins, derived from the run's key prefix."""
    blocks = _ALL_RUNS[::RUN_VALUES]
    return blocks[int.from_bytes(hashlib.sha256(key_prefix.encode()).digest()[:8]) % len(blocks)]


def _compute_other_runs_values(first: int) -> Intervals:
    """Returns all values that runs may write, except the block of the run that begins at `first`."""
    return Intervals([(_ALL_RUNS.start, _ALL_RUNS.stop - 1)]) - Intervals([(first, first + RUN_VALUES - 1)])


class Sets:
    """One set, which only grows."""

    type = "set"

    def __init__(self, keyspace: Keyspace, first: int) -> None:
        self._keyspace = keyspace
        self._ignored = _compute_other_runs_values(first)

    def draw(self, f: str, number: int) -> Invocation:
        """Returns a read of the set, or an add of a new value."""
        del number
        return Invocation(f, self.type, None if f == READ else int(self._keyspace.value()), self.type)

    def perform(self, channel: Channel, operation: Invocation, timeout_s: float) -> Answer:
        """Calls the client's `add` or `read`. A read's result is ranges, without other runs' values."""
        if operation.f != READ:
            channel.request(("add", operation.value), timeout_s)
            return Answer("ok", operation.value)
        reply = channel.request(("read",), max(timeout_s, SET_READ_TIMEOUT_S))
        values, repeated = (Intervals(reply[field]) - self._ignored for field in ("ranges", "repeated"))
        read = SetRead(count=len(values), ranges=values.ranges(), repeated=repeated.ranges())
        if len(read["ranges"]) + len(read["repeated"]) > MAX_RANGES:
            return Answer("info", error=f"the set has more than {MAX_RANGES:,} gaps: use a shorter run")
        return Answer("ok", read)


class Queues:
    """One queue. The order of its messages is not checked."""

    type = "queue"

    def __init__(self, keyspace: Keyspace, first: int) -> None:
        self._keyspace = keyspace
        self._ignored = _compute_other_runs_values(first)

    def draw(self, f: str, number: int) -> Invocation:
        """Returns an enqueue of a new value, or a dequeue."""
        del number
        return Invocation(f, self.type, int(self._keyspace.value()) if f == "enqueue" else None, self.type)

    def perform(self, channel: Channel, operation: Invocation, timeout_s: float) -> Answer:
        """Calls the client's `enqueue` or `dequeue`. A dequeue skips the messages of earlier runs."""
        if operation.f == "enqueue":
            channel.request(("enqueue", operation.value), timeout_s)
            return Answer("ok", operation.value)
        deadline = time.monotonic() + timeout_s
        while time.monotonic() < deadline:
            value = channel.request(("dequeue",), timeout_s)
            if value is None or value not in self._ignored:
                return Answer("ok", value)
        return Answer("fail", error="the queue returned only messages of earlier runs")


class Logs:
    """A log for each key. The clients of one process follow each log together, as a consumer group does."""

    type = "log"

    def __init__(self, keyspace: Keyspace) -> None:
        self._keyspace = keyspace
        self._next: dict[str, int] = {}

    def draw(self, f: str, number: int) -> Invocation:
        """Returns a send of a new value to log `number`, or a poll from that log's next offset."""
        key = self._keyspace.format_numbered_key("g", number)
        if f == "send":
            return Invocation(f, key, int(self._keyspace.value()), self.type)
        return poll_from(key, self._next.get(key, 0))

    def perform(self, channel: Channel, operation: Invocation, timeout_s: float) -> Answer:
        """Calls the client's `send` or `poll`. A poll advances the log's next offset past its messages."""
        f, key, value, _ = operation
        if f == "send":
            return Answer("ok", channel.request(("send", key, value), timeout_s))
        pairs = channel.request(("poll", key, value[key]), timeout_s)
        if pairs:
            self._next[key] = pairs[-1][0] + 1
        return Answer("ok", {key: pairs})


def poll_from(key: str, offset: int) -> Invocation:
    """Returns the invocation of a poll of the key's log, beginning at `offset`."""
    return Invocation("poll", key, {key: offset}, Logs.type)


class ClientRegisters(Registers):
    """The register workload for a user's client.

    It draws as for the lab's own clients, with values as text.
    """

    def perform(self, channel: Channel, operation: Invocation, timeout_s: float) -> Answer:
        """Calls the client's `get`, `put` or `cas`, and remembers the key's value. A refused `cas` fails."""
        f, key, value, _ = operation
        if f == READ:
            found = channel.request(("get", key), timeout_s)
            self._seen[key] = value = None if found is None else str(found)
        elif f == "write":
            channel.request(("put", key, int(value)), timeout_s)
            self._seen[key] = value
        elif channel.request(("cas", key, *map(int, value)), timeout_s):
            self._seen[key] = value[1]
        else:
            return Answer("fail", error=CAS_MISMATCH)
        return Answer("ok", value)


class ClientTransactions(ListTransactions):
    """The list-append workload for a user's client, which gets a whole transaction in one call."""

    def perform(self, channel: Channel, operation: Invocation, timeout_s: float) -> Answer:
        """Passes the steps to the client's `txn`. An operation without steps reads all lists of its group."""
        steps = operation.value or [["r", key, None] for key in self._list_keys(operation.key)]
        requested = [[f, key, None if value is None else int(value)] for f, key, value in steps]
        done = channel.request(("txn", requested), timeout_s)
        return Answer("ok", [[f, key, _as_text(value)] for f, key, value in done])


def _as_text(value: Any) -> Any:
    """Returns the value as a string, or a list as a list of strings."""
    return list(map(str, value)) if isinstance(value, list) else str(value)


def get_workload_factory(name: str, first: int) -> Callable[[Keyspace, random.Random], SoleWorkload]:
    """Returns the constructor of the workload with this name. `first` is the run's `derive_first_value`."""
    makers: Mapping[str, Callable[[Keyspace, random.Random], SoleWorkload]] = {
        "set": lambda keyspace, _: Sets(keyspace, first),
        "queue": lambda keyspace, _: Queues(keyspace, first),
        "log": lambda keyspace, _: Logs(keyspace),
        "register": lambda keyspace, _: ClientRegisters(keyspace),
        "list-append": lambda keyspace, generator: ClientTransactions(
            keyspace, TransactionSettings(), generator
        ),
    }
    return makers[name]
