"""Adoption and release of objects by their controllers.

A controller adopts unowned objects that match its selector, and releases those that no longer match. So a
successor of the same name finds what `kubectl delete --cascade=orphan` left behind, and a pod whose label is
removed keeps running for inspection.
"""

from collections.abc import Callable, Iterable
from typing import Any

from faultlab_embedded.controllers.runtime import (
    Key,
    build_owner_reference,
    get_controller_of,
    map_to_controller,
    map_to_self,
)
from faultlab_embedded.store.registry import Registry
from faultlab_kube.label_selectors import matches_selector
from faultlab_kube.objects import Object, get_labels


def adopt_and_release(
    registry: Registry, resource: str, owner: Object, is_own_name: Callable[[str], bool] = lambda _: True
) -> None:
    """Adopts and releases the `resource` objects in the owner's namespace, according to its selector.

    `is_own_name` says whether the owner could have created an object of that name. Objects that are being
    deleted are left unchanged.
    """
    selector = owner["spec"].get("selector")
    uid = owner["metadata"]["uid"]
    for child in registry.list(resource, owner["metadata"]["namespace"]):
        meta = child["metadata"]
        controller = get_controller_of(child)
        if "deletionTimestamp" in meta:
            continue
        belongs = matches_selector(selector, meta.get("labels") or {}) and is_own_name(meta["name"])
        if controller is None and belongs:
            _set_owner_references(
                registry,
                resource,
                child,
                [*(meta.get("ownerReferences") or ()), build_owner_reference(owner)],
            )
        elif controller is not None and controller["uid"] == uid and not belongs:
            others = [ref for ref in meta["ownerReferences"] if ref["uid"] != uid]
            _set_owner_references(registry, resource, child, others)


def _set_owner_references(registry: Registry, resource: str, child: Object, references: list[Any]) -> None:
    """Patches the stored child to have exactly these owner references; an empty list removes all."""
    meta = child["metadata"]
    patch = {"metadata": {"ownerReferences": references or None}}
    registry.patch(resource, meta["namespace"], meta["name"], patch)


def map_to_owner_or_adopters(
    registry: Registry, resource: str, kind: str
) -> Callable[[str, Object], Iterable[Key]]:
    """Returns a key function that maps an object to its controller of that `kind`.

    An object without a controller maps to every object of `resource` whose selector could adopt it.
    """
    map_to_owner = map_to_controller(kind)

    def map_to_keys(event: str, obj: Object) -> Iterable[Key]:
        if get_controller_of(obj) is not None or event == "DELETED":
            return map_to_owner(event, obj)
        labels = get_labels(obj)
        candidates = registry.list(resource, obj["metadata"]["namespace"])
        adopters: list[Key] = []
        for candidate in candidates:
            if matches_selector(candidate["spec"].get("selector"), labels):
                adopters += map_to_self(event, candidate)
        return adopters

    return map_to_keys
