"""The current addresses of members that the load knows by IP address.

A pod that is created again gets another address, and its old one may go to a pod that is no member. A member
keeps its first address as its `host`, and every connection looks that up here, as it would a name in DNS.
"""

from collections.abc import Mapping
from ipaddress import ip_address

from faultlab.contract.member import PeerAddress
from faultlab.load.dialects.contract import Gone

_current: dict[str, str | None] = {}


def first_addresses(members: tuple[PeerAddress, ...]) -> dict[str, str | None]:
    """By member name; members that have a host name are left out."""
    return {member.name: member.host for member in members if is_address(member.host)}


def is_address(host: str) -> bool:
    try:
        ip_address(host)
    except ValueError:
        return False
    return True


def update(members: tuple[PeerAddress, ...], addresses: Mapping[str, str | None]) -> None:
    """Replaces the table of this process. `addresses` is by member name; None means no pod."""
    _current.clear()
    _current.update({each.host: addresses[each.name] for each in members if each.name in addresses})


def current(host: str) -> str | None:
    """None if the member has no pod."""
    return _current.get(host, host)


def to_dial(host: str) -> str:
    """Raises Gone if the member has no pod."""
    address = current(host)
    if address is None:
        raise Gone(f"the pod that was at {host} is gone, and no other has its name")
    return address
