"""Writes the subset of runc's `state.json` by which agents find containers, as on a cluster's node."""

import json
import shutil
from collections.abc import Mapping
from pathlib import Path

_NAMESPACES = {"NEWNET": "net", "NEWPID": "pid", "NEWNS": "mnt", "NEWUTS": "uts", "NEWIPC": "ipc"}


def prepare(run: Path, container_id: str) -> Path:
    """Makes the container's directory, which tells agents that a container is being created."""
    directory = run / "containers" / container_id
    directory.mkdir(parents=True, exist_ok=True)
    return directory


def write(directory: Path, pod: Mapping[str, str], container: str, pid: int) -> None:
    """Writes the state file of a created container. `pod` is its metadata; PIDs are the world's."""
    names = {"sandbox-namespace": pod["namespace"], "sandbox-name": pod["name"], "container-name": container}
    names["sandbox-uid"] = pod.get("uid", "")
    state = {
        "id": directory.name,
        "config": {"labels": [f"io.kubernetes.cri.{key}={name}" for key, name in names.items()]},
        "init_process_pid": pid,
        "namespace_paths": {kind: f"/proc/{pid}/ns/{name}" for kind, name in _NAMESPACES.items()},
    }
    temporary = directory / ".state.json"
    temporary.write_text(json.dumps(state))
    temporary.rename(directory / "state.json")


def remove(run: Path, container_id: str) -> None:
    """Deletes the container's state directory below `run`, if it exists."""
    shutil.rmtree(run / "containers" / container_id, ignore_errors=True)
