"""Reconciles any system that a `Plan` describes."""

from collections.abc import Callable, Mapping
from typing import Any, Final

from faultlab.contract.group import GroupStatus as ReportedStatus
from faultlab.contract.run import MemberView, find_leader
from faultlab_operator.children.apply import REAPPLY_S, follow_pods
from faultlab_operator.children.availability import Needs, Quorum
from faultlab_operator.children.group import (
    Plan,
    build_group_children,
    build_group_labels,
    build_group_selector,
    group_members,
    map_members_to_roles,
)
from faultlab_operator.children.ownership import get_own_pod, list_own_pods
from faultlab_operator.children.reconciler import (
    BaseReconciler,
    Prerequisites,
    block_on_refusal,
)
from faultlab_operator.children.roller import roll_out
from faultlab_operator.children.status_types import ConditionValue
from faultlab_operator.common.readiness import describe_refused_config, find_data_loss_exit, is_pod_ready
from faultlab_operator.core import Key
from faultlab_operator.errors import Blocked
from faultlab_operator.kube.conditions import has_condition, set_condition
from faultlab_operator.resources.group import Group, GroupStatus, Member
from faultlab_operator.services import Services

NOT_READY_REQUEUE_S: Final = 1.0
"""The interval between passes while a group is not ready; changes trigger one sooner."""


class GroupReconciler(BaseReconciler[Group]):
    """Reconciles a system of one group: applies the objects of its `Plan`, follows its members, writes its
    status.
    """

    status_type: type[ReportedStatus] = ReportedStatus

    def __init__(self, services: Services, kind: type[Group], plan: Callable[[Any], Plan]) -> None:
        super().__init__(services, kind)
        self._plan = plan

    def _list_prerequisites(self, group: Group) -> Prerequisites:
        """Returns the StatefulSet name of each role, the volumes' selector and the key's labels."""
        plan = self._plan(group)
        return Prerequisites(
            stateful_sets=[f"{group.metadata.name}-{role}" for role in plan.roles],
            volume_selector=build_group_selector(group, plan),
            key_labels=build_group_labels(group, plan),
        )

    async def _converge(self, key: Key, group: Group) -> float:
        """Applies and rolls out the plan's objects, follows the members and writes the status.

        Returns the requeue delay.
        """
        plan = self._plan(group)
        settings = self._services.settings
        children = build_group_children(group, plan, settings.image, settings.pull_policies)
        with block_on_refusal():
            await self._children.apply(key, group.metadata.uid, children)
        self._follow(key, group, plan)
        views = self._services.members.get_views(key)
        status = self._build_status(key, group, views)
        await self._on_status(key, group, views, status)
        if self._can_restart_members(status.members):
            await roll_out(self._services, key, group.metadata.uid, children, status.leader)
        return await self._write_status(key, group, status)

    async def _report_blocked(self, key: Key, group: Group, blocked: Blocked) -> float:
        """Writes a status that says why the group is blocked, and returns the requeue delay."""
        status = self._build_status(key, group, self._services.members.get_views(key), blocked.condition)
        return await self._write_status(key, group, status)

    async def _on_status(
        self, key: Key, group: Group, views: Mapping[str, MemberView], status: GroupStatus
    ) -> None:
        """Lets a subclass react to what the members report, before `status` replaces the group's."""

    def _can_restart_members(self, _members: list[Member], /) -> bool:
        """Lets a subclass hold back a rollout while a restart would lose data."""
        return True

    def _follow(self, key: Key, group: Group, plan: Plan) -> None:
        """Makes the hub follow the members that run a program of the lab. A server has no admin port."""
        roles = map_members_to_roles(key.name, plan.roles)
        names = [name for name, role in roles.items() if plan.role(role).program]
        pods = list_own_pods(self._services.cache, key, group.metadata.uid)
        follow_pods(self._services, key, names, pods, self.status_type)

    async def _write_status(self, key: Key, group: Group, status: GroupStatus) -> float:
        """Writes the status, and returns the seconds until the next pass, which depend on whether it is
        Ready.
        """
        await self._store_status(key, group, status, self._describe_needs(group, status))
        return REAPPLY_S if has_condition(status.conditions, "Ready") else NOT_READY_REQUEUE_S

    def _describe_needs(self, group: Group, status: GroupStatus) -> Needs:
        """Returns the plan's quorum of each role, and the members that are ready."""
        plan = self._plan(group)
        quorums = [
            Quorum(
                f"{role} pods", group_members(group.metadata.name, {role: pods}), plan.quorums.get(role, 1)
            )
            for role, pods in plan.roles.items()
        ]
        return Needs(quorums, {member.name for member in status.members if member.ready})

    def _build_status(
        self, key: Key, group: Group, views: Mapping[str, MemberView], blocker: ConditionValue | None = None
    ) -> GroupStatus:
        """Returns a system's status: each member's state, how many are ready, the leader and its term.

        `blocker` replaces the computed Ready condition, if something blocks the system.
        """
        plan = self._plan(group)
        generation = group.metadata.generation
        members = [
            self._build_member_entry(group, plan, name, role, views.get(name))
            for name, role in map_members_to_roles(key.name, plan.roles).items()
        ]
        ready = (
            blocker or self._describe_refusal(group, plan, members) or self._compute_ready_condition(members)
        )
        leader = find_leader(views)
        return GroupStatus(
            observed_generation=generation,
            conditions=set_condition(
                group.status.conditions,
                "Ready",
                *ready,
                generation=generation,
                now=self._services.clock.now(),
            ),
            ready_members=f"{sum(member.ready for member in members)}/{len(members)}",
            leader=leader,
            term=next((member.term for member in members if member.name == leader), None),
            members=members,
        )

    def _build_member_entry(
        self, group: Group, plan: Plan, name: str, role: str, view: MemberView | None
    ) -> Member:
        """Returns a member's entry in the status.

        A server has no admin port, so its pod's readiness counts.
        """
        pods = plan.role(role)
        member = _convert_view_to_member(view, name)
        if pods.server is None:
            return member
        pod = get_own_pod(self._services.cache, group.metadata.namespace, name, group.metadata.uid)
        pod_ready = is_pod_ready(pod)
        if pods.program is None:
            return Member(name=name, role=role, reachable=pod_ready, ready=pod_ready)
        return member.model_copy(update={"ready": member.ready and pod_ready})

    def _describe_refusal(self, group: Group, plan: Plan, members: list[Member]) -> ConditionValue | None:
        """Returns the Ready condition if a member refuses its configuration or lacks its data, or else None.

        A member beside a server can copy its data from the others.
        """
        metadata = group.metadata
        roles = map_members_to_roles(metadata.name, plan.roles)
        for member in members:
            pod = get_own_pod(self._services.cache, metadata.namespace, member.name, metadata.uid)
            if member.reachable or pod is None:
                continue
            if advice := describe_refused_config(pod):
                return False, "MembersNotReady", f"{member.name} is not ready: {advice}"
            if plan.role(roles[member.name]).server is None and find_data_loss_exit(pod) is not None:
                advice = f"restore its volume, or delete this {group.kind_name} and apply it again"
                return False, "DataLost", f"{member.name} has lost its data and cannot rejoin: {advice}"
        return None

    def _compute_ready_condition(self, members: list[Member]) -> ConditionValue:
        """Returns the Ready condition: true if all members are ready, or else naming those that are not."""
        not_ready = [member.name for member in members if not member.ready]
        if not_ready:
            return False, "MembersNotReady", f"not ready: {', '.join(not_ready)}"
        return True, "AllMembersReady", f"{len(members)} of {len(members)} members are ready"


def _convert_view_to_member(view: MemberView | None, name: str) -> Member:
    """Builds a member's entry in the group's status; only the name if it is unreachable or has no status."""
    status = None if view is None or not view.reachable else view.status
    if status is None:
        return Member(name=name, reachable=False)
    return Member(
        name=name,
        role=status.role,
        reachable=True,
        ready=status.ready,
        term=status.term,
        leader=status.leader,
        latest=status.latest[:1024] if isinstance(status, ReportedStatus) else "",
    )
