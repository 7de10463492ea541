"""The front page of the loads' port: the running loads, and the Locust reports of finished runs.

- `/`: redirects to the only load, or else lists loads and reports. `/?all` always lists them.
- `/loads.json`: a `LoadPage` for each load, with which the page of an ended load finds the next one.
- `/_runs/UID/locust.html`: a run's Locust report. No namespace can have that name.

Without the token, it lists only the loads of the lab's own systems, and no reports.
"""

import asyncio
from collections.abc import Iterator, Mapping
from typing import Any, Final

import msgspec
from aiohttp import web

from faultlab.contract.labels import SCENARIO
from faultlab.contract.load import LoadPhase
from faultlab_kube.objects import get_labels, get_status
from faultlab_operator.children.ownership import get_controller_uid, is_terminating
from faultlab_operator.core.cache import Cache, Object
from faultlab_operator.http.access import OPEN_KINDS, get_refusal
from faultlab_operator.http.artifacts import REPORT_POLICY
from faultlab_operator.http.responses import make_json_response
from faultlab_operator.http.shell import render_html_page
from faultlab_operator.loads.dashboards import list_dashboards
from faultlab_operator.loads.pod import COMPONENT
from faultlab_operator.runs.store import RunStore
from faultlab_operator.services import Services

COMPONENT_LABEL: Final = "app.kubernetes.io/component"
LOCUST_REPORT: Final = "locust.html"
MAX_REPORTS: Final = 10
"""The newest reports are listed. The lab's page has all runs."""


class LoadPage(msgspec.Struct, frozen=True):
    """A running pod with Locust's page. Paths are relative to the front page."""

    uid: str
    """The pod's uid. A later load may have the same path."""
    path: str
    name: str
    """The name of the load's Scenario, or else of its LoadTest or system."""
    namespace: str
    system: str
    """The kind and name of the system under load."""
    phase: LoadPhase
    report: str | None
    """Where Locust's report will be after the run; None outside a Scenario."""


class LoadList:
    """Serves the routes of this module."""

    def __init__(self, services: Services, store: RunStore) -> None:
        self._services = services
        self._store = store

    def routes(self) -> list[web.RouteDef]:
        """Returns the routes of the front page, the loads as JSON and the stored reports."""
        return [
            web.get("/", self.index),
            web.get("/loads.json", self.list_loads),
            web.get("/_runs/{uid:[a-z0-9-]{1,64}}/" + LOCUST_REPORT, self.get_report),
        ]

    async def index(self, request: web.Request) -> web.Response:
        """Redirects to the only load while it runs, or else serves the list of loads and reports."""
        loads = self._list_pages(request)
        is_open = len(loads) == 1 and loads[0].phase not in ("starting", "finished", "failed")
        if is_open and "all" not in request.query:
            return web.Response(status=302, headers={"Location": loads[0].path})
        refusal = get_refusal(request)
        stored = [] if refusal else await asyncio.to_thread(self._store.list_runs)
        runs = [run.summary for run in reversed(stored) if LOCUST_REPORT in run.summary.files]
        return render_html_page(
            "loads.html",
            loads=loads,
            runs=runs[:MAX_REPORTS],
            pages_url=self._services.settings.pages_url,
            refusal=refusal,
        )

    async def list_loads(self, request: web.Request) -> web.Response:
        """Serves the running loads as JSON."""
        return make_json_response(self._list_pages(request))

    async def get_report(self, request: web.Request) -> web.StreamResponse:
        """Serves the Locust report of a run. Raises HTTPNotFound if there is none."""
        run = await asyncio.to_thread(self._store.find_by_uid, request.match_info["uid"])
        if run is None or LOCUST_REPORT not in run.summary.files:
            raise web.HTTPNotFound(text="this run has no Locust report (yet)\n")
        headers = {"Content-Type": "text/html; charset=utf-8", "Content-Security-Policy": REPORT_POLICY}
        return web.FileResponse(run.path / LOCUST_REPORT, headers=headers)

    def _list_pages(self, request: web.Request) -> list[LoadPage]:
        """Returns the loads whose pods run and that the request may watch, in the order of their names."""
        pages = []
        for pod, owner, hub_name in iter_load_pods(self._services.cache):
            if get_address(pod) is None or (get_refusal(request) and not is_open_load(owner)):
                continue
            metadata = owner["metadata"]
            namespace = pod["metadata"]["namespace"]
            scenario = get_labels(owner).get(SCENARIO)
            system = owner["spec"].get("system") or {"kind": owner["kind"], "name": metadata["name"]}
            status = self._services.loads.get_status(namespace, hub_name)
            page = LoadPage(
                uid=pod["metadata"]["uid"],
                path=f"{namespace}/{pod['metadata']['name']}/",
                name=scenario or metadata["name"],
                namespace=namespace,
                system=f"{system['kind']} {system['name']}",
                phase=status.phase if status else "starting",
                report=f"_runs/{get_controller_uid(owner)}/{LOCUST_REPORT}" if scenario else None,
            )
            pages.append(page)
        return sorted(pages, key=lambda page: (page.name, page.path))


def iter_load_pods(cache: Cache) -> Iterator[tuple[Object, Object, str]]:
    """Yields each pod that serves Locust's page, its LoadTest or system, and its name in the LoadsHub."""
    load_tests = {load["metadata"].get("uid"): load for load in cache.list("LoadTest")}
    for pod in cache.list("Pod", labels={COMPONENT_LABEL: COMPONENT}):
        if load := load_tests.get(get_controller_uid(pod)):
            yield pod, load, load["metadata"]["name"]
    for dashboard in list_dashboards(cache):
        if system := cache.get(*dashboard.system):
            yield dashboard.pod, system, dashboard.hub_name


def is_open_load(owner: Object) -> bool:
    """Returns whether anybody may watch the owner's load: the lab's own code, on one of its own systems."""
    spec = owner["spec"]
    kind = (spec.get("system") or owner)["kind"]
    return kind in OPEN_KINDS and not (spec.get("locustfile") or spec.get("client"))


def get_address(pod: Mapping[str, Any]) -> str | None:
    """Returns the IP address of a running pod, or None."""
    status = get_status(pod)
    address = status.get("podIP")
    return str(address) if address and status.get("phase") == "Running" and not is_terminating(pod) else None
