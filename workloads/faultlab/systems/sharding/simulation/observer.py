"""Checks each group's entries against the store's invariants as soon as any member applies them:

- one owner: no place is owned by two groups, whatever one replica or another knows of it;
- replicas agree: all members of a group come to the same state by the same log;
- durability: a node comes back with each group that it is a member of, and with its votes and entries.

A log decides an entry before anybody applies it, and a later step of a move is only sent once the one before
was applied somewhere: so the first to apply counts, and no order is seen that was not there.
"""

from collections.abc import Callable
from typing import Any

import msgspec

from faultlab.runtime.resp.encoder import Result
from faultlab.sim.marks import Marks
from faultlab.sim.trace import Recorder
from faultlab.systems.raft.core.messages import Entry, EntryKind, HardState, SnapshotMeta
from faultlab.systems.raft.kv.store import KeyValueStore
from faultlab.systems.raft.simulation.checks.safety import Report, Safety
from faultlab.systems.raft.storage.store import Recovered
from faultlab.systems.sharding.directory.controller import MAP_KEY
from faultlab.systems.sharding.directory.maps import decode_map
from faultlab.systems.sharding.placement.intervals import NOTHING, Intervals, intersection
from faultlab.systems.sharding.placement.shard_map import DIRECTORY, GroupId, Move, ShardMap
from faultlab.systems.sharding.store.shard_store import CLOSED, ELSEWHERE, ShardStore
from faultlab.systems.sharding.store.steps import FIRST_STEP, Step

_STATE_STRIDE = 16
"""Entries between two comparisons of the replicas' whole states; each step of a move has one."""
_TERM_SHIFT = 32
"""The position of the term in a part number; must match store/mover.py."""
_ENDINGS = {"move": "shard moved", "split": "shard split", "merge": "shards merged"}

_decode = msgspec.msgpack.Decoder(list).decode

OnStep = Callable[[str, Move, str], None]
"""(`before close`, the move, the node that was first)."""


class Group:
    """The state that one group's log has decided so far."""

    def __init__(self, safety: Safety) -> None:
        self.safety = safety
        self.applied = 0
        self.written = 0
        """The highest index of a step that any member has been given to write."""
        self.owned: Intervals = NOTHING
        self.part = 0
        """The number of the last part that it took in."""
        self.has_copies = False


class Observer:
    """Checks the invariants of a sharded store during one run."""

    def __init__(self, report: Report, marks: Marks, recorder: Recorder) -> None:
        self._report = report
        self._marks = marks
        self._recorder = recorder
        self.groups: dict[GroupId, Group] = {}
        self.map: ShardMap | None = None
        """The latest that the directory has decided."""
        self.moves: dict[int, Move] = {}
        self.parts: dict[int, bytes] = {}
        """The first part that was sent of each move."""
        self.on_step: OnStep = lambda *_: None
        self._joined: dict[tuple[str, GroupId], None] = {}
        self._left: dict[tuple[str, GroupId], None] = {}
        self._disks: dict[tuple[GroupId, str], str] = {}
        self._refused: dict[bytes, None] = {}

    def group(self, number: GroupId) -> Group:
        """Returns the observed state of a group, creating it on first use."""
        found = self.groups.get(number)
        if found is None:
            found = self.groups[number] = Group(Safety(self._in_group(number)))
        return found

    # Callbacks for a node's log operations (watching.py).

    def back(self, node: str, groups: list[GroupId]) -> None:
        """A node starts, with these groups."""
        for name, group in list(self._joined):
            if name == node and group not in groups:
                self._report(
                    node, f"durability: {node} comes back without group {group}, of which it was a member"
                )

    def wiped(self, node: str) -> None:
        """A node has lost its disk, and with it its votes and entries."""
        self._joined = {key: None for key in self._joined if key[0] != node}
        self._left = {key: None for key in self._left if key[0] != node}
        for group in self.groups.values():
            group.safety.left(node)

    def runs_as(self, node: str, group: GroupId, member_id: str, disk: str) -> None:
        """A node runs its member of a group under this id."""
        if self._disks.setdefault((group, member_id), disk) != disk:
            self._report(node, f"durability: {member_id} is back in group {group} with another disk")
        if member_id != node:
            self._marks.reach("node replaced")

    def founded(self, node: str, group: GroupId) -> None:
        """A node becomes a member of a group."""
        if (node, group) in self._left:
            self._report(
                node, f"durability: {node} joins group {group} again, and has forgotten its votes there"
            )

    def opened(self, node: str, group: GroupId, recovered: Recovered) -> None:
        """Checks the state that a node recovered for a group."""
        self.group(group).safety.started(node, recovered)
        if recovered.snapshot.index:
            self._marks.reach("group's snapshot read back")

    def synced(
        self,
        node: str,
        group: GroupId,
        entries: list[Entry],
        state: HardState | None,
        installed: SnapshotMeta | None,
    ) -> None:
        """Records that a node's data for a group is durable."""
        if (node, group) not in self._left:
            self._joined[(node, group)] = None
            self.group(group).safety.synced(node, entries, state, installed)
            if installed is not None:
                self._marks.reach("group's snapshot installed")

    def left(self, node: str, group: GroupId) -> None:
        """A node gives up a group."""
        self._left[(node, group)] = None
        self._joined.pop((node, group), None)
        self.group(group).safety.left(node)
        self._marks.reach("group ended")
        for move in self.moves.values():
            if move.source_group == group:
                self._step("before end", move, node)
                self._step("after end", move, node)

    def written(self, node: str, group: GroupId, entries: list[Entry]) -> None:
        """Entries go into a member's log; of those that are new steps it is the leader."""
        seen = self.group(group)
        for entry in entries:
            if entry.index <= seen.written or entry.kind != EntryKind.COMMAND or not entry.data:
                continue
            seen.written = entry.index
            if group == DIRECTORY:
                for move in self._flips(_decode(entry.data)[-1]):
                    self._step("before flip", move, node)
            elif _is_step(entry.data):
                args = _decode(entry.data)
                if args[0] == Step.COPY:
                    self.parts.setdefault(args[1], entry.data)
                self._of_move("before", args, node)

    # Callbacks for applied entries.

    def applied(self, node: str, group: GroupId, store: KeyValueStore, entry: Entry, result: Result) -> None:
        """A member has applied an entry."""
        seen = self.group(group)
        is_step = group != DIRECTORY and _is_step(entry.data) and entry.kind == EntryKind.COMMAND
        if is_step or entry.index % _STATE_STRIDE == 0:
            seen.safety.state(node, entry.index, store.fingerprint())
        if entry.index <= seen.applied:
            return
        seen.applied = entry.index
        if isinstance(store, ShardStore):
            if store.ownership.owned != seen.owned:
                self._owns(node, group, store.ownership.owned)
            if is_step:
                self._stepped(node, group, _decode(entry.data), result)
            elif entry.data and entry.kind == EntryKind.COMMAND:
                self._served(entry.data, result)
        else:
            self._directed(node, store)

    def _owns(self, node: str, group: GroupId, owned: Intervals) -> None:
        self.group(group).owned = owned
        self._recorder.note("told", node, text=f"group {group} owns {_short(owned)}")
        for other, seen in self.groups.items():
            if other != group and intersection(seen.owned, owned):
                twice = _short(intersection(seen.owned, owned))
                self._report(node, f"one owner: groups {other} and {group} both own {twice}")

    def _stepped(self, node: str, group: GroupId, args: list[Any], result: Result) -> None:
        step, seen = Step(args[0]), self.group(group)
        self._recorder.note(
            "told", node, text=f"group {group}: {step.name.lower()} {args[1:3]} -> {result!r}"
        )
        move_state = result[0] if isinstance(result, list) else None
        if step is Step.REFUSE and move_state in (b"refused", b"took"):
            self._marks.reach("cancelled in time" if move_state == b"refused" else "cancelled too late")
        elif step is Step.TAKE and result == [b"taking", 0, None]:
            seen.part, seen.has_copies = 0, False
        elif step is Step.CHUNK:
            self._marks.reach("part sent in chunks")
        elif step in (Step.COPY, Step.FINISH):
            self._part(seen, args)
        self._of_move("after", args, node)

    def _part(self, seen: Group, args: list[Any]) -> None:
        number = args[2]
        if number <= seen.part:
            self._marks.reach("late part refused")
            return
        if seen.has_copies and number >> _TERM_SHIFT > seen.part >> _TERM_SHIFT:
            self._marks.reach("copying went on under a new leader")
        seen.part = number
        if args[0] == Step.COPY and args[3] is not None:
            seen.has_copies = True
        elif seen.has_copies and args[-1]:
            self._marks.reach("changes sent after the copies")

    def _served(self, data: bytes, result: Result) -> None:
        """A client's write."""
        if result == CLOSED:
            self._marks.reach("write waited for a move")
        elif isinstance(result, str) and result.startswith(ELSEWHERE):
            if result != f"{ELSEWHERE}0":
                self._marks.reach("old route refused")
                self._refused[data] = None
        elif data in self._refused and len(_decode(data)) > 2:  # with a value, which nobody else writes
            self._marks.reach("refused write done elsewhere")

    def _directed(self, node: str, store: KeyValueStore) -> None:
        encoded = store.value(MAP_KEY)
        if encoded is None or (self.map is not None and decode_map(encoded).version <= self.map.version):
            return
        flipped = self._flips(encoded)
        self.map = decode_map(encoded)
        self.moves |= {move.id: move for move in self.map.moves}
        under_way = ", ".join(f"{move.kind} {move.id}" for move in self.map.moves) or "nothing"
        self._recorder.note("told", node, text=f"map {self.map.version}: {under_way} under way")
        for move in flipped:
            self._marks.reach(_ENDINGS[move.kind])
            self._step("after flip", move, node)

    def _flips(self, encoded: Any) -> list[Move]:
        """Returns the moves that this map is the first to mark as done."""
        if self.map is None or not isinstance(encoded, bytes):
            return []
        new = decode_map(encoded)
        left = {move.id for move in new.moves}
        return [move for move in self.map.moves if move.id not in left and _is_done(new, move)]

    def _of_move(self, when: str, args: list[Any], node: str) -> None:
        move = None if args[0] == Step.FOUND else self.moves.get(args[1])
        if move is not None:
            self._step(f"{when} {Step(args[0]).name.lower()}", move, node)

    def _step(self, when: str, move: Move, node: str) -> None:
        self.on_step(when, move, node)

    def _in_group(self, number: GroupId) -> Report:
        return lambda member, what: self._report(member, f"{what} (group {number})")


def _is_done(new: ShardMap, move: Move) -> bool:
    if move.kind == "merge":
        return move.source not in new.shards
    target = new.shards.get(move.target)
    return target is not None and target.group == move.target_group


def _is_step(data: bytes) -> bool:
    """Whether a command is one of store/steps.py: its op follows the one-byte array header."""
    return len(data) > 1 and data[0] < 0xA0 and FIRST_STEP <= data[1] < 128


def _short(intervals: Intervals) -> str:
    shown = ", ".join(
        f"{_name(start)} to {'the end' if end is None else _name(end)}" for start, end in intervals[:4]
    )
    return (shown or "nothing") + (f" and {len(intervals) - 4} pieces more" if len(intervals) > 4 else "")


def _name(place: bytes) -> str:
    """A key as it is, or a slot's number."""
    return place.decode() if place.isalnum() else str(int.from_bytes(place))
