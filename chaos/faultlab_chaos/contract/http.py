"""The rules that the HTTP relay applies to requests, and the counters that it reports."""

from ipaddress import ip_network
from typing import Annotated, Final, Literal

import msgspec

type Stage = Literal["request", "response"]
"""`request` acts before the server sees the request, and `response` after the server has answered."""

MAX_BODY: Final = 64 * 1024
"""The maximum length of a rule's body or patch, in characters."""
MAX_PATCHED_BODY: Final = 1024 * 1024
"""The maximum size of a body to patch, in bytes, also after decompression. A longer body passes unchanged."""
MAX_CALLERS: Final = 64
"""The maximum number of callers that are counted separately."""
OTHER_CALLERS: Final = "other"
"""The key under which the callers beyond `MAX_CALLERS` are counted."""
RELAY_HOP_LIMIT: Final = 251
"""The TTL of the relay's own connections, by which nftables tells them from those that it diverts. A mark
would need a capability."""
RESERVED_HEADERS: Final = frozenset(
    {"connection", "content-length", "keep-alive", "proxy-connection", "te", "transfer-encoding", "upgrade"}
)
"""Headers that frame a message or manage its connection, and that a rule therefore cannot set."""

type HeaderName = Annotated[str, msgspec.Meta(pattern=r"\A[!#$%&'*+.^_`|~0-9A-Za-z-]{1,256}\Z")]
type HeaderValue = Annotated[str, msgspec.Meta(pattern=r"\A[^\x00-\x08\x0a-\x1f\x7f]{0,4096}\Z")]
type Body = Annotated[str, msgspec.Meta(max_length=MAX_BODY)]
type Milliseconds = Annotated[float, msgspec.Meta(ge=0, le=86_400_000)]


class HttpMatch(msgspec.Struct, frozen=True, rename="camel"):
    """A request matches if it meets every condition that is given."""

    method: str | None = None
    path: str | None = None
    """`*` matches any characters, also slashes. The query is compared only if the pattern has a `?`."""
    headers: dict[str, str] = {}
    """Names in any case, and values in which `*` matches any characters. `host` is also `:authority`."""
    callers: tuple[str, ...] | None = None
    """IP addresses or ranges. None means every caller, and an empty tuple means nobody."""
    probes: bool = False
    """Whether the kubelet's probes can match."""

    def __post_init__(self) -> None:
        for caller in self.callers or ():
            ip_network(caller, strict=False)  # Raises ValueError.


class HttpEffects(msgspec.Struct, frozen=True, rename="camel"):
    """What a rule does to a message.

    After the delay, the relay resets, or else answers, or else changes it.
    """

    delay_ms: Milliseconds = 0
    jitter_ms: Milliseconds = 0
    """The delay varies evenly by this much in both directions."""
    reset: bool = False
    """Resets the TCP connection. In HTTP/2 it resets only the stream, so that other calls are unharmed."""
    status_code: Annotated[int, msgspec.Meta(ge=200, le=599)] | None = None
    grpc_status: Annotated[int, msgspec.Meta(ge=0, le=16)] | None = None
    """The answer to gRPC calls. Other requests get `status_code`, or are left alone if there is none."""
    body: Body | None = None
    """The answer's body, or its `grpc-message`. Without a status it replaces the message's own body."""
    patch: Body | None = None
    """A JSON merge patch (RFC 7396), as JSON text, for the message's own body."""
    headers: dict[HeaderName, HeaderValue] = {}
    """The answer's headers. Without a status they are set on the message itself."""

    def __post_init__(self) -> None:
        for name in self.headers:
            if name.lower() in RESERVED_HEADERS:
                raise ValueError(f"a fault cannot set the header {name}")
        if self.patch is not None:
            try:
                msgspec.json.decode(self.patch)
            except (msgspec.DecodeError, RecursionError) as error:
                raise ValueError(f"the patch is not JSON: {error}") from None


class HttpRule(msgspec.Struct, frozen=True, rename="camel"):
    id: str
    """A rule keeps its counts and its random numbers when it is sent again with the same id."""
    effects: HttpEffects
    match: HttpMatch = HttpMatch()
    stage: Stage = "request"
    percent: Annotated[float, msgspec.Meta(ge=0, le=100)] = 100
    """The chance that a matching request is chosen."""
    seed: int = 0


class Probe(msgspec.Struct, frozen=True, rename="camel"):
    """A probe whose manifest replaces the User-Agent `kube-probe/...`, by which probes are recognized."""

    path: str
    user_agent: str


class RuleCounts(msgspec.Struct, rename="camel"):
    id: str
    active: bool = True
    seen: int = 0
    """Requests that arrived while the rule was active. Probes count only if the rule includes them."""
    matched: int = 0
    affected: int = 0
    """Requests to which an effect really happened."""
    skipped: dict[str, int] = {}
    """Chosen requests to which an effect did not apply, by the keys of `SKIPPED`."""
    tls_connections: int = 0
    """Connections that carried TLS while the rule was active, so that it could not act on them."""
    other_connections: int = 0
    """Connections that carried neither TLS nor HTTP while the rule was active."""


SKIPPED: Final = {
    "notGrpc": "the request was not a gRPC call",
    "notJson": "the body was not JSON",
    "encoding": "the body was compressed with something other than gzip or deflate",
    "tooLong": "the body was too long or too slow to patch",
    "noBody": "the message cannot have a body",
    "unchanged": "the patch changed nothing",
    "grpcBody": "the body of a gRPC call cannot be changed",
}


class RelayCounts(msgspec.Struct, rename="camel"):
    """Totals since the relay started."""

    requests: int = 0
    """The number of requests, without the kubelet's probes."""
    probes: int = 0
    callers: dict[str, int] = {}
    """The number of requests by the caller's address."""
    connections: int = 0
    open_connections: int = 0
    tls_connections: int = 0
    other_connections: int = 0
    """Connections that carried neither TLS nor HTTP, or that stopped being valid HTTP."""
    refused_connections: int = 0
    """Connections that the relay reset at one of its limits. The lab caused this, not the server."""
    refused_streams: int = 0
    """HTTP/2 streams that the relay reset at one of its limits."""
    unreachable_connections: int = 0
    """Connections that were reset because the server refused the relay's own connection."""
    cut_connections: int = 0
    """Connections that were still in use when draining ended."""
    errors: int = 0
    """Connections that were reset because of a bug in the relay."""
    cpu_seconds: float = 0
    rules: tuple[RuleCounts, ...] = ()
    """The active rules, and the latest of those that have ended."""
