"""The veth pair and the table that lead one pod's arriving or leaving packets to the shaper and back.

Both vanish with the shaper: one end of the pair is in its private network, and it owns the table.
"""

import array
import errno
import fcntl
import secrets
import socket
import struct
from collections.abc import Mapping
from contextlib import ExitStack, closing, suppress
from typing import Final

from faultlab_chaos import netlink
from faultlab_chaos.agent.namespaces import NetworkNamespace
from faultlab_chaos.contract.address_set import AddressSet
from faultlab_chaos.netlink import ACK, CREATE, Message, Netlink, attribute, nested
from faultlab_chaos.shaping import ruleset

NAME_PREFIX: Final = "faultlab"
POD_END_MAC: Final = bytes.fromhex("02fa01ab0001")
_POD_END_ADDRESS: Final = socket.inet_aton("127.250.171.1")
"""Even loose reverse path filtering drops everything on an interface without an address."""
_MAX_MTU: Final = 65_535

_RTM_NEWLINK = 16
_RTM_DELLINK = 17
_RTM_NEWADDR = 20
_IFLA_ADDRESS = 1
_IFLA_IFNAME = 3
_IFLA_MTU = 4
_IFLA_LINKINFO = 18
_IFLA_AF_SPEC = 26
_IFLA_NET_NS_FD = 28
_IFLA_NUM_TX_QUEUES = 31
_IFLA_NUM_RX_QUEUES = 32
_IFLA_INFO_KIND = 1
_IFLA_INFO_DATA = 2
_VETH_INFO_PEER = 1
_IFLA_INET_CONF = 1
_RP_FILTER = 8
_LOOSE = 2
_IFLA_INET6_ADDR_GEN_MODE = 8
_GENERATE_NONE = b"\x01"
_IFA_LOCAL = 2
_SCOPE_HOST = 254
_SIOCGIFHWADDR = 0x8927
_ARPHRD_ETHER = 1
_SIOCETHTOOL = 0x8946
_ETHTOOL_STXCSUM = 0x17


class Detour:
    """Routes some of one pod's packets, in one direction, through the shaper.

    It diverts nothing until `divert` is called. Raises OSError and NamespaceRefused.
    """

    def __init__(self, pod: NetworkNamespace, *, outgoing: bool = False) -> None:
        self.outgoing = outgoing
        self.name = NAME_PREFIX + secrets.token_hex(3)
        """The name of both interfaces and of the table."""
        with ExitStack() as undo:
            _send_route_messages(_make_add_pair_message(self.name, pod.descriptor))
            undo.callback(self._delete_pair)
            self.index = socket.if_nametoindex(self.name)
            _bring_up(self.name)
            self._nftables = undo.enter_context(closing(pod.run(lambda: Netlink(netlink.NETFILTER))))
            pod.run(self._prepare_pod)
            self.close = undo.pop_all().close

    @property
    def is_intact(self) -> bool:
        """False if somebody has deleted the interface in the pod."""
        try:
            return socket.if_nametoindex(self.name) == self.index
        except OSError:
            return False

    def divert(self, timeouts_ms: Mapping[bytes, int], ranges: AddressSet, ranges_ms: int) -> None:
        """Diverts the packets of exactly these addresses, ports and ranges, each until its timeout."""
        self._nftables.request(ruleset.fill(self.name, timeouts_ms, ranges, ranges_ms))

    def _prepare_pod(self) -> None:
        """Configures the pod's end of the veth pair, and creates the table that diverts packets to it.

        Raises OSError if the pod has no Ethernet interface.
        """
        index = socket.if_nametoindex(self.name)
        with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as control:
            _disable_offloads(control, self.name)
            devices = [
                ruleset.Device(name, number, mac)
                for number, name in socket.if_nameindex()
                if not name.startswith(NAME_PREFIX) and (mac := _read_ethernet_address(control, name))
            ]
        if not devices:
            raise OSError(errno.ENODEV, "the pod has no Ethernet interface")
        loose = nested(socket.AF_INET, nested(_IFLA_INET_CONF, _encode_number(_RP_FILTER, _LOOSE)))
        address = struct.pack("=4BI", socket.AF_INET, 32, 0, _SCOPE_HOST, index)
        _send_route_messages(
            Message(_RTM_NEWLINK, _encode_link(self.name) + nested(_IFLA_AF_SPEC, loose)),
            Message(_RTM_NEWADDR, address + attribute(_IFA_LOCAL, _POD_END_ADDRESS), ACK | CREATE),
        )
        _bring_up(self.name)
        self._nftables.request(
            ruleset.create(ruleset.Device(self.name, index), devices, outgoing=self.outgoing)
        )

    def _delete_pair(self) -> None:
        """Deletes the veth pair, and ignores a failure because the pair may be gone already."""
        with suppress(OSError):  # Somebody else has deleted it.
            _send_route_messages(Message(_RTM_DELLINK, _encode_link(self.name)))


def _make_add_pair_message(name: str, pod_descriptor: int) -> Message:
    """Returns the netlink message that creates a veth pair with one end in the pod's network."""
    # Without a number of queues the kernel makes one per core, then waits for a grace period to remove them.
    end = _encode_link(name) + _encode_number(_IFLA_MTU, _MAX_MTU)
    end += _encode_number(_IFLA_NUM_TX_QUEUES, 1) + _encode_number(_IFLA_NUM_RX_QUEUES, 1)
    peer = end + attribute(_IFLA_ADDRESS, POD_END_MAC) + _encode_number(_IFLA_NET_NS_FD, pod_descriptor)
    veth = attribute(_IFLA_INFO_KIND, "veth") + nested(_IFLA_INFO_DATA, attribute(_VETH_INFO_PEER, peer))
    return Message(_RTM_NEWLINK, end + nested(_IFLA_LINKINFO, veth), ACK | CREATE)


def _bring_up(name: str) -> None:
    """Sets the interface up, without letting the kernel generate an IPv6 address for it."""
    no_address = nested(socket.AF_INET6, attribute(_IFLA_INET6_ADDR_GEN_MODE, _GENERATE_NONE))
    with suppress(OSError):  # A kernel without IPv6.
        _send_route_messages(Message(_RTM_NEWLINK, _encode_link(name) + nested(_IFLA_AF_SPEC, no_address)))
    _send_route_messages(Message(_RTM_NEWLINK, _encode_link(name, up=True)))


def _disable_offloads(control: socket.socket, name: str) -> None:
    """Makes the kernel hand over packets as they would be on a wire: segmented, and with checksums.

    Otherwise one loss would hit 64 kB, and a flipped bit would reach the application unnoticed.
    """
    command = array.array("I", [_ETHTOOL_STXCSUM, 0])
    fcntl.ioctl(control, _SIOCETHTOOL, struct.pack("16sP16x", name.encode(), command.buffer_info()[0]))


def _read_ethernet_address(control: socket.socket, name: str) -> bytes:
    """Returns the interface's MAC address, or empty bytes if it is not an Ethernet interface."""
    reply = fcntl.ioctl(control, _SIOCGIFHWADDR, struct.pack("16s24x", name.encode()))
    return reply[18:24] if struct.unpack_from("H", reply, 16)[0] == _ARPHRD_ETHER else b""


def _encode_link(name: str, *, up: bool = False) -> bytes:
    """Encodes the start of a netlink link message that names the interface and, if `up`, enables it."""
    return struct.pack("=8xII", up, up) + attribute(_IFLA_IFNAME, name)


def _encode_number(kind: int, value: int) -> bytes:
    """Encodes a netlink attribute that holds a 32-bit integer in native byte order."""
    return attribute(kind, struct.pack("=I", value))


def _send_route_messages(*messages: Message) -> None:
    """Sends the messages over a new rtnetlink socket in the current network. Raises OSError."""
    with closing(Netlink(netlink.ROUTE)) as route:
        route.request(messages)
