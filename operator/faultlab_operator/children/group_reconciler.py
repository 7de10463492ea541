"""Reconciles any system that a `Plan` describes."""

import asyncio
from collections.abc import Callable, Mapping
from typing import Any, Final

from pydantic import ValidationError

from faultlab.contract.group import GroupStatus as ReportedStatus
from faultlab.contract.run import MemberView, find_leader
from faultlab_operator.children.apply import REAPPLY_S, ChildrenApplier, follow_pods
from faultlab_operator.children.group import (
    Plan,
    build_group_children,
    build_group_labels,
    build_group_selector,
    map_members_to_roles,
)
from faultlab_operator.children.ownership import (
    get_controller_uid,
    has_leftover_volumes,
    is_terminating,
)
from faultlab_operator.children.peer_key import PeerKeys
from faultlab_operator.children.status_types import ConditionValue
from faultlab_operator.children.validation_messages import describe_validation_error
from faultlab_operator.common.readiness import is_pod_ready
from faultlab_operator.core import Key
from faultlab_operator.errors import BadSpec, Refused, SecretUnusable
from faultlab_operator.kube.conditions import has_condition, set_condition
from faultlab_operator.resources.group import Group, GroupStatus, Member
from faultlab_operator.services import Services

NOT_READY_REQUEUE_S: Final = 1.0
"""The interval between passes while a group is not ready; changes trigger one sooner."""


class GroupReconciler:
    """Reconciles a system of one group: applies the objects of its `Plan`, follows its members, writes its
    status.
    """

    status_type: type[ReportedStatus] = ReportedStatus

    def __init__(self, services: Services, kind: type[Group], plan: Callable[[Any], Plan]) -> None:
        self._services = services
        self._kind = kind
        self._plan = plan
        self._keys = PeerKeys(services.kube, services.clock)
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
            group = self._kind.parse(obj)
        except ValidationError as error:
            raise BadSpec(f"{key}: {describe_validation_error(error)}") from error
        plan = self._plan(group)
        blocker = await self._apply_children(key, group, plan)
        roles = map_members_to_roles(key.name, plan.roles)
        if blocker is None:
            self._follow(key, group, plan, tuple(name for name in roles if plan.role(roles[name]).program))
        views = self._services.members.get_views(key)
        members = [
            self._build_member_entry(key, plan, name, role, views.get(name)) for name, role in roles.items()
        ]
        ready = blocker or self._compute_ready_condition(members)
        status = _build_group_status(group, members, views, ready, self._services.clock.now())
        if blocker is None:
            await self._on_status(key, group, views, status)
        await self._services.kube.patch_status(*key, status.wire(), uid=group.metadata.uid)
        return REAPPLY_S if has_condition(status.conditions, "Ready") else NOT_READY_REQUEUE_S

    async def _on_status(
        self, key: Key, group: Group, views: Mapping[str, MemberView], status: GroupStatus
    ) -> None:
        """Lets a subclass react to what the members report, before `status` replaces the group's."""

    def _forget(self, key: Key) -> None:
        self._children.forget(key)
        self._keys.forget(key)
        self._services.members.forget(key)

    async def _apply_children(self, key: Key, group: Group, plan: Plan) -> ConditionValue | None:
        """Applies the children if needed; returns the Ready condition if something blocks that."""
        services, uid = self._services, group.metadata.uid
        names = [f"{key.name}-{role}" for role in plan.roles]
        stateful_sets = {name: services.cache.get("StatefulSet", key.namespace, name) for name in names}
        for name, stateful_set in stateful_sets.items():
            if stateful_set is not None and get_controller_uid(stateful_set) != uid:
                return False, "WaitingForPredecessor", f"another StatefulSet {name} has to go first"
        children = build_group_children(group, plan, services.settings.image, services.settings.pull_policies)
        if self._children.are_applied(key, str(uid), children):
            return None
        selector = build_group_selector(group, plan)
        if not any(stateful_sets.values()) and await has_leftover_volumes(
            services.kube, key.namespace, selector
        ):
            return False, "WaitingForPredecessor", f"volumes of an earlier {key.name} have to go first"
        try:
            await self._keys.establish(key, group.metadata, build_group_labels(group, plan))
            await self._children.apply(key, str(uid), children)
        except SecretUnusable as error:
            return False, "KeyUnusable", str(error)
        except Refused as error:
            return False, "ChildRefused", f"the API server refused a child: {error}"
        return None

    def _follow(self, key: Key, group: Group, plan: Plan, names: tuple[str, ...]) -> None:
        pods = self._services.cache.list("Pod", key.namespace, build_group_selector(group, plan))
        follow_pods(self._services, key, names, pods, self.status_type)

    def _build_member_entry(
        self, key: Key, plan: Plan, name: str, role: str, view: MemberView | None
    ) -> Member:
        """Returns a member's entry in the status.

        A server has no admin port, so its pod's readiness counts.
        """
        pods, member = plan.role(role), _member_from_view(view, name)
        if pods.server is None:
            return member
        pod_ready = is_pod_ready(self._services.cache.get("Pod", key.namespace, name))
        if pods.program is None:
            return Member(name=name, role=role, reachable=pod_ready, ready=pod_ready)
        return member.model_copy(update={"ready": member.ready and pod_ready})

    def _compute_ready_condition(self, members: list[Member]) -> ConditionValue:
        not_ready = [member.name for member in members if not member.ready]
        if not_ready:
            return False, "MembersNotReady", f"not ready: {', '.join(not_ready)}"
        return True, "AllMembersReady", f"{len(members)} of {len(members)} members are ready"


def _build_group_status(
    group: Group, members: list[Member], views: Mapping[str, MemberView], ready: ConditionValue, now: Any
) -> GroupStatus:
    leader = find_leader(views)
    return GroupStatus(
        observed_generation=group.metadata.generation,
        conditions=set_condition(
            group.status.conditions, "Ready", *ready, generation=group.metadata.generation, now=now
        ),
        ready_members=f"{sum(member.ready for member in members)}/{len(members)}",
        leader=leader,
        term=next((member.term for member in members if member.name == leader), None),
        members=members,
    )


def _member_from_view(view: MemberView | None, name: str) -> Member:
    """Builds a member's entry. The last status of an unreachable member is ignored."""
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
