"""Leaderless replication, after Dynamo (DeCandia et al., SOSP 2007). Section numbers refer to that paper.

The first N members of a key's preference list own its copies (4.3). Any member coordinates a request: it
sends it to all N and answers after W acknowledgements or R replies (4.5). A write that misses its quorum is
not undone.

Three mechanisms bring a stale copy up to date:
- read repair (5): a coordinator writes the merged result back to the replicas whose copy was stale;
- hinted handoff (4.6): another member keeps the write and delivers it when the owner is back. In a sloppy
  quorum such a substitute counts towards W and R;
- anti-entropy (4.7): two replicas descend their Merkle trees and exchange the records that differ.

A delete writes a tombstone. Once that has expired, a copy that missed it brings the old value back.
"""

from collections import Counter
from collections.abc import Iterable, Set
from functools import lru_cache, reduce

import msgspec

from faultlab.contract.facts.stores import Repairs
from faultlab.runtime.hosted.protocol import Answer, MemberContext, Message, ProtocolRole, Request

from . import messages as m
from .commands import Command, parse
from .merkle import ROOT, MerkleTree, is_leaf
from .operation import Operation
from .rules import BrokenRule
from .sample import Sampler
from .versions import Record, Version, digest, encoded_size

TICK_MS = 10
MAX_SIBLINGS = 100
MAX_BATCH_BYTES = 256 * 1024
MAX_NODES = 512  # Differing tree nodes that one round follows.


@lru_cache(maxsize=4096)
def preference_list(key: bytes, members: tuple[str, ...]) -> tuple[str, ...]:
    """Orders the members for a key, so that every coordinator picks the same owners without asking (4.3).

    The paper walks along a hash ring. Rendezvous hashing does the same job with a sort.
    """
    return tuple(sorted(members, key=lambda member: digest(member, key)))


def read_result(replies: list[Record], quorum: int) -> Record | None:
    """Returns what a read has found, or None while fewer than `quorum` replicas have replied.

    With W + R > N one of R replies has the latest acknowledged write. It could be any, so all are merged.
    """
    if len(replies) < quorum:
        return None
    return reduce(Record.merge, replies)


class Replica(ProtocolRole[m.DurableState]):
    """Stores copies and hints, and repairs them in the background."""

    settings: m.Settings

    def __init__(self, context: MemberContext, durable: m.DurableState) -> None:
        super().__init__(context, durable)
        self.members = self.group["node"]
        self.peers = [name for name in self.members if name != self.name]
        self.now_ms = self.rng.randrange(1000) * TICK_MS  # Random, so that members' timers do not coincide.
        self.heard_ms = dict.fromkeys(self.peers, self.now_ms)  # When each peer's last message arrived.
        self.trees = {peer: MerkleTree() for peer in self.peers}  # Over the keys shared with each peer.
        self.hints: dict[str, set[bytes]] = {peer: set() for peer in self.peers}  # Keys, by their owner.
        self.tombstones: set[bytes] = set()
        self.repairs: Counter[str] = Counter()  # Since the last report.
        self.sampler = Sampler()
        for (owner, key), row in self.table.items():
            self.update_indexes(owner, key, row.record)

    def step(self, message: Message) -> None:
        """Serves coordinators, and takes part in hinted handoff and anti-entropy."""
        if isinstance(message, m.Get | m.Put):
            self.sampler.on_request(message.key, self.now_ms)
        match message:
            case m.Get(sender, _, operation, key):
                self.send(sender, m.Got, operation, self.read(key))
            case m.Update(sender, _, operation):
                self.send(sender, m.Updated, operation, self.update(message))
            case m.Put(sender, _, operation, owner, key, record):
                self.store(owner, key, record)
                self.send(sender, m.Stored, operation)
            case m.Handoff(sender, _, records):
                for key, record in records.items():
                    self.store(self.name, key, record)
                self.send(sender, m.HandedOff, {key: digest(record) for key, record in records.items()})
            case m.HandedOff(owner, _, digests):
                for key, delivered in digests.items():
                    if delivered == digest(self.row(owner, key).record):  # Not written again meanwhile.
                        self.remove(owner, key)
                        self.repairs["hints"] += 1
            case m.Hashes() | m.Leaves() | m.Repair():
                self.repairs["recordBytes" if isinstance(message, m.Repair) else "hashBytes"] += encoded_size(
                    message
                )
                self.synchronize(message, self.trees[message.sender])

    def tick(self) -> None:
        """Advances the time, and runs the background work that is due.

        That is pings, hinted handoff, anti-entropy, the purge of tombstones, and the status report.
        """
        self.now_ms += TICK_MS
        if self.is_due(self.settings.timeout_ms // 4):  # So that one lost ping makes nobody look dead.
            self.send(self.peers, m.Ping)
            self.hand_off()
        if self.peers and self.is_due(self.settings.anti_entropy_ms):
            self.start_anti_entropy()
        if self.is_due(250):
            self.purge_tombstones()
            self.report()

    def is_due(self, interval_ms: int) -> bool:
        """Returns whether a timer with this interval fires in the current tick.

        An interval of 0 never does.
        """
        return interval_ms > 0 and self.now_ms % interval_ms < TICK_MS

    def is_alive(self, member: str) -> bool:
        """Returns whether a member was heard from recently. Other members may guess differently (4.8.3)."""
        return member == self.name or self.now_ms - self.heard_ms[member] < self.settings.timeout_ms

    def owners(self, key: bytes) -> tuple[str, ...]:
        """Returns the N members that should have a copy of the key."""
        return preference_list(key, self.members)[: self.settings.copies]

    # Storage.

    def row(self, owner: str, key: bytes) -> m.Row:
        """Returns this member's own copy of a key, or the hint that it keeps for another owner."""
        return self.table.get((owner, key)) or m.Row()

    def read(self, key: bytes) -> Record:
        """Returns all that this member has of a key. Hints count, because they may be the latest write."""
        return reduce(Record.merge, (self.row(owner, key).record for owner in self.owners(key)))

    def update(self, write: m.Update) -> Record | None:
        """Stores a write as a new version (4.4). Returns the record, or None if it has too many siblings.

        A new row counts under a new actor name. An earlier row of this key may have been removed, and other
        replicas would take its counters, used again, for versions that they have already replaced.
        """
        row = self.row(write.owner, write.key)
        if not row.actor:
            self.durable = m.DurableState(self.durable.actors + 1)
        actor = row.actor or f"{self.members.index(self.name)}.{self.durable.actors}"
        # A write replaces only what its client had read. Any other version stays, as a sibling.
        context = write.context
        if context is None or self.rule == BrokenRule.IGNORE_CONTEXT:
            context = row.record.clock
        record = row.record.update(context, actor, self.clock(), write.value)
        if len(record.versions) > MAX_SIBLINGS:
            return None
        self.store(write.owner, write.key, record, actor)
        return record

    def store(self, owner: str, key: bytes, record: Record, actor: str = "") -> bool:
        """Merges a record into a row; returns whether it stored something new.

        The row is a hint if `owner` is another member. An own row that ends up as an expired tombstone is
        removed, and the result is False.
        """
        row = self.row(owner, key)
        merged = row.record.merge(record)
        if owner != self.name and self.rule == BrokenRule.DROP_HINTS:
            return False
        if owner == self.name and self.is_expired(merged):  # A hint stays until its owner has it.
            self.remove(owner, key)
        elif merged != row.record:
            self.table[owner, key] = m.Row(merged, actor or row.actor)
            self.update_indexes(owner, key, merged)
            return True
        return False

    def remove(self, owner: str, key: bytes) -> None:
        """Forgets a row. Unlike a client's delete, this leaves no tombstone."""
        if self.table.pop((owner, key), None):
            self.update_indexes(owner, key, None)

    def is_expired(self, record: Record) -> bool:
        """Returns whether a record is a tombstone so old that all copies should have seen the delete."""
        old = self.clock() - record.timestamp > self.settings.tombstones_ms * 1000
        return not record.values and (old or self.rule == BrokenRule.DROP_TOMBSTONES)

    def purge_tombstones(self) -> None:
        """Removes expired tombstones, which would otherwise fill the disk."""
        for key in sorted(self.tombstones):
            if self.is_expired(self.row(self.name, key).record):
                self.remove(self.name, key)

    def update_indexes(self, owner: str, key: bytes, record: Record | None) -> None:
        """Keeps hints, tombstones and trees in step with a row; `record` is None for a removed one."""
        if owner != self.name:
            if record is None:
                self.hints[owner].discard(key)
            else:
                self.hints[owner].add(key)
            return
        if record is not None and not record.values:
            self.tombstones.add(key)
        else:
            self.tombstones.discard(key)
        if record is None:
            hashed = 0
        elif self.rule == BrokenRule.HASH_KEYS_ONLY:
            hashed = digest(key, None)
        else:
            hashed = digest(key, record)
        for peer in self.trees.keys() & self.owners(key):
            self.trees[peer].set(key, hashed)

    def build_batch(self, owner: str, keys: Iterable[bytes]) -> dict[bytes, Record]:
        """Returns the stored records of `owner` for these keys, until `MAX_BATCH_BYTES` are reached.

        They make one message. The rest follow in a later round.
        """
        records = {}
        room = MAX_BATCH_BYTES
        for key in keys:
            if room > 0 and (owner, key) in self.table:
                records[key] = self.row(owner, key).record
                room -= len(key) + encoded_size(records[key])
        return records

    # Hinted handoff (4.6) and anti-entropy (4.7).

    def hand_off(self) -> None:
        """Sends hints to the owners that are back. A hint is only removed once its owner has confirmed it."""
        for owner, keys in self.hints.items():
            if keys and self.is_alive(owner):
                self.send(owner, m.Handoff, self.build_batch(owner, sorted(keys)))

    def start_anti_entropy(self) -> None:
        """Sends the root hash to the next peer in turn. This also repairs keys that nobody reads."""
        round_number = self.now_ms // max(TICK_MS, self.settings.anti_entropy_ms)
        peer = self.peers[round_number % len(self.peers)]
        self.send(peer, m.Hashes, {ROOT: self.trees[peer].hashes[ROOT]})

    def synchronize(self, message: Message, tree: MerkleTree) -> None:
        """Takes one step of anti-entropy: down the trees, then to the keys, then to the records.

        Equal hashes mean equal subtrees, so the traffic grows with the difference and not with the data.
        """
        match message:
            case m.Hashes(peer, _, nodes):
                differing = [node for node, theirs in nodes.items() if tree.hashes[node] != theirs]
                differing = self.rng.sample(differing, min(len(differing), MAX_NODES))
                if differing and is_leaf(differing[0]):
                    self.send(peer, m.Leaves, differing, tree.entries(differing))
                elif differing:
                    self.send(peer, m.Hashes, tree.children(differing))
            case m.Leaves(peer, _, leaves, entries):
                ours = tree.entries(leaves)
                offered = self.build_batch(self.name, (key for key in ours if ours[key] != entries.get(key)))
                # Hashes do not show which side is newer, so the records travel both ways.
                wanted_keys = [key for key in entries if entries[key] != ours.get(key)]
                self.send(peer, m.Repair, offered, wanted_keys)
            case m.Repair(peer, _, records, wanted_keys):
                for key, record in records.items():
                    if self.store(self.name, key, record):
                        self.repairs.update(keys=1, differingBytes=encoded_size(key) + encoded_size(record))
                newer = [key for key in wanted_keys if self.row(self.name, key).record != records.get(key)]
                if newer:
                    self.send(peer, m.Repair, self.build_batch(self.name, newer), [])

    def report(self) -> None:
        """Updates the status for the lab's page, and emits and resets the counts of repairs.

        The counts are not emitted while there was only a little hash traffic.
        """
        hints = sum(len(keys) for keys in self.hints.values())
        key = self.sampler.key
        owners = () if key is None else self.owners(key)
        record = Record() if key is None else self.read(key)
        self.status_fields = {
            "keys": len(self.table) - hints - len(self.tombstones),
            "hints": hints,
            "picture": self.sampler.sample(self.now_ms, owners, record, self.hints),
        }
        if self.repairs.keys() - {"hashBytes"} or self.repairs["hashBytes"] > 1024:  # Not for an idle round.
            facts = Repairs(dict(self.repairs))
            text = msgspec.json.encode(facts.counts).decode()
            self.emit("Repairs", f"counts repairs: {text}", weight="checkpoint", facts=facts)
            self.repairs.clear()


class Node(Replica):
    """A replica that also coordinates requests."""

    def __init__(self, context: MemberContext, durable: m.DurableState) -> None:
        super().__init__(context, durable)
        self.operations: dict[int, Operation] = {}  # By id, oldest first.

    def step(self, message: Message) -> None:
        """Starts clients' requests, and answers them once enough replicas have replied.

        Other messages go to the replica. Any message from a member counts as a sign of life.
        """
        if message.sender in self.heard_ms:
            self.heard_ms[message.sender] = self.now_ms
        match message:
            case Request(client):
                try:
                    command = parse(message)
                except ValueError as error:
                    self.send(client, Answer, f"-ERR {error}")
                else:
                    self.begin(client, command)
            case m.Got(sender, _, number, record) if op := self.operations.get(number):
                self.collect(op, sender, record)
            case m.Updated(_, _, number, updated) if op := self.operations.get(number):
                if updated is None:
                    self.answer(op, f"-ERR the key has {MAX_SIBLINGS} siblings; write with MVGET's context")
                elif not op.record.versions:  # Otherwise this reply is a duplicate.
                    op.record = updated
                    self.put(op, op.targets)
            case m.Stored(sender, _, number) if op := self.operations.get(number):
                op.stored.add(sender)
                if len(op.stored) >= op.quorum:
                    self.answer(op)
            case _:
                super().step(message)

    def tick(self) -> None:
        """Runs the background work, and ends the operations whose time is up."""
        super().tick()
        while self.operations:
            oldest = next(iter(self.operations.values()))
            if oldest.deadline_ms > self.now_ms:
                break
            self.finish(oldest)

    def finish(self, op: Operation) -> None:
        """Removes an operation whose time is up, and fails it if its client still waits.

        With hints on, keeps a hint for each copy that missed a write.
        """
        del self.operations[op.id]
        self.fail(op, f"fewer than {op.quorum} replicas answered in time")
        if self.settings.hints and not op.command.reads:
            for member, owner in op.targets.items():
                if member not in op.stored:
                    self.store(owner, op.command.key, op.record)

    def begin(self, client: str, command: Command) -> None:
        """Starts an operation, and sends its request to all N replicas.

        Only the fastest W or R have to answer it (4.5). With vector clocks, a write goes to one replica
        first. The operation fails at once if fewer than a quorum seem alive.
        """
        settings = self.settings
        targets = self.choose_targets(command.key)
        quorum = settings.read_quorum if command.reads else settings.write_quorum
        if self.rule == BrokenRule.SHORT_QUORUM:
            quorum = max(1, quorum - 1)
        # A random id, so that a reply from before a restart matches nothing.
        op = Operation(
            self.rng.getrandbits(63), client, command, targets, quorum, self.now_ms + settings.timeout_ms
        )
        self.operations[op.id] = op
        self.sampler.on_request(command.key, self.now_ms)
        alive = [member for member in targets if self.is_alive(member)]
        if command.reads:
            self.send(targets, m.Get, op.id, command.key)
        elif settings.versions == "lastWriterWins":
            op.record = Record((Version(self.clock(), self.name, op.id, command.value),))
            self.put(op, targets)
        elif alive:
            # With vector clocks, one replica creates the version first. `step` then sends it to the others.
            first = self.name if self.name in alive else alive[0]
            self.send(first, m.Update, op.id, targets[first], command.key, command.context, command.value)
        if len(alive) < quorum:
            self.fail(op, f"only {len(alive)} of the {quorum} replicas needed can be reached")

    def choose_targets(self, key: bytes) -> dict[str, str]:
        """Returns the members to ask, each with the owner that it acts for.

        In a sloppy quorum, the next live members of the preference list replace unreachable owners (4.6).
        The store stays available, but a read and a write may then have no replica in common.
        """
        substitutes: list[str] = []
        if self.settings.sloppy:
            others = preference_list(key, self.members)[self.settings.copies :]
            substitutes = [member for member in others if self.is_alive(member)]
        targets: dict[str, str] = {}
        for owner in self.owners(key):
            if substitutes and not self.is_alive(owner):
                targets[substitutes.pop(0)] = owner
            else:
                targets[owner] = owner
        return targets

    def put(self, op: Operation, members: Iterable[str]) -> None:
        """Sends the operation's record to replicas, as a write or as a read repair."""
        for member in members:
            self.send(member, m.Put, op.id, op.targets[member], op.command.key, op.record)

    def collect(self, op: Operation, replica: str, record: Record) -> None:
        """Merges a read's reply, and repairs the stale copies once R replicas have replied (5).

        The result may come from a write that has reached only one copy so far, which the next read could
        miss. Blocking repair prevents that: it answers only once R replicas have the result.
        """
        repair = "background" if self.rule == BrokenRule.ANSWER_BEFORE_REPAIR else self.settings.read_repair
        if op.quorum == 1 and replica != self.name and self.name in op.targets:
            # With R=1 the local copy answers, so that a client that stays here never goes back.
            self.collect(op, self.name, self.read(op.command.key))
        if replica in op.replies:
            return
        if len(op.replies) >= op.quorum and repair != "background":  # Only that has a use for late replies.
            return
        op.replies[replica] = record
        result = read_result(list(op.replies.values()), op.quorum)
        if result is None:
            op.record = op.record.merge(record)  # The lab's page shows the replies of a failed read too.
            return
        op.record = result
        stale = [member for member, reply in op.replies.items() if reply != op.record]
        op.stored = op.replies.keys() - stale
        if repair != "none":
            self.put(op, stale)
        if repair != "blocking" or not stale:
            self.answer(op)

    def fail(self, op: Operation, reason: str) -> None:
        """Answers with an error. A failed write's outcome is unknown, because some copies may have it."""
        code = "UNAVAILABLE" if op.command.reads else "UNKNOWN"
        self.answer(op, f"-{code} {reason}")

    def answer(self, op: Operation, error: str = "") -> None:
        """Sends the client `error` or else the operation's result, unless it already has its answer."""
        if op.client is None:
            return
        if error:
            self.send(op.client, Answer, error)
        else:
            result, version = op.command.build_reply(op.record)
            self.send(op.client, Answer, result, version)
        op.client = None
        self.sampler.on_answer(op, self.now_ms, ok=not error)

    def why_not_ready(self, reachable: Set[str]) -> str | None:
        """Returns why the member is not ready, or None once it reaches enough members for both quorums."""
        needed = max(self.settings.write_quorum, self.settings.read_quorum)
        if len(reachable) >= needed:
            return None
        return f"reaches {len(reachable)} of the {needed} members needed"
