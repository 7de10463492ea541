"""The pods' traffic, as the nodes' kernels saw it: the messages that a fault met, and the links in use."""

from typing import Final, Literal

import msgspec

type TrafficKind = Literal["work", "unclear", "startUp", "nothing", "unmeasured"]
"""What a fault's targets carried before or during it.

`nothing` includes background traffic, and `unclear` is traffic that could not be distinguished from that.
`startUp` is a burst when the load's users started, and no work since.
"""
UNKNOWN_CALLER: Final = "(unknown)"
"""The `caller` of work that came from no member's address, as through a gateway. No pod has this name."""


class PodTraffic(msgspec.Struct, frozen=True, rename="camel"):
    """One pod's messages from the start of the load to the end of a fault, without the lab's own and the
    kubelet's probes."""

    pod: str
    group: str
    """The pod's workload if it is part of a service, and otherwise its system."""
    is_target: bool
    work_before: int
    work_during: int
    unclear: int
    chatter: int
    """The background traffic: messages that also flow without the load, such as keep-alives and scrapes of
    metrics.
    """
    share: float | None
    """The pod's share of all that its group carried, without background traffic; None if the group carried
    nothing.
    """


class FaultTraffic(msgspec.Struct, frozen=True, rename="camel"):
    """The traffic that one fault met, for each measured pod."""

    fault: str
    met: TrafficKind
    on_links: bool
    """Whether `met` is about the links that the fault affected, and not about all traffic of its pods."""
    pods: tuple[PodTraffic, ...]
    """All members that were measured when the fault began."""
    entry: int | None = None
    """The index of the timeline's entry of which the fault is a round; None if a nemesis drew it."""
    problem: str = ""
    """Why a target could not be measured, if an agent said so."""


class Link(msgspec.Struct, frozen=True, rename="camel"):
    """The traffic from one caller to a port of a member pod, in a run without faults."""

    caller: str
    """The pod that opened the connections, or UNKNOWN_CALLER."""
    callee: str
    """The pod that accepted them, also if it was reached through a Service's cluster IP."""
    port: int
    """The port of the callee's pod, which may differ from its Service's."""
    protocol: str
    """`tcp` or `udp`."""
    bytes: int
    """The payload in both directions while the link was watched. An estimate if the callee was very busy."""
    carries_work: bool
    """False if the link had only background traffic, such as heartbeats or health checks."""
