"""The facts of a ByzantineGroup's events. Values are quoted and shortened for display."""

from faultlab.contract.facts import Facts


class Acceptance(Facts, frozen=True):
    """The member accepted the primary's proposal in the view that is the event's `term`."""

    EVENTS = ("Accepted",)
    value: str


class Decision(Facts, frozen=True):
    """The member decided a value."""

    EVENTS = ("Decided",)
    value: str
    signers: tuple[str, ...] = ()
    """The members whose COMMITs made the quorum, sorted."""


class Lying(Facts, frozen=True):
    """The member begins to lie."""

    EVENTS = ("Lies",)
    lie: str


class Suspicion(Facts, frozen=True):
    """The member has not heard from another for too long."""

    EVENTS = ("Suspects",)
    suspect: str


class ProvenLie(Facts, frozen=True):
    """The member holds two statements that another has signed and that contradict each other."""

    EVENTS = ("LieProven",)
    liar: str
    lie: str
    statements: tuple[str, ...] = ()
    """The two statements for display, such as `PREPARE(view 0, 'a')`."""
