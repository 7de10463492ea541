"""The rules that cut a node off. They are a partition's table in the node's own network, with other chains:

    chain input   { iif lo, neighbour discovery, tcp dport AGENT_PORT, saddr in the sets: accept; else drop }
    chain output  { oif lo, neighbour discovery, tcp sport AGENT_PORT, daddr in the sets: accept; else drop }
    chain forward { drop }

The sets hold the addresses of the node's pods, and `LEASE_KEY`. Every drop first looks up that key, so the
cut ends in the kernel when the elements time out. Packets between two pods of the node are forwarded, and
therefore dropped too.
"""

import socket
import sys
from collections.abc import Iterator
from contextlib import closing, contextmanager
from typing import Final

from faultlab_chaos import nft_encoding as nft
from faultlab_chaos.contract.wire import AGENT_PORT
from faultlab_chaos.injectors import nftables
from faultlab_chaos.injectors.partition.tables import (
    ACCEPT_NEIGHBOUR_DISCOVERY,
    Chains,
    Partitions,
    match_addresses,
)

LEASE_KEY: Final = "127.0.0.1"
"""An address that exempts nothing more by being in the sets, because loopback is exempt anyway."""
_INPUT, _FORWARD, _OUTPUT = 1, 2, 3
_META_IIF, _META_OIF = 4, 5
_LOOPBACK_INDEX: Final = 1
_DROP_WHILE_LEASED: Final = nft.immediate(socket.inet_aton(LEASE_KEY)) + nft.look_up("ipv4") + nft.drop()


def _make_rules(*, outgoing: bool) -> list[bytes]:
    """Returns the rules for the packets that the node itself sends or receives."""
    loopback = nft.meta(_META_OIF if outgoing else _META_IIF) + nft.compare(
        _LOOPBACK_INDEX.to_bytes(4, sys.byteorder)
    )
    local_port = nft.load(nft.TRANSPORT_HEADER, 0 if outgoing else 2, 2)
    return [
        loopback + nft.accept(),
        ACCEPT_NEIGHBOUR_DISCOVERY,
        nft.match_protocol(socket.IPPROTO_TCP)
        + local_port
        + nft.compare(AGENT_PORT.to_bytes(2))
        + nft.accept(),
        *match_addresses(nft.accept(), destination=outgoing),
        _DROP_WHILE_LEASED,
    ]


_CHAINS: Final[Chains] = {
    ("input", _INPUT): _make_rules(outgoing=False),
    ("output", _OUTPUT): _make_rules(outgoing=True),
    ("forward", _FORWARD): [_DROP_WHILE_LEASED],
}


@contextmanager
def open_cuts() -> Iterator[Partitions]:
    """Opens the tables of the calling thread's network, which is the node's. Raises KernelRefused."""
    with closing(nftables.Kernel()) as kernel:
        yield Partitions(kernel, _CHAINS)
