"""The names and addresses of a comparison's members. Pure.

Faults can name every member: the servers of each backend, its clients, the holder at which faults aim, and
the guard of what the locks protect. The only other pod is Locust's dashboard, which is outside the
experiment.
"""

from typing import Final

from faultlab.contract.ports import CLIENT_PORT
from faultlab_operator.systems.contract import Place
from faultlab_operator.systems.locks.resource import Backend, LockComparison

GUARD: Final = "guard"
SERVER: Final = "server"
MAJORITY: Final = "majority"
MINORITY: Final = "minority"
FIRST_SERVER: Final = "firstServer"
"""Further roles of a lock's servers: the first ones up to a bare majority, the rest, and the very first."""
CLIENTS: Final = "clients"
HOLDER: Final = "holder"
DASHBOARD: Final = "locust"
_REDIS_IMAGE: Final = "redis:7.2.11-bookworm"
IMAGES: Final = {"redis": _REDIS_IMAGE, "redlock": _REDIS_IMAGE, "etcd": "quay.io/coreos/etcd:v3.6.17"}
PORTS: Final = {"redis": 6379, "redlock": 6379, "etcd": 2379, "raft": CLIENT_PORT}


def list_server_names(name: str, backend: Backend) -> tuple[str, ...]:
    """Returns the pod names of a backend's servers in the comparison `name`."""
    return tuple(f"{name}-{backend.name}-{index}" for index in range(backend.count))


def get_locker_names(name: str, backend: Backend) -> dict[str, str]:
    """Returns the names of a backend's client pods, by role."""
    return {role: f"{name}-{backend.name}-{role}" for role in (CLIENTS, HOLDER)}


def get_guard_name(name: str) -> str:
    """Returns the name of the guard's pod in the comparison `name`."""
    return f"{name}-{GUARD}-0"


def get_dashboard_name(name: str) -> str:
    """Returns the name of the dashboard's StatefulSet."""
    return f"{name}-{DASHBOARD}"


def get_dashboard_pod_name(name: str) -> str:
    return f"{get_dashboard_name(name)}-0"


def build_placements(name: str, backends: list[Backend]) -> dict[str, Place]:
    """Returns the role and lock of every member, in display order: guard, servers, clients."""
    servers: dict[str, Place] = {}
    lockers: dict[str, Place] = {}
    for backend in backends:
        for index, pod in enumerate(list_server_names(name, backend)):
            side = MAJORITY if index <= backend.count // 2 else MINORITY
            servers[pod] = Place(
                SERVER, backend.name, further_roles=(side,) if index else (side, FIRST_SERVER)
            )
        for role, pod in get_locker_names(name, backend).items():
            lockers[pod] = Place(role, backend.name)
    return {get_guard_name(name): Place(GUARD), **servers, **lockers}


def get_host(comparison: LockComparison, pod: str) -> str:
    """Returns the DNS name of the pod of a server, the guard or the dashboard."""
    metadata = comparison.metadata
    service = metadata.name
    for backend in comparison.spec.backends:
        if backend.type == "raft" and pod in list_server_names(metadata.name, backend):
            service = f"{metadata.name}-{backend.name}"  # A RaftCluster has a Service of its own.
    return f"{pod}.{service}.{metadata.namespace}.svc"


def build_lock_url(comparison: LockComparison, backend: Backend) -> str:
    """Returns the lock's URL in the format of `faultlab.locks`."""
    port = PORTS[backend.type]
    servers = list_server_names(comparison.metadata.name, backend)
    options = "?restarts=delayed" if backend.restarts == "delayed" else ""
    if backend.client:
        options = f"?client={backend.client}"
    addresses = ",".join(f"{get_host(comparison, server)}:{port}" for server in servers)
    return f"{backend.type}://{addresses}{options}"
