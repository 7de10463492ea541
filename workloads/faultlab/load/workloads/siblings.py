"""Multi-value registers: a read returns all concurrent values and a context, which the next write sends back.

| operation | its value | command | `ok` |
|---|---|---|---|
| read | | MVGET key, answered with `[context, [value...]]` | the values, sorted |
| update | `{value, replaces, context}` | MVSET key context value | |

The context is UTF-8 text that only the store interprets; it is empty before the first read.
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


class Siblings(Workload):
    """Operations on multi-value registers. An update replaces the values that this process read last."""

    type = "siblings"
    changes = ("update",)
    model = "siblings"

    def __init__(self, keyspace: Keyspace) -> None:
        self._keyspace = keyspace
        self._seen: dict[str, tuple[str, list[str | None]]] = {}

    def draw(self, f: str, number: int) -> Invocation:
        """Returns an operation on key `number`.

        An update carries its context, so that a retry sends the same command.
        """
        key = self._keyspace.format_numbered_key("s", number)
        if f == READ:
            return Invocation(READ, key, None, self.type)
        context, values = self._seen.get(key, ("", []))
        update = {"value": self._keyspace.value(), "replaces": values, "context": context}
        return Invocation("update", key, update, self.type)

    def list_final_reads(self) -> list[Invocation]:
        """Returns a read of every key."""
        return [self.draw(READ, number) for number in range(self._keyspace.count)]

    def perform(self, channel: Channel, operation: Invocation, timeout_s: float) -> Answer:
        """Sends the operation, and remembers each read for the next update."""
        f, key, update, _ = operation
        if f != READ:
            reply = channel.request(("MVSET", key, update["context"], update["value"]), timeout_s)
            return Answer("ok", update) if reply == b"OK" else classify_unexpected(operation, reply)
        match reply := channel.request(("MVGET", key), timeout_s):
            case [bytes(context), list(found)] if all(isinstance(value, bytes) for value in found):
                values = [decode_text(value) for value in sorted(found)]
                self._seen[key] = (context.decode(errors="replace"), values)
                return Answer("ok", values)
        return classify_unexpected(operation, reply)
