"""`GET /v1/faults/audit`: compares what is in the nodes' kernels with the faults that should be active."""

import asyncio
from typing import Final

from aiohttp import web

from faultlab_chaos.contract.wire import Leftover, NodeAudit, SearchFailure
from faultlab_operator.common.containers import list_container_statuses
from faultlab_operator.faults.agents import Agents
from faultlab_operator.faults.errors import AgentError
from faultlab_operator.faults.leases import OWNER, make_run_owner
from faultlab_operator.faults.state import FaultIndex, is_healing, is_wanted
from faultlab_operator.http.responses import make_json_response
from faultlab_operator.services import Services

MIN_INTERVAL_S: Final = 1.0
"""Agents search in the thread that renews leases, so audits run one at a time and this far apart."""

_OPTIONAL_CAPABILITY: Final = "netem"
"""Agents report this too, but no fault of the lab needs it."""


class FaultAudit:
    """Asks all agents for their injections and leftovers."""

    def __init__(self, services: Services, agents: Agents) -> None:
        self._services = services
        self._agents = agents
        self._faults = FaultIndex(services.cache)
        self._lock = asyncio.Lock()
        self._next_at = 0.0

    def routes(self) -> list[web.RouteDef]:
        """Returns the route of `GET /v1/faults/audit`."""
        return [web.get("/v1/faults/audit", self._get)]

    async def _get(self, _request: web.Request) -> web.Response:
        """Serves the audits of all nodes as JSON. Requests take turns, `MIN_INTERVAL_S` apart."""
        clock = self._services.clock
        async with self._lock:
            await asyncio.sleep(max(0.0, self._next_at - clock.monotonic()))
            nodes = await asyncio.gather(*map(self.audit, self._agents.list_nodes()))
            self._next_at = clock.monotonic() + MIN_INTERVAL_S
        return make_json_response(nodes)

    async def audit(self, node: str) -> NodeAudit:
        """Classifies a node's injections as active or left over, and lists its missing capabilities.

        If a request to the node's agent fails, the result has only that error.
        """
        expected = self._list_expected_ids()
        try:
            injections = (await self._agents.fetch_active_injections(node)).injections
            expected |= self._list_expected_ids()  # A fault may have begun or ended meanwhile.
            search = await self._agents.fetch_leftovers(node)
            capabilities = (await self._agents.fetch_capabilities(node)).capabilities
        except AgentError as error:
            return NodeAudit(node, error=str(error))
        active: set[str] = set()
        leftovers = set(map(self._describe_result, search.leftovers))
        for state in injections:
            text = f"pod {state.pod.namespace}/{state.pod.name}: fault {'/'.join(state.id.split('/')[:2])}"
            if state.owner == OWNER and state.id in expected:
                active.add(text)
            elif state.owner in self._list_run_owners():
                active.add(f"pod {state.pod.namespace}/{state.pod.name}: the HTTP relay of a scenario")
            else:
                leftovers.add(f"{text} should not be active; its lease ends in {state.lease_remaining_ms} ms")
        unsupported = tuple(
            f"{capability.name}: {capability.message}"
            for capability in capabilities
            if not capability.available and capability.name != _OPTIONAL_CAPABILITY
        )
        unsearched = tuple(sorted(set(map(self._describe_result, search.unsearched))))
        return NodeAudit(
            node, tuple(sorted(active)), tuple(sorted(leftovers)), unsupported, unsearched=unsearched
        )

    def _list_expected_ids(self) -> set[str]:
        """Returns the ids of the faults that are active, or that the agents are still removing."""
        now = self._services.clock.now()
        return {
            fault.id
            for fault in self._faults.all()
            if (is_wanted(fault, now) or is_healing(fault, now))
            and not (fault.status.healed_at or fault.status.is_true("Lifted"))
        }

    def _list_run_owners(self) -> set[str]:
        """Returns the injection owners of all runs in progress."""
        scenarios = self._services.cache.list("Scenario")
        running = (
            scenario for scenario in scenarios if (scenario.get("status") or {}).get("phase") != "Done"
        )
        return {make_run_owner(scenario["metadata"].get("uid", "")) for scenario in running}

    def _describe_result(self, result: Leftover | SearchFailure) -> str:
        return f"{self._describe_location(result.container_id)}: {result.description}"

    def _describe_location(self, container_id: str) -> str:
        """Returns `pod NAMESPACE/NAME` for a known container, else its id, or `the node` for an empty id."""
        if not container_id:
            return "the node"
        for pod in self._services.cache.list("Pod"):
            containers = list_container_statuses(pod)
            if any(container.get("containerID", "").endswith(container_id) for container in containers):
                return f"pod {pod['metadata']['namespace']}/{pod['metadata']['name']}"
        return f"container {container_id}"
