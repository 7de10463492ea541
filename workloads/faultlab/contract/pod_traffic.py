"""The traffic that a fault met, as the nodes' kernels saw it. It is counted in messages, sent or received."""

from typing import Literal, TypeAlias

import msgspec

Met: TypeAlias = Literal["work", "unclear", "startUp", "nothing", "unmeasured"]
"""What a fault's targets carried before or during it. `nothing` includes chatter, and `unclear` is traffic
that could not be told from chatter. `startUp` is a burst when the load's users started, and no work since."""


class PodTraffic(msgspec.Struct, frozen=True, rename="camel"):
    """One pod's messages from the start of the load to the end of a fault, without the lab's own and the
    kubelet's probes."""

    pod: str
    group: str
    """Its workload if it is part of a service, and else its system."""
    is_target: bool
    work_before: int
    work_during: int
    unclear: int
    chatter: int
    """Messages that also flow without the load, such as keep-alives and scrapes of metrics."""
    share: float | None
    """Its part of all that its group carried, without chatter; None if that was nothing."""


class FaultTraffic(msgspec.Struct, frozen=True, rename="camel"):
    fault: str
    met: Met
    on_links: bool
    """Whether `met` is about the links that the fault affected, and not about all traffic of its pods."""
    pods: tuple[PodTraffic, ...]
    """All members that were measured when the fault began."""
    entry: int | None = None
    """The index of the timeline's entry of which the fault is a round; None if a nemesis drew it."""
    problem: str = ""
    """Why a target could not be measured, if an agent said so."""
