"""Encodes nftables expressions, messages and transactions. Numbers are from linux/netfilter/nf_tables.h."""

import struct
from collections.abc import Sequence
from typing import Final

from faultlab_chaos.netlink import ACK, CREATE, Message, attribute, nested

SUBSYSTEM: Final = 10
NEW_TABLE = 0
GET_TABLE = 1
DELETE_TABLE = 2
NEW_CHAIN = 3
NEW_RULE = 6
NEW_SET = 9
GET_SET = 10
NEW_ELEMENTS = 12
GET_ELEMENTS = 13
DELETE_ELEMENTS = 14
TABLE_OWNER: Final = 0x2
"""The kernel deletes a table with this flag when the socket that made it is closed."""
SET_TIMEOUT: Final = 0x10
REGISTER: Final = 1
NETWORK_HEADER = 1
TRANSPORT_HEADER = 2
EQUAL = 0
NOT_EQUAL = 1
AT_MOST = 3
AT_LEAST = 5
DROP = 0
ACCEPT = 1
HEADER: Final = struct.Struct("!BBH")
"""The start of every message: the family, a version and a resource id."""
_BATCH_BEGIN, _BATCH_END = 0x10, 0x11
_VERDICT_REGISTER: Final = 0


def number(kind: int, content: int) -> bytes:
    """Encodes an attribute with a 32-bit big-endian number, which may be negative."""
    return attribute(kind, content.to_bytes(4, signed=content < 0))


def value(kind: int, data: bytes) -> bytes:
    """Encodes an attribute with a data value."""
    return nested(kind, attribute(1, data))


def expression(name: str, *attributes: bytes) -> bytes:
    """Encodes one expression of a rule, such as `meta` or `immediate`, with its attributes."""
    return nested(1, attribute(1, name), nested(2, *attributes))


def meta(key: int) -> bytes:
    """Encodes the expression that loads a property of the packet into the register."""
    return expression("meta", number(1, REGISTER), number(2, key))


def load(header: int, offset: int, length: int) -> bytes:
    """Encodes the expression that loads `length` bytes, at `offset` in one of the packet's headers, into the
    register.
    """
    return expression("payload", number(1, REGISTER), number(2, header), number(3, offset), number(4, length))


def immediate(data: bytes, register: int = REGISTER) -> bytes:
    """Encodes the expression that loads constant bytes into a register."""
    return expression("immediate", number(1, register), value(2, data))


def compare(data: bytes, operator: int = EQUAL) -> bytes:
    """Continues the rule only if comparing the register with `data` succeeds."""
    return expression("cmp", number(1, REGISTER), number(2, operator), value(3, data))


def look_up(set_name: str) -> bytes:
    """Continues the rule only if the register's value is in the set."""
    return expression("lookup", attribute(1, set_name), number(2, REGISTER))


def accept() -> bytes:
    """Returns the nftables expression that accepts the packet."""
    return _verdict(ACCEPT)


def drop() -> bytes:
    """Returns the nftables expression that drops the packet."""
    return _verdict(DROP)


def _verdict(code: int) -> bytes:
    """Encodes an expression that sets the packet's nftables verdict to `code`."""
    return expression("immediate", number(1, _VERDICT_REGISTER), nested(2, nested(2, number(1, code))))


def message(family: int, kind: int, table: str, *attributes: bytes, flags: int = CREATE) -> Message:
    """Builds an nftables request about `table`, which asks the kernel for an acknowledgement."""
    body = HEADER.pack(family, 0, 0) + attribute(1, table) + b"".join(attributes)
    return Message(SUBSYSTEM << 8 | kind, body, ACK | flags)


def transaction(messages: Sequence[Message]) -> list[Message]:
    """Wraps the messages in a batch, which the kernel applies atomically."""
    body = HEADER.pack(0, 0, SUBSYSTEM)
    return [Message(_BATCH_BEGIN, body, 0), *messages, Message(_BATCH_END, body, 0)]
