"""Folds the lab's changes into its current state and recent history. Pure."""

from collections import deque
from typing import Any, Final, Literal

import msgspec

from faultlab.contract.web_ui import (
    Change,
    Fault,
    Gone,
    Lab,
    Load,
    Mark,
    Member,
    Run,
    Slice,
    System,
    Tick,
)
from faultlab_cli.watching.marks import parse_namespace

MAX_HISTORY_LENGTH: Final = 2400
"""How many changes of one member, and ticks of one load, are kept. That is ten minutes of ticks."""

type Condition = Literal["leads", "claims", "away", "unsure", "serves"]
"""A member's condition.

`claims`: it believes that it leads, but the others disagree. `away`: it is unreachable. `unsure`: it is not
ready.
"""


class LabState:
    """The lab's current objects and their recent history. Call `apply` with each change, in order."""

    def __init__(self, namespace: str | None = None) -> None:
        """Keeps only what belongs to `namespace`, if one is given."""
        self._namespace = namespace
        self.world = ""
        self.at_ms = 0
        """The time of the latest change, on the operator's clock."""
        self.systems: dict[str, System] = {}
        self.loads: dict[str, Load] = {}
        self.faults: dict[str, Fault] = {}
        self.runs: dict[str, Run] = {}
        self.lanes: dict[tuple[str, str], deque[tuple[int, Condition]]] = {}
        """The history of each member by system and name, as pairs of a start time and a condition."""
        self.ticks: dict[str, deque[tuple[int, Slice]]] = {}
        """Ticks by load, each with its end time."""

    def apply(self, change: Change) -> None:
        """Updates the state with one change from the operator's stream.

        A Lab replaces all objects, a Gone removes one, a Tick extends the loads' history, and marks are
        ignored.
        """
        self.at_ms = max(self.at_ms, change.at_ms)
        match change:
            case Lab():
                self.world = change.world
                self.systems = {}
                self.loads = {}
                self.faults = {}
                self.runs = {}
                states: tuple[System | Load | Fault | Run, ...] = (
                    *change.systems,
                    *change.loads,
                    *change.faults,
                    *change.runs,
                )
                for state in states:
                    self._put(state, change.at_ms)
                self._drop_deleted()
            case Gone():
                for objects in (self.systems, self.loads, self.faults, self.runs):
                    objects.pop(change.id, None)
                self._drop_deleted()
            case Tick():
                for load, counts in change.loads.items():
                    self.ticks.setdefault(load, deque(maxlen=MAX_HISTORY_LENGTH)).append(
                        (change.at_ms, counts)
                    )
            case System() | Load() | Fault() | Run():
                self._put(change, change.at_ms)
            case Mark() | _:
                pass

    def _put(self, state: System | Load | Fault | Run, at_ms: int) -> None:
        """Stores an object of the selected namespace, and extends the lanes of a system's members."""
        if self._namespace is not None and not _belongs(state, self._namespace):
            return
        match state:
            case System():
                self.systems[state.id] = state
                for member in state.members:
                    lane = self.lanes.setdefault((state.id, member.name), deque(maxlen=MAX_HISTORY_LENGTH))
                    condition = classify_member(member, state.leader)
                    if not lane or lane[-1][1] != condition:
                        lane.append((at_ms, condition))
            case Load():
                self.loads[state.id] = state
            case Fault():
                self.faults[state.id] = state
            case Run():
                self.runs[state.id] = state

    def _drop_deleted(self) -> None:
        """Drops the members' lanes and the loads' ticks of objects that no longer exist."""
        self.lanes = {key: lane for key, lane in self.lanes.items() if key[0] in self.systems}
        self.ticks = {load: ticks for load, ticks in self.ticks.items() if load in self.loads}


def filter_by_namespace(document: Any, namespace: str) -> Any:
    """Returns a `Lab`, as plain JSON data, with only the objects that belong to the namespace."""
    lab = msgspec.convert(document, Lab)
    kept: dict[str, tuple[Any, ...]] = {}
    for name in ("systems", "loads", "faults", "runs", "spreads", "holds"):
        kept[name] = tuple(state for state in getattr(lab, name) if _belongs(state, namespace))
    return msgspec.json.decode(msgspec.json.encode(msgspec.structs.replace(lab, **kept)))


def _belongs(state: System | Load | Fault | Run, namespace: str) -> bool:
    """Returns whether an object belongs to the namespace. A fault also belongs to that of its system."""
    if isinstance(state, Run):
        return state.namespace == namespace
    target = state.system if isinstance(state, Fault) else None
    return namespace in (parse_namespace(state.id), parse_namespace(target or state.id))


def classify_member(member: Member, leader: str | None) -> Condition:
    """Returns whether a member `leads`, `serves`, is unreachable (`away`) or is not ready (`unsure`).

    `leader` is the leader on which the system's members agree. Any other member that believes that it leads
    gets `claims`.
    """
    if not member.reachable:
        return "away"
    if member.leader == member.name:
        return "leads" if leader in (None, member.name) else "claims"
    return "serves" if member.ready else "unsure"
