"""Serves all metrics of the lab through the pages' port, for a Prometheus that cannot reach pods.

- `/v1/metrics/targets`: the scrape targets, in the format of Prometheus' `http_sd_configs`.
- `/v1/metrics/NAMESPACE/POD`: the `/metrics` of that member, lock client or agent.

Only the pods that the chart's PodMonitors select are reached, with the same labels, and only at this path.
"""

from collections.abc import Iterator, Mapping
from typing import Any, Final, NamedTuple

import aiohttp
from aiohttp import web

from faultlab.contract.addresses import format_url_host
from faultlab.contract.ports import ADMIN_PORT
from faultlab_chaos.contract.wire import AGENT_PORT
from faultlab_operator.kube.resources import AGENT_APP, APP_NAME, MANAGED_BY
from faultlab_operator.services import Services

INSTANCE: Final = "app.kubernetes.io/instance"
TIMEOUT: Final = aiohttp.ClientTimeout(total=3.0)
"""The timeout for a whole response. A paused member is down for Prometheus, as it is for others."""


class MetricsSource(NamedTuple):
    """One pod with metrics."""

    namespace: str
    pod: str
    url: str
    labels: Mapping[str, str]


class ScrapeProxy:
    """Serves scrape targets and proxies the pods' metrics."""

    def __init__(self, services: Services) -> None:
        self._services = services

    def routes(self) -> list[web.RouteDef]:
        """Returns the routes of the list of scrape targets, and of each pod's proxied metrics."""
        return [
            web.get("/v1/metrics/targets", self.list_targets),
            web.get("/v1/metrics/{namespace}/{pod}", self.scrape),
        ]

    async def list_targets(self, request: web.Request) -> web.Response:
        """Returns the operator and each pod with metrics as targets for Prometheus' HTTP discovery.

        All targets have the host name of this request, or the one that a proxy forwarded.
        """
        host = request.headers.get("X-Forwarded-Host", request.host)
        label_sets = [{"__metrics_path__": "/metrics", "instance": "operator"}]
        for namespace, pod, _, labels in self._iter_sources():
            path = f"/v1/metrics/{namespace}/{pod}"
            label_sets.append(
                {"__metrics_path__": path, "instance": pod, "namespace": namespace, "pod": pod, **labels}
            )
        return web.json_response([{"targets": [host], "labels": labels} for labels in label_sets])

    async def scrape(self, request: web.Request) -> web.Response:
        """Proxies a pod's metrics.

        Raises HTTPNotFound if the pod has no metrics of the lab, and HTTPBadGateway if it is down.
        """
        pod_key = request.match_info["namespace"], request.match_info["pod"]
        url = next((source.url for source in self._iter_sources() if source[:2] == pod_key), None)
        if url is None:
            raise web.HTTPNotFound(text="no member, client or agent of the lab has this name (any more)\n")
        try:
            async with self._services.http.get(url, allow_redirects=False, timeout=TIMEOUT) as upstream:
                kind = upstream.headers.get("Content-Type", "text/plain")
                return web.Response(
                    status=upstream.status, body=await upstream.read(), headers={"Content-Type": kind}
                )
        except (aiohttp.ClientError, TimeoutError, OSError) as error:
            reason = str(error) or f"not within {TIMEOUT.total:g} s"
            raise web.HTTPBadGateway(text=f"pod {pod_key[1]} does not answer: {reason}\n") from error

    def _iter_sources(self) -> Iterator[MetricsSource]:
        """Yields the metrics URL and labels of the agents, and of the lab's pods with an admin port."""
        operator_namespace = self._services.settings.namespace
        for pod in self._services.cache.list("Pod"):
            metadata = pod["metadata"]
            spec = pod.get("spec") or {}
            labels = metadata.get("labels") or {}
            address = (pod.get("status") or {}).get("podIP")
            if labels.get(APP_NAME) == AGENT_APP and metadata["namespace"] == operator_namespace:
                port = AGENT_PORT
                target_labels = {"node": spec.get("nodeName") or ""}
            elif labels.get(MANAGED_BY) == "faultlab" and _has_admin_port(spec):
                port = ADMIN_PORT
                target_labels = {"system": labels.get(INSTANCE) or ""}
            else:
                continue
            if address:
                url = f"http://{format_url_host(address)}:{port}/metrics"
                yield MetricsSource(metadata["namespace"], metadata["name"], url, target_labels)


def _has_admin_port(spec: Mapping[str, Any]) -> bool:
    """Returns whether any container of the pod spec declares a port named `admin`."""
    for container in spec.get("containers") or ():
        if any(port.get("name") == "admin" for port in container.get("ports") or ()):
            return True
    return False
