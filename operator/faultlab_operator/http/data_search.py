"""`GET /v1/namespaces/NS/workloads/KIND/NAME/data`: has the agents search a workload's containers."""

import asyncio
from datetime import datetime
from typing import Final

import msgspec
from aiohttp import web
from msgspec.structs import replace

from faultlab_chaos.contract.data_search import (
    SEARCH_TIMEOUT_S,
    ContainerData,
    SearchContainer,
    SearchedContainer,
)
from faultlab_operator.common.commands import SERVER_PROGRAMS
from faultlab_operator.common.containers import get_container_status, list_container_names
from faultlab_operator.common.controllers import find_workload
from faultlab_operator.core.cache import Object
from faultlab_operator.errors import KubeError
from faultlab_operator.faults.agents import Agents
from faultlab_operator.faults.errors import AgentError, Refusal
from faultlab_operator.faults.pods import explain_protection
from faultlab_operator.faults.scope import check_namespace
from faultlab_operator.http.tokens import Tokens
from faultlab_operator.services import Services


class DataSearch:
    """Searches only pods that faults may hit. Without the page's token, a file is known only by its mount."""

    def __init__(self, services: Services, agents: Agents, tokens: Tokens) -> None:
        self._services = services
        self._agents = agents
        self._tokens = tokens
        self._lock: Final = asyncio.Lock()

    def routes(self) -> list[web.RouteDef]:
        """Returns the route, which answers with a list of `SearchedContainer`."""
        return [web.get("/v1/namespaces/{namespace}/workloads/{kind}/{name}/data", self._get)]

    async def _get(self, request: web.Request) -> web.Response:
        """Searches each container of the workload's pods. Requests take turns."""
        namespace, kind, name = (request.match_info[key] for key in ("namespace", "kind", "name"))
        searched = []
        async with self._lock:
            try:
                check_namespace(namespace, self._services.cache)
                pods = await self._services.kube.list("Pod", namespace)
            except (Refusal, KubeError) as error:
                raise web.HTTPForbidden(text=f"{error}\n") from error
            for pod in pods:
                owner = find_workload(pod)
                phase = (pod.get("status") or {}).get("phase")
                is_going = phase in ("Succeeded", "Failed") or pod["metadata"].get("deletionTimestamp")
                if (owner.kind, owner.name) == (kind, name) and not is_going:
                    for container in list_container_names(pod):
                        data = await self._search(pod, container)
                        searched.append(SearchedContainer(container, data and self._redact(data, request)))
        return web.Response(body=msgspec.json.encode(searched), content_type="application/json")

    async def _search(self, pod: Object, container: str) -> ContainerData | None:
        """Returns what the agent of the pod's node finds in the container; None if it is not running."""
        status = get_container_status(pod, container)
        started_at = ((status.get("state") or {}).get("running") or {}).get("startedAt")
        if not started_at:
            return None
        if reason := explain_protection(pod):
            return ContainerData(error=f"pod {pod['metadata']['name']} {reason}")
        search = SearchContainer(
            status.get("containerID", ""), datetime.fromisoformat(started_at).timestamp()
        )
        wait_ms = 1000 * (SEARCH_TIMEOUT_S + 5)
        try:
            return await self._agents.post(
                pod["spec"]["nodeName"], "/v1/data", search, ContainerData, wait_ms
            )
        except AgentError as error:
            return ContainerData(error=str(error))

    def _redact(self, data: ContainerData, request: web.Request) -> ContainerData:
        """Leaves out the programs that are no stores, and without the token the names of files."""
        has_token = self._tokens.has_token(request)
        return replace(
            data,
            files=tuple(file if has_token else replace(file, path=file.mount) for file in data.files),
            plain_files=tuple(
                file if has_token else replace(file, path=file.mount) for file in data.plain_files
            ),
            programs=tuple(filter(SERVER_PROGRAMS.fullmatch, data.programs)),
        )
