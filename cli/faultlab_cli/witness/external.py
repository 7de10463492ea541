"""Measures `externalTargets` by watching a pod's own TCP connections, and sends nothing."""

import statistics
from collections.abc import Sequence
from contextlib import suppress
from ipaddress import ip_address
from typing import Final

from faultlab.text import format_count
from faultlab_chaos.contract import traffic
from faultlab_chaos.contract.address_set import NEVER_EXTERNAL, AddressSet
from faultlab_chaos.contract.traffic import SeenConnection
from faultlab_cli.witness.claims import LinkClaim
from faultlab_cli.witness.findings import Result
from faultlab_cli.witness.manifests import Spec, split_host_and_port
from faultlab_operator.faults.contract import AgentClient
from faultlab_operator.faults.network.figures import TOLERANCE
from faultlab_operator.faults.pods import PodLocation

_WINDOW_MS: Final = 3000
"""How long the pod's connections are watched."""
_LOOKUP_MS: Final = 2000
_MAX_NAMES: Final = 64


async def witness_external(agents: AgentClient, pod: PodLocation, spec: Spec, inside: AddressSet) -> Result:
    """Measures a NetworkChaos on the pod's connections to its external targets. Raises AgentError.

    `inside` are the cluster's own addresses, which are ignored even if a target's range contains them.
    """
    claim = spec.link_claim()
    is_delay = claim.delay_ms and claim == LinkClaim(delay_ms=claim.delay_ms, jitter_ms=claim.jitter_ms)
    if claim.loss != 1 and not is_delay:
        return Result("inconclusive", "towards outside hosts, only a plain delay or a cut can be measured")
    targets = [split_host_and_port(target) for target in spec.external_targets]
    addresses = await _resolve_hosts(agents, pod, [host for host, _ in targets])
    request = traffic.WatchConnections(pod.ref, _WINDOW_MS)
    observed = await agents.post(
        pod.node, "/v1/traffic/connections", request, traffic.SeenConnections, _WINDOW_MS
    )

    def is_claimed(connection: SeenConnection) -> bool:
        packed = ip_address(connection.address).packed
        named = any(packed in addresses[host] and port in (0, connection.port) for host, port in targets)
        return named and packed not in inside and packed not in NEVER_EXTERNAL

    connections = list(filter(is_claimed, observed.connections))
    return (
        _judge_cut(connections)
        if claim.loss == 1
        else _judge_delay(connections, claim, 1 + (spec.direction == "both"))
    )


async def _resolve_hosts(
    agents: AgentClient, pod: PodLocation, hosts: Sequence[str]
) -> dict[str, AddressSet]:
    """Maps each host to its addresses, looking up the first `_MAX_NAMES` names from inside the pod."""
    resolved = dict.fromkeys(hosts, AddressSet())
    for host in hosts:
        with suppress(ValueError):  # A name.
            resolved[host] = AddressSet.of([host])
    if names := [host for host, addresses in resolved.items() if not addresses][:_MAX_NAMES]:
        request = traffic.LookUp(pod.ref, tuple(names), _LOOKUP_MS)
        response = await agents.post(pod.node, "/v1/traffic/lookup", request, traffic.LookedUp, _LOOKUP_MS)
        resolved |= {
            name: AddressSet.of(lookup.addresses) for name, lookup in zip(names, response.names, strict=True)
        }
    return resolved


def _make_no_traffic_result() -> Result:
    """Returns the inconclusive result for a pod that sent no TCP traffic to the hosts."""
    return Result("inconclusive", f"it sent nothing to these hosts over TCP for {_WINDOW_MS / 1000:g} s")


def _judge_cut(connections: Sequence[SeenConnection]) -> Result:
    """Confirms a partition if no connection was answered, and one that the hosts once accepted is stuck."""
    if answered := sum(connection.answered for connection in connections):
        return Result("mismatch", f"the hosts answered on {format_count(answered, 'connection')}")
    stuck = [connection for connection in connections if connection.unanswered]
    if not stuck:
        return _make_no_traffic_result()
    text = f"the hosts did not answer on {format_count(len(stuck), 'connection')}"
    if all(connection.is_new for connection in stuck):
        return Result("inconclusive", f"{text}, but nothing shows that they answer without the fault")
    return Result("confirmed", text)


def _judge_delay(connections: Sequence[SeenConnection], claim: LinkClaim, directions: int) -> Result:
    """Compares the connections' median round trip with the claimed delay, preferring new connections."""
    answered = [connection for connection in connections if connection.answered]
    if not answered:
        return _make_no_traffic_result()
    # The kernel's average of an older connection follows a change slowly.
    new = [connection for connection in answered if connection.is_new]
    took_ms = statistics.median(connection.round_trip_ms for connection in new or answered)
    min_ms = (claim.delay_ms - claim.jitter_ms) * directions * (1 - TOLERANCE)
    text = f"round trips to the hosts take {took_ms:.1f} ms"
    figures = {"roundTripMs": took_ms}
    if took_ms < max(min_ms, claim.delay_ms / 10):
        is_certain = bool(new) or took_ms < claim.delay_ms / 10
        return Result("mismatch" if is_certain else "inconclusive", text, figures)
    if took_ms > 2 * claim.delay_ms * directions:
        return Result("inconclusive", f"{text}, which their distance alone may explain", figures)
    return Result("confirmed", text, figures)
