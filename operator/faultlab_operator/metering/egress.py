"""Finds the connections on which a pod exchanged data with a server outside its namespace. No I/O."""

from collections.abc import Collection, Iterator, Mapping
from ipaddress import ip_address
from typing import Any, Final

import msgspec

from faultlab_operator.common.readiness import is_pod_ready
from faultlab_operator.common.times import parse_time
from faultlab_operator.metering.traces import NODE, FlowKey, Trace

WEB_PORTS: Final = (80, 443)
"""The ports of public addresses from which a starting pod may fetch packages."""
START_UP_S: Final = 60
"""How long a pod without a readiness probe counts as starting."""


class Egress(msgspec.Struct, frozen=True):
    """A server outside the namespace with which a pod exchanged data."""

    source: str
    """The pod's value of the requested label."""
    address: str | None
    """`NODE` for the pod's node, and None if the request did not have the page's token."""
    port: int


class EgressReport(msgspec.Struct, frozen=True):
    """One line of the operator's answer to `GET /v1/namespaces/NS/egress`."""

    egress: tuple[Egress, ...] = ()
    unmeasured: tuple[str, ...] = ()
    """The running pods whose traffic could not be read."""


def is_starting(pod: Mapping[str, Any], now_s: float) -> bool:
    """Returns whether the pod is not ready, or has no readiness probe and has started a moment ago."""
    if not is_pod_ready(pod):
        return True
    if any("readinessProbe" in container for container in pod["spec"]["containers"]):
        return False
    # A quick restart need not change the condition, so the containers say when the pod started.
    for status in pod["status"].get("containerStatuses", ()):
        started_at = status["state"].get("running", {}).get("startedAt")
        if started_at and now_s - parse_time(started_at).timestamp() < START_UP_S:
            return True
    return False


def find_outside_flows(trace: Trace, own_addresses: Collection[str], *, may_fetch: bool) -> Iterator[FlowKey]:
    """Yields the flows that the pod opened to other addresses, and that carried a payload.

    With `may_fetch`, those to `WEB_PORTS` of public addresses are left out.
    """
    for flow, _protocol in trace.payload_bytes:
        if not flow.is_client or flow.address in own_addresses:
            continue
        if flow.address != NODE:
            address = ip_address(flow.address)
            if address.is_multicast or (may_fetch and address.is_global and flow.port in WEB_PORTS):
                continue
        yield flow
