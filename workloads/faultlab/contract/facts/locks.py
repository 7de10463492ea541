"""The facts of the events of a LockComparison's guard. Tenures are named as in `faultlab.contract.locks`."""

from faultlab.contract.facts import Facts
from faultlab.contract.locks import (
    EVIDENCE,
    HOLDER_RETURNED,
    LEASE_EXPIRED,
    LOCK_RECOVERED,
    OVERLAP,
    OVERLAP_ENDED,
    STALE_WRITE,
)


class TwoHolders(Facts, frozen=True):
    """Two clients hold one lock at the same time, or no longer do.

    `Overlap`: a holder entered while another was inside with a valid lease. `OverlapEnded`: one of the two
    has left, or its lease has run out.
    """

    EVENTS = (OVERLAP, OVERLAP_ENDED)
    lock: str
    entered: str
    inside: str


class LateWrite(Facts, frozen=True):
    """A write arrived after a later holder had entered."""

    EVENTS = (STALE_WRITE,)
    lock: str
    writer: str
    latest: str
    """The tenure that entered last."""
    accepted: bool
    """Whether the register that checks fencing tokens took the write."""
    token: int | None = None
    """The writer's fencing token; None if the lock has none, or if not measured."""
    highest_token: int | None = None
    """The highest token that the guard had seen by then."""


class LeaseExpiry(Facts, frozen=True):
    """A holder's lease ran out before it left."""

    EVENTS = (LEASE_EXPIRED,)
    lock: str
    tenure: str
    ago_ms: int
    """How long before this event."""


class Recovery(Facts, frozen=True):
    """A lock or one of its clients is back.

    `LockRecovered`: clients had waited for `after_ms`, in which nobody got the lock. `HolderReturned`: a
    client holds the lock again, `after_ms` after it began a tenure that it never left.
    """

    EVENTS = (LOCK_RECOVERED, HOLDER_RETURNED)
    lock: str
    after_ms: int


class GuardEvidence(Facts, frozen=True):
    """What only the guard knows about an overlap or a late write. It follows that event."""

    EVENTS = (EVIDENCE,)
    overlap: TwoHolders | None = None
    late_write: LateWrite | None = None
    lease_left_ms: int | None = None
    """The remaining lease of the earlier holder; negative once the lease has run out, None if the guard does
    not know it."""
    before: str | None = None
    """The fenced register's value before a late write."""
    after: str | None = None
    highest_token: int | None = None
