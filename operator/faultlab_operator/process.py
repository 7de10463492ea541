"""Assembles the operator's components. `handlers.py` starts and stops them.

kopf's watches fill the cache, the cache's changes wake the work queue, and the queue runs the reconcilers:
`watch.py` describes that path. Reconcilers reach everything else through `Services`. Nothing acts before the
leader lock is held, and the process exits if it loses the lock.
"""

import asyncio
import logging
import os
from collections.abc import Awaitable, Callable, Coroutine, Sequence
from contextlib import AsyncExitStack
from typing import Any, Final

import aiohttp

from faultlab.contract.web_ui import TOKEN_SECRET
from faultlab_operator import watch
from faultlab_operator.core import Cache, Key, Reconciler, Settings, SystemClock, WorkQueue
from faultlab_operator.core.heap import keep_trimmed
from faultlab_operator.errors import KubeError
from faultlab_operator.faults import FAULTS
from faultlab_operator.faults.agents import Agents
from faultlab_operator.faults.reconciler import FaultReconciler
from faultlab_operator.http import server
from faultlab_operator.kinds import CUSTOM_RESOURCES
from faultlab_operator.kube.agent_key import AgentKey
from faultlab_operator.kube.client import KubeClient
from faultlab_operator.kube.connection import find_connection
from faultlab_operator.kube.lease import LeaderLock
from faultlab_operator.kube.shared_key import establish_key
from faultlab_operator.loads.reconciler import LoadTestReconciler
from faultlab_operator.members import LoadsHub, MembersHub
from faultlab_operator.runs.store import RunStore
from faultlab_operator.scenario.reconciler import ScenarioReconciler
from faultlab_operator.scenario.retention import RunRetention
from faultlab_operator.services import Services
from faultlab_operator.systems import SYSTEMS
from faultlab_operator.upgrade import UpgradingReconciler, refuse_later_release

log = logging.getLogger(__name__)

API_TIMEOUT_S: Final = 60.0
"""How long the API server may be unreachable at the start before the process exits, to be restarted."""

RELIST_INTERVAL_S: Final = 60.0
"""The interval between full relists."""
FIRST_RELIST_S: Final = 3.0
"""The delay of the first relist. It doubles until it reaches `RELIST_INTERVAL_S`."""

STOP_TIMEOUT_S: Final = 1.0
"""How long to wait for a cancelled task at shutdown. After that, the process exits without it."""


class Operator:
    """Becomes the leader, and runs all reconcilers on the objects in `cache`."""

    def __init__(self, settings: Settings) -> None:
        """Raises Unavailable if neither a service account nor a kubeconfig names an API server."""
        self.settings = settings
        self.connection = find_connection(os.environ)
        self.cache = Cache()
        self._clock = SystemClock()
        self._queue = WorkQueue(self._clock)
        self._store = RunStore(settings.data_dir)
        # The lock has its own client: its renewals must not wait behind other requests, and must be sent even
        # when the lock is not held.
        self._lock_client = KubeClient(self.connection, Cache())
        self._lock = LeaderLock(self._lock_client, self._clock, settings.namespace, settings.identity)
        self._agent_key = AgentKey(self._lock_client, self._clock, settings.namespace)
        self._kube = KubeClient(
            self.connection, self.cache, lambda: self._lock.is_held, custom_resources=CUSTOM_RESOURCES
        )
        self._cache_filled = False
        self._token = ""
        self._tasks: list[asyncio.Task[None]] = []
        self._shutdown = AsyncExitStack()
        """Undoes each step of `start`, the last one first."""

    async def start(self, on_failure: Callable[[], None]) -> None:
        """Starts the HTTP server, waits for the leader lock, fills the cache, and starts the reconcilers.

        Raises OperatorError if the operator cannot start, and then leaves nothing running. `on_failure` is
        called once if the operator cannot continue later, as when it loses the lock.
        """
        try:
            services = await self._create_services()
            agents = Agents(
                self.cache,
                services.http,
                self.settings.namespace,
                self._agent_key,
                may_act=lambda: self._lock.is_held,
            )
            http_server = await server.start(
                services, self._store, self._explain_not_ready, self._queue, agents
            )
            self._shutdown.push_async_callback(http_server.close)
            await self._become_leader()
            await self._retry_at_start(self._establish_token)
            await self._retry_at_start(self._relist)
            self._cache_filled = True
            self._start_reconcilers(services, agents)
            self._run_in_background(self._report_failure(list(self._tasks), on_failure))
        except BaseException:
            await self._shutdown.aclose()
            raise

    async def stop(self) -> None:
        """Stops the reconcilers, releases the lock, and only then closes the servers and connections.

        Raises the error because of which `on_failure` was called, if it was.
        """
        log.info("stopping")
        ended = [task for task in self._tasks if task.done()]
        await self._shutdown.aclose()
        for task in ended:
            task.result()

    async def _create_services(self) -> Services:
        """Opens the clients, and makes changes of the cache, of members and of loads wake the work queue."""
        await self._shutdown.enter_async_context(self._lock_client)
        await self._shutdown.enter_async_context(self._kube)
        http = aiohttp.ClientSession(connector=aiohttp.TCPConnector(limit=0))
        members = MembersHub(http)
        loads = LoadsHub(http)
        for opened in (http, loads, members):
            self._shutdown.push_async_callback(opened.close)
        watch.wake_on_changes(self.cache, self._queue)
        members.listen(self._queue.wake)
        loads.listen(lambda namespace, name: self._queue.wake(Key("LoadTest", namespace, name)))
        return Services(
            settings=self.settings,
            clock=self._clock,
            cache=self.cache,
            kube=self._kube,
            members=members,
            loads=loads,
            http=http,
            wake=self._queue.wake,
            key=lambda: self._agent_key.value,
            token=lambda: self._token,
        )

    def _explain_not_ready(self) -> str | None:
        """Returns why this process does not serve resources, or None if it does."""
        if not self._lock.is_held:
            return "the leader lock is not held"
        return None if self._cache_filled else "the caches are not filled yet"

    async def _become_leader(self) -> None:
        """Establishes the agents' key, waits for the lock, and keeps it until shutdown."""
        await self._retry_at_start(lambda: refuse_later_release(self._lock_client))
        # The key comes before the lock: new agents need it, whether or not this process leads.
        await self._retry_at_start(self._agent_key.establish)
        await self._lock.acquire()
        self._shutdown.push_async_callback(self._lock.release)
        self._run_in_background(self._lock.keep_renewed())

    async def _establish_token(self) -> None:
        """Reads or creates the pages' token. It is short, so that their link fits into a terminal's line."""
        self._token = await establish_key(self._kube, self.settings.namespace, TOKEN_SECRET, size=16)

    def _start_reconcilers(self, services: Services, agents: Agents) -> None:
        """Runs the work queue and the background tasks until shutdown."""
        systems = {kind: system.reconciler(services) for kind, system in SYSTEMS.items()}
        faults = FaultReconciler(services, agents)
        scenarios = ScenarioReconciler(services, self._store, agents)
        self._shutdown.push_async_callback(faults.close)
        self._shutdown.push_async_callback(scenarios.close)
        reconcilers: dict[str, Reconciler] = {
            **systems,
            "LoadTest": LoadTestReconciler(services),
            **dict.fromkeys(FAULTS, faults),
            "Scenario": scenarios,
        }
        upgrading = {
            kind: UpgradingReconciler(services, reconciler) for kind, reconciler in reconcilers.items()
        }
        self._run_in_background(
            self._queue.run(upgrading),
            *(reconciler.run() for reconciler in systems.values()),
            *(kind.api.sweep(services) for kind in FAULTS.values() if kind.api and kind.api.sweep),
            self._relist_periodically(),
            RunRetention(services, self._store).run(),
            keep_trimmed(),
        )
        log.info(
            "serving %s in %s", ", ".join(reconcilers), self.settings.watch_namespaces or "all namespaces"
        )

    def _run_in_background(self, *work: Coroutine[Any, Any, None]) -> None:
        """Runs each coroutine as a task until shutdown."""
        tasks = [asyncio.create_task(coroutine) for coroutine in work]
        self._tasks += tasks
        self._shutdown.push_async_callback(_cancel_and_wait, tasks)

    async def _report_failure(self, tasks: list[asyncio.Task[None]], on_failure: Callable[[], None]) -> None:
        """Calls `on_failure` as soon as one of the tasks ends."""
        await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
        on_failure()

    async def _retry_at_start(self, request: Callable[[], Awaitable[None]]) -> None:
        """Retries the request after each KubeError, for up to `API_TIMEOUT_S`; then raises the last error."""
        deadline = self._clock.monotonic() + API_TIMEOUT_S
        while True:
            try:
                await request()
                return
            except KubeError as error:
                if self._clock.monotonic() > deadline:
                    raise
                log.warning("%s; trying again", error)
                await asyncio.sleep(0.5)

    async def _relist(self) -> None:
        """Lists every watched kind at the API server, and makes the cache match the result."""
        await watch.relist(self.cache, self._kube, self.settings.watch_namespaces, self.settings.namespace)

    async def _relist_periodically(self) -> None:
        """Lists all watched kinds again at intervals, because the watches may have missed a deletion.

        The first intervals are short. Reconciles begin before kopf's watches do, so no watch reports what is
        deleted in between, such as the pods that a restart of the node has ended.
        """
        interval_s = FIRST_RELIST_S
        while True:
            await asyncio.sleep(interval_s)
            interval_s = min(2 * interval_s, RELIST_INTERVAL_S)
            try:
                await self._relist()
            except KubeError as error:
                log.warning("%s; listing again in %d s", error, interval_s)


async def _cancel_and_wait(tasks: Sequence[asyncio.Task[Any]]) -> None:
    """Cancels the tasks and waits for them, for at most `STOP_TIMEOUT_S`."""
    for task in tasks:
        task.cancel()
    await asyncio.wait(tasks, timeout=STOP_TIMEOUT_S)
