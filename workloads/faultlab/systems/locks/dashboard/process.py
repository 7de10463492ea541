"""The dashboard's process: Locust's page on one port, and the workers' reports on another."""

import html
import logging
import signal
import sys
import time
from collections.abc import Sequence
from datetime import UTC, datetime
from typing import Final

import gevent
import msgspec
from flask import Flask, Response, jsonify, request
from gevent.event import Event
from gevent.pywsgi import WSGIServer
from locust.env import Environment
from locust.runners import STATE_RUNNING, STATE_STOPPED
from locust.stats import stats_history

from faultlab.contract.load import LoadChange, LoadPhase, LoadStatus
from faultlab.contract.load_timeline import ErrorCount
from faultlab.contract.lock_reports import (
    MAX_REPORT_BYTES,
    REPORT_INTERVAL_S,
    REPORTS_PATH,
    ClientsReport,
    DashboardConfig,
)
from faultlab.load.faults_tab import FaultsTab
from faultlab.load.main import choose_page_host
from faultlab.load.stats.ticks import Tick
from faultlab.runtime.errors import ListenError
from faultlab.systems.locks.dashboard.calls import CallCounts
from faultlab.systems.locks.dashboard.master import ObservingMaster

log = logging.getLogger("faultlab.lock_dashboard")

_PHASES: Final[dict[str, LoadPhase]] = {STATE_RUNNING: "running", STATE_STOPPED: "finished"}
_CONTROLS: Final = frozenset({"/swarm", "/stop", "/user", "/stats/reset"})
"""A reset is refused too, because the tables that a run keeps must agree with its history."""
# Locust's Stop button cannot show a refusal, so the page hides the buttons, and says why.
_NOTICE: Final = (
    "<style>header .MuiButton-contained {{ display: none }}</style>"
    '<p role="note" style="margin: 0; padding: 6px 24px; font-size: 14px">{}</p>'
)


class Dashboard:
    """Locust's page for all clients of one comparison. It also provides the data of the Faults tab."""

    rate: float | None = None
    changes: Sequence[LoadChange] = ()

    def __init__(self, config: DashboardConfig) -> None:
        self._config = config
        self._started_ns = time.monotonic_ns()
        self.start_ms = self.now_ms
        self._counts = CallCounts()
        self._environment = Environment(host=config.comparison, locustfile="LockComparison")
        self._master = self._environment.runner = ObservingMaster(self._environment, config, self._counts)
        self._refusal = (
            f"The LockComparison {config.comparison} sets these users, so they cannot be stopped or changed "
            f"here. To end them: kubectl -n {config.namespace} delete lockcomparison {config.comparison}"
        )

    @property
    def now_ms(self) -> int:
        """The Unix time in milliseconds."""
        return time.time_ns() // 1_000_000

    @property
    def phase(self) -> LoadPhase:
        """The load's phase that matches the Locust master's state, or `starting` if none matches."""
        return _PHASES.get(self._master.state, "starting")

    @property
    def users(self) -> int:
        """The number of users that the Locust master counts across all pods."""
        return int(self._master.user_count)

    def ticks(self) -> list[Tick]:
        """Returns the ticks completed since the last call."""
        return self._counts.close_ticks(self.now_ms)

    def errors(self) -> list[ErrorCount]:
        """Returns the error counts since the start."""
        return self._counts.errors()

    def run(self, listen: str, page_port: int, reports_port: int) -> None:
        """Serves Locust's page and the workers' reports, each on its own port, until SIGTERM or SIGINT.

        Also clears the arguments in `sys.argv`. Raises ListenError if a port cannot be opened.
        """
        host = choose_page_host(listen)
        del sys.argv[1:]  # Locust's page would read --config as its own option.
        web_ui = self._environment.create_web_ui(host, page_port, delayed_start=True)
        assert web_ui.app is not None
        FaultsTab(self, web_ui, self._config.comparison)
        self._add_page_routes(web_ui.app)
        # Reports have a port of their own, which the operator's proxy does not lead to.
        for port, app in ((reports_port, self._create_reports_app()), (page_port, web_ui.app)):
            try:
                WSGIServer((host, port), app, log=None, error_log=log).start()
            except OSError as error:
                raise ListenError(f"cannot listen on port {port}: {error.strerror}") from error
        gevent.spawn(stats_history, self._master)
        stopping = Event()
        for number in (signal.SIGTERM, signal.SIGINT):
            gevent.signal_handler(number, stopping.set)
        log.info("Locust's dashboard for %d pods of clients", len(self._config.backends))
        while not stopping.wait(REPORT_INTERVAL_S):
            self._master.update_states(time.time())

    def _build_status(self) -> LoadStatus:
        """Returns the load's phase, users, total outcomes and last second."""
        totals = self._counts.totals
        return LoadStatus(
            name=self._config.comparison,
            phase=self.phase,
            ok=totals["ok"],
            fail=totals["fail"],
            info=totals["info"],
            missed=0,
            users=self.users,
            window=self._counts.build_window(self.now_ms),
            monotonic_ns=time.monotonic_ns(),
            wall_time=datetime.now(UTC).isoformat(timespec="microseconds").replace("+00:00", "Z"),
            started_at_monotonic_ns=self._started_ns,
        )

    def _add_page_routes(self, app: Flask) -> None:
        """Makes Locust's page read-only with a notice, and adds a status route."""

        @app.before_request
        def refuse_controls() -> tuple[Response, int] | None:
            if request.path in _CONTROLS:
                return jsonify(success=False, message=self._refusal), 409
            return None

        @app.after_request
        def amend_response(response: Response) -> Response:
            if request.path == "/" and response.status_code == 200:
                notice = _NOTICE.format(html.escape(self._refusal)).encode()
                response.set_data(response.get_data().replace(b"<body>", b"<body>" + notice, 1))
            return response

        @app.get("/faultlab/status")
        def status() -> Response:
            return Response(msgspec.json.encode(self._build_status()), mimetype="application/json")

    def _create_reports_app(self) -> Flask:
        """Returns the Flask app that validates the pods' reports and passes them to the Locust master."""
        app = Flask(__name__)
        app.config["MAX_CONTENT_LENGTH"] = MAX_REPORT_BYTES

        @app.post(REPORTS_PATH)
        def add_report() -> Response:
            try:
                report = msgspec.json.decode(request.get_data(), type=ClientsReport)
            except (msgspec.DecodeError, UnicodeDecodeError) as error:
                return Response(f"not a ClientsReport: {error}\n", status=400, mimetype="text/plain")
            if report.pod not in self._config.backends:
                return Response("this pod is not part of the comparison\n", status=404, mimetype="text/plain")
            self._master.add_report(report, time.time())
            return Response(status=204)

        return app
