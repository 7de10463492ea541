"""`GET /v1/faults/support`: which faults each node supports, by the rule that refuses faults in a run."""

import asyncio
from collections.abc import Iterator
from typing import Final

from aiohttp import web

from faultlab_chaos.contract.support import ClusterSupport, FaultSupport, NodeSupport, State
from faultlab_chaos.contract.wire import Capabilities
from faultlab_operator.core.cache import Object
from faultlab_operator.core.nodes import is_not_ready
from faultlab_operator.errors import KubeError
from faultlab_operator.faults import FAULTS
from faultlab_operator.faults.agents import Agents
from faultlab_operator.faults.errors import AgentError, Refusal
from faultlab_operator.faults.missing_agent import NOT_READY, Explanation, explain_missing_agent
from faultlab_operator.faults.target_selection import find_missing_capability
from faultlab_operator.http.responses import make_json_response
from faultlab_operator.services import Services

MAX_REQUESTS: Final = 32
"""The limit on concurrent requests to agents, for all callers. Lease renewals share the connection pool."""
AGENT_TIMEOUT_S: Final = 10.0
"""An agent that has just started answers only when its checks have ended."""
TOTAL_TIMEOUT_S: Final = 20.0

_Variant = tuple[str, str, tuple[str, ...]]

_NO_RESPONSE: Final = Explanation(
    "the agent did not report what the node can do",
    "try again; if it stays so, read the agent's log, and check that the operator can reach its port",
)


class FaultSupportReport:
    """Asks each node's agent for the results of the checks that it ran at its start. Changes nothing."""

    def __init__(self, services: Services, agents: Agents) -> None:
        self._services = services
        self._agents = agents
        self._requests = asyncio.Semaphore(MAX_REQUESTS)

    def routes(self) -> list[web.RouteDef]:
        """Returns the route of `GET /v1/faults/support`."""
        return [web.get("/v1/faults/support", self._get)]

    async def _get(self, _request: web.Request) -> web.Response:
        """Serves the result of `report` as JSON."""
        return make_json_response(await self.report())

    async def report(self) -> ClusterSupport:
        """Returns which faults each node supports.

        If the nodes cannot be listed, covers only those with an agent and includes the error.
        """
        error = ""
        try:
            nodes = await self._services.kube.list("Node")
        except KubeError as refusal:
            nodes = [{"metadata": {"name": name}} for name in self._agents.list_nodes()]
            error = str(refusal)
        nodes.sort(key=lambda node: node["metadata"]["name"])
        off: dict[str, str] = {}
        for name, kind in FAULTS.items():
            try:
                kind.check_installation(self._services)
            except Refusal as reason:
                off[name] = str(reason)
        variants = [variant for variant in _iter_fault_variants() if variant[0] not in off]
        support = await asyncio.gather(*(self._query_node(node, variants) for node in nodes))
        return ClusterSupport(tuple(support), error, off)

    async def _query_node(self, node: Object, variants: list[_Variant]) -> NodeSupport:
        """Asks the node's agent which faults it supports.

        Without an answer, all faults are marked as unknown or unsupported, with the reason.
        """
        name = node["metadata"]["name"]
        if is_not_ready(node):
            return NodeSupport(name, _build_support_without_agent(variants, "unknown", NOT_READY))
        try:
            async with asyncio.timeout(TOTAL_TIMEOUT_S), self._requests:
                capabilities = await self._agents.fetch_capabilities(name, AGENT_TIMEOUT_S)
                if mismatch := await self._agents.find_version_mismatch([name]):
                    raise AgentError(mismatch)
        except (AgentError, TimeoutError) as error:
            missing = explain_missing_agent(node, self._agents.list_pods(), self._agents.namespace)
            if missing is not None:
                return NodeSupport(name, _build_support_without_agent(variants, "unsupported", missing))
            detail = str(error) or f"no answer within {TOTAL_TIMEOUT_S:.0f} s"
            return NodeSupport(
                name, _build_support_without_agent(variants, "unknown", _NO_RESPONSE), error=detail
            )
        faults = tuple(
            _check_support(kind, variant, needs, capabilities) for kind, variant, needs in variants
        )
        return NodeSupport(name, faults, capabilities.version, capabilities.kernel)


def _iter_fault_variants() -> Iterator[_Variant]:
    """Yields (kind, variant, required capabilities) for each fault kind and each of its variants."""
    for name, kind in FAULTS.items():
        needs = (kind.needs,) if kind.needs else ()
        yield name, "", needs
        for variant in kind.variants:
            yield name, variant.name, (*needs, *variant.needs)


def _check_support(
    kind: str, variant: str, needs: tuple[str, ...], capabilities: Capabilities
) -> FaultSupport:
    """Returns the variant as supported, or as unsupported with the first missing capability's remedy."""
    for name in needs:
        missing = find_missing_capability(capabilities, name)
        if missing is not None:
            return FaultSupport(kind, variant, "unsupported", missing.message, missing.remedy)
    return FaultSupport(kind, variant, "supported")


def _build_support_without_agent(
    variants: list[_Variant], state: State, explanation: Explanation
) -> tuple[FaultSupport, ...]:
    """Returns the support of all faults on a node whose agent is unavailable.

    Kinds that act through the API server need no agent, and stay supported.
    """
    faults: list[FaultSupport] = []
    for kind, variant, needs in variants:
        if needs:
            faults.append(FaultSupport(kind, variant, state, explanation.reason, explanation.remedy))
        else:
            faults.append(FaultSupport(kind, variant, "supported"))
    return tuple(faults)
