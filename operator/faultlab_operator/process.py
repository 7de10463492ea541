"""Assembles the operator's components, and runs them until shutdown.

kopf's watches fill the cache, the cache's changes wake the work queue, and the queue runs the reconcilers:
`watch.py` describes that path. Reconcilers reach everything else through `Services`. Nothing acts before the
leader lock is held, and the process exits if it loses the lock.
"""

import asyncio
import itertools
import logging
import os
import signal
from collections.abc import Awaitable, Callable, Coroutine, Iterator, Sequence
from contextlib import suppress
from typing import Any, Final

import aiohttp
import kopf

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
from faultlab_operator.kube.connection import KubeConnection, find_connection
from faultlab_operator.kube.lease import LeaderLock
from faultlab_operator.kube.shared_key import establish_key
from faultlab_operator.loads.reconciler import LoadTestReconciler
from faultlab_operator.members import LoadsHub, MembersHub
from faultlab_operator.runs.store import RunStore
from faultlab_operator.scenario.reconciler import ScenarioReconciler
from faultlab_operator.scenario.retention import RunRetention
from faultlab_operator.services import Services
from faultlab_operator.systems import SYSTEMS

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
    """The operator process: it becomes the leader, watches the cluster, and runs all reconcilers.

    Example:

        operator = Operator(Settings.from_environment())
        asyncio.run(operator.run())  # Returns after SIGTERM or SIGINT.
    """

    def __init__(self, settings: Settings) -> None:
        self._settings = settings
        self._clock = SystemClock()
        self._cache = Cache()
        self._queue = WorkQueue(self._clock)
        self._registry = kopf.OperatorRegistry()
        self._kopf_settings = _create_kopf_settings()
        self._stop = asyncio.Event()
        self._watches: asyncio.Task[None] | None = None
        self._store = RunStore(settings.data_dir)
        self._cache_filled = False
        self._token = ""

    async def run(self) -> None:
        """Starts the HTTP server, waits for the leader lock, and reconciles until SIGTERM or SIGINT.

        Raises OperatorError if the operator cannot start, or must not continue.
        """
        self._install_signal_handlers()
        connection = find_connection(os.environ)
        # The lock has its own client: its renewals must not wait behind other requests, and must be sent even
        # when the lock is not held.
        lock_client = KubeClient(connection, Cache())
        lock = LeaderLock(lock_client, self._clock, self._settings.namespace, self._settings.identity)
        agent_key = AgentKey(lock_client, self._clock, self._settings.namespace)
        async with (
            lock_client,
            KubeClient(
                connection, self._cache, may_write=lambda: lock.is_held, custom_resources=CUSTOM_RESOURCES
            ) as kube,
            aiohttp.ClientSession(connector=aiohttp.TCPConnector(limit=0)) as http,
        ):
            members = MembersHub(http)
            loads = LoadsHub(http)
            services = Services(
                settings=self._settings,
                clock=self._clock,
                cache=self._cache,
                kube=kube,
                members=members,
                loads=loads,
                http=http,
                wake=self._queue.wake,
                key=lambda: agent_key.value,
                token=lambda: self._token,
            )
            agents = Agents(
                self._cache, http, self._settings.namespace, agent_key, may_act=lambda: lock.is_held
            )
            self._subscribe_queue(members, loads)
            http_server = await server.start(
                services,
                self._store,
                lambda: self._explain_not_ready(lock),
                self._queue,
                agents,
            )
            try:
                await self._run_until_stopped(self._lead(connection, services, agents, lock, agent_key))
            finally:
                await http_server.close()
                await members.close()
                await loads.close()
                if self._watches is not None:
                    await _cancel_and_wait([self._watches])

    def _explain_not_ready(self, lock: LeaderLock) -> str | None:
        """Returns why this process does not serve resources, or None if it does."""
        if not lock.is_held:
            return "the leader lock is not held"
        return None if self._cache_filled else "the caches are not filled yet"

    async def _run_until_stopped(self, work: Coroutine[Any, Any, None]) -> None:
        """Runs `work` until it ends or a shutdown signal arrives, then cancels it and lets it clean up."""
        work_task = asyncio.create_task(work)
        stop_task = asyncio.create_task(self._stop.wait())
        await asyncio.wait((work_task, stop_task), return_when=asyncio.FIRST_COMPLETED)
        stop_task.cancel()
        work_task.cancel()  # a no-op if the work has ended
        with suppress(asyncio.CancelledError):
            await work_task

    async def _lead(
        self, connection: KubeConnection, services: Services, agents: Agents, lock: LeaderLock, key: AgentKey
    ) -> None:
        """Establishes the agents' key, waits for the lock, fills the caches, and serves while the lock is
        held. Releases the lock at the end.
        """
        # The key comes before the lock: new agents need it, whether or not this process leads.
        await self._retry_at_start(key.establish)
        await lock.acquire()
        renewal = asyncio.create_task(lock.keep_renewed(), name="leader lock")
        try:
            await self._retry_at_start(lambda: self._establish_token(services.kube))
            await self._retry_at_start(lambda: self._relist(services.kube))
            self._cache_filled = True
            await self._serve(connection, services, agents, renewal)
        finally:
            await _cancel_and_wait([renewal])
            await lock.release()

    async def _establish_token(self, kube: KubeClient) -> None:
        """Reads or creates the pages' token. It is short, so that their link fits into a terminal's line."""
        self._token = await establish_key(kube, self._settings.namespace, TOKEN_SECRET, size=16)

    async def _serve(
        self, connection: KubeConnection, services: Services, agents: Agents, renewal: asyncio.Task[None]
    ) -> None:
        """Runs kopf, the work queue and the background tasks until one of them or `renewal` ends."""
        systems = {kind: system.reconciler(services) for kind, system in SYSTEMS.items()}
        faults = FaultReconciler(services, agents)
        scenarios = ScenarioReconciler(services, self._store, agents)
        reconcilers: dict[str, Reconciler] = {
            **systems,
            "LoadTest": LoadTestReconciler(services),
            **dict.fromkeys(FAULTS, faults),
            "Scenario": scenarios,
        }
        watch.register_login(connection, self._registry)
        watch.register(self._registry, self._cache, self._settings.watch_namespaces)
        watches = asyncio.create_task(self._run_kopf(), name="kopf")
        own_tasks = [
            asyncio.create_task(self._queue.run(reconcilers), name="work queue"),
            *(asyncio.create_task(reconciler.run(), name=kind) for kind, reconciler in systems.items()),
            asyncio.create_task(self._relist_periodically(services.kube), name="refill"),
            asyncio.create_task(RunRetention(services, self._store).run(), name="artifacts"),
            asyncio.create_task(keep_trimmed(), name="heap"),
        ]
        log.info(
            "serving %s in %s", ", ".join(reconcilers), self._settings.watch_namespaces or "all namespaces"
        )
        try:
            done, _ = await asyncio.wait([watches, renewal, *own_tasks], return_when=asyncio.FIRST_COMPLETED)
            for task in done:
                task.result()
        finally:
            log.info("stopping")
            await _cancel_and_wait(own_tasks)
            await scenarios.close()
            await faults.close()
            # `run` stops the watches last, because kopf waits for every task that was created on this loop
            # after its own.
            self._watches = watches

    async def _run_kopf(self) -> None:
        """Runs kopf's watches until cancelled."""
        namespaces = self._settings.visible_namespaces
        scope: dict[str, Any] = {"namespaces": namespaces} if namespaces else {"clusterwide": True}
        ready = asyncio.Event()
        signals_task = asyncio.create_task(self._restore_signal_handlers(ready), name="signals")
        try:
            await kopf.operator(
                registry=self._registry,
                settings=self._kopf_settings,
                standalone=True,
                # kopf's default identity needs a user name, which a container's user lacks.
                identity=self._settings.identity,
                ready_flag=ready,
                **scope,
            )
        finally:
            signals_task.cancel()

    async def _restore_signal_handlers(self, ready: asyncio.Event) -> None:
        """Replaces kopf's signal handlers with ours once kopf has started.

        kopf's own shutdown would wait up to 5 s for tasks that are not kopf's.
        """
        await ready.wait()
        self._install_signal_handlers()

    def _install_signal_handlers(self) -> None:
        """Makes SIGTERM and SIGINT stop the operator. Called early, since PID 1 ignores unhandled signals."""
        for signal_number in (signal.SIGTERM, signal.SIGINT):
            asyncio.get_running_loop().add_signal_handler(signal_number, self._stop.set)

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

    async def _relist(self, kube: KubeClient) -> None:
        """Lists every watched kind at the API server, and makes the cache match the result."""
        await watch.relist(self._cache, kube, self._settings.watch_namespaces, self._settings.namespace)

    async def _relist_periodically(self, kube: KubeClient) -> None:
        """Lists all watched kinds again at intervals, because the watches may have missed a deletion.

        The first intervals are short. Reconciles begin before kopf's watches do, so no watch reports what is
        deleted in between, such as the pods that a restart of the node has ended.
        """
        interval_s = FIRST_RELIST_S
        while True:
            await asyncio.sleep(interval_s)
            interval_s = min(2 * interval_s, RELIST_INTERVAL_S)
            try:
                await self._relist(kube)
            except KubeError as error:
                log.warning("%s; listing again in %d s", error, interval_s)

    def _subscribe_queue(self, members: MembersHub, loads: LoadsHub) -> None:
        """Makes changes of the cache, of members and of loads wake the work queue."""
        watch.wake_on_changes(self._cache, self._queue)
        members.listen(self._queue.wake)
        loads.listen(lambda namespace, name: self._queue.wake(Key("LoadTest", namespace, name)))


async def _cancel_and_wait(tasks: Sequence[asyncio.Task[Any]]) -> None:
    """Cancels the tasks and waits for them, for at most `STOP_TIMEOUT_S`."""
    for task in tasks:
        task.cancel()
    if tasks:
        await asyncio.wait(tasks, timeout=STOP_TIMEOUT_S)


class _EndlessBackoffs:
    """The seconds between kopf's attempts at one request.

    kopf ends the process when they run out, although the other namespaces can be served if one is forbidden.
    The leader lock decides when to give up on the whole API server.
    """

    def __iter__(self) -> Iterator[float]:
        return itertools.chain((1, 1, 2, 3, 5, 8, 13, 21), itertools.repeat(RELIST_INTERVAL_S))


def _create_kopf_settings() -> kopf.OperatorSettings:
    """Returns settings with which kopf posts no Events, and reconnects and exits quickly."""
    settings = kopf.OperatorSettings()
    settings.posting.enabled = False
    settings.networking.error_backoffs = _EndlessBackoffs()
    settings.queueing.exit_timeout = 0.2
    settings.queueing.idle_timeout = 2.0
    settings.watching.reconnect_backoff = 0.2
    return settings
