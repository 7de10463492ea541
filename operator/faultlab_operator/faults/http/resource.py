"""HttpFault: requests to some pods fail, are late, or are changed."""

from typing import Annotated, Any, ClassVar, Final, Literal

import msgspec
from pydantic import Field, WithJsonSchema

from faultlab.contract.http_calls import HttpCounts
from faultlab.text import join_names
from faultlab_chaos.contract.http import MAX_BODY
from faultlab_chaos.contract.wire import RelayReport
from faultlab_operator.common.workloads import abbreviate_names
from faultlab_operator.faults.http.counts import sum_reports
from faultlab_operator.faults.resource import (
    CHOSEN,
    MAX_TRACKED,
    FaultResource,
    Interruption,
    Members,
    TargetedSpec,
    TargetedStatus,
)
from faultlab_operator.faults.selectors import LabelValue
from faultlab_operator.resources.base import Column, Model, Rule, StatusName, Text, cel_has_any, pattern_field
from faultlab_operator.resources.duration import Duration, get_cel_pattern

MAX_RELAYS: Final = 64
MAX_ADDRESSES: Final = 2 * MAX_TRACKED
GRPC_STATUSES: Final = (
    "OK",
    "CANCELLED",
    "UNKNOWN",
    "INVALID_ARGUMENT",
    "DEADLINE_EXCEEDED",
    "NOT_FOUND",
    "ALREADY_EXISTS",
    "PERMISSION_DENIED",
    "RESOURCE_EXHAUSTED",
    "FAILED_PRECONDITION",
    "ABORTED",
    "OUT_OF_RANGE",
    "UNIMPLEMENTED",
    "INTERNAL",
    "UNAVAILABLE",
    "DATA_LOSS",
    "UNAUTHENTICATED",
)
"""The names of gRPC's status codes, in the order of their numbers."""


def _make_int_or_string_schema(number_condition: str, name_condition: str, message: str) -> WithJsonSchema:
    """Returns the schema of a field that takes a number or a name, with a CEL condition for each."""
    rule = {"rule": f"type(self) == int ? {number_condition} : {name_condition}", "message": message}
    schema: dict[str, Any] = {"x-kubernetes-int-or-string": True, "x-kubernetes-validations": [rule]}
    return WithJsonSchema(schema | {"maxLength": 32})


Port = Annotated[
    int | str,
    _make_int_or_string_schema(
        "self >= 1 && self <= 65535",
        "self.matches('[a-z]')",
        "write a port from 1 to 65535 without quotes, or the name of a container's port, such as http",
    ),
]
GrpcStatus = Annotated[
    int | str,
    _make_int_or_string_schema(
        f"self >= 1 && self <= {len(GRPC_STATUSES) - 1}",
        f"self in {list(GRPC_STATUSES[1:])}",
        f"write a gRPC status from 1 to {len(GRPC_STATUSES) - 1}, or its name, such as 14 or UNAVAILABLE",
    ),
]
Method = Annotated[str, pattern_field("^[A-Z][-A-Z]*$", "write a method in capitals, such as POST", 32)]
Path = Annotated[str, pattern_field("^[/*][^ ]*$", "write a path that begins with /, such as /charge*", 1024)]
HeaderValue = Annotated[str, Field(max_length=4096)]
Body = Annotated[str, Field(max_length=MAX_BODY)]
Address = Annotated[str, Field(max_length=45)]


class Match(Model):
    """Which requests can be affected: those that meet every condition."""

    method: Method | None = Field(default=None, description="Such as POST, which all gRPC calls have.")
    path: Path | None = Field(
        default=None,
        description="* stands for any characters, also slashes. The query is compared only if this has a ?. "
        "The path of a gRPC call is /PACKAGE.SERVICE/METHOD.",
    )
    headers: dict[str, HeaderValue] | None = Field(
        default=None,
        max_length=16,
        description="Headers or gRPC metadata that the request has. * in a value stands for any characters.",
    )


class Callers(Model):
    """Only the requests of these pods can be affected. Pods are told apart by their addresses."""

    labels: dict[str, LabelValue] | None = Field(
        default=None,
        min_length=1,
        max_length=8,
        description="The members whose pods have all of these labels, also those that come later.",
    )
    members: Members | None = Field(default=None, description="Members' names.")
    load: bool = Field(default=False, description="The pods of the system's loads.")

    rules: ClassVar[tuple[Rule, ...]] = (
        Rule(
            "has(self.labels) || has(self.members) || self.load",
            "callers names nobody: write for example callers: {labels: {app: checkout}} or "
            "callers: {load: true}, or leave it out for all",
        ),
    )


class HttpDelay(Model):
    """Requests or answers are held back. Other effects come after it."""

    time: Duration = Field(description="From 1ms to 1h. The heal releases all that is still delayed.")
    jitter: Duration | None = Field(
        default=None, description="Each delay is drawn uniformly from time ± jitter."
    )

    rules: ClassVar[tuple[Rule, ...]] = (
        Rule(
            f"!self.time.matches('{get_cel_pattern()}') || "
            "(duration(self.time) >= duration('1ms') && duration(self.time) <= duration('1h'))",
            "time must be between 1ms and 1h: write for example time: 2s",
        ),
        Rule(
            f"!has(self.jitter) || !self.jitter.matches('{get_cel_pattern()}') || "
            f"!self.time.matches('{get_cel_pattern()}') || duration(self.jitter) <= duration(self.time)",
            "a delay cannot be negative: write a jitter that is at most the time",
        ),
    )


class HttpFaultSpec(TargetedSpec):
    """Which requests to which pods are affected, and how. For HTTP/1.1, HTTP/2 and gRPC without TLS."""

    first: ClassVar[tuple[str, ...]] = (
        *TargetedSpec.first,
        *("port", "match", "callers", "probes", "percent", "stage"),
        *("statusCode", "grpcStatus", "body", "patch", "headers", "delay", "reset"),
    )

    port: Port | None = Field(
        default=None,
        description="The pod's port, by number or name: a Service's targetPort. When left out: the only TCP "
        "port that the pod declares.",
    )
    match: Match | None = None
    callers: Callers | None = None
    probes: bool = Field(default=False, description="Whether the kubelet's probes can be affected too.")
    percent: float = Field(
        default=100, ge=0, le=100, description="The share of the matching requests that are affected."
    )
    stage: Literal["request", "response"] = Field(
        default="request",
        description="request: the fault acts before the server sees the request. response: the server acts "
        "first, and the fault then spoils its answer.",
    )
    status_code: int | None = Field(
        default=None, ge=200, le=599, description="The caller gets an answer with this status."
    )
    grpc_status: GrpcStatus | None = Field(
        default=None, description="A gRPC call ends with this status, such as 14 or UNAVAILABLE."
    )
    body: Body | None = Field(
        default=None,
        description="With statusCode: the answer's body. With grpcStatus: its message. Otherwise it replaces "
        "the body of the request or of the response, as stage says.",
    )
    patch: Body | None = Field(
        default=None,
        description="A JSON merge patch in quotes, such as '{\"total\": null}', for the JSON body of the "
        "request or of the response.",
    )
    headers: dict[str, HeaderValue] | None = Field(
        default=None,
        min_length=1,
        max_length=16,
        description="With a status: the answer's headers, such as Retry-After. Otherwise they are set on the "
        "request or on the response.",
    )
    delay: HttpDelay | None = None
    reset: bool = Field(
        default=False, description="The caller's connection is reset; in HTTP/2, only the call's stream."
    )
    open_connections: Literal["end", "keep"] = Field(
        default="end",
        description="For connections that are older than the fault. end: they are reset, between two "
        "requests if possible, so that callers open new ones. keep: they stay, and escape the fault.",
    )

    rules: ClassVar[tuple[Rule, ...]] = (
        *TargetedSpec.rules,
        Rule(
            f"self.reset || {cel_has_any('statusCode', 'grpcStatus', 'body', 'patch', 'headers', 'delay')}",
            "an HTTP fault needs an effect: write statusCode, grpcStatus, delay, reset, body, patch or "
            "headers, for example statusCode: 503",
        ),
        Rule(
            f"!self.reset || !{cel_has_any('statusCode', 'grpcStatus', 'body', 'patch', 'headers')}",
            "after a reset no answer arrives: write reset alone or with delay, and a second fault for the "
            "other effects",
        ),
        Rule(
            f"!has(self.patch) || !{cel_has_any('statusCode', 'grpcStatus', 'body')}",
            "patch changes the real body, which statusCode, grpcStatus and body replace: write only one",
        ),
        Rule(
            "self.percent > 0.0",
            "with percent: 0 no request would be affected: write a share above 0, such as 30 or 0.5",
        ),
    )

    @property
    def on_links(self) -> bool:
        """Always True: the fault acts on the pod's network, which all its containers share."""
        return True


class RelayCount(Model):
    """What one relay counted for this fault."""

    pod: StatusName = Field(description="The pod in whose network the relay runs.")
    node: str = Field(max_length=253, description="The pod's node.")
    series: int = Field(description="Changes when counting starts again from zero, as after a pause.")
    final: bool = Field(default=False, description="Whether these figures will not change any more.")
    port: int = Field(description="The pod's port.")
    listening: bool = Field(description="Whether a server was seen to listen on it.")
    seen: int = Field(description="Requests that arrived.")
    matched: int = Field(description="Those that met `match` and `callers`.")
    affected: int = Field(description="Those to which an effect happened.")
    skipped: dict[str, int] = Field(
        default_factory=dict, max_length=16, description="Those to which the effect did not apply, by reason."
    )
    local: int = Field(description="Requests that came from inside the pod.")
    tls_connections: int = Field(description="Connections with TLS, which passed unchanged.")
    other_connections: int = Field(description="Connections with neither TLS nor HTTP.")
    ended_connections: int = Field(description="Older connections that the fault ended.")
    ended_in_use: int = Field(description="The ended connections that may have carried a request.")
    direct_connections: int = Field(description="Older connections that are still open.")
    bypassed_bytes: int = Field(description="What the server has received on older connections.")
    broken_connections: int = Field(description="Connections and streams that the relay could not carry.")
    cpu_percent: int = Field(description="The relay's use of one core.")
    lost: bool = Field(description="Whether the relay or its agent ended unexpectedly.")

    def to_report(self) -> RelayReport:
        """Converts the stored counts back to the agent's `RelayReport`."""
        return msgspec.convert(self.wire(), RelayReport)


class RequestCounts(Model):
    """The requests on all targets while the fault was active."""

    seen: int = Field(
        description="Requests that arrived, without the kubelet's probes unless `probes` is set."
    )
    matched: int = Field(description="Those that met `match` and `callers`.")
    affected: int = Field(description="Those to which an effect happened.")


class HttpFaultStatus(TargetedStatus):
    """The chosen pods, and what happened to their requests."""

    first: ClassVar[tuple[str, ...]] = (*TargetedStatus.first, "requests", "openConnections")

    requests: RequestCounts | None = None
    open_connections: Text | None = Field(
        default=None, description="What the fault did to the connections that were older."
    )
    caller_addresses: list[Address] = Field(
        default_factory=list, max_length=MAX_ADDRESSES, description="The addresses of `callers`."
    )
    load_addresses: list[Address] = Field(
        default_factory=list,
        max_length=MAX_ADDRESSES,
        description="The addresses of the loads, whose probe of new connections goes straight to the server.",
    )
    relays: list[RelayCount] = Field(
        default_factory=list, max_length=MAX_RELAYS, description="The figures behind `measured`."
    )

    @property
    def shown(self) -> str:
        """The abbreviated names of the target pods for messages, or an empty string before the choice."""
        return join_names(abbreviate_names(self.targets)) if self.targets else ""

    @property
    def http_counts(self) -> HttpCounts | None:
        """The sum of all relays' counts, or None if no relay has reported."""
        return sum_reports([(relay.pod, relay.to_report()) for relay in self.relays]) if self.relays else None


class HttpFault(FaultResource):
    """HTTP requests or gRPC calls to some pods fail, are late, or are changed."""

    kind_name: ClassVar[str] = "HttpFault"
    plural: ClassVar[str] = "httpfaults"
    short_names: ClassVar[tuple[str, ...]] = ("hfault",)
    columns: ClassVar[tuple[Column, ...]] = (
        CHOSEN,
        Column("Affected", ".status.requests.affected", "integer", description="Requests so far."),
        Column("Measured", ".status.measured", wide=True),
        *FaultResource.columns,
    )

    spec: HttpFaultSpec
    status: HttpFaultStatus = Field(default_factory=HttpFaultStatus)

    @property
    def interruption(self) -> Interruption | None:
        """The interruption that a lost relay caused, or None if no relay was lost."""
        counts = self.status.http_counts
        if counts is None or not counts.lost:
            return None
        return Interruption(
            "RelayLost",
            f"the relay in {join_names(counts.lost)} or its agent ended, "
            "and new connections went straight to the server",
        )
