"""Garbage collection of objects whose owners are gone: Foreground, Background and Orphan."""

from collections.abc import Iterable
from dataclasses import dataclass
from typing import Any

from faultlab_embedded.controllers.runtime import Key, Source
from faultlab_embedded.store.deletion import FOREGROUND, ORPHAN
from faultlab_embedded.store.errors import NotFound
from faultlab_embedded.store.registry import Registry
from faultlab_kube.objects import Object


@dataclass(frozen=True, slots=True)
class _GraphNode:
    resource: str
    namespace: str
    name: str
    owners: frozenset[str]


class GarbageCollector:
    """Deletes or orphans dependents, using a graph of owner uids. Its keys are ("", uid)."""

    def __init__(self, registry: Registry) -> None:
        self._registry = registry
        self._nodes: dict[str, _GraphNode] = {}
        self._dependents: dict[str, set[str]] = {}

    def sources(self) -> list[Source]:
        """Returns a watch on all resources."""
        return [Source("*", self._observe)]

    def reconcile(self, _namespace: str, uid: str) -> None:
        """Collects the garbage around one object.

        If the object is being deleted, orphans or deletes its dependents as its finalizer asks, and then
        drops the finalizer. Otherwise deletes the object if its owners are gone.
        """
        node = self._nodes.get(uid)
        found = self._registry.find(node.resource, node.namespace, node.name) if node else None
        if node is None or found is None or found.uid != uid:
            return
        obj = found.decode()
        finalizers = obj["metadata"].get("finalizers") or ()
        if "deletionTimestamp" in obj["metadata"]:
            if ORPHAN in finalizers:
                self._orphan_dependents(uid)
                self._drop_finalizer(node, ORPHAN)
            elif FOREGROUND in finalizers and not self._delete_dependents(uid):
                self._drop_finalizer(node, FOREGROUND)
        elif obj["metadata"].get("ownerReferences"):
            self._check_owners(node, obj)

    def _observe(self, event: str, obj: Object) -> Iterable[Key]:
        """Updates the ownership graph with an event, and returns the keys to reconcile."""
        meta = obj["metadata"]
        uid = meta["uid"]
        old = self._nodes.pop(uid, None)
        if old:
            for owner in old.owners:
                self._dependents.get(owner, set()).discard(uid)
        if event == "DELETED":
            affected = [*self._dependents.pop(uid, ()), *(old.owners if old else ())]
            return [("", other) for other in affected]
        owners = frozenset(reference["uid"] for reference in meta.get("ownerReferences") or ())
        try:
            resource = self._registry.catalog.get_by_kind(obj["apiVersion"], obj["kind"]).key
        except NotFound:
            return []
        self._nodes[uid] = _GraphNode(resource, meta.get("namespace", ""), meta["name"], owners)
        for owner in owners:
            self._dependents.setdefault(owner, set()).add(uid)
        return [("", uid)]

    def _check_owners(self, node: _GraphNode, obj: Object) -> None:
        """Deletes an object whose owners are all gone or waiting for it, and otherwise drops dangling
        references.
        """
        references = obj["metadata"]["ownerReferences"]
        present = [
            reference for reference in references if self._get_owner_state(node, reference) != "absent"
        ]
        if not present:
            self._registry.delete(node.resource, node.namespace, node.name)
        elif all(
            self._get_owner_state(node, reference) == "waiting" and reference.get("blockOwnerDeletion")
            for reference in present
        ):
            propagation = "Foreground" if self._dependents.get(obj["metadata"]["uid"]) else "Background"
            self._registry.delete(node.resource, node.namespace, node.name, propagation=propagation)
        elif len(present) < len(references):
            change = {"metadata": {"ownerReferences": present}}
            self._registry.patch(node.resource, node.namespace, node.name, change)

    def _get_owner_state(self, node: _GraphNode, reference: Object) -> str:
        """Returns `present`, `absent`, or `waiting` (in foreground deletion, waiting for its dependents)."""
        try:
            kind = self._registry.catalog.get_by_kind(reference["apiVersion"], reference["kind"])
        except NotFound:
            return "absent"
        found = self._registry.find(kind.key, node.namespace or None, reference["name"])
        if found is None or found.uid != reference["uid"]:
            return "absent"
        meta = found.decode()["metadata"]
        waits = "deletionTimestamp" in meta and FOREGROUND in (meta.get("finalizers") or ())
        return "waiting" if waits else "present"

    def _delete_dependents(self, uid: str) -> bool:
        """Deletes the dependents of `uid`. Returns whether any remain that block the owner's deletion."""
        blocked = False
        for dependent in list(self._dependents.get(uid, ())):
            node = self._nodes[dependent]
            found = self._registry.find(node.resource, node.namespace, node.name)
            if found is None or found.uid != dependent:
                continue
            meta = found.decode()["metadata"]
            if "deletionTimestamp" not in meta:
                propagation = "Foreground" if self._dependents.get(dependent) else "Background"
                self._registry.delete(node.resource, node.namespace, node.name, propagation=propagation)
                found = self._registry.find(node.resource, node.namespace, node.name)
            references = meta.get("ownerReferences") or ()
            blocks = any(
                reference["uid"] == uid and reference.get("blockOwnerDeletion") for reference in references
            )
            blocked = blocked or (found is not None and blocks)
        return blocked

    def _orphan_dependents(self, uid: str) -> None:
        """Removes the references to the owner `uid` from all of the owner's dependents."""
        for dependent in list(self._dependents.get(uid, ())):
            node = self._nodes[dependent]
            found = self._registry.find(node.resource, node.namespace, node.name)
            if found is None or found.uid != dependent:
                continue
            references = found.decode()["metadata"].get("ownerReferences") or ()
            kept = [reference for reference in references if reference["uid"] != uid]
            change = {"metadata": {"ownerReferences": kept or None}}
            self._registry.patch(node.resource, node.namespace, node.name, change)

    def _drop_finalizer(self, node: _GraphNode, finalizer: str) -> None:
        """Removes the finalizer from the stored object that the graph node stands for."""

        def remove_finalizer(obj: dict[str, Any]) -> dict[str, Any]:
            meta = obj["metadata"]
            meta["finalizers"] = [name for name in meta.get("finalizers") or () if name != finalizer]
            return obj

        self._registry.modify(node.resource, node.namespace or None, node.name, remove_finalizer)
