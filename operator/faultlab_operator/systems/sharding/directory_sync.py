"""Reconciles a store's directory and pods with its spec, without restarts.

When nodes join, their pods are created first, and then the settings name them. When nodes leave, the settings
drop them first. Their pods and volumes are deleted, from the last, only once those settings are reached,
which is when the nodes have given away all of their shards.
"""

import logging
from collections.abc import Mapping
from contextlib import suppress
from typing import Final, NamedTuple

from faultlab.contract.labels import SYSTEM_KIND
from faultlab.contract.run import MemberView, find_leader
from faultlab.contract.sharding import Location, SettingsReply, ShardsStatus, StoreSettings
from faultlab_kube.objects import get_labels
from faultlab_operator.children.common import compute_digest
from faultlab_operator.children.ownership import is_terminating, list_own_pods
from faultlab_operator.children.peer_key import PeerKeys
from faultlab_operator.children.status_types import ConditionValue
from faultlab_operator.core import Key
from faultlab_operator.core.nodes import locate_pod
from faultlab_operator.errors import MemberRefused, MemberUnreachable, NotFound
from faultlab_operator.services import Services
from faultlab_operator.systems.raft.admin_commands import post_command
from faultlab_operator.systems.sharding.children import build_store_selector
from faultlab_operator.systems.sharding.resource import ShardedStore
from faultlab_operator.systems.sharding.settings import (
    DIRECTORY_REPLICAS,
    build_store_settings,
    get_ordinal,
    list_node_names,
    pick_directory_members,
)

log = logging.getLogger(__name__)

_TIMEOUT_S: Final = 5.0
"""The request waits only until the settings are in the directory's log."""
RESEND_S: Final = 60.0
"""Applied settings are sent again after this long, in case somebody else changed them."""
SCALING_UP: Final = "ScalingUp"
SCALING_DOWN: Final = "ScalingDown"
CHANGING: Final = "Changing"
_FORBIDDEN: Final = 403
"""The HTTP status for a request that was authenticated with the wrong key."""


class SyncResult(NamedTuple):
    """The result of applying the settings, and the desired number of pods."""

    settled: ConditionValue
    pods: int


def find_directory_leader(views: Mapping[str, MemberView]) -> ShardsStatus | None:
    """Returns the status of the node that leads the directory, or None."""
    view = views.get(find_leader(views) or "")
    return view.status if view is not None and isinstance(view.status, ShardsStatus) else None


class SettingsReconciler:
    """Sends a store's settings to its directory, and decides how many pods the store needs meanwhile."""

    def __init__(self, services: Services, keys: PeerKeys) -> None:
        self._services = services
        self._keys = keys
        self._reached: dict[Key, tuple[str, float]] = {}
        """A digest of the settings that each store last confirmed, and when it did."""
        self._cleared: dict[Key, tuple[str, int]] = {}
        """The store's uid, and the number of pods beyond which there are no volumes."""

    def forget(self, key: Key) -> None:
        """Drops the records of the store's confirmed settings and removed volumes."""
        self._reached.pop(key, None)
        self._cleared.pop(key, None)

    async def reconcile(self, key: Key, store: ShardedStore, pods_now: int | None) -> SyncResult:
        """Chooses a new store's directory, and sends its leader the settings unless recently confirmed.

        Returns the Settled condition and the number of pods to run. `pods_now` is the StatefulSet's number of
        replicas, or None if it does not exist yet. Raises KubeError.
        """
        desired = store.spec.nodes
        if not store.status.directory and not await self._record_directory(key, store):
            if pods_now is None:
                await self._remove_old_config(key)
            return SyncResult(
                (False, "Starting", "the directory is chosen once all pods are scheduled"), desired
            )
        if pods_now is None:
            return SyncResult((False, "Starting", "the nodes do not exist yet"), desired)
        settled = await self._sync(key, store)
        known_nodes = 1 + max((get_ordinal(node.name) for node in store.status.nodes), default=-1)
        pods = desired if settled[0] else max(desired, pods_now, known_nodes)
        grows = pods > pods_now
        clear = await self._clear_volumes(key, store, max(pods_now, known_nodes) if grows else pods)
        if grows and not clear:
            message = "volumes of nodes that were removed must be deleted first: new nodes start empty"
            return SyncResult((False, SCALING_UP, message), pods_now)
        return SyncResult(settled, pods)

    async def _record_directory(self, key: Key, store: ShardedStore) -> bool:
        """Picks the directory's members if it can, and returns whether it wrote them to the status.

        No node starts before that, and the API server refuses every later change.
        """
        names = list_node_names(key.name, self._count_lasting_nodes(key, store))
        machines = len(self._services.cache.list("Node"))
        directory = pick_directory_members(names, self._locate_nodes(key, store), machines)
        if not directory:
            return False
        min_nodes = get_ordinal(directory[-1]) + 1
        status = store.status.model_copy(update={"directory": directory, "min_nodes": min_nodes})
        if await self._services.kube.patch_status(*key, status.wire(), uid=store.metadata.uid):
            store.status = status
        return bool(store.status.directory)

    def _count_lasting_nodes(self, key: Key, store: ShardedStore) -> int:
        """Returns how many nodes may hold the directory: not those that the store's Scenario will remove."""
        sizes = [store.spec.nodes]
        for owner in store.metadata.owner_references:
            scenario = self._services.cache.get("Scenario", key.namespace, owner.name) or {}
            for change in scenario.get("spec", {}).get("changes", ()):
                nodes = change.get("spec", {}).get("nodes")
                if isinstance(nodes, int) and change.get("system", {}).get("name", key.name) == key.name:
                    sizes.append(max(nodes, DIRECTORY_REPLICAS))
        return min(sizes)

    async def _remove_old_config(self, key: Key) -> None:
        """Deletes the ConfigMap of an earlier store of this name, lest a pod start with its directory."""
        name = f"{key.name}-config"
        with suppress(NotFound):
            leftover = await self._services.kube.get("ConfigMap", key.namespace, name)
            if get_labels(leftover).get(SYSTEM_KIND) == key.kind:
                await self._services.kube.delete("ConfigMap", key.namespace, name)

    def _locate_nodes(self, key: Key, store: ShardedStore) -> dict[str, Location]:
        """Returns the location of each node whose pod is scheduled to a machine that is up.

        The map keeps the last location of the others, so that no data moves while they are away.
        """
        cache = self._services.cache
        locations: dict[str, Location] = {}
        for pod in list_own_pods(cache, key, store.metadata.uid):
            found = locate_pod(cache, pod)
            # The zone of a deleted machine is unknown.
            if found is not None and found.node_ready and cache.get("Node", "", found.node) is not None:
                locations[pod["metadata"]["name"]] = Location(found.node, found.zone)
        return locations

    async def _sync(self, key: Key, store: ShardedStore) -> ConditionValue:
        """Sends the directory's leader settings that name the desired nodes, up to the first not running yet.
        Returns the Settled condition, which is true once the settings are applied with all nodes. Sends
        nothing without a leader or a map.
        """
        views = self._services.members.get_views(key)
        desired = store.spec.nodes
        leader = find_directory_leader(views)
        admin_url = None if leader is None else self._services.members.get_admin_url(key, leader.member)
        if leader is None or admin_url is None:
            return False, "NoLeader", "the directory has no leader, so the settings cannot be applied"
        known = {node.name for node in leader.nodes}
        if not known:
            return False, "Starting", f"{leader.member} has not created the map yet"
        names = list_node_names(key.name, desired)
        first_absent = next(
            (name for name in names if name not in known and not _can_take_shards(views, name)), None
        )
        present = desired if first_absent is None else get_ordinal(first_absent)
        locations = self._locate_nodes(key, store) if leader.accepts_locations else None
        settings = build_store_settings(store, present, locations)
        pending = await self._send(key, store, leader.member, admin_url, settings)
        if pending:
            return False, _choose_reason(leader, desired), pending
        if first_absent is not None:
            return False, SCALING_UP, f"{first_absent} has to start before it gets shards"
        return True, "SettingsReached", f"the store has {desired} nodes, and its settings are applied"

    async def _send(
        self, key: Key, store: ShardedStore, leader: str, admin_url: str, settings: StoreSettings
    ) -> str:
        """Sends the settings unless recently confirmed. Returns what is pending; empty once they are
        applied."""
        fingerprint = compute_digest(store.metadata.uid, settings)
        now = self._services.clock.monotonic()
        reached, at = self._reached.get(key, ("", 0.0))
        if reached == fingerprint and now - at < RESEND_S:
            return ""
        self._reached.pop(key, None)
        try:
            token = self._keys.compute_admin_token(key)
            reply = await post_command(
                self._services.http, f"{admin_url}/settings", token, settings, SettingsReply, _TIMEOUT_S
            )
        except (MemberRefused, MemberUnreachable) as error:
            if isinstance(error, MemberRefused) and error.status == _FORBIDDEN:
                self._keys.expire(key)
            return str(error)
        if not reply.reached:
            return f"{leader} waits for {reply.waiting_for or 'the others'}"
        self._reached[key] = fingerprint, now
        return ""

    async def _clear_volumes(self, key: Key, store: ShardedStore, count: int) -> bool:
        """Deletes the volumes of nodes beyond `count` once their pods are gone; returns whether none are
        left."""
        kube = self._services.kube
        selector = build_store_selector(store)
        marker = (store.metadata.uid, count)
        pods = self._services.cache.list("Pod", key.namespace, selector)
        if any(get_ordinal(pod["metadata"]["name"]) >= count for pod in pods):
            self._cleared.pop(key, None)
            return False
        if self._cleared.get(key) == marker:
            return True
        claims = await kube.list("PersistentVolumeClaim", key.namespace, selector)
        leftovers = [claim for claim in claims if get_ordinal(claim["metadata"]["name"]) >= count]
        for claim in leftovers:
            name = claim["metadata"]["name"]
            uid = claim["metadata"].get("uid")
            if not is_terminating(claim) and await kube.delete(claim["kind"], key.namespace, name, uid=uid):
                log.info("%s: the volume %s of a removed node is deleted", key, name)
        if leftovers:
            return False
        self._cleared[key] = marker
        return True


def _choose_reason(leader: ShardsStatus, desired: int) -> str:
    """Returns the condition's reason for a change in progress: scaling down, scaling up, or other."""
    if any(node.leaving for node in leader.nodes) or len(leader.nodes) > desired:
        return SCALING_DOWN
    if any(not node.holds for node in leader.nodes) or len(leader.nodes) < desired:
        return SCALING_UP
    return CHANGING


def _can_take_shards(views: Mapping[str, MemberView], name: str) -> bool:
    """Returns whether a new node can be given shards. A node that was removed must first be readmitted."""
    view = views.get(name)
    if view is None or not view.reachable:
        return False
    return not (isinstance(view.status, ShardsStatus) and view.status.rejoining)
