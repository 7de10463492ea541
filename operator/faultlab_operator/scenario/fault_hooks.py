"""Creates the hooks with which kinds of fault work throughout a run, and connects them to the agents."""

import logging
from collections import defaultdict
from collections.abc import Iterator, Sequence
from itertools import chain

from faultlab_chaos.contract.wire import AnyInjection, InjectionState, WantedInjections
from faultlab_operator.faults import FAULTS
from faultlab_operator.faults.agents import Agents
from faultlab_operator.faults.contract import RunHook, Scope, TimelineFault
from faultlab_operator.faults.errors import AgentError
from faultlab_operator.faults.leases import make_run_owner
from faultlab_operator.faults.resource import FaultResource
from faultlab_operator.faults.scope import find_scope
from faultlab_operator.faults.state import parse_fault
from faultlab_operator.faults.target_selection import explain_missing_capability
from faultlab_operator.runs.scenario_spec import format_fault_name
from faultlab_operator.scenario.manifests import build_fault_manifest
from faultlab_operator.scenario.resource import Scenario
from faultlab_operator.services import Services

log = logging.getLogger(__name__)

_InjectionsByHook = dict["_HookContext", Sequence[AnyInjection]]


def create_run_hooks(services: Services, agents: Agents | None, scenario: Scenario) -> list[RunHook]:
    """Returns a new hook of each kind that has one. In a world without agents, they are given no faults."""
    wanted: defaultdict[str, _InjectionsByHook] = defaultdict(dict)
    return [
        kind.run_hook(_HookContext(services, agents, scenario, wanted))
        for kind in FAULTS.values()
        if kind.run_hook is not None
    ]


class _HookContext:
    """The `RunContext` of one hook."""

    def __init__(
        self,
        services: Services,
        agents: Agents | None,
        scenario: Scenario,
        wanted: defaultdict[str, _InjectionsByHook],
    ) -> None:
        self.clock = services.clock
        self.faults: Sequence[TimelineFault] = () if agents is None else list(_iter_faults(scenario))
        self._cache = services.cache
        self._agents = agents
        self._owner = make_run_owner(scenario.metadata.uid)
        self._wanted = wanted
        """The injections of all hooks, by node. They have one owner, so each request must list them all."""
        self._capabilities: dict[tuple[str, str], bool] = {}
        """Whether a node has a capability, by (node, capability)."""

    def find_scope(self, fault: FaultResource) -> Scope:
        """Resolves the fault's selector to a system and its pods, from the cache.

        Raises Refusal or NotYet.
        """
        return find_scope(fault, self._cache)

    async def can_inject(self, node: str, fault: FaultResource) -> bool:
        """Returns whether the node's agent has every capability that the fault needs. Answers are cached."""
        assert self._agents is not None
        for capability in FAULTS[fault.kind_name].capabilities_for(fault):
            if (node, capability) not in self._capabilities:
                problem = await explain_missing_capability(self._agents, node, capability)
                self._capabilities[node, capability] = not problem
            if not self._capabilities[node, capability]:
                return False
        return True

    async def put(self, node: str, injections: Sequence[AnyInjection]) -> Sequence[InjectionState] | None:
        """Replaces this hook's injections on the node, and sends those of all the run's hooks to its agent.

        Returns their states, or None if the request failed.
        """
        assert self._agents is not None
        self._wanted[node][self] = injections
        wanted = WantedInjections(self._owner, tuple(chain.from_iterable(self._wanted[node].values())))
        try:
            status = await self._agents.put(node, wanted)
        except AgentError as error:
            log.debug("the injections of a run were not renewed: %s", error)
            return None
        return None if any(injection.id in status.refused for injection in injections) else status.injections


def _iter_faults(scenario: Scenario) -> Iterator[TimelineFault]:
    """Yields the timeline's faults for which a hook may act.

    A fault in another namespace is left out, because only its own resource can be checked for that right.
    """
    metadata = scenario.metadata
    for index, entry in enumerate(scenario.spec.timeline):
        kind = FAULTS.get(entry.fault.kind)
        if kind is None or not kind.acts_throughout_run:
            continue
        name = format_fault_name(metadata.name, index)
        # Whom an earlier fault hits is not known yet, so the hook must be prepared for every member.
        manifest = build_fault_manifest(
            scenario, index, name, scenario.status.seed or 0, choose_hit=lambda _: {"role": "any"}
        )
        fault = parse_fault(manifest)
        if fault is None or fault.spec.dry_run or fault.spec.selector is None:
            continue
        if set(fault.spec.selector.namespaces or ()) <= {metadata.namespace}:
            yield TimelineFault(index, fault, kind)
