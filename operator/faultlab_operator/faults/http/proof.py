"""Collects the relays' counts into an HttpFault's status, and proves the fault by them.

The lab sends no request of its own to the server, because any request may have side effects.
"""

import asyncio
from typing import TYPE_CHECKING

import msgspec

from faultlab_chaos.contract.wire import InjectionState
from faultlab_operator.common.http_calls import why_none_affected
from faultlab_operator.faults.contract import Proof, Scope
from faultlab_operator.faults.http.counts import describe_open_connections, describe_requests
from faultlab_operator.faults.http.resource import (
    MAX_RELAYS,
    HttpFault,
    HttpFaultStatus,
    RelayCount,
    RequestCounts,
)
from faultlab_operator.faults.http.selection import note_addresses

if TYPE_CHECKING:
    from faultlab_operator.faults.agents import Agents


async def measure(agents: "Agents", fault: HttpFault, scope: Scope) -> None:
    note_addresses(fault, scope)
    await _collect(agents, fault, scope)


async def prove(agents: "Agents", fault: HttpFault, scope: Scope, active: bool) -> Proof:
    """The effect is proven by a real request that was affected, and the heal by the relays' last word."""
    states, status = await _collect(agents, fault, scope), fault.status
    if not active:
        left = [f"the relay in {state.pod.name} still has the rule" for state in states]
        return Proof(not left, "; ".join(left) or f"no relay acts on {status.shown} for it any more")
    unreported = set(status.targets) - {state.pod.name for state in states}
    problems = [f"{state.pod.name}: {state.message}" for state in states if not state.applied]
    problems += [f"no agent reported on {name}" for name in sorted(unreported)]
    counts = status.http_counts
    if problems or counts is None:
        return Proof(False, "; ".join(problems)[:1024])
    if not counts.affected:
        is_unreadable = not counts.seen and bool(counts.tls_connections or counts.other_connections)
        cannot_act = is_unreadable or bool(counts.skipped) or not counts.listening
        reason = why_none_affected(counts, fault.spec.match.path if fault.spec.match else None)
        return Proof(False, f"no request was affected: {reason}", pending=not cannot_act)
    return Proof(True, describe_requests(counts))


async def _collect(agents: "Agents", fault: HttpFault, scope: Scope) -> list[InjectionState]:
    """Updates the status, and returns the fault's active injections. Raises AgentError."""
    status = fault.status
    running = {at.node for name, at in scope.pods.items() if name in status.targets}
    nodes = sorted(running | {each.node for each in status.relays if not each.final})
    answers = await asyncio.gather(*map(agents.active, nodes))
    # An agent remembers the relays that it ended, so it has forgotten one only if it was restarted.
    relays = {
        each.series: each if each.final else each.model_copy(update={"lost": True, "final": True})
        for each in status.relays
    }
    for node, answer in zip(nodes, answers, strict=True):
        for final, states in ((False, answer.injections), (True, answer.ended)):
            for state in states:
                if state.id == fault.id and state.relay is not None:
                    place = {"pod": state.pod.name, "node": node, "series": state.series, "final": final}
                    relays[state.series] = RelayCount.model_validate(msgspec.to_builtins(state.relay) | place)
    status.relays = list(relays.values())[-MAX_RELAYS:]
    _summarize(status)
    return [state for answer in answers for state in answer.injections if state.id == fault.id]


def _summarize(status: HttpFaultStatus) -> None:
    if (counts := status.http_counts) is not None:
        status.requests = RequestCounts(seen=counts.seen, matched=counts.matched, affected=counts.affected)
        status.measured = describe_requests(counts)
        status.open_connections = describe_open_connections(counts)
