"""One transaction of nftables messages over netlink, with pyroute2's encoders and socket.

pyroute2's own `NFTables.table()`, `chain()` and so on send one message a transaction. A cut must come whole
or not at all, so this module hands several messages to the kernel between one begin and one commit.
"""

import errno
import os
import socket
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from typing import Any, Final, NamedTuple

from pyroute2.netlink import NLM_F_ACK, NLM_F_APPEND, NLM_F_CREATE, NLM_F_DUMP, NLM_F_REQUEST
from pyroute2.netlink.exceptions import NetlinkError
from pyroute2.netlink.nfnetlink import NFNL_SUBSYS_NFTABLES, nfgen_msg, nftsocket
from pyroute2.nftables.main import NFTables

from faultlab_chaos.errors import KernelRefused

Message = Any
Attributes = Sequence[tuple[str, Any]]
Expression = tuple[str, Attributes]

PREROUTING: Final = 0
BEFORE_CONNTRACK: Final = -350
"""Conntrack hooks at -200, the raw table at -300: packets of established connections pass here too."""
_BATCH_BEGIN: Final = 0x10
_BATCH_END: Final = 0x11
_ACCEPT: Final = 1
_DROP: Final = 0
_NETWORK_HEADER: Final = 1
_COMMENT_MAX_BYTES: Final = 250
_ANY_FAMILY: Final = 0
_EQUAL: Final = 0
_AT_MOST: Final = 3
_AT_LEAST: Final = 5
_NEXT_HEADER_OFFSET_BYTES: Final = 6
_ICMPV6_TYPE_OFFSET_BYTES: Final = 40
_ICMPV6: Final = 58
_NEIGHBOUR_SOLICITATION: Final = 135
_NEIGHBOUR_ADVERTISEMENT: Final = 136


class Family(NamedTuple):
    """IPv4 or IPv6, and where a packet of it has its source."""

    protocol: int
    address_family: socket.AddressFamily
    source_offset_bytes: int
    address_bytes: int
    key_type: int


IPV4: Final = Family(nftsocket.NFPROTO_IPV4, socket.AF_INET, 12, 4, nftsocket.DATA_TYPE_IPADDR)
IPV6: Final = Family(nftsocket.NFPROTO_IPV6, socket.AF_INET6, 8, 16, nftsocket.DATA_TYPE_IP6ADDR)
_FAMILIES: Final = {family.protocol: family for family in (IPV4, IPV6)}


class Table(NamedTuple):
    """A table of one family; those of two families may have the same name."""

    family: Family
    name: str


class Kernel:
    """nftables of the network namespace in which it was opened."""

    def __init__(self, sockets: NFTables) -> None:
        self._sockets = sockets

    def commit(self, messages: Sequence[Message]) -> None:
        """All of them or none. Raises KernelRefused with the errno of the first that failed."""
        try:
            list(self._sockets.nlm_request_batch([_mark(_BATCH_BEGIN), *messages, _mark(_BATCH_END)]))
        except NetlinkError as error:
            raise _refused(error) from error

    def tables(self) -> set[Table]:
        """All tables of IPv4 and of IPv6."""
        found = self._dump(_ANY_FAMILY, nfgen_msg(), nftsocket.NFT_MSG_GETTABLE)
        return {Table(family, table.get_attr("NFTA_TABLE_NAME")) for family, table in found}

    def set_comments(self, set_name: str) -> dict[Table, bytes]:
        """Table -> the comment of its set of that name (empty where there is none)."""
        comments = {}
        for family, found in self._dump(_ANY_FAMILY, nfgen_msg(), nftsocket.NFT_MSG_GETSET):
            if found.get_attr("NFTA_SET_NAME") == set_name:
                user_data = dict(found.get_attr("NFTA_SET_USERDATA") or [])
                table = Table(family, found.get_attr("NFTA_SET_TABLE"))
                comments[table] = user_data.get("NFTNL_UDATA_SET_COMMENT", b"")
        return comments

    def elements(self, table: Table, set_name: str) -> dict[str, int]:
        """Address -> milliseconds until it times out. Raises KernelRefused if there is no such set."""
        query = nftsocket.nft_set_elem_list_msg()
        query["attrs"] = [["NFTA_SET_ELEM_LIST_TABLE", table.name], ["NFTA_SET_ELEM_LIST_SET", set_name]]
        remaining = {}
        for _, part in self._dump(table.family.protocol, query, nftsocket.NFT_MSG_GETSETELEM):
            for element in part.get_attr("NFTA_SET_ELEM_LIST_ELEMENTS") or []:
                key = element.get_attr("NFTA_SET_ELEM_KEY").get_attr("NFTA_DATA_VALUE")
                left_ms = element.get_attr("NFTA_SET_ELEM_EXPIRATION")
                remaining[socket.inet_ntop(table.family.address_family, key)] = int(left_ms or 0)
        return remaining

    def _dump(self, protocol: int, query: Message, number: int) -> list[tuple[Family, Any]]:
        """Lists the kernel's entries for IPv4 and IPv6."""
        query["nfgen_family"] = protocol
        query["header"]["type"] = NFNL_SUBSYS_NFTABLES << 8 | number
        query["header"]["flags"] = NLM_F_REQUEST | NLM_F_DUMP
        try:
            found = list(self._sockets.nlm_request_batch([query]))
        except NetlinkError as error:
            raise _refused(error) from error
        return [(_FAMILIES[one["nfgen_family"]], one) for one in found if one["nfgen_family"] in _FAMILIES]


@contextmanager
def kernel() -> Iterator[Kernel]:
    """Opens nftables of the calling thread's network namespace, and closes all its descriptors."""
    try:
        sockets = NFTables()
    except OSError as error:
        raise KernelRefused(f"no netfilter netlink here: {error.strerror}", error.errno or 0) from error
    try:
        yield Kernel(sockets)
    finally:
        sockets.close()


def add_table(table: Table) -> Message:
    named = [("NFTA_TABLE_NAME", table.name)]
    return _message(table, nftsocket.nft_table_msg, nftsocket.NFT_MSG_NEWTABLE, NLM_F_CREATE, named)


def delete_table(table: Table) -> Message:
    """Deletes a table with its chains, sets and rules."""
    named = [("NFTA_TABLE_NAME", table.name)]
    return _message(table, nftsocket.nft_table_msg, nftsocket.NFT_MSG_DELTABLE, 0, named)


def add_arrival_chain(table: Table, name: str) -> Message:
    """A base chain that sees every packet that arrives in the namespace, before conntrack does."""
    hook = _nest([("NFTA_HOOK_HOOKNUM", PREROUTING), ("NFTA_HOOK_PRIORITY", BEFORE_CONNTRACK)])
    return _message(
        table,
        nftsocket.nft_chain_msg,
        nftsocket.NFT_MSG_NEWCHAIN,
        NLM_F_CREATE,
        [
            ("NFTA_CHAIN_TABLE", table.name),
            ("NFTA_CHAIN_NAME", name),
            ("NFTA_CHAIN_TYPE", "filter"),
            ("NFTA_CHAIN_HOOK", hook),
            ("NFTA_CHAIN_POLICY", _ACCEPT),
        ],
    )


def add_address_set(table: Table, name: str, comment: bytes) -> Message:
    """A set of addresses, each with its own timeout. A comment that is too long is left out."""
    attributes: list[tuple[str, Any]] = [
        ("NFTA_SET_TABLE", table.name),
        ("NFTA_SET_NAME", name),
        ("NFTA_SET_ID", 1),
        ("NFTA_SET_KEY_TYPE", table.family.key_type),
        ("NFTA_SET_KEY_LEN", table.family.address_bytes),
        ("NFTA_SET_FLAGS", {"NFT_SET_TIMEOUT"}),
    ]
    if comment and len(comment) <= _COMMENT_MAX_BYTES:
        attributes.append(("NFTA_SET_USERDATA", [("NFTNL_UDATA_SET_COMMENT", comment)]))
    return _message(table, nftsocket.nft_set_msg, nftsocket.NFT_MSG_NEWSET, NLM_F_CREATE, attributes)


def add_neighbour_rule(table: Table, chain: str) -> Message:
    """`icmpv6 type 135-136 accept`: neighbour discovery, IPv6's ARP, which tables of IPv4 do not see either.

    Without it who does not hear a neighbour could not send to it: a one-way cut would go both ways.
    """
    return _rule(
        table,
        chain,
        [
            _load(_NEXT_HEADER_OFFSET_BYTES, 1),
            _compare(_EQUAL, _ICMPV6),
            _load(_ICMPV6_TYPE_OFFSET_BYTES, 1),
            _compare(_AT_LEAST, _NEIGHBOUR_SOLICITATION),
            _compare(_AT_MOST, _NEIGHBOUR_ADVERTISEMENT),
            _decide(_ACCEPT),
        ],
    )


def add_drop_rule(table: Table, chain: str, set_name: str) -> Message:
    """`ip saddr @set drop`, or `ip6`."""
    load_source = _load(table.family.source_offset_bytes, table.family.address_bytes)
    look_up: Attributes = [("NFTA_LOOKUP_SET", set_name), ("NFTA_LOOKUP_SREG", 1)]
    return _rule(table, chain, [load_source, ("lookup", look_up), _decide(_DROP)])


def _load(offset_bytes: int, length_bytes: int) -> Expression:
    """A part of the network header into register 1."""
    loaded: Attributes = [
        ("NFTA_PAYLOAD_DREG", 1),
        ("NFTA_PAYLOAD_BASE", _NETWORK_HEADER),
        ("NFTA_PAYLOAD_OFFSET", offset_bytes),
        ("NFTA_PAYLOAD_LEN", length_bytes),
    ]
    return "payload", loaded


def _compare(how: int, byte: int) -> Expression:
    """Goes on with the rule if register 1 compares so."""
    with_byte = _nest([("NFTA_DATA_VALUE", bytes([byte]))])
    return "cmp", [("NFTA_CMP_SREG", 1), ("NFTA_CMP_OP", how), ("NFTA_CMP_DATA", with_byte)]


def _decide(code: int) -> Expression:
    verdict = _nest([("NFTA_DATA_VERDICT", _nest([("NFTA_VERDICT_CODE", code)]))])
    return "immediate", [("NFTA_IMMEDIATE_DREG", 0), ("NFTA_IMMEDIATE_DATA", verdict)]


def _rule(table: Table, chain: str, expressions: Sequence[Expression]) -> Message:
    return _message(
        table,
        nftsocket.nft_rule_msg,
        nftsocket.NFT_MSG_NEWRULE,
        NLM_F_CREATE | NLM_F_APPEND,
        [
            ("NFTA_RULE_TABLE", table.name),
            ("NFTA_RULE_CHAIN", chain),
            (
                "NFTA_RULE_EXPRESSIONS",
                [_nest([("NFTA_EXPR_NAME", name), ("NFTA_EXPR_DATA", _nest(a))]) for name, a in expressions],
            ),
        ],
    )


def flush_set(table: Table, name: str) -> Message:
    """Takes every element out; an empty set is no error."""
    return _message(
        table, nftsocket.nft_set_elem_list_msg, nftsocket.NFT_MSG_DELSETELEM, 0, _elements_of(table, name)
    )


def add_addresses(table: Table, name: str, addresses: Sequence[str], timeout_ms: int) -> Message:
    family = table.family.address_family
    elements = [
        _nest(
            [
                ("NFTA_SET_ELEM_KEY", _nest([("NFTA_DATA_VALUE", socket.inet_pton(family, address))])),
                ("NFTA_SET_ELEM_TIMEOUT", timeout_ms),
            ]
        )
        for address in addresses
    ]
    attributes = [*_elements_of(table, name), ("NFTA_SET_ELEM_LIST_ELEMENTS", elements)]
    return _message(
        table, nftsocket.nft_set_elem_list_msg, nftsocket.NFT_MSG_NEWSETELEM, NLM_F_CREATE, attributes
    )


def _elements_of(table: Table, name: str) -> list[tuple[str, Any]]:
    return [("NFTA_SET_ELEM_LIST_TABLE", table.name), ("NFTA_SET_ELEM_LIST_SET", name)]


def _nest(attributes: Attributes) -> dict[str, Any]:
    return {"attrs": list(attributes)}


def _message(table: Table, kind: Any, number: int, flags: int, attributes: Attributes) -> Message:
    message = kind()
    message["attrs"] = [list(attribute) for attribute in attributes]
    message["header"]["type"] = NFNL_SUBSYS_NFTABLES << 8 | number
    message["header"]["flags"] = NLM_F_REQUEST | NLM_F_ACK | flags
    message["nfgen_family"] = table.family.protocol
    return message


def _mark(number: int) -> Message:
    message = nfgen_msg()
    message["res_id"] = NFNL_SUBSYS_NFTABLES
    message["header"]["type"] = number
    message["header"]["flags"] = NLM_F_REQUEST
    return message


def _refused(error: NetlinkError) -> KernelRefused:
    advice = {
        errno.EPERM: "the agent needs CAP_NET_ADMIN in the pod's network (a privileged container)",
        errno.EOPNOTSUPP: "this kernel has no nftables with sets: load nf_tables (modprobe nf_tables)",
        errno.EINVAL: "this kernel has no nftables (modprobe nf_tables), or one too old for this rule",
        errno.ENOENT: "a table, set or module of nftables is missing (modprobe nf_tables)",
    }.get(error.code, "see GET /v1/capabilities")
    return KernelRefused(f"nftables refused: {os.strerror(error.code)}; {advice}", error.code)
