"""Finds in the messages of `lin-kv` and `seq-kv` why a counter that is kept there went wrong."""

from bisect import bisect_right
from collections import defaultdict, deque
from collections.abc import Iterator, Sequence
from typing import Any, Final, NamedTuple

from faultlab.history import Operation
from faultlab.sim.loop import MS
from faultlab_course.maelstrom.formatting import format_seconds, format_value
from faultlab_course.maelstrom.protocol import NO_SUCH_KEY, read_body
from faultlab_course.maelstrom.record import Record
from faultlab_course.maelstrom.router.journal import ARRIVED, Message

_READS_KEPT: Final = 32
"""How many of the latest reads are kept for each node and key. A write may be based on any of them."""
_ADDS_SEARCHED: Final = 100
"""How many of a node's latest adds before a write are searched."""
_AFTER_THE_REPLY_NS: Final = 50 * MS
_MAX_KEY_BYTES: Final = 10_000


class _Access(NamedTuple):
    """A request that a store carried out."""

    kind: str
    key: str
    """The key as JSON."""
    value: Any
    """What was read or written. A missing key reads as 0."""
    request: Message
    reply: Message


class LostUpdate(NamedTuple):
    """A write of what its node had read plus a client's delta, after another write had changed the key."""

    add: Operation
    read: _Access
    replaced: _Access
    write: _Access

    @property
    def advice(self) -> str:
        """The text that tells how the update was lost, and recommends cas."""
        read = self.read
        replaced = self.replaced
        write = self.write
        node = write.request.origin
        store = write.request.dest
        found = "found nothing" if b'"read_ok"' not in read.reply.body else f"read {read.value:,}"
        return (
            f"An update was lost: {node} {found} under {write.key[:40]} in {store}"
            f"{' (a stale answer)' * bool(read.reply.note)} and added {self.add.value}, but the key had "
            f"become {replaced.value:,} by {replaced.request.origin}'s write. "
            f"At {format_seconds(write.reply.sent_ns, 2)} {node} wrote {write.value:,}, "
            "which leaves that change out. Use cas in place of write, and read again if it fails."
        )

    def messages(self, record: Record) -> list[Message]:
        """Returns the messages that show the loss: the add, the read and its reply, and both writes."""
        add = record.history.messages[self.add.index][0]
        return [add, self.read.request, self.read.reply, self.replaced.request, self.write.request]


def find_lost_update(record: Record, right_sum: int) -> LostUpdate | None:
    """Returns the first lost update in `seq-kv`, or else in `lin-kv`.

    Returns None if there is none, or if its key ended with the right sum all the same.
    """
    adds: dict[str | None, list[Operation]] = defaultdict(list)
    for add in sorted(record.get_operations("add"), key=lambda add: add.start):
        adds[add.member].append(add)
    for store in ("seq-kv", "lin-kv"):
        current: dict[str, _Access] = {}
        reads: dict[tuple[str, str], deque[_Access]] = defaultdict(lambda: deque(maxlen=_READS_KEPT))
        first: LostUpdate | None = None
        for access in _find_accesses(record, store):
            node = access.request.origin
            if access.kind == "read":
                reads[node, access.key].append(access)
                continue
            if first is None and access.kind == "write" and access.key in current:
                first = _match_lost_update(access, current[access.key], reads[node, access.key], adds[node])
            current[access.key] = access
        if first and current[first.write.key].value != right_sum:
            return first
    return None


def find_stale_final_readers(record: Record) -> list[str]:
    """Returns the nodes whose final read returned the value of a stale answer of seq-kv."""
    stale: dict[str, list[Any]] = defaultdict(list)
    for message in record.journal.messages:
        if message.origin == "seq-kv" and message.note and message.sent_ns >= record.final_ns:
            stale[message.dest].append(read_body(message.dest, message.body).get("value"))
    finals = record.get_final_operations("read")
    return [node for node, reads in finals.items() if reads and reads[-1].result in stale[node]]


def _match_lost_update(
    write: _Access, replaced: _Access, reads: Sequence[_Access], adds: Sequence[Operation]
) -> LostUpdate | None:
    """Returns the lost update if `write` is an older read plus an add, and ignores the `replaced` value.

    `reads` and `adds` are those of the node that writes.
    """
    if type(write.value) is not int or type(replaced.value) is not int:
        return None
    sent_ns = write.request.sent_ns
    known = [access for access in reads if type(access.value) is int and 0 < access.reply.ended_ns <= sent_ns]
    if all(read.value == replaced.value for read in known):
        return None
    begun = bisect_right(adds, sent_ns, key=lambda add: add.start)
    latest = adds[max(0, begun - _ADDS_SEARCHED) : begun]
    # The reply to the client may leave just before the write.
    open_adds = [add for add in latest if sent_ns <= (add.end or sent_ns) + _AFTER_THE_REPLY_NS]
    if any(replaced.value + add.value == write.value for add in open_adds):
        return None  # The write may as well be based on the value that it replaced.
    for add in open_adds:
        during = [access for access in known if add.start <= access.request.sent_ns <= (add.end or sent_ns)]
        for read in reversed(during):
            if read.value + add.value == write.value:
                return LostUpdate(add, read, replaced, write)
    return None


def _find_accesses(record: Record, store: str) -> Iterator[_Access]:
    """Yields the store's reads and successful changes, from the journal, in the order of their effect.

    A store answers each request on arrival. Stops where the journal lacks a reply.
    """
    messages = record.journal.messages
    requests = [message for message in messages if message.dest == store and message.fate == ARRIVED]
    requests.sort(key=lambda message: message.ended_ns)
    replies = (message for message in messages if message.origin == store)
    for request in requests:
        request_body = read_body(request.origin, request.body)
        if "in_reply_to" in request_body and "msg_id" not in request_body:
            continue  # The store ignores it.
        if (reply := next(replies, None)) is None:
            return
        reply_body = read_body(request.origin, reply.body)
        if (reply.dest, reply_body.get("in_reply_to")) != (request.src, request_body.get("msg_id")):
            return  # The journal was full before the reply to this request.
        kind = request_body.get("type")
        key = format_value(request_body.get("key"), _MAX_KEY_BYTES)
        if reply_body["type"] == "read_ok" or (kind == "read" and reply_body.get("code") == NO_SUCH_KEY):
            yield _Access("read", key, reply_body.get("value", 0), request, reply)
        elif reply_body["type"] == "write_ok":
            yield _Access("write", key, request_body["value"], request, reply)
        elif reply_body["type"] == "cas_ok" and not reply.note:
            yield _Access("cas", key, request_body["to"], request, reply)
