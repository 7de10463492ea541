"""How the lab's page draws a system: part of its `System` document, so the page knows no kinds."""

from typing import Any, Literal

from faultlab.contract.web_ui.document import Document


class Key(Document, frozen=True):
    """One entry of a legend."""

    text: str
    sign: Literal["dot", "ring", "line", "dashed", "box"] | None = None
    tone: Literal["main", "good", "warn", "bad", "info", "plain"] | None = None
    """The sign's colour: blue, green, amber, red, purple or grey."""


class Titles(Document, frozen=True):
    """A system's words for its leader and members; None for the usual ones."""

    led: str | None = None
    """The status while somebody leads; `{leader}` and `{term}` are filled in."""
    unled: str | None = None
    """The status while nobody leads."""
    leads: str | None = None
    """The label on the leader's lane of the timeline."""
    leader: str | None = None
    """The label below the leader, instead of its role."""
    member: str | None = None
    """The label below the other members."""


class Drawing(Document, frozen=True):
    """How the page draws a system.

    It derives whatever is left out from the members' roles, terms and logs.
    """

    picture: str | None = None
    """A name in `web/src/systems/table.ts`, for a system that has more to show than members and links."""
    layout: Literal["ring", "rows"] = "ring"
    """`rows`: one for each `Member.part`. A diagram may position the members itself."""
    titles: Titles | None = None
    legend: tuple[Key, ...] | None = None
    help: tuple[str, ...] | None = None
    """The paragraphs under "What do I see here?"."""
    mitigator_modes: dict[str, str] | None = None
    """The values of `spec.mitigator.mode` and their labels on the switch; None without a mitigator."""
    settings: dict[str, Any] | None = None
    """The system's spec with its defaults. The lab fills it in where `picture` is set."""
