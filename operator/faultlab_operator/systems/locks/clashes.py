"""Derives from the guard's events when two clients held one lock, for the web UI."""

from collections.abc import Iterable, Iterator, Sequence

import msgspec

from faultlab.contract.facts import HasFacts, facts_of
from faultlab.contract.facts.locks import TwoHolders
from faultlab.contract.locks import OVERLAP_ENDED, parse_tenure_owner
from faultlab.contract.web_ui import Clash, Hold, Mark
from faultlab.history.events import Event
from faultlab_operator.common.times import NS_PER_MS


def extract_clash(event: HasFacts) -> Clash | None:
    """Returns the two holders whose overlap the event begins or ends; None for any other event."""
    facts = facts_of(event, TwoHolders)
    if facts is None:
        return None
    holders = (
        Hold(facts.lock, *parse_tenure_owner(facts.inside)),
        Hold(facts.lock, *parse_tenure_owner(facts.entered)),
    )
    return Clash(f"{facts.lock} {facts.entered} {facts.inside}", facts.lock, holders)


def infer_missing_ends(marks: Sequence[Mark], history: Iterable[Event], since_ms: int) -> Iterator[Mark]:
    """Yields end marks, from the history, for the overlaps whose end the guard did not report, as in older
    runs.

    `since_ms` is the Unix time of the history's time 0. The history is only read if an end is missing.
    """
    ended = {mark.clash for mark in marks if mark.event == OVERLAP_ENDED}
    unended = [(mark, mark.clash) for mark in marks if mark.clash is not None and mark.clash not in ended]
    if not unended:
        return
    released = {
        event.value[0]: event.time for event in history if event.f == "release" and event.type == "invoke"
    }
    for mark, clash in unended:
        facts = msgspec.convert(mark.facts, TwoHolders)
        names = facts.entered, facts.inside
        ends_ns = [released[name] for name in names if name in released]
        if ends_ns:
            at_ms = max(mark.at_ms, since_ms + min(ends_ns) // NS_PER_MS)
            text = f"{' and '.join(names)} no longer both hold {facts.lock}"
            yield Mark(
                at_ms, OVERLAP_ENDED, text, "detail", mark.of, mark.member, clash=clash, facts=mark.facts
            )
