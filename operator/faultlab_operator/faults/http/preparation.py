"""Plans the relays that a run puts in place for an HttpFault before its load. Does no I/O."""

import random

from faultlab_chaos.contract.http import HttpEffects, HttpRule
from faultlab_chaos.contract.wire import HttpInjection
from faultlab_operator.common.workloads import pods_in_words
from faultlab_operator.faults.contract import RelayPlan, Scope
from faultlab_operator.faults.http.resource import HttpFault
from faultlab_operator.faults.http.rules import describe_match, match_of
from faultlab_operator.faults.http.selection import note_addresses, relayed_pods
from faultlab_operator.faults.roles import MOST, members_of, possible_members


def plan_relays(fault: HttpFault, scope: Scope, lease_ms: int) -> RelayPlan:
    """Plans a relay in each pod that the fault may choose.

    Their rule affects no request, and so only counts the requests that the fault would match.
    """
    spec, status, members = fault.spec, fault.status, _candidates(fault, scope)
    ends_connections = spec.open_connections == "end"
    if not 0 < len(members) <= MOST:
        return RelayPlan({}, "", ends_connections)
    note_addresses(fault, scope)
    rule = HttpRule(fault.id, HttpEffects(), match_of(spec, status.caller_addresses), percent=0)
    injections = {
        node: HttpInjection(fault.id, lease_ms, pods, rule, ends_connections, tuple(status.load_addresses))
        for node, pods in relayed_pods(spec, members, scope.pods).items()
    }
    return RelayPlan(
        injections, f"{describe_match(spec)} to {pods_in_words(members, scope.workloads)}", ends_connections
    )


def _candidates(fault: HttpFault, scope: Scope) -> list[str]:
    """Returns the members that the fault can choose or, if those are too many, those that its seed chooses
    now.
    """
    side = fault.spec.aim(fault.spec.target)
    members = possible_members(side, scope.roster)
    if len(members) > MOST:
        return members_of(side, scope.roster, random.Random(fault.spec.seed or 0))
    return members
