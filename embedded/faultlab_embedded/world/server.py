"""The world's own process: API server, controllers and node in one event loop.

PID 1 of the pods' namespace.
"""

import asyncio
import gc
import logging
import os
import signal
import socket
import sys
from collections.abc import Mapping, Sequence
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

import aiohttp
from aiohttp import web

from faultlab_embedded.apiserver.app import SHUTDOWN_TIMEOUT_S, build_app
from faultlab_embedded.apiserver.settings import ApiServerSettings
from faultlab_embedded.controllers.manager import ControllerManager
from faultlab_embedded.images.client import ImageClient
from faultlab_embedded.network.bridge import Bridge, run_in_own_thread
from faultlab_embedded.network.proxy import ServiceProxy
from faultlab_embedded.node.context import NodeContext
from faultlab_embedded.node.hosts import HostsFileWriter
from faultlab_embedded.node.images import ImageTable
from faultlab_embedded.node.kubelet import Kubelet
from faultlab_embedded.node.paths import NODE_NAME
from faultlab_embedded.node.recorder import EventRecorder
from faultlab_embedded.node.runtime.launch import Launcher
from faultlab_embedded.node.runtime.pull import ImagePuller
from faultlab_embedded.node.runtime.reaper import Reaper
from faultlab_embedded.node.storage.claims import ClaimStorage
from faultlab_embedded.node.storage.volumes import ApiAccess
from faultlab_embedded.store.open import open_registry
from faultlab_embedded.store.registry import Registry
from faultlab_embedded.world import confine, credentials
from faultlab_embedded.world.holders import HolderServer
from faultlab_embedded.world.home import WorldHome, WorldInfo
from faultlab_embedded.world.pages import build_pages
from faultlab_embedded.world.startup import report_startup
from faultlab_kube.crds import parse_crd

POD_API_PORT = 6443
STOP_GRACE_S = 2.0
_FIRST_KINDS = ("Namespace", "CustomResourceDefinition", "ServiceAccount")
log = logging.getLogger(__name__)

WorldConfigDict = Mapping[str, Any]


def run(config: WorldConfigDict, lifeline_fd: int) -> int:
    """Runs the world until it is stopped, and returns the exit code.

    `lifeline_fd` is a pipe that closes when the supervisor exits.
    """
    logging.basicConfig(
        stream=sys.stderr, level=logging.WARNING, format="%(asctime)s %(levelname)s %(name)s: %(message)s"
    )
    logging.getLogger("faultlab_embedded").setLevel(logging.INFO)
    if confine.is_parent_gone(lifeline_fd):
        return 1
    world_pid = confine.get_outer_pid()
    home = WorldHome(Path(config["home"]))
    confine.confine(home.path)
    asyncio.run(_World(home, config, world_pid, lifeline_fd).run())
    return 0


class _World:
    def __init__(self, home: WorldHome, config: WorldConfigDict, world_pid: int, lifeline_fd: int) -> None:
        self._home = home
        self._config = config
        self._world_pid = world_pid
        self._lifeline_fd = lifeline_fd
        self._stop = asyncio.Event()
        self._runners: list[web.AppRunner] = []
        self._info: WorldInfo | None = None

    async def run(self) -> None:
        """Starts the network, the node, the controllers and the API, and shuts them down when the world
        stops.
        """
        loop = asyncio.get_running_loop()
        loop.add_reader(
            self._lifeline_fd, os._exit, 1
        )  # the supervisor is gone; every pod goes with this process
        for number in (signal.SIGTERM, signal.SIGINT):
            loop.add_signal_handler(number, self._stop.set)
        reaper = Reaper()
        reaper.install()
        bridge = Bridge(self._config["ip_families"], self._config["ipv4_subnet"])
        creds = credentials.load(self._home.pki, bridge.node_address)
        self._home.database.parent.mkdir(parents=True, exist_ok=True)
        registry = open_registry(self._home.database, bridge.subnet)
        await run_in_own_thread(bridge.start)
        async with aiohttp.ClientSession(connector=aiohttp.TCPConnector(limit=256, force_close=True)) as http:
            kubelet = self._make_node(registry, bridge, reaper, creds, http)
            controllers = ControllerManager(registry, creds.certificates.ca)
            # A pod that calls the API before it is served waits in the backlog, and never misses a kind.
            pod_listener = _listen_for_pods(bridge.node_address)
            _apply_all(registry, self._config["objects"])
            controllers.start()
            kubelet.start()
            if await self._wait_for_static_pods(kubelet):
                await _apply_crds(registry, self._config["definitions"])
                await self._serve(registry, kubelet, creds, pod_listener)
                await self._run_until_stopped()
            log.info("stopping")
            self._home.info.unlink(missing_ok=True)  # new clients now wait for the next world
            # Nobody will read what the pods of a temporary world save.
            await kubelet.shut_down(0.0 if self._home.temporary.exists() else STOP_GRACE_S)
            await controllers.stop()
            for runner in self._runners:
                await runner.cleanup()
        registry.close()

    async def _wait_for_static_pods(self, kubelet: Kubelet) -> bool:
        """Waits until the static pods have begun. Returns False if the world is stopped first."""
        stopped = asyncio.create_task(self._stop.wait())
        static = asyncio.create_task(kubelet.wait_for_static_pods())
        await asyncio.wait((stopped, static), return_when=asyncio.FIRST_COMPLETED)
        static.cancel()
        stopped.cancel()
        return not self._stop.is_set()

    async def _run_until_stopped(self) -> None:
        """Starts to accept holders, writes world.json, reports that the world is ready, and waits until it
        has to stop. Returns at once if the launcher is gone.
        """
        holders = HolderServer(self._home, self._config["persist"], self._stop.set, self._persist)
        await holders.serve()
        if not self._stop.is_set():
            self._write_info(self._config["persist"])
            if not report_startup(self._config["ready_fd"], ready=True):
                return  # the launcher died or gave up waiting
            os.close(self._config["ready_fd"])
            await self._stop.wait()

    def _persist(self) -> None:
        """Makes a temporary world persistent, so that it outlives its holders."""
        self._home.temporary.unlink(missing_ok=True)
        self._write_info(True)

    def _write_info(self, persist: bool) -> None:
        """Writes the world's URLs, pids and persistence to its info file, keeping the first start time."""
        started_at = self._info.started_at if self._info else datetime.now(UTC).isoformat()
        self._info = WorldInfo(
            home=str(self._home.path),
            kubeconfig=str(self._home.kubeconfig),
            api_url=self._get_url("https", "api_fd"),
            pages_url=self._get_url("http", "pages_fd"),
            pid=self._config["supervisor_pid"],
            world_pid=self._world_pid,
            started_at=started_at,
            persist=persist,
        )
        self._home.write_info(self._info)

    def _get_url(self, scheme: str, fd_key: str) -> str:
        """Returns the URL of the listening socket whose descriptor the config has under `fd_key`."""
        fd = os.dup(self._config[fd_key])
        with socket.socket(fileno=fd) as listener:
            host, port = listener.getsockname()
        return f"{scheme}://{host}:{port}"

    def _make_node(
        self,
        registry: Registry,
        bridge: Bridge,
        reaper: Reaper,
        creds: credentials.Credentials,
        http: aiohttp.ClientSession,
    ) -> Kubelet:
        """Returns the kubelet, assembled with its image puller, launcher, Service proxy and storage."""
        image_client = ImageClient(self._config["images_fd"]) if "images_fd" in self._config else None
        recorder = EventRecorder(registry, "kubelet", NODE_NAME)
        hosts = HostsFileWriter(bridge.node_address)
        context = NodeContext(
            registry=registry,
            home=self._home.path,
            images=ImagePuller(ImageTable.from_json(self._config["images"]), image_client),
            bridge=bridge,
            launcher=Launcher(reaper, self._config["hidden"]),
            recorder=recorder,
            hosts=hosts,
            proxy=ServiceProxy(bridge, hosts.set_cluster_ips, recorder.warning),
            claims=ClaimStorage(registry, self._home.path),
            http=http,
            access=ApiAccess(creds.issue_account_token, creds.certificates.ca),
            api_port=POD_API_PORT,
        )
        return Kubelet(context, self._config["static_pods"])

    async def _serve(
        self,
        registry: Registry,
        kubelet: Kubelet,
        creds: credentials.Credentials,
        pod_listener: socket.socket,
    ) -> None:
        """Starts to serve the API on the machine's loopback and on the bridge, and the pages on the loopback.
        Then writes the admin's kubeconfig and returns.
        """
        app = build_app(registry, kubelet, ApiServerSettings(tokens=creds.tokens, private_pod_network=True))
        api = web.AppRunner(app, shutdown_timeout=SHUTDOWN_TIMEOUT_S, handle_signals=False)
        pages = web.AppRunner(
            build_pages(registry, kubelet, self._config["front"], self._stop.is_set),
            shutdown_timeout=SHUTDOWN_TIMEOUT_S,
        )
        self._runners = [api, pages]
        for runner in self._runners:
            await runner.setup()
        tls = creds.make_server_context()
        await web.SockSite(api, _dup_socket(self._config["api_fd"]), ssl_context=tls).start()
        await web.SockSite(api, pod_listener, ssl_context=tls).start()
        await web.SockSite(pages, _dup_socket(self._config["pages_fd"])).start()
        creds.write_kubeconfig(self._home.kubeconfig, self._get_url("https", "api_fd"))


def _dup_socket(fd: int) -> socket.socket:
    """Returns a socket on a duplicate of the descriptor, so closing the socket leaves `fd` open."""
    return socket.socket(fileno=os.dup(fd))


def _listen_for_pods(address: str) -> socket.socket:
    """Returns a socket that listens on the address, at the port where pods reach the API server."""
    family = socket.AF_INET6 if ":" in address else socket.AF_INET
    return socket.create_server((address, POD_API_PORT), family=family)


async def _apply_crds(registry: Registry, definitions: Sequence[str]) -> None:
    """Applies the lab's CRDs from their YAML, and yields to the event loop after each.

    The tests validate these CRDs. To do so again would compile every CEL rule, though a run needs few.
    """
    for text in definitions:
        registry.apply(parse_crd(text), validate=False)
        await asyncio.sleep(0)
    gc.freeze()  # The schemas are large and stay, so the garbage collector need not scan them again.


def _apply_all(registry: Registry, objects: list[dict[str, Any]]) -> None:
    """Applies the objects: first namespaces, CRDs and ServiceAccounts, on which the others depend."""
    rank = {kind: number for number, kind in enumerate(_FIRST_KINDS)}
    for obj in sorted(objects, key=lambda manifest: rank.get(manifest.get("kind", ""), len(rank))):
        registry.apply(obj)
