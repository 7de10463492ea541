"""Keeps the last hour's changes, encoded once for all viewers, and the lab's state at any time in that hour.

A change that has a type and an id is state, and the latest for each id counts. Changes beyond the hour or the
size limit are kept only as the state that they produced. So a reader can begin anywhere in the hour, with the
state at that time and all changes since.

A reader without the token is `restricted`: it gets only the changes that concern the lab's own systems.
"""

import asyncio
from collections import deque
from typing import Final, NamedTuple

import msgspec

from faultlab.contract.web_ui import Change, Fault, Gone, Load, Mark, Run, Tick
from faultlab_operator.http.access import OPEN_KINDS

RETENTION_MS: Final = 3600 * 1000
MAX_BYTES: Final = 64 * 1024**2
"""The size limit of all retained changes."""
READ_BATCH_BYTES: Final = 256 * 1024
"""The size of one read. Whatever a connection does not accept waits in memory."""
_FIELDS: Final = {
    "system": "systems",
    "load": "loads",
    "fault": "faults",
    "run": "runs",
    "spread": "spreads",
    "holds": "holds",
}
"""The field of `Lab` for each document type."""

_Key = tuple[str, str]
"""Type and id."""


class _Entry(NamedTuple):
    added_ms: int
    key: _Key | None
    """None for a change that is not state."""
    is_gone: bool
    frame: bytes
    """The change as a server-sent event."""
    open_frame: bytes
    """What a restricted reader gets of it, which may be nothing."""

    def get_frame(self, *, restricted: bool) -> bytes:
        return self.open_frame if restricted else self.frame


class Journal:
    """A bounded log of changes, for use on one event loop.

    `instance_id` distinguishes this journal's event ids from those of another process.
    """

    def __init__(
        self,
        instance_id: str,
        world: str,
        page: str = "",
        *,
        kept_ms: int = RETENTION_MS,
        max_bytes: int = MAX_BYTES,
    ) -> None:
        self._instance_id = instance_id
        self._lab_fields = b'"world":%s,"page":%s' % (msgspec.json.encode(world), msgspec.json.encode(page))
        self._kept_ms = kept_ms
        self._max_bytes = max_bytes
        self._entries: deque[_Entry] = deque()
        self._bytes = 0
        self._evicted_state: dict[_Key, _Entry] = {}
        """The state produced by the evicted entries."""
        self._state: dict[_Key, _Entry] = {}
        self.end = 1
        """The number of the next entry; the first is 1, since a `Lab` has the id of the entry before it."""
        self.closed = False
        self._changed = asyncio.Event()
        self._last_read: tuple[tuple[int, bool], tuple[bytes, int]] | None = None
        """Caches the last read, which all up-to-date readers share."""

    def add(self, change: Change, now_ms: int) -> None:
        """Appends a change, evicts the entries that exceed the age or size limit, and wakes the readers."""
        key = None if isinstance(change, Tick | Mark) else (_get_tag(change), getattr(change, "id", ""))
        frame = self._format_event(self.end, msgspec.json.encode(change))
        open_part = self._restrict(change)
        open_frame = frame if open_part is change else b""
        if open_part is not None and open_part is not change:
            open_frame = self._format_event(self.end, msgspec.json.encode(open_part))
        entry = _Entry(now_ms, key, isinstance(change, Gone), frame, open_frame)
        _apply(self._state, entry)
        self._entries.append(entry)
        self._bytes += len(frame)
        self.end += 1
        while self._entries[0].added_ms < now_ms - self._kept_ms or (
            self._bytes > self._max_bytes and len(self._entries) > 1
        ):
            oldest = self._entries.popleft()
            self._bytes -= len(oldest.frame)
            _apply(self._evicted_state, oldest)
        self._last_read = None
        self._changed.set()

    def encode_lab(self, now_ms: int, back_ms: int = 0, *, restricted: bool = False) -> tuple[bytes, int]:
        """Returns (the state `back_ms` ago as an encoded `Lab`, the number of the next entry)."""
        if not back_ms:
            return self._encode_state(self._state, now_ms, restricted), self.end
        state = dict(self._evicted_state)
        first = self.end - len(self._entries)
        then_ms = now_ms - back_ms
        for entry in self._entries:
            if entry.added_ms > then_ms:
                break
            _apply(state, entry)
            first += 1
        return self._encode_state(state, then_ms, restricted), first

    def encode_lab_event(
        self, now_ms: int, back_ms: int = 0, *, restricted: bool = False
    ) -> tuple[bytes, int]:
        """Returns the same as `encode_lab`, but as a server-sent event with the id of the preceding entry."""
        data, first = self.encode_lab(now_ms, back_ms, restricted=restricted)
        return self._format_event(first - 1, data), first

    def find_entry_after(self, event_id: str) -> int | None:
        """Returns the number of the entry after the event with this id, or None if it is not retained."""
        instance_id, _, number = event_id.rpartition("-")
        if instance_id != self._instance_id or not number.isdecimal() or len(number) > 15:
            return None
        following = int(number) + 1
        return following if self.end - len(self._entries) <= following <= self.end else None

    def read(self, first: int, *, restricted: bool = False) -> tuple[bytes, int] | None:
        """Returns (the encoded events from entry `first` on, the number to continue with).

        The events are empty if there are none yet. Returns None if that entry is no longer retained.
        """
        if self._last_read is not None and self._last_read[0] == (first, restricted):
            return self._last_read[1]
        kept_from = self.end - len(self._entries)
        if first < kept_from:
            return None
        frames: list[bytes] = []
        size = 0
        for number in range(first, self.end):
            frames.append(self._entries[number - kept_from].get_frame(restricted=restricted))
            size += len(frames[-1])
            if size > READ_BATCH_BYTES:
                break
        result = b"".join(frames), first + len(frames)
        self._last_read = (first, restricted), result
        return result

    def age_ms(self, number: int, now_ms: int) -> int:
        """Returns the age of the entry with this number, or 0 if the journal does not have it."""
        behind = self.end - number
        return now_ms - self._entries[-behind].added_ms if 0 < behind <= len(self._entries) else 0

    async def wait(self, number: int) -> None:
        """Waits until the entry with this number exists, or the journal is closed."""
        while self.end <= number and not self.closed:
            self._changed.clear()
            await self._changed.wait()

    def close(self) -> None:
        """Closes the journal, and wakes all waiters."""
        self.closed = True
        self._changed.set()

    def _restrict(self, change: Change) -> Change | None:
        """Returns the part of a change that concerns only the lab's own systems, or None."""
        match change:
            case Tick():
                loads = {id_: part for id_, part in change.loads.items() if self._is_open(id_)}
                logs = {id_: ends for id_, ends in change.logs.items() if self._is_open(id_)}
                part = Tick(change.at_ms, loads, logs)
                return (change if part == change else part) if loads or logs else None
            case Load() | Fault():
                subjects = [change.system]
            case Run():
                subjects = list(change.systems)
            case Mark():
                subjects = [change.of]
            case _:
                subjects = [getattr(change, "id", None)]
        return change if subjects and all(self._is_open(id_ or "") for id_ in subjects) else None

    def _is_open(self, id_: str) -> bool:
        """Returns whether the id is that of one of the lab's own systems, or of a document about those."""
        entries = (self._state.get((kind, id_)) for kind in _FIELDS)
        return id_.partition("/")[0] in OPEN_KINDS or any(entry and entry.open_frame for entry in entries)

    def _format_event(self, number: int, data: bytes) -> bytes:
        return b"id: %s-%d\ndata: %s\n\n" % (self._instance_id.encode(), number, data)

    def _encode_state(self, state: dict[_Key, _Entry], at_ms: int, restricted: bool) -> bytes:
        """Returns the JSON of a `lab` document at `at_ms`, joined from the already encoded documents."""
        parts = [b'{"type":"lab","atMs":%d,%s' % (at_ms, self._lab_fields)]
        for kind, field in _FIELDS.items():
            frames = (
                entry.get_frame(restricted=restricted) for key, entry in state.items() if key[0] == kind
            )
            # Storing the JSON apart from the frame would double the journal's memory.
            documents = [frame.partition(b"\ndata: ")[2].removesuffix(b"\n\n") for frame in frames if frame]
            if documents:
                parts.append(b'"%s":[%s]' % (field.encode(), b",".join(documents)))
        return b",".join(parts) + b"}"


def _get_tag(change: Change) -> str:
    """Returns the tag that names the change's type in JSON."""
    return str(change.__struct_config__.tag)


def _apply(state: dict[_Key, _Entry], entry: _Entry) -> None:
    """Stores the entry's document in `state`, or removes all documents with its id if the object is gone.

    An entry without a key changes nothing.
    """
    if entry.key is None:
        return
    if not entry.is_gone:
        state[entry.key] = entry
        return
    for kind in _FIELDS:
        state.pop((kind, entry.key[1]), None)
