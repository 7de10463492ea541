"""Collects the history of another process while it is being recorded.

The collector asks for the source's files from the offsets that it has reached, and the source answers with an
`Excerpt`. The source keeps no state, so questions and answers may be lost, late or repeated. A transport only
has to carry them, and to note the times of each round trip.
"""

from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Final

import msgspec

from faultlab.history.clocks import ClockReading, SourceClock
from faultlab.history.events import Event
from faultlab.history.gaps import GAP, Gap
from faultlab.history.merge import Batches, read_batches
from faultlab.history.operations import NEMESIS

INTERVAL_S: Final = 0.25
"""How often a source is asked, unless it has a backlog. A source that is killed loses about this much."""
EXCERPT_BYTES: Final = 256 << 10
"""An excerpt has this much of each file, and the rest of the last line."""


class Excerpt(msgspec.Struct, frozen=True, rename="camel"):
    """A source's answer: the next whole lines of each of its files."""

    offsets: tuple[int, ...]
    lines: tuple[bytes, ...]
    is_last: bool
    """Whether the history is closed, and ends with these lines."""
    clock: ClockReading

    @property
    def has_backlog(self) -> bool:
        """Whether the source may have more lines already."""
        return any(len(lines) >= EXCERPT_BYTES for lines in self.lines)


def build_excerpt(
    offsets: Sequence[int],
    lines: Sequence[bytes],
    *,
    was_closed: bool,
    clock: Callable[[], int],
    start_ns: int,
) -> Excerpt:
    """Returns the answer with these lines. `was_closed` must be from before they were read.

    The clock is read only now, so that it is later than all their events.
    """
    excerpt = Excerpt(tuple(offsets), tuple(lines), False, ClockReading(clock(), start_ns))
    return msgspec.structs.replace(excerpt, is_last=was_closed and not excerpt.has_backlog)


class CollectedHistory:
    """The copy of one source's files, and what is known of its clock."""

    def __init__(self, paths: Sequence[Path], clock: SourceClock | None = None) -> None:
        """`paths` are for the events in order, for the late ones, and for any other files of the source.

        What they had before is removed.
        """
        self.paths = paths
        self.clock = clock or SourceClock()
        self.offsets = [0] * len(paths)
        """What to ask for next."""
        self.is_complete = False
        for path in paths:
            path.unlink(missing_ok=True)

    def add(self, sent_ns: int, excerpt: Excerpt, received_ns: int) -> None:
        """Appends the lines that are new. The times are those of the question and of this answer.

        Raises OSError, after which the same lines can be added again.
        """
        self.clock.add(sent_ns, excerpt.clock, received_ns)
        for index, (offset, lines) in enumerate(zip(excerpt.offsets, excerpt.lines, strict=True)):
            known = self.offsets[index] - offset
            if known < 0:
                return
            if known < len(lines):
                self.paths[index].touch()
                with self.paths[index].open("r+b") as file:
                    file.seek(self.offsets[index])
                    file.write(lines[known:])
                self.offsets[index] = offset + len(lines)
        self.is_complete |= excerpt.is_last

    def find_end_ns(self, start_ns: int) -> int:
        """Returns a time that no event of `read` exceeds, even with its uncertainty; 0 if none has any."""
        return self.clock.build_map(start_ns).find_end_ns() if any(self.offsets) else 0

    def read(self, start_ns: int, gap: Gap, absent_ns: int = 0) -> Batches:
        """Returns the events so far, with times since `start_ns` of the collector's clock.

        They end with the `gap` unless the history is complete. Without any event, the gap is at `absent_ns`,
        when the source had not begun. Raises msgspec.DecodeError.
        """
        batches: Batches = iter(())
        if any(self.offsets):
            batches = map(self.clock.build_map(start_ns).shift, read_batches(self.paths[0], self.paths[1]))
        return batches if self.is_complete else _end_with_gap(batches, gap, absent_ns)


def _end_with_gap(batches: Batches, gap: Gap, absent_ns: int) -> Batches:
    """Yields the batches, and then the gap at the time of their last event, or else at `absent_ns`."""
    event = Event(NEMESIS, "info", GAP, None, msgspec.to_builtins(gap), absent_ns)
    for batch in batches:
        if batch:
            event.time = batch[-1].time
            event.uncertainty_ns = batch[-1].uncertainty_ns
        yield batch
    yield [event]
