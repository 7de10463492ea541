"""The isolation levels. Each is a rule about cycles, and an order that the cycles may use as well."""

from collections.abc import Mapping
from enum import IntEnum
from typing import Final, NamedTuple

from faultlab.checker.errors import UnknownModelError


class Rule(IntEnum):
    """Which cycles are forbidden. Each rule includes the ones before it."""

    WRITES = 0
    """Cycles of ww edges are forbidden."""
    FLOW = 1
    """Cycles of ww and wr edges are forbidden."""
    SNAPSHOT = 2
    """Cycles without two rw edges in a row are forbidden."""
    SERIAL = 3
    """All cycles are forbidden."""


class Order(IntEnum):
    """What orders transactions besides their dependencies. Each includes the ones before it."""

    NONE = 0
    SESSION = 1
    REAL_TIME = 2


class Level(NamedTuple):
    """One isolation level."""

    name: str
    rule: Rule
    order: Order
    question: str
    elle: tuple[str, ...] = ()
    """Elle's names for the level.

    Elle's repeatable read differs from serializable only where there are predicates.
    """

    def includes(self, other: Level) -> bool:
        """Whether every history that meets this level meets the other."""
        return self.rule >= other.rule and self.order >= other.order


_LEVELS: Final = (
    Level(
        "readUncommitted", Rule.WRITES, Order.NONE,
        "Did transactions write all keys in the same order?",
        ("read-uncommitted", "PL-1"),
    ),
    Level(
        "adyaReadCommitted", Rule.FLOW, Order.NONE,
        "Did transactions read only what others had committed?",
        ("read-committed", "PL-2"),
    ),
    Level(
        "snapshotIsolation", Rule.SNAPSHOT, Order.NONE,
        "Did each transaction read one snapshot, and overwrite nothing that it had not seen?",
        ("snapshot-isolation", "PL-SI"),
    ),
    Level(
        "serializable", Rule.SERIAL, Order.NONE,
        "Could the transactions have run one at a time?",
        ("PL-3", "conflict-serializable", "repeatable-read", "PL-2.99"),
    ),
    Level(
        "strongSessionReadUncommitted", Rule.WRITES, Order.SESSION,
        "Did transactions write all keys in the same order, each client's in its own?",
        ("strong-session-read-uncommitted", "strong-session-PL-1"),
    ),
    Level(
        "strong-session-read-committed", Rule.FLOW, Order.SESSION,
        "Did transactions read only what others had committed, and commit in each client's order?",
        ("strong-session-PL-2",),
    ),
    Level(
        "strongSessionSnapshotIsolation", Rule.SNAPSHOT, Order.SESSION,
        "Did snapshot isolation hold, with each client's earlier transactions in its snapshots?",
        ("strong-session-snapshot-isolation",),
    ),
    Level(
        "strongSessionSerializable", Rule.SERIAL, Order.SESSION,
        "Could the transactions have run one at a time, each client's in its own order?",
        ("strong-session-serializable",),
    ),
    Level(
        "strongReadUncommitted", Rule.WRITES, Order.REAL_TIME,
        "Did transactions write all keys in the same order, after those that had finished?",
        ("strong-read-uncommitted", "strong-PL-1"),
    ),
    Level(
        "strong-read-committed", Rule.FLOW, Order.REAL_TIME,
        "Did transactions read only what others had committed, and commit after those that had finished?",
        ("strong-PL-2",),
    ),
    Level(
        "strongSnapshotIsolation", Rule.SNAPSHOT, Order.REAL_TIME,
        "Did snapshot isolation hold, with all finished transactions in each snapshot?",
        ("strong-snapshot-isolation",),
    ),
    Level(
        "strictSerializable", Rule.SERIAL, Order.REAL_TIME,
        "Could the transactions have run one at a time, each between its start and its end?",
        ("strict-serializable", "strong-serializable", "strict-1SR", "PL-SS"),
    ),
)  # fmt: skip
LEVELS: Final[Mapping[str, Level]] = {level.name: level for level in _LEVELS}
"""The levels by name. Each comes after all the levels that it includes."""


def _index_by_spelling() -> dict[str, Level]:
    """Returns the levels by their own names and by Elle's names for them."""
    levels: dict[str, Level] = {}
    for level in _LEVELS:
        for name in (level.name, *level.elle):
            levels[name] = level
    return levels


SPELLINGS: Final[Mapping[str, Level]] = _index_by_spelling()
"""The levels by their own names and by Elle's."""


def get_level(name: str) -> Level:
    """Looks a level up by its own name or Elle's. Raises UnknownModelError."""
    if name not in SPELLINGS:
        raise UnknownModelError(f"there is no isolation level {name!r}; there are {', '.join(LEVELS)}")
    return SPELLINGS[name]


def find_weakest_level(rule: Rule, order: Order) -> Level:
    """Returns the weakest level that has at least this rule and this order."""
    return next(level for level in _LEVELS if level.rule >= rule and level.order >= order)
