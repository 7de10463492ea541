"""Serves requests for a node's groups, limited to its capacity, and measures the load.

A node with a capacity acts as a server with a fixed service time. Clients' operations wait in a queue, and
one that would wait longer than MAX_QUEUE_S is refused immediately. So an overloaded node shows first higher
latency and then refusals, on a fast machine just as on a slow one. Internal operations are exempt.
"""

from collections import deque
from collections.abc import Callable
from functools import partial

from faultlab.runtime.host import Timer
from faultlab.runtime.resp.encoder import Result, error_line
from faultlab.runtime.resp.handler import Kind, Slot

from .cutover_pause import CutoverPause
from .directory.maps import MapCache
from .groups.member import GroupMember
from .leases import LeaseKeeper
from .mitigator.meter import Meter
from .placement.shard_map import GroupId, ShardMap
from .router.covering import COVERED, CoveredSlot, decode_covered_read
from .router.keys import first_key
from .router.rule_book import RuleBook, strip_rule_prefix
from .router.stored_names import to_client_key
from .store import steps
from .store.shard_store import ELSEWHERE, OLD_MAP, ShardStore

MAX_QUEUE_S = 0.25


class AdmissionControl:
    """Admits requests to one node's groups: checks cutover pauses, hot-key rules and capacity."""

    def __init__(self, node: str, maps: MapCache, timer: Timer, meter: Meter) -> None:
        self._node = node
        self._maps = maps
        self._timer = timer
        self._meter = meter
        self.pauses: dict[GroupId, CutoverPause] = {}
        """The cutover pauses of groups that this node leads and that are handing over keys, or just have."""
        self.keepers: dict[GroupId, LeaseKeeper] = {}
        """The keeper of each shard's leases, through which its writes pass."""
        self._cached_map: ShardMap | None = None
        self._rule_book = RuleBook(None)
        self._capacity: float | None = None
        """The node's capacity in the latest map, in operations per second; None means unlimited."""
        self._idle_at_s = 0.0
        """The time at which all admitted requests will have been served."""
        self._waiting: deque[tuple[float, Callable[[], None]]] = deque()
        """Queued requests with their start times, covering at most MAX_QUEUE_S."""
        self._use_fast_path = True
        """Whether there is no capacity limit, no queue and no rule to check."""

    def serve(self, member: GroupMember, kind: Kind, command: bytes, slot: Slot, is_internal: bool) -> None:
        """Passes a request to one of this node's groups, unless it must wait or be refused.

        A request waits for a cutover, for capacity or for leases, and is refused if the map is outdated or a
        hot-key rule conflicts with it. An internal request waits only for leases, and is refused only if it
        needs a newer map.
        """
        if is_internal:
            if steps.requires_newer_map(command, self._maps.version):
                # Applying the step would stop this leader, which serves well with its current map.
                self._maps.mark_outdated()
                slot.resolve(OLD_MAP, None, None)
            else:
                self._submit(member, kind, command, slot)
            return
        if self.pauses and (pause := self.pauses.get(member.group)) and pause.intercept(command, slot):
            return
        if self._maps.current is not self._cached_map:
            self._refresh_from_map()
        store = member.store
        if not isinstance(store, ShardStore) or store.has_outdated_map:
            self._maps.mark_outdated()
            slot.resolve(OLD_MAP, None, None)
            return
        if self._use_fast_path and command[0] != COVERED and not store.ownership.leases:
            if self._meter.should_sample():
                self._measure(member, kind, command)
            member.node.submit(kind, command, slot)
        else:
            self._admit(partial(self._start, member, kind, command, slot), slot)

    def serve_cached(self, command: bytes, key: bytes, result: Result, slot: Slot) -> None:
        """Replies to a client's read with a cached result.

        The read counts against the capacity like any other, so it may wait or be refused.
        """

        def reply() -> None:
            current = self._maps.current
            if current is not None and self._meter.should_sample():
                size = len(command) + (len(result) if isinstance(result, bytes) else 0)
                self._meter.record(self._maps.shard_of(key), key, current.space.token_of(key), True, size)
            slot.resolve(result, None, None)

        self._admit(reply, slot)

    def _start(self, member: GroupMember, kind: Kind, command: bytes, slot: Slot) -> None:
        """Submits an admitted request to its group without its rule prefix, and measures it if it is sampled.
        A covered read is not measured, and its reply is checked against the shard's ranges.

        The rules are checked only now, because one may have arrived while the request was queued.
        """
        if self._maps.current is not self._cached_map:
            self._refresh_from_map()
        if self._rule_book.conflicts_with(command):
            self._maps.mark_outdated()
            slot.resolve(f"{ELSEWHERE}0", None, None)
            return
        command = strip_rule_prefix(command)
        if command[0] == COVERED:
            # A covered read has no key, so it does not count towards any hot spot.
            read = decode_covered_read(command)
            member.node.submit(kind, read.command, CoveredSlot(read, member.store, slot))
            return
        if self._meter.should_sample():
            self._measure(member, kind, command)
        self._submit(member, kind, command, slot)

    def _submit(self, member: GroupMember, kind: Kind, command: bytes, slot: Slot) -> None:
        """Submits a request to its group. A shard's writes go through the keeper of its leases."""
        keeper = self.keepers.get(member.group)
        if keeper is None or kind is Kind.READ:
            member.node.submit(kind, command, slot)
        else:
            keeper.submit(command, slot)

    def _refresh_from_map(self) -> None:
        """Reloads this node's capacity and the hot-key rules from the current shard map."""
        self._cached_map = current = self._maps.current
        node = None if current is None else current.nodes.get(self._node)
        self._capacity = None if node is None else node.capacity
        self._rule_book = RuleBook(current)
        self._update_fast_path()

    def _update_fast_path(self) -> None:
        """Enables the fast path only while there is no capacity limit, waiting request or hot-key rule."""
        self._use_fast_path = self._capacity is None and not self._waiting and not self._rule_book

    def _admit(self, start: Callable[[], None], slot: Slot) -> None:
        """Calls `start` when the node's capacity allows, or refuses the request if the queue is too long."""
        if self._capacity is None and not self._waiting:
            start()
            return
        now_s = self._timer.time()
        start_s = max(now_s, self._idle_at_s)
        if start_s > now_s + MAX_QUEUE_S:
            self._meter.count_refusal()
            capacity = f"{self._capacity:g} operations a second" if self._capacity else "a moment ago"
            busy = f"BUSY {self._node} is at its capacity of {capacity}; nothing happened, try again later"
            slot.resolve(error_line(busy), None, None)
            return
        self._idle_at_s = start_s + (1 / self._capacity if self._capacity else 0.0)
        if start_s <= now_s and not self._waiting:
            start()
            return
        self._waiting.append((start_s, start))
        if len(self._waiting) == 1:
            self._timer.call_later(start_s - now_s, self._serve_queue)

    def _serve_queue(self) -> None:
        """Starts the queued requests that are due, in order, and schedules itself for the next one."""
        waiting = self._waiting
        while waiting:
            start_s, start = waiting[0]
            delay_s = start_s - self._timer.time()
            if delay_s > 0:
                self._timer.call_later(delay_s, self._serve_queue)
                return
            # Dequeue it last, so that any requests it triggers queue up behind it.
            start()
            waiting.popleft()
        self._update_fast_path()

    def _measure(self, member: GroupMember, kind: Kind, command: bytes) -> None:
        """Records a sampled operation in the meter. Only few operations are sampled, so this may be slow."""
        store = member.store
        shard = member.shard
        assert isinstance(store, ShardStore)
        name = first_key(command)
        size = len(command)
        if kind is Kind.READ:
            value = store.data.get(name)
            if isinstance(value, bytes):
                size += len(value)
            elif value is not None:
                size += value.size
        token = store.ownership.space.token_of(name)
        self._meter.record(shard or 0, to_client_key(name), token, kind is Kind.READ, size)
