"""Reconciles a RaftCluster: applies its children, follows and rolls its members, and writes its status."""

import logging
from collections.abc import Callable, Mapping, Sequence
from typing import Any, Final

from faultlab.contract.member import RaftStatus
from faultlab.contract.run import MemberView
from faultlab_kube.objects import get_status
from faultlab_operator.children.apply import REAPPLY_S, follow_pods, get_replicas
from faultlab_operator.children.opt_in import read_opted_in
from faultlab_operator.children.ownership import list_own_pods
from faultlab_operator.children.peer_key import PeerKeys
from faultlab_operator.children.reconciler import (
    CHILD_REFUSED,
    BaseReconciler,
    Prerequisites,
    block_on_refusal,
)
from faultlab_operator.children.roller import restart_member
from faultlab_operator.children.rollout import get_update_revision, pick_next_to_restart
from faultlab_operator.core import Key
from faultlab_operator.core.cache import Object
from faultlab_operator.errors import BadSpec, Blocked, MemberRefused, MemberUnreachable
from faultlab_operator.kube.conditions import has_condition, set_condition
from faultlab_operator.resources.base import Condition
from faultlab_operator.resources.system import AVAILABLE, SURVIVES_NODE_LOSS
from faultlab_operator.services import Services
from faultlab_operator.systems.raft.admin_commands import compute_command_timeout_s, transfer_leadership
from faultlab_operator.systems.raft.children import (
    USERS_KEY,
    build_raft_children,
    build_raft_labels,
    build_raft_selector,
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
from faultlab_operator.systems.raft.rollout import RolloutMember, observe_members, pick_successor
from faultlab_operator.systems.raft.status import build_cluster_status, derive_rollout_event, is_rolled_out
from faultlab_operator.systems.raft.summary import ClusterSummary, summarize
from faultlab_operator.systems.raft.validation import find_spec_problem

NOT_READY_REQUEUE_S: Final = 1.0
"""The requeue delay while waiting; changes trigger a reconcile sooner."""
CHANGE_POLL_S: Final = 0.5
"""The poll interval during a membership change, whose steps wait for each other."""
log = logging.getLogger(__name__)

Pods = Callable[[], Sequence[Mapping[str, Any]]]


class RolloutController:
    """Restarts the members that run an outdated template, one at a time and the leader last."""

    def __init__(self, services: Services, keys: PeerKeys) -> None:
        self._services = services
        self._keys = keys
        self._restarted: dict[Key, str] = {}
        """The uid of the pod that was deleted last, which the cache may briefly still show unchanged."""

    def forget(self, key: Key) -> None:
        """Drops the record of which of the cluster's pods was restarted last."""
        self._restarted.pop(key, None)

    async def restart_next(
        self, key: Key, cluster: RaftCluster, names: Sequence[str], revision: str, pods: Pods
    ) -> None:
        """Deletes the pod of one outdated member, if a fresh poll shows that this is safe, and posts an
        Event. A leader is first asked to hand over. Raises KubeError.
        """
        now = self._services.clock.now()

        def observe(views: Mapping[str, MemberView]) -> tuple[ClusterSummary, tuple[RolloutMember, ...]]:
            return summarize(views), observe_members(names, pods(), revision, views)

        summary, members = observe(self._services.members.get_views(key))
        if pick_next_to_restart(members, summary.leader, now) is None:
            return
        # Polled statuses may be seconds old, and this decision needs current ones.
        summary, members = observe(await self._services.members.refresh(key))
        member = pick_next_to_restart(members, summary.leader, now)
        if member is None or self._restarted.get(key) == member.uid:
            return
        handed_over = ""
        if member.name == summary.leader:
            handed_over = await self._transfer_leadership(key, cluster, member, members)
        # Delete it at once: a member of higher priority would soon get the leadership back.
        await restart_member(self._services, key, cluster.metadata.uid, member, handed_over)
        self._restarted[key] = member.uid

    async def _transfer_leadership(
        self, key: Key, cluster: RaftCluster, leader: RolloutMember, members: Sequence[RolloutMember]
    ) -> str:
        """Transfers leadership to a member that needs no restart, and describes the result.

        If the transfer fails, the leader is restarted anyway, which costs an election.
        """
        to = pick_successor(members, leader, cluster.spec.leader_priority)
        admin_url = self._services.members.get_admin_url(key, leader.name)
        if to is None or admin_url is None:
            return ""
        timeout_s = compute_command_timeout_s(cluster.spec.election_timeout.ms / 1000)
        try:
            token = self._keys.compute_admin_token(key)
            new_leader = await transfer_leadership(self._services.http, admin_url, token, to.name, timeout_s)
        except (MemberRefused, MemberUnreachable) as error:
            log.info("%s: %s did not hand over: %s", key, leader.name, error)
            return f", though it did not hand over: {error}"
        return f", after {new_leader or to.name} has taken over"


class RaftClusterReconciler(BaseReconciler[RaftCluster]):
    """Creates each RaftCluster's objects, changes its membership, rolls out updates, and reports on it."""

    def __init__(self, services: Services) -> None:
        super().__init__(services, RaftCluster)
        self._election_events = ElectionEventPublisher(
            services.kube, services.cache, services.members, services.clock
        )
        self._membership = MembershipReconciler(services, self._keys)
        self._roller = RolloutController(services, self._keys)

    async def run(self) -> None:
        """Posts the results of the members' elections in the background."""
        await self._election_events.run()

    def _parse(self, obj: Object) -> RaftCluster:
        """Parses the RaftCluster, and raises BadSpec also for problems that its CRD cannot detect."""
        cluster = super()._parse(obj)
        problem = find_spec_problem(cluster)
        if problem is not None:
            raise BadSpec(problem)
        return cluster

    def _list_prerequisites(self, cluster: RaftCluster) -> Prerequisites:
        """Returns the StatefulSet's name, the volumes' selector and the key's labels."""
        return Prerequisites(
            stateful_sets=[cluster.metadata.name],
            volume_selector=build_raft_selector(cluster),
            key_labels=build_raft_labels(cluster),
        )

    def _forget(self, key: Key) -> None:
        """Drops all that is kept for a cluster, including its membership, rollout and election state."""
        self._membership.forget(key)
        self._roller.forget(key)
        self._election_events.forget(key)
        super()._forget(key)

    async def _converge(self, key: Key, cluster: RaftCluster) -> float:
        """Changes the membership, applies the children, rolls the members and writes the status.

        Also cleans up after removed members and follows the current ones. Returns the seconds until the next
        pass.
        """
        if (auth := cluster.spec.client_auth) is not None:
            await read_opted_in(self._services.kube, key.namespace, auth.secret_name, [USERS_KEY])
        await self._record_initial_size(key, cluster)
        pods = self._list_pods(cluster)
        pods_now = get_replicas(self._services, key)
        if pods_now and not self._services.members.get_views(key):
            # Otherwise an operator that has just started would take all members for lost.
            self._follow(key, cluster, pods_now)
        # The membership comes first: it decides how many pods there are, which may differ from the spec until
        # a change is complete.
        outcome = await self._membership.reconcile(key, cluster, pods, pods_now)
        image = cluster.spec.image or self._services.settings.image
        children = build_raft_children(
            cluster, image, outcome.membership, self._services.settings.pull_policies
        )
        with block_on_refusal():
            await self._children.apply(key, cluster.metadata.uid, children)
        await self._membership.clean_up(key, cluster, pods, outcome)
        self._follow(key, cluster, outcome.membership.pods)
        stateful_set = self._services.cache.get("StatefulSet", key.namespace, key.name)
        if stateful_set is None:  # It was deleted during this pass.
            return NOT_READY_REQUEUE_S
        revision = get_update_revision(stateful_set) or ""
        if not revision and self._list_pods(cluster):  # It is not known yet which of them are outdated.
            return NOT_READY_REQUEUE_S
        names = list_member_names(key.name, outcome.membership.pods)
        # The roller polls the members before it deletes a pod, and must then see the current pods.
        await self._roller.restart_next(key, cluster, names, revision, lambda: self._list_pods(cluster))
        return await self._write_status(key, cluster, outcome, revision)

    async def _write_status(
        self, key: Key, cluster: RaftCluster, outcome: MembershipResult, revision: str
    ) -> float:
        """Writes the status, posts Events for changes, and returns the requeue delay."""
        services = self._services
        views = services.members.get_views(key)
        names = list_member_names(key.name, outcome.membership.pods)
        members = observe_members(names, self._list_pods(cluster), revision, views)
        summary = summarize(views)
        status = build_cluster_status(cluster, summary, members, outcome, now=services.clock.now())
        # Events follow from the difference between two statuses, so they are posted only once the new status
        # is stored. Otherwise the next pass would post them again.
        if await self._store_status(key, cluster, status, summary.describe_needs(outcome.configuration)):
            rolled = derive_rollout_event(cluster.status, status)
            events = derive_membership_events(cluster.status, status, outcome.refusal)
            for event in filter(None, [*events, rolled]):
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
        # If a StatefulSet exists already, its members may have bootstrapped with its size.
        existing_replicas = get_replicas(self._services, key)
        cluster.status.initial_replicas = (
            cluster.spec.replicas if existing_replicas is None else existing_replicas
        )
        await self._services.kube.patch_status(*key, cluster.status.wire(), uid=cluster.metadata.uid)

    def _follow(self, key: Key, cluster: RaftCluster, count: int) -> None:
        """Follows the first `count` members, and posts their elections as Events."""
        names = list_member_names(key.name, count)
        follow_pods(self._services, key, names, self._list_pods(cluster), RaftStatus)
        self._election_events.watch(key)

    def _list_pods(self, cluster: RaftCluster) -> list[Mapping[str, Any]]:
        """Returns the pods of this cluster's own StatefulSet, including terminating ones."""
        metadata = cluster.metadata
        key = Key(cluster.kind_name, metadata.namespace, metadata.name)
        return list_own_pods(self._services.cache, key, metadata.uid)

    async def _report_blocked(self, key: Key, cluster: RaftCluster, blocked: Blocked) -> float:
        """Sets Ready and Progressing to false with the blocking reason, and returns the requeue delay."""
        generation = cluster.metadata.generation
        conditions = self._set_not_ready(cluster.status.conditions, blocked.reason, str(blocked), generation)
        status = cluster.status.model_copy(
            update={"observed_generation": generation, "conditions": conditions}
        )
        await self._services.kube.patch_status(*key, status.wire(), uid=cluster.metadata.uid)
        return REAPPLY_S if blocked.reason == CHILD_REFUSED else NOT_READY_REQUEUE_S

    async def _reject_spec(self, key: Key, obj: Object, problem: str) -> None:
        """Reports an invalid spec in the status and as an Event, without applying any of it."""
        # The object may not parse as a RaftCluster, so its status is edited as plain data.
        metadata = obj["metadata"]
        old_conditions = [
            Condition.model_validate(condition) for condition in get_status(obj).get("conditions", [])
        ]
        generation = metadata.get("generation")
        conditions = self._set_not_ready(old_conditions, "InvalidSpec", problem, generation)
        status = {
            **get_status(obj),
            "observedGeneration": generation,
            "conditions": [condition.wire() for condition in conditions],
        }
        if await self._services.kube.patch_status(*key, status, uid=metadata["uid"]):
            await self._services.kube.create_event(obj, "Warning", "InvalidSpec", problem)

    def _set_not_ready(
        self, conditions: list[Condition], reason: str, message: str, generation: int | None
    ) -> list[Condition]:
        """Returns the conditions with Ready and Progressing set to false for this reason.

        Those that follow from the members' answers become unknown, because they are no longer updated.
        """
        now = self._services.clock.now()
        statuses = {"Ready": False, "Progressing": False, AVAILABLE: None, SURVIVES_NODE_LOSS: None}
        for kind, status in statuses.items():
            conditions = set_condition(
                conditions, kind, status, reason, message, generation=generation, now=now
            )
        return conditions
