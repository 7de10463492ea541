"""Finds a history's gaps, and the part of it that they leave complete.

Up to its first gap a history lacks nothing, so a violation there is proof. After it, any value may come from
a write that nobody recorded.

A gap is the value of an `info` of the process `nemesis` whose `f` is `GAP`. The event has the time of the
source's last collected event, or of the start of an earlier request that it had yet to record, and the
uncertainty of that time. From then on, the source may have done anything that it could generate. Its open
operations have no completion.
"""

from collections.abc import Iterable, Iterator, Sequence
from typing import Final, NamedTuple

import msgspec

from faultlab.history.events import Event
from faultlab.history.operations import NEMESIS, READS, Operation

GAP: Final = "gap"
_READ_ONLY: Final = READS - {"dequeue"}


class Gap(msgspec.Struct, frozen=True, rename="camel"):
    """The source whose later events are unknown."""

    pod: str
    operations: tuple[str, ...] | None = None
    """Each `f` that the source could generate; None if that is not known."""


class TimedGap(NamedTuple):
    """A gap, with the earliest time at which an event may be missing."""

    pod: str
    time_ns: int
    operations: tuple[str, ...] | None = None
    """See `Gap.operations`."""

    def may_have(self, f: str) -> bool:
        """Returns whether the lost source could generate this operation."""
        return self.operations is None or f in self.operations

    @property
    def may_write(self) -> bool:
        """Whether the lost source could change the system's data."""
        return self.operations is None or not _READ_ONLY.issuperset(self.operations)

    def describe(self) -> str:
        """Returns a clause that names the source and the time."""
        return f"the history lacks what {self.pod} did after {self.time_ns / 1e9:.1f} s"


def find_gaps(events: Iterable[Event]) -> list[TimedGap]:
    """Returns the gaps among the events, the earliest first. A source that had nothing left to do has none.

    A value that is no `Gap` still marks one, of which nothing is known.
    """
    gaps: list[TimedGap] = []
    for event in events:
        if event.f != GAP or event.process != NEMESIS:
            continue
        try:
            gap = msgspec.convert(event.value, Gap)
        except msgspec.ValidationError:
            gap = Gap("an unnamed client")
        if gap.operations != ():
            gaps.append(TimedGap(gap.pod, event.time - abs(event.uncertainty_ns), gap.operations))
    return sorted(gaps, key=lambda gap: gap.time_ns)


def collect_nemesis_events(events: Iterable[Event], nemesis: list[Event]) -> Iterator[Event]:
    """Yields all events, and meanwhile appends those of the nemesis to `nemesis`."""
    for event in events:
        if event.process == NEMESIS:
            nemesis.append(event)
        yield event


def cut_at_gaps(operations: Iterable[Operation], gaps: Sequence[TimedGap]) -> Iterator[Operation]:
    """Yields the operations as they stood at the first gap that may hide a write; all, if none may.

    Those that certainly began later are left out, and those that may still have been open become `info`.
    """
    cut_ns = min((gap.time_ns for gap in gaps if gap.may_write), default=None)
    for operation in operations:
        if cut_ns is None or (operation.end is not None and operation.end < cut_ns):
            yield operation
        elif operation.start > cut_ns:
            continue
        elif operation.outcome != "ok":
            yield operation
        else:
            yield msgspec.structs.replace(
                operation,
                outcome="info",
                result=None,
                end=None,
                completion=None,
                widened=(operation.widened[0], 0),
                version=None,
            )


def explain_undecided(gaps: Sequence[TimedGap]) -> str:
    """Returns the message of a check that has no proof of a violation, and that a gap could change."""
    return f"no violation is proven, but {gaps[0].describe()}"
