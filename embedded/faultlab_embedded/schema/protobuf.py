"""Decodes protobuf request bodies, which some kubectl commands send, into their JSON form.

The numbers of the fields are in `protobuf.json`; `tools/protobuf_fields.py` says how its entries read.
"""

import base64
import functools
import json
import struct
from collections.abc import Callable, Iterator
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

from faultlab_embedded.schema.times import format_micro_time, format_time

Object = dict[str, Any]
Table = dict[str, dict[str, str]]
MAGIC = b"k8s\x00"
_KINDS = ""
_NEVER_OMITTED = ("int-or-string", "quantity")


class NotProtobuf(ValueError):
    """The bytes are not an object in Kubernetes' protobuf encoding. The message says why."""


class UnknownKind(ValueError):
    """An object of a kind whose fields are not known here; the message names it."""


@functools.cache
def _load_table() -> Table:
    """Returns the name and type of each message's fields by number, read once from protobuf.json."""
    table: Table = json.loads(Path(__file__).with_name("protobuf.json").read_text())
    return table


def decode(raw: bytes) -> Object:
    """Decodes an object, including its apiVersion and kind. Raises NotProtobuf or UnknownKind."""
    if not raw.startswith(MAGIC):
        raise NotProtobuf("it does not begin with Kubernetes' four bytes for protobuf")
    try:
        envelope = dict(_iter_fields(raw[len(MAGIC) :]))
        type_meta = {number: value.decode() for number, value in _iter_fields(envelope[1])}
        version = type_meta.get(1, "")
        kind = type_meta.get(2, "")
        message = _load_table()[_KINDS].get(f"{version} {kind}")
        if message is None and kind == "DeleteOptions":
            message = "meta/v1.DeleteOptions"
        if message is None:
            raise UnknownKind(f"{version} {kind}")
        return {"apiVersion": version, "kind": kind, **_decode_message(message, envelope.get(2, b""))}
    except (IndexError, KeyError, struct.error, AttributeError, TypeError, UnicodeDecodeError) as error:
        raise NotProtobuf(f"it is cut short or damaged ({type(error).__name__})") from error


def _iter_fields(data: bytes) -> Iterator[tuple[int, Any]]:
    """Yields the (number, value) of each field of a message, except floating-point ones.

    A value is an int or bytes. Raises IndexError or KeyError for damaged data.
    """
    offset = 0
    while offset < len(data):
        tag, offset = _read_varint(data, offset)
        number = tag >> 3
        wire = tag & 7
        if wire == 0:
            value, offset = _read_varint(data, offset)
            yield number, value - (1 << 64) if value >> 63 else value
        elif wire == 2:
            length, offset = _read_varint(data, offset)
            if offset + length > len(data):
                raise IndexError
            yield number, data[offset : offset + length]
            offset += length
        else:
            offset += {1: 8, 5: 4}[wire]  # floating point, which the kinds served here do not have


def _read_varint(data: bytes, offset: int) -> tuple[int, int]:
    """Reads a varint at `offset`, and returns (value, offset after it).

    Raises IndexError if it is cut short or too long.
    """
    value = shift = 0
    while True:
        byte = data[offset]
        offset += 1
        value |= (byte & 0x7F) << shift
        shift += 7
        if byte < 0x80:
            return value, offset
        if shift > 63:
            raise IndexError


def _decode_message(name: str, data: bytes) -> Object:
    """Returns the JSON form of a message of the named type. Unknown fields are skipped."""
    fields_by_number = _load_table()[name]
    result: Object = {}
    for number, value in _iter_fields(data):
        if (entry := fields_by_number.get(str(number))) is None:
            continue  # newer than the table
        field, _, kind = entry.partition(" ")
        kind, omit_empty = kind.removesuffix("?"), kind.endswith("?")
        if not field:
            result |= _decode_value(kind, value)
        elif kind.startswith("[]"):
            result.setdefault(field, []).append(_decode_value(kind[2:], value))
        elif kind.startswith("{}"):
            pair = dict(_iter_fields(value))
            result.setdefault(field, {})[pair.get(1, b"").decode()] = _decode_value(
                kind[2:], pair.get(2, b"")
            )
        else:
            decoded = _decode_value(kind, value)
            if decoded is not None and (decoded or not omit_empty or kind in _NEVER_OMITTED):
                result[field] = decoded
    return result


def _decode_value(kind: str, value: Any) -> Any:
    """Returns the JSON form of one field's value: a message ("@"), a list ("[]") or a scalar."""
    if kind.startswith("@"):
        return _decode_message(kind[1:], value)
    if kind.startswith("[]"):  # a list in a map or list is a message with one field
        return [_decode_value(kind[2:], element) for _, element in _iter_fields(value)]
    return _SCALAR_DECODERS[kind](value)


def _decode_time(value: bytes) -> str | None:
    """Returns a Time message as a timestamp in whole seconds, or None if the message is empty."""
    if not value:
        return None
    return format_time(datetime.fromtimestamp(dict(_iter_fields(value)).get(1, 0), UTC))


def _decode_micro_time(value: bytes) -> str | None:
    """Returns a MicroTime message as a timestamp in microseconds, or None if the message is empty."""
    if not value:
        return None
    parts = dict(_iter_fields(value))
    time = datetime.fromtimestamp(parts.get(1, 0), UTC).replace(microsecond=parts.get(2, 0) // 1000)
    return format_micro_time(time)


def _decode_int_or_string(value: bytes) -> int | str:
    """Returns the string or the integer of an IntOrString message, as its type field says."""
    parts = dict(_iter_fields(value))
    return parts.get(3, b"").decode() if parts.get(1) else int(parts.get(2, 0))


_SCALAR_DECODERS: dict[str, Callable[[Any], Any]] = {
    "string": lambda value: value.decode(),
    "int": int,
    "bool": bool,
    "bytes": lambda value: base64.b64encode(value).decode(),
    "raw": lambda value: json.loads(dict(_iter_fields(value)).get(1) or b"null"),
    "time": _decode_time,
    "micro-time": _decode_micro_time,
    "quantity": lambda value: dict(_iter_fields(value)).get(1, b"0").decode(),
    "int-or-string": _decode_int_or_string,
}
