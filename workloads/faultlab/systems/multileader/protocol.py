"""Multi-leader replication, with a version vector for each site.

Every site answers from its own copy and acknowledges a write once it is on its own disk. It sends its writes
to each other site in the background, and keeps them until all have confirmed. The keys are spread over
several streams, like the partitions of a large site. Each stream is in order, but may overtake the others.

`asItComes` applies a write when it arrives, which may be before its cause. `causal` holds it back until
everything that its site had applied is applied here too (the causal broadcast of Birman et al., 1991).

Timestamps come from a hybrid logical clock, so a write is later than all that its site had seen, whatever the
wall clocks say. Two writes to a key conflict if neither's site had seen the other. All sites resolve a
conflict in the same way (datatypes.py). Together with causal delivery, that is causal+ consistency, as
Lloyd et al. define it (SOSP 2011, section 3). Their store, COPS, tracks each client's dependencies instead.
"""

import zlib
from collections import defaultdict, deque
from collections.abc import Set
from itertools import islice, product

import msgspec

from faultlab.contract.facts.stores import ConflictingWrite, Conflicts
from faultlab.runtime.hosted.protocol import Answer, MemberContext, Message, ProtocolRole, Request

from . import messages as m
from .datatypes import READS, CommandRefused, Item, join_clocks, merge_write
from .rules import BrokenRule

STREAMS = 4
RESEND_TICKS = 100
MAX_ARGUMENT_BYTES = 64 * 1024
MAX_BATCH_WRITES = 250
MAX_BATCH_BYTES = 256 * 1024
MAX_OUTBOX = 100_000
_LOST_WRITES = "has lost its disk and cannot catch up: delete the store and apply it again"


def causes_applied(causes: m.Clock, applied: m.Clock) -> bool:
    """Returns whether a site has applied every cause of a write. This is the rule of causal delivery."""
    return all(timestamp <= applied.get(site, 0) for site, timestamp in causes.items())


class Site(ProtocolRole[m.DurableState]):
    """One leader among several."""

    settings: m.Settings

    def __init__(self, context: MemberContext, durable: m.DurableState) -> None:
        super().__init__(context, durable)
        self.sites = self.group["site"]
        self.peers = [name for name in self.sites if name != self.name]
        self.items: dict[bytes, Item] = defaultdict(lambda: Item(self.settings))
        # By peer and stream: the writes that it has not confirmed, and those from it that wait for a cause.
        links = list(product(self.peers, range(STREAMS)))
        self.outgoing: dict[tuple[str, int], deque[m.Write]] = {link: deque() for link in links}
        self.held: dict[tuple[str, int], deque[m.Write]] = {link: deque() for link in links}
        self.resend_at = dict.fromkeys(links, 0)  # In ticks.
        self.ticks = 0
        self.outbox_size = 0  # The writes that some peer has not confirmed.
        for (type_, key, register_id), row in sorted(self.table.items()):
            if isinstance(row, m.Write):
                self.enqueue(row)
            else:
                self.items[key].put(type_, register_id, row)

    def step(self, message: Message) -> None:
        """Takes a client's request, another site's writes, or its confirmation of ours."""
        match message:
            case Request(client, _, command, (key, *args)):
                try:
                    self.serve(client, command, key, args)
                except CommandRefused as refusal:
                    self.send(client, Answer, str(refusal))
            case m.Batch(peer, _, stream, writes, confirmed):
                if confirmed > self.durable.applied.get(peer, 0):
                    self.report_lost_writes()
                self.receive(peer, stream, writes)
            case m.Applied(peer, _, stream, timestamp):
                self.confirm(peer, stream, timestamp)

    def tick(self) -> None:
        """Sends unconfirmed writes again when they are due, and refreshes the status.

        Sites converge only if every write reaches all of them.
        """
        self.ticks += 1
        for link, due in self.resend_at.items():
            if due <= self.ticks and self.rule != BrokenRule.SEND_ONCE:
                self.ship(*link)
        held = sum(map(len, self.held.values()))
        self.status_fields = {"keys": len(self.items), "behind": held, "hints": self.outbox_size}

    def why_not_ready(self, reachable: Set[str]) -> str | None:
        """Returns why the site will never agree with the others again, or None. It needs no peer to serve."""
        del reachable
        return _LOST_WRITES if self.durable.has_lost_writes else None

    # Clients.

    def serve(self, client: str, command: str, key: bytes, args: list[bytes]) -> None:
        """Answers from this site's copy alone, so that a partition stops no client (4).

        A write is applied here, and queued for the other sites. Raises `CommandRefused` for an invalid
        command, or if the outbox is full.
        """
        if max(map(len, (key, *args))) > MAX_ARGUMENT_BYTES:
            raise CommandRefused(f"-ERR an argument may have at most {MAX_ARGUMENT_BYTES} bytes")
        item = self.items.get(key) or Item(self.settings)
        if command in READS:
            self.send(client, Answer, *item.read(command, args))
            return
        if self.outbox_size >= MAX_OUTBOX:
            raise CommandRefused(f"-BUSY {MAX_OUTBOX} writes wait for another site; nothing happened")
        timestamp = self.next_timestamp()
        type_, register_id, value, replaces, result = item.plan_change(command, args, self.name, timestamp)
        if self.rule == BrokenRule.REPLACE_UNREAD:
            replaces = item.seen
        base = max((current.timestamp for current in item.register(type_, register_id).versions), default=0)
        version = m.Version(timestamp, self.name, value)
        # COPS tracks what each client has read. Here, all that the site has applied counts as a cause.
        causes = self.durable.applied
        write = m.Write(key, type_, register_id, version, replaces, causes, item.seen, base)
        self.apply(write)
        self.replicate(write)
        self.send(client, Answer, result, timestamp)

    def next_timestamp(self) -> int:
        """Returns a unique timestamp that is later than every write applied here.

        With the wall clock alone, a site whose clock is behind would lose to the value that it overwrites.
        """
        latest = max(self.durable.applied.values(), default=0)
        timestamp = max(self.clock(), latest + 1)
        # Site i of n rounds up to a number that leaves the remainder i, so that two sites never tie.
        return timestamp + (self.sites.index(self.name) - timestamp) % len(self.sites)

    def apply(self, write: m.Write) -> None:
        """Merges a write, local or remote, into this site's copy, and stores the result.

        Also advances the clock of applied writes.
        """
        item = self.items[write.key]
        register = merge_write(item.register(write.type, write.part), write)
        if self.rule == BrokenRule.LAST_ARRIVAL_WINS:
            register = m.Register((write.version,), register.replaced)
        item.put(write.type, write.part, register)
        self.table[write.type, write.key, write.part] = register
        applied = join_clocks(self.durable.applied, {write.version.site: write.version.timestamp})
        self.durable = msgspec.structs.replace(self.durable, applied=applied)

    # Sending. A stream has one batch in flight.

    def replicate(self, write: m.Write) -> None:
        """Saves a local write in the outbox, so that it is sent even after a crash, and starts to send it.

        Does nothing if there are no other sites.
        """
        if not self.peers:
            return
        self.table[build_outbox_key(write)] = write
        self.enqueue(write)
        stream = stream_of(write.key)
        for peer in self.peers:
            if len(self.outgoing[peer, stream]) == 1:  # Otherwise it leaves with the next batch.
                self.ship(peer, stream)

    def enqueue(self, write: m.Write) -> None:
        """Queues a write for every peer."""
        self.outbox_size += 1
        for peer in self.peers:
            self.outgoing[peer, stream_of(write.key)].append(write)

    def ship(self, peer: str, stream: int) -> None:
        """Sends a peer one batch of a stream's oldest unconfirmed writes, if any, and resets the resend
        timer.
        """
        writes = []
        room = MAX_BATCH_BYTES
        for write in islice(self.outgoing[peer, stream], MAX_BATCH_WRITES):
            if room > 0:
                writes.append(write)
                room -= len(write.key) + len(write.part) + len(write.version.value or b"")
        if writes:
            queues = (self.outgoing[peer, number] for number in range(STREAMS))
            confirmed = min(queue[0].after.get(self.name, 0) for queue in queues if queue)
            self.send(peer, m.Batch, stream, writes, confirmed)
        self.resend_at[peer, stream] = self.ticks + RESEND_TICKS

    def confirm(self, peer: str, stream: int, timestamp: int) -> None:
        """Notes that a peer has applied a stream up to `timestamp`, and if that is new, sends the next batch.
        Writes that all peers have confirmed leave the outbox.
        """
        queue = self.outgoing[peer, stream]
        waiting = len(queue)
        while queue and queue[0].version.timestamp <= timestamp:
            write = queue.popleft()
            if self.is_confirmed_by_all(write, stream):
                del self.table[build_outbox_key(write)]
                self.outbox_size -= 1
        if len(queue) < waiting:
            self.ship(peer, stream)

    def is_confirmed_by_all(self, write: m.Write, stream: int) -> bool:
        """Returns whether no peer needs a write any more. Queues are in order, so their heads decide."""
        for peer in self.peers:
            queue = self.outgoing[peer, stream]
            if queue and queue[0].version <= write.version:
                return False
        return True

    # Receiving. Only applied writes are confirmed, so those that are held need not be durable.

    def receive(self, peer: str, stream: int, writes: list[m.Write]) -> None:
        """Queues a batch's new writes, then applies and confirms every held write that is due.

        A duplicate batch is confirmed again. Writes that conflict with this site's are reported.
        """
        queue = self.held[peer, stream]
        position = self.durable.positions.get(f"{peer}/{stream}", 0)
        last = queue[-1].version.timestamp if queue else position
        queue.extend(write for write in writes if write.version.timestamp > last)
        advanced: dict[tuple[str, int], int] = {}  # The position to confirm, by peer and stream.
        if not queue:  # The whole batch is a duplicate, so our confirmation may have been lost.
            advanced[peer, stream] = position
        conflicts: list[m.Write] = []
        # One write can be the missing cause of others, in any stream.
        while link := self.find_due_stream():
            write = self.held[link].popleft()
            our_latest = self.items[write.key].seen.get(self.name, 0)
            if our_latest > write.seen.get(self.name, 0):  # Its site had not seen our write to this key.
                conflicts.append(write)
            self.apply(write)
            advanced[link] = write.version.timestamp
        for (origin, number), timestamp in advanced.items():
            positions = self.durable.positions | {f"{origin}/{number}": timestamp}
            self.durable = msgspec.structs.replace(self.durable, positions=positions)
            self.send(origin, m.Applied, number, timestamp)
        for start in range(0, len(conflicts), MAX_BATCH_WRITES):
            self.report(conflicts[start : start + MAX_BATCH_WRITES])

    def find_due_stream(self) -> tuple[str, int] | None:
        """Returns a peer and stream whose first held write can be applied, if there is one."""
        for link, held in self.held.items():
            if held and self.is_due(held[0]):
                return link
        return None

    def is_due(self, write: m.Write) -> bool:
        """Returns whether a write may be applied now: this site has applied all of its version vector.

        Otherwise a reader could see an answer before the question, because streams overtake each other.
        """
        if self.settings.delivery == "asItComes" or self.rule == BrokenRule.IGNORE_CAUSES:
            return True
        return causes_applied(write.after, self.durable.applied)

    def report_lost_writes(self) -> None:
        """Records that this site lacks writes that it has confirmed, which its peers have dropped."""
        if not self.durable.has_lost_writes:
            self.durable = msgspec.structs.replace(self.durable, has_lost_writes=True)
            self.emit("WritesLost", _LOST_WRITES)

    def report(self, conflicts: list[m.Write]) -> None:
        """Emits an event about remote writes that conflict with ours. Their sites report ours in turn."""
        rows: list[ConflictingWrite] = []
        for write in conflicts:
            key = write.key[:200].decode(errors="replace")
            timestamp, site, _ = write.version
            rows.append(ConflictingWrite(key, write.type, timestamp, site, write.base))
        self.emit(
            "Conflicts",
            f"finds conflicting writes: {len(rows)}",
            weight="checkpoint",
            facts=Conflicts(tuple(rows)),
        )


def stream_of(key: bytes) -> int:
    """Returns the stream that carries all writes to a key, which keeps one site's writes to it in order."""
    return zlib.crc32(key) % STREAMS


def build_outbox_key(write: m.Write) -> tuple[str, bytes, bytes]:
    """Returns a write's key in the table. These sort by timestamp, so a restart keeps the streams' order."""
    return "outbox", b"", write.version.timestamp.to_bytes(8)
