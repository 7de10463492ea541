"""Reads the Secrets that a run's pods use, so that their values can be masked."""

import base64
from collections.abc import Iterable, Iterator
from contextlib import suppress
from typing import Any

from faultlab_operator.common.containers import list_container_statuses
from faultlab_operator.core.cache import Object
from faultlab_operator.errors import NotFound, Refused
from faultlab_operator.kube.client import KubeClient


class PodSecrets:
    """The values of the Secrets of one namespace's pods. They stay in memory."""

    def __init__(self, kube: KubeClient, namespace: str) -> None:
        self.values: dict[str, None] = {}
        """An ordered set, which only grows: an old pod keeps the values that a Secret once had."""
        self._kube = kube
        self._namespace = namespace
        self._read: set[tuple[str, str]] = set()
        """The uid of a pod, and the name of a Secret that was read since that pod appeared."""

    def covers(self, pod: Object) -> bool:
        """Returns whether `values` has every Secret of the pod."""
        return all(
            (pod["metadata"]["uid"], name) in self._read for name, _ in find_secret_references(pod["spec"])
        )

    async def fetch(self, pods: Iterable[Object]) -> None:
        """Reads the Secrets of the pods that are not covered yet, each once. Raises Unavailable."""
        users: dict[str, list[tuple[Object, bool]]] = {}
        for pod in pods:
            for name, is_optional in find_secret_references(pod["spec"]):
                if (pod["metadata"]["uid"], name) not in self._read:
                    users.setdefault(name, []).append((pod, is_optional))
        for name, uses in users.items():
            with suppress(Refused):
                changed_at = await self._add_values(name)
                for pod, is_optional in uses:
                    if is_optional if changed_at is None else not _has_started_before(pod, changed_at):
                        self._read.add((pod["metadata"]["uid"], name))

    async def _add_values(self, name: str) -> str | None:
        """Adds the values of a Secret. Returns when they last changed, or None if it does not exist.

        Raises KubeError.
        """
        try:
            secret = await self._kube.get("Secret", self._namespace, name)
        except NotFound:
            return None
        for encoded in (secret.get("data") or {}).values():
            self.values[base64.b64decode(encoded or "").decode(errors="replace")] = None
        return max(
            (
                entry.get("time", "")
                for entry in secret.get("metadata", {}).get("managedFields", ())
                if entry.get("fieldsV1", {}).keys() & {"f:data", "f:stringData"}
            ),
            default="",
        )


def _has_started_before(pod: Object, time: str) -> bool:
    """Returns whether a container has run since before the RFC 3339 time, and so may have older values."""
    states = (status.get("state", {}) for status in list_container_statuses(pod))
    return any(state.get("running", {}).get("startedAt", time) < time for state in states)


def find_secret_references(node: Any) -> Iterator[tuple[str, bool]]:
    """Yields the name of each Secret in a pod's spec, and whether it is optional.

    Containers of every kind, and volumes of every kind, name a Secret by the same three fields.
    """
    if isinstance(node, list):
        for element in node:
            yield from find_secret_references(element)
    elif isinstance(node, dict):
        for field, value in node.items():
            if field in ("secret", "secretRef", "secretKeyRef") and isinstance(value, dict):
                if name := value.get("name") or value.get("secretName"):
                    yield name, bool(value.get("optional"))
            else:
                yield from find_secret_references(value)
