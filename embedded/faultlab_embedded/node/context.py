"""Settings and services shared by all parts of the node."""

import asyncio
from dataclasses import dataclass, field
from pathlib import Path

import aiohttp

from faultlab_embedded.network.bridge import Bridge
from faultlab_embedded.network.proxy import ServiceProxy
from faultlab_embedded.node.hosts import HostsFileWriter
from faultlab_embedded.node.paths import RUN_DIRECTORY
from faultlab_embedded.node.priority import Priorities
from faultlab_embedded.node.recorder import EventRecorder
from faultlab_embedded.node.runtime.launch import Launcher
from faultlab_embedded.node.runtime.pull import ImagePuller
from faultlab_embedded.node.storage.claims import ClaimStorage
from faultlab_embedded.node.storage.volumes import ApiAccess
from faultlab_embedded.store.registry import Registry


@dataclass(frozen=True, slots=True)
class NodeContext:
    """The node's collaborators and settings."""

    registry: Registry
    home: Path
    images: ImagePuller
    bridge: Bridge
    launcher: Launcher
    recorder: EventRecorder
    hosts: HostsFileWriter
    proxy: ServiceProxy
    claims: ClaimStorage
    http: aiohttp.ClientSession
    access: ApiAccess
    api_port: int
    run: Path = RUN_DIRECTORY
    priorities: Priorities = field(default_factory=Priorities)
    eager_probes: asyncio.Lock = field(default_factory=asyncio.Lock)
    """The lock that rate-limits eager probes across all containers; see `probes.run_probe_loop`."""

    @property
    def address(self) -> str:
        """The node's IP address."""
        return self.bridge.node_address

    def get_log_directory(self, namespace: str, name: str, uid: str) -> Path:
        """Returns the pod's log directory, which has a subdirectory per container."""
        return self.home / "logs" / f"{namespace}_{name}_{uid}"
