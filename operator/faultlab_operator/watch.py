"""Turns each change in Kubernetes into calls of the reconcilers.

The path of an event, which the functions below follow in this order:

1. kopf watch. kopf calls a handler in `handlers.py` with each event.
2. Cache. The handler stores the object in the `Cache`, or drops it if it was deleted (`update_cache`).
   Reconcilers read from this cache.
3. Keys. The cache reports the change to its listeners. `find_keys_to_wake` names the resources that the
   change concerns: a member's pod, for example, concerns its system.
4. Queue. Each of those keys goes into the `WorkQueue`, which merges duplicates (`wake_on_changes`).
5. Reconcile. The queue calls `Reconciler.reconcile(key)` on the reconciler of the key's kind. That step and
   its retries are in `faultlab_operator.core.queue`.

`relist` supports the watches: it corrects the cache from a full list.
"""

import logging
from collections.abc import Iterable

from faultlab.contract.labels import SYSTEM_KIND, SYSTEM_NAME
from faultlab_kube.objects import get_labels, has_ended
from faultlab_operator.core.cache import Cache, Object
from faultlab_operator.core.keys import Key, get_object_key
from faultlab_operator.core.nodes import is_not_ready
from faultlab_operator.core.queue import WorkQueue
from faultlab_operator.errors import NotFound, Refused
from faultlab_operator.faults import FAULTS
from faultlab_operator.faults.pods import get_addresses
from faultlab_operator.kinds import KINDS, RESOURCES, WATCHED
from faultlab_operator.kube.client import KubeClient
from faultlab_operator.systems import SYSTEMS
from faultlab_operator.systems.external_pods import find_selecting_systems, should_cache

log = logging.getLogger(__name__)


def update_cache(cache: Cache, obj: Object, *, deleted: bool) -> None:
    """Applies a watch event to the cache (step 2)."""
    # A cached pod can stop matching its system's selector, so it is dropped and not merely skipped.
    if deleted or not should_cache(obj, cache):
        cache.drop(obj)
    else:
        cache.put(obj)


def update_pod_addresses(cache: Cache, pod: Object, *, deleted: bool = False) -> None:
    """Records the pod's IP addresses in the cache, or removes them if the pod has none of its own.

    A finished pod has released its addresses, and a `hostNetwork` pod uses those of its node.
    """
    if deleted or has_ended(pod) or (pod.get("spec") or {}).get("hostNetwork"):
        cache.pod_addresses.pop(get_object_key(pod), None)
    elif addresses := get_addresses(pod):  # A list may be older than the watch.
        cache.pod_addresses[get_object_key(pod)] = addresses


def find_keys_to_wake(key: Key, obj: Object, cache: Cache) -> set[Key]:
    """Returns the keys to reconcile because `obj` changed or was deleted (step 3).

    They are the keys of:

    - the object itself, if it is one of the lab's custom resources;
    - its owners, if they are among the lab's custom resources;
    - for a built-in object, the system whose labels it carries, and the systems that select it;
    - for a system, the LoadTests and faults that refer to it;
    - for a node, what each of its cached pods concerns.
    """
    if key.kind == "Node":
        pods = [pod for pod in cache.list("Pod") if (pod.get("spec") or {}).get("nodeName") == key.name]
        return set().union(*(find_keys_to_wake(get_object_key(pod), pod, cache) for pod in pods))
    keys = {key} if key.kind in KINDS else find_selecting_systems(obj, cache)
    metadata = obj["metadata"]
    for owner in metadata.get("ownerReferences") or ():
        if owner["kind"] in KINDS:
            keys.add(Key(owner["kind"], key.namespace, owner["name"]))
    labels = metadata.get("labels") or {}
    if key.kind not in KINDS and labels.get(SYSTEM_KIND) in KINDS and SYSTEM_NAME in labels:
        keys.add(Key(labels[SYSTEM_KIND], key.namespace, labels[SYSTEM_NAME]))
    if key.kind in SYSTEMS:
        keys |= _find_dependents(key, cache)
    return keys


def _find_dependents(system: Key, cache: Cache) -> set[Key]:
    """Returns the keys of the LoadTests and faults that refer to the system."""
    dependents: set[Key] = set()
    for kind in ("LoadTest", *FAULTS):
        for obj in cache.list(kind, system.namespace):
            spec = obj.get("spec") or {}
            reference = spec.get("system") or (spec.get("selector") or {}).get("system") or {}
            if (reference.get("kind"), reference.get("name")) == (system.kind, system.name):
                dependents.add(Key(kind, system.namespace, obj["metadata"]["name"]))
    return dependents


def wake_on_changes(cache: Cache, queue: WorkQueue) -> None:
    """Makes every later change of the cache put the keys that it concerns into the queue (step 4)."""

    def on_change(key: Key, old: Object | None, new: Object | None) -> None:
        if key.kind == "Node" and old and new and _summarize_node(old) == _summarize_node(new):
            return  # Only a heartbeat.
        # After a deletion, only the old object tells which owners and systems are concerned.
        obj = new if new is not None else old
        if obj is not None:
            for affected_key in find_keys_to_wake(key, obj, cache):
                queue.wake(affected_key)

    cache.listen(on_change)


def _summarize_node(node: Object) -> tuple[dict[str, str], bool]:
    """Returns what reconcilers read from a node."""
    return get_labels(node), is_not_ready(node)


async def relist(cache: Cache, kube: KubeClient, served: tuple[str, ...], home: str) -> None:
    """Lists every watched kind, and makes the cache match the result.

    At the start, this lets the first reconciles see all objects, and not only those that the watches have
    delivered so far. Later, it finds the deletions that kopf missed while a watch was interrupted. Kinds that
    the API server does not know are skipped.

    If no namespaces are named as served, all are listed. Otherwise the built-in kinds are also listed in the
    operator's own namespace, where the agents run. A served namespace that may not be read is skipped: the
    operator's Role there goes with the namespace, and does not come back with it.
    """
    refusals: dict[str, Refused] = {}
    for kind in WATCHED:
        scopes: Iterable[str | None] = (None,)
        if served and RESOURCES[kind].namespaced:
            scopes = served if kind in KINDS else sorted({*served, home})
        # Only objects known before the list can be missing from it: later arrivals are newer than the list.
        known_keys = cache.keys(kind)
        listed_keys: set[Key] = set()
        # Addresses are also kept for pods that are not cached, and so are not in `known_keys`.
        unlisted_pods = set(cache.pod_addresses) if kind == "Pod" else set()
        for namespace in scopes:
            try:
                objects = await kube.list(kind, namespace)
            except NotFound:
                log.info("the API server does not know %s yet", kind)
                objects = []
            except Refused as error:
                if namespace in (None, home):
                    raise
                refusals[str(namespace)] = error
                objects = []
                if cache.get("Namespace", "", str(namespace)) is not None:  # Its objects may still exist.
                    known_keys = {key for key in known_keys if key.namespace != namespace}
                    unlisted_pods = {key for key in unlisted_pods if key.namespace != namespace}
            for obj in objects:
                key = get_object_key(obj)
                if key in known_keys and cache.get(*key) is None:
                    continue  # A watch has reported its deletion while the list was on its way.
                if kind == "Pod":
                    update_pod_addresses(cache, obj)
                    unlisted_pods.discard(key)
                if should_cache(obj, cache):
                    cache.put(obj)
                    listed_keys.add(key)
        for deleted_key in unlisted_pods:
            cache.pod_addresses.pop(deleted_key, None)
        for deleted_key in known_keys - listed_keys:
            cached = cache.get(*deleted_key)
            if cached is not None:
                log.info("%s is gone, which no watch reported", deleted_key)
                cache.drop(cached)
    for name, refusal in refusals.items():
        log.warning("namespace %s is not served until it exists and the chart is upgraded: %s", name, refusal)
