"""Serves requests for a node's groups, limited to its capacity, and measures the load.

A node with a capacity works as a server with a fixed service time: clients' operations wait in a queue, and
what would wait for longer than LONGEST_QUEUE_S is refused at once. So a node that has too much to do shows it
first by its latency and then by refusals, on a fast machine as on a slow one. Internal operations are exempt.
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
        """By the latest map."""
        self._free_s = 0.0
        """When all that was admitted has been served."""
        self._waiting: deque[tuple[float, Callable[[], None]]] = deque()
        """Queued requests with their start times, covering at most LONGEST_QUEUE_S."""
        self._at_once = True
        """The fast path: no capacity limit, no queue and no rule to check."""

    def serve(self, member: GroupMember, kind: Kind, command: bytes, slot: Slot, own: bool) -> None:
        """Passes a request to one of this node's groups. `own` marks an internal request."""
        if own:
            if steps.is_beyond(command, self._maps.version):
                # Else this leader, which serves well with the map that it has, would stop.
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
            # Asked by a node, and just when this one has too much to do.
            self._start(member, kind, command, slot)
        else:
            self._admit(partial(self._start, member, kind, command, slot), slot)

    def _is_in_log(self, store: KeyValueStore, key: bytes) -> bool:
        """Whether the shard's log requires every leader to know the key's rule."""
        current = self._maps.current
        since = 0 if current is None else current.counted_since.get(key, 0)
        return isinstance(store, ShardStore) and store.ownership.map_version >= since

    def serve_known(self, command: bytes, key: bytes, result: Result, slot: Slot) -> None:
        """Answers a client's read with what is known here already."""

        def answer() -> None:
            current = self._maps.current
            if current is not None and self._meter.is_due():
                size = len(command) + (len(result) if isinstance(result, bytes) else 0)
                self._meter.record(self._maps.shard_of(key), key, current.space.place(key), True, size)
            slot.resolve(result, None, None)

        self._admit(answer, slot)

    def _start(self, member: GroupMember, kind: Kind, command: bytes, slot: Slot) -> None:
        command = plain(command)
        if command[0] == COVERED:
            # It has no key, and so no part in what is hot.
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
        """Starts it when it is its turn, or refuses."""
        if self._capacity is None and not self._waiting:
            start()
            return
        now_s = self._timer.time()
        turn_s = max(now_s, self._free_s)
        if turn_s > now_s + LONGEST_QUEUE_S:
            self._meter.refuse()
            shown = f"{self._capacity:g} operations a second" if self._capacity else "a moment ago"
            busy = f"BUSY {self._node} is at its capacity of {shown}; nothing happened, try again later"
            slot.resolve(error_line(busy), None, None)
            return
        self._free_s = turn_s + (1 / self._capacity if self._capacity else 0.0)
        if turn_s <= now_s and not self._waiting:
            start()
            return
        self._waiting.append((turn_s, start))
        if len(self._waiting) == 1:
            self._timer.call_later(turn_s - now_s, self._go_on)

    def _go_on(self) -> None:
        """Serves those whose turn has come, in their order."""
        waiting = self._waiting
        while waiting:
            turn_s, start = waiting[0]
            rest_s = turn_s - self._timer.time()
            if rest_s > 0:
                self._timer.call_later(rest_s, self._go_on)
                return
            # Dequeue it last, so that any requests it triggers queue up behind it.
            start()
            waiting.popleft()
        self._update_fast_path()

    def _measure(self, member: GroupMember, kind: Kind, command: bytes) -> None:
        """One in many: what it costs does not matter."""
        store, shard = member.store, member.shard
        assert isinstance(store, ShardStore)
        name = first_key(command)
        size = len(command)
        if kind is Kind.READ:
            value = store.data.get(name)
            size += 0 if value is None else len(value) if isinstance(value, bytes) else value.size
        place = store.ownership.space.place(name)
        self._meter.record(shard or 0, original(name), place, kind is Kind.READ, size)
