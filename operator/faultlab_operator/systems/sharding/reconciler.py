"""Reconciles a ShardedStore: applies its children, configures its directory, and writes its status."""

import asyncio
from collections.abc import Mapping
from typing import Any, Final

from pydantic import ValidationError

from faultlab.contract.sharding import ShardsStatus
from faultlab_operator.children.apply import ChildrenKeeper, follow_pods
from faultlab_operator.children.ownership import controller_uid, is_terminating, volumes_are_terminating
from faultlab_operator.children.peer_key import PeerKeys
from faultlab_operator.children.status_types import ConditionValue
from faultlab_operator.children.validation_messages import model_problem
from faultlab_operator.core import Key
from faultlab_operator.errors import BadSpec, Refused, SecretUnusable
from faultlab_operator.kube.conditions import condition_is
from faultlab_operator.services import Services
from faultlab_operator.systems.sharding.children import store_children, store_labels, store_selector
from faultlab_operator.systems.sharding.directory_sync import SettingsKeeper, directing
from faultlab_operator.systems.sharding.events import StoreEventPublisher
from faultlab_operator.systems.sharding.resource import ShardedStore
from faultlab_operator.systems.sharding.settings import directory_of, node_names
from faultlab_operator.systems.sharding.status import store_status

UNSETTLED_S: Final = 0.5
"""The requeue delay while waiting; changes trigger a reconcile sooner."""
POLL_INTERVAL_S: Final = 2.0
"""The poll interval for load figures, which trigger no events."""


class ShardedStoreReconciler:
    """Creates each ShardedStore's objects, sends its settings to its directory, and writes its status."""

    def __init__(self, services: Services) -> None:
        self._services = services
        self._keys = PeerKeys(services.kube, services.clock)
        self._settings = SettingsKeeper(services, self._keys)
        self._events = StoreEventPublisher(services)
        self._children = ChildrenKeeper(services)

    async def run(self) -> None:
        """Does nothing: this reconciler has no background work."""
        await asyncio.Event().wait()

    async def reconcile(self, key: Key) -> float | None:
        """Reconciles one resource; returns the seconds until the next pass, or None to wait for a change."""
        obj = self._services.cache.get(*key)
        if obj is None or is_terminating(obj):
            self._forget(key)
            return None
        try:
            store = ShardedStore.parse(obj)
        except ValidationError as error:
            raise BadSpec(f"{key}: {model_problem(error)}") from error
        stateful_set = self._services.cache.get("StatefulSet", key.namespace, key.name)
        pods_now = None if stateful_set is None else int(stateful_set["spec"].get("replicas", 1))
        condition = await self._in_the_way(key, store, stateful_set)
        if condition is not None:
            return await self._write_status(key, store, condition, pods_now or 0)
        await self._note_directory(key, store, pods_now)
        condition, pods = await self._settings.settle(key, store, pods_now)
        try:
            settings = self._services.settings
            children = store_children(store, settings.image, pods, store.status.directory, settings.pulls)
            await self._children.apply(key, str(store.metadata.uid), children)
        except Refused as error:
            condition = False, "ChildRefused", f"the API server refused a child: {error}"
            return await self._write_status(key, store, condition, pods_now or 0)
        self._follow(key, store, pods)
        await self._events.post(key, store.metadata.uid)
        return await self._write_status(key, store, condition, pods)

    def _forget(self, key: Key) -> None:
        self._children.forget(key)
        self._keys.forget(key)
        self._settings.forget(key)
        self._events.forget(key)
        self._services.members.forget(key)

    async def _in_the_way(
        self, key: Key, store: ShardedStore, there: Mapping[str, Any] | None
    ) -> ConditionValue | None:
        """Returns the condition that blocks creating the children, if there is one."""
        uid = store.metadata.uid
        if there is not None and controller_uid(there) != uid:
            return False, "WaitingForPredecessor", f"another StatefulSet {key.name} has to be deleted first"
        if there is None and await volumes_are_terminating(
            self._services.kube, key.namespace, store_selector(store)
        ):
            return (
                False,
                "WaitingForPredecessor",
                f"volumes of an earlier {key.name} have to be deleted first",
            )
        try:
            await self._keys.establish(key, store.metadata, store_labels(store))
        except SecretUnusable as error:
            return False, "KeyUnusable", str(error)
        return None

    async def _note_directory(self, key: Key, store: ShardedStore, pods_now: int | None) -> None:
        """Records the directory's members before any node can start; they can never change."""
        if store.status.directory:
            return
        names = node_names(key.name, store.spec.nodes if pods_now is None else pods_now)
        store.status.directory = list(directory_of(names))
        await self._services.kube.patch_status(*key, store.status.wire(), uid=store.metadata.uid)

    def _follow(self, key: Key, store: ShardedStore, pods: int) -> None:
        node_pods = self._services.cache.list("Pod", key.namespace, store_selector(store))
        follow_pods(self._services, key, node_names(key.name, pods), node_pods, ShardsStatus)
        self._events.watch(key)

    async def _write_status(self, key: Key, store: ShardedStore, settled: ConditionValue, pods: int) -> float:
        """Writes the status, and returns the requeue delay."""
        views = self._services.members.statuses(key)
        node_pods = self._services.cache.list("Pod", key.namespace, store_selector(store))
        now = self._services.clock.now()
        status = store_status(store, views, directing(views), settled, node_pods, pods, now)
        await self._services.kube.patch_status(*key, status.wire(), uid=store.metadata.uid)
        return POLL_INTERVAL_S if condition_is(status.conditions, "Ready") else UNSETTLED_S
