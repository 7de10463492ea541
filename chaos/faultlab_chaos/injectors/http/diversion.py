"""The listeners and the nftables table that lead a pod's new connections to a relay.

    table inet faultlab-http-XXXXXX {
        flags owner
        set leased, closed, loads4, loads6, listeners4, listeners6 { flags timeout }
        chain divert {
            type filter hook prerouting priority 0
            iif lo ip ttl 251 accept                      # the relay's own; or all of lo, if that is spared
            ip saddr @loads4 tcp sport 61000-61999 accept # the load's probe of new connections
            tcp dport @leased tcp flags syn / syn,ack ip daddr @listeners4 tproxy to 127.0.0.1:RELAY
        }                                                 # likewise if 0.0.0.0 is in the set, and for IPv6
        chain refuse {
            type filter hook input priority 0             # after the same two exceptions:
            tcp dport @closed tcp flags syn / syn,ack reject with tcp reset
        }
    }

Only the first packet of a connection is diverted, and nothing is translated or tracked. So connections that
the server holds pass untouched, and those that the relay holds outlast the table.

The agent keeps the server's addresses in `listeners`, because the kernels of WSL 2 and Docker Desktop lack
the `socket` match. While nothing listens, the port is `closed`: a restarted server then refuses callers until
the agent has seen it, so no connection gets past the relay.

It fails open three times over: the table ends with the agent, the elements time out with the lease, and
`tproxy` does not match once the relay's listener is gone.

The agent polls for the listener. So callers get a reset instead of a refusal for up to 250 ms after the
server ends, and are still refused for about 25 ms after it listens again.
"""

import errno
import secrets
import socket
import struct
from collections.abc import Collection, Iterator, Mapping
from contextlib import closing, suppress
from ipaddress import IPv4Address, IPv6Address, ip_address
from typing import Final, NamedTuple

from faultlab_chaos import nft_encoding as nft
from faultlab_chaos.contract.http import RELAY_HOP_LIMIT
from faultlab_chaos.contract.traffic import LOAD_PROBE_PORTS
from faultlab_chaos.errors import KernelRefused
from faultlab_chaos.netlink import (
    NETFILTER,
    Message,
    Netlink,
)

NAME_PREFIX: Final = "faultlab-http-"
_MAX_CLOSED_MS: Final = 1000
"""How long a stopped agent can keep callers away from a restarted server."""
_LEASED = "leased"
_CLOSED = "closed"
_INPUT = 1
_META_IIF = 4
_SECOND_REGISTER: Final = 2
_REJECT_WITH_TCP_RESET: Final = 1
_LOOPBACK_INDEX: Final = 1
_TCP_FLAGS_OFFSET = 13
_SYN = b"\x02"
_SYN_AND_ACK = b"\x12"
_BACKLOG: Final = 4096


class _Family(NamedTuple):
    number: socket.AddressFamily
    """Netfilter has the same numbers as sockets."""
    loopback: str
    transparent_option: tuple[int, int]
    hop_limit_offset: int
    source_offset: int
    address_length: int
    loads_set: str
    listeners_set: str


_IPV4: Final = _Family(socket.AF_INET, "127.0.0.1", (socket.SOL_IP, 19), 8, 12, 4, "loads4", "listeners4")
_IPV6: Final = _Family(socket.AF_INET6, "::1", (socket.IPPROTO_IPV6, 75), 7, 8, 16, "loads6", "listeners6")


class Diversion:
    """Redirects new connections to one port of a pod to the relay's listeners.

    Create it in the pod's network namespace. It diverts nothing until `renew` is called. Raises
    KernelRefused.
    """

    def __init__(self, port: int, *, with_loopback: bool) -> None:
        self.name = NAME_PREFIX + secrets.token_hex(3)
        self._table = nft.Table(nft.INET, self.name)
        self.listeners: list[socket.socket] = []
        """The listening sockets that receive the diverted connections, which the relay takes over."""
        self._port = port
        self._netlink = Netlink(NETFILTER)
        try:
            ports = {_IPV4: self._listen(_IPV4)}
            with suppress(OSError):  # A pod without IPv6.
                ports[_IPV6] = self._listen(_IPV6)
            self._netlink.request(nft.transaction(list(self._build_table(ports, with_loopback))))
        except OSError as error:
            self.close()
            raise _make_refusal_error(error) from error

    def renew(
        self, lease_ms: int, listeners: Collection[IPv4Address | IPv6Address], loads: Collection[str]
    ) -> None:
        """Diverts connections to the server's addresses (`listeners`) for `lease_ms` from now.

        Probes from the addresses in `loads` are not diverted.
        """
        port = self._port.to_bytes(2)
        keys = {_LEASED: [port], _CLOSED: [] if listeners else [port]}
        load_addresses = [ip_address(load) for load in loads]
        for family in (_IPV4, _IPV6):
            keys[family.loads_set] = _pack(family, load_addresses)
            keys[family.listeners_set] = _pack(family, listeners)
        messages: list[Message] = []
        for name, set_keys in keys.items():
            timeout_ms = min(lease_ms, _MAX_CLOSED_MS) if name == _CLOSED else lease_ms
            elements = [nft.element(key, max(timeout_ms, 1)) for key in set_keys]
            messages += self._table.replace_elements(name, elements)
        try:
            self._netlink.request(nft.transaction(messages))
        except OSError as error:
            raise _make_refusal_error(error) from error

    def close(self) -> None:
        """Removes the table and closes the listeners. May be called repeatedly."""
        self._netlink.close()
        for listener in self.listeners:
            listener.close()

    def _listen(self, family: _Family) -> int:
        """Opens a transparent listener on the family's loopback address, adds it to `listeners`, and returns
        its port.
        """
        listener = socket.socket(family.number)
        try:
            listener.setsockopt(*family.transparent_option, 1)
            # Accepted sockets inherit this. They have the server's port, which it must be able to bind again.
            listener.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            listener.bind((family.loopback, 0))
            listener.listen(_BACKLOG)
        except OSError:
            listener.close()
            raise
        self.listeners.append(listener)
        return int(listener.getsockname()[1])

    def _build_table(self, ports: Mapping[_Family, int], with_loopback: bool) -> Iterator[Message]:
        """Yields the netlink messages that create the table, its sets and its divert and refuse chains."""
        yield self._table.add(nft.TABLE_OWNER)
        sets = {_LEASED: 2, _CLOSED: 2}
        for family in (_IPV4, _IPV6):
            sets |= dict.fromkeys((family.loads_set, family.listeners_set), family.address_length)
        yield from self._table.add_sets(sets)
        divert: list[bytes] = []
        refuse: list[bytes] = []
        for family, port in ports.items():
            exceptions = _build_exceptions(family, with_loopback)
            divert += [*exceptions, *_build_diversions(family, port)]
            refuse += [*exceptions, _build_refusal(family)]
        yield from self._table.add_chain("divert", nft.PREROUTING, divert)
        yield from self._table.add_chain("refuse", _INPUT, refuse)


def list_table_names() -> list[str]:
    """Returns the names of the diversion tables in the calling thread's network namespace. Raises OSError."""
    with closing(Netlink(NETFILTER)) as netlink:
        return [name for name, _ in nft.dump(netlink, nft.GET_TABLE) if name.startswith(NAME_PREFIX)]


def _pack(family: _Family, addresses: Collection[IPv4Address | IPv6Address]) -> list[bytes]:
    """Returns the addresses that belong to this family, as bytes."""
    return [address.packed for address in addresses if len(address.packed) == family.address_length]


def _build_exceptions(family: _Family, with_loopback: bool) -> list[bytes]:
    """Returns the rules that accept loopback traffic (or only the relay's own) and the load's probes."""
    spared = nft.meta(_META_IIF) + nft.compare(struct.pack("=I", _LOOPBACK_INDEX))
    if with_loopback:
        spared += nft.load(nft.NETWORK_HEADER, family.hop_limit_offset, 1)
        spared += nft.compare(bytes([RELAY_HOP_LIMIT]))

    probe = nft.load(nft.TRANSPORT_HEADER, 0, 2)
    probe += nft.compare(LOAD_PROBE_PORTS[0].to_bytes(2), nft.AT_LEAST)
    probe += nft.compare(LOAD_PROBE_PORTS[-1].to_bytes(2), nft.AT_MOST)
    probe += nft.load(nft.NETWORK_HEADER, family.source_offset, family.address_length)
    probe += nft.look_up(family.loads_set)
    return [_match_tcp(family) + match + nft.accept() for match in (spared, probe)]


def _build_diversions(family: _Family, relay_port: int) -> list[bytes]:
    """Returns the rules that divert a connection if the server listens on its address or on all addresses."""
    length = family.address_length
    destination = nft.load(nft.NETWORK_HEADER, family.source_offset + length, length)
    wildcard = nft.immediate(bytes(length))

    divert = nft.immediate(socket.inet_pton(family.number, family.loopback))
    divert += nft.immediate(relay_port.to_bytes(2), _SECOND_REGISTER)
    registers = nft.number(2, nft.REGISTER), nft.number(3, _SECOND_REGISTER)
    divert += nft.expression("tproxy", nft.number(1, family.number), *registers)
    return [
        _match_syn(family, _LEASED) + address + nft.look_up(family.listeners_set) + divert + nft.accept()
        for address in (wildcard, destination)
    ]


def _build_refusal(family: _Family) -> bytes:
    """Returns the rule that answers a new connection to a port in the `closed` set with a TCP reset."""
    return _match_syn(family, _CLOSED) + nft.expression("reject", nft.number(1, _REJECT_WITH_TCP_RESET))


def _match_tcp(family: _Family) -> bytes:
    """Returns nftables expressions that match TCP packets of the address family."""
    return nft.match_family(family.number) + nft.match_protocol(socket.IPPROTO_TCP)


def _match_syn(family: _Family, ports_set: str) -> bytes:
    """Matches the first packet of a connection to a port in the set."""
    syn = nft.load(nft.TRANSPORT_HEADER, _TCP_FLAGS_OFFSET, 1) + _mask(_SYN_AND_ACK) + nft.compare(_SYN)
    return _match_tcp(family) + syn + nft.load(nft.TRANSPORT_HEADER, 2, 2) + nft.look_up(ports_set)


def _mask(bits: bytes) -> bytes:
    """Returns an nftables expression that ANDs the register with `bits`."""
    registers = nft.number(1, nft.REGISTER), nft.number(2, nft.REGISTER)
    operands = nft.number(3, len(bits)), nft.value(4, bits), nft.value(5, bytes(len(bits)))
    return nft.expression("bitwise", *registers, *operands)


def _make_refusal_error(error: OSError) -> KernelRefused:
    """Converts an OSError to KernelRefused, with advice on the missing privilege or kernel modules."""
    advice = "the node needs Linux 5.12 or later with the modules nf_tables, nft_tproxy and nft_reject_inet"
    if error.errno == errno.EPERM:
        advice = "the agent needs CAP_NET_ADMIN in the pod's network (a privileged container)"
    return KernelRefused(f"cannot divert the pod's connections: {error.strerror}; {advice}", error.errno or 0)
