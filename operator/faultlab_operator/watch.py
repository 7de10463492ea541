"""kopf's part: watches that fill the cache, and which keys a change wakes.

Only `on.event` handlers: they write nothing, so objects get no finalizer and no annotation.
"""

import asyncio
import logging
from collections.abc import Iterable, Mapping
from typing import Any, Final

import kopf

from faultlab.contract.labels import SYSTEM_KIND, SYSTEM_NAME
from faultlab_operator.core.cache import Cache, Object
from faultlab_operator.core.keys import Key, key_of
from faultlab_operator.errors import NotFound
from faultlab_operator.faults import FAULTS
from faultlab_operator.faults.pods import addresses_of
from faultlab_operator.kinds import KINDS, RESOURCES, WATCHED
from faultlab_operator.kube.client import KubeClient
from faultlab_operator.kube.connection import Connection, Login
from faultlab_operator.systems import SYSTEMS
from faultlab_operator.systems.external_pods import is_kept, systems_of

log = logging.getLogger(__name__)

SAME_AGAIN_S: Final = 1.0
"""The delay before kopf retries refused credentials when there are no newer ones."""


def register(registry: kopf.OperatorRegistry, cache: Cache, served: tuple[str, ...]) -> None:
    """Feeds the cache from kopf's watches of WATCHED. Our own resources are cached only where they are served
    (everywhere, if nothing is named), though kopf watches all kinds in the same namespaces."""
    for kind in WATCHED:
        info = RESOURCES[kind]
        group, _, version = info.api_version.rpartition("/")
        kopf.on.event(group, version, info.plural, id=f"cache-{info.plural}", registry=registry)(
            _handler(kind, info.api_version, cache, served if kind in KINDS else ())
        )


def _handler(kind: str, api_version: str, cache: Cache, only_in: tuple[str, ...]) -> Any:
    async def seen(event: Mapping[str, Any], **_: Any) -> None:
        obj = {"apiVersion": api_version, **event["object"], "kind": kind}
        if only_in and obj["metadata"].get("namespace") not in only_in:
            return
        if kind == "Pod":
            _note_addresses(cache, obj, gone=event["type"] == "DELETED")
        if event["type"] == "DELETED" or not is_kept(obj, cache):
            cache.drop(obj)
        else:
            cache.put(obj)
        if kind == "Pod":
            for watcher in cache.pod_watchers:
                watcher(obj, event["type"] == "DELETED")

    return seen


def _note_addresses(cache: Cache, pod: Object, *, gone: bool = False) -> None:
    """A pod that has finished has given its address back, and one in its node's network has none."""
    finished = (pod.get("status") or {}).get("phase") in ("Succeeded", "Failed")
    if gone or finished or (pod.get("spec") or {}).get("hostNetwork"):
        cache.pod_addresses.pop(key_of(pod), None)
    elif addresses := addresses_of(pod):  # A list may be older than the watch.
        cache.pod_addresses[key_of(pod)] = addresses


async def fill(cache: Cache, kube: KubeClient, served: tuple[str, ...], home: str) -> None:
    """Makes the cache what the API server has now.

    At the start: the first reconciles see a whole world, not what watches happen to have brought so
    far. Later: kopf does not tell of what was deleted while a watch was interrupted. Kinds that the
    API server does not know are passed over. `served` is where resources of ours are served, empty for
    everywhere; `home` is where the agents are besides.
    """
    for kind in WATCHED:
        scopes: Iterable[str | None] = (None,)
        if served and RESOURCES[kind].namespaced:
            scopes = served if kind in KINDS else sorted({*served, home})
        before = cache.keys(kind)
        listed: set[Key] = set()
        unlisted_pods = set(cache.pod_addresses) if kind == "Pod" else set()
        for namespace in scopes:
            try:
                objects = await kube.list(kind, namespace)
            except NotFound:
                log.info("the API server does not know %s yet", kind)
                objects = []
            for obj in objects:
                if kind == "Pod":
                    _note_addresses(cache, obj)
                    unlisted_pods.discard(key_of(obj))
                if is_kept(obj, cache):
                    cache.put(obj)
                    listed.add(key_of(obj))
        # Objects that arrived during the list are newer than it.
        for gone in unlisted_pods:
            cache.pod_addresses.pop(gone, None)
        for gone in before - listed:
            known = cache.get(*gone)
            if known is not None:
                log.info("%s is gone, which no watch reported", gone)
                cache.drop(known)


def keys_to_wake(key: Key, obj: Object, cache: Cache) -> set[Key]:
    """Returns the keys to reconcile because `obj` changed or was deleted.

    Itself; its controller, if that is of our kinds; the system whose label it carries, or that selects it;
    and any resource that refers to it as its system.
    """
    keys = {key} if key.kind in KINDS else systems_of(obj, cache)
    metadata = obj["metadata"]
    for owner in metadata.get("ownerReferences") or ():
        if owner["kind"] in KINDS:
            keys.add(Key(owner["kind"], key.namespace, owner["name"]))
    labels = metadata.get("labels") or {}
    if key.kind not in KINDS and labels.get(SYSTEM_KIND) in KINDS and SYSTEM_NAME in labels:
        keys.add(Key(labels[SYSTEM_KIND], key.namespace, labels[SYSTEM_NAME]))
    if key.kind in SYSTEMS:
        keys |= _dependents(key, cache)
    return keys


def _dependents(system: Key, cache: Cache) -> set[Key]:
    """LoadTests and faults that name the system."""
    wanted = {"kind": system.kind, "name": system.name}
    found = set()
    for kind in ("LoadTest", *FAULTS):
        for obj in cache.list(kind, system.namespace):
            spec = obj.get("spec") or {}
            named = spec.get("system") or (spec.get("selector") or {}).get("system") or {}
            if {name: named.get(name) for name in wanted} == wanted:
                found.add(Key(kind, system.namespace, obj["metadata"]["name"]))
    return found


def login(connection: Connection, registry: kopf.OperatorRegistry) -> None:
    """Makes kopf use the operator client's current connection.

    kopf asks at the start and when the API server has refused the last one. This never reports a lack of
    credentials: the leader lock decides when a refused process exits.
    """
    given: list[Login] = []

    async def now(**_: Any) -> Login:
        refused = given[0].credential if given else None
        found = await asyncio.to_thread(Login.to, connection, refused)
        if given and found.credential == refused:
            log.warning("the API server refuses the operator's credentials, and there are no newer ones yet")
            await asyncio.sleep(SAME_AGAIN_S)
            found = await asyncio.to_thread(Login.to, connection, refused)
        given[:] = [found]
        return found

    kopf.on.login(registry=registry, id="faultlab", backoff=SAME_AGAIN_S)(now)
