"""Sets of IPv4 and IPv6 addresses, stored as intervals. Does no I/O."""

from bisect import bisect_right
from collections.abc import Iterable, Iterator
from functools import lru_cache
from ipaddress import IPv4Network, IPv6Network, ip_address, ip_network, summarize_address_range
from typing import Final


def _to_number(packed: bytes) -> int:
    """Converts a packed address to an integer. A leading byte keeps IPv4 and IPv6 apart on one axis."""
    return int.from_bytes(b"\x01" + packed)


def _to_packed(number: int) -> bytes:
    """Converts an integer from `_to_number` back to a packed IPv4 or IPv6 address."""
    return number.to_bytes(5 if number < 2**33 else 17)[1:]


@lru_cache(maxsize=4096)
def _parse_interval(text: str) -> tuple[int, int]:
    """Returns the first and last address of a network such as `10.0.0.0/8`, as integers."""
    network = ip_network(text, strict=False)
    return _to_number(network.network_address.packed), _to_number(network.broadcast_address.packed)


class AddressSet:
    """An immutable set of IP addresses.

    `&`, `|` and `-` work as for a set, and `in` takes a packed address.
    """

    def __init__(self, intervals: Iterable[tuple[int, int]] = ()) -> None:
        merged: list[tuple[int, int]] = []
        for first, last in sorted(intervals):
            if merged and first <= merged[-1][1] + 1:
                merged[-1] = (merged[-1][0], max(last, merged[-1][1]))
            else:
                merged.append((first, last))
        self._intervals = merged
        self._firsts = [first for first, _ in merged]

    @classmethod
    def of(cls, networks: Iterable[str]) -> AddressSet:
        """Builds a set from addresses and ranges such as `10.0.0.0/8`.

        Raises ValueError for anything else.
        """
        return cls(map(_parse_interval, networks))

    @classmethod
    def from_intervals(cls, intervals: Iterable[tuple[bytes, bytes]]) -> AddressSet:
        """Builds a set from (first, last) pairs of packed addresses, as `intervals` yields them."""
        return cls((_to_number(first), _to_number(last)) for first, last in intervals)

    def __bool__(self) -> bool:
        return bool(self._intervals)

    def __contains__(self, packed: bytes) -> bool:
        number = _to_number(packed)
        index = bisect_right(self._firsts, number) - 1
        return index >= 0 and number <= self._intervals[index][1]

    def __or__(self, other: AddressSet) -> AddressSet:
        return AddressSet([*self._intervals, *other._intervals])

    def __and__(self, other: AddressSet) -> AddressSet:
        return self - (self - other)

    def __sub__(self, other: AddressSet) -> AddressSet:
        remaining: list[tuple[int, int]] = []
        for first, last in self._intervals:
            start = first
            nearest = max(bisect_right(other._firsts, first) - 1, 0)
            for hole_first, hole_last in other._intervals[nearest : bisect_right(other._firsts, last)]:
                if start < hole_first:
                    remaining.append((start, hole_first - 1))
                start = max(start, hole_last + 1)
            if start <= last:
                remaining.append((start, last))
        return AddressSet(remaining)

    def intervals(self) -> Iterator[tuple[bytes, bytes]]:
        """Yields the first and the last address of each interval, in order."""
        for first, last in self._intervals:
            yield _to_packed(first), _to_packed(last)

    def networks(self) -> list[str]:
        """Returns the shortest list from which `of` makes this set. Single addresses have no prefix."""
        networks: list[IPv4Network | IPv6Network] = []
        for first, last in self.intervals():
            networks += summarize_address_range(ip_address(first), ip_address(last))
        return [
            str(network if network.num_addresses > 1 else network.network_address) for network in networks
        ]


NEVER_EXTERNAL: Final = AddressSet.of(
    (
        *("0.0.0.0/8", "127.0.0.0/8", "169.254.0.0/16", "224.0.0.0/4", "255.255.255.255"),
        *("::/127", "::ffff:0:0/96", "fe80::/10", "ff00::/8"),
    )
)
"""Unspecified, loopback, link-local, multicast and broadcast addresses, and IPv4 ones written as IPv6.
Network plugins use link-local ones for gateways, name servers and the kubelet's probes."""
