"""Plans the relays that a run puts in place for an HttpFault before its load. Does no I/O."""

import random

from faultlab_chaos.contract.http import HttpEffects, HttpRule
from faultlab_chaos.contract.wire import HttpInjection
from faultlab_operator.common.workloads import summarize_pods
from faultlab_operator.faults.contract import RelayPlan, Scope
from faultlab_operator.faults.http.resource import HttpFault
from faultlab_operator.faults.http.rules import describe_match, make_match
from faultlab_operator.faults.http.selection import group_relayed_pods, update_addresses
from faultlab_operator.faults.roles import MAX_TARGETS, list_possible_members, members_of


def plan_relays(fault: HttpFault, scope: Scope, lease_ms: int) -> RelayPlan:
    """Plans a relay in each pod that the fault may choose.

    Their rule affects no request, and so only counts the requests that the fault would match.
    """
    spec = fault.spec
    status = fault.status
    members = _list_candidates(fault, scope)
    ends_connections = spec.open_connections == "end"
    if not 0 < len(members) <= MAX_TARGETS:
        return RelayPlan({}, "", ends_connections)
    update_addresses(fault, scope)
    rule = HttpRule(fault.id, HttpEffects(), make_match(spec, status.caller_addresses), percent=0)
    injections = {
        node: HttpInjection(fault.id, lease_ms, pods, rule, ends_connections, tuple(status.load_addresses))
        for node, pods in group_relayed_pods(spec, members, scope.pods).items()
    }
    return RelayPlan(
        injections, f"{describe_match(spec)} to {summarize_pods(members, scope.workloads)}", ends_connections
    )


def _list_candidates(fault: HttpFault, scope: Scope) -> list[str]:
    """Returns the members that the fault can choose or, if those are too many, those that its seed chooses
    now.
    """
    side = fault.spec.aim(fault.spec.target)
    members = list_possible_members(side, scope.roster)
    if len(members) > MAX_TARGETS:
        return members_of(side, scope.roster, random.Random(fault.spec.seed or 0))
    return members
