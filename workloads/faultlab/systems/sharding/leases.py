"""Read leases, which keep cached keys linearizable (Gray and Cheriton, "Leases", SOSP 1989).

A node serves a key from its cache only while it has a lease on it (router/hot_keys/cache.py). A lease is an
entry in the log of the key's shard. Until a later entry releases it, the state machine refuses to change the
key or to hand it to another group (store/shard_store.py). The leader releases a lease only

- after the holder has confirmed a recall, and so has dropped its copy, or
- after the lease's length has passed since this leader first saw the lease.

The holder counts from when it asked, which was earlier. So a new leader waits out the leases that its
predecessor granted, and a holder that is paused or cut off delays a write for one lease at most.

This assumes that the nodes' monotonic clocks differ in rate by at most MAX_CLOCK_DRIFT, and that none stops
while its process exists, as it does in a frozen virtual machine. A lease also ends by the key's deadline,
which assumes that the leaders' wall clocks do not jump past that deadline during the lease.

Leases in the leader's memory would save two log entries each, but a new leader would not know them.
"""

from collections import Counter, defaultdict
from collections.abc import Callable, Iterable
from functools import partial
from typing import Any, Literal, NamedTuple

import msgspec

from faultlab.runtime.clock import Clock
from faultlab.runtime.errors import ProtocolError
from faultlab.runtime.host import Timer
from faultlab.runtime.peers.frames import FIRST_CHANNEL
from faultlab.runtime.resp.encoder import Result
from faultlab.runtime.resp.handler import Kind, Slot

from .groups.member import GroupMember
from .placement.shard_map import GroupId
from .router.continuation import CallbackSlot
from .store.ownership import Lease
from .store.shard_store import LEASED, ShardStore, is_blocked_by
from .store.steps import Step, encode_release

LEASE_CHANNEL = FIRST_CHANNEL + 5
LEASES_VERSION = 2
"""The first version of a node that knows leases (versions.py)."""
MAX_CLOCK_DRIFT = 0.1
"""The share by which a holder shortens its lease."""
MAX_HELD = 16_384
"""The limit on a shard's held commands. Further commands get a retryable error."""
_MAX_ENDED = 16
"""The number of a key's ended leases that may wait to be released together."""

_decode = msgspec.msgpack.Decoder(list).decode


class Recall(msgspec.Struct, frozen=True, array_like=True):
    """A leader's request to give up leases on a key. The holder sends it back as its confirmation."""

    group: GroupId
    key: bytes
    lease_ids: tuple[int, ...]
    is_confirmed: bool = False


def encode_recall(recall: Recall) -> bytes:
    """Encodes a recall as a frame for LEASE_CHANNEL."""
    return msgspec.msgpack.encode(recall)


def decode_recall(payload: bytes) -> Recall:
    """Decodes a frame of LEASE_CHANNEL; raises ProtocolError if it is malformed."""
    try:
        return msgspec.msgpack.decode(payload, type=Recall)
    except msgspec.MsgspecError as error:
        raise ProtocolError(f"invalid recall of a lease: {error}") from error


class _Held(NamedTuple):
    """A command that waits for leases to end, with its decoded arguments."""

    command: bytes
    args: list[Any]
    slot: Slot


class LeaseKeeper:
    """Grants, recalls and releases one shard's leases while this node leads the shard.

    It holds a write until the leases on its keys have ended, and proposes it right after their release.
    Requests for new leases wait behind the held writes, which would otherwise starve.
    """

    def __init__(
        self,
        member: GroupMember,
        store: ShardStore,
        timer: Timer,
        clock: Clock,
        send_recall: Callable[[str, Recall], None],
        knows_leases: Callable[[GroupId], bool],
    ) -> None:
        """`knows_leases(group)` returns whether all nodes of a group can apply leases."""
        self._member = member
        self._store = store
        self._timer = timer
        self._clock = clock
        self._send_recall = send_recall
        self._knows_leases = knows_leases
        self._states: dict[int, Literal["live", "ended", "releasing"]] = {}
        """The state of each lease that this node has seen as the leader, by id."""
        self._recalled: set[int] = set()
        """The leases that were recalled since the last tick."""
        self._granting: Counter[bytes] = Counter()
        """The number of each key's leases that are proposed, but not applied yet."""
        self._writes: list[_Held] = []
        self._requests: list[_Held] = []
        self._stopped = False

    def submit(self, command: bytes, slot: Slot) -> None:
        """Proposes a write or a step, as soon as no lease is in its way.

        The reply to a LEASE step is the granted length in milliseconds with the result of its read, or 0.
        """
        leased = self._store.ownership.leases.keys() | self._granting
        if not leased and command[1] != Step.LEASE:
            self._member.node.submit(Kind.WRITE, command, slot)
            return
        args = _decode(command)
        if args[0] != Step.LEASE and not any(is_blocked_by(key, args) for key in leased):
            self._member.node.submit(Kind.WRITE, command, slot)
        elif len(self._writes) + len(self._requests) >= MAX_HELD:
            slot.resolve(LEASED, None, None)
        else:
            (self._requests if args[0] == Step.LEASE else self._writes).append(_Held(command, args, slot))
            self._timer.call_soon(self._advance)

    def end_leases(self, lease_ids: Iterable[int]) -> None:
        """Notes that these leases were given up or have run out."""
        for lease_id in lease_ids:
            if self._states.get(lease_id) == "live":
                self._states[lease_id] = "ended"
        self._advance()

    def tick(self) -> None:
        """Repeats lost recalls and releases, and notices a change of the leader. Call it periodically."""
        if self._store.ownership.leases or self._writes:
            self._recalled.clear()
            self._advance()

    def stop(self) -> None:
        """Refuses the held commands, because the member stops."""
        self._stopped = True
        self._advance()

    def _advance(self) -> None:
        """Releases ended leases, proposes the held commands that may go, and recalls what blocks the rest."""
        if self._stopped or not self._member.is_leader:
            refused = self._writes + self._requests
            self._writes = []
            self._requests = []
            for held in refused:
                held.slot.resolve(LEASED, None, None)
            return
        self._time_new_leases()
        blocking = set(self._granting)
        for key, leases in list(self._store.ownership.leases.items()):
            live = {lease_id: lease for lease_id, lease in leases.items() if self._states[lease_id] == "live"}
            ended = [lease_id for lease_id in leases if self._states[lease_id] == "ended"]
            if ended and (not live or len(ended) >= _MAX_ENDED):
                self._release(key, ended)
            if live:
                blocking.add(key)
                if any(is_blocked_by(key, held.args) for held in self._writes):
                    self._recall(key, live)
        self._propose_held(blocking)

    def _time_new_leases(self) -> None:
        """Starts a timer for each lease that this node has not seen yet, and forgets released leases."""
        known = self._states
        self._states = {}
        for leases in self._store.ownership.leases.values():
            for lease_id, lease in leases.items():
                self._states[lease_id] = known.get(lease_id, "live")
                if lease_id not in known:
                    self._timer.call_later(lease.length_ms / 1000, self.end_leases, (lease_id,))

    def _recall(self, key: bytes, leases: dict[int, Lease]) -> None:
        """Asks the holders to give up these leases, at most once in a tick."""
        ids_by_holder: dict[str, list[int]] = defaultdict(list)
        for lease_id, lease in leases.items():
            if lease_id not in self._recalled:
                self._recalled.add(lease_id)
                ids_by_holder[lease.holder].append(lease_id)
        for holder, lease_ids in ids_by_holder.items():
            self._send_recall(holder, Recall(self._member.group, key, tuple(lease_ids)))

    def _release(self, key: bytes, lease_ids: list[int]) -> None:
        """Proposes the release of ended leases. If that fails, a later tick proposes it again."""

        def on_reply(_result: Result) -> None:
            self._states.update(dict.fromkeys(lease_ids, "ended"))

        self._states.update(dict.fromkeys(lease_ids, "releasing"))
        self._member.node.submit(Kind.WRITE, encode_release(key, lease_ids), CallbackSlot(on_reply))

    def _propose_held(self, blocking: set[bytes]) -> None:
        """Proposes the writes that none of the `blocking` keys holds up, and the requests for leases if no
        write is left.
        """
        writes = self._writes
        self._writes = []
        for held in writes:
            if any(is_blocked_by(key, held.args) for key in blocking):
                self._writes.append(held)
            else:
                self._member.node.submit(Kind.WRITE, held.command, held.slot)
        while self._requests and not self._writes:
            request = self._requests.pop()
            if self._knows_leases(self._member.group):
                *step, read = request.args
                self._granting[step[1]] += 1
                on_reply = partial(self._on_granted, step[1], read, request.slot)
                self._member.node.submit(Kind.WRITE, msgspec.msgpack.encode(step), CallbackSlot(on_reply))
            else:
                request.slot.resolve(0, None, None)

    def _on_granted(self, key: bytes, read: bytes | None, slot: Slot, length_ms: Result) -> None:
        """Answers a request for a lease, which is cut short at the key's deadline."""
        self._granting -= Counter((key,))
        data = self._store.data
        if isinstance(length_ms, int) and key in data.expires:
            length_ms = min(length_ms, data.expires[key] - max(data.now_ms, self._clock.wall_ms()))
        if isinstance(length_ms, int) and length_ms > 0:
            slot.resolve([length_ms, read and self._store.read(read)], None, None)
        else:
            slot.resolve(0 if isinstance(length_ms, int) else length_ms, None, None)
        self._timer.call_soon(self._advance)
