"""What the lab's page draws of a member: its copy of one key, the last requests for it, and its hints.

All members follow the same key without a message about it: the lowest that is in use. A sample has a bounded
size, and the protocol decides nothing by it. web/src/systems/leaderless/model.ts reads these documents.
"""

from collections.abc import Mapping, Sized
from typing import Any, Literal, NamedTuple

import msgspec

from .operation import Operation
from .versions import Record

FORGET_MS = 20_000
"""After this time an unused key makes way for another, and a request is no longer shown."""
MAX_VERSIONS = 6
MAX_CLOCK_ENTRIES = 12
MAX_TEXT_BYTES = 40

Reply = Literal["counted", "stale", "late", "none"]
"""`counted`: part of the quorum. `stale`: that too, but it returned less than another copy. `late`: it stored
a write after the client had its answer. `none`: nothing came, or a read did not wait for it."""


class _Document(msgspec.Struct, frozen=True, rename="camel", omit_defaults=True):
    pass


class Asked(_Document, frozen=True):
    """A replica that a request went to."""

    member: str
    owner: str
    """The owner that the member acted for: itself, unless it is a substitute."""
    reply: Reply


class RequestSample(_Document, frozen=True):
    """A request that this member coordinated and has answered."""

    age_ms: int
    ok: bool
    asked: tuple[Asked, ...]


class VersionSample(_Document, frozen=True):
    """One version of the key."""

    value: str | None
    """None is a tombstone."""
    timestamp_ms: int
    dot: tuple[str, int] | None = None
    """The actor and its counter; None with last-writer-wins."""


class Sample(_Document, frozen=True):
    """All that the page draws of one member."""

    hints: dict[str, int] = {}
    """The number of keys that wait here, by owner."""
    key: str | None = None
    owners: tuple[str, ...] = ()
    versions: tuple[VersionSample, ...] = ()
    """The newest of those that this member has, as a copy or as a hint."""
    more_versions: int = 0
    clock: dict[str, int] = {}
    more_actors: int = 0
    write: RequestSample | None = None
    read: RequestSample | None = None


class _AnsweredRequest(NamedTuple):
    at_ms: int
    ok: bool
    op: Operation
    """The operation, which continues to collect acknowledgements."""
    replies: dict[str, Reply]
    """The replies as they were when the client was answered."""


class Sampler:
    """Follows one key at one member."""

    def __init__(self) -> None:
        self.key: bytes | None = None
        self._used_ms = 0
        self._write: _AnsweredRequest | None = None
        self._read: _AnsweredRequest | None = None

    def on_request(self, key: bytes, now_ms: int) -> None:
        """Notes that a client or a coordinator asks for a key, and may switch to following that key.

        The sampler follows the smallest key, and gives up one that was not used for `FORGET_MS`.
        """
        if self.key is None or key < self.key or (key > self.key and now_ms - self._used_ms > FORGET_MS):
            self.key = key
            self._write = None
            self._read = None
        if key == self.key:
            self._used_ms = now_ms

    def on_answer(self, op: Operation, now_ms: int, *, ok: bool) -> None:
        """Notes who made up the quorum of a request for the followed key, at the time of its answer."""
        if op.command.key != self.key:
            return
        if op.command.reads:
            replies: dict[str, Reply] = {}
            for member, record in op.replies.items():
                replies[member] = "counted" if record == op.record else "stale"
            self._read = _AnsweredRequest(now_ms, ok, op, replies)
        else:
            self._write = _AnsweredRequest(now_ms, ok, op, dict.fromkeys(op.stored, "counted"))

    def sample(
        self, now_ms: int, owners: tuple[str, ...], record: Record, hints: Mapping[str, Sized]
    ) -> dict[str, Any]:
        """Returns what the lab's page draws of this member, as JSON values: the followed key's newest
        versions, its last read and write, and the number of hints for each owner. `owners` and `record` are
        those of `key`.
        """
        versions: list[VersionSample] = []
        for version in record.versions[-MAX_VERSIONS:]:
            dot = (version.actor, version.counter) if record.clock else None
            versions.append(VersionSample(_shorten(version.value), version.timestamp // 1000, dot))
        clock = dict(sorted(record.clock.items())[:MAX_CLOCK_ENTRIES])
        sample = Sample(
            hints={owner: len(keys) for owner, keys in hints.items() if keys},
            key=_shorten(self.key),
            owners=owners,
            versions=tuple(versions),
            more_versions=len(record.versions) - len(versions),
            clock=clock,
            more_actors=len(record.clock) - len(clock),
            write=_sample_request(self._write, now_ms),
            read=_sample_request(self._read, now_ms),
        )
        return msgspec.json.decode(msgspec.json.encode(sample), type=dict[str, Any])


def _sample_request(answered: _AnsweredRequest | None, now_ms: int) -> RequestSample | None:
    """Returns a request's age, outcome and each replica's reply, or None if it is absent or too old."""
    if answered is None or now_ms - answered.at_ms > FORGET_MS:
        return None
    op = answered.op
    asked = []
    for member, owner in op.targets.items():
        stored_since = not op.command.reads and member in op.stored
        asked.append(Asked(member, owner, answered.replies.get(member, "late" if stored_since else "none")))
    return RequestSample(now_ms - answered.at_ms, answered.ok, tuple(asked))


def _shorten(data: bytes | None) -> str | None:
    """Returns the data as text, cut off with an ellipsis if it is too long. None stays None."""
    if data is None:
        return None
    return data[:MAX_TEXT_BYTES].decode(errors="replace") + ("…" if len(data) > MAX_TEXT_BYTES else "")
