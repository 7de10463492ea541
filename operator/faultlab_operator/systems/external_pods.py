"""Tracks the pods that systems select but the lab did not create."""

from typing import Final

from faultlab_operator.core.cache import Cache, Object
from faultlab_operator.core.keys import Key
from faultlab_operator.kube.resources import is_ours
from faultlab_operator.systems import SYSTEMS

EXTERNAL_SYSTEM_KIND: Final = next(
    kind for kind, system in SYSTEMS.items() if system.topology.selects is not None
)
"""The kind of resource that makes members of such pods."""


def should_cache(obj: Object, cache: Cache) -> bool:
    """Returns whether the cache keeps the object: it is the lab's own, or a system selects it."""
    return is_ours(obj["kind"], obj["metadata"].get("labels")) or bool(find_selecting_systems(obj, cache))


def find_selecting_systems(obj: Object, cache: Cache) -> set[Key]:
    """Returns the keys of the systems that select this Pod or StatefulSet, which the lab did not create."""
    if obj["kind"] not in ("Pod", "StatefulSet"):
        return set()
    namespace = obj["metadata"].get("namespace", "")
    keys: set[Key] = set()
    for kind, system in SYSTEMS.items():
        if system.topology.selects is None:
            continue
        for manifest in cache.list(kind, namespace):
            if system.topology.selects(manifest, obj):
                keys.add(Key(kind, namespace, manifest["metadata"]["name"]))
    return keys
