"""Watches Kubernetes with kopf, and turns each change into calls of the reconcilers.

The path of an event, which the functions below follow in this order:

1. kopf watch. kopf watches every kind in `WATCHED`, and calls our handler with each event (`register`).
2. Cache. The handler stores the object in the `Cache`, or drops it if it was deleted (`_create_handler`).
   Reconcilers read from this cache.
3. Keys. The cache reports the change to its listeners. `find_keys_to_wake` names the resources that the
   change concerns: a member's pod, for example, concerns its system.
4. Queue. Each of those keys goes into the `WorkQueue`, which merges duplicates (`wake_on_changes`).
5. Reconcile. The queue calls `Reconciler.reconcile(key)` on the reconciler of the key's kind. That step and
   its retries are in `faultlab_operator.core.queue`.

Two functions at the end support the watches: `relist` corrects the cache from a full list, and
`register_login` gives kopf its credentials.

The only resource handlers are `on.event` handlers. They write nothing, so kopf puts no finalizer and no
annotation on any object. docs/decisions/operator.md gives the reasons.
"""

import asyncio
import logging
from collections.abc import Iterable, Mapping
from typing import Any, Final

import kopf

from faultlab.contract.labels import SYSTEM_KIND, SYSTEM_NAME
from faultlab_operator.core.cache import Cache, Object
from faultlab_operator.core.keys import Key, get_object_key
from faultlab_operator.core.queue import WorkQueue
from faultlab_operator.errors import NotFound, Refused
from faultlab_operator.faults import FAULTS
from faultlab_operator.faults.pods import get_addresses
from faultlab_operator.kinds import KINDS, RESOURCES, WATCHED
from faultlab_operator.kube.client import KubeClient
from faultlab_operator.kube.connection import KopfLogin, KubeConnection
from faultlab_operator.systems import SYSTEMS
from faultlab_operator.systems.external_pods import find_selecting_systems, should_cache

log = logging.getLogger(__name__)

LOGIN_RETRY_S: Final = 1.0
"""The delay before kopf retries refused credentials when there are no newer ones."""


def register(registry: kopf.OperatorRegistry, cache: Cache, served: tuple[str, ...]) -> None:
    """Registers a kopf handler for each kind in `WATCHED`, which feeds the cache (step 1).

    kopf watches all kinds in the same namespaces, but the lab's custom resources are cached only in the
    served namespaces. An empty tuple means that all namespaces are served.
    """
    for kind in WATCHED:
        info = RESOURCES[kind]
        group, _, version = info.api_version.rpartition("/")
        handler = _create_handler(kind, info.api_version, cache, served if kind in KINDS else ())
        kopf.on.event(group, version, info.plural, id=f"cache-{info.plural}", registry=registry)(handler)


def _create_handler(kind: str, api_version: str, cache: Cache, namespaces: tuple[str, ...]) -> Any:
    """Returns a kopf handler that applies the watch events of one kind to the cache (step 2).

    The handler ignores objects outside `namespaces`, unless that tuple is empty.
    """

    async def on_event(event: Mapping[str, Any], **_: Any) -> None:
        obj = {"apiVersion": api_version, **event["object"], "kind": kind}
        if namespaces and obj["metadata"].get("namespace") not in namespaces:
            return
        deleted = event["type"] == "DELETED"
        if kind == "Pod":
            _update_pod_addresses(cache, obj, deleted=deleted)
        # A cached pod can stop matching its system's selector, so it is dropped and not merely skipped.
        if deleted or not should_cache(obj, cache):
            cache.drop(obj)
        else:
            cache.put(obj)
        if kind == "Pod":
            for watcher in cache.pod_watchers:
                watcher(obj, deleted)

    return on_event


def _update_pod_addresses(cache: Cache, pod: Object, *, deleted: bool = False) -> None:
    """Records the pod's IP addresses in the cache, or removes them if the pod has none of its own.

    A finished pod has released its addresses, and a `hostNetwork` pod uses those of its node.
    """
    finished = (pod.get("status") or {}).get("phase") in ("Succeeded", "Failed")
    if deleted or finished or (pod.get("spec") or {}).get("hostNetwork"):
        cache.pod_addresses.pop(get_object_key(pod), None)
    elif addresses := get_addresses(pod):  # A list may be older than the watch.
        cache.pod_addresses[get_object_key(pod)] = addresses


def find_keys_to_wake(key: Key, obj: Object, cache: Cache) -> set[Key]:
    """Returns the keys to reconcile because `obj` changed or was deleted (step 3).

    They are the keys of:

    - the object itself, if it is one of the lab's custom resources;
    - its owners, if they are among the lab's custom resources;
    - for a built-in object, the system whose labels it carries, and the systems that select it;
    - for a system, the LoadTests and faults that refer to it.
    """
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
        # After a deletion, only the old object tells which owners and systems are concerned.
        obj = new if new is not None else old
        if obj is not None:
            for affected_key in find_keys_to_wake(key, obj, cache):
                queue.wake(affected_key)

    cache.listen(on_change)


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
                    _update_pod_addresses(cache, obj)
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


def register_login(connection: KubeConnection, registry: kopf.OperatorRegistry) -> None:
    """Registers a kopf login handler that supplies the same credentials as the operator's own client uses.

    kopf calls the handler at the start, and whenever the API server has refused the previous credentials. The
    handler never reports a lack of credentials: the leader lock decides when a refused process exits.
    """
    last_login: list[KopfLogin] = []

    async def on_login(**_: Any) -> KopfLogin:
        # kopf asks again only after a refusal, so the previous login has the refused credential.
        refused = last_login[0].credential if last_login else None
        # In a thread, because a credential plugin is a program that may take seconds.
        new_login = await asyncio.to_thread(KopfLogin.from_connection, connection, refused)
        if last_login and new_login.credential == refused:
            log.warning("the API server refuses the operator's credentials, and there are no newer ones yet")
            await asyncio.sleep(LOGIN_RETRY_S)
            new_login = await asyncio.to_thread(KopfLogin.from_connection, connection, refused)
        last_login[:] = [new_login]
        return new_login

    kopf.on.login(registry=registry, id="faultlab", backoff=LOGIN_RETRY_S)(on_login)
