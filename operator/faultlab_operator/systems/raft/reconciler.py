"""Reconciles a RaftCluster: applies its children, follows and rolls its members, and writes its status."""

import logging
from collections.abc import Mapping
from typing import Any, Final

from pydantic import ValidationError

from faultlab.contract.member import RaftStatus
from faultlab_operator.children.apply import REAPPLY_S, ChildrenApplier, follow_pods
from faultlab_operator.children.ownership import get_controller_uid, has_leftover_volumes, is_terminating
from faultlab_operator.children.peer_key import PeerKeys
from faultlab_operator.children.validation_messages import describe_validation_error
from faultlab_operator.core import Key
from faultlab_operator.errors import Refused, SecretUnusable
from faultlab_operator.kube.conditions import has_condition, set_condition
from faultlab_operator.resources.base import Condition
from faultlab_operator.services import Services
from faultlab_operator.systems.raft.children import (
    build_raft_children,
    build_raft_labels,
    build_raft_selector,
    get_config_hash,
    list_member_names,
)
from faultlab_operator.systems.raft.elections import ElectionEventPublisher
from faultlab_operator.systems.raft.membership import (
    SETTLED,
    MembershipReconciler,
    MembershipResult,
    derive_membership_events,
)
from faultlab_operator.systems.raft.resource import RaftCluster
from faultlab_operator.systems.raft.roller import RolloutController
from faultlab_operator.systems.raft.rollout import observe_members
from faultlab_operator.systems.raft.status import build_cluster_status, derive_rollout_event, is_rolled_out
from faultlab_operator.systems.raft.summary import summarise
from faultlab_operator.systems.raft.validation import find_spec_problem

log = logging.getLogger(__name__)

NOT_READY_REQUEUE_S: Final = 1.0
"""The requeue delay while waiting; changes trigger a reconcile sooner."""
CHANGE_POLL_S: Final = 0.5
"""The poll interval during a membership change, whose steps wait for each other."""


class RaftClusterReconciler:
    """Creates each RaftCluster's objects, changes its membership, rolls out updates, and reports on it."""

    def __init__(self, services: Services) -> None:
        self._services = services
        self._election_events = ElectionEventPublisher(
            services.kube, services.cache, services.members, services.clock
        )
        self._keys = PeerKeys(services.kube, services.clock)
        self._membership = MembershipReconciler(services, self._keys)
        self._roller = RolloutController(services, self._keys)
        self._children = ChildrenApplier(services)
        self._uids: dict[Key, str] = {}
        """The uid of the cluster that was last reconciled under each name."""

    async def run(self) -> None:
        """Posts the results of the members' elections in the background."""
        await self._election_events.run()

    async def reconcile(self, key: Key) -> float | None:
        """Reconciles one resource; returns the seconds until the next pass, or None to wait for a change."""
        services = self._services
        obj = services.cache.get(*key)
        uid = None if obj is None or is_terminating(obj) else obj["metadata"].get("uid")
        if self._uids.get(key, uid) != uid:
            self._forget(key)  # A new cluster of the same name inherits nothing.
        if obj is None or uid is None:
            return None
        self._uids[key] = uid
        try:
            cluster = RaftCluster.parse(obj)
        except ValidationError as error:
            await self._report_invalid_spec(obj, describe_validation_error(error))
            return None
        problem = find_spec_problem(cluster)
        if problem is not None:
            await self._report_invalid_spec(obj, problem)
            return None
        stateful_set = services.cache.get("StatefulSet", key.namespace, key.name)
        if stateful_set is not None and get_controller_uid(stateful_set) != cluster.metadata.uid:
            await self._wait_for_predecessor(cluster, stateful_set)
            return NOT_READY_REQUEUE_S
        if stateful_set is None and await has_leftover_volumes(
            services.kube, key.namespace, build_raft_selector(cluster)
        ):
            message = f"volumes of an earlier RaftCluster {key.name} are still being deleted"
            await self._report_not_ready(cluster, "WaitingForPredecessor", message)
            return NOT_READY_REQUEUE_S
        return await self._converge(key, cluster)

    def _forget(self, key: Key) -> None:
        self._uids.pop(key, None)
        self._children.forget(key)
        self._keys.forget(key)
        self._membership.forget(key)
        self._roller.forget(key)
        self._election_events.forget(key)
        self._services.members.forget(key)

    async def _converge(self, key: Key, cluster: RaftCluster) -> float | None:
        """Changes the membership, applies the children, rolls the members and writes the status, in this
        order.
        """
        try:
            await self._keys.establish(key, cluster.metadata, build_raft_labels(cluster))
        except SecretUnusable as error:
            await self._report_not_ready(cluster, "KeyUnusable", str(error))
            return NOT_READY_REQUEUE_S
        await self._record_initial_size(key, cluster)
        pods, pods_now = self._list_pods(cluster), self._get_stateful_set_replicas(cluster)
        outcome = await self._membership.reconcile(key, cluster, pods, pods_now)
        image = cluster.spec.image or self._services.settings.image
        children = build_raft_children(
            cluster, image, outcome.membership, self._services.settings.pull_policies
        )
        try:
            await self._children.apply(key, str(cluster.metadata.uid), children)
        except Refused as error:
            await self._report_not_ready(cluster, "ChildRefused", f"the API server refused a child: {error}")
            return REAPPLY_S
        await self._membership.clean_up(key, cluster, pods, outcome)
        self._follow(key, cluster, outcome)
        wanted_hash = get_config_hash(next(child for child in children if child["kind"] == "StatefulSet"))
        names = list_member_names(key.name, outcome.membership.pods)
        await self._roller.restart_next(key, cluster, names, wanted_hash, lambda: self._list_pods(cluster))
        return await self._write_status(key, cluster, outcome, wanted_hash)

    async def _write_status(
        self, key: Key, cluster: RaftCluster, outcome: MembershipResult, wanted_hash: str
    ) -> float:
        """Writes the status, posts Events for changes, and returns the requeue delay."""
        services = self._services
        views = services.members.get_views(key)
        names = list_member_names(key.name, outcome.membership.pods)
        members = observe_members(names, self._list_pods(cluster), wanted_hash, views)
        status = build_cluster_status(cluster, summarise(views), members, outcome, now=services.clock.now())
        if await services.kube.patch_status(*key, status.wire(), uid=cluster.metadata.uid):
            rolled = derive_rollout_event(cluster.status, status)
            for event in [*derive_membership_events(cluster.status, status), *([rolled] if rolled else [])]:
                await services.post_event(key, event, uid=cluster.metadata.uid)
        if not has_condition(status.conditions, SETTLED) and status.leader is not None:
            return CHANGE_POLL_S
        settled = services.members.is_settled(key) and is_rolled_out(status)
        return REAPPLY_S if settled and all(member.ready for member in members) else NOT_READY_REQUEUE_S

    async def _record_initial_size(self, key: Key, cluster: RaftCluster) -> None:
        """Records the initial size before any member can start, so that an early change of the spec cannot
        make them bootstrap different clusters."""
        if cluster.status.initial_replicas is not None:
            return
        existing_replicas = self._get_stateful_set_replicas(cluster)
        cluster.status.initial_replicas = (
            cluster.spec.replicas if existing_replicas is None else existing_replicas
        )
        await self._services.kube.patch_status(*key, cluster.status.wire(), uid=cluster.metadata.uid)

    def _follow(self, key: Key, cluster: RaftCluster, outcome: MembershipResult) -> None:
        names = list_member_names(key.name, outcome.membership.pods)
        follow_pods(self._services, key, names, self._list_pods(cluster), RaftStatus)
        self._election_events.watch(key)

    def _list_pods(self, cluster: RaftCluster) -> list[Mapping[str, Any]]:
        """Returns the pods of this cluster's own StatefulSet, including terminating ones."""
        metadata = cluster.metadata
        stateful_set = self._services.cache.get("StatefulSet", metadata.namespace, metadata.name)
        if stateful_set is None:
            return []
        uid = stateful_set["metadata"].get("uid")
        selected = self._services.cache.list("Pod", metadata.namespace, build_raft_selector(cluster))
        return [pod for pod in selected if get_controller_uid(pod) == uid]

    def _get_stateful_set_replicas(self, cluster: RaftCluster) -> int | None:
        """Returns the number of replicas in the StatefulSet's spec; None if it does not exist yet."""
        metadata = cluster.metadata
        stateful_set = self._services.cache.get("StatefulSet", metadata.namespace, metadata.name)
        return None if stateful_set is None else int(stateful_set["spec"].get("replicas", 1))

    async def _wait_for_predecessor(self, cluster: RaftCluster, stateful_set: Mapping[str, Any]) -> None:
        name = stateful_set["metadata"]["name"]
        if get_controller_uid(stateful_set) is None:
            await self._report_not_ready(
                cluster,
                "NameTaken",
                f"there is a StatefulSet {name} that is not the lab's: delete it, or give this RaftCluster "
                "another name",
            )
        else:
            await self._report_not_ready(
                cluster, "WaitingForPredecessor", f"an earlier StatefulSet {name} is still being deleted"
            )

    async def _report_not_ready(self, cluster: RaftCluster, reason: str, message: str) -> None:
        status = cluster.status.model_copy(
            update={
                "observed_generation": cluster.metadata.generation,
                "conditions": _set_not_ready(
                    cluster.status.conditions,
                    reason,
                    message,
                    cluster.metadata.generation,
                    self._services,
                ),
            }
        )
        metadata = cluster.metadata
        await self._services.kube.patch_status(
            "RaftCluster", metadata.namespace, metadata.name, status.wire(), uid=metadata.uid
        )

    async def _report_invalid_spec(self, obj: Mapping[str, Any], message: str) -> None:
        """Reports an invalid spec without applying any of it."""
        metadata = obj["metadata"]
        old_conditions = [
            Condition.model_validate(condition)
            for condition in (obj.get("status") or {}).get("conditions", [])
        ]
        generation = metadata.get("generation")
        conditions = _set_not_ready(old_conditions, "InvalidSpec", message, generation, self._services)
        status = {
            **(obj.get("status") or {}),
            "observedGeneration": generation,
            "conditions": [condition.wire() for condition in conditions],
        }
        written = await self._services.kube.patch_status(
            "RaftCluster", metadata["namespace"], metadata["name"], status, uid=metadata["uid"]
        )
        if written:
            await self._services.kube.create_event(obj, "Warning", "InvalidSpec", message)


def _set_not_ready(
    conditions: list[Condition], reason: str, message: str, generation: int | None, services: Services
) -> list[Condition]:
    for kind in ("Ready", "Progressing"):
        conditions = set_condition(
            conditions, kind, False, reason, message, generation=generation, now=services.clock.now()
        )
    return conditions
