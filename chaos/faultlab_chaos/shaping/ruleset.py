"""The nftables tables that divert a pod's packets. Numbers are from linux/netfilter/nf_tables.h.

    table netdev faultlabXXXXXX {
        flags owner
        set ipv4, ipv6, ports { flags timeout }
        set ranges4, ranges6 { flags interval, timeout }
        chain eth0 {
            type filter hook ingress device eth0 priority 0
            meta pkttype != host accept
            icmpv6 type >= 130 accept                  # neighbour discovery belongs to eth0
            udp payload "faultlab-probe " accept
            ip saddr @ipv4 fwd to faultlabXXXXXX       # likewise ip6 saddr, the ranges and source ports
        }
    }

The table for leaving packets needs Linux 5.17. It has the same sets, and these chains:

        chain eth0 {
            type filter hook egress device eth0 priority 0
            meta mark RETURNED meta mark set 0 accept
            icmpv6 type >= 130 accept
            ip daddr @ranges4 fwd to faultlabXXXXXX    # likewise ip6 daddr
        }
        chain faultlabXXXXXX {
            type filter hook ingress device faultlabXXXXXX priority 0
            ether saddr ETH0 meta mark set RETURNED fwd to eth0
        }

A table fails open twice over. The kernel deletes an `owner` table when the socket that made it is closed, and
the elements time out with their leases while that socket's process is merely stopped.
"""

import socket
import struct
from collections.abc import Iterable, Mapping
from functools import lru_cache
from typing import Final, NamedTuple

from faultlab_chaos import nft_encoding as nft
from faultlab_chaos.contract.address_set import AddressSet
from faultlab_chaos.contract.traffic import BYPASS_PREFIX
from faultlab_chaos.netlink import Message, nested

_SETS: Final = {"ipv4": 4, "ipv6": 16, "ports": 2}
"""The length of each set's keys, in bytes."""
_RANGE_SETS: Final = {"ranges4": 4, "ranges6": 16}
_RETURNED: Final = struct.pack("=I", 0xFA01AB00)
"""The mark of a leaving packet that has been through the shaper."""
_SET_INTERVAL = 0x4
_INTERVAL_END = 0x1
_INGRESS = 0
_EGRESS = 1
_LINK_HEADER: Final = 0
_META_PROTOCOL = 1
_META_MARK = 3
_META_PKTTYPE = 19
_FIRST_LINK_LOCAL_ICMPV6_TYPE: Final = 130


class Device(NamedTuple):
    name: str
    number: int
    """The interface index."""
    mac: bytes = b""


def create(detour: Device, devices: Iterable[Device], *, outgoing: bool) -> list[Message]:
    """Returns a transaction that makes the table, with empty sets. It has the name of the detour."""
    table = nft.Table(nft.NETDEV, detour.name)
    messages = [
        table.add(nft.TABLE_OWNER),
        *table.add_sets(_SETS),
        *table.add_sets(_RANGE_SETS, flags=nft.SET_TIMEOUT | _SET_INTERVAL),
    ]
    return_rules: list[bytes] = []
    for device in devices:
        if outgoing:
            messages += table.add_chain(device.name, _EGRESS, _build_egress_rules(detour), device=device.name)
            is_from_device = nft.load(_LINK_HEADER, 6, 6) + nft.compare(device.mac)
            return_rules.append(is_from_device + _set_mark(_RETURNED) + _forward(device))
        else:
            messages += table.add_chain(
                device.name, _INGRESS, _build_ingress_rules(detour), device=device.name
            )
    if return_rules:
        messages += table.add_chain(detour.name, _INGRESS, return_rules, device=detour.name)
    return nft.transaction(messages)


def fill(detour: str, timeouts_ms: Mapping[bytes, int], ranges: AddressSet, ranges_ms: int) -> list[Message]:
    """Returns a transaction that replaces the diverted source addresses, source ports and ranges.

    To the kernel a timeout of 0 means forever, so such elements are left out.
    """
    table = nft.Table(nft.NETDEV, detour)
    messages: list[Message] = []
    for name, length in _SETS.items():
        elements = [
            nft.element(key, timeout_ms)
            for key, timeout_ms in timeouts_ms.items()
            if len(key) == length and timeout_ms > 0
        ]
        messages += table.replace_elements(name, elements)
    for name, length in _RANGE_SETS.items():
        elements = [
            nft.element(first, ranges_ms) + _encode_interval_end(last)
            for first, last in ranges.intervals()
            if len(first) == length and ranges_ms > 0
        ]
        messages += table.replace_elements(name, elements)
    return nft.transaction(messages)


@lru_cache(maxsize=4096)
def _encode_interval_end(last: bytes) -> bytes:
    """Encodes the set element that ends an interval.

    An interval that reaches the highest address has none.
    """
    if last == b"\xff" * len(last):
        return b""
    following = (int.from_bytes(last) + 1).to_bytes(len(last))
    return nested(1, nft.value(1, following), nft.number(3, _INTERVAL_END))


def _build_ingress_rules(detour: Device) -> list[bytes]:
    """Returns the rules that forward arriving packets to the detour by source address or source port."""
    forward = _forward(detour)
    ipv4 = _match_ethertype(0x0800)
    ipv6 = _match_ethertype(0x86DD)
    tcp = nft.match_protocol(socket.IPPROTO_TCP)
    udp = nft.match_protocol(socket.IPPROTO_UDP)
    return [
        nft.meta(_META_PKTTYPE) + nft.compare(bytes([socket.PACKET_HOST]), nft.NOT_EQUAL) + nft.accept(),
        _match_neighbour_discovery() + nft.accept(),
        udp
        + nft.load(nft.TRANSPORT_HEADER, 8, len(BYPASS_PREFIX))
        + nft.compare(BYPASS_PREFIX)
        + nft.accept(),
        ipv4 + _match_set(nft.NETWORK_HEADER, 12, "ipv4") + forward,
        ipv6 + _match_set(nft.NETWORK_HEADER, 8, "ipv6") + forward,
        ipv4 + _match_set(nft.NETWORK_HEADER, 12, "ranges4") + forward,
        ipv6 + _match_set(nft.NETWORK_HEADER, 8, "ranges6") + forward,
        udp + _match_set(nft.TRANSPORT_HEADER, 0, "ports") + forward,
        tcp + _match_set(nft.TRANSPORT_HEADER, 0, "ports") + forward,
    ]


def _build_egress_rules(detour: Device) -> list[bytes]:
    """Returns the rules that forward leaving packets to the detour by destination address.

    Packets that return from the shaper pass.
    """
    return [
        nft.meta(_META_MARK) + nft.compare(_RETURNED) + _set_mark(bytes(4)) + nft.accept(),
        _match_neighbour_discovery() + nft.accept(),
        _match_ethertype(0x0800) + _match_set(nft.NETWORK_HEADER, 16, "ranges4") + _forward(detour),
        _match_ethertype(0x86DD) + _match_set(nft.NETWORK_HEADER, 24, "ranges6") + _forward(detour),
    ]


def _match_ethertype(number: int) -> bytes:
    """Returns nftables expressions that match frames with this EtherType."""
    return nft.meta(_META_PROTOCOL) + nft.compare(number.to_bytes(2))


def _match_neighbour_discovery() -> bytes:
    """Returns nftables expressions that match link-local ICMPv6 types, such as neighbour discovery."""
    link_local = nft.load(nft.TRANSPORT_HEADER, 0, 1) + nft.compare(
        bytes([_FIRST_LINK_LOCAL_ICMPV6_TYPE]), nft.AT_LEAST
    )
    return nft.match_protocol(socket.IPPROTO_ICMPV6) + link_local


def _forward(device: Device) -> bytes:
    """Returns nftables expressions that send the packet out through the device."""
    return nft.immediate(struct.pack("=I", device.number)) + nft.expression(
        "fwd", nft.number(1, nft.REGISTER)
    )


def _set_mark(mark: bytes) -> bytes:
    """Returns nftables expressions that set the packet's mark."""
    return nft.immediate(mark) + nft.expression(
        "meta", nft.number(2, _META_MARK), nft.number(3, nft.REGISTER)
    )


def _match_set(header: int, offset: int, name: str) -> bytes:
    """Returns nftables expressions that look up a header field in the set."""
    return nft.load(header, offset, (_SETS | _RANGE_SETS)[name]) + nft.look_up(name)
