"""The snapshot format of the state machine.

Layout: MAGIC, then frames, each a little-endian u32 length and a MessagePack array:

    [0, version, applied index, applied term, digest, log time,
        log version]                                                first, once; no log version in version 2
    [1, key, value, key, value, ...]                                a value is bytes, or a list of them
    [2, value, value, ...]                                          continues the previous list
    [6, kind, key, member, item, ...]                               a set, hash or sorted set, or more of it
    [3, [id, user, ttl, used, floor,
         [number, ...], [command's hash, ...], [reply, ...]], ...]  sessions, least recently used first
    [4, key, deadline, key, deadline, ...]                          the log time at which each key expires
    [5, key, watchers, index, key, ...]                             watched keys, most recently watched last
    [7, record]                                                     a shard's own state, if the store is one
    [9, keys, sessions]                                             last, once: the totals

Everything is written in the store's order, which the log determines, so every member writes the same bytes
for the same log. A frame ends with the first item that brings it to SLICE_BYTES.

A state that needs only version 1 of the log format (version_gate.py) is written as snapshot version 2, so
that members which support only that log format can read it.
"""

import struct
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Any

import msgspec

from faultlab import __version__
from faultlab.runtime.resp.encoder import Result
from faultlab.systems.raft.errors import BadState, NewerVersion
from faultlab.systems.raft.kv.data.collection import Collection, is_valid_collection, size_of_item
from faultlab.systems.raft.kv.data.keyspace import Data, ListValue, Value
from faultlab.systems.raft.kv.data.lists import size_of
from faultlab.systems.raft.kv.data.table import LOG_VERSION
from faultlab.systems.raft.kv.log_digest import DigestState
from faultlab.systems.raft.kv.sessions import Fingerprint, Session, count_cached_bytes
from faultlab.systems.raft.kv.watched import read_watches

MAGIC = b"FLKV"
VERSION = 3
_FIRST_VERSION = 2
SLICE_BYTES = 256 * 1024
MAX_FRAME_BYTES = 16 * 1024 * 1024
"""A sanity limit, far above the size of a frame with the largest value or session."""

_HEAD = 0
_VALUES = 1
_MORE = 2
_SESSIONS = 3
_DEADLINES = 4
_WATCHED = 5
_COLLECTION = 6
_RECORD = 7
_END = 9
_LOG_VERSIONS = range(1, LOG_VERSION + 1)
_LENGTH = struct.Struct("<I")
_ITEM_OVERHEAD_BYTES = 8

_encode = msgspec.msgpack.Encoder().encode
_decode = msgspec.msgpack.Decoder(list).decode


class FrozenStore(msgspec.Struct, frozen=True):
    """The state after one entry. Nothing applied later changes it, so any thread may read it."""

    applied_index: int
    applied_term: int
    digest: DigestState
    """The digest of the log up to `applied_index`."""
    log_time_ms: int
    data: Data
    sessions: Sequence[Session]
    log_version: int = 1
    """The log format version that this state needs."""
    expires: Mapping[bytes, int] = {}
    """Each key's deadline in log time."""
    watched: Mapping[bytes, tuple[int, int]] = {}
    """The watched keys, from `WatchedKeys.freeze`."""
    record: bytes = b""
    """Additional state of a specialised store, if any."""

    def chunks(self, *, consume: bool = False) -> Iterator[bytes]:
        """Lazily yields the encoded snapshot, in chunks of about SLICE_BYTES.

        `consume` drops each value from `data` once it is encoded, which frees the values that the store has
        replaced meanwhile. The frozen state can then be read only once.
        """
        position = [self.applied_index, self.applied_term, self.digest, self.log_time_ms]
        if self.log_version == 1:
            yield MAGIC + _encode_frame([_HEAD, _FIRST_VERSION, *position])
        else:
            yield MAGIC + _encode_frame([_HEAD, VERSION, *position, self.log_version])
        yield from map(
            _encode_frame, _iter_value_frames(_consume_items(self.data) if consume else self.data.items())
        )
        yield from map(_encode_frame, _iter_session_frames(self.sessions))
        deadlines = ((key, (deadline_ms,)) for key, deadline_ms in self.expires.items())
        yield from map(_encode_frame, _iter_numbered_frames(_DEADLINES, deadlines))
        yield from map(_encode_frame, _iter_numbered_frames(_WATCHED, self.watched.items()))
        if self.record:
            yield _encode_frame([_RECORD, self.record])
        yield _encode_frame([_END, len(self.data), len(self.sessions)])


def read_chunks(chunks: Iterable[bytes]) -> FrozenStore:
    """Decodes a snapshot from chunks of any size; raises BadState for invalid data."""
    frames = _decode_frames(chunks)
    index, term, digest, log_time_ms, log_version = _parse_head(next(frames, None))
    data: Data = {}
    sessions: list[Session] = []
    expires: dict[bytes, int] = {}
    watched: dict[bytes, tuple[int, int]] = {}
    record = b""
    last_key: bytes | None = None
    for frame in frames:
        kind = frame[0] if frame else None
        if kind == _VALUES:
            last_key = _load_values(data, frame)
        elif kind == _MORE:
            _extend_list(data, last_key, frame)
        elif kind == _COLLECTION:
            _load_collection(data, frame)
        elif kind == _SESSIONS:
            sessions += [_parse_session(fields) for fields in frame[1:]]
        elif kind == _DEADLINES:
            _load_deadlines(data, expires, frame)
        elif kind == _WATCHED:
            watched.update(read_watches(frame[1:]))
        elif kind == _RECORD and len(frame) == 2 and type(frame[1]) is bytes:
            record = frame[1]
        elif kind == _END:
            if frame[1:] != [len(data), len(sessions)] or next(frames, None) is not None:
                raise BadState(
                    f"the snapshot's end names {frame[1:]} keys and sessions, and there were"
                    f" {[len(data), len(sessions)]}; it is damaged"
                )
            return FrozenStore(
                index, term, digest, log_time_ms, data, sessions, log_version, expires, watched, record
            )
        else:
            raise BadState(f"the snapshot has a frame of unknown kind {kind!r}; it is damaged")
    raise BadState("the snapshot has no end; it was cut off")


def _encode_frame(content: list[Any]) -> bytes:
    """Returns the encoded content, preceded by its length."""
    body = _encode(content)
    return _LENGTH.pack(len(body)) + body


def _consume_items(data: Data) -> Iterator[tuple[bytes, Value]]:
    """Yields each (key, value), after replacing the value in `data` so that its memory can be freed."""
    for key, value in data.items():
        data[key] = b""  # A dict's keys cannot be removed during iteration.
        yield key, value


def _iter_value_frames(items: Iterable[tuple[bytes, Value]]) -> Iterator[list[Any]]:
    """Yields the frames for all keys and values. A long list or collection spans several frames."""
    frame: list[Any] = [_VALUES]
    size = 0
    for key, value in items:
        if type(value) is bytes:
            frame += (key, value)
            size += len(key) + len(value) + _ITEM_OVERHEAD_BYTES
        elif isinstance(value, Collection):
            if len(frame) > 1:
                yield frame
            frame = [_VALUES]
            size = 0
            yield from _iter_collection_frames(key, value)
        else:
            assert isinstance(value, ListValue)
            *full, rest = _split_list(value.items, SLICE_BYTES - size)
            for values in full:
                yield [*frame, key, values] if frame[0] == _VALUES else [_MORE, *values]
                frame = [_MORE]
            if full:
                frame = [_VALUES]
                size = 0
                yield [_MORE, *rest]
            else:
                frame += (key, rest)
                size += len(key) + size_of(rest)
        if size >= SLICE_BYTES:
            yield frame
            frame = [_VALUES]
            size = 0
    if len(frame) > 1:
        yield frame


def _iter_collection_frames(key: bytes, value: Collection) -> Iterator[list[Any]]:
    """Yields the frames of one set, hash or sorted set, each of about SLICE_BYTES."""
    frame: list[Any] = [_COLLECTION, value.kind, key]
    size = 0
    for member, payload in value.items.items():
        frame += (member, payload)
        size += size_of_item(member, payload)
        if size >= SLICE_BYTES:
            yield frame
            frame = [_COLLECTION, value.kind, key]
            size = 0
    if len(frame) > 3:
        yield frame


def _split_list(items: list[bytes], first_bytes: int) -> list[list[bytes]]:
    """Splits a list into at least one slice: the first of about `first_bytes`, the others of SLICE_BYTES."""
    slices: list[list[bytes]] = [[]]
    room = first_bytes
    for value in items:
        if room <= 0 and slices[-1]:
            slices.append([])
            room = SLICE_BYTES
        slices[-1].append(value)
        room -= len(value) + _ITEM_OVERHEAD_BYTES
    return slices


def _iter_session_frames(sessions: Sequence[Session]) -> Iterator[list[Any]]:
    """Yields the frames of all sessions, each of about SLICE_BYTES."""
    frame: list[Any] = [_SESSIONS]
    size = 0
    for session in sessions:
        head = [session.id, session.user, session.ttl_ms, session.used_ms, session.floor]
        numbers = list(session.replies)
        commands = [session.commands[number] for number in numbers]
        frame.append([*head, numbers, commands, list(session.replies.values())])
        size += session.kept_bytes + _ITEM_OVERHEAD_BYTES
        if size >= SLICE_BYTES:
            yield frame
            frame = [_SESSIONS]
            size = 0
    if len(frame) > 1:
        yield frame


def _iter_numbered_frames(kind: int, keys: Iterable[tuple[bytes, Sequence[int]]]) -> Iterator[list[Any]]:
    """Yields frames of the given kind in which each key is followed by its numbers."""
    frame: list[Any] = [kind]
    size = 0
    for key, numbers in keys:
        frame += (key, *numbers)
        size += len(key) + _ITEM_OVERHEAD_BYTES
        if size >= SLICE_BYTES:
            yield frame
            frame = [kind]
            size = 0
    if len(frame) > 1:
        yield frame


def _decode_frames(chunks: Iterable[bytes]) -> Iterator[list[Any]]:
    """Yields the decoded frames from chunks of any size; raises BadState for invalid data."""
    buffer = bytearray()
    saw_magic = False
    for chunk in chunks:
        buffer += chunk
        offset = 0
        if not saw_magic:
            if len(buffer) < len(MAGIC):
                continue
            if buffer[: len(MAGIC)] != MAGIC:
                raise BadState("these bytes are not a snapshot of the key-value store")
            saw_magic = True
            offset = len(MAGIC)
        while len(buffer) - offset >= _LENGTH.size:
            (length,) = _LENGTH.unpack_from(buffer, offset)
            if length > MAX_FRAME_BYTES:
                raise BadState(f"the snapshot has a frame of {length} bytes; it is damaged")
            end = offset + _LENGTH.size + length
            if end > len(buffer):
                break
            try:
                yield _decode(memoryview(buffer)[offset + _LENGTH.size : end])
            except (msgspec.MsgspecError, UnicodeDecodeError, RecursionError) as error:
                raise BadState(f"the snapshot has a frame that cannot be read: {error}") from error
            offset = end
        del buffer[:offset]
    if buffer or not saw_magic:
        raise BadState(f"the snapshot ends in the middle of a frame, {len(buffer)} bytes into it")


def _parse_head(frame: list[Any] | None) -> tuple[int, int, DigestState, int, int]:
    """Returns (applied index, applied term, digest, log time, log version); raises BadState
    or NewerVersion."""
    if frame is None or len(frame) < 2 or frame[0] != _HEAD:
        raise BadState("a snapshot of the key-value store must begin with its head; it is damaged")
    fields = [*frame[2:], 1] if frame[1] == _FIRST_VERSION else frame[2:]
    if frame[1] not in (_FIRST_VERSION, VERSION) or (len(fields) == 5 and fields[4] not in _LOG_VERSIONS):
        raise NewerVersion(
            f"the snapshot has version {frame[1]!r:.20} and this program, {__version__}, reads up to"
            f" {VERSION}, with commands up to version {LOG_VERSION}; run the version that wrote it, the"
            " data is intact"
        )
    try:
        return msgspec.convert(fields, tuple[int, int, DigestState, int, int])
    except msgspec.ValidationError as error:
        raise BadState(f"the snapshot's head cannot be read: {error}") from error


def _load_values(data: Data, frame: list[Any]) -> bytes | None:
    """Adds a frame's keys and values to `data`, and returns its last key; None if the frame is empty.

    Raises BadState for a duplicate key or a malformed frame.
    """
    if len(frame) % 2 == 0:
        raise BadState("the snapshot has a key without a value; it is damaged")
    key: bytes | None = None
    for key, value in zip(frame[1::2], frame[2::2], strict=True):
        if type(key) is not bytes or key in data:
            raise BadState(f"the snapshot has the key {key!r} where a new one belongs; it is damaged")
        if type(value) is list:
            data[key] = ListValue(_check_all_bytes(value), size_of(value), 0)
        elif type(value) is bytes:
            data[key] = value
        else:
            raise BadState(f"the snapshot has the value {value!r}, neither bytes nor a list; it is damaged")
    return key


def _load_collection(data: Data, frame: list[Any]) -> None:
    """Adds a frame's members to their key's collection; raises BadState if malformed or repeated."""
    _, kind, key, *flat_pairs = frame if len(frame) > 3 else (None, None, None)
    items = dict(zip(flat_pairs[::2], flat_pairs[1::2], strict=False))
    if type(key) is not bytes or len(flat_pairs) != 2 * len(items) or not is_valid_collection(kind, items):
        raise BadState(f"the snapshot has a collection {key!r:.40} that cannot be read; it is damaged")
    value = data.setdefault(key, Collection(kind, {}, 0, 0))
    if not isinstance(value, Collection) or value.kind != kind or not value.items.keys().isdisjoint(items):
        raise BadState(f"the snapshot has the key {key!r:.40} twice; it is damaged")
    value.items.update(items)
    value.size += sum(size_of_item(member, payload) for member, payload in items.items())


def _load_deadlines(data: Data, expires: dict[bytes, int], frame: list[Any]) -> None:
    """Adds a frame's deadlines to `expires`; raises BadState if malformed or if a key is missing."""
    keys = frame[1::2]
    deadlines = frame[2::2]
    well_formed = len(keys) == len(deadlines) and all(type(deadline) is int for deadline in deadlines)
    if not well_formed or not all(type(key) is bytes and key in data for key in keys):
        raise BadState("the snapshot has deadlines of keys that are not there; it is damaged")
    expires.update(zip(keys, deadlines, strict=True))


def _extend_list(data: Data, key: bytes | None, frame: list[Any]) -> None:
    """Appends a continuation frame's items to the list at `key`; raises BadState if there is no list."""
    value = None if key is None else data[key]
    if not isinstance(value, ListValue):
        raise BadState("the snapshot continues a list that it did not begin; it is damaged")
    more = _check_all_bytes(frame[1:])
    value.items += more
    value.size += size_of(more)


def _check_all_bytes(items: list[Any]) -> list[bytes]:
    """Returns `items` unchanged, or raises BadState if any item is not a byte string."""
    if not all(type(value) is bytes for value in items):
        raise BadState("the snapshot has a list of other things than bytes; it is damaged")
    return items


def _parse_session(fields: Any) -> Session:
    """Builds a session, with its cached replies, from snapshot fields; raises BadState if malformed."""
    try:
        session_id, user, ttl_ms, used_ms, floor, numbers, fingerprints, results = fields
        replies: dict[int, Result] = dict(zip(numbers, results, strict=True))
        commands: dict[int, Fingerprint] = dict(zip(numbers, fingerprints, strict=True))
    except (TypeError, ValueError) as error:
        raise BadState(f"the snapshot has a session that cannot be read: {error}") from error
    if not all(type(field) is int for field in (session_id, ttl_ms, used_ms, floor, *replies)):
        raise BadState("the snapshot has a session without numbers; it is damaged")
    if type(user) is not str or not all(type(command) is bytes for command in fingerprints):
        raise BadState("the snapshot has a session without a user or its commands' hashes; it is damaged")
    return Session(session_id, user, ttl_ms, used_ms, floor, replies, commands, count_cached_bytes(results))
