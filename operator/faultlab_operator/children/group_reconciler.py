"""Reconciles any system that a `Plan` describes."""

import asyncio
from collections.abc import Callable, Mapping
from typing import Any, Final

from pydantic import ValidationError

from faultlab.contract.group import GroupStatus as ReportedStatus
from faultlab.contract.run import MemberView, find_leader
from faultlab_operator.children.apply import REAPPLY_S, ChildrenKeeper, follow_pods
from faultlab_operator.children.group import (
    Plan,
    group_children,
    group_labels,
    group_selector,
    roles_by_member,
)
from faultlab_operator.children.ownership import (
    controller_uid,
    is_terminating,
    pod_is_ready,
    volumes_are_terminating,
)
from faultlab_operator.children.peer_key import PeerKeys
from faultlab_operator.children.status_types import ConditionValue
from faultlab_operator.children.validation_messages import model_problem
from faultlab_operator.core import Key
from faultlab_operator.errors import BadSpec, Refused, SecretUnusable
from faultlab_operator.kube.conditions import condition_is, set_condition
from faultlab_operator.resources.group import Group, GroupStatus, Member
from faultlab_operator.services import Services

UNSETTLED_S: Final = 1.0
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
        self._children = ChildrenKeeper(services)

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
            raise BadSpec(f"{key}: {model_problem(error)}") from error
        plan = self._plan(group)
        blocker = await self._converge(key, group, plan)
        roles = roles_by_member(key.name, plan.roles)
        if blocker is None:
            self._follow(key, group, plan, tuple(name for name in roles if plan.role(roles[name]).program))
        views = self._services.members.statuses(key)
        members = [self._member(key, plan, name, role, views.get(name)) for name, role in roles.items()]
        ready = blocker or self._readiness(members)
        status = _observed(group, members, views, ready, self._services.clock.now())
        if blocker is None:
            await self._act(key, group, views, status)
        await self._services.kube.patch_status(*key, status.wire(), uid=group.metadata.uid)
        return REAPPLY_S if condition_is(status.conditions, "Ready") else UNSETTLED_S

    async def _act(
        self, key: Key, group: Group, views: Mapping[str, MemberView], status: GroupStatus
    ) -> None:
        """Lets a subclass react to what the members report, before `status` replaces the group's."""

    def _forget(self, key: Key) -> None:
        self._children.forget(key)
        self._keys.forget(key)
        self._services.members.forget(key)

    async def _converge(self, key: Key, group: Group, plan: Plan) -> ConditionValue | None:
        """Applies the children if needed; returns the Ready condition if something blocks that."""
        services, uid = self._services, group.metadata.uid
        names = [f"{key.name}-{role}" for role in plan.roles]
        stateful_sets = {name: services.cache.get("StatefulSet", key.namespace, name) for name in names}
        for name, stateful_set in stateful_sets.items():
            if stateful_set is not None and controller_uid(stateful_set) != uid:
                return False, "WaitingForPredecessor", f"another StatefulSet {name} has to go first"
        children = group_children(group, plan, services.settings.image, services.settings.pulls)
        if self._children.are_applied(key, str(uid), children):
            return None
        selector = group_selector(group, plan)
        if not any(stateful_sets.values()) and await volumes_are_terminating(
            services.kube, key.namespace, selector
        ):
            return False, "WaitingForPredecessor", f"volumes of an earlier {key.name} have to go first"
        try:
            await self._keys.establish(key, group.metadata, group_labels(group, plan))
            await self._children.apply(key, str(uid), children)
        except SecretUnusable as error:
            return False, "KeyUnusable", str(error)
        except Refused as error:
            return False, "ChildRefused", f"the API server refused a child: {error}"
        return None

    def _follow(self, key: Key, group: Group, plan: Plan, names: tuple[str, ...]) -> None:
        pods = self._services.cache.list("Pod", key.namespace, group_selector(group, plan))
        follow_pods(self._services, key, names, pods, self.status_type)

    def _member(self, key: Key, plan: Plan, name: str, role: str, view: MemberView | None) -> Member:
        """Returns a member's entry in the status.

        A server has no admin port, so its pod's readiness counts.
        """
        pods, member = plan.role(role), _status(view, name)
        if pods.server is None:
            return member
        pod_ready = pod_is_ready(self._services.cache.get("Pod", key.namespace, name) or {})
        if pods.program is None:
            return Member(name=name, role=role, reachable=pod_ready, ready=pod_ready)
        return member.model_copy(update={"ready": member.ready and pod_ready})

    def _readiness(self, members: list[Member]) -> ConditionValue:
        not_ready = [member.name for member in members if not member.ready]
        if not_ready:
            return False, "MembersNotReady", f"not ready: {', '.join(not_ready)}"
        return True, "AllMembersReady", f"{len(members)} of {len(members)} members are ready"


def _observed(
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


def _status(view: MemberView | None, name: str) -> Member:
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
