"""Numbers and deduplicates a run's events, and writes each to disk immediately.

A restarted operator receives the members' events again from the beginning. Events that the file already
contains are recognised and dropped.
"""

import errno
import logging
import os
import zlib
from pathlib import Path
from typing import Any, BinaryIO, Literal

import msgspec

from faultlab.contract.member import MemberEvent, Weight
from faultlab.contract.run import RunEvent
from faultlab.masking.masker import Masker
from faultlab_operator.common.times import parse_wall_ns
from faultlab_operator.errors import StorageError
from faultlab_operator.runs.reading import read_run_events
from faultlab_operator.runs.record import EVENTS_FILE, replace_file

log = logging.getLogger(__name__)

MAX_EVENTS = 200_000
MAX_BYTES = 64 * 1024**2
"""The limits per run; further events are counted in `dropped`, which makes the run Inconclusive."""

CHECKPOINTS_PER_HALVING = 5_000
"""The share of log checkpoints that is recorded halves each time this many have been recorded.

Their digests are chained, so a later checkpoint still shows a difference at an earlier index.
"""

_ENCODER = msgspec.json.Encoder()
_Identity = tuple[object, ...]


class Recorder:
    """Writes `events.ndjson` of one run's directory. Close it when the run is over."""

    def __init__(self, directory: Path) -> None:
        self._path = directory / EVENTS_FILE
        self.write_error = ""
        """Why events could not be written, or empty if all were.

        Unwritten events are missing from the run.
        """
        existing = read_run_events(directory)
        lines = _ENCODER.encode_lines(existing)
        self._bytes = len(lines)
        self._file: BinaryIO | None = None
        try:
            if existing:
                # A torn last line would swallow the next event.
                replace_file(self._path, lines)
            self._file = self._path.open("ab", buffering=0)
        except OSError as error:
            self._give_up(error)
        self._seen: set[_Identity] = {_make_identity(event) for event in existing}
        self._added_subjects = {(event.source, event.type, event.subject) for event in existing}
        self._next_id = max((event.id for event in existing), default=0) + 1
        self._checkpoints = sum(event.digest is not None for event in existing)
        self.written = len(existing)
        """The number of events in the file."""
        self.dropped = 0
        self.recorded_faults: dict[str, object] = {}
        """The state of each fault from which its events were last derived, by name."""
        self.masker = Masker()
        """Applied to each event's message."""
        self.load_start_ns: int | None = None
        """The wall time of the history's 0, once it is known. Later events also get a time on that clock."""

    def add(
        self,
        source: Literal["member", "fault", "scenario", "load"],
        type_: str,
        message: str,
        wall_time: str,
        *,
        weight: Weight = "news",
        **fields: Any,
    ) -> RunEvent | None:
        """Writes an event and returns it. Returns None if it is a duplicate, exceeds the limits or cannot be
        written.

        `fields` are further fields of RunEvent.
        """
        start = self.load_start_ns
        event = RunEvent(
            id=self._next_id,
            wall_time=wall_time,
            source=source,
            type=type_,
            message=self.masker.mask(message),
            time_ns=None if start is None else parse_wall_ns(wall_time) - start,
            weight=weight,
            **fields,
        )
        identity = _make_identity(event)
        if identity in self._seen or self._file is None:
            return None
        line = msgspec.json.encode(event) + b"\n"
        if self._next_id > MAX_EVENTS or self._bytes + len(line) > MAX_BYTES:
            self.dropped += 1
            return None
        self._seen.add(identity)
        self._next_id += 1
        self._checkpoints += event.digest is not None
        self._bytes += len(line)
        try:
            if self._file.write(line) < len(line):
                raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))
        except OSError as error:
            self._give_up(error)
            return None
        self.written += 1
        return event

    def add_once(
        self,
        source: Literal["scenario", "fault", "load"],
        type_: str,
        message: str,
        now: str,
        *,
        subject: str,
    ) -> RunEvent | None:
        """Records an event without a timestamp of its own, at most once per type and subject."""
        if (source, type_, subject) in self._added_subjects:
            return None
        self._added_subjects.add((source, type_, subject))
        return self.add(source, type_, message, now, subject=subject)

    def add_member_event(self, event: MemberEvent) -> RunEvent | None:
        """Writes a member's event as `add` does, but only a sample of the log checkpoints in long runs.

        Returns None for an event that is not written.
        """
        # Sampled by index, so that the checkpoints of different members can still be compared.
        one_in = 1 << self._checkpoints // CHECKPOINTS_PER_HALVING
        if event.type == "Applied" and zlib.crc32(str(event.index).encode()) % one_in:
            return None
        return self.add(
            "member",
            event.type,
            event.message,
            event.wall_time,
            subject=event.member,
            term=event.term,
            role=event.role,
            leader=event.leader,
            index=event.index,
            digest=event.digest,
            incarnation=event.incarnation,
            detail=event.detail,
            weight=event.weight,
            clocks=event.clocks,
            facts=event.facts,
        )

    def rewrite_in_time_order(self) -> None:
        """Rewrites the file sorted by wall time, and gives each event its time on the history's clock."""
        directory = self._path.parent
        events = sorted(
            read_run_events(directory), key=lambda event: (parse_wall_ns(event.wall_time), event.id)
        )
        start = self.load_start_ns
        if start is not None:
            events = [
                msgspec.structs.replace(event, time_ns=parse_wall_ns(event.wall_time) - start)
                for event in events
            ]
        replace_file(self._path, _ENCODER.encode_lines(events))
        if self._file is not None:
            self._file.close()
            self._file = self._path.open("ab", buffering=0)

    def _give_up(self, error: OSError) -> None:
        """Stops recording after a write error, such as a full disk, and sets and logs `write_error`."""
        self.write_error = str(StorageError.from_os_error(error, "the run's events could not be written"))
        log.warning("%s: %s", self._path, self.write_error)
        self.close()

    def close(self) -> None:
        """Closes the events file. Later calls do nothing."""
        if self._file is not None:
            self._file.close()
            self._file = None


def _make_identity(event: RunEvent) -> _Identity:
    """Returns the key by which duplicates of an event are recognised."""
    if event.source == "fault" and event.type in ("Selected", "Injected"):
        # A fault that has moved to a successor names other pods than those on which it began.
        # Only an event that adds the first details is new.
        return event.source, event.type, event.subject, event.wall_time, bool(event.detail)
    # An event about a fault or the load is derived again and again, and its facts may change in between.
    has_fixed_facts = event.facts is not None and event.source not in ("fault", "load")
    content = msgspec.json.encode(event.facts).decode() if has_fixed_facts else event.detail
    return (
        event.source, event.type, event.subject, event.wall_time, event.incarnation, event.term, event.index,
        content, event.role, event.message if event.source == "scenario" else "",
    )  # fmt: skip
