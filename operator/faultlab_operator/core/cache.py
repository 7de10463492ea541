"""The latest known version of each object that the operator watches.

kopf's watches and the responses to the operator's own writes fill the cache, and reconcilers read it. An
object is never changed in place: treat what `get` and `list` return as read-only.
"""

from collections.abc import Callable, Mapping
from typing import Any

from faultlab_kube.objects import get_labels
from faultlab_operator.core.keys import Key, get_object_key

Object = Mapping[str, Any]
Listener = Callable[[Key, Object | None, Object | None], None]
"""Called with the key, the old object and the new object. None means that the object does not exist."""


class Cache:
    """Objects by kind, namespace and name. Not thread-safe: lives on the operator's loop."""

    def __init__(self) -> None:
        self._objects: dict[str, dict[tuple[str, str], Object]] = {}
        self._listeners: list[Listener] = []
        self.pod_addresses: dict[Key, tuple[str, ...]] = {}
        """The IP addresses of all watched pods, including the pods that the cache does not keep."""
        self.pod_watchers: list[Callable[[Object, bool], None]] = []
        """Called with each version of any watched pod, kept or not, and whether it was deleted."""

    def get(self, kind: str, namespace: str, name: str) -> Object | None:
        """Returns the object, or None if it does not exist or is not watched."""
        return self._objects.get(kind, {}).get((namespace, name))

    def list(
        self, kind: str, namespace: str | None = None, labels: Mapping[str, str] | None = None
    ) -> list[Object]:
        """Returns the objects of a kind, ordered by namespace and name.

        `namespace` and `labels` filter them.
        """
        return [
            obj
            for (object_namespace, _), obj in sorted(self._objects.get(kind, {}).items())
            if (namespace is None or object_namespace == namespace)
            and (not labels or labels.items() <= get_labels(obj).items())
        ]

    def listen(self, listener: Listener) -> None:
        """Calls `listener` at every change from now on."""
        self._listeners.append(listener)

    def put(self, obj: Object) -> None:
        """Stores the object and notifies the listeners, unless the cache has a newer version of it.

        A watch can lag behind the response to the operator's own write. Versions that are not numbers cannot
        be compared, so the last one to arrive wins.
        """
        key = get_object_key(obj)
        known = self._objects.setdefault(key.kind, {})
        before = known.get((key.namespace, key.name))
        if before is not None and _is_older(obj, before):
            return
        known[key.namespace, key.name] = obj
        if before is None or before["metadata"].get("resourceVersion") != obj["metadata"].get(
            "resourceVersion"
        ):
            self._notify(key, before, obj)

    def drop(self, obj: Object) -> None:
        """Removes a deleted object and notifies the listeners. A newer object with the same name stays."""
        key = get_object_key(obj)
        known = self._objects.get(key.kind, {})
        before = known.get((key.namespace, key.name))
        if before is None:
            return
        uid = obj["metadata"].get("uid")
        if uid and before["metadata"].get("uid") not in (None, uid):
            return
        del known[key.namespace, key.name]
        self._notify(key, before, None)

    def keys(self, kind: str) -> set[Key]:
        """Returns the keys of all cached objects of a kind."""
        return {Key(kind, *namespace_and_name) for namespace_and_name in self._objects.get(kind, {})}

    def _notify(self, key: Key, before: Object | None, now: Object | None) -> None:
        """Calls each listener with an object's old and new version, where None means no such object."""
        for listener in self._listeners:
            listener(key, before, now)


def _is_older(candidate: Object, known: Object) -> bool:
    """Returns whether `candidate` has the same uid as `known` and a lower, numeric resource version."""
    new, old = candidate["metadata"], known["metadata"]
    if new.get("uid") != old.get("uid"):
        return False
    try:
        return int(new["resourceVersion"]) < int(old["resourceVersion"])
    except KeyError, ValueError:
        return False
