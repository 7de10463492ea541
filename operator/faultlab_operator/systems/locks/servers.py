"""Asks a comparison's servers for their program and version."""

import asyncio
from typing import TYPE_CHECKING, Final

import aiohttp

from faultlab_kube.objects import get_status
from faultlab_operator.core import Key
from faultlab_operator.systems.existing import redis
from faultlab_operator.systems.existing.etcd import EtcdClient
from faultlab_operator.systems.existing.problem import Unsuitable
from faultlab_operator.systems.locks.members import PORTS, list_server_names
from faultlab_operator.systems.locks.resource import Backend

if TYPE_CHECKING:
    from faultlab_operator.services import Services

TIMEOUT_S: Final = 2.0


async def fetch_server_programs(
    services: Services, namespace: str, comparison: str, backends: list[Backend]
) -> set[str]:
    """Returns entries such as `redis 7.2.11`, for the servers that answer."""
    servers: dict[str, Backend] = {}
    raft_programs: set[str] = set()
    for backend in backends:
        servers |= dict.fromkeys(list_server_names(comparison, backend), backend)
        views = services.members.get_views(Key("RaftCluster", namespace, f"{comparison}-{backend.name}"))
        raft_programs |= {
            view.status.software for name, view in views.items() if view.status and name in servers
        }
    other_programs = await asyncio.gather(
        *(
            _fetch_program(services, namespace, name, backend)
            for name, backend in servers.items()
            if backend.type != "raft"
        )
    )
    return {*raft_programs, *filter(None, other_programs)}


async def _fetch_program(services: Services, namespace: str, name: str, backend: Backend) -> str | None:
    """Returns the program and version of an etcd or Redis pod, or None if it does not answer in time."""
    pod = services.cache.get("Pod", namespace, name) or {}
    address = get_status(pod).get("podIP")
    port = PORTS[backend.type]
    if not address:
        return None
    try:
        async with asyncio.timeout(TIMEOUT_S):
            if backend.type == "etcd":
                status = await EtcdClient(services.http, port, None).fetch_status(name, address)
            else:
                status = await redis.fetch_status(name, address, port, None)
    except OSError, Unsuitable, aiohttp.ClientError:
        return None
    return f"{status.program} {status.version}"
