"""The shared controller loop: watches enqueue keys, and workers reconcile one key at a time.

A reconcile moves the actual state towards the desired one, whichever event triggered it. It is synchronous,
like the registry, so nothing comes between its reads and its writes. After an `ApiError` (a conflict, an
object that vanished) it is retried after 10 ms, doubling to 5 s, at most 12 times in a row. Then the key is
dropped until the next event or resync.
"""

import asyncio
import logging
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from typing import Any, Protocol

from faultlab_embedded.store.errors import ApiError
from faultlab_embedded.store.registry import Registry
from faultlab_kube.objects import Object

Key = tuple[str, str]
"""Namespace (empty for cluster-scoped objects) and name."""

FIRST_RETRY_S = 0.01
MAX_RETRY_S = 5.0
MAX_RETRIES = 12
log = logging.getLogger(__name__)


class Reconciler(Protocol):
    """One controller's logic."""

    def reconcile(self, namespace: str, name: str) -> float | None:
        """Reconciles one object; returns the seconds after which to requeue it, or None."""
        ...


@dataclass(frozen=True, slots=True)
class Source:
    """A controller's watch. `keys` maps each event of `resource` (type, object) to the keys to reconcile."""

    resource: str
    keys: Callable[[str, Object], Iterable[Key]]


class WorkQueue:
    """A FIFO queue of keys to reconcile, without duplicates. A key can also be added after a delay."""

    def __init__(self) -> None:
        self._ready: dict[Key, None] = {}
        self._timers: dict[Key, asyncio.TimerHandle] = {}
        self._failures: dict[Key, int] = {}
        self._has_keys = asyncio.Event()

    def add(self, key: Key) -> None:
        """Enqueues a key now, cancelling any delayed add of that key."""
        if timer := self._timers.pop(key, None):
            timer.cancel()
        self._ready[key] = None
        self._has_keys.set()

    def add_after(self, key: Key, seconds: float) -> None:
        """Enqueues a key after a delay, replacing any earlier delayed add.

        Does nothing if the key is already queued.
        """
        if key in self._ready:
            return
        if timer := self._timers.pop(key, None):
            timer.cancel()
        self._timers[key] = asyncio.get_running_loop().call_later(seconds, self.add, key)

    def forget(self, key: Key) -> None:
        """Resets the key's failure count after a successful reconcile."""
        self._failures.pop(key, None)

    def retry_with_backoff(self, key: Key) -> bool:
        """Requeues the key with exponential back-off. Returns False instead once MAX_RETRIES is exceeded."""
        count = self._failures[key] = self._failures.get(key, 0) + 1
        if count > MAX_RETRIES:
            del self._failures[key]
            return False
        self.add_after(key, min(MAX_RETRY_S, FIRST_RETRY_S * 2 ** (count - 1)))
        return True

    async def get(self) -> Key:
        """Waits for the next key and removes it from the queue."""
        while not self._ready:
            self._has_keys.clear()
            await self._has_keys.wait()
        key = next(iter(self._ready))
        del self._ready[key]
        return key

    def close(self) -> None:
        """Cancels all delayed adds."""
        for timer in self._timers.values():
            timer.cancel()


class Controller:
    """Runs one reconciler."""

    def __init__(
        self, registry: Registry, name: str, reconciler: Reconciler, sources: Iterable[Source]
    ) -> None:
        self._registry = registry
        self._name = name
        self._reconciler = reconciler
        self._sources = tuple(sources)
        self._queue = WorkQueue()

    async def run(self) -> None:
        """Watches the sources and reconciles the keys that they enqueue, until cancelled."""
        try:
            async with asyncio.TaskGroup() as group:
                for source in self._sources:
                    group.create_task(self._follow(source))
                group.create_task(self._work())
        finally:
            self._queue.close()

    async def _follow(self, source: Source) -> None:
        """Watches the source's resource forever, and enqueues the keys that each event maps to."""
        async for event, obj in self._registry.watch(source.resource):
            for key in source.keys(event, obj):
                self._queue.add(key)

    async def _work(self) -> None:
        """Reconciles keys from the queue forever, retrying with backoff when the reconciler raises."""
        while True:
            key = await self._queue.get()
            try:
                requeue_after_s = self._reconciler.reconcile(*key)
            except ApiError as error:
                if not self._queue.retry_with_backoff(key):
                    log.warning("%s %s/%s given up for now: %s", self._name, *key, error)
            except Exception:
                log.exception("%s %s/%s", self._name, *key)
                self._queue.retry_with_backoff(key)
            else:
                self._queue.forget(key)
                if requeue_after_s is not None:
                    self._queue.add_after(key, requeue_after_s)
            await asyncio.sleep(0)


def map_to_self(_event: str, obj: Object) -> Iterable[Key]:
    """Maps an event to the key of the object itself."""
    meta = obj["metadata"]
    return [(meta.get("namespace", ""), meta["name"])]


def map_to_controller(kind: str) -> Callable[[str, Object], Iterable[Key]]:
    """Returns a key function that maps an object to its controller, if that is of this `kind`."""

    def map_to_keys(_event: str, obj: Object) -> Iterable[Key]:
        owner = get_controller_of(obj)
        if owner is not None and owner["kind"] == kind:
            return [(obj["metadata"].get("namespace", ""), owner["name"])]
        return []

    return map_to_keys


def get_controller_of(obj: Object) -> Object | None:
    """Returns the owner reference with `controller: true`, or None."""
    for owner in obj["metadata"].get("ownerReferences") or ():
        if owner.get("controller"):
            result: Object = owner
            return result
    return None


def build_owner_reference(owner: Object) -> dict[str, Any]:
    """Builds an owner reference that makes `owner` a child's controller and sets blockOwnerDeletion."""
    return {
        "apiVersion": owner["apiVersion"],
        "kind": owner["kind"],
        "name": owner["metadata"]["name"],
        "uid": owner["metadata"]["uid"],
        "controller": True,
        "blockOwnerDeletion": True,
    }


def list_owned(registry: Registry, resource: str, owner: Object) -> list[dict[str, Any]]:
    """Returns the objects of a resource that `owner` controls, sorted by name."""
    uid = owner["metadata"]["uid"]
    in_namespace = registry.list(resource, owner["metadata"]["namespace"])
    return [obj for obj in in_namespace if (get_controller_of(obj) or {}).get("uid") == uid]
