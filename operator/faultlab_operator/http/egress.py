"""`GET /v1/namespaces/NS/egress?label=KEY`: reports what the pods with a label send out of the namespace."""

import asyncio
import time
from collections.abc import AsyncIterator
from contextlib import suppress
from typing import Final

import msgspec
from aiohttp import web

from faultlab_operator.core.cache import Object
from faultlab_operator.errors import KubeError
from faultlab_operator.faults.agents import Agents
from faultlab_operator.faults.errors import Refusal
from faultlab_operator.faults.pods import get_addresses, locate_network
from faultlab_operator.faults.scope import check_namespace
from faultlab_operator.faults.traffic_sampler import INTERVAL_S, TrafficSampler, make_sampled_pod
from faultlab_operator.http.tokens import Tokens
from faultlab_operator.metering.egress import Egress, EgressReport, find_outside_flows, is_starting
from faultlab_operator.metering.traces import Pod, Traces
from faultlab_operator.services import Services


class EgressReports:
    """Reads the meters of pods that faults may hit, for as long as the client reads the response."""

    def __init__(self, services: Services, agents: Agents, tokens: Tokens) -> None:
        self._services = services
        self._agents = agents
        self._tokens = tokens
        self._watched: Final[set[str]] = set()
        """The namespaces that have a client. Each may have one, because an agent's meters are limited."""

    def routes(self) -> list[web.RouteDef]:
        """Returns the route, which answers with one `EgressReport` on each line."""
        return [web.get("/v1/namespaces/{namespace}/egress", self._stream)]

    async def _stream(self, request: web.Request) -> web.StreamResponse:
        namespace = request.match_info["namespace"]
        try:
            check_namespace(namespace, self._services.cache)
        except Refusal as error:
            raise web.HTTPForbidden(text=f"{error}\n") from error
        if namespace in self._watched:
            raise web.HTTPConflict(text=f"another client is watching namespace {namespace}\n")
        self._watched.add(namespace)
        response = web.StreamResponse(headers={"Content-Type": "application/x-ndjson"})
        try:
            with suppress(ConnectionError, KubeError):
                await response.prepare(request)
                async for report in self._measure(namespace, request):
                    await response.write(msgspec.json.encode(report) + b"\n")
        finally:
            self._watched.remove(namespace)
        return response

    async def _measure(self, namespace: str, request: web.Request) -> AsyncIterator[EgressReport]:
        """Yields a report after each reading, while any pod has the label. Raises KubeError."""
        kube = self._services.kube
        label = request.query.get("label", "")
        has_token = self._tokens.has_token(request)
        # Addresses are never removed, because clients go on sending to a pod that a fault has deleted.
        own_addresses: set[str] = set()
        for service in await kube.list("Service", namespace):
            own_addresses.update(service["spec"].get("clusterIPs", ()))
        sampled: list[tuple[Object, Pod]] = []
        sampler = TrafficSampler(self._agents, lambda: sampled)
        starting: set[str] = set()
        while True:
            sampler.traces = Traces()
            await sampler.sample()
            # A list from after the reading has every pod of the namespace that the reading mentions.
            pods = await kube.list("Pod", namespace)
            for pod in pods:
                own_addresses.update(get_addresses(pod))
            was_starting = starting
            starting = {pod["metadata"]["uid"] for pod in pods if is_starting(pod, time.time())}
            egress: list[Egress] = []
            unmeasured = []
            for sampled_pod, identity in sampled:
                if trace := sampler.traces.by_uid.get(identity.uid):
                    may_fetch = identity.uid in was_starting | starting
                    for flow in find_outside_flows(trace, own_addresses, may_fetch=may_fetch):
                        address = flow.address if has_token else None
                        egress.append(Egress(identity.group, address, flow.port))
                elif (location := locate_network(sampled_pod)) and location.is_running:
                    unmeasured.append(identity.name)
            if sampled:
                yield EgressReport(tuple(egress), tuple(unmeasured))
            sampled = []
            for pod in pods:
                if group := pod["metadata"].get("labels", {}).get(label):
                    sampled.append(make_sampled_pod(pod, group))
            if not sampled and request.transport is None:
                return  # Without a report to write, nothing else would notice that the client has gone.
            await asyncio.sleep(INTERVAL_S)
