"""`system = "ring"`: consistent hashing as textbooks have it, with one point on the ring for each node.

`nodes` has the nodes' positions, and `joins_at` that of one more node. Clients write `keys` keys before it
joins. Nothing fails and nothing is random, so this needs neither the simulator's network nor its clock.
"""

import hashlib
from collections.abc import Iterable, Mapping
from typing import Annotated, Any, Final, Literal

import msgspec
from msgspec import Meta

from faultlab.systems.sharding.placement.ring import Ring, hash_to_position
from faultlab.text import format_count, join_names
from faultlab_course.facts.stores import compute_movement_facts
from faultlab_course.mechanism import Cell, NodeRing, RingKey, RingNode, Table, make_row
from faultlab_course.run import Member, Message, Run, Step

from .. import experiment

POSITIONS: Final = 100
_CLIENTS: Final = "clients"
_Position = Annotated[int, Meta(ge=0, lt=POSITIONS)]


class _Experiment(experiment.Table, frozen=True, kw_only=True):
    system: Literal["ring"]
    nodes: Annotated[tuple[_Position, ...], Meta(min_length=2, max_length=7)]
    joins_at: _Position
    keys: Annotated[int, Meta(ge=1, le=24)]


class _RingStore:
    """Nodes on a ring, the keys that each stores, and the steps so far."""

    def __init__(self) -> None:
        self.points: dict[str, int] = {}
        self.holders: dict[str, str] = {}
        """The node that stores each key."""
        self.moved: list[str] = []
        self.steps: list[Step] = []

    def add_node(self, position: int) -> str:
        """Puts a new node on the ring, and returns its name. Raises ExperimentError if the place is taken."""
        if position in self.points.values():
            raise experiment.ExperimentError(f"two nodes are at position {position}")
        name = f"node-{len(self.points)}"
        self.points[name] = position
        return name

    def list_owners(self) -> list[str]:
        """Returns the owner of each position: the first node at or after it."""
        names = sorted(self.points, key=self.points.__getitem__)
        ring = Ring([self.points[name] for name in names], [*names, names[0]])
        return [ring.find_owner(position) for position in range(POSITIONS)]

    def find_owner(self, key: str) -> str:
        """Returns the node that should store a key."""
        return self.list_owners()[_hash(key)]

    def describe_range(self, name: str) -> str:
        """Returns the positions that a node owns, such as `13 to 45`."""
        end = self.points[name]
        previous = max(self.points.values(), key=lambda position: (position - end) % POSITIONS)
        return f"{(previous + 1) % POSITIONS} to {end}"

    def add_step(self, text: str, arrows: Iterable[Message] = ()) -> None:
        """Adds a step that shows the ring and the nodes as they are now."""
        members = [Member(name=_CLIENTS, role="client")]
        rows = []
        for name, position in self.points.items():
            stored = sorted(_hash(key) for key, holder in self.holders.items() if holder == name)
            caption = format_count(len(stored), "key")
            members.append(Member(name=name, role=f"at {position}", caption=caption))
            rows.append(make_row(name, self.describe_range(name), Cell(text=_format_hashes(stored))))
        ring = NodeRing(
            title="The ring",
            note="Each dot is a key, at its hash. It belongs to the next node clockwise.",
            size=POSITIONS,
            nodes=tuple(RingNode(name=name, position=position) for name, position in self.points.items()),
            keys=tuple(
                RingKey(position=_hash(key), holder=holder, moved=key in self.moved)
                for key, holder in self.holders.items()
            ),
        )
        table = Table(title="Nodes", columns=("node", "owns", "hashes of its keys"), rows=tuple(rows))
        state = (ring, table)
        self.steps.append(
            Step(at_ms=0, text=text, members=tuple(members), messages=tuple(arrows), state=state)
        )


def run(table: Mapping[str, Any], seed: int) -> Run:
    """Writes the keys, lets a node join, and moves the keys that it now owns. Raises ExperimentError."""
    del seed
    plan = experiment.decode(table, _Experiment)
    store = _RingStore()
    for position in plan.nodes:
        store.add_node(position)
    store.add_step(f"The ring has the positions 0 to {POSITIONS - 1}, and {len(plan.nodes)} nodes on it.")

    keys = [f"key{number}" for number in range(1, plan.keys + 1)]
    owner = store.holders[keys[0]] = store.find_owner(keys[0])
    store.add_step(
        f"A client writes {keys[0]}, whose hash is {_hash(keys[0])}. The next node clockwise is {owner}.",
        [Message(source=_CLIENTS, target=owner, label=keys[0])],
    )
    store.holders = {key: store.find_owner(key) for key in keys}
    writes = [Message(source=_CLIENTS, target=name) for name in sorted(set(store.holders.values()))]
    store.add_step(f"Clients write more keys, until there are {len(keys)}.", writes)

    before = store.list_owners()
    joiner = store.add_node(plan.joins_at)
    successor = before[plan.joins_at]
    store.add_step(
        f"{joiner} joins the ring at {plan.joins_at}. It takes the positions"
        f" {store.describe_range(joiner)} from {successor}, which still has their keys."
    )
    store.moved = [key for key in keys if store.find_owner(key) != store.holders[key]]
    store.holders |= dict.fromkeys(store.moved, joiner)
    count = format_count(len(store.moved), "key")
    store.add_step(
        f"{successor} hands {count} over to {joiner}. No other key moves.",
        [Message(source=successor, target=joiner, label=count)],
    )

    old_count, new_count = len(plan.nodes), len(store.points)
    by_modulo = sum(_hash(key) % old_count != _hash(key) % new_count for key in keys)
    untouched = [name for name in store.points if name not in (joiner, successor)]
    store.add_step(
        f"Nothing has changed at {join_names(untouched)}. Going from hash % {old_count} to"
        f" hash % {new_count} would have moved {by_modulo} of the {len(keys)} keys."
    )
    facts = compute_movement_facts([_hash(key) for key in keys], before, store.list_owners())
    digest = hashlib.blake2b(msgspec.json.encode(store.steps), digest_size=8).hexdigest()
    return Run(origin="simulated", settings={}, facts=facts, steps=tuple(store.steps), hash=digest)


def _hash(key: str) -> int:
    """Returns a key's position on the ring."""
    return hash_to_position(key.encode()) % POSITIONS


def _format_hashes(hashes: Iterable[int]) -> str:
    """Returns the hashes with commas between them, or `none`."""
    return ", ".join(map(str, hashes)) or "none"
