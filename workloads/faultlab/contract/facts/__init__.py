"""The facts of an event: what programs may read in it, as typed data.

An event's `message` is for people and may be reworded at any time. Whatever a check, a table or the page
needs is in its `facts`, a JSON object whose shape is given by a subclass of `Facts`:

    class Decision(Facts, frozen=True):
        EVENTS = ("Decided",)
        value: str

    self.emit("Decided", f"decides {value}", facts=Decision(value))  # in a member
    for event, decision in with_facts(run.events, Decision): ...  # in the judge

Facts are stored with every run, so a struct only gains fields, and a new field has a default. The modules
beside this one declare the facts of the lab's systems.
"""

from collections.abc import Iterable, Iterator
from typing import Any, ClassVar, Protocol

import msgspec


class Facts(msgspec.Struct, frozen=True, rename="camel", omit_defaults=True):
    """The base class of the facts of one or several types of event."""

    EVENTS: ClassVar[tuple[str, ...]] = ()
    """The types of the events that carry these facts."""

    def as_json(self) -> dict[str, Any]:
        """Returns the value for an event's `facts`, exactly as a reader will decode it."""
        return msgspec.json.decode(msgspec.json.encode(self), type=dict[str, Any])


class HasFacts(Protocol):
    """A MemberEvent or a RunEvent."""

    @property
    def type(self) -> str:
        """The event's type, which decides what facts it carries."""

    @property
    def facts(self) -> dict[str, Any] | None:
        """The event's facts as decoded JSON, or None if it has none."""


def facts_of[FactsT: Facts](event: HasFacts, kind: type[FactsT]) -> FactsT | None:
    """Returns the event's facts, or None if it is not one of `kind.EVENTS` or has facts of another shape.

    Another shape is no error, because two systems may give their events the same name.
    """
    if event.type not in kind.EVENTS or event.facts is None:
        return None
    try:
        return msgspec.convert(event.facts, kind)
    except msgspec.ValidationError:
        return None


def with_facts[Event: HasFacts, FactsT: Facts](
    events: Iterable[Event], kind: type[FactsT]
) -> Iterator[tuple[Event, FactsT]]:
    """Yields the events that carry facts of this kind, each with its facts, in the order given."""
    for event in events:
        facts = facts_of(event, kind)
        if facts is not None:
            yield event, facts
