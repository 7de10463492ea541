"""The result of an isolation check, as data. `descriptions` turns it into sentences."""

from typing import Any, Literal

import msgspec

from faultlab.checker.consistency.result import ConsistencyResult
from faultlab.checker.result import Verdict
from faultlab.history.operations import Operation

Kind = Literal["ww", "wr", "rw", "session", "realtime"]
Reason = Literal["next", "unread", "unbroken", "assumed", "saw", "missed", "session", "realtime"]
"""How an edge is known.

| reason | kind | |
|---|---|---|
| next | ww | a read lists `after`'s element next after `before`'s |
| unread | ww | a read lists `before`'s element, and none lists `after`'s |
| unbroken | ww | `before` read the version that it replaced, so `after`'s write cannot lie in between |
| assumed | ww, rw | one of two possible orders of two writes; the other leads to a cycle as well |
| saw | wr | `after` read what `before` wrote |
| missed | rw | `before` read a version older than `after`'s |
"""


class Edge(msgspec.Struct, frozen=True, rename="camel"):
    """One transaction must precede another. Both are identified by their operation's `index`."""

    before: int
    after: int
    kind: Kind
    reason: Reason
    key: str | None = None
    before_value: Any = None
    """What `before` wrote to the key, or for rw what it read."""
    after_value: Any = None
    """What `after` wrote to the key, or for wr what it read."""


class Anomaly(msgspec.Struct, frozen=True, rename="camel"):
    """One proof that a history does not meet a level."""

    name: str
    """Adya's name, with Elle's suffix if the cycle needs session order or real time: `G-single-realtime`.
    Elle's name where Adya has none."""
    plain: str
    """The everyday name, such as `write skew`, where it fits this very cycle. Otherwise a description."""
    level: str
    """The weakest level that forbids it."""
    transactions: tuple[Operation, ...]
    """The transactions involved: first those of the cycle, in its order.

    Without a cycle, the reader is first.
    """
    cycle: tuple[Edge, ...] = ()
    key: str | None = None
    """Set if the anomaly is about one key."""
    values: tuple[Any, ...] = ()
    """Without a cycle: the offending value or element; for `incompatible-order` and `internal`, two."""
    other_cases: tuple[tuple[Edge, ...], ...] = ()
    """If the cycle has assumed edges: some of the cycles that the other orders of those writes lead to."""
    ambiguous: bool = False
    """Whether values were not unique, and this is what follows from one way to match reads with writes. Every
    other way leads to an anomaly as well."""

    @property
    def title(self) -> str:
        """Both names, as in `G2-item (write skew)`, or only the plain name if the two are alike."""
        return self.plain if self.name.replace("-", " ") == self.plain else f"{self.name} ({self.plain})"


class IsolationResult(msgspec.Struct, frozen=True, rename="camel"):
    """The verdict on one isolation level, and the verdicts on other levels that were decided with it."""

    result: Verdict
    consistency: str
    """The level's own name, however it was spelled."""
    model: str
    """`list-append` if anything was appended, otherwise `rw-register`."""
    operations: int
    """Transactions of the history, failed ones included."""
    elapsed_ms: float
    message: str
    levels: dict[str, Verdict]
    """The verdicts on this level and those that it includes, or on all levels if all were checked."""
    anomalies: tuple[Anomaly, ...] = ()
    """The shortest example found of each kind that one of `levels` forbids, those of weaker levels first."""
    doubts: dict[str, str] = {}
    """The reason for each verdict in `levels` that is unknown."""
    violation: ConsistencyResult | None = None
    """The proof against the weakest of `readCommitted`, `readAtomic` and `causal` that is broken.

    It is set only for `all`, and only if no weaker level is broken too.
    """
