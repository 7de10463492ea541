"""The services that nodes can build on: three key-value stores and a source of timestamps."""

from collections import deque
from itertools import count
from random import Random
from typing import Any, Final, NamedTuple

import msgspec

from faultlab.sim.loop import MS, Loop
from faultlab_course.maelstrom.errors import NodeError
from faultlab_course.maelstrom.formatting import excerpt, format_seconds
from faultlab_course.maelstrom.protocol import (
    MALFORMED,
    NO_SUCH_KEY,
    NOT_SUPPORTED,
    PRECONDITION_FAILED,
    read_body,
)
from faultlab_course.maelstrom.router.journal import Message
from faultlab_course.maelstrom.router.network import Network

STATES_KEPT: Final = 32
"""The number of recent states that `seq-kv` may answer from."""
GOSSIP_NS: Final = 100 * MS
"""How long a write to one replica of `lww-kv` takes to reach the other."""
MAX_STORE_BYTES: Final = 256 << 20
_REQUIRED_FIELDS: Final = {"read": ("key",), "write": ("key", "value"), "cas": ("key", "from", "to")}
_ENTRY_OVERHEAD: Final = 128

Body = dict[str, Any]
_canonical: Final = msgspec.json.Encoder(order="sorted").encode
"""Keys and values are kept as JSON in one form, so that equal bytes mean equal values."""


def _build_error(code: int, text: str) -> Body:
    """Returns the body of an error reply in Maelstrom's protocol."""
    return {"type": "error", "code": code, "text": text}


def _apply(request: Body, value: bytes | None) -> tuple[Body, bytes | None]:
    """Applies a request to a key's value, and returns the reply and the new value. None is a missing key."""
    kind = request["type"]
    if kind == "write":
        return {"type": "write_ok"}, _canonical(request["value"])
    if value is None and not (kind == "cas" and request.get("create_if_not_exists")):
        return _build_error(NO_SUCH_KEY, "key does not exist"), value
    if value is not None and kind == "read":
        return {"type": "read_ok", "value": msgspec.Raw(value)}, value
    if value is not None and value != (expected := _canonical(request["from"])):
        return _build_error(
            PRECONDITION_FAILED, f"the value is {excerpt(value)}, not {excerpt(expected)}"
        ), value
    return {"type": "cas_ok"}, _canonical(request["to"])


class Service:
    """The base class of services, which passes each request to `answer` and sends the reply."""

    def __init__(self, name: str, network: Network) -> None:
        self.name = name
        self._network = network
        network.services[name] = self._receive

    def answer(self, sender: str, request: Body) -> tuple[Body, str]:
        """Returns the reply, and a note for the journal."""
        raise NotImplementedError

    def _receive(self, message: Message) -> None:
        """Answers a request over the network. Ignores a message that is only a reply."""
        request = read_body(message.origin, message.body)
        if "in_reply_to" in request and "msg_id" not in request:
            return  # An error for every answer would never end.
        reply, note = self.answer(message.src, request)
        if "msg_id" in request:
            reply["in_reply_to"] = request["msg_id"]
        self._network.send(self.name, self.name, message.src, msgspec.json.encode(reply), note)


class TimestampService(Service):
    """`lin-tso`: 0, 1, 2, ..."""

    def __init__(self, name: str, network: Network) -> None:
        super().__init__(name, network)
        self._next = count()

    def answer(self, _sender: str, request: Body) -> tuple[Body, str]:
        """Returns the next timestamp for a `ts` request, and an error for any other type.

        The note is empty.
        """
        if request.get("type") != "ts":
            return _build_error(NOT_SUPPORTED, f"{self.name} knows only the type ts"), ""
        return {"type": "ts_ok", "ts": next(self._next)}, ""


class Store(Service):
    """`lin-kv`: every request runs on the newest state."""

    def __init__(self, name: str, network: Network) -> None:
        super().__init__(name, network)
        self.values: dict[bytes, bytes] = {}
        self._bytes = 0

    def answer(self, sender: str, request: Body) -> tuple[Body, str]:
        """Validates a read, write or cas, and returns the reply and note of `run`, or an error reply."""
        kind = request.get("type")
        if not isinstance(kind, str) or kind not in _REQUIRED_FIELDS:
            return _build_error(NOT_SUPPORTED, f"{self.name} knows the types read, write and cas"), ""
        if not all(field in request for field in _REQUIRED_FIELDS[kind]):
            return _build_error(MALFORMED, f"{kind} needs {', '.join(_REQUIRED_FIELDS[kind])}"), ""
        return self.run(sender, _canonical(request["key"]), request)

    def run(self, sender: str, key: bytes, request: Body) -> tuple[Body, str]:
        """Runs a valid request on a key's newest value, and stores the resulting value.

        Returns the reply, and an empty note for the journal.
        """
        reply, value = _apply(request, self.values.get(key))
        if value is not None:
            self.put(sender, key, value)
        return reply, ""

    def put(self, sender: str, key: bytes, value: bytes) -> None:
        """Stores the value. Raises NodeError, blaming the sender, if the store exceeds `MAX_STORE_BYTES`."""
        before = self.values.get(key)
        self._bytes += len(value) + (len(key) + _ENTRY_OVERHEAD if before is None else -len(before))
        if self._bytes > MAX_STORE_BYTES:
            limit = f"{MAX_STORE_BYTES >> 20} MiB"
            raise NodeError(sender, f"{sender} filled {self.name} beyond {limit}: store less, or reuse keys")
        self.values[key] = value


class _Change(NamedTuple):
    at_ns: int
    sender: str
    key: bytes
    before: bytes | None


class SequentialStore(Store):
    """`seq-kv`: a request that changes nothing may be answered from any state since its sender's last."""

    def __init__(self, name: str, network: Network, loop: Loop, rng: Random) -> None:
        super().__init__(name, network)
        self._loop = loop
        self._rng = rng
        self._newest = 0
        self._changes: deque[_Change] = deque(maxlen=STATES_KEPT - 1)
        self._last_state_by_sender: dict[str, int] = {}
        self._answered_from_oldest: set[tuple[str, bytes, str]] | None = None

    def answer_from_oldest(self) -> None:
        """Answers each sender's next request of each kind for a key from the oldest state that is allowed.

        A final read that does nothing to be fresh would otherwise be right by chance.
        """
        self._answered_from_oldest = set()

    def run(self, sender: str, key: bytes, request: Body) -> tuple[Body, str]:
        """Serves a request from a possibly stale state, no older than the sender's last. A request that would
        change the value runs on the newest state instead.

        Returns the reply, and a note for the journal that is empty unless the reply came from a stale value.
        """
        state = max(self._last_state_by_sender.get(sender, 0), self._newest - len(self._changes))
        request_key = (sender, key, request["type"])
        if self._answered_from_oldest is not None and request_key not in self._answered_from_oldest:
            self._answered_from_oldest.add(request_key)
        else:
            state = self._rng.randint(state, self._newest)
        later = list(self._changes)[len(self._changes) - (self._newest - state) :]
        missed = [change for change in later if change.key == key]
        current = self.values.get(key)
        old_value = missed[0].before if missed else current
        reply, value = _apply(request, old_value)
        if value == old_value:
            self._last_state_by_sender[sender] = state
            return reply, self._describe_stale_reply(state, missed, current) if old_value != current else ""
        reply, value = _apply(request, current)
        if value is not None and value != current:
            self.put(sender, key, value)
            self._changes.append(_Change(self._loop.now, sender, key, current))
            self._newest += 1
        self._last_state_by_sender[sender] = self._newest
        return reply, ""

    def _describe_stale_reply(self, state: int, missed: list[_Change], current: bytes | None) -> str:
        """Returns the note that says from which old state a reply came, and which write it missed first."""
        first = missed[0]
        return (
            f"{self.name} answered from state {state:,} of {self._newest:,}, before {first.sender}'s "
            f"write at {format_seconds(first.at_ns, 2)}, although {excerpt(first.key, 40)} had become "
            f"{excerpt(current or b'missing', 40)}"
        )


class LastWriteWinsStore(Store):
    """`lww-kv`: either of two replicas takes a request. The write with the higher Lamport time wins."""

    def __init__(self, name: str, network: Network, loop: Loop, rng: Random) -> None:
        super().__init__(name, network)
        self._loop = loop
        self._rng = rng
        self._clocks = [0, 0]
        self._stamps: dict[bytes, tuple[int, int]] = {}

    def run(self, sender: str, key: bytes, request: Body) -> tuple[Body, str]:
        """Applies the request at a random replica, and sends a write to the other after `GOSSIP_NS`."""
        replica = self._rng.randrange(2)
        before = self.values.get(b"%d%s" % (replica, key))
        reply, value = _apply(request | {"create_if_not_exists": False}, before)
        if value is not None and reply["type"] in ("write_ok", "cas_ok"):
            stamp = (self._clocks[replica] + 1, replica)
            self._merge(replica, sender, key, value, stamp)
            self._loop.after(GOSSIP_NS, self._merge, 1 - replica, sender, key, value, stamp)
        return reply, ""

    def _merge(self, replica: int, sender: str, key: bytes, value: bytes, stamp: tuple[int, int]) -> None:
        """Advances a replica's clock, and stores the value there if its stamp is newer than the key's."""
        self._clocks[replica] = max(self._clocks[replica], stamp[0])
        replica_key = b"%d%s" % (replica, key)
        if stamp > self._stamps.get(replica_key, (0, 0)):
            self._stamps[replica_key] = stamp
            self.put(sender, replica_key, value)


class Services:
    """The four services, attached to a network."""

    def __init__(self, network: Network, loop: Loop, rng: Random) -> None:
        self.linearizable = Store("lin-kv", network)
        self.sequential = SequentialStore("seq-kv", network, loop, rng)
        self.last_write_wins = LastWriteWinsStore("lww-kv", network, loop, rng)
        self.timestamps = TimestampService("lin-tso", network)
