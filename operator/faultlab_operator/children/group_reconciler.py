"""The reconciler of every small system whose members are alike but for their role: it asks for a `Plan`."""

import asyncio
from collections.abc import Callable, Mapping
from typing import Any, Final

from pydantic import ValidationError

from faultlab.contract.group import GroupStatus as SaidStatus
from faultlab.contract.run import MemberView, who_leads
from faultlab_operator.children.apply import REAPPLY_S, ChildrenKeeper, follow_pods
from faultlab_operator.children.group import (
    Plan,
    group_children,
    group_labels,
    group_members,
    group_selector,
)
from faultlab_operator.children.ownership import controller_uid, is_terminating, volumes_are_terminating
from faultlab_operator.children.peer_key import PeerKeys
from faultlab_operator.children.status_types import ConditionValue
from faultlab_operator.children.validation_messages import model_problem
from faultlab_operator.core import Key
from faultlab_operator.errors import BadSpec, Refused, SecretUnusable
from faultlab_operator.kube.conditions import condition_is, set_condition
from faultlab_operator.resources.group import Group, GroupStatus, Member
from faultlab_operator.services import Services

UNSETTLED_S: Final = 1.0
"""Until the next look while something is to be awaited; changes wake sooner."""


class GroupReconciler:
    """Level-triggered; keeps nothing but when it last applied what."""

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
            self._children.forget(key)
            self._keys.forget(key)
            self._services.members.forget(key)
            return None
        try:
            group = self._kind.parse(obj)
        except ValidationError as error:
            raise BadSpec(f"{key}: {model_problem(error)}") from error
        plan = self._plan(group)
        waiting = await self._converge(key, group, plan)
        names = group_members(key.name, plan.roles)
        if waiting is None:
            self._follow(key, group, plan, names)
        views = self._services.members.statuses(key)
        status = _observed(group, names, views, waiting or _serve(names, views), self._services.clock.now())
        await self._services.kube.patch_status(*key, status.wire(), uid=group.metadata.uid)
        return REAPPLY_S if condition_is(status.conditions, "Ready") else UNSETTLED_S

    async def _converge(self, key: Key, group: Group, plan: Plan) -> ConditionValue | None:
        """Applies the children where that was not done lately; says what has to be awaited first."""
        services, uid = self._services, group.metadata.uid
        names = [f"{key.name}-{role}" for role in plan.roles]
        sets = {name: services.cache.get("StatefulSet", key.namespace, name) for name in names}
        for name, there in sets.items():
            if there is not None and controller_uid(there) != uid:
                return False, "WaitingForPredecessor", f"another StatefulSet {name} has to go first"
        children = group_children(group, plan, services.settings.image)
        if self._children.are_applied(key, str(uid), children):
            return None
        selector = group_selector(group, plan)
        if not any(sets.values()) and await volumes_are_terminating(services.kube, key.namespace, selector):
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
        follow_pods(self._services, key, names, pods, SaidStatus)


def _serve(names: tuple[str, ...], views: Mapping[str, MemberView]) -> ConditionValue:
    waiting = [name for name in names if not _status(views.get(name)).ready]
    if waiting:
        return False, "MembersNotReady", f"not ready: {', '.join(waiting)}"
    return True, "AllMembersReady", f"{len(names)} of {len(names)} members are ready"


def _observed(
    group: Group, names: tuple[str, ...], views: Mapping[str, MemberView], ready: ConditionValue, now: Any
) -> GroupStatus:
    members = [_status(views.get(name), name) for name in names]
    leader = who_leads(views)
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


def _status(view: MemberView | None, name: str = "") -> Member:
    """One that is not reachable is not believed."""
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
        latest=status.latest[:1024] if isinstance(status, SaidStatus) else "",
    )
