"""Encodes nftables expressions, messages and transactions. Numbers are from linux/netfilter/nf_tables.h."""

import struct
from collections.abc import Iterable, Mapping, Sequence
from functools import lru_cache
from typing import Final, NamedTuple

from faultlab_chaos.netlink import ACK, APPEND, CREATE, Message, Netlink, attribute, nested, parse_attributes

INET = 1
NETDEV = 5
PREROUTING = 0
GET_TABLE = 1
GET_SET = 10
GET_ELEMENTS = 13
TABLE_OWNER: Final = 0x2
"""The kernel deletes a table with this flag when the socket that made it is closed."""
SET_TIMEOUT: Final = 0x10
_KEY_TYPES: Final = {4: 7, 16: 8, 2: 13}
"""nft's data types of IPv4 addresses, IPv6 addresses and ports, by their length in bytes."""
REGISTER: Final = 1
NETWORK_HEADER = 1
TRANSPORT_HEADER = 2
EQUAL = 0
NOT_EQUAL = 1
AT_MOST = 3
AT_LEAST = 5
DROP = 0
ACCEPT = 1
_SUBSYSTEM: Final = 10
_NEW_TABLE = 0
_DELETE_TABLE = 2
_NEW_CHAIN = 3
_NEW_RULE = 6
_NEW_SET = 9
_NEW_ELEMENTS = 12
_DELETE_ELEMENTS = 14
_META_NFPROTO = 15
_META_L4PROTO = 16
_ELEMENTS_PER_MESSAGE: Final = 500
_HEADER: Final = struct.Struct("!BBH")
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


def match_family(family: int) -> bytes:
    """Continues a rule of an `INET` table only for packets of this family, such as `socket.AF_INET6`."""
    return meta(_META_NFPROTO) + compare(bytes([family]))


def match_protocol(protocol: int) -> bytes:
    """Continues the rule only for packets of this transport protocol, such as `socket.IPPROTO_TCP`."""
    return meta(_META_L4PROTO) + compare(bytes([protocol]))


def accept() -> bytes:
    """Returns the nftables expression that accepts the packet."""
    return _verdict(ACCEPT)


def drop() -> bytes:
    """Returns the nftables expression that drops the packet."""
    return _verdict(DROP)


def _verdict(code: int) -> bytes:
    """Encodes an expression that sets the packet's nftables verdict to `code`."""
    return expression("immediate", number(1, _VERDICT_REGISTER), nested(2, nested(2, number(1, code))))


def element(key: bytes, timeout_ms: int) -> bytes:
    """Encodes an element of a set. To the kernel, a timeout of 0 means forever."""
    return _encode_element_prefix(key) + timeout_ms.to_bytes(8)


@lru_cache(maxsize=4096)
def _encode_element_prefix(key: bytes) -> bytes:
    """Encodes an element without its timeout. Cached, as the same keys go to many pods every second."""
    return nested(1, value(1, key), attribute(4, bytes(8)))[:-8]


class Table(NamedTuple):
    """Builds the messages that change one table. Each asks the kernel for an acknowledgement."""

    family: int
    name: str

    def add(self, flags: int = 0) -> Message:
        """Creates the table. An existing one is no error."""
        return self._build_message(_NEW_TABLE, number(2, flags))

    def delete(self) -> Message:
        """Deletes the table with its chains, sets and rules."""
        return self._build_message(_DELETE_TABLE, flags=0)

    def add_sets(
        self, names: Mapping[str, int], *attributes: bytes, flags: int = SET_TIMEOUT
    ) -> list[Message]:
        """Adds empty sets. `names` gives the length of each one's keys."""
        messages: list[Message] = []
        for name, length in names.items():
            # The kernel demands an id, but our rules find their sets by name.
            key = number(4, _KEY_TYPES[length]) + number(5, length) + number(10, len(messages))
            messages.append(
                self._build_message(_NEW_SET, attribute(2, name), number(3, flags), key, *attributes)
            )
        return messages

    def add_chain(
        self, name: str, hook: int, rules: Iterable[bytes], *, priority: int = 0, device: str = ""
    ) -> list[Message]:
        """Adds a filter chain that accepts whatever its rules do not decide. `NETDEV` needs a `device`."""
        attached = nested(4, number(1, hook), number(2, priority), attribute(3, device) if device else b"")
        chain = self._build_message(_NEW_CHAIN, attribute(3, name), attached, attribute(7, "filter"))
        return [chain] + [
            self._build_message(_NEW_RULE, attribute(2, name), nested(4, rule), flags=CREATE | APPEND)
            for rule in rules
        ]

    def replace_elements(self, name: str, elements: Sequence[bytes]) -> list[Message]:
        """Empties a set and fills it again. Kernels before 6.12 cannot change an element's timeout."""
        messages = [self._build_message(_DELETE_ELEMENTS, attribute(2, name), flags=0)]
        for start in range(0, len(elements), _ELEMENTS_PER_MESSAGE):
            batch = nested(3, *elements[start : start + _ELEMENTS_PER_MESSAGE])
            messages.append(self._build_message(_NEW_ELEMENTS, attribute(2, name), batch))
        return messages

    def _build_message(self, kind: int, *attributes: bytes, flags: int = CREATE) -> Message:
        body = _HEADER.pack(self.family, 0, 0) + attribute(1, self.name) + b"".join(attributes)
        return Message(_SUBSYSTEM << 8 | kind, body, ACK | flags)


def dump(netlink: Netlink, kind: int, query: bytes = b"") -> list[tuple[str, dict[int, bytes]]]:
    """Lists the entries of one kind in `INET` tables, as (table's name, attributes). Raises OSError."""
    entries = netlink.dump(_SUBSYSTEM << 8 | kind, _HEADER.pack(INET, 0, 0) + query)
    parsed = (dict(parse_attributes(entry[_HEADER.size :])) for entry in entries)
    return [(fields[1].rstrip(b"\0").decode(errors="replace"), fields) for fields in parsed]


def transaction(messages: Sequence[Message]) -> list[Message]:
    """Wraps the messages in a batch, which the kernel applies atomically."""
    body = _HEADER.pack(0, 0, _SUBSYSTEM)
    return [Message(_BATCH_BEGIN, body, 0), *messages, Message(_BATCH_END, body, 0)]
