"""Reads from a pod's spec where it has volumes, and where a store is told to keep its files. Pure."""

import posixpath
import re
from collections.abc import Mapping
from typing import Any, Final, NamedTuple

from faultlab_operator.common.containers import get_container_spec
from faultlab_search.discovery.settings import format_settings
from faultlab_search.discovery.stores import Store
from faultlab_search.discovery.workloads import Workload

Object = Mapping[str, Any]


class Mount(NamedTuple):
    """A volume to which a container can write."""

    path: str
    outlasts_pod: bool


_GENERATED: Final = frozenset({"configMap", "secret", "projected", "downwardAPI", "image"})
_NOT_FOR_DATA: Final = re.compile(r"/(tmp|run|etc|dev|var/(tmp|run|log|cache))(/|$)")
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


def list_data_mounts(workload: Workload) -> list[Mount]:
    """Returns the serving container's writable volumes, except those in the usual places for other files."""
    pod = workload.pods[-1]
    container = get_container_spec(pod, workload.container or workload.containers[0])
    volumes = {volume["name"]: volume for volume in pod["spec"].get("volumes") or ()}
    mounts = []
    for mount in container.get("volumeMounts") or ():
        # A StatefulSet's template does not list the volumes of its claim templates.
        volume = volumes.get(mount["name"], {"persistentVolumeClaim": {}})
        kind = next((key for key in volume if key != "name"), "emptyDir")
        is_read_only = mount.get("readOnly") or kind in _GENERATED or (volume.get(kind) or {}).get("readOnly")
        path = posixpath.normpath(f"/{mount['mountPath'].lstrip('/')}")
        if not (is_read_only or _NOT_FOR_DATA.match(path)):
            mounts.append(Mount(path, outlasts_pod=kind not in ("emptyDir", "ephemeral")))
    return mounts


def find_configured_folder(store: Store, container: Object) -> str | None:
    """Returns the folder that the container's settings or its image give to the store; None if unknown."""
    if store.title not in _FOLDERS:
        return None
    option, default = _FOLDERS[store.title]
    if configured := re.findall(rf"(?:{option})[ =]+[\"']?([^\s\"']+)", format_settings(container)):
        return str(configured[-1]) if re.fullmatch(r"/[^$]*", configured[-1]) else None
    return _OLD_POSTGRES_VOLUME if _OLD_POSTGRES.fullmatch(container.get("image", "")) else default
