"""Selects the targets of a LieFault, builds its injections and proves the lie by what the others saw."""

import asyncio
from collections.abc import Iterable, Mapping
from contextlib import suppress
from typing import TYPE_CHECKING, Any, Final

from faultlab.contract.addresses import format_url_host
from faultlab.contract.ports import ADMIN_PORT
from faultlab_chaos.contract.wire import AnyInjection, InjectionState, LieInjection
from faultlab_operator.faults.contract import LEASE_MS, Proof, Scope, Verb
from faultlab_operator.faults.errors import Refusal
from faultlab_operator.faults.lie.resource import LieFault
from faultlab_operator.faults.pods import PodLocation
from faultlab_operator.faults.roles import choose_targets, get_targets
from faultlab_operator.faults.traced.counters import group_targets_by_node
from faultlab_operator.systems import SYSTEMS

if TYPE_CHECKING:
    from faultlab_operator.faults.agents import Agents

OBSTACLES: Final = frozenset({"AlreadyLying"})
_STATUS_TIMEOUT_S: Final = 0.5
_MANNERS: Final = {
    "equivocate": "lie by sending conflicting values to the other members",
    "silent": "stay silent",
    "wrongValue": "give clients a wrong value",
    "amnesia": "deny earlier votes",
}


def choose(fault: LieFault, scope: Scope, others: tuple[LieFault, ...]) -> None:
    """Writes the targets into the status.

    Raises Refusal if they cannot lie, already do, or leave no witness.
    """
    lie = fault.spec.lie
    kind = scope.system.kind
    capable_kinds = [name for name, system in SYSTEMS.items() if lie in system.topology.lies]
    if kind not in capable_kinds:
        raise Refusal(
            "CannotLie", f"members of a {kind} do not know {lie}: select a {' or a '.join(capable_kinds)}"
        )
    choose_targets(fault.spec, fault.status, scope)
    if set(scope.members) <= get_targets(fault):
        raise Refusal("NoWitness", "all members would lie, so none could prove it: choose fewer")
    for other in others:
        if shared := sorted(get_targets(fault) & get_targets(other)):
            raise Refusal(
                "AlreadyLying",
                f"{other.metadata.name} makes {', '.join(shared)} lie until "
                f"{other.status.heals_at or 'it ends'}, and a member can tell only one lie at a time",
            )


def choose_verb(fault: LieFault) -> Verb:
    """Returns the words that describe the lie, as in `makes a and b stay silent`."""
    return Verb("make", "makes", "made", _MANNERS[fault.spec.lie])


def injections(fault: LieFault, pods: Mapping[str, PodLocation]) -> dict[str, AnyInjection]:
    """Returns, by node, the injection that orders the fault's targets there to lie."""
    return {
        node: LieInjection(fault.id, LEASE_MS, refs, fault.spec.lie, tuple(fault.status.targets))
        for node, refs in group_targets_by_node(fault.status, pods).items()
    }


async def prove(agents: Agents, fault: LieFault, scope: Scope, active: bool) -> Proof:
    """Proves that the targets lie or, unless `active`, that they have stopped. Raises AgentError.

    A liar's own word proves nothing, so the system's evidence decides. The liar's count of tampered messages
    only distinguishes this fault from an earlier one.
    """
    liars = fault.status.targets
    nodes = sorted({scope.pods[name].node for name in liars if name in scope.pods})
    states: dict[str, InjectionState] = {}
    ended: list[InjectionState] = []
    for response in await asyncio.gather(*map(agents.fetch_active_injections, nodes)):
        states.update({state.pod.name: state for state in response.injections if state.id == fault.id})
        ended += [state for state in response.ended if state.id == fault.id]
    if not active:
        return _prove_stopped(fault, states, ended)
    for name in liars:
        if name not in states:
            return Proof(False, f"no agent reported on {name}")
        if not states[name].counters.get("told"):
            return Proof(False, f"{name} has had nothing to lie about: it needs requests from clients")
    return await _prove_by_evidence(fault, scope)


def _prove_stopped(fault: LieFault, still_lying: Iterable[str], ended: Iterable[InjectionState]) -> Proof:
    """Returns a proof that holds if no member still has the order and no ended order reports a problem."""
    remaining = [f"{name} still has the order to lie" for name in still_lying]
    remaining += [f"{state.pod.name}: {state.message}" for state in ended if state.message]
    return Proof(not remaining, "; ".join(remaining) or f"no order to lie is left on {fault.status.shown}")


async def _prove_by_evidence(fault: LieFault, scope: Scope) -> Proof:
    """Reads the members' statuses, and returns a proof that holds only if they have evidence against every
    liar. Then also records the evidence in `status.measured`.
    """
    liars = fault.status.targets
    statuses = await _fetch_statuses(scope)
    evidence = SYSTEMS[scope.system.kind].topology.lies[fault.spec.lie]
    found = {name: evidence(name, liars, len(scope.members), statuses) for name in liars}
    if unproven := [name for name, finding in found.items() if finding is None]:
        return Proof(False, f"the other members have no evidence against {', '.join(unproven)}")
    fault.status.measured = "; ".join(filter(None, found.values()))[:1024]
    return Proof(True, fault.status.measured)


async def _fetch_statuses(scope: Scope) -> dict[str, Mapping[str, Any]]:
    """Reads `/status` of all members at once; those that do not answer are left out."""
    import aiohttp  # Late, so that the judge and the command line start without it.

    statuses: dict[str, Mapping[str, Any]] = {}

    async def read(http: aiohttp.ClientSession, name: str) -> None:
        with suppress(TimeoutError, aiohttp.ClientError, OSError, ValueError):
            url = f"http://{format_url_host(scope.pods[name].addresses[0])}:{ADMIN_PORT}/status"
            async with http.get(url, raise_for_status=True, allow_redirects=False) as response:
                statuses[name] = await response.json()

    async with aiohttp.ClientSession(timeout=aiohttp.ClientTimeout(total=_STATUS_TIMEOUT_S)) as http:
        await asyncio.gather(*(read(http, name) for name in scope.members if name in scope.pods))
    return dict(sorted(statuses.items()))
