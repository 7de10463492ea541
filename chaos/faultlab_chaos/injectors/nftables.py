"""Reads and changes the nftables tables of partitions. Numbers are from linux/netfilter/nf_tables.h.

A cut must come whole or not at all, so several messages go to the kernel between one begin and one commit.
"""

import errno
import os
import socket
from collections.abc import Sequence
from functools import lru_cache
from typing import Final, NamedTuple

from faultlab_chaos import nft_encoding as nft
from faultlab_chaos.errors import KernelRefused
from faultlab_chaos.netlink import (
    APPEND,
    CREATE,
    NETFILTER,
    Message,
    Netlink,
    attribute,
    nested,
    parse_attributes,
)

PREROUTING: Final = 0
BEFORE_CONNTRACK: Final = -350
"""The chain's priority.

Conntrack hooks at -200 and the raw table at -300, so packets of established connections pass here too.
"""
_TABLE: Final = 1
"""The attribute that names the table, in every type of message."""
_SET_NAME = 2
_SET_FLAGS = 3
_SET_KEY_TYPE = 4
_SET_KEY_LENGTH = 5
_SET_ID = 10
_SET_USER_DATA = 13
_CHAIN_NAME = 3
_CHAIN_HOOK = 4
_CHAIN_POLICY = 5
_CHAIN_TYPE = 7
_RULE_CHAIN = 2
_RULE_EXPRESSIONS = 4
_ELEMENTS = 3
_ELEMENT_KEY = 1
_ELEMENT_TIMEOUT = 4
_ELEMENT_EXPIRATION = 5
_LIST_ITEM = 1
_DATA_VALUE = 1
_COMMENT: Final = 7
"""The type of a set's comment within its user data, as libnftnl defines it."""
_MAX_COMMENT_BYTES: Final = 250
_CACHED_ADDRESSES: Final = 4096
"""The size of the address caches. The same addresses go to many pods, every second."""
_ANY_FAMILY: Final = 0
_NEXT_HEADER_OFFSET_BYTES: Final = 6
_ICMPV6_TYPE_OFFSET_BYTES: Final = 40
_ICMPV6: Final = 58
_NEIGHBOUR_SOLICITATION: Final = 135
_NEIGHBOUR_ADVERTISEMENT: Final = 136


class Family(NamedTuple):
    """An address family, IPv4 or IPv6, with the position of the source address in its packets."""

    protocol: int
    address_family: socket.AddressFamily
    source_offset_bytes: int
    address_bytes: int
    key_type: int


IPV4: Final = Family(2, socket.AF_INET, 12, 4, key_type=7)
IPV6: Final = Family(10, socket.AF_INET6, 8, 16, key_type=8)
_FAMILIES: Final = {family.protocol: family for family in (IPV4, IPV6)}


class Table(NamedTuple):
    """A table of one family; those of two families may have the same name."""

    family: Family
    name: str


class Kernel:
    """A connection to nftables in the network namespace where it was opened.

    Its methods raise KernelRefused.
    """

    def __init__(self) -> None:
        try:
            self._netlink = Netlink(NETFILTER)
        except OSError as error:
            raise KernelRefused(f"no netfilter netlink here: {error.strerror}", error.errno or 0) from error

    def commit(self, messages: Sequence[Message]) -> None:
        """Applies all messages atomically.

        On failure, the error has the errno of the first message that failed.
        """
        try:
            self._netlink.request(nft.transaction(messages))
        except OSError as error:
            raise _make_refusal_error(error) from error

    def tables(self) -> set[Table]:
        """Returns all IPv4 and IPv6 tables."""
        return {table for table, _ in self._dump(nft.GET_TABLE, _ANY_FAMILY)}

    def read_set_comments(self, set_name: str) -> dict[Table, bytes]:
        """Returns the comment of the set with this name in each table, or empty bytes if the set has no
        comment.
        """
        comments: dict[Table, bytes] = {}
        for table, fields in self._dump(nft.GET_SET, _ANY_FAMILY):
            if _decode_text(fields[_SET_NAME]) == set_name:
                data = fields.get(_SET_USER_DATA, b"")
                has_comment = len(data) > 2 and data[0] == _COMMENT
                comments[table] = data[2 : 2 + data[1]].rstrip(b"\0") if has_comment else b""
        return comments

    def read_elements(self, table: Table, set_name: str) -> dict[str, int]:
        """Returns the milliseconds until each address in a set times out.

        Raises KernelRefused without such a set.
        """
        query = attribute(_TABLE, table.name) + attribute(_SET_NAME, set_name)
        remaining: dict[str, int] = {}
        for _, chunk in self._dump(nft.GET_ELEMENTS, table.family.protocol, query):
            for _, element in parse_attributes(chunk.get(_ELEMENTS, b"")):
                fields = dict(parse_attributes(element))
                address = _decode_address(table.family.address_family, fields[_ELEMENT_KEY])
                remaining[address] = int.from_bytes(fields.get(_ELEMENT_EXPIRATION, b""))
        return remaining

    def close(self) -> None:
        self._netlink.close()

    def _dump(self, kind: int, protocol: int, query: bytes = b"") -> list[tuple[Table, dict[int, bytes]]]:
        """Lists the kernel's entries of this kind for IPv4 and IPv6, each with its table and its attributes.

        Raises KernelRefused if the request fails.
        """
        try:
            entries = self._netlink.dump(nft.SUBSYSTEM << 8 | kind, nft.HEADER.pack(protocol, 0, 0) + query)
        except OSError as error:
            raise _make_refusal_error(error) from error
        found: list[tuple[Table, dict[int, bytes]]] = []
        for entry in entries:
            if entry[0] in _FAMILIES:
                fields = dict(parse_attributes(entry[nft.HEADER.size :]))
                found.append((Table(_FAMILIES[entry[0]], _decode_text(fields[_TABLE])), fields))
        return found


def add_table(table: Table) -> Message:
    """Returns the netlink message that creates the table."""
    return _make_message(table, nft.NEW_TABLE, CREATE)


def delete_table(table: Table) -> Message:
    """Returns the message that deletes a table with its chains, sets and rules."""
    return _make_message(table, nft.DELETE_TABLE, 0)


def add_arrival_chain(table: Table, name: str) -> Message:
    """Returns the message that adds a base chain, which sees every packet that arrives in the namespace
    before conntrack does.
    """
    return _make_message(
        table,
        nft.NEW_CHAIN,
        CREATE,
        attribute(_CHAIN_NAME, name),
        attribute(_CHAIN_TYPE, "filter"),
        nested(_CHAIN_HOOK, nft.number(1, PREROUTING), nft.number(2, BEFORE_CONNTRACK)),
        nft.number(_CHAIN_POLICY, nft.ACCEPT),
    )


def add_address_set(table: Table, name: str, comment: bytes) -> Message:
    """Returns the message that adds an empty set of addresses, each with its own timeout.

    A comment that is too long is left out.
    """
    attributes = [
        attribute(_SET_NAME, name),
        nft.number(_SET_ID, 1),
        nft.number(_SET_KEY_TYPE, table.family.key_type),
        nft.number(_SET_KEY_LENGTH, table.family.address_bytes),
        nft.number(_SET_FLAGS, nft.SET_TIMEOUT),
    ]
    if comment and len(comment) <= _MAX_COMMENT_BYTES:
        attributes.append(attribute(_SET_USER_DATA, bytes([_COMMENT, len(comment) + 1]) + comment + b"\0"))
    return _make_message(table, nft.NEW_SET, CREATE, *attributes)


def add_neighbour_rule(table: Table, chain: str) -> Message:
    """Adds the rule `icmpv6 type 135-136 accept` for neighbour discovery, which is IPv6's ARP.

    IPv4 tables do not see ARP either. Without this rule, a pod that drops a neighbour's packets could not
    send to that neighbour, so a one-way cut would go both ways.
    """
    return _make_rule_message(
        table,
        chain,
        [
            nft.load(nft.NETWORK_HEADER, _NEXT_HEADER_OFFSET_BYTES, 1),
            nft.compare(bytes([_ICMPV6])),
            nft.load(nft.NETWORK_HEADER, _ICMPV6_TYPE_OFFSET_BYTES, 1),
            nft.compare(bytes([_NEIGHBOUR_SOLICITATION]), nft.AT_LEAST),
            nft.compare(bytes([_NEIGHBOUR_ADVERTISEMENT]), nft.AT_MOST),
            nft.accept(),
        ],
    )


def add_drop_rule(table: Table, chain: str, set_name: str) -> Message:
    """Returns the message that adds the rule `ip saddr @set drop`, or its `ip6` equivalent."""
    load_source = nft.load(nft.NETWORK_HEADER, table.family.source_offset_bytes, table.family.address_bytes)
    return _make_rule_message(table, chain, [load_source, nft.look_up(set_name), nft.drop()])


def flush_set(table: Table, name: str) -> Message:
    """Removes all elements of a set. An empty set is no error."""
    return _make_message(table, nft.DELETE_ELEMENTS, 0, attribute(_SET_NAME, name))


def add_addresses(table: Table, name: str, addresses: Sequence[str], timeout_ms: int) -> Message:
    """Returns the netlink message that adds the addresses to the set `name` for `timeout_ms`."""
    family = table.family.address_family
    elements = nested(_ELEMENTS, *(_encode_element(family, address, timeout_ms) for address in addresses))
    return _make_message(table, nft.NEW_ELEMENTS, CREATE, attribute(_SET_NAME, name), elements)


@lru_cache(maxsize=_CACHED_ADDRESSES)
def _encode_element(family: socket.AddressFamily, address: str, timeout_ms: int) -> bytes:
    """Encodes an address and its timeout as one element of an nftables set."""
    key = nft.value(_ELEMENT_KEY, socket.inet_pton(family, address))
    return nested(_LIST_ITEM, key, attribute(_ELEMENT_TIMEOUT, timeout_ms.to_bytes(8)))


@lru_cache(maxsize=_CACHED_ADDRESSES)
def _decode_address(family: socket.AddressFamily, key: bytes) -> str:
    """Returns the IP address in a set element's key attribute, as text."""
    return socket.inet_ntop(family, dict(parse_attributes(key))[_DATA_VALUE])


def _make_rule_message(table: Table, chain: str, expressions: Sequence[bytes]) -> Message:
    """Returns the netlink message that appends a rule with these expressions to the chain."""
    body = attribute(_RULE_CHAIN, chain), nested(_RULE_EXPRESSIONS, *expressions)
    return _make_message(table, nft.NEW_RULE, CREATE | APPEND, *body)


def _decode_text(value: bytes) -> str:
    """Decodes a NUL-terminated netlink string, replacing invalid bytes."""
    return value.rstrip(b"\0").decode(errors="replace")


def _make_message(table: Table, kind: int, flags: int, *attributes: bytes) -> Message:
    """Returns an nftables message of type `kind` that addresses the table."""
    return nft.message(table.family.protocol, kind, table.name, *attributes, flags=flags)


def _make_refusal_error(error: OSError) -> KernelRefused:
    """Converts an OSError from nftables to KernelRefused, with advice that depends on the errno."""
    code = error.errno or 0
    advice = {
        errno.EPERM: "the agent needs CAP_NET_ADMIN in the pod's network (a privileged container)",
        errno.EOPNOTSUPP: "this kernel has no nftables with sets: load nf_tables (modprobe nf_tables)",
        errno.EINVAL: "this kernel has no nftables (modprobe nf_tables), or one too old for this rule",
        errno.ENOENT: "a table, set or module of nftables is missing (modprobe nf_tables)",
    }.get(code, "see GET /v1/capabilities")
    return KernelRefused(f"nftables refused: {os.strerror(code)}; {advice}", code)
