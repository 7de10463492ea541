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
from faultlab.systems.raft.kv.store import KeyValueStore

from .cutover_pause import CutoverPause
from .directory.maps import Maps
from .groups.member import GroupMember
from .mitigator.meter import Meter
from .placement.shard_map import GroupId, ShardMap
from .router.covering import COVERED, CoveredSlot, uncover
from .router.keys import first_key
from .router.names import original
from .router.rule_book import IF_KNOWN, RuleBook, plain
from .store import steps
from .store.shard_store import ELSEWHERE, OLD_MAP, ShardStore

LONGEST_QUEUE_S = 0.25


class Service:
    """Admits requests to one node's groups: checks cutover pauses, hot-key rules and capacity."""

    def __init__(self, node: str, maps: Maps, timer: Timer, meter: Meter) -> None:
        self._node = node
        self._maps = maps
        self._timer = timer
        self._meter = meter
        self.pauses: dict[GroupId, CutoverPause] = {}
        """The cutover pauses of groups that this node leads and that are handing over keys, or just have."""
        self._seen: ShardMap | None = None
        self._book = RuleBook(())
        self._capacity: float | None = None
        """The node's capacity in the latest map, in operations per second; None means unlimited."""
        self._free_s = 0.0
        """The time at which all admitted requests will have been served."""
        self._waiting: deque[tuple[float, Callable[[], None]]] = deque()
        """Queued requests with their start times, covering at most MAX_QUEUE_S."""
        self._at_once = True
        """Whether there is no capacity limit, no queue and no rule to check."""

    def serve(self, member: GroupMember, kind: Kind, command: bytes, slot: Slot, own: bool) -> None:
        """Passes a request to one of this node's groups, unless it must wait or be refused."""
        if own:
            if steps.is_beyond(command, self._maps.version):
                # Applying the step would stop this leader, which serves well with its current map.
                self._maps.want_newer()
                slot.resolve(OLD_MAP, None, None)
            else:
                member.node.submit(kind, command, slot)
            return
        if self.pauses and (pause := self.pauses.get(member.group)) and pause.holds(command, slot):
            return
        if self._maps.current is not self._seen:
            self._follow()
        store = member.store
        if isinstance(store, ShardStore) and store.knows_too_little:
            self._maps.want_newer()
            slot.resolve(OLD_MAP, None, None)
            return
        if self._at_once and command[0] != COVERED:
            if self._meter.is_due():
                self._measure(member, kind, command)
            member.node.submit(kind, command, slot)
        elif self._book.forbids(command):
            self._maps.want_newer()
            slot.resolve(f"{ELSEWHERE}0", None, None)
        elif command.startswith(IF_KNOWN) and not self._is_in_log(store, first_key(plain(command))):
            slot.resolve(OLD_MAP, None, None)
        elif command.startswith(IF_KNOWN):
            # Another node's check for a rule skips the queue, since it comes just when this node is
            # overloaded.
            self._start(member, kind, command, slot)
        else:
            self._admit(partial(self._start, member, kind, command, slot), slot)

    def _is_in_log(self, store: KeyValueStore, key: bytes) -> bool:
        """Whether the shard's log requires every leader to know the key's rule."""
        current = self._maps.current
        since = 0 if current is None else current.counted_since.get(key, 0)
        return isinstance(store, ShardStore) and store.ownership.map_version >= since

    def serve_known(self, command: bytes, key: bytes, result: Result, slot: Slot) -> None:
        """Replies to a client's read with a cached result, which counts against the capacity like
        any read."""

        def reply() -> None:
            current = self._maps.current
            if current is not None and self._meter.is_due():
                size = len(command) + (len(result) if isinstance(result, bytes) else 0)
                self._meter.record(self._maps.shard_of(key), key, current.space.place(key), True, size)
            slot.resolve(result, None, None)

        self._admit(reply, slot)

    def _start(self, member: GroupMember, kind: Kind, command: bytes, slot: Slot) -> None:
        """Measures an admitted request, and submits it to its group."""
        command = plain(command)
        if command[0] == COVERED:
            # A covered read has no key, so it does not count towards any hot spot.
            read = uncover(command)
            member.node.submit(kind, read.command, CoveredSlot(read, member.store, slot))
            return
        if self._meter.is_due():
            self._measure(member, kind, command)
        member.node.submit(kind, command, slot)

    def _follow(self) -> None:
        self._seen = current = self._maps.current
        node = None if current is None else current.nodes.get(self._node)
        self._capacity = None if node is None else node.capacity
        self._book = RuleBook(() if current is None else current.rules)
        self._update_fast_path()

    def _update_fast_path(self) -> None:
        self._at_once = self._capacity is None and not self._waiting and not self._book

    def _admit(self, start: Callable[[], None], slot: Slot) -> None:
        """Calls `start` when the node's capacity allows, or refuses the request if the queue is too long."""
        if self._capacity is None and not self._waiting:
            start()
            return
        now_s = self._timer.time()
        start_s = max(now_s, self._free_s)
        if start_s > now_s + LONGEST_QUEUE_S:
            self._meter.refuse()
            capacity = f"{self._capacity:g} operations a second" if self._capacity else "a moment ago"
            busy = f"BUSY {self._node} is at its capacity of {capacity}; nothing happened, try again later"
            slot.resolve(error_line(busy), None, None)
            return
        self._free_s = start_s + (1 / self._capacity if self._capacity else 0.0)
        if start_s <= now_s and not self._waiting:
            start()
            return
        self._waiting.append((start_s, start))
        if len(self._waiting) == 1:
            self._timer.call_later(start_s - now_s, self._go_on)

    def _go_on(self) -> None:
        """Starts the queued requests that are due, in order, and schedules itself for the next one."""
        waiting = self._waiting
        while waiting:
            start_s, start = waiting[0]
            delay_s = start_s - self._timer.time()
            if delay_s > 0:
                self._timer.call_later(delay_s, self._go_on)
                return
            # Dequeue it last, so that any requests it triggers queue up behind it.
            start()
            waiting.popleft()
        self._update_fast_path()

    def _measure(self, member: GroupMember, kind: Kind, command: bytes) -> None:
        """Records a sampled operation in the meter. Only few operations are sampled, so this may be slow."""
        store, shard = member.store, member.shard
        assert isinstance(store, ShardStore)
        name = first_key(command)
        size = len(command)
        if kind is Kind.READ:
            value = store.data.get(name)
            if isinstance(value, bytes):
                size += len(value)
            elif value is not None:
                size += value.size
        token = store.ownership.space.place(name)
        self._meter.record(shard or 0, original(name), token, kind is Kind.READ, size)
