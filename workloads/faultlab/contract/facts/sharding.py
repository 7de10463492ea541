"""The facts of a ShardedStore's events; `faultlab.contract.sharding` lists the events."""

from typing import ClassVar, Final

import msgspec

from faultlab.contract.facts import Facts

_MOVES: Final = ("MoveBegun", "MoveDone", "MoveCancelled")
_HOT_SPOTS: Final = ("HotSpotFound", "HotSpotGone")
_MITIGATIONS: Final = ("CureApplied", "CureEnded", "CureRefused")

MAX_INTERVAL_S: Final = 1.0
"""A node that takes longer to report its load was stopped or cut off, so its rates then are unknown."""


class GroupLed(Facts, frozen=True):
    """The node leads a shard's Raft group from now on."""

    EVENTS = ("ShardLed",)
    group: int


class Handover(Facts, frozen=True):
    """Ranges that a group has gained or given up."""

    EVENTS = ("Took", "Gave")
    move: int
    group: int
    shard: int
    places: tuple[tuple[str, str | None], ...]
    """The start and end of each range, in hex; an end of None is unbounded."""


class LoadInterval(msgspec.Struct, frozen=True, array_like=True):
    """One node's load between two of its reports, about half a second, in operations a second."""

    node: str
    seconds: float
    served: float
    refused: float
    shards: dict[str, float]
    """What it served of each shard; a shard without load is left out."""
    age_s: float = 0.0
    """How long before the event the interval ended."""
    keys: dict[str, float] | None = None
    """What it served of the busiest keys; None if not measured."""


class LoadSample(Facts, frozen=True):
    """The load in operations a second, reported once a second.

    The rates are those on which the mitigator decides: means over the last three seconds. Only `intervals`
    says what happened when.
    """

    EVENTS = ("LoadSeen",)
    nodes: dict[str, float]
    shards: dict[str, float]
    led: dict[str, str]
    """The node that leads each shard."""
    refused: dict[str, float] = msgspec.field(default_factory=dict)
    """What each node refused for lack of capacity; a node that refused nothing is left out."""
    capacities: dict[str, float] = msgspec.field(default_factory=dict)
    """An unlimited node is left out."""
    hot_keys: dict[str, float] = msgspec.field(default_factory=dict)
    """The share of all operations, 0 to 1, of each key that gets at least a tenth of them."""
    mitigator: str | None = None
    """The mitigator's mode; None if not measured."""
    intervals: tuple[LoadInterval, ...] | None = None
    """What the nodes have reported since the previous sample; None if not measured."""


class Notice(Facts, frozen=True, kw_only=True):
    """What the events of moves, hot spots and mitigations have in common; a story and a heat map need no
    more.
    """

    EVENTS: ClassVar[tuple[str, ...]] = (*_MOVES, *_HOT_SPOTS, *_MITIGATIONS)
    description: str = ""
    """What happened and why, for display, without the node that reports it."""
    shard: int | None = None
    """The shard that it concerns, if it concerns one as a whole."""
    node: str | None = None
    """The node that is or was too hot."""


class MoveNotice(Notice, frozen=True):
    """The move whose number is the event's `index` begins or ends."""

    EVENTS = _MOVES
    kind: str
    """`move`, `split` or `merge`."""


class HotSpotNotice(Notice, frozen=True):
    """A node, a range or a key carries too much of the load, or no longer does."""

    EVENTS = _HOT_SPOTS
    where: str
    """The hot spot, for display: `demo-1`, `shard 3`, `key user:7`."""


class MitigationNotice(Notice, frozen=True):
    """What the mitigator does about a hot spot, or would do."""

    EVENTS = _MITIGATIONS
    cure: str | None = None
    """The mitigation; None if no allowed mitigation applies."""


class Replacement(Facts, frozen=True):
    """A node was admitted with a new disk."""

    EVENTS = ("NodeReplaced",)
    node: str
