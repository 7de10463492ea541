"""The names of a LoadTest's pods. They are fixed, so that a fault can name a pod before it exists. Pure."""

import re
from typing import Final

_LOAD_POD: Final = re.compile(r"(.+)-load(-worker-\d+)?")


def get_load_pod_name(name: str) -> str:
    """Returns `NAME-load`: the only pod of the LoadTest `name`, or the master of its worker pods."""
    return f"{name}-load"


def list_worker_pod_names(name: str, worker_pods: int | None) -> list[str]:
    """Returns `NAME-load-worker-I` for each worker pod of the LoadTest `name`."""
    return [f"{name}-load-worker-{index}" for index in range(worker_pods or 0)]


def list_load_pod_names(name: str, worker_pods: int | None) -> list[str]:
    """Returns the names of all pods of the LoadTest `name`, its worker pods last."""
    return [get_load_pod_name(name), *list_worker_pod_names(name, worker_pods)]


def find_load_name(pod: str) -> str | None:
    """Returns the LoadTest that would have a pod of this name, or None if none would."""
    match = _LOAD_POD.fullmatch(pod)
    return match[1] if match else None


def is_worker_pod_name(pod: str) -> bool:
    """Returns whether a LoadTest would give this name to a worker pod."""
    match = _LOAD_POD.fullmatch(pod)
    return bool(match and match[2])
