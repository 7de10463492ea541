"""Reconciles a ReplicatedStore.

The failover agents decide who leads; the operator only ends pods for them.
"""

import logging
from collections.abc import Mapping
from typing import Final

import aiohttp
import msgspec

from faultlab.contract.member import KEY_HEADER
from faultlab.contract.postgres import FailoverAgentStatus, Fence
from faultlab.contract.run import MemberView
from faultlab.text import join_names
from faultlab_operator.children.availability import Needs, Quorum, require_majority
from faultlab_operator.children.group_reconciler import GroupReconciler
from faultlab_operator.children.status_types import ConditionValue
from faultlab_operator.common.formatting import format_term_suffix
from faultlab_operator.core import Key
from faultlab_operator.resources.group import Group, GroupStatus, Member
from faultlab_operator.services import Services
from faultlab_operator.systems.postgres.plan import build_plan
from faultlab_operator.systems.postgres.resource import ReplicatedStore

log = logging.getLogger(__name__)

_GRACE_S: Final = 1
"""A fenced pod's grace period. With 0 the pod would be deleted before the kubelet confirms that it ended."""
_CONFIRM_TIMEOUT_S: Final = 2.0


class ReplicatedStoreReconciler(GroupReconciler):
    """Adds fencing, Kubernetes Events and the detection of several leaders to a group's reconciler."""

    status_type = FailoverAgentStatus

    def __init__(self, services: Services) -> None:
        super().__init__(services, ReplicatedStore, lambda store: build_plan(store.spec, store.metadata.name))
        self._pods_to_fence: dict[Key, dict[Fence, dict[str, str]]] = {}
        """The uids of the pods to end, by store, fencing request and member.

        Their successors start as replicas.
        """

    def _forget(self, key: Key) -> None:
        """Drops all that is kept for a store, including the pods that remain to be fenced."""
        super()._forget(key)
        self._pods_to_fence.pop(key, None)

    def _compute_ready_condition(self, members: list[Member]) -> ConditionValue:
        """Returns the Ready condition, which is also false while several members consider themselves the
        leader.
        """
        leaders = _list_leaders(members)
        if len(leaders) > 1:
            advice = "delete the pod of the one whose writes are to be dropped"
            return False, "SeveralLeaders", f"{join_names(leaders)} each take writes; {advice}"
        return super()._compute_ready_condition(members)

    def _describe_needs(self, group: Group, status: GroupStatus) -> Needs:
        """Returns what a write needs: a leader, the replicas that it waits for, and any majority."""
        assert isinstance(group, ReplicatedStore)
        spec = group.spec
        names = [member.name for member in status.members]
        serving = {
            member.name for member in status.members if member.ready and member.leader == status.leader
        }
        if status.leader is None:
            return Needs((), serving, (False, "NoLeader", "no member leads"))
        quorums = [Quorum("servers for a commit", names, 1 + spec.acks)]
        if spec.failover.mode in ("quorum", "fenced"):
            quorums.append(require_majority("voters", names))
        # Fencing waits until the old leader's pod has ended, which a lost node never confirms.
        if spec.failover.mode in ("none", "fenced"):
            quorums.append(Quorum("leaders, which no replica would replace", [status.leader], 1))
        return Needs(quorums, serving)

    def _can_restart_members(self, members: list[Member]) -> bool:
        """Returns False while several members lead: the one that restarted would lose its writes."""
        return len(_list_leaders(members)) <= 1

    async def _on_status(
        self, key: Key, group: Group, views: Mapping[str, MemberView], status: GroupStatus
    ) -> None:
        """Posts an Event for a new leader, and carries out the fencing that an election's winner requests.

        Fencing happens only in the mode `fenced`. It deletes the requested pods once, and confirms to the
        winner when they are gone.
        """
        assert isinstance(group, ReplicatedStore)
        uid = str(group.metadata.uid)
        if status.leader and (status.leader, status.term) != (group.status.leader, group.status.term):
            event = "Normal", "LeaderElected", f"{status.leader} leads{format_term_suffix(status.term)}"
            await self._services.post_event(key, event, uid=uid)
        if group.spec.failover.mode != "fenced":
            return
        requests = {
            view.status.fence: name
            for name, view in views.items()
            if view.reachable and isinstance(view.status, FailoverAgentStatus) and view.status.fence
        }
        known = self._pods_to_fence.get(key, {})
        self._pods_to_fence[key] = to_fence = {fence: known[fence] for fence in requests if fence in known}
        for fence, winner in requests.items():
            if fence not in to_fence:
                members = [member for member in fence.members if member in views]
                to_fence[fence] = await self._end_pods(key, members)
                message = (
                    f"ending the pod of {join_names(members)}, "
                    f"as {winner} asks{format_term_suffix(fence.term)}"
                )
                await self._services.post_event(key, ("Warning", "Fencing", message), uid=uid)
            if all(self._get_pod_uid(key, member) != pod_uid for member, pod_uid in to_fence[fence].items()):
                await self._confirm_fencing(key, winner, fence)

    async def _end_pods(self, key: Key, members: list[str]) -> dict[str, str]:
        """Deletes the members' pods, and returns their uids by member."""
        pods = {member: uid for member in members if (uid := self._get_pod_uid(key, member))}
        for member, uid in pods.items():
            await self._services.kube.delete("Pod", key.namespace, member, uid=uid, grace_seconds=_GRACE_S)
        return pods

    def _get_pod_uid(self, key: Key, member: str) -> str | None:
        """Returns the uid of the member's pod in the cache, or None if it has no pod."""
        pod = self._services.cache.get("Pod", key.namespace, member)
        return None if pod is None else str(pod["metadata"]["uid"])

    async def _confirm_fencing(self, key: Key, winner: str, fence: Fence) -> None:
        """Tells the winner that the fenced pods have ended.

        A lost confirmation is repeated at the next pass.
        """
        try:
            async with self._services.http.post(
                f"{self._services.members.get_admin_url(key, winner)}/fenced",
                data=msgspec.json.encode(fence),
                headers={KEY_HEADER: self._keys.compute_admin_token(key)},
                timeout=aiohttp.ClientTimeout(total=_CONFIRM_TIMEOUT_S),
            ) as response:
                response.raise_for_status()
        except (aiohttp.ClientError, OSError, TimeoutError) as error:
            log.warning("%s: cannot confirm the fencing to %s: %s", key, winner, error)


def _list_leaders(members: list[Member]) -> list[str]:
    """Returns the names of the members that consider themselves the leader."""
    return [member.name for member in members if member.leader == member.name]
