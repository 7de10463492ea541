"""Records every version of the resources and their pods, and checks what must hold of each version."""

import json
import re
import threading
from collections.abc import Iterator
from contextlib import suppress
from typing import Any

from faultlab_cli.errors import CliError

from tests.e2e.lab import NAMESPACE, Lab
from tests.e2e.model.systems import System

Object = dict[str, Any]
MAX_MESSAGE_LENGTH = 300
_SENTENCE_BREAK = re.compile(r"[.!?] +[A-Z]")
_LOAD_COUNTERS = ("operations", "ok", "fail", "info")
_LOCK_COUNTERS = ("holds", "overlaps", "staleWrites", "staleRefused")


class History:
    """The versions of objects in the order of their writes.

    The embedded API server numbers the writes to all kinds in one sequence, as etcd does.
    """

    def __init__(self, lab: Lab, system: System) -> None:
        self._lab = lab
        self._system = system
        self._versions: list[tuple[int, Object]] = []
        self._stopped = threading.Event()
        self._watchers: list[threading.Thread] = []

    def watch(self) -> None:
        """Records until `stop` is called or the world stops. Call it again after a restart."""
        kube = self._lab.kube()
        for kind in {"Pod", "StatefulSet", "RaftCluster", "LoadTest", self._system.kind}:
            path = kube.find_resource(kind.lower()).build_path(NAMESPACE)
            listing = kube.get(path)
            for obj in listing["items"]:
                # A pod may have existed for long before its latest version.
                position = 0 if kind == "Pod" else int(obj["metadata"]["resourceVersion"])
                self._versions.append((position, obj | {"kind": kind}))
            arguments = (kube, path, listing["metadata"]["resourceVersion"])
            watcher = threading.Thread(target=self._follow, args=arguments, daemon=True)
            watcher.start()
            self._watchers.append(watcher)

    def _follow(self, kube: Any, path: str, version: str) -> None:
        with suppress(CliError):
            while not self._stopped.is_set():
                query = {"watch": "true", "resourceVersion": version, "timeoutSeconds": 2}
                with kube.stream(path, params=query) as response:
                    for line in response.iter_lines():
                        obj = json.loads(line)["object"]
                        version = obj["metadata"]["resourceVersion"]
                        self._versions.append((int(version), obj))

    def stop(self) -> None:
        self._stopped.set()
        for watcher in self._watchers:
            watcher.join()

    def find_violations(self) -> list[str]:
        versions = [obj for _, obj in sorted(self._versions, key=lambda version: version[0])]
        resources = [obj for obj in versions if obj["kind"] in (self._system.kind, "LoadTest")]
        return [
            *find_borrowed_readiness(versions, self._system),
            *find_falling_counters(resources),
            *find_long_messages(resources),
        ]


def is_ready(obj: Object) -> bool:
    """Returns whether the resource or pod has the condition Ready."""
    conditions = obj.get("status", {}).get("conditions", ())
    return any(condition["type"] == "Ready" and condition["status"] == "True" for condition in conditions)


def find_borrowed_readiness(versions: list[Object], system: System) -> Iterator[str]:
    """Reports a resource that was Ready before each of its first members had had a pod of its own."""
    owners = {}
    for obj in versions:
        for owner in obj["metadata"].get("ownerReferences", ()):
            owners[obj["metadata"]["uid"]] = owner["uid"]
    own_pods: set[tuple[str, str]] = set()
    members: dict[str, set[str]] = {}
    for obj in versions:
        uid = obj["metadata"]["uid"]
        if obj["kind"] == "Pod":
            while uid := owners.get(uid):
                own_pods.add((uid, obj["metadata"]["name"]))
        elif obj["kind"] == system.kind:
            # An edit may add members to a system that stays Ready, or remove some before they exist.
            wanted = set(system.list_members(obj))
            members[uid] = members.get(uid, wanted) & wanted
            missing = sorted(member for member in members[uid] if (uid, member) not in own_pods)
            if missing and is_ready(obj):
                yield f"Ready was true before the resource had its own pods {', '.join(missing)}"
                return


def read_counters(resource: Object) -> dict[str, int]:
    """Returns the counts in the status of a load or of a comparison of locks."""
    status = resource.get("status", {})
    counters = {name: status[name] for name in _LOAD_COUNTERS if name in status}
    for backend in status.get("backends", ()):
        counters |= {f"{backend['type']} {name}": backend[name] for name in _LOCK_COUNTERS if name in backend}
    return counters


def find_falling_counters(resources: list[Object]) -> Iterator[str]:
    latest: dict[str, dict[str, int]] = {}
    for resource in resources:
        counters = read_counters(resource)
        for name, before in latest.get(resource["metadata"]["uid"], {}).items():
            if counters.get(name, 0) < before:
                yield f"the {resource['kind']}'s count of {name} went from {before} to {counters.get(name)}"
        latest[resource["metadata"]["uid"]] = counters


def find_long_messages(resources: list[Object]) -> list[str]:
    """Reports the conditions whose message is more than two sentences, once for each reason."""
    long_messages = {}
    for resource in resources:
        for condition in resource.get("status", {}).get("conditions", ()):
            message = condition.get("message", "")
            if (
                len(message) > MAX_MESSAGE_LENGTH
                or "\n" in message
                or len(_SENTENCE_BREAK.findall(message)) > 1
            ):
                long_messages[f"{resource['kind']} {condition['type']} {condition['reason']}"] = message
    return [f"the message of {where} is too long: {message!r}" for where, message in long_messages.items()]
