"""Lists: values are appended to a key, and a read shows all of them in their order.

| operation | its value | command | `ok` |
|---|---|---|---|
| read | | LRANGE key 0 -1 | all values, one written after the other; None where there is none |
| append | new | RPUSH key new | |

Each value appears in the list once, so a single read shows which appends came before it, in which order, and
whether one was lost or applied twice. That finds what registers hide, where each write covers the last.
"""

from collections import Counter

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

LIST_LENGTH = 64
"""Appends that a process offers to one list before it goes on to the next, so that reads stay short."""


class Lists(Workload):
    """Appends to lists and reads them.

    Key `number` is a series of lists, and each value ends with a comma.
    """

    type = "list"
    changes = ("append",)
    model = "append"

    def __init__(self, keyspace: Keyspace) -> None:
        self._keyspace = keyspace
        self._appended: Counter[int] = Counter()

    def draw(self, f: str, number: int) -> Invocation:
        """Draws a read of this process's current list, or an append of a unique value that ends with a comma,
        and counts the append.
        """
        key = self._key(number, self._current_list_index(number))
        if f == READ:
            return Invocation(READ, key, None, self.type)
        self._appended[number] += 1
        return Invocation("append", key, f"{self._keyspace.value()},", self.type)

    def list_final_reads(self) -> list[Invocation]:
        """Returns a read of every list up to one past this process's current list: others may be ahead."""
        reads: list[Invocation] = []
        for number in range(self._keyspace.count):
            keys = [self._key(number, index) for index in range(self._current_list_index(number) + 2)]
            reads += [Invocation(READ, key, None, self.type) for key in keys]
        return reads

    def perform(self, channel: Channel, operation: Invocation, timeout_s: float) -> Answer:
        """Sends LRANGE or RPUSH.

        A read's result is the elements joined together, or None for an empty list. The reply to RPUSH is the
        list's length, which the history does not need.
        """
        f, key, value, _ = operation
        if f == READ:
            reply = channel.request(("LRANGE", key, "0", "-1"), timeout_s)
            if isinstance(reply, list):
                return Answer("ok", decode_text(b"".join(reply)) if reply else None)
        else:
            reply = channel.request(("RPUSH", key, value), timeout_s)
            if isinstance(reply, int):
                return Answer("ok", value)
        return classify_unexpected(operation, reply)

    def _current_list_index(self, number: int) -> int:
        """Returns which list of key `number` is being filled.

        A new list begins every `LIST_LENGTH` appends.
        """
        return self._appended[number] // LIST_LENGTH

    def _key(self, number: int, index: int) -> str:
        """Returns the name in the store of list `index` of key `number`."""
        return self._keyspace.format_numbered_key("l", number, f".{index}")
