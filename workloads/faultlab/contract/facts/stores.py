"""The facts of the events of the replicated stores: leaderless, multi-leader and single-leader."""

from typing import NamedTuple

from faultlab.contract.facts import Facts


class Repairs(Facts, frozen=True):
    """What a leaderless node has repaired since its last report."""

    EVENTS = ("Repairs",)
    counts: dict[str, int]
    """`hints` delivered; `keys` that anti-entropy updated, and their `differingBytes`; the `recordBytes` and
    `hashBytes` that it received. Those that are 0 are absent."""


class ConflictingWrite(NamedTuple):
    """A write that arrived at a site without having seen that site's writes to its key."""

    key: str
    type: str
    timestamp: int
    """The write's unique timestamp, which its client got as the version."""
    site: str
    base: int
    """The timestamp of the value that its site showed before."""


class Conflicts(Facts, frozen=True):
    """The conflicting writes that arrived at a site."""

    EVENTS = ("Conflicts",)
    writes: tuple[ConflictingWrite, ...]


class Fencing(Facts, frozen=True):
    """The winner of an election asks to have members ended, or hears that they have been."""

    EVENTS = ("FencingRequested", "Fenced")
    members: tuple[str, ...]


class DataReplaced(Facts, frozen=True):
    """A replica cannot follow with its own log, and copies another member's data."""

    EVENTS = ("DataReplaced",)
    source: str
