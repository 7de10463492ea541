"""Reconciles a cluster's membership, pods and volumes with its spec."""

import logging
from collections.abc import Mapping, Sequence
from typing import Any

from faultlab.contract.member import MembershipReply, MembershipRequest, RaftStatus
from faultlab.contract.run import MemberView
from faultlab_operator.children.peer_key import PeerKeys
from faultlab_operator.core import Key
from faultlab_operator.errors import MemberRefused, MemberUnreachable
from faultlab_operator.services import Services
from faultlab_operator.systems.raft.admin_commands import change_membership, compute_command_timeout_s
from faultlab_operator.systems.raft.children import build_raft_selector
from faultlab_operator.systems.raft.membership.conditions import MembershipResult
from faultlab_operator.systems.raft.membership.configuration import (
    choose_configuration,
    find_current_leader,
    is_confirmed,
)
from faultlab_operator.systems.raft.membership.plan import (
    get_ordinal,
    list_desired_members,
    plan_membership,
    plan_request,
)
from faultlab_operator.systems.raft.membership.refusals import (
    REFUSED_AS,
    RefusingMember,
    find_replaced_pods,
    pick_member_to_replace,
)
from faultlab_operator.systems.raft.resource import RaftCluster

log = logging.getLogger(__name__)

Pods = Sequence[Mapping[str, Any]]
Views = Mapping[str, MemberView]

_FORBIDDEN = 403
"""The HTTP status for a request that was authenticated with the wrong key."""


class MembershipReconciler:
    """Changes a Raft cluster's membership to match its spec, and removes the pods and volumes left over."""

    def __init__(self, services: Services, keys: PeerKeys) -> None:
        self._services = services
        self._keys = keys
        self._cleared: dict[Key, tuple[str, int]] = {}
        """The cluster's uid, and the number of pods beyond which there are no volumes."""

    def forget(self, key: Key) -> None:
        """Drops the record that the cluster's leftover volumes have been removed."""
        self._cleared.pop(key, None)

    async def reconcile(
        self, key: Key, cluster: RaftCluster, pods: Pods, pods_now: int | None
    ) -> MembershipResult:
        """Sends the leader any desired change, and returns the membership to render into the children.

        Call it before the children are applied: pods that join find their ids in the ConfigMap, and pods are
        removed only once their members have left the configuration. `pods_now` is the StatefulSet's number of
        replicas, or None if it does not exist yet. Raises KubeError.
        """
        views = self._services.members.get_views(key)
        if self._is_up_to_date(cluster, views, pods, pods_now):
            leader = find_current_leader(views)
            configuration = choose_configuration(cluster, leader)
            return MembershipResult(
                configuration, leader, plan_membership(cluster, configuration, pods_now, shrink=False)
            )
        # Polled statuses may be seconds old, and this decision needs current ones.
        views = await self._services.members.refresh(key)
        leader = find_current_leader(views)
        configuration = choose_configuration(cluster, leader)
        refusal = pick_member_to_replace(configuration, pods, views)
        if leader is not None and refusal is not None and not (refusal.blocked or refusal.recorded):
            await self._record_refused_id(key, refusal)
        waiting_for = ""
        change = plan_request(cluster, configuration, refusal)
        if leader is not None and change is not None:
            reply, waiting_for = await self._send(key, cluster, leader, change)
            if reply is not None and reply.committed:
                configuration = reply.configuration
        shrink = is_confirmed(views, list_desired_members(cluster))
        membership = plan_membership(cluster, configuration, pods_now, shrink=shrink)
        return MembershipResult(configuration, leader, membership, refusal, waiting_for)

    async def clean_up(self, key: Key, cluster: RaftCluster, pods: Pods, outcome: MembershipResult) -> None:
        """Deletes the pods of replaced members, and the volumes of removed members.

        Call it after the children were applied. Raises KubeError.
        """
        for pod in find_replaced_pods(outcome.configuration, pods):
            name = pod["metadata"]["name"]
            if await self._services.kube.delete("Pod", key.namespace, name, uid=pod["metadata"]["uid"]):
                log.info("%s: %s restarts under its new id", key, name)
        await self._clear_volumes(key, cluster, pods, outcome)

    def _is_up_to_date(self, cluster: RaftCluster, views: Views, pods: Pods, pods_now: int | None) -> bool:
        """Returns whether, as last polled, there is nothing to send the leader and no pod to remove."""
        configuration = choose_configuration(cluster, find_current_leader(views))
        refusal = pick_member_to_replace(configuration, pods, views)
        if refusal is not None or plan_request(cluster, configuration, None) is not None:
            return False
        membership = plan_membership(cluster, configuration, pods_now, shrink=True)
        return pods_now is None or membership.pods >= pods_now

    async def _record_refused_id(self, key: Key, refusal: RefusingMember) -> None:
        """Records the refused id on the pod before the leader is contacted, so that a restarted operator
        knows it.
        """
        patch = {"metadata": {"uid": refusal.pod_uid, "annotations": {REFUSED_AS: refusal.id}}}
        await self._services.kube.patch("Pod", key.namespace, refusal.name, patch)
        log.info("%s: %s can no longer run as %s and is replaced", key, refusal.name, refusal.id)

    async def _send(
        self, key: Key, cluster: RaftCluster, leader: RaftStatus, change: MembershipRequest
    ) -> tuple[MembershipReply | None, str]:
        """Sends the request to the leader; returns (its reply, what is still awaited).

        After a failure the reply is None, and the text gives the error, if any. A 403 expires the cached key.
        """
        admin_url = self._services.members.get_admin_url(key, leader.member)
        if admin_url is None:
            return None, ""
        try:
            timeout_s = compute_command_timeout_s(cluster.spec.election_timeout.ms / 1000)
            reply = await change_membership(
                self._services.http, admin_url, self._keys.compute_admin_token(key), change, timeout_s
            )
        except MemberRefused as error:
            if error.status == _FORBIDDEN:
                self._keys.expire(key)
            return None, _describe_refusal(leader.member, error)
        except MemberUnreachable as error:
            return None, str(error)
        waiting_for = (
            "" if reply.reached else f"{leader.member} waits for {reply.waiting_for or 'the others'}"
        )
        return reply, waiting_for

    async def _clear_volumes(
        self, key: Key, cluster: RaftCluster, pods: Pods, outcome: MembershipResult
    ) -> None:
        """Deletes the volumes of removed members, so that members added later start empty and no storage is
        wasted. Does nothing until their pods are gone, and a fresh poll confirms the desired members.
        """
        count = outcome.membership.pods
        marker = (cluster.metadata.uid, count)
        if any(get_ordinal(cluster, pod["metadata"]["name"]) >= count for pod in pods):
            self._cleared.pop(key, None)
            return
        if self._cleared.get(key) == marker or count != cluster.spec.replicas:
            return
        views = await self._services.members.refresh(key)
        if not is_confirmed(views, list_desired_members(cluster)):
            return
        for claim in await self._services.kube.list(
            "PersistentVolumeClaim", key.namespace, build_raft_selector(cluster)
        ):
            name = claim["metadata"]["name"]
            if get_ordinal(cluster, name.removeprefix("data-")) >= count:
                uid = claim["metadata"].get("uid")
                if await self._services.kube.delete("PersistentVolumeClaim", key.namespace, name, uid=uid):
                    log.info("%s: the volume %s of a removed member is deleted", key, name)
        self._cleared[key] = marker


def _describe_refusal(member: str, error: MemberRefused) -> str:
    """Returns why a member refused a command: it must hand over first, another leads, or the error's text."""
    if error.leader == member:
        return f"{member} must hand over first and has no successor yet"
    return f"{error.leader} has taken over from {member}" if error.leader else str(error)
