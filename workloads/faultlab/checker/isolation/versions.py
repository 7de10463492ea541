"""What is known of the order of each key's versions, in a form that lists and registers share."""

from collections.abc import Iterable
from dataclasses import dataclass, field
from typing import NamedTuple

from faultlab.checker.isolation.transactions import Finding, Key


class Run(NamedTuple):
    """Versions of one key that follow each other with none in between."""

    first: int
    last: int
    """The writer of the last version, as `first` is of the first; -1 for the initial state."""
    readers: list[int]
    """The transactions that read the last version."""


class Pairs(NamedTuple):
    """Edges from each of `befores` to the entry of `afters` at the same index. Self-loops are ignored."""

    befores: list[int]
    afters: list[int]


@dataclass(slots=True)
class Versions:
    """The dependencies on one key."""

    key: Key
    wr: Pairs
    rw: Pairs
    ww: Pairs
    """The edges between neighbouring elements of a list."""
    start: Run
    """The versions from the initial state on, as far as their order is known."""
    loose: list[Run]
    """The other versions. They come after `start`, in an order that no read shows."""
    updater: int = -1
    """The transaction of `loose` that read all of `start` before it appended, and so has to be first.

    It is -1 if there is none, or the key is no list.
    """


@dataclass(slots=True)
class Resolved:
    """A history whose reads have been matched with writes."""

    committed: list[bool]
    """Whether each transaction was acknowledged, or somebody read one of its writes."""
    versions: list[Versions] = field(default_factory=list)
    findings: dict[str, Finding] = field(default_factory=dict)
    """The first finding of each name."""

    def note(self, name: str, key: Key, transactions: tuple[int, ...], *values: object) -> None:
        """Keeps a finding if it is the first of its name."""
        if name not in self.findings:
            self.findings[name] = Finding(name, key, transactions, values)

    def note_lost_update(self, key: Key, updates: Iterable[tuple[int, object]]) -> None:
        """Records a `lost-update` finding if two committed transactions read the same version and then wrote.
        `updates` has each such writer's number and the version that it read.
        """
        first: dict[object, int] = {}
        for number, version in updates:
            if first.setdefault(version, number) != number:
                self.note("lost-update", key, (first[version], number))
