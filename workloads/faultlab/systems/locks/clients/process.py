"""The lock clients' process: Locust users in threads, ports and shutdown."""

import asyncio
import functools
import importlib
import logging
import os
import re
import secrets
import signal
import threading
import time
import zlib
from collections.abc import Mapping
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

import msgspec

from faultlab import __version__
from faultlab.contract.addresses import listen_host
from faultlab.contract.load import REFUSAL, LoadStatus, may_serve
from faultlab.contract.locks import Holding, LockersConfig, LockersStatus
from faultlab.contract.member import MemberEvent
from faultlab.history.clocks import identify_clock
from faultlab.history.collection import build_excerpt
from faultlab.locks import LockError, locker
from faultlab.locks.servers import Servers
from faultlab.runtime.clock import SystemClock
from faultlab.runtime.errors import ConfigError, ListenError
from faultlab.runtime.events import EventRing
from faultlab.runtime.process import EXIT_BROKEN
from faultlab.systems.locks.clients.client import Client
from faultlab.systems.locks.clients.locust_import import import_locust_for_threads
from faultlab.systems.locks.clients.record import Recorder
from faultlab.systems.locks.clients.reporter import DashboardConnection, Reporter

# aiohttp and Locust are imported where they are used, to save start-up time.
if TYPE_CHECKING:
    from aiohttp import web
    from aiohttp.typedefs import Handler
    from locust import User

    from faultlab.runtime.admin import Action, AdminServer
    from faultlab.systems.locks.clients.own_lock import OwnLock

log = logging.getLogger("faultlab.lock_clients")

MAX_CLIENTS: Final = 500
STOP_TIMEOUT_S: Final = 10.0


class LockClientsProcess:
    """Runs the clients of one lock, and serves their status on the admin port."""

    def __init__(
        self, config: LockersConfig, listen: str, admin_port: int, load_port: int, dashboard: str = ""
    ) -> None:
        """`dashboard`: the HOST:PORT that takes reports, if any. Raises ConfigError for an invalid
        configuration."""
        self._config = config
        self._listen = listen
        self._ports = (admin_port, load_port)
        self._clock = SystemClock()
        self._started_at = self._clock.wall_time()
        self._guard = _parse_address("guard", config.guard)
        self._dashboard = _parse_address("--dashboard", dashboard) if dashboard else None
        if not 1 <= config.clients <= MAX_CLIENTS:
            raise ConfigError(f"clients: {config.clients}; there must be 1 to {MAX_CLIENTS}")
        self._own_lock: OwnLock | None = None
        self._mistake = ""
        try:
            if config.code is None:
                self._make_locker().close()
        except LockError as error:
            raise ConfigError(f"url: {error}") from error
        self.incarnation = secrets.token_hex(8)
        self.events: EventRing[MemberEvent] = EventRing()
        self.actions: Mapping[str, Action] = {}
        self.proof = None
        self._recorder = Recorder(
            config.backend, config.name, time.monotonic_ns(), keeps_history=config.record
        )
        if config.record and config.data_dir:
            # The history's clock starts anew when the node boots, and so must the history.
            file = Path(config.data_dir, f"history-{zlib.crc32(identify_clock().encode()):08x}")
            try:
                self._recorder.continue_in(file)
            except OSError as error:
                raise ConfigError(f"dataDir: {error}") from error
        self._stopping = threading.Event()
        self._clients = [
            Client(
                number,
                config,
                self._make_locker,
                functools.partial(Servers, [self._guard]),
                self._recorder,
                self._stopping,
            )
            for number in range(config.clients)
        ]
        self._threads: list[threading.Thread] = []
        self._reporter: Reporter | None = None
        self._finish_requested = False
        self._admin: AdminServer[MemberEvent] | None = None
        self._runner: web.AppRunner | None = None

    def _make_locker(self) -> Any:
        """Returns a new locker for the configured URL and lease."""
        if self._own_lock is not None:
            return self._own_lock.create_locker()
        # A comparison shows what a forgetful server does, unless the URL asks for the delay.
        return locker(self._config.url, self._config.lease_ms / 1000, delay_restarts=False)

    async def start(self) -> None:
        """Opens the ports and starts the clients; raises ListenError."""
        admin = await asyncio.to_thread(importlib.import_module, "faultlab.runtime.admin")
        self._create_users()
        self._admin = admin.AdminServer(self)
        await self._admin.start(self._listen, self._ports[0])
        await self._serve_history()
        if self._config.code is None:
            self._start_clients()
        else:  # Installing its packages may take minutes, and the ports have to answer meanwhile.
            threading.Thread(target=self._start_own_lock, name="setup", daemon=True).start()

    def _start_clients(self) -> None:
        for thread in self._threads:
            thread.start()
        log.info("%d clients of %s", self._config.clients, self._config.backend)

    def _start_own_lock(self) -> None:
        """Loads the user's class, and starts the clients unless it has a mistake."""
        from faultlab.systems.locks.clients.own_lock_setup import set_up

        self._own_lock = set_up(self._config, self._stop_at_mistake)
        if self._own_lock is not None:
            self._start_clients()

    def _stop_at_mistake(self, mistake: str) -> None:
        """Stops the clients because of a mistake in the user's class, which the status then reports."""
        self._mistake = self._mistake or f"{self._config.backend}: {mistake}"
        log.error("%s", self._mistake)
        self._stopping.set()
        if not self._config.record:
            os._exit(EXIT_BROKEN)  # No run asks for the status. The pod's own then quotes the log.

    def _create_users(self) -> None:
        """Gives each client a Locust user and a thread that is not yet started.

        If there is a dashboard, also starts a thread that reports their requests to it.
        """
        import_locust_for_threads()
        import psutil
        from locust.env import Environment

        from faultlab.systems.locks.clients.user import LockUser

        environment = Environment(user_classes=[LockUser], catch_exceptions=False)
        for client in self._clients:
            user = LockUser(environment, client)
            name = f"client {client.number}"
            self._threads.append(
                threading.Thread(target=self._run_user, args=(user,), name=name, daemon=True)
            )
        if self._dashboard is not None:
            process = psutil.Process()
            self._reporter = Reporter(
                self._config.name,
                self._config.clients,
                DashboardConnection(*self._dashboard).send,
                lambda: (process.cpu_percent(), process.memory_info().rss),
            )
            environment.events.request.add_listener(self._reporter.add_request)
            threading.Thread(target=self._reporter.run, name="reporter", daemon=True).start()

    def _run_user(self, user: User) -> None:
        """Runs a Locust user. When a run finishes, the last user waits until the reports are delivered."""
        try:
            user.run()
        except Exception:
            if not self._config.record:
                # The kubelet restarts a process that has ended, but does not see a thread end.
                os.kill(os.getpid(), signal.SIGTERM)
            raise
        finally:
            # A run saves Locust's tables once all pods have finished, and they should be complete then.
            if self._reporter is not None and self._reporter.end_user() and self._finish_requested:
                self._reporter.await_delivery()

    async def hand_over(self) -> None:
        """Tells the clients to stop, and waits for their threads, so that they release their locks."""
        self._stopping.set()
        await asyncio.to_thread(self._join_threads)

    async def stop(self) -> None:
        """Tells the clients to stop, without waiting for them, and closes the ports."""
        self._stopping.set()
        if self._runner is not None:
            await self._runner.cleanup()
        if self._admin is not None:
            await self._admin.stop()

    def status(self) -> LockersStatus:
        """Returns the document served at `/status`: the counts and latencies of acquisitions, and which
        clients hold the lock now.
        """
        config = self._config
        recorder = self._recorder
        held = [(client.number, client.tenure) for client in self._clients]
        return LockersStatus(
            system="locks",
            member=config.name,
            version=__version__,
            role="client",
            ready=self.not_ready() is None,
            started_at=self._started_at,
            backend=config.backend,
            holds=recorder.holds,
            refused=recorder.refused,
            unsure=recorder.unsure,
            lost=recorder.lost,
            holding=tuple(
                Holding(number, tenure.secret[:8], tenure.token) for number, tenure in held if tenure
            ),
            acquire_p50_ms=recorder.percentile_ms(50),
            acquire_p99_ms=recorder.percentile_ms(99),
        )

    def not_ready(self) -> str | None:
        """Returns why the process is not ready, or None if it is."""
        return None if any(thread.is_alive() for thread in self._threads) else "no client is at work"

    async def metrics(self) -> bytes:
        """Renders the Prometheus metrics."""
        metrics = await asyncio.to_thread(importlib.import_module, "faultlab.runtime.metrics")
        recorder = self._recorder
        counters = {
            "holds": ("Times that a client held the lock and released it.", recorder.holds),
            "holds_lost": ("Times that a client's lease expired before it released the lock.", recorder.lost),
            "acquisitions_refused": ("Attempts that found the lock held.", recorder.refused),
            "acquisitions_unsure": ("Attempts with an unknown outcome.", recorder.unsure),
        }
        waits = ("How long a client that got the lock had waited for it.", "", {"": [recorder.acquisitions]})
        rendered: bytes = metrics.render({}, counters, {}, {"acquisition_seconds": waits})
        return rendered

    async def _serve_history(self) -> None:
        """Opens a port on which a run follows the clients like a load, and collects their history.

        Raises ListenError if the port cannot be opened.
        """
        from aiohttp import web

        @web.middleware
        async def require_token(request: web.Request, handler: Handler) -> web.StreamResponse:
            if not may_serve(request.path, request.headers.get("Authorization", "")):
                raise web.HTTPForbidden(text=REFUSAL)
            return await handler(request)

        app = web.Application(middlewares=[require_token])
        app.router.add_get("/faultlab/status", self._load_status)
        app.router.add_post("/faultlab/finish", self._finish)
        app.router.add_get("/faultlab/excerpt", self._handle_excerpt)
        self._runner = web.AppRunner(app, access_log=None, handle_signals=False, shutdown_timeout=0.2)
        await self._runner.setup()
        try:
            await web.TCPSite(self._runner, listen_host(self._listen), self._ports[1]).start()
        except OSError as error:
            raise ListenError(f"cannot listen on port {self._ports[1]}: {error.strerror}") from error

    async def _load_status(self, _request: web.Request) -> web.Response:
        """Answers an HTTP request with the status of the load as JSON."""
        from aiohttp import web

        return web.Response(body=msgspec.json.encode(self.load_status()), content_type="application/json")

    async def _finish(self, _request: web.Request) -> web.Response:
        """Tells the clients to stop because the run is finishing, and answers 202 without waiting."""
        from aiohttp import web

        self._finish_requested = True
        self._stopping.set()
        return web.Response(status=202, text="{}")

    async def _handle_excerpt(self, request: web.Request) -> web.Response:
        """Answers with an `Excerpt` of the history from the byte `offset` on. All events are late ones."""
        from aiohttp import web

        offset = request.query.get("offset", "")
        if not re.fullmatch(r"[0-9]{1,15}", offset):
            raise web.HTTPBadRequest(text="offset: write a number of bytes, such as 0\n")
        was_closed = self._stopping.is_set() and not any(thread.is_alive() for thread in self._threads)
        excerpt = build_excerpt(
            (0, int(offset)),
            (b"", self._recorder.read_lines(int(offset))),
            was_closed=was_closed,
            clock=time.monotonic_ns,
            start_ns=self._recorder.start_ns,
        )
        return web.Response(body=msgspec.json.encode(excerpt), content_type="application/json")

    def load_status(self) -> LoadStatus:
        """Returns the phase and the counts of operations in the format of a load pod's status."""
        recorder = self._recorder
        totals = self._recorder.totals
        at_work = any(thread.is_alive() for thread in self._threads)
        phase = "starting" if self._config.code and self._own_lock is None else "running"
        if self._stopping.is_set():
            phase = "finishing" if at_work else "finished"
        return LoadStatus(
            name=self._config.name,
            phase=phase,  # type: ignore[arg-type]
            ok=totals["ok"],
            fail=totals["fail"],
            info=totals["info"],
            missed=recorder.missed,
            users=self._config.clients,
            window=recorder.window(),
            monotonic_ns=time.monotonic_ns(),
            wall_time=self._clock.wall_time(),
            started_at_monotonic_ns=recorder.start_ns,
            running_since_monotonic_ns=recorder.first_completion_ns,
            mistake=self._mistake,
        )

    def _join_threads(self) -> None:
        """Waits for the clients' threads to end, for at most STOP_TIMEOUT_S in total."""
        deadline = time.monotonic() + STOP_TIMEOUT_S
        for thread in filter(threading.Thread.is_alive, self._threads):
            thread.join(max(0.0, deadline - time.monotonic()))


def _parse_address(setting: str, address: str) -> tuple[str, int]:
    """Splits HOST:PORT into host and port. Raises ConfigError, naming `setting`, if it is invalid."""
    host, _, port = address.rpartition(":")
    if not host or not re.fullmatch(r"[0-9]{1,5}", port) or int(port) > 65535:
        raise ConfigError(f"{setting}: {address!r} is no address; write HOST:PORT")
    return host.strip("[]"), int(port)
