"""`POST /v1/meter` (`ReadMeters` -> `MeterReadings`): the messages that pods have sent and received.

The first request that names a pod starts its meter, and each further one returns what is new. A meter ends
when its reader no longer names the pod, or has not asked for `LEASE_S`.
"""

from typing import Annotated, Final

import msgspec
from msgspec import Meta

from faultlab_chaos.contract.wire import PodRef

LEASE_S: Final = 10.0
MAX_SIZES: Final = 16
"""The maximum number of distinct sizes per flow and reading. Further sizes count as `OTHER_SIZE`."""

CONNECT: Final = 0
"""A special value of `Count.size`: an attempt to open a TCP connection."""
SCRAPE: Final = -1
"""A special value of `Count.size`: an HTTP request for metrics, or its response."""
OTHER_SIZE: Final = -2


class ReadMeters(msgspec.Struct, frozen=True, rename="camel"):
    reader: Annotated[str, Meta(min_length=1, max_length=128)]
    """Each reader has meters of its own."""
    pods: Annotated[tuple[PodRef, ...], Meta(max_length=1024)]


class Count(msgspec.Struct, frozen=True, array_like=True):
    """The number of messages of one size and direction.

    A message is a datagram, or the data that one side of a TCP connection sent in one burst.
    """

    sent: bool
    size: int
    """The payload in bytes, or one of the constants above."""
    messages: int


class Flow(msgspec.Struct, frozen=True, array_like=True):
    """A pod's traffic with one address and server port."""

    peer: str
    """Empty for the node itself, from which the kubelet's probes come."""
    port: int
    """The server's port, or 0 if it cannot be distinguished from the client's."""
    is_client: bool
    """Whether the pod is the client, so that `port` is the peer's port."""
    counts: tuple[Count, ...]
    connections: int = 1
    """How many TCP connections carried these messages; 1 for other protocols."""
    protocol: str = "tcp"
    """`tcp`, `udp`, or empty for any other."""
    payload_bytes: int = 0
    """The total size of these messages."""


class MeterReading(msgspec.Struct, frozen=True, rename="camel", omit_defaults=True):
    flows: tuple[Flow, ...] = ()
    is_first: bool = False
    """Whether this request started the meter."""
    is_sample: bool = False
    """Whether the pod was too busy for every packet to be examined.

    The counts are then estimates, and may lack a small flow.
    """
    problem: str = ""
    """Why the pod has no meter."""


class MeterReadings(msgspec.Struct, frozen=True, rename="camel"):
    pods: dict[str, MeterReading]
    """The readings by pod name.

    Starting a meter takes time, so some pods may only appear in a later response.
    """
