"""The messages between the agent and a relay: one line of JSON each."""

import msgspec

from faultlab_chaos.contract.http import HttpRule, Probe, RelayCounts


class Settings(msgspec.Struct, frozen=True):
    port: int
    """The server's port. The relay connects to it at the address that the caller dialled."""
    probes: tuple[Probe, ...] = ()
    max_connections: int = 4096


class Lease(msgspec.Struct, frozen=True):
    rule: HttpRule
    until: float
    """When the rule ends by itself, on the monotonic clock. The requests that it delays then continue."""


class Request(msgspec.Struct, frozen=True):
    number: int = 0
    leases: tuple[Lease, ...] | None = None
    """Replaces all rules. None changes nothing."""
    drain_until: float | None = None
    """If set, the relay stops accepting, and closes each connection between two requests.

    Connections that are left at this time on the monotonic clock are reset. The relay keeps answering the
    agent.
    """


class Reply(msgspec.Struct, frozen=True):
    number: int
    counts: RelayCounts
