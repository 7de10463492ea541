"""The operator's HTTP servers: the lab's pages on one port, the loads' own pages on another.

Pages (`http_port`):

- `/`: the lab's page (`web_ui.files`). `/runs`: current and past runs, for people (`index`).
- `/manual/`: the manual (`manual`).
- `/healthz`: the process runs. `/readyz`: it leads and has filled its caches; else 503 with the reason.
- `/metrics`: the lab in numbers, for Prometheus (`metrics`).
- `/v1/metrics/...`: the metrics of members and agents, for a Prometheus that cannot reach them (`scraping`).
- `/v1/faults/audit`: active faults and leftovers on each node (`fault_audit`).
- `/v1/faults/support`: which faults each node can do (`fault_support`).
- `/v1/...`: live views, runs and their artifacts (`artifacts`).
- `/v1/lab...`, `/v1/runs/UID/replay`, `.../proofs`, `.../differences`: the lab as browsers watch it
  (`web_ui`).
- `/v1/course...`, `/learn/`: the lessons and the sandbox, which the course adds (`faultlab.add_ons`).

Loads (`locust_port`): `load_list` and `locust`. On either, `guard` keeps other sites out, and `access`
decides what needs the token.
"""

import asyncio
import importlib
from collections.abc import Awaitable, Callable, Mapping

from aiohttp import web
from aiohttp.typedefs import Handler, Middleware

from faultlab.add_ons import load_add_on
from faultlab_operator.core import WorkQueue
from faultlab_operator.faults.agents import Agents
from faultlab_operator.http.access import Access
from faultlab_operator.http.artifacts import ArtifactHandlers
from faultlab_operator.http.fault_audit import FaultAudit
from faultlab_operator.http.fault_support import FaultSupportReport
from faultlab_operator.http.guard import add_headers, make_guard_middleware
from faultlab_operator.http.index import IndexPage
from faultlab_operator.http.live import LiveViews
from faultlab_operator.http.load_events import LoadEventPublisher
from faultlab_operator.http.load_list import LoadList
from faultlab_operator.http.locust import LocustProxy
from faultlab_operator.http.manual import Manual
from faultlab_operator.http.scraping import ScrapeProxy
from faultlab_operator.http.web_ui.files import PageFiles
from faultlab_operator.http.web_ui.lab_snapshot import LabSnapshots
from faultlab_operator.http.web_ui.service import WebUi
from faultlab_operator.runs.store import RunStore
from faultlab_operator.services import Services

SHUTDOWN_TIMEOUT_S = 1.0
ReadinessCheck = Callable[[], str | None]
"""Returns why the operator is not serving resources, or None if it is."""


class HttpServers:
    """The running servers."""

    def __init__(self, runners: list[web.AppRunner], ports: list[int]) -> None:
        self._runners = runners
        self.port, self.locust_port = ports

    async def close(self) -> None:
        """Stops all servers, and runs their applications' shutdown and cleanup hooks."""
        for runner in self._runners:
            await runner.cleanup()


async def start(
    services: Services,
    store: RunStore,
    ready: ReadinessCheck,
    queue: WorkQueue | None = None,
    agents: Agents | None = None,
) -> HttpServers:
    """Starts both servers on all addresses. Port 0 picks a free one. Raises OSError if a port is taken.

    `queue` is the work queue that `/metrics` reports on.
    """
    settings = services.settings
    apps = [build_pages(services, store, ready, queue), build_locust(services, store)]
    if agents is not None:
        apps[0].add_routes(FaultAudit(services, agents).routes())
        apps[0].add_routes(FaultSupportReport(services, agents).routes())
    runners: list[web.AppRunner] = []
    ports: list[int] = []
    try:
        for app, port in zip(apps, (settings.http_port, settings.locust_port), strict=True):
            runner = web.AppRunner(app, access_log=None, shutdown_timeout=SHUTDOWN_TIMEOUT_S)
            runners.append(runner)
            await runner.setup()
            await web.TCPSite(runner, port=port, reuse_address=True).start()
            bound = [int(address[1]) for address in runner.addresses if len(address) == 2]  # IPv4
            ports.append(bound[0] if bound else port)
    except OSError:
        for runner in runners:
            await runner.cleanup()
        raise
    return HttpServers(runners, ports)


def build_pages(
    services: Services, store: RunStore, ready: ReadinessCheck, queue: WorkQueue | None
) -> web.Application:
    """Returns the application of the pages' port: web UI, manual, runs, health checks and metrics."""
    app = _create_application(services, _make_startup_middleware(ready), serves_loads=False)
    live = LiveViews(services, store)
    artifacts = ArtifactHandlers(services, store, live)
    web_ui = WebUi(services, store)
    app.cleanup_ctx.append(web_ui.watch)
    app.cleanup_ctx.append(LoadEventPublisher(services, web_ui.journal).run_in_background)
    app.on_shutdown.append(web_ui.close)
    app.add_routes(
        [
            *PageFiles().routes(),
            web.get("/runs", IndexPage(services, store, live, web_ui.masked_scenarios).render),
            *Manual().routes(),
            web.get("/healthz", _handle_health_check),
            web.get("/readyz", _make_readiness_handler(ready)),
            web.get("/metrics", _make_metrics_handler(services, ready, web_ui.alarms, queue)),
            *ScrapeProxy(services).routes(),
            *artifacts.routes(),
            *web_ui.routes(),
        ]
    )
    load_add_on("routes")(app, services, store, web_ui.actions)
    return app


def build_locust(services: Services, store: RunStore) -> web.Application:
    """Returns the application that lists the loads and proxies their own Locust pages."""
    app = _create_application(services, serves_loads=True)
    proxy = LocustProxy(services)
    app.add_routes([*LoadList(services, store).routes(), *proxy.routes()])
    app.cleanup_ctx.append(proxy.open_session)
    return app


def _create_application(services: Services, *middlewares: Middleware, serves_loads: bool) -> web.Application:
    """Returns an application that guards and authorizes requests, and adds the common headers."""
    settings = services.settings
    access = Access(services, serves_loads=serves_loads)
    guard = make_guard_middleware((settings.pages_url, settings.locust_url))
    app = web.Application(middlewares=[guard, *middlewares, access.check])
    app.add_routes(access.routes())
    app.on_response_prepare.append(add_headers)
    return app


def _make_startup_middleware(ready: ReadinessCheck) -> Middleware:
    """Returns a middleware that answers a page's requests for data with 503 until the operator has started.

    Before that, the lab would seem empty and every token wrong.
    """
    has_started = False

    @web.middleware
    async def refuse_while_starting(request: web.Request, handler: Handler) -> web.StreamResponse:
        nonlocal has_started
        has_started = has_started or ready() is None
        if not has_started and request.path.startswith(("/login", "/v1/lab", "/v1/runs")):
            raise web.HTTPServiceUnavailable(text=f"the operator is starting: {ready()}\n")
        return await handler(request)

    return refuse_while_starting


async def _handle_health_check(_request: web.Request) -> web.Response:
    """Answers `ok` unconditionally, to show that the process is alive."""
    return web.Response(text="ok\n")


def _make_readiness_handler(ready: ReadinessCheck) -> Callable[[web.Request], Awaitable[web.Response]]:
    """Returns a handler that answers `ok`, or 503 with the reason that `ready` gives."""

    async def serve_readiness(_request: web.Request) -> web.Response:
        reason = ready()
        if reason is not None:
            return web.Response(status=503, text=f"{reason}\n")
        return web.Response(text="ok\n")

    return serve_readiness


def _make_metrics_handler(
    services: Services, ready: ReadinessCheck, alarms: Mapping[str, int], queue: WorkQueue | None
) -> Callable[[web.Request], Awaitable[web.Response]]:
    """Returns the handler of `/metrics`, which imports the renderer only at the first request."""
    snapshots = LabSnapshots(services)

    async def serve_metrics(_request: web.Request) -> web.Response:
        module = await asyncio.to_thread(importlib.import_module, "faultlab_operator.http.metrics")
        return web.Response(
            body=module.render(snapshots, alarms, queue, ready=ready() is None),
            headers={"Content-Type": "text/plain; version=0.0.4; charset=utf-8"},
        )

    return serve_metrics
