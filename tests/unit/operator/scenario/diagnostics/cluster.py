"""An API server with just enough of a kubelet to serve logs, and builders for pods."""

import asyncio
from collections import defaultdict
from typing import Any

from aiohttp import web

from faultlab_operator.common.times import NS_PER_S, format_wall_ns, parse_wall_ns

START_NS = parse_wall_ns("2026-01-01T00:00:00Z")


def format_second(second: float) -> str:
    return format_wall_ns(START_NS + round(second * NS_PER_S))


def format_line(second: float, text: str) -> bytes:
    """Returns a line as a kubelet sends it, with nanoseconds."""
    return f"{format_second(second)[:-1]}000Z {text}\n".encode()


def build_metadata(name: str, owner: str, created_s: float = 0) -> dict[str, Any]:
    """Returns an object's metadata, whose uid is its name. `owner` is KIND/NAME."""
    kind, owner_name = owner.split("/")
    return {
        "name": name,
        "uid": name,
        "namespace": "lab",
        "labels": {"app": "web"},
        "creationTimestamp": format_second(created_s),
        "ownerReferences": [{"kind": kind, "name": owner_name, "uid": owner_name, "controller": True}],
    }


def build_pod(name: str = "web-0", owner: str = "StatefulSet/web", **status: Any) -> dict[str, Any]:
    return {
        "kind": "Pod",
        "metadata": build_metadata(name, owner),
        "spec": {"containers": [{"name": "app", "livenessProbe": {"tcpSocket": {"port": 80}}}]},
        "status": {"containerStatuses": [{"name": "app", "state": {"running": {}}, **status}]},
    }


def build_ended(code: int, started_s: int = 0, finished_s: int = 10, **fields: str) -> dict[str, Any]:
    times = {"startedAt": format_second(started_s), "finishedAt": format_second(finished_s)}
    return {"terminated": {"exitCode": code, **times, **fields}}


class FakeApi:
    """A followed log ends after its present lines, like a connection that an idle timeout closes."""

    def __init__(self) -> None:
        self.pods: dict[str, dict[str, Any]] = {}
        self.objects: dict[str, dict[str, Any]] = {"web": {"metadata": build_metadata("web", "Scenario/run")}}
        self.logs: defaultdict[tuple[str, int], list[bytes]] = defaultdict(list)
        """The lines of each log, keyed by the pod's name and the container's instance."""
        self.log_requests: list[dict[str, str]] = []
        self.log_status = 200
        self.is_responsive = asyncio.Event()
        self.is_responsive.set()
        self.app = web.Application()
        self.app.router.add_get("/api/v1/namespaces/lab/pods", self._list_pods)
        self.app.router.add_get("/api/v1/namespaces/lab/pods/{name}/log", self._get_log)
        self.app.router.add_get("/api/v1/namespaces/lab/events", self._refuse)
        self.app.router.add_get("/{collection:.*}/{name}", self._get_object)

    async def _refuse(self, _request: web.Request) -> web.Response:
        return web.Response(status=403)

    async def _list_pods(self, request: web.Request) -> web.Response:
        wanted = request.query.get("fieldSelector", "").removeprefix("metadata.name=")
        return web.json_response({"items": [pod for name, pod in self.pods.items() if wanted in ("", name)]})

    async def _get_object(self, request: web.Request) -> web.Response:
        found = self.objects.get(request.match_info["name"], {})
        return web.json_response(found, status=200 if found else 404)

    async def _get_log(self, request: web.Request) -> web.Response:
        name, query = request.match_info["name"], request.query
        self.log_requests.append(dict(query))
        await self.is_responsive.wait()
        if name not in self.pods:
            return web.Response(status=404)
        restarts = self.pods[name]["status"]["containerStatuses"][0].get("restartCount", 0)
        since = query["sinceTime"][:-1].encode()
        lines = [line for line in self.logs[name, restarts - ("previous" in query)] if line >= since]
        return web.Response(body=b"".join(lines[-int(query.get("tailLines", 0)) :]), status=self.log_status)
