"""Requests with which agents measure the links between pods, and the format of their datagrams.

- `POST /v1/traffic/open` (`OpenReceivers` -> `Receivers`): a UDP and a TCP socket in each pod, for 30 s.
- `POST /v1/traffic/send` (`SendTrains` -> `Done`): numbered, timestamped datagrams.
- `POST /v1/traffic/connect` (`Connect` -> `Outcomes`): TCP connections that each send one message.
- `POST /v1/traffic/handshake` (`Handshake` -> `Opened`): a TCP connection that is timed and sends nothing.
- `POST /v1/traffic/ask` (`Ask` -> `Answered`): the ports of a pod on which some of its containers answer.
- `POST /v1/traffic/collect` (`CollectTrains` -> `Arrivals`): the datagrams received; closes the sockets.
- `POST /v1/traffic/resolve` (`Resolve` -> `Outcomes`): DNS queries to each pod's own name server.
- `POST /v1/traffic/lookup` (`LookUp` -> `LookedUp`): all addresses of names, as a pod's programs get them.
- `POST /v1/traffic/detours` (`FindDetours` -> `Detours`): whether the kernel diverts any of a pod's packets.
- `POST /v1/traffic/fetch` (`Fetch` -> `Fetched`): one HTTP request from a pod, with a method that only reads.
- `POST /v1/traffic/connections` (`WatchConnections` -> `SeenConnections`): how a pod's own connections fare.
"""

import hashlib
from typing import Annotated, Final, Literal

import msgspec
from msgspec import Meta

from faultlab_chaos.contract.effects import Port
from faultlab_chaos.contract.wire import PodRef

BYPASS_PREFIX: Final = b"faultlab-probe "
"""The prefix of datagrams that network faults leave alone. Partitions drop them like any other."""
TEST_PREFIX: Final = b"faultlab-test: "
"""The prefix of datagrams that test one effect.

A fault's tag and a test's name follow; see `make_marking`.
"""
TAG_BYTES: Final = 8
TEST_NAME_BYTES: Final = 9
MARKING_BYTES: Final = len(TEST_PREFIX) + TAG_BYTES + TEST_NAME_BYTES
COVERAGE_TEST: Final = "covered"
"""The name of the test that is not named after an effect: the fault drops the datagram if it covers the
datagram's edge and port.
"""
TEST_QUERY_TYPE: Final = 65_350
"""A DNS record type for private use. It marks a query as a test of the fault whose tag begins with its id."""
PROBE_PORTS: Final = range(65_100, 65_400)
"""The source ports of TCP probes, above those that Linux gives to clients. Faults act on such a connection as
on any other, but do not count its packets."""
LOAD_PROBE_PORTS: Final = range(61_000, 62_000)
"""The source ports of a load's probes. See `faultlab.contract.probe_ports`, which the agent cannot import."""

MIN_DATAGRAM_BYTES: Final = 64
MAX_DATAGRAM_BYTES: Final = 1200
MAX_WAIT_MS: Final = 12_000
MAX_FETCHED_BYTES: Final = 256 * 1024

SafeMethod = Literal["GET", "HEAD", "OPTIONS"]
type _Wait = Annotated[int, Meta(ge=0, le=MAX_WAIT_MS)]
type _Marking = Annotated[bytes, Meta(max_length=MARKING_BYTES)]


def is_probe_port(port: int) -> bool:
    """Returns whether the port is a source port of the agent's or a load's TCP probes."""
    return port in PROBE_PORTS or port in LOAD_PROBE_PORTS


def make_tag(injection_id: str) -> bytes:
    """Returns the short hash by which test datagrams name an injection."""
    return hashlib.blake2s(injection_id.encode(), digest_size=TAG_BYTES).digest()


def make_marking(injection_id: str, test: str) -> bytes:
    """Returns the bytes that begin a probe datagram for the effect `test`, such as `loss`, of one fault.

    The shaper always applies that effect to such a datagram, whatever the effect's percentage, and skips the
    other effects and faults. So a few probes prove a loss of 0.1 %, even while several faults overlap.
    """
    return TEST_PREFIX + make_tag(injection_id) + test.encode().ljust(TEST_NAME_BYTES)


class _Message(msgspec.Struct, frozen=True, rename="camel"):
    pass


class Done(_Message, frozen=True):
    pass


class OpenReceivers(_Message, frozen=True):
    pods: Annotated[tuple[PodRef, ...], Meta(max_length=512)]


class Receiver(_Message, frozen=True):
    id: str
    udp_port: int
    tcp_port: int


class Receivers(_Message, frozen=True):
    receivers: tuple[Receiver, ...]
    """One receiver for each pod, in the order of the request."""


class Train(_Message, frozen=True):
    """A series of numbered, timestamped datagrams from one pod to one address."""

    number: Annotated[int, Meta(ge=0, le=65_535)]
    source: PodRef
    address: str
    port: Port
    count: Annotated[int, Meta(ge=1, le=4096)] = 1
    size_bytes: Annotated[int, Meta(ge=MIN_DATAGRAM_BYTES, le=MAX_DATAGRAM_BYTES)] = MIN_DATAGRAM_BYTES
    gap_us: Annotated[int, Meta(ge=0, le=1_000_000)] = 0
    source_port: Port | None = None
    """The source port, which the pod's own program may be using. None means the same as `port`."""
    marking: _Marking = b""
    """A prefix from `make_marking`. Without one, faults treat the datagrams like any other traffic."""


class SendTrains(_Message, frozen=True):
    trains: Annotated[tuple[Train, ...], Meta(max_length=16_384)]
    """The trains, which are sent one after the other."""


class CollectTrains(_Message, frozen=True):
    receivers: Annotated[tuple[str, ...], Meta(max_length=512)]
    wait_ms: _Wait = 0
    expected: dict[int, int] = {}
    """The number of datagrams to wait for, by train number. The wait ends once all have arrived."""


class Arrival(msgspec.Struct, frozen=True, array_like=True):
    sequence: int
    sent_ns: int
    """The time of sending, on the wall clock of the sender's node."""
    received_ns: int
    """The time of arrival, on the wall clock of the receiver's node, stamped by its kernel."""
    intact: bool = True

    @property
    def transit_ms(self) -> float:
        """The time from sending to arrival, which includes the offset between the two nodes' clocks."""
        return (self.received_ns - self.sent_ns) / 1e6


class Arrivals(_Message, frozen=True):
    trains: dict[int, list[Arrival]]
    """The datagrams received, by train number and in the order of arrival."""


class Connection(_Message, frozen=True):
    source: PodRef
    address: str
    port: Port
    marking: _Marking = b""


class Connect(_Message, frozen=True):
    connections: Annotated[tuple[Connection, ...], Meta(max_length=1024)]
    wait_ms: _Wait


class Handshake(_Message, frozen=True):
    source: PodRef
    address: str
    port: Port
    wait_ms: _Wait


class Ask(_Message, frozen=True):
    """A request to find out, from inside a pod, on which ports some of its containers respond.

    A port is tried only if one of these containers listens on it.
    """

    containers: Annotated[tuple[PodRef, ...], Meta(max_length=32)]
    """The containers, which all belong to one pod."""
    address: str
    """The pod's own address."""
    ports: Annotated[tuple[Port, ...], Meta(max_length=32)]
    wait_ms: _Wait
    successor_may_run: bool = False
    """If true, responses do not count once any other process listens in the pod, because a proxy may have got
    them from that process.
    """


class Answered(_Message, frozen=True):
    ports: dict[int, PodRef]
    """The container that responded on each port."""


class Query(_Message, frozen=True):
    pod: PodRef
    name: Annotated[str, Meta(pattern=r"^([-\w]{1,63}(\.[-\w]{1,63})*\.?)?$", max_length=253)] = ""
    """The name to resolve. Empty means the API server's Service, which every cluster has."""
    tests: str = ""
    """The id of the injection that this query tests; empty for an ordinary query."""


class Resolve(_Message, frozen=True):
    queries: Annotated[tuple[Query, ...], Meta(max_length=256)]
    wait_ms: _Wait


type ProbeOutcome = Literal["ok", "timeout", "reset", "unreachable", "nxdomain", "servfail", "refused"]


class LookUp(_Message, frozen=True):
    pod: PodRef
    names: Annotated[tuple[Annotated[str, Meta(max_length=254)], ...], Meta(max_length=64)]
    wait_ms: _Wait
    """The timeout for all names together. A name server gets half of it for one response."""


class Found(_Message, frozen=True):
    outcome: ProbeOutcome
    addresses: tuple[str, ...] = ()


class LookedUp(_Message, frozen=True):
    names: tuple[Found, ...]
    """One result for each name, in the order of the request."""


class FindDetours(_Message, frozen=True):
    pods: Annotated[tuple[PodRef, ...], Meta(max_length=512)]


class Detours(_Message, frozen=True):
    pods: tuple[str, ...]
    """The names of the pods that have a shaper's interface.

    Its rules are always removed before the interface.
    """


class Fetch(_Message, frozen=True):
    source: PodRef
    address: str
    port: Port
    method: SafeMethod
    path: Annotated[str, Meta(max_length=4096)]
    headers: Annotated[dict[str, str], Meta(max_length=64)]
    wait_ms: Annotated[int, Meta(ge=1, le=MAX_WAIT_MS)]


class Fetched(_Message, frozen=True):
    outcome: Literal["ok", "unreachable", "aborted", "timeout", "notHttp"]
    took_ms: float = 0.0
    status: int = 0
    headers: tuple[tuple[str, str], ...] = ()
    body: bytes = b""
    """The response body, truncated to MAX_FETCHED_BYTES."""


class WatchConnections(_Message, frozen=True):
    pod: PodRef
    window_ms: _Wait


class SeenConnection(_Message, frozen=True):
    """A TCP connection that the pod opened."""

    address: str
    port: int
    is_new: bool
    """Whether its handshake was still to come when the window began."""
    answered: bool
    """Whether the peer acknowledged anything within the window."""
    unanswered: bool
    """Whether the peer acknowledged nothing, although the pod was waiting for an acknowledgement."""
    round_trip_ms: float
    """The kernel's moving average of the round-trip time."""


class SeenConnections(_Message, frozen=True):
    connections: tuple[SeenConnection, ...]


class Opened(_Message, frozen=True):
    outcome: ProbeOutcome
    took_ms: float
    is_local: bool = False
    """Whether the connection ends in the pod that opened it, as when a service mesh redirects it to a proxy.
    """


class Outcomes(_Message, frozen=True):
    outcomes: tuple[ProbeOutcome, ...]
    """One outcome for each connection or query, in the order of the request."""
    addresses: tuple[str, ...] = ()
    """The IPv4 address to which each DNS query resolved, or an empty string. Connections have none."""
