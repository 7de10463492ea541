"""Merges the histories that several processes have recorded side by side, in the order of time.

It works on batches, so that decoding, sorting and encoding run in C, and so that a caller can let other work
run in between.
"""

from bisect import bisect_right
from collections.abc import Iterable, Iterator
from operator import attrgetter
from pathlib import Path
from typing import Final

import msgspec

from faultlab.history.events import Event

BATCH_BYTES: Final = 64 << 10
"""How much of each history is decoded at a time."""
BATCH_EVENTS: Final = 500

Batches = Iterator[list[Event]]
"""A history in the order of time, in parts."""

encode_batch: Final = msgspec.json.Encoder().encode_lines
_decode_batch: Final = msgspec.json.Decoder(Event).decode_lines
_TIME: Final = attrgetter("time")


def read_lines(path: Path, offset: int, size: int) -> bytes:
    """Returns `size` bytes from `offset` on, and the rest of their last line; nothing if there is no file.

    A torn last line is left out: its writer was killed in that write, or is still in it.
    """
    try:
        with path.open("rb") as stream:
            stream.seek(offset)
            lines = stream.read(size) + stream.readline()
    except FileNotFoundError:
        return b""
    return lines[: lines.rfind(b"\n") + 1]


def read_chunks(path: Path) -> Iterator[bytes]:
    """Returns the whole lines that the file has at the time of this call, in chunks."""
    size = path.stat().st_size if path.exists() else 0

    def read() -> Iterator[bytes]:
        offset = 0
        while offset < size and (lines := read_lines(path, offset, min(BATCH_BYTES, size - offset - 1))):
            offset += len(lines)
            yield lines

    return read()


def read_batches(ordered: Path, late: Path) -> Batches:
    """Returns the events that one process has written by now. Raises msgspec.DecodeError.

    `ordered` has events in the order of time. Those in `late` have any order, and are sorted in memory.
    """
    return merge_batches([map(_decode_batch, read_chunks(ordered)), _sort_chunks(read_chunks(late))])


def _sort_chunks(chunks: Iterable[bytes]) -> Batches:
    """Yields the events of all chunks in the order of time, after an empty batch for each chunk."""
    events: list[Event] = []
    for chunk in chunks:
        events += _decode_batch(chunk)
        yield []
    events.sort(key=_TIME)
    for start in range(0, len(events), BATCH_EVENTS):
        yield events[start : start + BATCH_EVENTS]


def merge_batches(histories: Iterable[Batches]) -> Batches:
    """Yields the events of all histories in the order of time. Those of one history keep their order.

    Empty batches are passed on, since they are chances to do other work.
    """
    pending: dict[Batches, list[Event]] = {history: [] for history in histories}
    while pending:
        for history in list(pending):
            while not pending[history]:
                batch = next(history, None)
                if batch is None:
                    del pending[history]
                    break
                pending[history] = batch
                if not batch:
                    yield []
        until_ns = min((events[-1].time for events in pending.values()), default=0)
        merged: list[Event] = []
        for events in pending.values():
            due = len(events) if events[-1].time == until_ns else bisect_right(events, until_ns, key=_TIME)
            merged += events[:due]
            del events[:due]
        if len(pending) > 1:
            merged.sort(key=_TIME)
        yield merged
