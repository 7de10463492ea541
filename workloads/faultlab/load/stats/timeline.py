"""The data of the Faults tab: the load's operations and the operator's updates about the lab.

Everything is stored as it is sent, up to a size and an age. A change that has a type and an id is state, and
the last one of each counts. If the oldest changes were evicted, a reader begins with the state they led to.
"""

from collections import deque
from collections.abc import Iterable, Sequence
from typing import Final

import msgspec

from faultlab.contract.load import LoadChange
from faultlab.contract.load_timeline import LOAD_ID, ErrorCount, LabUpdate, TimelineUpdate
from faultlab.contract.web_ui import Change, Fault, Gone, Lab, Load, Mark, Run, Slice, System
from faultlab.contract.web_ui import Tick as TickChange
from faultlab.load.stats.ticks import Tick

MAX_BYTES: Final = 16 * 1024**2
MAX_AGE_MS: Final = 10 * 60 * 1000
MAX_READ_BYTES: Final = 512 * 1024
_Key = tuple[str, str]


class Timeline:
    """A bounded log of changes.

    `instance_id` distinguishes its ids from those of another load at the same address.
    """

    def __init__(self, instance_id: str, *, max_bytes: int = MAX_BYTES) -> None:
        self._instance_id = instance_id
        self._max_bytes = max_bytes
        self._kept: deque[tuple[Change, bytes]] = deque()
        self._bytes = 0
        self._evicted_state: dict[_Key, bytes] = {}
        """The state produced by the evicted changes."""
        self._current_state: dict[_Key, Change] = {}
        self._end = 0
        """How many changes there ever were."""
        self._load_changes_added = 0
        self._page = ""
        self._has_lab_events = False

    def add_lab_events(self, events: LabUpdate) -> None:
        """Adds the changes in an update from the operator, where a `Lab` replaces the lab's whole state.

        Also stores the update's `page`, if it has one.
        """
        self._has_lab_events = True
        self._page = events.page or self._page
        for change in events.changes:
            if isinstance(change, Lab):
                self._replace_lab_state(change)
            else:
                self._add(change)

    def add_tick(self, tick: Tick) -> None:
        """Adds the load's counts for one tick, in total and by member."""
        ok = fail = info = 0
        for member_ok, member_fail, member_info in tick.members.values():
            ok = ok + member_ok
            fail = fail + member_fail
            info = info + member_info
        loads = {LOAD_ID: Slice(ok, fail, info, tick.p50_ms, tick.p99_ms, tick.missed)}
        for member, counts in tick.members.items():
            loads[f"{LOAD_ID} {member}"] = Slice(*counts)
        self._add(TickChange(tick.end_ms, loads=loads))

    def add_load(self, load: Load, changes: Sequence[LoadChange], start_ms: int) -> None:
        """Adds the load's state and its new changes, and evicts what is `MAX_AGE_MS` older than that state.

        `start_ms` is the history's time zero on the wall clock.
        """
        self._add(load)
        for change in changes[self._load_changes_added :]:
            self._add(_to_mark(change, start_ms))
        self._load_changes_added = len(changes)
        while self._kept and self._kept[0][0].at_ms < load.at_ms - MAX_AGE_MS:
            self._evict(*self._kept.popleft())

    def read(self, after: str, now_ms: int, errors: Iterable[ErrorCount] = ()) -> TimelineUpdate:
        """Returns the changes after this id, or everything retained, marked `whole`, if the id is unknown or
        too old. Stops after about `MAX_READ_BYTES`, and then sets `more`.
        """
        first = self._end - len(self._kept)
        instance_id, _, number = after.rpartition("-")
        begin = (
            int(number)
            if instance_id == self._instance_id and number.isdecimal() and len(number) < 16
            else -1
        )
        whole = not first <= begin <= self._end
        encoded = list(self._evicted_state.values()) if whole else []
        begin = first if whole else begin
        size = 0
        for index in range(begin - first, len(self._kept)):
            encoded.append(self._kept[index][1])
            size += len(encoded[-1])
            begin += 1
            if size > MAX_READ_BYTES:
                break
        return TimelineUpdate(
            id=f"{self._instance_id}-{begin}",
            now_ms=now_ms,
            whole=whole,
            more=begin < self._end,
            page=self._page,
            told=self._has_lab_events,
            errors=tuple(errors),
            changes=tuple(map(msgspec.Raw, encoded)),
        )

    def _replace_lab_state(self, lab: Lab) -> None:
        """Adds the current state of each system, fault and run, and a `Gone` for each that has vanished."""
        resources: list[System | Fault | Run] = [*lab.systems, *lab.faults, *lab.runs]
        ids = {resource.id for resource in resources}
        for id_ in {id_ for _, id_ in self._current_state} - ids - {LOAD_ID}:
            self._add(Gone(lab.at_ms, id_))
        for resource in resources:
            self._add(msgspec.structs.replace(resource, at_ms=lab.at_ms))

    def _add(self, change: Change) -> None:
        """Appends a change unless it repeats the current state, and evicts old changes if full."""
        key = _state_key(change)
        if isinstance(change, Gone):
            for known in [known for known in self._current_state if known[1] == change.id]:
                del self._current_state[known]
        elif key is not None:
            before = self._current_state.get(key)
            if before is None and isinstance(change, Fault) and not self._hits_system(change):
                return
            if before is not None and msgspec.structs.replace(before, at_ms=change.at_ms) == change:
                return
            self._current_state[key] = change
        data = msgspec.json.encode(change)
        self._kept.append((change, data))
        self._end += 1
        self._bytes += len(data)
        while self._bytes > self._max_bytes and len(self._kept) > 1:
            self._evict(*self._kept.popleft())

    def _hits_system(self, fault: Fault) -> bool:
        """Returns whether a fault is aimed at the load's system, or else hit a member or its machine."""
        if fault.system is not None:
            return True  # The operator sends no others.
        pods = {*fault.members, *(pod for edge in fault.edges for pod in (edge.source, edge.target))}
        pods.update(pod for bundle in fault.bundles for pod in (*bundle.sources, *bundle.targets))
        systems = (state for state in self._current_state.values() if isinstance(state, System))
        members = (member for system in systems for member in system.members)
        return any(member.name in pods or member.node in fault.nodes for member in members)

    def _evict(self, change: Change, data: bytes) -> None:
        """Accounts for a change that leaves the log, and keeps the state that it described."""
        self._bytes -= len(data)
        key = _state_key(change)
        if isinstance(change, Gone):
            for known in [known for known in self._evicted_state if known[1] == change.id]:
                del self._evicted_state[known]
        elif key is not None:
            self._evicted_state[key] = data


def _state_key(change: Change) -> _Key | None:
    """Returns the type and id of the object, such as a fault, whose state the change replaces.

    Returns None for a `Tick`, `Mark`, `Lab` or `Gone`.
    """
    if isinstance(change, TickChange | Mark | Lab | Gone):
        return None
    return str(change.__struct_config__.tag), change.id


def _to_mark(change: LoadChange, start_ms: int) -> Mark:
    """Converts a change of the load into a mark on the timeline, at its Unix time."""
    event = f"Load{change.what[0].upper()}{change.what[1:]}"
    facts = None if change.new_rate is None else {"newRate": change.new_rate}
    return Mark(start_ms + change.time_ns // 1_000_000, event, change.message, of=LOAD_ID, facts=facts)
