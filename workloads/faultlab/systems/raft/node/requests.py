"""Routes the requests of one loop iteration: proposes, reads, forwards, briefly holds or refuses them.

A refusal is definite: nothing happened. Requests are held back during a leadership transfer (thesis, 3.10),
and for two heartbeats without a leader, so that clients see a short wait instead of an error. After that they
are refused, since a definite failure is more useful than a long uncertainty. A request that has been held for
half its timeout is refused too, however often the leadership has moved.
"""

import math
from collections.abc import Callable

from faultlab.contract.member import RaftConfig
from faultlab.runtime.resp.encoder import error_line
from faultlab.runtime.resp.handler import Kind, Slot
from faultlab.runtime.resp.transaction import DiscardedSlot
from faultlab.systems.raft.core.configuration import NodeId, name_of
from faultlab.systems.raft.core.raft import Raft
from faultlab.systems.raft.errors import Busy, NotLeader
from faultlab.systems.raft.kv.commands import is_stamped, stamp
from faultlab.systems.raft.kv.data.table import LOG_VERSION
from faultlab.systems.raft.kv.growth import make_refusal
from faultlab.systems.raft.kv.store import KeyValueStore
from faultlab.systems.raft.node.expiry import ExpiryTicker
from faultlab.systems.raft.node.forwarding import Forwarder, Request
from faultlab.systems.raft.node.host import Scheduler
from faultlab.systems.raft.node.memory import MemoryBudget, WriteLimiter
from faultlab.systems.raft.node.proposals import MAX_PROPOSALS, Proposals
from faultlab.systems.raft.node.version_gate import VersionGate
from faultlab.systems.raft.node.waiting_reads import MAX_WAITING_READS, WaitingReads

MAX_QUEUED_BYTES = 64 * 1024 * 1024
"""The limit on requests that are queued but not started. Further requests are refused with -BUSY."""
_HOLD_HEARTBEATS = 2

_NO_LEADER = error_line("NOTLEADER no leader is known here; nothing happened, try again")
_NOT_LEADER = error_line("NOTLEADER this member does not lead; nothing happened, try again")
_HELD_TOO_LONG = error_line("BUSY the leadership was not settled in time; nothing happened, try again later")
_QUEUE_FULL = error_line(
    f"BUSY more than {MAX_QUEUED_BYTES} bytes of requests at once; nothing happened, try again later"
)
_DISCARDED_SLOT = DiscardedSlot()
_TOO_MANY_WRITES = f"{MAX_PROPOSALS} writes wait to be decided"
_TOO_MANY_READS = error_line(
    f"BUSY {MAX_WAITING_READS} reads wait to be answered; nothing happened, try again later"
)


class RequestRouter:
    """Routes the requests of one member's clients, and those that other members have forwarded to it."""

    def __init__(
        self,
        config: RaftConfig,
        core: Raft,
        scheduler: Scheduler,
        wall_ms: Callable[[], int],
        proposals: Proposals,
        reads: WaitingReads,
        forwarder: Forwarder,
        gate: VersionGate,
        store: KeyValueStore,
        no_room: Callable[[], str | None],
        memory: MemoryBudget,
    ) -> None:
        """Takes the node's components and two callbacks.

        `wall_ms()` returns the timestamp for commands that depend on the time. `no_room()` returns the reason
        why writes must be refused now, or None.
        """
        self._core = core
        self._scheduler = scheduler
        self._wall_ms = wall_ms
        self._proposals = proposals
        self._reads = reads
        self._forwarder = forwarder
        self._gate = gate
        self._store = store
        self._expiry_ticker = ExpiryTicker(core, store, wall_ms)
        self._no_room = no_room
        self._limiter = WriteLimiter(memory, store)
        self._forwards = config.on_follower == "forward"
        self._lease = config.reads == "lease"
        self._reads_anywhere = config.reads == "follower"
        self._hold_s = _HOLD_HEARTBEATS * config.heartbeat_interval_ms / 1000
        self.timeout_s = max(2.0, 4 * config.election_timeout_ms / 1000)
        """How long a request may stay undecided before its client gets an unknown outcome."""
        self._own: list[Request] = []
        self._forwarded: list[Request] = []
        self._bytes = 0
        self.is_holding = False
        """Whether requests are being held back until the leadership is settled."""
        self._held_since_s = 0.0
        """The time since which the oldest held request has waited."""
        self._leaderless_since: float | None = None
        self._relays_until_s = -math.inf
        """After a transfer, followers that have not heard of it yet still forward requests here."""

    @property
    def reserved_bytes(self) -> int:
        """The memory that the writes in flight will add to the store."""
        return self._limiter.count_reserved(self._core.term)

    def enqueue(self, kind: Kind, command: bytes, slot: Slot) -> bool:
        """Queues a request of this member's client for the next `start`; returns False if it was refused."""
        return self._enqueue(self._own, kind, command, slot)

    def enqueue_forwarded(self, kind: Kind, command: bytes, slot: Slot) -> bool:
        """Like `enqueue`, for a request that another member forwarded."""
        return self._enqueue(self._forwarded, kind, command, slot)

    def start(self) -> None:
        """Serves, forwards or refuses all queued requests, unless they must be held back a little longer.

        Requests are held during a transfer or a brief lack of a leader, and refused once held for half of
        `timeout_s`.
        """
        should_hold = self._should_hold()
        if not self._own and not self._forwarded:
            return
        now_s = self._scheduler.time()
        if should_hold and not self.is_holding:
            self.is_holding = True
            self._held_since_s = now_s
        too_long = self.is_holding and now_s - self._held_since_s >= self.timeout_s / 2
        if should_hold and not too_long:
            return
        own = self._own
        self._own = []
        forwarded = self._forwarded
        self._forwarded = []
        was_holding = self.is_holding
        self.is_holding = False
        self._bytes = 0
        deadline_s = (self._held_since_s if was_holding else now_s) + self.timeout_s
        if too_long:
            _refuse(own + forwarded, _HELD_TOO_LONG)
        elif self._core.role == "leader":
            self._serve(own + forwarded if forwarded else own, deadline_s)
        elif was_holding or (now_s < self._relays_until_s and self._core.leader is not None):
            self._serve_as_follower(own + forwarded, deadline_s)
        else:
            # A forwarded request is not forwarded again, or two members could send it back and forth.
            _refuse(forwarded, _NOT_LEADER)
            self._serve_as_follower(own, deadline_s)

    def expire_keys(self) -> None:
        """Proposes a TICK, which expires keys when applied, if this member leads and a key is due; called
        periodically.
        """
        if self._expiry_ticker.is_tick_due():
            self._serve([], self._scheduler.time() + self.timeout_s)

    def can_release(self) -> bool:
        """Returns whether requests need no longer be held, and updates the timers of the hold."""
        return not self._should_hold()

    def abandon(self) -> None:
        """Refuses the requests not yet started, at shutdown."""
        _refuse(self._own + self._forwarded, _NOT_LEADER)
        self._own = []
        self._forwarded = []

    def _enqueue(self, queue: list[Request], kind: Kind, command: bytes, slot: Slot) -> bool:
        """Queues a request and returns True, or refuses it and returns False above `MAX_QUEUED_BYTES`."""
        size = self._bytes + len(command)
        if size > MAX_QUEUED_BYTES:
            slot.resolve(_QUEUE_FULL, None, None)
            return False
        self._bytes = size
        queue.append((kind, command, slot))
        return True

    def _should_hold(self) -> bool:
        """Returns whether a transfer or a brief lack of a leader requires holding requests, and updates the
        timers.
        """
        core = self._core
        if core.leader is not None:
            self._leaderless_since = None
            if not core.is_transferring:
                return False
            self._relays_until_s = self._scheduler.time() + 2 * self._hold_s
            return True
        now_s = self._scheduler.time()
        if self._leaderless_since is None:
            self._leaderless_since = now_s
        return now_s - self._leaderless_since < self._hold_s

    def _serve(self, requests: list[Request], deadline_s: float) -> None:
        """Stamps the requests with the time, proposes the writes and starts the reads.

        This member believes that it is the leader. A TICK goes first if a key is due, and a write that some
        member's version may not support is refused.
        """
        writes: list[bytes] = []
        slots: list[Slot] = []
        reads: list[tuple[bytes, Slot]] = []
        write = Kind.WRITE
        now_ms = self._wall_ms()
        gate = None if self._gate.is_open else self._gate
        tick = self._expiry_ticker.make_tick_if_due(now_ms)
        if tick is not None:
            writes.append(tick)
            slots.append(_DISCARDED_SLOT)
        has_expiring_keys = self._store.expiring_count > 0
        for kind, command, slot in requests:
            if kind is write:
                if gate is not None and (problem := gate.check_write(command)) is not None:
                    slot.resolve(problem, None, None)
                    continue
                writes.append(stamp(command, now_ms))
                slots.append(slot)
            else:
                reads.append((stamp(command, now_ms) if has_expiring_keys else command, slot))
        if writes:
            position = self._propose(writes, slots, deadline_s)
            if tick is not None and position is not None:
                self._expiry_ticker.record_proposed(*position)
        if reads:
            self._read(reads, deadline_s)

    def _propose(self, writes: list[bytes], slots: list[Slot], deadline_s: float) -> tuple[int, int] | None:
        """Proposes writes, and returns (index of the first, term).

        Refuses those for which the store has no room. If proposing fails, refuses all and returns None.
        """
        refused, growth = self._limiter.admit(writes, self._core.term)
        if refused:
            writes, slots = _refuse_growth(writes, slots, set(refused))
            if not writes:
                return None
        try:
            if len(self._proposals) + len(writes) > MAX_PROPOSALS:
                raise Busy(_TOO_MANY_WRITES)
            if (reason := self._no_room()) is not None:
                raise Busy(reason)
            first_index, term = self._core.propose(writes)
        except (NotLeader, Busy) as error:
            reply = format_refusal(error)
            for slot in slots:
                slot.resolve(reply, None, None)
            return None
        self._proposals.add(first_index, term, slots, deadline_s)
        self._limiter.reserve(growth, term, first_index + len(writes) - 1)
        return first_index, term

    def _read(self, reads: list[tuple[bytes, Slot]], deadline_s: float) -> None:
        """Starts linearizable reads, confirmed by the leader's lease if it is valid and else by ReadIndex.

        Answers them with an error if too many reads wait or the core refuses.
        """
        core = self._core
        waiting = self._reads
        if waiting.read_count + len(reads) > MAX_WAITING_READS:
            for _, slot in reads:
                slot.resolve(_TOO_MANY_READS, None, None)
            return
        context = waiting.add(reads, core.term, deadline_s, self._expiry_ticker.pending_index)
        if self._lease and core.has_valid_lease():
            waiting.confirm(context, core.commit)
            return
        try:
            core.read_index(context)
        except (NotLeader, Busy) as error:
            waiting.fail(context, format_refusal(error))

    def _serve_as_follower(self, requests: list[Request], deadline_s: float) -> None:
        """Serves reads locally if follower reads are on, and forwards, redirects or refuses the other
        requests.
        """
        leader = self._core.leader
        if self._reads_anywhere and leader is not None:
            # A key's remaining time to live depends on the leader's clock.
            local = [kind is Kind.READ and not is_stamped(command) for kind, command, _ in requests]
            reads = [request[1:] for request, is_local in zip(requests, local, strict=True) if is_local]
            requests = [request for request, is_local in zip(requests, local, strict=True) if not is_local]
            if reads:
                self._read(reads, deadline_s)
        if not requests:
            return
        if leader is not None and self._forwards:
            requests = self._filter_supported_by_leader(requests)
            if requests:
                self._forwarder.forward(leader, requests, deadline_s)
            return
        _refuse(requests, _NO_LEADER if leader is None else self._make_redirect(leader))

    def _filter_supported_by_leader(self, requests: list[Request]) -> list[Request]:
        """Returns the requests that the leader's version supports, and refuses the others.

        An older leader would close the connection on a command that it does not know.
        """
        if self._core.leader_log_version >= LOG_VERSION:
            return requests
        supported: list[Request] = []
        for request in requests:
            problem = self._gate.check_leader_supports(request[1])
            if problem is None:
                supported.append(request)
            else:
                request[2].resolve(problem, None, None)
        return supported

    def _make_redirect(self, leader: NodeId) -> str:
        """Returns the MOVED reply that sends a client to the leader, or NOTLEADER if its address
        is unknown."""
        address = self._core.configuration.addresses.get(leader)
        if address is None:
            return error_line(
                f"NOTLEADER {name_of(leader)} leads, whose address is not known here yet; nothing happened"
            )
        # Like Redis, omit the brackets around an IPv6 address: clients split at the last colon.
        return error_line(f"MOVED 0 {address.host}:{address.client_port}")


def _refuse(requests: list[Request], reply: str) -> None:
    """Answers every request with the given error line."""
    for _, _, slot in requests:
        slot.resolve(reply, None, None)


def _refuse_growth(
    writes: list[bytes], slots: list[Slot], refused: set[int]
) -> tuple[list[bytes], list[Slot]]:
    """Answers the writes at the positions `refused` with OOM, and returns what remains to be proposed."""
    kept_writes: list[bytes] = []
    kept_slots: list[Slot] = []
    for position, (command, slot) in enumerate(zip(writes, slots, strict=True)):
        if position not in refused:
            kept_writes.append(command)
            kept_slots.append(slot)
            continue
        reply, unwatch = make_refusal(command)
        slot.resolve(reply, None, None)
        if unwatch is not None:
            kept_writes.append(unwatch)
            kept_slots.append(_DISCARDED_SLOT)
    return kept_writes, kept_slots


def format_refusal(error: NotLeader | Busy) -> str:
    """Returns the NOTLEADER or BUSY reply for a request that the core refused."""
    if isinstance(error, NotLeader):
        return _NOT_LEADER
    return error_line(f"BUSY {error}; nothing happened, try again later")
