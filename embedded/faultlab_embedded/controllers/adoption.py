"""Adoption and release of objects by their controllers.

A controller adopts unowned objects that match its selector, and releases those that no longer match. So a
successor of the same name finds what `kubectl delete --cascade=orphan` left behind, and a pod whose label is
removed keeps running for inspection.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from typing import Any

from faultlab_embedded.controllers.runtime import Key, controller_key, controller_of, own_key, owner_reference
from faultlab_embedded.store.registry import Registry
from faultlab_embedded.store.selectors import match_labels

Object = Mapping[str, Any]


def settle(
    registry: Registry, resource: str, owner: Object, fits: Callable[[str], bool] = lambda _: True
) -> None:
    """Adopts and releases the `resource` objects in the owner's namespace, according to its selector.

    `is_own_name` says whether the owner could have created an object of that name. Objects that are being
    deleted are left unchanged.
    """
    matches, uid = match_labels(owner["spec"].get("selector")), owner["metadata"]["uid"]
    for child in registry.list(resource, owner["metadata"]["namespace"]):
        meta, controller = child["metadata"], controller_of(child)
        if "deletionTimestamp" in meta:
            continue
        belongs = matches(meta.get("labels") or {}) and fits(meta["name"])
        if controller is None and belongs:
            _refer(registry, resource, child, [*(meta.get("ownerReferences") or ()), owner_reference(owner)])
        elif controller is not None and controller["uid"] == uid and not belongs:
            others = [ref for ref in meta["ownerReferences"] if ref["uid"] != uid]
            _refer(registry, resource, child, others)


def _refer(registry: Registry, resource: str, held: Object, references: list[Any]) -> None:
    meta = held["metadata"]
    patch = {"metadata": {"ownerReferences": references or None}}
    registry.patch(resource, meta["namespace"], meta["name"], patch)


def claim_keys(registry: Registry, resource: str, kind: str) -> Callable[[str, Object], Iterable[Key]]:
    """Returns a key function that maps an object to its controller of that `kind`.

    An object without a controller maps to every object of `resource` whose selector could adopt it.
    """
    map_to_owner = controller_key(kind)

    def keys(event: str, obj: Object) -> Iterable[Key]:
        if controller_of(obj) is not None or event == "DELETED":
            return map_to_owner(event, obj)
        labels = obj["metadata"].get("labels") or {}
        candidates = registry.list(resource, obj["metadata"]["namespace"])
        adopters: list[Key] = []
        for candidate in candidates:
            if match_labels(candidate["spec"].get("selector"))(labels):
                adopters += own_key(event, candidate)
        return adopters

    return keys
