"""The envelope of a request that is forwarded to another node: its kind, its group and the command."""

import struct
from typing import NamedTuple

from faultlab.runtime.resp.handler import Kind
from faultlab.systems.raft.kv.command_validation import is_read

from ..placement.shard_map import GroupId
from ..store.steps import CLIENT_STEPS, FIRST_STEP, READ_STEPS, Step
from .covering import COVERED, decode_covered_read
from .keys import read_op
from .rule_book import strip_rule_prefix

_HEAD = struct.Struct("<BH")
_INTERNAL_FLAG = 4
"""Added to the kind of a request that comes from the store itself, not from a client."""
_FOLLOWER_READ_FLAG = 8
"""Added to the kind of a read that a follower may serve too."""
_STEPS = frozenset(map(int, Step))


class Envelope(NamedTuple):
    """A decoded forwarded request."""

    kind: Kind
    is_internal: bool
    """Whether the request comes from the store itself, for a move or for the map."""
    group: GroupId
    command: bytes


def wrap(kind: Kind, is_internal: bool, group: GroupId, command: bytes, follower_read: bool = False) -> bytes:
    """Returns the command behind a header with its kind, flags and group, for forwarding."""
    return (
        _HEAD.pack(kind + _INTERNAL_FLAG * is_internal + _FOLLOWER_READ_FLAG * follower_read, group) + command
    )


def unwrap(data: bytes) -> Envelope:
    """Decodes the output of `wrap`; raises ValueError if the header is missing."""
    if len(data) <= _HEAD.size + 1:
        raise ValueError(f"{len(data)} bytes are not a request")
    kind, group = _HEAD.unpack_from(data)
    return Envelope(Kind(kind % _INTERNAL_FLAG), bool(kind & _INTERNAL_FLAG), group, data[_HEAD.size :])


def allows_follower_read(data: bytes) -> bool:
    """Returns whether a follower may serve the wrapped request too."""
    return bool(data[0] & _FOLLOWER_READ_FLAG)


def validate_request(data: bytes) -> Kind:
    """Returns the kind of a wrapped request; raises ValueError if no node of this version would send it.

    Every member of the group applies what is proposed, so requests from peers are validated first.
    """
    kind, is_internal, _, command = unwrap(data)
    if command[0] == COVERED:
        command = strip_rule_prefix(command)
        if len(command) < 2:
            raise ValueError("a request without a command")
    if command[0] == COVERED:
        decode_covered_read(command)
        if kind is not Kind.READ:
            raise ValueError("a range read that is not marked as a read")
        return kind
    op = read_op(command)
    if FIRST_STEP <= op < 128:
        is_allowed = op in (_STEPS if is_internal else CLIENT_STEPS)
        if not is_allowed or (kind is Kind.READ) != (op in READ_STEPS):
            raise ValueError(f"invalid move step {op}")
    elif is_read(command) != (kind is Kind.READ):
        raise ValueError("a request whose command does not match its declared kind")
    return kind
