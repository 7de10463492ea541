"""Reads from a pod's spec how long the files at a path last, and where a store is told to keep them. Pure."""

import posixpath
import re
from collections.abc import Mapping
from enum import IntEnum
from typing import Any, Final, NamedTuple

from faultlab_cli.discovery.settings import format_command_line, get_variables
from faultlab_cli.discovery.stores import Store
from faultlab_cli.discovery.workloads import Workload
from faultlab_operator.common.containers import get_container_spec

Object = Mapping[str, Any]


class Lifetime(IntEnum):
    """How long data is known to last."""

    CONTAINER = 0
    POD = 1
    CLAIM = 2


class Mount(NamedTuple):
    """A place in a container to which it can write."""

    path: str
    kind: str
    """The kind of volume, as in the pod's spec."""
    lifetime: Lifetime


OWN_LAYER: Final = Mount("/", "container", Lifetime.CONTAINER)
_GENERATED: Final = frozenset({"configMap", "secret", "projected", "downwardAPI", "image"})
_LIFETIMES: Final = {
    "persistentVolumeClaim": Lifetime.CLAIM,
    "emptyDir": Lifetime.POD,
    "ephemeral": Lifetime.POD,
}
"""No other volume is evidence. A hostPath, for example, does not follow its pod to another node."""
_NOT_FOR_DATA: Final = re.compile(r"/(tmp|run|etc|dev|var/(tmp|log|cache))(/|$)")
_OLD_POSTGRES: Final = re.compile(r"(.*/)?postgres:(9|1[0-7])\b.*")
_OLD_POSTGRES_VOLUME: Final = "/var/lib/postgresql/data"
_FOLDERS: Final = {
    "Redis": (r"--dir", "/data"),
    "Valkey": (r"--dir", "/data"),
    "PostgreSQL": (r"PGDATA|\s-D|data_directory", "/var/lib/postgresql/18/docker"),
    "etcd": (r"ETCD_DATA_DIR|--data-dir", "/default.etcd"),
    "MySQL": (r"--datadir", "/var/lib/mysql"),
    "MongoDB": (r"--dbpath", "/data/db"),
}
"""The settings that choose a store's folder, and its folder in the official image."""


def list_mounts(pod: Object, container: Object) -> list[Mount]:
    """Returns the container's writable volumes."""
    volumes = {volume["name"]: volume for volume in pod["spec"].get("volumes") or ()}
    mounts = []
    for mount in container.get("volumeMounts") or ():
        # A StatefulSet's template does not list the volumes of its claim templates.
        volume = volumes.get(mount["name"], {"persistentVolumeClaim": {}})
        kind = next((key for key in volume if key != "name"), "emptyDir")
        if not (mount.get("readOnly") or kind in _GENERATED or (volume.get(kind) or {}).get("readOnly")):
            # A folder that is named after a variable, such as the pod's name, may be another in the next pod.
            limit = Lifetime.POD if mount.get("subPathExpr") else Lifetime.CLAIM
            lifetime = min(limit, _LIFETIMES.get(kind, Lifetime.CONTAINER))
            mounts.append(Mount(_normalize_path(mount["mountPath"]), kind, lifetime))
    return mounts


def list_data_mounts(workload: Workload, pod: Object) -> list[Mount]:
    """Returns the volumes of the serving container, except those in the usual places for other files."""
    container = get_container_spec(pod, workload.container or workload.containers[0])
    return [mount for mount in list_mounts(pod, container) if not _NOT_FOR_DATA.match(mount.path)]


def find_mount(pod: Object, container: Object, path: str, measured_mount: str = "/") -> Mount:
    """Returns what holds the path. `measured_mount` is its mount point in the running container.

    An image's `VOLUME` hides the part of a claim that is mounted above it, and ends with the container.
    """
    hiding = [measured_mount, *(mount["mountPath"] for mount in container.get("volumeMounts") or ())]
    if _OLD_POSTGRES.fullmatch(container.get("image", "")):
        hiding.append(_OLD_POSTGRES_VOLUME)
    below = f"{_normalize_path(path)}/"
    point = max(
        (point for point in map(_normalize_path, hiding) if below.startswith(f"{point}/")),
        key=len,
        default="/",
    )
    return next((mount for mount in list_mounts(pod, container) if mount.path == point), OWN_LAYER)


def find_configured_folder(store: Store, container: Object) -> str | None:
    """Returns the folder that the container's settings or its image give to the store; None if unknown."""
    if store.title not in _FOLDERS:
        return None
    option, default = _FOLDERS[store.title]
    if configured := re.findall(rf"(?:{option})[ =]+[\"']?([^\s\"']+)", format_settings(container)):
        return str(configured[-1]) if re.fullmatch(r"/[^$]*", configured[-1]) else None
    return _OLD_POSTGRES_VOLUME if _OLD_POSTGRES.fullmatch(container.get("image", "")) else default


def format_settings(container: Object) -> str:
    """Returns a line for each of the container's variables, and then one for its command line."""
    variables = [f"{name}={value}" for name, value in get_variables(container).items()]
    return "\n".join([*variables, format_command_line(container)])


def _normalize_path(path: str) -> str:
    """Returns the path as the kernel reports it. `/var/run` is a link to `/run`."""
    return re.sub(r"^/var/run(?=/|$)", "/run", posixpath.normpath(f"/{path.lstrip('/')}"))
