"""Reconciles a ShardedStore: applies its children, configures its directory, and writes its status."""

import asyncio
from collections.abc import Mapping
from typing import Any, Final

from pydantic import ValidationError

from faultlab.contract.sharding import ShardsStatus
from faultlab_operator.children.apply import ChildrenApplier, follow_pods
from faultlab_operator.children.ownership import get_controller_uid, has_leftover_volumes, is_terminating
from faultlab_operator.children.peer_key import PeerKeys
from faultlab_operator.children.status_types import ConditionValue
from faultlab_operator.children.validation_messages import describe_validation_error
from faultlab_operator.core import Key
from faultlab_operator.errors import BadSpec, Refused, SecretUnusable
from faultlab_operator.kube.conditions import has_condition
from faultlab_operator.services import Services
from faultlab_operator.systems.sharding.children import (
    build_store_children,
    build_store_labels,
    build_store_selector,
)
from faultlab_operator.systems.sharding.directory_sync import SettingsReconciler, find_directory_leader
from faultlab_operator.systems.sharding.events import StoreEventPublisher
from faultlab_operator.systems.sharding.resource import ShardedStore
from faultlab_operator.systems.sharding.settings import list_node_names, pick_directory_members
from faultlab_operator.systems.sharding.status import build_store_status

NOT_READY_REQUEUE_S: Final = 0.5
"""The requeue delay while waiting; changes trigger a reconcile sooner."""
POLL_INTERVAL_S: Final = 2.0
"""The poll interval for load figures, which trigger no events."""


class ShardedStoreReconciler:
    """Creates each ShardedStore's objects, sends its settings to its directory, and writes its status."""

    def __init__(self, services: Services) -> None:
        self._services = services
        self._keys = PeerKeys(services.kube, services.clock)
        self._settings = SettingsReconciler(services, self._keys)
        self._events = StoreEventPublisher(services)
        self._children = ChildrenApplier(services)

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
            raise BadSpec(f"{key}: {describe_validation_error(error)}") from error
        stateful_set = self._services.cache.get("StatefulSet", key.namespace, key.name)
        pods_now = None if stateful_set is None else int(stateful_set["spec"].get("replicas", 1))
        condition = await self._find_blocker(key, store, stateful_set)
        if condition is not None:
            return await self._write_status(key, store, condition, pods_now or 0)
        await self._record_directory(key, store, pods_now)
        condition, pods = await self._settings.reconcile(key, store, pods_now)
        try:
            settings = self._services.settings
            children = build_store_children(
                store, settings.image, pods, store.status.directory, settings.pull_policies
            )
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

    async def _find_blocker(
        self, key: Key, store: ShardedStore, stateful_set: Mapping[str, Any] | None
    ) -> ConditionValue | None:
        """Returns the condition that blocks creating the children, if there is one."""
        uid = store.metadata.uid
        if stateful_set is not None and get_controller_uid(stateful_set) != uid:
            return False, "WaitingForPredecessor", f"another StatefulSet {key.name} has to be deleted first"
        if stateful_set is None and await has_leftover_volumes(
            self._services.kube, key.namespace, build_store_selector(store)
        ):
            return (
                False,
                "WaitingForPredecessor",
                f"volumes of an earlier {key.name} have to be deleted first",
            )
        try:
            await self._keys.establish(key, store.metadata, build_store_labels(store))
        except SecretUnusable as error:
            return False, "KeyUnusable", str(error)
        return None

    async def _record_directory(self, key: Key, store: ShardedStore, pods_now: int | None) -> None:
        """Records the directory's members before any node can start; they can never change."""
        if store.status.directory:
            return
        names = list_node_names(key.name, store.spec.nodes if pods_now is None else pods_now)
        store.status.directory = list(pick_directory_members(names))
        await self._services.kube.patch_status(*key, store.status.wire(), uid=store.metadata.uid)

    def _follow(self, key: Key, store: ShardedStore, pods: int) -> None:
        node_pods = self._services.cache.list("Pod", key.namespace, build_store_selector(store))
        follow_pods(self._services, key, list_node_names(key.name, pods), node_pods, ShardsStatus)
        self._events.watch(key)

    async def _write_status(self, key: Key, store: ShardedStore, settled: ConditionValue, pods: int) -> float:
        """Writes the status, and returns the requeue delay."""
        views = self._services.members.get_views(key)
        node_pods = self._services.cache.list("Pod", key.namespace, build_store_selector(store))
        now = self._services.clock.now()
        status = build_store_status(store, views, find_directory_leader(views), settled, node_pods, pods, now)
        await self._services.kube.patch_status(*key, status.wire(), uid=store.metadata.uid)
        return POLL_INTERVAL_S if has_condition(status.conditions, "Ready") else NOT_READY_REQUEUE_S
