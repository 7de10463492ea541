"""Evidence that a run violated an invariant, for the lab's page and for reports.

Names and times are as in `contract/web_ui`.
"""

import msgspec

from faultlab.contract.web_ui import Mark


class _Document(msgspec.Struct, frozen=True, rename="camel", omit_defaults=True):
    """The base class of these documents."""


class OffendingOperation(_Document, frozen=True):
    """An operation that is part of a proof. It took effect at some time from `fromMs` to `toMs`."""

    id: int
    """The number of its first line in the history."""
    did: str
    """A description of the operation: `wrote 5`, `read 3`."""
    client: str
    from_ms: float
    """The start time, with fractions of a millisecond to tell operations apart."""
    to_ms: float | None = None
    """None where no answer came: it may have taken effect at any later time, or never."""
    changes: bool = False
    """Whether it may have changed state; False for reads."""
    member: str | None = None
    """The member that answered."""
    term: int | None = None


class Held(_Document, frozen=True):
    """The values that the key may have held from `fromMs` to `toMs`, given all replies until then."""

    from_ms: float
    to_ms: float
    values: tuple[str, ...]


class CycleStep(_Document, frozen=True):
    """An operation of a cycle in words, and why it must precede the next one."""

    operation: str
    why: str


class Proof(_Document, frozen=True):
    """Why a check failed, as something that can be drawn."""

    check: str
    """The name, as `CheckResult` has it."""
    why: str
    """An explanation for readers who do not know the check."""
    key: str | None = None
    operations: tuple[OffendingOperation, ...] = ()
    held: tuple[Held, ...] = ()
    """The key's possible values over time, up to the reply that fits none of them. Empty if unknown."""
    misfit: int | None = None
    """The id of the operation whose reply fits none of `held`."""
    others: int = 0
    """The number of further operations with the same violation."""
    events: tuple[Mark, ...] = ()
    """Events of members that contradict each other."""
    holds: bool = False
    """Whether `operations` are tenures of a lock, each of which lasts for the whole of its time."""
    cycle: tuple[CycleStep, ...] = ()
    """If present, it is drawn instead of the operations' times."""
    premises: tuple[str, ...] = ()
    """The other operations and dependencies that the cycle relies on."""


class Proofs(_Document, frozen=True):
    """`GET v1/runs/UID/proofs`."""

    proofs: tuple[Proof, ...] = ()
