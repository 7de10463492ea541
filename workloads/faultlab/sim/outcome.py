"""How a simulated run ended."""

import msgspec

from faultlab.history.events import Event


class SimulationOutcome(msgspec.Struct, frozen=True, kw_only=True):
    """How one run ended."""

    seed: int
    ok: bool
    violation: str | None
    """The first invariant violation, or None."""
    hash: str
    """A hash of all events, equal for equal runs in any process."""
    marks: dict[str, int]
    """Coverage marks reached, and how often."""
    virtual_s: float
    steps: int
    """The number of events that the simulation's loop ran."""
    operations: int
    """The number of operations that clients invoked."""
    history: tuple[Event, ...] = ()
    """The clients' operations and their results."""
