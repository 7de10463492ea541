"""Serves reads of hot keys from a cache on any node (`Cached`).

A node keeps the replies that it got with or during a lease on their key, and drops them with the lease.

- By default the key's shard grants the lease, and the key does not change meanwhile (../../leases.py).
- With `cache_mode` "ttl" the node asks nobody, so a reply may be as old as the lease. Only a write through
  this node ends the lease early.

Reads that arrive during a lease share one request to the shard. Its reply is right for each of them: it shows
either the state at a time while the read waited, or an earlier state that still held when the read arrived.
"""

from collections.abc import Callable
from functools import partial
from math import inf
from typing import Any

import msgspec

from faultlab.runtime.host import Timer
from faultlab.runtime.resp.encoder import Result
from faultlab.runtime.resp.handler import Kind, Slot
from faultlab.systems.sharding.directory.maps import MapCache
from faultlab.systems.sharding.leases import MAX_CLOCK_DRIFT
from faultlab.systems.sharding.placement.shard_map import DIRECTORY, Cached, GroupId, ShardMap
from faultlab.systems.sharding.router.continuation import CallbackSlot, is_error
from faultlab.systems.sharding.router.router import Router
from faultlab.systems.sharding.service import AdmissionControl
from faultlab.systems.sharding.store.steps import encode_lease_request

MAX_REPLIES = 8
"""The limit on the cached replies for one key. Other reads of the key go to its shard."""
MAX_LEASE_MS = 1000
"""A write that waits out a lease must still be answered within the router's timeout."""
_PATIENCE_S = 0.05
"""How long reads wait for a lease, and how long a node waits before it asks again for a denied lease."""


class _Reply(msgspec.Struct):
    """The cached reply to one read."""

    result: Result = None
    waiting: list[Slot] | None = []
    """The reads that wait for the reply; None once it has arrived."""


class _HeldLease(msgspec.Struct):
    """This node's lease on a key, from its request on."""

    map_version: int
    """A lease ends with its map, since the next map may have other settings."""
    ends_s: float = inf
    renews_s: float = inf
    is_granted: bool = False
    waiting: list[tuple[bytes, Slot]] | None = []
    """The reads that wait for the grant; None once they have stopped waiting."""
    replies: dict[bytes, _Reply] = {}


class HotKeyCache:
    """Holds one node's leases, and the replies that they cover."""

    def __init__(
        self,
        node: str,
        router: Router,
        maps: MapCache,
        timer: Timer,
        service: AdmissionControl,
        knows_leases: Callable[[GroupId], bool],
    ) -> None:
        """`knows_leases(group)` returns whether all nodes of a group understand a request for a lease."""
        self._node = node
        self._router = router
        self._maps = maps
        self._timer = timer
        self._service = service
        self._knows_leases = knows_leases
        self._leases: dict[bytes, _HeldLease] = {}

    def read(self, current: ShardMap, rule: Cached, command: bytes, slot: Slot) -> None:
        """Serves a read of the rule's key, from the cache if possible. Gets or renews the lease as needed."""
        now_s = self._timer.time()
        lease = self._leases.get(rule.key)
        if lease is None or now_s >= lease.ends_s or lease.map_version != current.version:
            lease = _HeldLease(current.version, waiting=[(command, slot)])
            self._leases[rule.key] = lease
            self._timer.call_later(_PATIENCE_S, self._stop_waiting, rule.key, lease)
            self._request_lease(current, rule, lease, command)
        elif lease.waiting is not None:
            lease.waiting.append((command, slot))
        else:
            self._serve(rule.key, lease, command, slot)
            if now_s >= lease.renews_s:
                self._request_lease(current, rule, lease, None)

    def evict(self, key: bytes) -> None:
        """Gives up the lease on a key, also if its grant is still on the way."""
        self._leases.pop(key, None)

    def expire(self) -> None:
        """Frees the replies of leases that have run out. Call it periodically.

        In mode "ttl", a node that is cut off from the directory frees all, since it may miss new settings.
        """
        current = self._maps.current
        is_cut_off = 2 * len(self._maps.list_unreachable(DIRECTORY)) > len(self._maps.members_of(DIRECTORY))
        if is_cut_off and current is not None and current.mitigation.cache_mode == "ttl":
            self._leases.clear()
        now_s = self._timer.time()
        self._leases = {key: lease for key, lease in self._leases.items() if now_s < lease.ends_s}

    def _request_lease(self, current: ShardMap, rule: Cached, lease: _HeldLease, read: bytes | None) -> None:
        """Asks the key's shard to grant or extend a lease, and for the reply to a first read.

        In mode "ttl", grants the lease at once.
        """
        now_s = self._timer.time()
        length_ms = min(rule.for_ms, current.mitigation.stale_reads_ms)
        lease.renews_s = inf
        if current.mitigation.cache_mode == "ttl":
            lease.is_granted = True
            lease.ends_s = now_s + length_ms / 1000
            self._stop_waiting(rule.key, lease)
            return
        on_reply = partial(self._on_lease_reply, rule.key, lease, now_s, read)
        group = self._maps.group_of(rule.key)
        if group is not None and self._knows_leases(group):
            step = encode_lease_request(
                rule.key, self._node, min(length_ms, MAX_LEASE_MS), current.version, read
            )
            self._router.send_internal(group, Kind.WRITE, step, CallbackSlot(on_reply))
        else:
            on_reply(0)

    def _on_lease_reply(
        self, key: bytes, lease: _HeldLease, requested_s: float, read: bytes | None, grant: Any
    ) -> None:
        """Starts or extends a granted lease. A lease that has run out stays ended, since the key may have
        changed before the extension.
        """
        now_s = self._timer.time()
        if isinstance(grant, list) and now_s < lease.ends_s:
            length_ms, result = grant
            if read is not None and not is_error(result):
                lease.replies[read] = _Reply(result, None)
            length_s = length_ms / 1000 * (1 - MAX_CLOCK_DRIFT)
            lease.is_granted = True
            lease.ends_s = requested_s + length_s
            lease.renews_s = requested_s + max(length_s * 3 / 4, _PATIENCE_S)
        elif not lease.is_granted:
            lease.ends_s = now_s + _PATIENCE_S
        self._stop_waiting(key, lease)

    def _stop_waiting(self, key: bytes, lease: _HeldLease) -> None:
        """Serves the reads that wait for a lease, whether or not it was granted."""
        waiting = lease.waiting or []
        lease.waiting = None
        for command, slot in waiting:
            self._serve(key, lease, command, slot)

    def _serve(self, key: bytes, lease: _HeldLease, command: bytes, slot: Slot) -> None:
        """Answers a read from the lease's replies, or else sends it to the shard. Errors are not cached."""
        is_valid = lease.is_granted and self._leases.get(key) is lease and self._timer.time() < lease.ends_s
        reply = lease.replies.get(command)
        if not is_valid or (reply is None and len(lease.replies) >= MAX_REPLIES):
            self._router.submit_uncached(command, key, slot)
        elif reply is None:
            lease.replies[command] = _Reply()
            on_reply = partial(self._on_reply, key, lease, command, slot)
            self._router.submit_uncached(command, key, CallbackSlot(on_reply))
        elif reply.waiting is not None:
            reply.waiting.append(slot)
        else:
            self._service.serve_cached(command, key, reply.result, slot)

    def _on_reply(self, key: bytes, lease: _HeldLease, command: bytes, slot: Slot, result: Result) -> None:
        """Caches the shard's reply, and passes it to the reads that wait for it."""
        waiting = lease.replies.pop(command).waiting or []
        if not is_error(result):
            lease.replies[command] = _Reply(result, None)
        slot.resolve(result, None, None)
        for other in waiting:
            self._service.serve_cached(command, key, result, other)
