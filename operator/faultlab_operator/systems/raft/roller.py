"""Restarts members for a new template, one at a time, and has a leader hand over first."""

import logging
from collections.abc import Callable, Mapping, Sequence
from typing import Any

from faultlab.contract.run import MemberView
from faultlab_operator.children.peer_key import PeerKeys
from faultlab_operator.children.roller import restart_member
from faultlab_operator.children.rollout import pick_next_to_restart
from faultlab_operator.core import Key
from faultlab_operator.errors import MemberRefused, MemberUnreachable
from faultlab_operator.services import Services
from faultlab_operator.systems.raft.admin_commands import compute_command_timeout_s, transfer_leadership
from faultlab_operator.systems.raft.resource import RaftCluster
from faultlab_operator.systems.raft.rollout import RolloutMember, observe_members, pick_successor
from faultlab_operator.systems.raft.summary import ClusterSummary, summarize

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
