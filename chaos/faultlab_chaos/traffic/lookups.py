"""Resolves a name as a pod's C library would: by its /etc/hosts, and then by its name servers."""

import asyncio
import secrets
from collections.abc import Awaitable, Callable, Iterator
from contextlib import suppress
from ipaddress import ip_address
from typing import Final

from faultlab_chaos.contract.traffic import Found, ProbeOutcome
from faultlab_chaos.traffic import dns

_MAX_HOSTS_BYTES: Final = 1 << 20
_MAX_SERVERS: Final = 3
"""The number of name servers that are tried, as in the C library."""

type Exchange = Callable[[str, bytes], Awaitable[tuple[ProbeOutcome, bytes]]]
"""Sends a query to a name server from inside the pod, and returns the response."""


def read_hosts(pid: int) -> dict[str, list[str]]:
    """Returns the addresses in a process's /etc/hosts, by name."""
    found: dict[str, list[str]] = {}
    for line in dns.read_lines(pid, "/etc/hosts", _MAX_HOSTS_BYTES):
        address, *names = line.partition("#")[0].split() or [""]
        with suppress(ValueError):
            canonical = str(ip_address(address.partition("%")[0]))
            for name in names:
                found.setdefault(name.lower(), []).append(canonical)
    return found


async def look_up(
    name: str, hosts: dict[str, list[str]], resolver: dns.Resolver, exchange: Exchange
) -> Found:
    """Resolves a name from `hosts`, or else tries each name server until one gives a definite answer.

    If none does, returns the last server's failure, or `nxdomain` if there is no server.
    """
    if known := hosts.get(name.lower().rstrip(".")):
        return Found("ok", tuple(known))
    servers = [server for server in resolver.servers[:_MAX_SERVERS] if _is_address(server)]
    outcome: ProbeOutcome = "nxdomain"
    for server in servers:
        found = await _search(name, resolver, server, exchange)
        if found.outcome in ("ok", "nxdomain"):
            return found
        outcome = found.outcome
    return Found(outcome)


async def _search(name: str, resolver: dns.Resolver, server: str, exchange: Exchange) -> Found:
    """Queries one server for the IPv4 and IPv6 addresses of each candidate of the name, and returns those of
    the first candidate that has any.

    Gives up at once if the server times out or is unreachable. Otherwise the outcome of a failed search is
    the first error other than `nxdomain`, or else `nxdomain`.
    """
    failure: ProbeOutcome = "nxdomain"
    for candidate in _list_candidates(name, resolver):
        queries = (_query(candidate, kind, server, exchange) for kind in (dns.TYPE_A, dns.TYPE_AAAA))
        ipv4, ipv6 = await asyncio.gather(*queries)
        if addresses := ipv4.addresses + ipv6.addresses:
            return Found("ok", addresses)
        if ipv4.outcome in ("timeout", "unreachable"):
            return ipv4
        if ipv4.outcome != "ok" and failure == "nxdomain":
            failure = ipv4.outcome
    return Found(failure)


def _list_candidates(name: str, resolver: dns.Resolver) -> Iterator[str]:
    """Returns the full names to try, in the order of resolv.conf(5).

    A name with fewer dots than `ndots` tries the search domains first.
    """
    searched = [] if name.endswith(".") else [f"{name}.{domain}" for domain in resolver.search if domain]
    ordered = [name, *searched] if name.count(".") >= resolver.ndots else [*searched, name]
    return filter(dns.is_valid_name, ordered)


async def _query(name: str, record_type: int, server: str, exchange: Exchange) -> Found:
    """Sends one DNS query to the server, and returns the outcome and the addresses.

    An invalid or mismatched reply counts as `refused`.
    """
    identifier = secrets.token_bytes(2)
    outcome, reply = await exchange(server, dns.encode_query(identifier, name, record_type))
    if outcome != "ok":
        return Found(outcome)
    response = dns.parse_response(reply)
    if response is None or response.id != identifier:
        return Found("refused")
    return Found(response.outcome, dns.list_addresses(reply))


def _is_address(text: str) -> bool:
    """Returns whether the text is an IPv4 or IPv6 address without a zone."""
    with suppress(ValueError):
        return "%" not in str(ip_address(text))
    return False
