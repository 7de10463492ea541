"""Collects the relays' counts into an HttpFault's status, and proves the fault by them.

The lab sends no request of its own to the server, because any request may have side effects.
"""

import asyncio
from typing import TYPE_CHECKING

import msgspec

from faultlab_chaos.contract.wire import InjectionState
from faultlab_operator.faults.contract import Proof, Scope
from faultlab_operator.faults.http.counts import describe_open_connections, describe_requests
from faultlab_operator.faults.http.explanation import explain_none_affected
from faultlab_operator.faults.http.resource import (
    MAX_RELAYS,
    HttpFault,
    HttpFaultStatus,
    RelayCount,
    RequestCounts,
)
from faultlab_operator.faults.http.selection import update_addresses

if TYPE_CHECKING:
    from faultlab_operator.faults.agents import Agents


async def measure(agents: Agents, fault: HttpFault, scope: Scope) -> None:
    """Updates the fault's status with the current caller addresses and the relays' latest counts."""
    update_addresses(fault, scope)
    await _collect(agents, fault, scope)


async def prove(agents: Agents, fault: HttpFault, scope: Scope, active: bool) -> Proof:
    """Collects the relays' counts into the status, and proves the effect by a real request that was affected,
    or the heal by no relay having the rule any more.

    While no request has been affected but one still could be, the proof is pending.
    """
    states = await _collect(agents, fault, scope)
    status = fault.status
    if not active:
        remaining = [f"the relay in {state.pod.name} still has the rule" for state in states]
        return Proof(
            not remaining, "; ".join(remaining) or f"no relay acts on {status.shown} for it any more"
        )
    unreported = set(status.targets) - {state.pod.name for state in states}
    problems = [f"{state.pod.name}: {state.message}" for state in states if not state.applied]
    problems += [f"no agent reported on {name}" for name in sorted(unreported)]
    counts = status.http_counts
    if problems or counts is None:
        return Proof(False, "; ".join(problems)[:1024])
    if not counts.affected:
        is_unreadable = not counts.seen and bool(counts.tls_connections or counts.other_connections)
        cannot_act = is_unreadable or bool(counts.skipped) or not counts.listening
        reason = explain_none_affected(counts, fault.spec.match.path if fault.spec.match else None)
        return Proof(False, f"no request was affected: {reason}", pending=not cannot_act)
    return Proof(True, describe_requests(counts))


async def _collect(agents: Agents, fault: HttpFault, scope: Scope) -> list[InjectionState]:
    """Fetches the relays' counts from the agents into the status, marking a relay that its agent has
    forgotten as lost. Returns the fault's active injections. Raises AgentError.
    """
    status = fault.status
    running = {pod.node for name, pod in scope.pods.items() if name in status.targets}
    nodes = sorted(running | {relay.node for relay in status.relays if not relay.final})
    responses = await asyncio.gather(*map(agents.fetch_active_injections, nodes))
    # Assume that every unfinished relay is lost, until its agent reports it below. An agent remembers the
    # relays that it ended, so it has forgotten one only if it was restarted.
    relays = {
        relay.series: relay if relay.final else relay.model_copy(update={"lost": True, "final": True})
        for relay in status.relays
    }
    active: list[InjectionState] = []
    for node, response in zip(nodes, responses, strict=True):
        active += [state for state in response.injections if state.id == fault.id]
        for final, states in ((False, response.injections), (True, response.ended)):
            for state in states:
                if state.id == fault.id and state.relay is not None:
                    origin = {"pod": state.pod.name, "node": node, "series": state.series, "final": final}
                    fields = msgspec.to_builtins(state.relay) | origin
                    relays[state.series] = RelayCount.model_validate(fields)
    status.relays = list(relays.values())[-MAX_RELAYS:]
    _summarize(status)
    return active


def _summarize(status: HttpFaultStatus) -> None:
    """Fills in the status's request totals and descriptions from the relays' counts, if there are any."""
    if (counts := status.http_counts) is not None:
        status.requests = RequestCounts(seen=counts.seen, matched=counts.matched, affected=counts.affected)
        status.measured = describe_requests(counts)
        status.open_connections = describe_open_connections(counts)
