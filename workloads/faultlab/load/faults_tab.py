"""The Faults tab of Locust's page, and what it shows.

Locust's own tabs can only hold tables, and charts against Locust's clock. So the tab is declared in Locust's
way, and a script (`web/src/locust-tab.ts`) puts the lab's page into it. The page opens on this tab, because
Locust's own rates are averages of ten seconds, which hide a failover.
"""

import html
import secrets
from collections.abc import Sequence
from importlib import resources
from typing import Final, Protocol

import gevent
import locust.stats
import msgspec
from flask import Flask, Response, request
from locust.web import WebUI

from faultlab.contract.load import REFUSAL, LoadChange, LoadPhase, may_serve
from faultlab.contract.load_timeline import LOAD_ID, MAX_LAB_UPDATE_BYTES, ErrorCount, LabUpdate
from faultlab.contract.web_ui import TICK_MS, Load
from faultlab.load.downloads import extend_downloads
from faultlab.load.stats.retention import trim_statistics
from faultlab.load.stats.ticks import Tick
from faultlab.load.stats.timeline import Timeline

TAB: Final = {"title": "Faults", "key": "faults"}
SCRIPT: Final = (
    # The inline script runs before Locust's module, which takes the selected tab from the address, and
    # links to the full history only if it thinks that it writes one. A store's users need no host.
    b'<script>if (!location.search) history.replaceState(null, "", "?tab=faults");'
    b"Object.assign(window.templateArgs ?? {}, {stats_history_enabled: true, missing_host_warning: false})"
    b"</script>"
    b'<script type="module" src="./faultlab/page/tab.js"></script>'
)
TRIM_INTERVAL_S: Final = 30
_TYPES: Final = {"js": "text/javascript", "css": "text/css"}


class LoadView(Protocol):
    """What the tab reads from a load; `Coordinator` explains each member."""

    @property
    def phase(self) -> LoadPhase:
        """The phase of the whole load."""

    @property
    def users(self) -> int:
        """The number of running clients."""

    @property
    def rate(self) -> float | None:
        """The operations per second that are due now; None if replies set the pace."""

    @property
    def changes(self) -> Sequence[LoadChange]:
        """The changes to the load so far, in order."""

    @property
    def now_ms(self) -> int:
        """The Unix time in milliseconds."""

    @property
    def start_ms(self) -> int:
        """The history's time zero, as Unix time in milliseconds."""

    def ticks(self) -> list[Tick]:
        """Returns the ticks completed since the last call, summed over all workers."""

    def errors(self) -> list[ErrorCount]:
        """Returns the error counts since the load started."""


class FaultsTab:
    """Adds the tab and its routes to Locust's page, names and guards the page, and bounds its statistics."""

    def __init__(self, coordinator: LoadView, web_ui: WebUI, name: str) -> None:
        self._coordinator = coordinator
        self._title = f"<title>{html.escape(name)} · Locust</title>".encode()
        web_ui.template_args["load_name"] = name
        self._timeline = Timeline(secrets.token_hex(4))
        self._counts_at_reset: dict[tuple[str, str], int] = {}
        web_ui.environment.events.reset_stats.add_listener(self._reset_errors)
        web_ui.template_args["extended_tabs"] = [*web_ui.template_args.get("extended_tabs", ()), TAB]
        self._add_routes(web_ui.app)
        extend_downloads(web_ui.app, web_ui.environment)
        gevent.spawn(self._update_timeline)
        # Locust's default of 5 s leaves the report of a short run with four points.
        locust.stats.HISTORY_STATS_INTERVAL_SEC = 1
        gevent.spawn(self._trim_statistics, web_ui.environment.stats)

    def _reset_errors(self, **_: object) -> None:
        """Counts errors from zero again, as Locust does. The workers keep their totals."""
        totals = self._coordinator.errors()
        self._counts_at_reset = {(total.outcome, total.error): total.count for total in totals}

    def _count_errors(self) -> list[ErrorCount]:
        """Returns the errors since Locust's statistics were last reset, most frequent first."""
        errors = []
        for total in self._coordinator.errors():
            count = total.count - self._counts_at_reset.get((total.outcome, total.error), 0)
            if count > 0:
                errors.append(msgspec.structs.replace(total, count=count))
        return sorted(errors, key=lambda error: -error.count)

    def _trim_statistics(self, stats: locust.stats.RequestStats) -> None:
        """Trims Locust's statistics every `TRIM_INTERVAL_S`, forever."""
        while True:
            gevent.sleep(TRIM_INTERVAL_S)
            trim_statistics(stats, self._coordinator.now_ms / 1000)

    def _update_timeline(self) -> None:
        """Adds the new ticks and the load's state to the timeline every `TICK_MS`, forever, whether or not
        the tab is open.
        """
        coordinator = self._coordinator
        while True:
            gevent.sleep(TICK_MS / 1000)
            for tick in coordinator.ticks():
                # An empty tick is an outage, whereas a missing one is drawn as a gap.
                if tick.members or tick.missed or coordinator.phase == "running":
                    self._timeline.add_tick(tick)
            rate = coordinator.rate
            load = Load(
                coordinator.now_ms,
                LOAD_ID,
                phase=coordinator.phase,
                users=coordinator.users,
                offered_per_second=None if rate is None else round(rate, 1),
            )
            self._timeline.add_load(load, coordinator.changes, coordinator.start_ms)

    def _add_routes(self, app: Flask) -> None:
        """Adds the routes for the tab's files, its timeline and the operator's updates, and injects the tab's
        script into Locust's page.
        """
        pages = resources.files("faultlab.load").joinpath("page")
        files = {file.name: file.read_bytes() for file in pages.iterdir()}

        @app.before_request
        def require_token() -> Response | None:
            if may_serve(request.path, request.headers.get("Authorization", "")):
                return None
            return Response(REFUSAL, status=403, mimetype="text/plain")

        @app.after_request
        def add_script(response: Response) -> Response:
            """Injects the script that fills the tab, and the load's name as the title."""
            if (
                request.path.endswith("/")
                and response.mimetype == "text/html"
                and response.status_code == 200
            ):
                page = response.get_data().replace(b"<title>Locust</title>", self._title, 1)
                response.set_data(page.replace(b"</body>", SCRIPT + b"</body>", 1))
            return response

        @app.get("/faultlab/page/<name>")
        def page(name: str) -> Response:
            if name not in files:
                return Response("there is no such file\n", status=404)
            kind = _TYPES.get(name.rpartition(".")[2], "application/octet-stream")
            return Response(files[name], mimetype=kind, headers={"Cache-Control": "no-cache"})

        @app.get("/faultlab/timeline")
        def timeline() -> Response:
            events = self._timeline.read(
                request.args.get("after", ""), self._coordinator.now_ms, self._count_errors()
            )
            return Response(msgspec.json.encode(events), mimetype="application/json")

        @app.post("/faultlab/lab")
        def receive_lab_update() -> Response:
            if (request.content_length or 0) > MAX_LAB_UPDATE_BYTES:
                return Response(f"at most {MAX_LAB_UPDATE_BYTES} bytes at a time\n", status=413)
            try:
                self._timeline.add_lab_events(msgspec.json.decode(request.get_data(), type=LabUpdate))
            except msgspec.DecodeError as error:
                return Response(f"not a LabUpdate: {error}\n", status=400)
            return Response("{}", status=202, mimetype="application/json")
