"""The messages between the agent and its shaper: one line of JSON each."""

import msgspec

from faultlab_chaos.contract.effects import Effect
from faultlab_chaos.contract.wire import Counters, InjectionState, PodRef

type Ranges = tuple[tuple[bytes, bytes], ...]
"""Intervals of packed addresses, each as its first and last address."""


class Rule(msgspec.Struct, frozen=True):
    """One injection in one pod, for the packets of one direction."""

    id: str
    pod: PodRef
    peers: tuple[tuple[str, ...], ...]
    ports: tuple[int, ...]
    effects: tuple[Effect, ...]
    seed: int = 0
    ranges: Ranges = ()
    """Hosts outside the cluster, which together count as one more peer."""
    outgoing: bool = False
    """Whether the rule covers the packets that the pod sends to `ranges`, instead of those that arrive."""


class Lease(msgspec.Struct, frozen=True):
    rule: Rule
    pid: int
    inode: int
    """Identifies the network namespace in which the process `pid` must still be."""
    until: float
    """The lease's end on the monotonic clock, so that a request which is read late does not prolong it."""


class Request(msgspec.Struct, frozen=True):
    number: int = 0
    owner: str | None = None
    """The owner whose leases are replaced by `leases`. None changes nothing, and asks about all owners."""
    leases: tuple[Lease, ...] = ()
    counters_of: str | None = None
    """Asks for this injection's counters in place of states."""


class Reply(msgspec.Struct, frozen=True):
    number: int
    states: tuple[InjectionState, ...] = ()
    counters: Counters | None = None
    interfaces: tuple[str, ...] = ()
    """The interfaces in pods that the shaper uses or is just removing."""
