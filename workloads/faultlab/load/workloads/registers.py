"""Registers: a key holds one value, which is read, written, or swapped for another if it is the expected one.

| operation | its value | command | `ok` |
|---|---|---|---|
| read | | GET key | what the key holds, None where nothing was written |
| write | new | SET key new | |
| cas | [expected, new] | CAS key expected new | it was swapped; `fail`: the key held another value |
| delete | | DEL key | |
"""

from faultlab.history.operations import CAS_MISMATCH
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


class Registers(Workload):
    """Operations on registers.

    A cas expects the value that this process saw last, which makes many of them succeed.
    """

    type = "register"
    changes = ("write", "cas", "delete")
    model = "cas-register"

    def __init__(self, keyspace: Keyspace) -> None:
        self._keyspace = keyspace
        self._seen: dict[str, str | None] = {}

    def draw(self, f: str, number: int) -> Invocation:
        """Returns an operation on register `number`.

        A cas becomes a write if no value has been seen that it could expect.
        """
        key = self._keyspace.format_numbered_key("k", number)
        if f in (READ, "delete"):
            return Invocation(f, key, None, self.type)
        new = self._keyspace.value()
        expected = self._seen.get(key)
        if f == "write" or expected is None:
            return Invocation("write", key, new, self.type)
        return Invocation("cas", key, [expected, new], self.type)

    def list_final_reads(self) -> list[Invocation]:
        """Returns a read of every register."""
        return [self.draw(READ, number) for number in range(self._keyspace.count)]

    def perform(self, channel: Channel, operation: Invocation, timeout_s: float) -> Answer:
        """Sends GET, SET, DEL or CAS, and remembers what the key holds now, for the next cas.

        A cas that finds another value fails with `CAS_MISMATCH`.
        """
        f, key, value, _ = operation
        if f == READ:
            reply = channel.request(("GET", key), timeout_s)
            if reply is None or isinstance(reply, bytes):
                self._seen[key] = self._keyspace.unpad(decode_text(reply))
                return Answer("ok", self._seen[key])
        elif f == "write":
            reply = channel.request(("SET", key, self._keyspace.pad(value)), timeout_s)
            if reply == b"OK":
                self._seen[key] = value
                return Answer("ok", value)
        elif f == "delete":
            reply = channel.request(("DEL", key), timeout_s)
            if isinstance(reply, int):
                self._seen[key] = None
                return Answer("ok")
        else:
            expected, new = value
            reply = channel.request(("CAS", key, *map(self._keyspace.pad, (expected, new))), timeout_s)
            if reply == 1:
                self._seen[key] = new
                return Answer("ok", value)
            if reply == 0:
                return Answer("fail", error=CAS_MISMATCH)
        return classify_unexpected(operation, reply)
