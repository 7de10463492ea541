"""Checks each group's entries against the store's invariants as soon as any member applies them.

- one owner: no token is owned by two groups, whatever individual replicas know;
- replicas agree: all members of a group reach the same state from the same log;
- durability: a node restarts with every group that it is a member of, and with its votes and entries.

An entry is committed before anybody applies it, and a move's next step is sent only after the previous one
was applied somewhere. So looking at the first member to apply each entry yields the true order of events.
"""

from collections.abc import Callable
from typing import Any

import msgspec

from faultlab.runtime.resp.encoder import Result
from faultlab.sim.marks import Marks
from faultlab.sim.trace import TraceRecorder
from faultlab.systems.raft.core.messages import Entry, EntryKind, HardState, SnapshotMeta
from faultlab.systems.raft.kv.store import KeyValueStore
from faultlab.systems.raft.simulation.checks.safety import ReportViolation, SafetyChecker
from faultlab.systems.raft.storage.store import Recovered
from faultlab.systems.sharding.directory.controller import MAP_KEY
from faultlab.systems.sharding.directory.maps import decode_map
from faultlab.systems.sharding.placement.intervals import NOTHING, Intervals, intersection
from faultlab.systems.sharding.placement.shard_map import DIRECTORY, GroupId, Move, ShardMap
from faultlab.systems.sharding.store.shard_store import CLOSED, ELSEWHERE, LEASED, ShardStore
from faultlab.systems.sharding.store.steps import FIRST_STEP, Step

_STATE_STRIDE = 16
"""The number of entries between comparisons of the replicas' states. Each step of a move is compared too."""
_TERM_SHIFT = 32
"""The position of the term in a batch number; must match store/mover.py."""
_COMPLETION_MARKS = {"move": "shard moved", "split": "shard split", "merge": "shards merged"}

_decode = msgspec.msgpack.Decoder(list).decode

OnStep = Callable[[str, Move, str], None]
"""Called with the step, such as `before close`, the move, and the first node to reach that step."""


class ObservedGroup:
    """The state that one group's log has decided so far."""

    def __init__(self, safety: SafetyChecker) -> None:
        self.safety = safety
        self.applied = 0
        self.written = 0
        """The highest index of a command that any member has been given to write."""
        self.owned: Intervals = NOTHING
        self.last_batch = 0
        """The number of the last batch of a move that the group accepted."""
        self.has_copies = False
        self.first_index_of_term: dict[int, int] = {}


class Observer:
    """Checks the invariants of a sharded store during one run."""

    def __init__(self, report: ReportViolation, marks: Marks, recorder: TraceRecorder) -> None:
        self._report = report
        self._marks = marks
        self._recorder = recorder
        self.groups: dict[GroupId, ObservedGroup] = {}
        self.map: ShardMap | None = None
        """The latest shard map that the directory has committed."""
        self.moves: dict[int, Move] = {}
        self.first_batches: dict[int, bytes] = {}
        """The first batch that was sent for each move, by move id."""
        self.on_step: OnStep = lambda *_: None
        self._joined: dict[tuple[str, GroupId], None] = {}
        self._left: dict[tuple[str, GroupId], None] = {}
        self._disks: dict[tuple[GroupId, str], str] = {}
        self._refused: dict[bytes, None] = {}

    def get_group(self, number: GroupId) -> ObservedGroup:
        """Returns the observed state of a group, creating it on first use."""
        found = self.groups.get(number)
        if found is None:
            found = self.groups[number] = ObservedGroup(SafetyChecker(self._make_group_reporter(number)))
        return found

    # Callbacks for a node's log operations (instrumentation.py).

    def on_started(self, node: str, groups: list[GroupId]) -> None:
        """Reports a durability violation for each group that a starting node was a member of and has not
        recovered.
        """
        for name, group in list(self._joined):
            if name == node and group not in groups:
                self._report(
                    node, f"durability: {node} comes back without group {group}, of which it was a member"
                )

    def on_wiped(self, node: str) -> None:
        """Forgets a node's memberships, because it has lost its disk with its votes and entries."""
        self._joined = {key: None for key in self._joined if key[0] != node}
        self._left = {key: None for key in self._left if key[0] != node}
        for group in self.groups.values():
            group.safety.forget_member(node)

    def check_member_id(self, node: str, group: GroupId, member_id: str, disk: str) -> None:
        """Reports a durability violation if a group's member id was used with another disk before.

        A replacement's id reaches a coverage mark.
        """
        if self._disks.setdefault((group, member_id), disk) != disk:
            self._report(node, f"durability: {member_id} is back in group {group} with another disk")
        if member_id != node:
            self._marks.reach("node replaced")

    def on_group_created(self, node: str, group: GroupId) -> None:
        """Checks that a node does not rejoin a group that it has left, having forgotten its votes."""
        if (node, group) in self._left:
            self._report(
                node, f"durability: {node} joins group {group} again, and has forgotten its votes there"
            )

    def on_group_opened(self, node: str, group: GroupId, recovered: Recovered) -> None:
        """Passes the state that a node recovered for a group to the group's safety checker.

        A recovered snapshot reaches a coverage mark.
        """
        self.get_group(group).safety.check_started(node, recovered)
        if recovered.snapshot.index:
            self._marks.reach("group's snapshot read back")

    def on_synced(
        self,
        node: str,
        group: GroupId,
        entries: list[Entry],
        state: HardState | None,
        installed: SnapshotMeta | None,
    ) -> None:
        """Records that a node's data for a group is durable, which makes the node count as a member.

        Does nothing if the node has left the group.
        """
        if (node, group) not in self._left:
            self._joined[(node, group)] = None
            self.get_group(group).safety.record_synced(node, entries, state, installed)
            if installed is not None:
                self._marks.reach("group's snapshot installed")

    def on_group_left(self, node: str, group: GroupId) -> None:
        """Records that a node has left a group, which is the last step of any move from that group."""
        self._left[(node, group)] = None
        self._joined.pop((node, group), None)
        self.get_group(group).safety.forget_member(node)
        self._marks.reach("group ended")
        for move in self.moves.values():
            if move.source_group == group:
                self._report_step("before end", move, node)
                self._report_step("after end", move, node)

    def on_written(self, node: str, group: GroupId, entries: list[Entry]) -> None:
        """Reports the steps of moves that the leader, as the first member, is about to write to its log."""
        observed = self.get_group(group)
        for entry in entries:
            if entry.index <= observed.written or entry.kind != EntryKind.COMMAND or not entry.data:
                continue
            observed.written = entry.index
            if group == DIRECTORY:
                for move in self._find_completed_moves(_decode(entry.data)[-1]):
                    self._report_step("before flip", move, node)
            elif _is_step(entry.data):
                args = _decode(entry.data)
                if args[0] == Step.COPY:
                    self.first_batches.setdefault(args[1], entry.data)
                self._report_command_step("before", args, node)

    # Callbacks for applied entries.

    def on_applied(
        self, node: str, group: GroupId, store: KeyValueStore, entry: Entry, result: Result
    ) -> None:
        """Compares a member's state with the others', after each step of a move and at regular indexes.

        For the first member to apply an entry, also checks the group's ownership, and records the step, write
        or new map.
        """
        observed = self.get_group(group)
        is_step = group != DIRECTORY and _is_step(entry.data) and entry.kind == EntryKind.COMMAND
        if is_step or entry.index % _STATE_STRIDE == 0:
            observed.safety.check_state(node, entry.index, store.fingerprint())
        if entry.index <= observed.applied:
            return
        observed.applied = entry.index
        observed.first_index_of_term.setdefault(entry.term, entry.index)
        if isinstance(store, ShardStore):
            if store.ownership.owned != observed.owned:
                self._check_ownership(node, group, store.ownership.owned)
            if is_step:
                self._on_step_applied(node, group, _decode(entry.data), result)
            elif entry.data and entry.kind == EntryKind.COMMAND:
                self._mark_client_write(entry.data, result)
        else:
            self._on_directory_applied(node, store)

    def _check_ownership(self, node: str, group: GroupId, owned: Intervals) -> None:
        """Records the tokens that a group now owns, and checks that no other group owns any of them."""
        self.get_group(group).owned = owned
        self._recorder.record("told", node, text=f"group {group} owns {_format_intervals(owned)}")
        for other, observed in self.groups.items():
            if other != group and intersection(observed.owned, owned):
                overlap = _format_intervals(intersection(observed.owned, owned))
                self._report(node, f"one owner: groups {other} and {group} both own {overlap}")

    def _on_step_applied(self, node: str, group: GroupId, args: list[Any], result: Result) -> None:
        """Traces an applied step of a move, records its coverage marks, and reports "after STEP"."""
        step = Step(args[0])
        observed = self.get_group(group)
        self._recorder.record(
            "told", node, text=f"group {group}: {step.name.lower()} {args[1:3]} -> {result!r}"
        )
        move_state = result[0] if isinstance(result, list) else None
        if step is Step.REFUSE and move_state in (b"refused", b"took"):
            self._marks.reach("cancelled in time" if move_state == b"refused" else "cancelled too late")
        elif step is Step.TAKE and result == [b"taking", 0, None]:
            observed.last_batch = 0
            observed.has_copies = False
        elif step is Step.LEASE and result:
            self._marks.reach("lease granted")
        elif step is Step.RELEASE and min(args[2]) < max(observed.first_index_of_term.values()):
            self._marks.reach("lease released by a new leader")
        elif step is Step.CHUNK:
            self._marks.reach("part sent in chunks")
        elif step in (Step.COPY, Step.FINISH):
            self._mark_batch(observed, args)
        self._report_command_step("after", args, node)

    def _mark_batch(self, observed: ObservedGroup, args: list[Any]) -> None:
        """Records the coverage marks of an applied COPY or FINISH step."""
        number = args[2]
        if number <= observed.last_batch:
            self._marks.reach("late part refused")
            return
        if observed.has_copies and number >> _TERM_SHIFT > observed.last_batch >> _TERM_SHIFT:
            self._marks.reach("copying went on under a new leader")
        observed.last_batch = number
        if args[0] == Step.COPY and args[3] is not None:
            observed.has_copies = True
        elif observed.has_copies and args[-1]:
            self._marks.reach("changes sent after the copies")

    def _mark_client_write(self, data: bytes, result: Result) -> None:
        """Records the coverage marks of a client's applied write."""
        if result == CLOSED:
            self._marks.reach("write waited for a move")
        elif result == LEASED:
            self._marks.reach("write met a lease")
        elif isinstance(result, str) and result.startswith(ELSEWHERE):
            if result != f"{ELSEWHERE}0":
                self._marks.reach("old route refused")
                self._refused[data] = None
        elif data in self._refused and len(_decode(data)) > 2:  # Its value makes the command unique.
            self._marks.reach("refused write done elsewhere")

    def _on_directory_applied(self, node: str, store: KeyValueStore) -> None:
        """Adopts the directory's shard map if it is new, and reports the moves that it completes."""
        encoded = store.value(MAP_KEY)
        if encoded is None or (self.map is not None and decode_map(encoded).version <= self.map.version):
            return
        flipped = self._find_completed_moves(encoded)
        self.map = decode_map(encoded)
        self.moves |= {move.id: move for move in self.map.moves}
        in_progress = ", ".join(f"{move.kind} {move.id}" for move in self.map.moves) or "nothing"
        self._recorder.record("told", node, text=f"map {self.map.version}: {in_progress} under way")
        for move in flipped:
            self._marks.reach(_COMPLETION_MARKS[move.kind])
            self._report_step("after flip", move, node)

    def _find_completed_moves(self, encoded: Any) -> list[Move]:
        """Returns the moves that this map is the first to mark as done."""
        if self.map is None or not isinstance(encoded, bytes):
            return []
        new = decode_map(encoded)
        remaining = {move.id for move in new.moves}
        return [move for move in self.map.moves if move.id not in remaining and _is_done(new, move)]

    def _report_command_step(self, when: str, args: list[Any], node: str) -> None:
        """Reports a step such as "after close" to `on_step`, if the command belongs to a known move."""
        move = None if args[0] == Step.FOUND else self.moves.get(args[1])
        if move is not None:
            self._report_step(f"{when} {Step(args[0]).name.lower()}", move, node)

    def _report_step(self, when: str, move: Move, node: str) -> None:
        """Passes a move's step to the `on_step` callback, with which faults are triggered."""
        self.on_step(when, move, node)

    def _make_group_reporter(self, number: GroupId) -> ReportViolation:
        """Returns a violation reporter that appends the group's number to each message."""
        return lambda member, message: self._report(member, f"{message} (group {number})")


def _is_done(new: ShardMap, move: Move) -> bool:
    """Returns whether the new map shows that the move succeeded, as opposed to being cancelled."""
    if move.kind == "merge":
        return move.source not in new.shards
    target = new.shards.get(move.target)
    return target is not None and target.group == move.target_group


def _is_step(data: bytes) -> bool:
    """Returns whether a command is a step from store/steps.py. Its op follows the one-byte array header."""
    return len(data) > 1 and data[0] < 0xA0 and FIRST_STEP <= data[1] < 128


def _format_intervals(intervals: Intervals) -> str:
    """Describes the first four intervals as "START to END" and counts the rest, or returns "nothing"."""
    text = ", ".join(
        f"{_format_token(start)} to {'the end' if end is None else _format_token(end)}"
        for start, end in intervals[:4]
    )
    return (text or "nothing") + (f" and {len(intervals) - 4} pieces more" if len(intervals) > 4 else "")


def _format_token(token: bytes) -> str:
    """Formats a token as a key if it is alphanumeric, and otherwise as a slot number."""
    return token.decode() if token.isalnum() else str(int.from_bytes(token))
