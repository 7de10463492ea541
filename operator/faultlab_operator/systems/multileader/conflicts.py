"""Works out what became of each conflicting write, from the conflicts that the sites reported. Pure."""

from collections import defaultdict
from collections.abc import Iterable, Iterator
from typing import Literal, NamedTuple

from faultlab.contract.facts import with_facts
from faultlab.contract.facts.stores import ConflictingWrite as Write
from faultlab.contract.facts.stores import Conflicts
from faultlab.contract.run import RunEvent

Resolution = Literal["won", "lost", "kept", "merged"]


class ConflictOutcome(NamedTuple):
    """What became of a conflicting write."""

    write: Write
    outcome: Resolution
    rivals: tuple[str, ...]
    """The sites that had written its key by the time it arrived."""
    winner: Write | None = None
    """The write that displaced this one, if it lost."""


def resolve_conflicts(events: Iterable[RunEvent], conflicts: str) -> list[ConflictOutcome]:
    """Returns the outcome of each conflicting write, in order of timestamp.

    `conflicts` is the store's setting.
    """
    rivals: dict[Write, set[str]] = defaultdict(set)
    for event, reported in with_facts(events, Conflicts):
        for write in reported.writes:
            rivals[write].add(event.subject or "")
    by_key: dict[str, list[Write]] = defaultdict(list)
    for write in sorted(rivals, key=lambda write: -write.timestamp):
        by_key[write.key].append(write)
    outcomes: list[ConflictOutcome] = []
    for key_writes in by_key.values():
        for write, outcome, winner in _resolve_key(key_writes, conflicts):
            outcomes.append(ConflictOutcome(write, outcome, tuple(sorted(rivals[write])), winner))
    return sorted(outcomes, key=lambda fate: fate.write.timestamp)


def _resolve_key(
    newest_first: list[Write], conflicts: str
) -> Iterator[tuple[Write, Resolution, Write | None]]:
    """Yields (write, resolution, winner) for the conflicting writes of one key.

    With last-writer-wins, the final value was based on an earlier write, that write on another, and so on.
    The writes on this chain won, and those that it skips are lost.
    """
    type_winner = min(newest_first, key=lambda write: write.type)  # As the sites decide between data types.
    winner = None
    for write in newest_first:
        if write.type != type_winner.type:
            yield write, "lost", type_winner
        elif write.type != "value":
            yield write, "merged", None
        elif conflicts == "keepBoth":
            yield write, "kept", None
        elif winner is not None and write.timestamp > winner.base:
            yield write, "lost", winner
        else:
            winner = write
            yield write, "won", None
