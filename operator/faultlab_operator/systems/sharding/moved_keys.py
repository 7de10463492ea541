"""The share of keys that moved when nodes joined or left, and what `hash % n` would have moved. Pure."""

from collections.abc import Iterable, Sequence
from typing import NamedTuple

from faultlab.contract.facts import facts_of
from faultlab.contract.facts.sharding import GroupLed, Handover
from faultlab.contract.run import RunEvent
from faultlab.contract.summary import Damage, Figure
from faultlab.text import format_count
from faultlab_operator.common.formatting import format_percent
from faultlab_operator.systems.checks import Measurement
from faultlab_operator.systems.contract import SystemRun


class KeyMovement(NamedTuple):
    """What a change in the number of nodes did to the keys that clients wrote."""

    nodes_before: int
    nodes_after: int
    keys: int
    moved: float
    """The share of those keys that is on another node than before."""
    modulo: float
    """The share that would have moved if each key were on the node `hash % n`."""

    def describe(self) -> str:
        """Returns a sentence on the share of keys that moved, and the share that `hash % n` would move."""
        return (
            f"Going from {self.nodes_before} to {format_count(self.nodes_after, 'node')} "
            f"moved {format_percent(self.moved)} of the {format_count(self.keys, 'key')}; "
            f"hash % n would have moved {format_percent(self.modulo)}."
        )

    def to_figures(self) -> tuple[Figure, ...]:
        """Returns two figures: the share of keys that moved, and the share that `hash % n` would move."""
        return (
            Figure("keysMoved", "Keys moved", self.moved, "share"),
            Figure("keysMovedByModulo", "Keys that hash % n would move", self.modulo, "share"),
        )


def compute_key_movement(run: SystemRun) -> KeyMovement | None:
    """Returns how many keys moved when the number of nodes changed.

    Returns None unless keys are placed by their hash, each on one node, and the number of nodes has changed.
    With several copies a key moves and stays at the same time, for which `hash % n` has no counterpart.
    """
    partitioning = run.settings.get("partitioning") or {}
    if partitioning.get("type") == "range" or run.settings.get("replicas") != 1:
        return None
    before, after = _map_slots_to_nodes(run.events, moves=False), _map_slots_to_nodes(run.events, moves=True)
    count_before, count_after = len(set(before)), len(set(after))
    keys = {op.key for op in run.operations if op.key and op.f != "read" and op.outcome == "ok"}
    if not keys or None in before or None in after or count_before == count_after:
        return None
    # Imported late: its table of slots takes 1 MB, and the operator's own process judges nothing.
    from faultlab.systems.sharding.placement.space import TokenSpace

    space = TokenSpace("slots", partitioning.get("hashFunction") or "crc16")
    slots = [space.slot(key.encode()) for key in keys]
    return KeyMovement(
        count_before,
        count_after,
        len(keys),
        moved=_compute_true_share(before[slot] != after[slot] for slot in slots),
        modulo=_compute_true_share(slot % count_before != slot % count_after for slot in slots),
    )


def measure_keys_moved(run: SystemRun) -> Measurement:
    """Measures the share of keys that moved to another node, for the check `keysMoved`.

    The value is None unless keys are hashed, have one replica, and a node joined or left under load.
    """
    key_movement = compute_key_movement(run)
    if key_movement is None:
        return Measurement(
            None,
            "it needs `replicas: 1`, keys placed by their hash, and a node that joined or left under load",
        )
    clause = f"{format_percent(key_movement.moved)} of the keys moved to another node"
    return Measurement(key_movement.moved, clause, Damage(key_movement.moved, "share", clause))


def _map_slots_to_nodes(events: Sequence[RunEvent], *, moves: bool) -> list[str | None]:
    """Returns the node of each slot, at first or after all moves. A group of one never changes its node."""
    from faultlab.systems.sharding.placement.space import SLOTS

    groups: list[int | None] = [None] * SLOTS
    nodes: dict[int | None, str | None] = {}
    handovers: list[Handover] = []
    for event in events:
        if led := facts_of(event, GroupLed):
            nodes[led.group] = event.subject
        elif event.type == "Took" and (took := facts_of(event, Handover)) and (moves or not took.move):
            handovers.append(took)
    # A node that restarts may report an old handover again.
    for took in sorted(handovers, key=lambda handover: handover.move):
        for start, end in took.places:
            first, last = int(start or "0", 16), SLOTS if end is None else int(end, 16)
            groups[first:last] = [took.group] * (last - first)
    return [nodes.get(group) for group in groups]


def _compute_true_share(flags: Iterable[bool]) -> float:
    """Returns the fraction of the flags that are True. There must be at least one flag."""
    values = list(flags)
    return sum(values) / len(values)
