"""Transactions: one operation reads and writes several keys.

| operation | its value | command | `ok` |
|---|---|---|---|
| read | | TXN GET a GET b GET c | `[["r", a, value], ...]` |
| txn | `[["r", a, null], ["w", b, new], ...]` | TXN GET a SET b new ... | the same, with the values read |

The reply has one element for each step. Keys come in groups, and a transaction stays within one. The history
records the group as the operation's key, so that groups can be checked independently.
"""

from itertools import cycle, permutations
from typing import Any

from faultlab.load.workloads.contract import (
    READ,
    Answer,
    Channel,
    Invocation,
    Keyspace,
    Workload,
    classify_unexpected,
    decode_text,
)

GROUP = "abc"
"""The suffixes of a group's keys."""


class Transactions(Workload):
    """A transaction reads two keys and writes two, which exposes lost updates, write skew and torn writes."""

    type = "transaction"
    changes = ("txn",)
    model = "txn"

    def __init__(self, keyspace: Keyspace) -> None:
        self._keyspace = keyspace
        self._orders = cycle(permutations(GROUP))

    def draw(self, f: str, number: int) -> Invocation:
        """Draws a read of group `number`, or a transaction that reads two of its keys and writes the second
        and a third.
        """
        group = self._keyspace.format_numbered_key("t", number)
        value = self._keyspace.value
        if f == READ:
            return Invocation(READ, group, None, self.type)
        x, y, z = (f"{group}.{suffix}" for suffix in next(self._orders))
        steps = [["r", x, None], ["r", y, None], ["w", y, value()], ["w", z, value()]]
        return Invocation("txn", group, steps, self.type)

    def list_final_reads(self) -> list[Invocation]:
        """Returns a read of every group."""
        return [self.draw(READ, number) for number in range(self._keyspace.count)]

    def perform(self, channel: Channel, operation: Invocation, timeout_s: float) -> Answer:
        """Sends all steps as one TXN command, and returns them with the values that were read.

        An operation without steps reads the whole group.
        """
        steps: list[Any] = operation.value or [["r", f"{operation.key}.{suffix}", None] for suffix in GROUP]
        command = ["TXN"]
        for f, key, value in steps:
            command += ("GET", key) if f == "r" else ("SET", key, value)
        reply = channel.request(tuple(command), timeout_s)
        if not isinstance(reply, list) or len(reply) != len(steps):
            return classify_unexpected(operation, reply)
        done: list[list[Any]] = []
        for (f, key, value), result in zip(steps, reply, strict=True):
            if not (isinstance(result, bytes | None) if f == "r" else result == b"OK"):
                return classify_unexpected(operation, reply)
            done.append([f, key, decode_text(result) if f == "r" else value])
        return Answer("ok", done)
