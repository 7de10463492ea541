"""The `[simulated]` table of a lesson on a key-value store: the store, and a script for its clients.

Each action runs to its end before the next begins, and a slow link adds a fixed delay. So the outcome follows
from the script, and a seed changes only the timing. Members are named by their number, from 0.
"""

from typing import Annotated, Any, Literal

import msgspec

Number = Annotated[int, msgspec.Meta(ge=0, le=8)]
Milliseconds = Annotated[int, msgspec.Meta(ge=0, le=20_000)]


class Action(msgspec.Struct, frozen=True, kw_only=True, tag_field="do", forbid_unknown_fields=True):
    """One line of a script."""

    only: str = ""
    """Skips the action unless the experiment's `variant` is this."""
    show: Literal["nothing", "result", "messages"] = "result"
    """`result` makes one step. `messages` adds a step for each exchange between members."""


class Request(Action, frozen=True, kw_only=True):
    """A client sends a command to a member, and waits for the reply."""

    client: str
    at: Number
    key: str


class Read(Request, frozen=True, kw_only=True, tag="read"):
    """Reads a key."""


class Write(Request, frozen=True, kw_only=True, tag="write"):
    """Sets a key. In a store with siblings, it replaces the values that this client read last."""

    value: str


class Increment(Request, frozen=True, kw_only=True, tag="increment"):
    """Adds 1 to a counter."""


class Query(Request, frozen=True, kw_only=True, tag="query"):
    """Counts the keys of a sharded store that begin with `key`."""


class Traffic(Action, frozen=True, kw_only=True, tag="traffic"):
    """Many clients send requests at a steady rate, to the running members in turn."""

    requests: Annotated[int, msgspec.Meta(ge=1, le=2000)]
    ms: Milliseconds
    prefix: str
    """Each key is this prefix and a number of three digits."""
    keys: Annotated[int, msgspec.Meta(ge=0, le=1000)] = 0
    """How many keys are used in turn. With 0, each request takes a new key with the next higher number."""
    reads: bool = False
    hot_key: str = ""
    """Three requests in four go to this key."""
    at: tuple[Number, ...] = ()
    """The members that are asked; all if empty."""


class Wait(Action, frozen=True, kw_only=True, tag="wait"):
    """Time passes."""

    ms: Milliseconds


class Delay(Action, frozen=True, kw_only=True, tag="delay"):
    """Messages between these members, or between all, take longer from now on."""

    ms: Milliseconds
    between: tuple[Number, ...] = ()


class Cut(Action, frozen=True, kw_only=True, tag="cut"):
    """Cuts `members` off from `others`, or from all the rest."""

    members: tuple[Number, ...]
    others: tuple[Number, ...] = ()


class Heal(Action, frozen=True, kw_only=True, tag="heal"):
    """Ends all cuts."""


class SetClock(Action, frozen=True, kw_only=True, tag="clock"):
    """Sets a member's wall clock ahead of the true time; 0 corrects it."""

    at: Number
    ahead_ms: Annotated[int, msgspec.Meta(ge=0, le=86_400_000)]


class Stop(Action, frozen=True, kw_only=True, tag="stop"):
    """Kills or pauses a member."""

    at: Number
    how: Literal["kill", "pause"] = "kill"


class Start(Action, frozen=True, kw_only=True, tag="start"):
    """Restarts or resumes a member."""

    at: Number


class Resize(Action, frozen=True, kw_only=True, tag="resize"):
    """Adds a node to a sharded store, or drains its last one."""

    by: Literal[1, -1]


Line = (
    Read | Write | Increment | Query | Traffic | Wait | Delay | Cut | Heal | SetClock | Stop | Start | Resize
)


class Experiment(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """A store and its script."""

    system: Literal["store"]
    store: Literal["leaderless", "multileader", "raft", "shards"]
    members: Annotated[int, msgspec.Meta(ge=2, le=8)] = 3
    settings: dict[str, Any] = {}
    """The store's own settings, as `stores.py` decodes them."""
    script: Annotated[tuple[Line, ...], msgspec.Meta(max_length=60)]
    variant: str = ""
    """Selects among the actions that have `only`."""
    watch: tuple[str, ...] = ()
    """The keys whose values are shown at each member."""
    history: bool = False
    """Shows each client's operations on a time line, instead of the store's own state."""
    clocks: Literal["none", "lamport", "vector", "entries"] = "none"
    """Shows each member's logical clock instead of its values, or the number of entries in its vector."""
