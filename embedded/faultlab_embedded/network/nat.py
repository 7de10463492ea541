"""The nftables table that sends a pod's connections to a Service's address on to the Service's pods.

    table ip services {
        chain output {
            type nat hook output priority -100
            ip daddr SERVICE tcp dport 80 numgen inc mod 2 == 0 dnat to POD1:8080
            ip daddr SERVICE tcp dport 80 dnat to POD2:8080
        }
    }

The table is in the client's own network namespace, so packets cross the bridge
with the addresses of both pods.

NAT on the bridge would need `br_netfilter`, which ordinary users cannot load. A proxy would hide the client's
address, so faults could not tell who talks to whom.
"""

import errno
import os
import socket
import struct
from collections.abc import Iterator, Sequence
from contextlib import ExitStack
from functools import lru_cache
from ipaddress import ip_address
from typing import Any, Final

from pyroute2.netlink import NETLINK_NETFILTER, NLM_F_ACK, NLM_F_APPEND, NLM_F_CREATE, NLM_F_REQUEST
from pyroute2.netlink.nfnetlink import NFNL_SUBSYS_NFTABLES, nfgen_msg
from pyroute2.netlink.nfnetlink import nftsocket as nft

from faultlab_embedded.network.services import Backend, Forward

Expression = tuple[str, dict[str, Any]]

_TABLE = "services"
_CHAIN = "output"
_BATCH_BEGIN, _BATCH_END = 0x10, 0x11
_OUTPUT = 3
_DESTINATION_NAT_PRIORITY = -100
_NETWORK_HEADER = 1
_TRANSPORT_HEADER = 2
_META_L4PROTO = 16
_EQUAL = 0
_INCREMENTAL = 0
_DNAT = 1
_PROTOCOLS: Final = {"TCP": 6, "UDP": 17, "SCTP": 132}
_CLOSED_PORT: Final = 1
"""A Service without ready pods leads to this port of the node, which refuses the connection."""


@lru_cache(maxsize=8)
def encode_transaction(forwards: tuple[Forward, ...], node_address: str) -> bytes:
    """Encodes an nftables transaction that replaces all rules at once. Open connections keep their pods."""
    family = nft.NFPROTO_IPV6 if ":" in node_address else nft.NFPROTO_IPV4
    hook = _nest_attributes(NFTA_HOOK_HOOKNUM=_OUTPUT, NFTA_HOOK_PRIORITY=_DESTINATION_NAT_PRIORITY)
    chain = {"NFTA_CHAIN_TABLE": _TABLE, "NFTA_CHAIN_NAME": _CHAIN, "NFTA_CHAIN_TYPE": "nat"}
    rule_location = {"NFTA_RULE_TABLE": _TABLE, "NFTA_RULE_CHAIN": _CHAIN}
    changes: list[tuple[Any, int, int, dict[str, Any]]] = [
        (nft.nft_table_msg, nft.NFT_MSG_NEWTABLE, NLM_F_CREATE, {"NFTA_TABLE_NAME": _TABLE}),
        (nft.nft_chain_msg, nft.NFT_MSG_NEWCHAIN, NLM_F_CREATE, {**chain, "NFTA_CHAIN_HOOK": hook}),
        (nft.nft_rule_msg, nft.NFT_MSG_DELRULE, NLM_F_ACK, rule_location),
    ]
    for forward in forwards:
        for rule in _build_rules(forward, family, Backend(node_address, _CLOSED_PORT)):
            steps = [
                _nest_attributes(NFTA_EXPR_NAME=name, NFTA_EXPR_DATA=_nest_attributes(**data))
                for name, data in rule
            ]
            fields = {**rule_location, "NFTA_RULE_EXPRESSIONS": steps}
            changes.append((nft.nft_rule_msg, nft.NFT_MSG_NEWRULE, NLM_F_CREATE | NLM_F_APPEND, fields))
    messages = (
        _encode_message(
            kind(),
            NFNL_SUBSYS_NFTABLES << 8 | number,
            flags,
            nfgen_family=family,
            **_nest_attributes(**fields),
        )
        for kind, number, flags, fields in changes
    )
    begin, end = (
        _encode_message(nfgen_msg(), mark, 0, res_id=NFNL_SUBSYS_NFTABLES)
        for mark in (_BATCH_BEGIN, _BATCH_END)
    )
    return b"".join((begin, *messages, end))


def commit(encoded: bytes, opened: ExitStack) -> None:
    """Applies a transaction in the calling thread's network namespace. Raises OSError.

    `opened` gets the socket. Closing it waits some 10 ms for the old rules to be freed, which must not delay
    the next pod's.
    """
    kind = socket.SOCK_RAW | socket.SOCK_NONBLOCK
    kernel = opened.enter_context(socket.socket(socket.AF_NETLINK, kind, NETLINK_NETFILTER))
    kernel.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, len(encoded) + 4096)
    kernel.send(encoded)
    codes: list[int] = []
    try:  # The kernel has answered before `send` returns: one acknowledgement, and every error.
        while True:
            codes.append(-struct.unpack_from("=i", kernel.recv(4096), 16)[0])
    except BlockingIOError:
        code = next(filter(None, codes), 0 if codes else errno.EPROTO)
    if code:
        raise OSError(code, os.strerror(code))


def _build_rules(forward: Forward, family: int, refuser: Backend) -> Iterator[list[Expression]]:
    """Yields one DNAT rule per backend, which together balance connections round robin.

    Each rule takes every n-th connection that reaches it, where n backends are left. Without backends,
    connections go to `refuser`.
    """
    address = ip_address(forward.address).packed
    match = [
        _load(_NETWORK_HEADER, 16 if family == nft.NFPROTO_IPV4 else 24, len(address)),
        _compare_equal(address),
        ("meta", {"NFTA_META_DREG": 1, "NFTA_META_KEY": _META_L4PROTO}),
        _compare_equal(bytes([_PROTOCOLS[forward.protocol]])),
        _load(_TRANSPORT_HEADER, 2, 2),
        _compare_equal(forward.port.to_bytes(2)),
    ]
    translate = {"NFTA_NAT_TYPE": _DNAT, "NFTA_NAT_FAMILY": family}
    translate |= {"NFTA_NAT_REG_ADDR_MIN": 1, "NFTA_NAT_REG_PROTO_MIN": 2}
    backends: Sequence[Backend] = forward.backends or (refuser,)
    for index, backend in enumerate(backends):
        remaining = len(backends) - index
        counter = {"NFTA_NG_DREG": 1, "NFTA_NG_MODULUS": remaining, "NFTA_NG_TYPE": _INCREMENTAL}
        yield [
            *match,
            *([("numgen", counter), _compare_equal(bytes(4))] if remaining > 1 else []),
            _store(1, ip_address(backend.address).packed),
            _store(2, backend.port.to_bytes(2)),
            ("nat", translate),
        ]


def _load(header: int, offset: int, length: int) -> Expression:
    """Returns the nftables expression that loads bytes of a packet's header into register 1."""
    where = {"NFTA_PAYLOAD_BASE": header, "NFTA_PAYLOAD_OFFSET": offset, "NFTA_PAYLOAD_LEN": length}
    return "payload", {"NFTA_PAYLOAD_DREG": 1, **where}


def _compare_equal(value: bytes) -> Expression:
    """Returns the nftables expression that matches if register 1 equals the value."""
    return "cmp", {
        "NFTA_CMP_SREG": 1,
        "NFTA_CMP_OP": _EQUAL,
        "NFTA_CMP_DATA": _nest_attributes(NFTA_DATA_VALUE=value),
    }


def _store(register: int, value: bytes) -> Expression:
    """Returns the nftables expression that puts a constant value into the register."""
    return "immediate", {
        "NFTA_IMMEDIATE_DREG": register,
        "NFTA_IMMEDIATE_DATA": _nest_attributes(NFTA_DATA_VALUE=value),
    }


def _nest_attributes(**attributes: Any) -> dict[str, Any]:
    """Returns the keyword arguments in the form that pyroute2 takes for nested netlink attributes."""
    return {"attrs": [list(attribute) for attribute in attributes.items()]}


def _encode_message(message: Any, number: int, flags: int, **fields: Any) -> bytes:
    """Returns the bytes of a netlink request, after setting the message's type, flags and fields."""
    message["header"]["type"] = number
    message["header"]["flags"] = NLM_F_REQUEST | flags
    for name, value in fields.items():
        message[name] = value
    message.encode()
    return bytes(message.data)
