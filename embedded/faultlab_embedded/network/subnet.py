"""Chooses the pods' IPv4 subnet so that their addresses belong to nobody else.

Pod addresses exist only inside the world. A client that dials one from outside follows the machine's routes,
and must not reach another host that way.
"""

import re
from collections.abc import Iterator
from ipaddress import IPv4Network
from pathlib import Path
from typing import Final

SUBNETS: Final = ("198.18.0.0/15", "198.19.0.0/16", "240.88.0.0/16", "248.88.0.0/16")
"""The candidates: the benchmarking range of RFC 2544; its upper half, as some VPNs take the lower; class E.
"""

_ROUTES: Final = Path("/proc/net/fib_trie")
"""The kernel's routes. Unlike /proc/net/route it lists all routing tables, and VPNs often have their own."""
_DEAD_ENDS: Final = frozenset({"BLACKHOLE", "UNREACHABLE", "PROHIBIT", "THROW"})
_MIN_PREFIX_LENGTH: Final = 8
"""Anything wider is the default route or a part of it, such as a VPN's 128.0.0.0/1."""


def choose_subnet(routes: Path = _ROUTES) -> str:
    """Returns the first of SUBNETS that overlaps none of the machine's routes, or else the last."""
    try:
        routed = list(_parse_destinations(routes.read_text()))
    except OSError:
        routed = []
    return next(
        (subnet for subnet in SUBNETS if not any(map(IPv4Network(subnet).overlaps, routed))), SUBNETS[-1]
    )


def _parse_destinations(fib_trie: str) -> Iterator[IPv4Network]:
    """Yields the routed networks in the text of /proc/net/fib_trie, except dead ends and very wide ones."""
    for address, entries in re.findall(r"\|-- (\S+)((?:\s+/.*)+)", fib_trie):
        for prefix, kind in re.findall(r"/(\d+) \S+ (\w+)", entries):
            if kind not in _DEAD_ENDS and int(prefix) >= _MIN_PREFIX_LENGTH:
                yield IPv4Network((address, int(prefix)))
