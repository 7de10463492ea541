"""Panels for a leaderless store: each copy with its version, and who answered the latest write and read."""

from collections import Counter
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from functools import reduce

from faultlab.runtime.hosted.protocol import MemberContext
from faultlab.sim.hosted.simulation import HostedSimulation
from faultlab.systems.leaderless import messages
from faultlab.systems.leaderless.commands import Command
from faultlab.systems.leaderless.merkle import ROOT, MerkleTree
from faultlab.systems.leaderless.operation import Operation
from faultlab.systems.leaderless.protocol import Node, preference_list
from faultlab.systems.leaderless.versions import Record
from faultlab_course.mechanism import Cell, Panel, Quorum, Quorums, Table, Vote, make_row

from .values import format_time_of_day, format_values


@dataclass
class _Request:
    coordinator: str
    operation: Operation
    counted: frozenset[str] | None = None
    """The members that had answered when the client got its reply; None until then."""
    failed: bool = False


class QuorumTracker:
    """Remembers the latest write and read, which the members forget. It sees the nodes that it creates."""

    def __init__(self) -> None:
        self._latest: dict[str, _Request] = {}

    def build_panels(
        self, simulation: HostedSimulation, keys: Sequence[str], *, clocks: bool = False
    ) -> tuple[Panel, ...]:
        """Returns the copies of these keys, and who answered the latest write and read.

        Without keys, returns only the Merkle trees. `clocks` adds the wall clocks.
        """
        if not keys:
            return (_build_merkle_table(simulation),)
        requests = list(self._latest.values())
        quorums = Quorums(
            title="Who answered the latest write and read",
            note=_describe_overlap(simulation.settings),
            quorums=tuple(map(_build_quorum, requests)),
        )
        return (
            *(_build_copies_table(simulation, key, self._latest.get("write"), clocks=clocks) for key in keys),
            quorums,
        )

    def create_node(self, context: MemberContext, durable: messages.DurableState) -> Node:
        """Builds a member whose requests this tracker follows."""
        return _TrackedNode(context, durable, self._latest)


class _TrackedNode(Node):
    """The real member, which also notes the requests that it coordinates."""

    def __init__(
        self, context: MemberContext, durable: messages.DurableState, latest: dict[str, _Request]
    ) -> None:
        super().__init__(context, durable)
        self._latest = latest

    def begin(self, client: str, command: Command) -> None:
        """Begins a client's operation, and records it as the latest read or the latest write."""
        super().begin(client, command)
        operation = next(reversed(self.operations.values()))
        kind = "read" if command.reads else "write"
        self._latest.pop(kind, None)  # So that the two stay in the order in which they began.
        request = self._latest[kind] = _Request(self.name, operation)
        if operation.client is None:  # Too few replicas can be reached, so it has failed at once.
            request.counted = frozenset()
            request.failed = True

    def answer(self, op: Operation, error: str = "") -> None:
        """Answers the client, after recording who had responded by then and whether the request failed."""
        for request in self._latest.values():
            if request.operation is op and request.counted is None:
                request.counted = _get_responders(op)
                request.failed = bool(error)
        super().answer(op, error)


def _get_responders(operation: Operation) -> frozenset[str]:
    """Returns the members that have replied to a read, or have stored a write."""
    return frozenset(operation.replies if operation.command.reads else operation.stored)


def _build_quorum(request: _Request) -> Quorum:
    """Returns a request's quorum for the panel: which replicas counted, came later or did not answer."""
    operation = request.operation
    command = request.operation.command
    answered = _get_responders(operation)
    counted = answered if request.counted is None else request.counted
    votes: list[Vote] = []
    for member, owner in sorted(operation.targets.items()):
        remarks = [f"for {owner}"] if owner != member else []
        if command.reads and member in answered:
            remarks.append(f"had {format_values(operation.replies[member].values, empty='no value')}")
        vote = Vote(member=member, answer="yes" if member in counted else "none")
        if member in answered - counted:
            vote = Vote(member=member, answer="spare")
            remarks.append("answered after the client had its reply")
        elif member not in answered and request.counted is not None and not request.failed:
            remarks.append("not waited for")
        votes.append(Vote(member=member, answer=vote.answer, text=", ".join(remarks)))
    key = command.key.decode(errors="replace")
    name = f"Read {key}" if command.reads else f"Write {key} = {format_values([command.value])}"
    name += f" via {request.coordinator}"
    if not command.reads and operation.record.versions and not operation.record.clock:
        name += f", timestamp {format_time_of_day(operation.record.timestamp)}"
    return Quorum(name=name, needed=operation.quorum, votes=tuple(votes))


def _describe_overlap(settings: messages.Settings) -> str:
    """Returns sentences that give N, W and R, and say whether every read meets each acknowledged write."""
    copies = settings.copies
    writes = settings.write_quorum
    reads = settings.read_quorum
    numbers = f"Of N = {copies} copies, a write waits for W = {writes} and a read for R = {reads}."
    if settings.sloppy:
        return f"{numbers} Substitutes count, so a read may miss every member that took a write."
    if writes + reads > copies:
        overlap = "every read reaches a member that confirmed the latest acknowledged write"
        return f"{numbers} W + R > N, so {overlap}."
    return f"{numbers} W + R is not above N, so a read may miss every member that took a write."


def get_records(simulation: HostedSimulation, member: str, key: str) -> dict[str, Record]:
    """Returns what is on a member's disk, by owner: its own copy if it is one, and its hints for others."""
    rows = simulation.get_final_states()[member].table
    encoded = key.encode()
    owners = preference_list(encoded, tuple(simulation.machines))[: simulation.settings.copies]
    return {
        owner: rows.get((owner, encoded), messages.Row()).record
        for owner in owners
        if owner == member or (owner, encoded) in rows
    }


def merge_records(records: Iterable[Record]) -> Record:
    """Merges records into the one that a read of them all would find. No records give an empty record."""
    return reduce(Record.merge, records, Record())


def _build_copies_table(
    simulation: HostedSimulation, key: str, write: _Request | None, *, clocks: bool
) -> Table:
    """Returns a table of each member's copy of a key, which marks hints, stale copies and ignored writes."""
    records_by_member = {member: get_records(simulation, member, key) for member in simulation.protocols}
    all_records: list[Record] = []
    for records in records_by_member.values():
        all_records += records.values()
    winner = merge_records(all_records)
    has_vectors = simulation.settings.versions == "vectorClocks"
    rows = []
    for member, records in records_by_member.items():
        record = merge_records(records.values())
        hints = sorted(records.keys() - {member})
        remarks = [f"keeps it as a hint for {', '.join(hints)}"] if hints else []
        is_behind = bool(records) and record != winner
        if is_behind:
            remarks.insert(0, "behind")
        text = format_values(record.values) if records else "keeps no copy"
        cells = [Cell(text=text, detail=", ".join(remarks), tone="warn" if is_behind else "plain")]
        if has_vectors:
            cells.append(Cell(text=_format_vector(record, winner, tuple(simulation.machines))))
        elif write is not None and _has_ignored(member, key, record, write.operation):
            ignored = f"is higher, so {format_values([write.operation.command.value])} was ignored"
            cells.append(Cell(text=format_time_of_day(record.timestamp), detail=ignored, tone="bad"))
        else:
            cells.append(Cell(text=format_time_of_day(record.timestamp) if record.versions else ""))
        if clocks:
            cells.append(
                Cell(text=format_time_of_day(simulation.machines[member].clock.wall_us()), ticking=True)
            )
        rows.append(make_row(member, *cells))
    columns = ["member", "value", "version vector" if has_vectors else "its timestamp"]
    if clocks:
        columns.append("clock now")
    rule = "A write replaces only the versions that its client has read."
    note = rule if has_vectors else "A copy keeps the value with the highest timestamp."
    if any(records.keys() - {member} for member, records in records_by_member.items()):
        note += " A hint is a write that is kept for a member until it can be reached."
    return Table(
        title=f"Copies of {key}",
        note=note,
        columns=tuple(columns),
        rows=tuple(rows),
    )


def _has_ignored(member: str, key: str, record: Record, write: Operation) -> bool:
    """Returns whether a member acknowledged a write, but kept a version with a higher timestamp."""
    acknowledged = write.command.key == key.encode() and member in write.stored
    return acknowledged and record.timestamp > write.record.timestamp


def _format_vector(record: Record, winner: Record, members: Sequence[str]) -> str:
    """Formats a version vector. Each actor is named after its member, and later actors get primes."""
    entries: list[str] = []
    actors_so_far: Counter[str] = Counter()
    for actor in sorted(winner.clock):
        member = members[int(actor.partition(".")[0])]
        if actor in record.clock:
            entries.append(member + "'" * actors_so_far[member] + f":{record.clock[actor]}")
        actors_so_far[member] += 1
    return ", ".join(entries)


def _build_merkle_table(simulation: HostedSimulation) -> Table:
    """Returns a table of the members' key counts and top Merkle hashes, with differences marked.

    A member has a tree for every peer, over the keys that both own, so the hashes are shown only if every
    member owns every key.
    """
    nodes: dict[str, Node] = simulation.protocols
    rows = [make_row("keys", *(str(len(node.table)) for node in nodes.values()))]
    if simulation.settings.copies >= len(nodes):  # Only then are a member's trees all the same.
        trees = [node.trees[node.peers[0]] for node in nodes.values()]
        branches = MerkleTree().children([ROOT])
        labels = {ROOT: "root"} | {branch: f"branch {number}" for number, branch in enumerate(branches, 1)}
        for position, label in labels.items():
            hashes = [f"{tree.hashes.get(position, 0):016x}"[:4] for tree in trees]
            usual = Counter(hashes).most_common(1)[0][0]
            cells = [digest if digest == usual else Cell(text=f"{digest} ≠", tone="bad") for digest in hashes]
            rows.append(make_row(label, *cells))
    return Table(
        title="Merkle trees",
        note="Each hash covers the keys below it, so only branches that differ have to be searched.",
        columns=("", *nodes),
        rows=tuple(rows),
    )
