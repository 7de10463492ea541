"""Decisions: a group agrees on one value, and returns it to every client.

| operation | its value | command | `ok` |
|---|---|---|---|
| read | | CHOSEN | the value that is chosen, None while none is |
| propose | new | PROPOSE new | the value that is chosen, perhaps another's |

There is one decision, whatever number is drawn. To propose again is harmless, so nothing needs a session.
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


class Decisions(Workload):
    """Proposals and reads of one decision.

    Every proposal has a unique value, so a reply shows whose was chosen.
    """

    type = "decision"
    changes = ("propose",)
    model = "write-once"

    def __init__(self, keyspace: Keyspace) -> None:
        self._keyspace = keyspace

    def draw(self, f: str, number: int) -> Invocation:
        """Draws an operation on the only decision."""
        del number
        return Invocation(
            f, self._keyspace.key("decision"), None if f == READ else self._keyspace.value(), self.type
        )

    def list_final_reads(self) -> list[Invocation]:
        """Returns a read of the chosen value."""
        return [self.draw(READ, 0)]

    def perform(self, channel: Channel, operation: Invocation, timeout_s: float) -> Answer:
        """Sends CHOSEN or PROPOSE. The reply to both is the chosen value."""
        command = ("CHOSEN",) if operation.f == READ else ("PROPOSE", str(operation.value))
        reply = channel.request(command, timeout_s)
        if isinstance(reply, bytes) or (reply is None and operation.f == READ):
            return Answer("ok", decode_text(reply))
        return classify_unexpected(operation, reply)
