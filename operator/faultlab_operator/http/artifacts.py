"""The HTTP API for runs and their artifacts; every response is JSON or a file.

- `/v1/runs[?namespace=NS][&name=NAME]`: a RunList, oldest first.
- `/v1/runs/UID`: a RunSummary. `/v1/runs/UID/artifacts[/FILE]`: the names of its files, or one of them.
- `/v1/namespaces/NS/scenarios/NAME/live?after=N`: a LiveView.
- `/v1/namespaces/NS/scenarios/NAME/artifacts[/FILE]`: of this scenario's run; once the scenario is
  deleted, of the newest run of its name.
"""

import asyncio
import re
from typing import Final

from aiohttp import web

from faultlab.contract.run import RunList, RunSummary
from faultlab_operator.http.guard import DENY_ALL_POLICY
from faultlab_operator.http.live import LiveViews
from faultlab_operator.http.responses import make_json_response
from faultlab_operator.runs.record import ARTIFACTS
from faultlab_operator.runs.store import RunStore, StoredRun
from faultlab_operator.scenario.retention import get_current_summary
from faultlab_operator.services import Services

MAX_NAME_LENGTH: Final = 253
MAX_EVENT_ID: Final = 2**53
_NAME: Final = re.compile(r"[a-z0-9]([-a-z0-9.]*[a-z0-9])?")
_CONTENT_TYPES: Final = {
    ".json": "application/json",
    ".ndjson": "application/x-ndjson",
    ".html": "text/html",
    ".log": "text/plain",
    ".csv": "text/csv",
    ".yaml": "application/yaml",
}
REPORT_POLICY: Final = (
    f"{DENY_ALL_POLICY}; script-src 'unsafe-inline'; style-src 'unsafe-inline'; "
    "img-src data:; sandbox allow-scripts allow-downloads"
)
"""The content security policy of a report, which inlines its script and style.

The report gets an origin of its own and can reach nothing. Its own <meta> names the one script that may run.
"""


class ArtifactHandlers:
    """Serves runs, live views and artifacts."""

    def __init__(self, services: Services, store: RunStore, live: LiveViews) -> None:
        self._services = services
        self._store = store
        self._live = live

    def routes(self) -> list[web.RouteDef]:
        """Returns the routes of runs, live views and artifacts, by run uid or by scenario name."""
        scenario = "/v1/namespaces/{namespace}/scenarios/{name}"
        return [
            web.get("/v1/runs", self.list_runs),
            web.get("/v1/runs/{uid}", self.get_run),
            web.get("/v1/runs/{uid}/artifacts", self.list_artifacts),
            web.get("/v1/runs/{uid}/artifacts/{file}", self.get_artifact),
            web.get(scenario + "/live", self.get_live_view),
            web.get(scenario + "/artifacts", self.list_artifacts),
            web.get(scenario + "/artifacts/{file}", self.get_artifact),
        ]

    async def list_runs(self, request: web.Request) -> web.Response:
        """Serves the summaries of the stored runs, filtered by the query's `namespace` and `name`."""
        namespace = request.query.get("namespace")
        name = request.query.get("name")
        if not all(is_name(value) for value in (namespace, name) if value):
            raise web.HTTPBadRequest(text="namespace and name are Kubernetes names: a-z, 0-9, '-' and '.'\n")
        stored_runs = await asyncio.to_thread(self._store.list_runs, namespace or None, name or None)
        return make_json_response(RunList(tuple(self._get_current_summary(run) for run in stored_runs)))

    async def get_run(self, request: web.Request) -> web.Response:
        """Serves the summary of the run with the path's uid, or 404."""
        stored = self._find(request)
        if stored is None:
            raise _make_not_found(request)
        return make_json_response(self._get_current_summary(stored))

    async def get_live_view(self, request: web.Request) -> web.Response:
        """Serves a scenario's live view with the events that follow the query's `after` id, or 404."""
        namespace = request.match_info["namespace"]
        name = request.match_info["name"]
        after = request.query.get("after", "0")
        if not re.fullmatch(r"[0-9]{1,16}", after) or int(after) > MAX_EVENT_ID:
            raise web.HTTPBadRequest(text="after is the id of an event: write a number from 0\n")
        view = self._live.build_view(namespace, name, int(after))
        if view is None:
            raise web.HTTPNotFound(text=f"there is no scenario {name} in namespace {namespace}\n")
        return make_json_response(view)

    async def list_artifacts(self, request: web.Request) -> web.Response:
        """Serves the names of a run's files."""
        stored = self._find(request)
        if stored is None and "uid" in request.match_info:
            raise _make_not_found(request)
        return web.json_response({"artifacts": [] if stored is None else list(stored.summary.files)})

    async def get_artifact(self, request: web.Request) -> web.StreamResponse:
        """Serves one file of a run. Only known names are served, so no path can lead elsewhere.

        Raises HTTPNotFound for an unknown name or run, or a missing file.
        """
        file = request.match_info["file"]
        if file not in ARTIFACTS:
            raise web.HTTPNotFound(
                text=f"there is no artifact {file[:100]!r}: ask for one of {', '.join(ARTIFACTS)}\n"
            )
        stored = self._find(request)
        if stored is None:
            raise _make_not_found(request)
        if not (stored.path / file).is_file():
            raise web.HTTPNotFound(text=f"the run has no {file} (yet)\n")
        suffix = file[file.rindex(".") :]
        headers = {"Content-Type": f"{_CONTENT_TYPES[suffix]}; charset=utf-8"}
        if suffix == ".html":
            headers["Content-Security-Policy"] = REPORT_POLICY
        return web.FileResponse(stored.path / file, headers=headers)

    def _find(self, request: web.Request) -> StoredRun | None:
        """Returns the run that the request's path names, or None.

        Only names that Kubernetes allows are looked up, which excludes an escaped `../`.
        """
        names = request.match_info
        if not all(is_name(value) for key, value in names.items() if key != "file"):
            return None
        if "uid" in names:
            return self._store.find_by_uid(names["uid"])
        namespace = names["namespace"]
        name = names["name"]
        obj = self._services.cache.get("Scenario", namespace, name)
        return self._store.find(namespace, name, None if obj is None else obj["metadata"].get("uid"))

    def _get_current_summary(self, run: StoredRun) -> RunSummary:
        """Returns the stored run's summary, with its Scenario's current phase if it is in progress."""
        summary = run.summary
        return get_current_summary(run, self._services.cache.get("Scenario", summary.namespace, summary.name))


def is_name(text: str) -> bool:
    """Returns whether the text is a valid Kubernetes name or uid."""
    return len(text) <= MAX_NAME_LENGTH and _NAME.fullmatch(text) is not None


def _make_not_found(request: web.Request) -> web.HTTPNotFound:
    """Returns a 404 error that names the requested run or scenario, and points to `/v1/runs`."""
    names = request.match_info
    description = f"no run {names['uid'][:100]!r}" if "uid" in names else f"no run of {names['name'][:100]!r}"
    return web.HTTPNotFound(
        text=f"there is {description} here (any more): /v1/runs lists those that are kept\n"
    )
