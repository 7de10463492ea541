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
from faultlab.history.merge import Batches, merge_batches, read_batches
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
    pending_ns: int | None = None
    """The history time before which every operation that began is in the source's files. Only a source that
    writes operations when they end sets it."""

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
    pending_ns: int | None = None,
) -> Excerpt:
    """Returns the answer with these lines. `was_closed` and `pending_ns` must be from before they were read.

    The clock is read only now, so that it is later than all their events.
    """
    excerpt = Excerpt(tuple(offsets), tuple(lines), False, ClockReading(clock(), start_ns), pending_ns)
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
        self._last_ordered_line = b""
        self._pending_ns: int | None = None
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
                if index == 0:
                    self._last_ordered_line = lines[lines.rfind(b"\n", 0, -1) + 1 :]
        # What the source has written is not all here while it has a backlog.
        if self._pending_ns is None or not excerpt.has_backlog:
            self._pending_ns = excerpt.pending_ns
        self.is_complete |= excerpt.is_last

    def find_end_ns(self, start_ns: int) -> int:
        """Returns a time that no event of `read` exceeds, even with its uncertainty; 0 if none has any."""
        return self.clock.build_map(start_ns).find_end_ns() if any(self.offsets) else 0

    def read(self, start_ns: int, gap: Gap, absent_ns: int = 0) -> Batches:
        """Returns the events so far, with times since `start_ns` of the collector's clock.

        They include the `gap` unless the history is complete. Without any event to date it, the gap is at
        `absent_ns`, when the source had not begun. Raises msgspec.DecodeError.
        """
        batches: Batches = iter(())
        marker = Event(NEMESIS, "info", GAP, None, msgspec.to_builtins(gap), absent_ns)
        if any(self.offsets):
            shift = self.clock.build_map(start_ns).shift
            batches = map(shift, read_batches(self.paths[0], self.paths[1]))
        if self.is_complete:
            return batches
        # Late events do not date the gap: with a backlog, their file is ahead of the ordered one.
        if self._last_ordered_line:
            last = msgspec.json.decode(self._last_ordered_line, type=Event)
            marker.time = last.time if self._pending_ns is None else min(last.time, self._pending_ns)
            marker.uncertainty_ns = last.uncertainty_ns
            shift([marker])
        elif self._pending_ns is None:  # A lock client has only late events.
            return _end_with_gap(batches, marker)
        return merge_batches([batches, iter([[marker]])])


def _end_with_gap(batches: Batches, marker: Event) -> Batches:
    """Yields the batches, and then the gap's marker, at the time of their last event if there is one."""
    for batch in batches:
        if batch:
            marker.time = batch[-1].time
            marker.uncertainty_ns = batch[-1].uncertainty_ns
        yield batch
    yield [marker]
