"""A member's Lamport clock and vector clock. Each event, send and receipt is a step of both.

Nothing is stored. A process that starts is a new host with counters from zero, so no counter ever goes back,
and members may come and go: a host enters a vector with the first message that knows of it.
"""

import secrets
import time
from typing import Annotated

import msgspec

from faultlab.contract.clocks import Stamp
from faultlab.contract.member import MemberEvent

from .errors import ProtocolError
from .events import EventRing

MAX_HOSTS = 128
"""Beyond this, a vector forgets the oldest processes that have a successor. Their events then seem concurrent
with later ones; no order is ever claimed that did not exist."""

CarriedClocks = tuple[int, dict[str, int]]
"""The Lamport time and the vector that travel with a message."""

_Count = Annotated[int, msgspec.Meta(ge=0, lt=2**53)]
_Host = Annotated[str, msgspec.Meta(max_length=128)]
_Vector = Annotated[dict[_Host, _Count], msgspec.Meta(max_length=MAX_HOSTS)]
_decode = msgspec.msgpack.Decoder(tuple[_Count, _Vector]).decode


def lamport_on_receive(own: int, received: int) -> int:
    """Returns the Lamport time of a receipt, which follows both the send and this host's last step."""
    return max(own, received) + 1


class LogicalClocks:
    """The clocks of one host."""

    __slots__ = ("_lamport", "_vector", "host")

    def __init__(self, host: str) -> None:
        self.host = host
        self._lamport = 0
        self._vector = {host: 0}

    def tick(self) -> CarriedClocks:
        """Takes a step for an event or a send, and returns the clocks after it."""
        self._lamport += 1
        self._vector[self.host] += 1
        return self._lamport, self._vector.copy()

    def receive(self, carried: CarriedClocks) -> None:
        """Merges the clocks that a message carried into this host's, and takes a step.

        The oldest hosts are forgotten if the vector grows beyond `MAX_HOSTS`.
        """
        lamport, sender_vector = carried
        vector = self._vector
        for host, count in sender_vector.items():
            if host not in vector or count > vector[host]:
                vector[host] = count
        vector[self.host] += 1
        self._lamport = lamport_on_receive(self._lamport, lamport)
        if len(vector) > MAX_HOSTS:
            self._forget_oldest()

    def now(self) -> Stamp:
        """Reads the clocks without a step."""
        return Stamp(self.host, self._lamport, self._vector.copy())

    def stamp(self, event: MemberEvent) -> MemberEvent:
        """Advances both clocks by one step, and returns a copy of the event that carries their new values."""
        return msgspec.structs.replace(event, clocks=Stamp(self.host, *self.tick(), event.wall_time))

    def _forget_oldest(self) -> None:
        """Shrinks the vector to MAX_HOSTS, dropping first the oldest processes that have a successor.

        The choice depends only on the hosts' names, so that all members forget the same ones.
        """
        oldest_first = sorted(self._vector, key=lambda host: (host.partition("@")[2], host))
        latest = {host.partition("@")[0]: host for host in oldest_first}
        others = [host for host in oldest_first if host != self.host]
        # The sort is stable, and moves each member's latest process to the end.
        others.sort(key=set(latest.values()).__contains__)
        for host in others[: len(self._vector) - MAX_HOSTS]:
            del self._vector[host]


def start_clocks(member: str, events: EventRing[MemberEvent]) -> LogicalClocks:
    """Makes the clocks of a process that has not sent or received anything yet, and stamps its events."""
    # The time sorts a member's hosts; the random part keeps them apart if its wall clock is wrong.
    clocks = LogicalClocks(f"{member}@{time.time_ns() // 100_000_000:09x}{secrets.token_hex(2)}")
    events.stamp_with(clocks.stamp)
    return clocks


def encode_clocks(carried: CarriedClocks) -> bytes:
    """Encodes the payload of a CLOCKS frame."""
    return msgspec.msgpack.encode(carried)


def decode_clocks(payload: bytes) -> CarriedClocks:
    """Returns the Lamport time and the vector clock in the payload of a CLOCKS frame.

    Raises ProtocolError if the payload is malformed.
    """
    try:
        carried: CarriedClocks = _decode(payload)
    except (msgspec.MsgspecError, UnicodeDecodeError) as error:
        raise ProtocolError(f"not logical clocks: {error}") from error
    return carried
