"""Counters: a key holds a number, which is read or incremented.

| operation | command | `ok` |
|---|---|---|
| read | GET key | the number as text, None where nothing was counted |
| incr | INCR key | the number that it has become |

Every incr is answered with a number of its own, so one that was applied twice shows at once.
"""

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


class Counters(Workload):
    """Reads and increments counters, keeping no state."""

    type = "counter"
    changes = ("incr",)
    model = "kv"

    def __init__(self, keyspace: Keyspace) -> None:
        self._keyspace = keyspace

    def draw(self, f: str, number: int) -> Invocation:
        """Returns a read or an incr of counter `number`. Neither has a value."""
        return Invocation(f, self._keyspace.format_numbered_key("c", number), None, self.type)

    def list_final_reads(self) -> list[Invocation]:
        """Returns a read of every counter."""
        return [self.draw(READ, number) for number in range(self._keyspace.count)]

    def perform(self, channel: Channel, operation: Invocation, timeout_s: float) -> Answer:
        """Sends GET, whose reply is the number as text, or INCR, whose reply is an integer."""
        if operation.f == READ:
            reply = channel.request(("GET", operation.key), timeout_s)
            if reply is None or isinstance(reply, bytes):
                return Answer("ok", decode_text(reply))
        else:
            reply = channel.request(("INCR", operation.key), timeout_s)
            if isinstance(reply, int):
                return Answer("ok", reply)
        return classify_unexpected(operation, reply)
