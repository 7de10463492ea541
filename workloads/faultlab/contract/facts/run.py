"""The facts of the events that the operator records about a run's faults and its load."""

from faultlab.contract.facts import Facts


class FaultEffect(Facts, frozen=True):
    """What a fault does. All fields are empty if only the event's message can describe it."""

    EVENTS = ("Injected", "Healed")
    cut_off: tuple[str, ...] = ()
    """The smaller side of a partition that has exactly two sides."""
    others: tuple[str, ...] = ()
    """The larger side."""
    killed: tuple[str, ...] = ()


class LoadAdjustment(Facts, frozen=True):
    """The fields of a `LoadChange` that say how a busy machine affected the load."""

    EVENTS = ("LoadChanged",)
    what: str
    by: str
    old_rate: float | None = None
    new_rate: float | None = None
    lasted_ns: int = 0
