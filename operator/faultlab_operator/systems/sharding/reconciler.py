"""Reconciles a ShardedStore: applies its children, configures its directory, and writes its status.

It also posts the store's moves, hot spots and rebalancing decisions as Kubernetes Events.
"""

from collections import deque
from collections.abc import Callable
from typing import Final

from faultlab.contract.member import MemberEvent
from faultlab.contract.run import find_leader
from faultlab.contract.sharding import ShardsStatus
from faultlab_operator.children.apply import follow_pods, get_replicas
from faultlab_operator.children.ownership import list_own_pods
from faultlab_operator.children.reconciler import (
    BaseReconciler,
    Prerequisites,
    block_on_refusal,
)
from faultlab_operator.children.roller import roll_out
from faultlab_operator.children.status_types import ConditionValue, StatusEvent
from faultlab_operator.common.times import parse_time
from faultlab_operator.core import Key
from faultlab_operator.errors import Blocked
from faultlab_operator.kube.conditions import has_condition
from faultlab_operator.services import Services
from faultlab_operator.systems.sharding.children import (
    build_store_children,
    build_store_labels,
    build_store_selector,
)
from faultlab_operator.systems.sharding.directory_sync import SettingsReconciler, find_directory_leader
from faultlab_operator.systems.sharding.resource import ShardedStore
from faultlab_operator.systems.sharding.settings import list_node_names
from faultlab_operator.systems.sharding.status import build_store_status, describe_needs

NOT_READY_REQUEUE_S: Final = 0.5
"""The requeue delay while waiting; changes trigger a reconcile sooner."""
POLL_INTERVAL_S: Final = 2.0
"""The poll interval for load figures, which trigger no events."""
MAX_QUEUED_EVENTS: Final = 32
"""The most events queued for one store; the oldest is dropped. The event recorder has its own limit."""

PUBLISHED_EVENTS: Final = {
    "LeaderElected": "Normal",
    "MoveDone": "Normal",
    "MoveCancelled": "Warning",
    "MoveBlocked": "Warning",
    "ReplacementBlocked": "Warning",
    "NodeReplaced": "Normal",
    "HotSpotFound": "Warning",
    "HotSpotGone": "Normal",
    "CureApplied": "Normal",
    "CureEnded": "Normal",
    "CureRefused": "Normal",
    "InvariantViolated": "Warning",
}
"""The Kubernetes Event type for each node event that is posted. The start of a move shows in the status."""


class StoreEventPublisher:
    """Subscribes to the watched stores' events, and triggers their reconciles.

    Nodes replay their events on every connection; those older than the operator are not posted again.
    """

    def __init__(self, services: Services) -> None:
        self._services = services
        self._since = services.clock.now()
        self._watched: dict[Key, Callable[[], None]] = {}
        self._queues: dict[Key, deque[StatusEvent]] = {}

    def watch(self, key: Key) -> None:
        """Subscribes to the store's future events, to queue Events for `post`; safe to repeat."""
        if key not in self._watched:
            self._queues[key] = deque(maxlen=MAX_QUEUED_EVENTS)
            self._watched[key] = self._services.members.subscribe(
                key, lambda event: self._on_event(key, event), replay=False
            )

    def forget(self, key: Key) -> None:
        """Unsubscribes from the store's events and drops those not yet posted; safe to repeat."""
        unsubscribe = self._watched.pop(key, None)
        self._queues.pop(key, None)
        if unsubscribe is not None:
            unsubscribe()

    async def post(self, key: Key, uid: str) -> None:
        """Posts the store's queued Events."""
        queue = self._queues.get(key)
        while queue:
            await self._services.post_event(key, queue.popleft(), uid=uid)

    def _on_event(self, key: Key, event: MemberEvent) -> None:
        """Queues a node's event and triggers a reconcile, if it is new and in `PUBLISHED_EVENTS`."""
        kind = PUBLISHED_EVENTS.get(event.type)
        if kind is None or parse_time(event.wall_time) < self._since:
            return
        self._queues[key].append(StatusEvent(kind, event.type, event.message or event.detail or event.member))
        self._services.wake(key, 0.0)


class ShardedStoreReconciler(BaseReconciler[ShardedStore]):
    """Creates each ShardedStore's objects, sends its settings to its directory, and writes its status."""

    def __init__(self, services: Services) -> None:
        super().__init__(services, ShardedStore)
        self._settings = SettingsReconciler(services, self._keys)
        self._events = StoreEventPublisher(services)

    def _list_prerequisites(self, store: ShardedStore) -> Prerequisites:
        """Returns the StatefulSet's name, the volumes' selector and the key's labels."""
        return Prerequisites(
            stateful_sets=[store.metadata.name],
            volume_selector=build_store_selector(store),
            key_labels=build_store_labels(store),
        )

    def _forget(self, key: Key) -> None:
        """Drops all that is kept for a store, including its confirmed settings and queued events."""
        self._settings.forget(key)
        self._events.forget(key)
        super()._forget(key)

    async def _converge(self, key: Key, store: ShardedStore) -> float:
        """Sends the settings to the directory, applies the children, follows the nodes and writes the status.
        Also restarts an outdated node and posts the queued Events. Returns the seconds until the next pass.
        """
        settled, pods = await self._settings.reconcile(key, store, get_replicas(self._services, key))
        settings = self._services.settings
        children = build_store_children(
            store, settings.image, pods, store.status.directory, settings.pull_policies
        )
        with block_on_refusal():
            await self._children.apply(key, store.metadata.uid, children)
        self._follow(key, store, pods)
        leader = find_leader(self._services.members.get_views(key))
        await roll_out(self._services, key, store.metadata.uid, children, leader)
        await self._events.post(key, store.metadata.uid)
        return await self._write_status(key, store, settled, pods)

    async def _report_blocked(self, key: Key, store: ShardedStore, blocked: Blocked) -> float:
        """Writes a status that says why the store is blocked, and returns the requeue delay."""
        return await self._write_status(key, store, blocked.condition, get_replicas(self._services, key) or 0)

    def _follow(self, key: Key, store: ShardedStore, pods: int) -> None:
        """Follows the store's first `pods` nodes, and subscribes to their events."""
        node_pods = list_own_pods(self._services.cache, key, store.metadata.uid)
        follow_pods(self._services, key, list_node_names(key.name, pods), node_pods, ShardsStatus)
        self._events.watch(key)

    async def _write_status(self, key: Key, store: ShardedStore, settled: ConditionValue, pods: int) -> float:
        """Writes the store's status from its nodes' reports, and returns the seconds until the next pass."""
        views = self._services.members.get_views(key)
        node_pods = list_own_pods(self._services.cache, key, store.metadata.uid)
        now = self._services.clock.now()
        status = build_store_status(store, views, find_directory_leader(views), settled, node_pods, pods, now)
        await self._store_status(key, store, status, describe_needs(status))
        return POLL_INTERVAL_S if has_condition(status.conditions, "Ready") else NOT_READY_REQUEUE_S
