"""Reconciles a LockComparison: servers and guard first, then the clients, then the status."""

import asyncio
from typing import Final

from pydantic import ValidationError

from faultlab_operator.children.apply import REAPPLY_S, follow_pods
from faultlab_operator.children.ownership import get_controller_uid, is_terminating
from faultlab_operator.children.status_types import ConditionValue
from faultlab_operator.children.validation_messages import describe_validation_error
from faultlab_operator.common.readiness import is_pod_ready
from faultlab_operator.core import Key
from faultlab_operator.core.cache import Object
from faultlab_operator.errors import BadSpec, Refused
from faultlab_operator.kube.conditions import has_condition
from faultlab_operator.members.loads import make_hub_name
from faultlab_operator.services import Services
from faultlab_operator.systems.locks.children import build_client_children, build_server_children
from faultlab_operator.systems.locks.events import LockEventPublisher
from faultlab_operator.systems.locks.members import (
    GUARD,
    build_placements,
    get_dashboard_pod_name,
    get_guard_name,
    get_locker_names,
)
from faultlab_operator.systems.locks.resource import LockComparison
from faultlab_operator.systems.locks.status import LocksStatus, build_comparison_status

NOT_READY_REQUEUE_S: Final = 0.5
POLL_INTERVAL_S: Final = 2.0
"""The poll interval for the counts of a Ready comparison."""


class LockComparisonReconciler:
    """Creates a LockComparison's pods, follows its guard and clients, and reports their counts."""

    def __init__(self, services: Services) -> None:
        self._services = services
        self._next_apply_at: dict[tuple[str, str], float] = {}
        """When each stage (`servers` or `clients`) is due to be applied again, by the comparison's uid and
        stage.
        """
        self._events = LockEventPublisher(services)

    async def run(self) -> None:
        """Does nothing: this reconciler has no background work."""
        await asyncio.Event().wait()

    async def reconcile(self, key: Key) -> float | None:
        """Reconciles one resource; returns the seconds until the next pass, or None to wait for a change."""
        services = self._services
        obj = services.cache.get(*key)
        if obj is None or is_terminating(obj):
            services.members.forget(key)
            services.loads.forget(key.namespace, make_hub_name(get_dashboard_pod_name(key.name)))
            self._events.forget(key)
            return None
        try:
            comparison = LockComparison.parse(obj)
        except ValidationError as error:
            raise BadSpec(f"{key}: {describe_validation_error(error)}") from error
        names = tuple(build_placements(key.name, comparison.spec.backends))
        pods = {name: services.cache.get("Pod", key.namespace, name) for name in names}
        blocker = await self._apply_children(key, comparison, pods)
        self._follow(key, comparison, pods)
        self._follow_dashboard(key)
        ready = {name: is_pod_ready(pod) for name, pod in pods.items()}
        views = services.members.get_views(key)
        status = build_comparison_status(comparison, ready, views, blocker, services.clock.now())
        await services.kube.patch_status(*key, status.wire(), uid=comparison.metadata.uid)
        await self._events.post(key, str(comparison.metadata.uid))
        return POLL_INTERVAL_S if has_condition(status.conditions, "Ready") else NOT_READY_REQUEUE_S

    async def _apply_children(
        self, key: Key, comparison: LockComparison, pods: dict[str, Object | None]
    ) -> ConditionValue | None:
        """Applies the servers, and the clients once the servers are ready.

        Returns the Ready condition if something blocks that, and otherwise None.
        """
        uid, settings = comparison.metadata.uid, self._services.settings
        name = f"{key.name}-{GUARD}"
        guard_set = self._services.cache.get("StatefulSet", key.namespace, name)
        if guard_set is not None and get_controller_uid(guard_set) != uid:
            return False, "WaitingForPredecessor", f"another StatefulSet {name} has to go first"
        lockers: set[str] = set()
        for backend in comparison.spec.backends:
            lockers.update(get_locker_names(key.name, backend).values())
        servers = [pod for name, pod in pods.items() if name not in lockers]
        try:
            if self._is_due(uid, "servers"):
                for child in build_server_children(comparison, settings.image, settings.pull_policies):
                    await self._services.kube.apply(child)
                self._mark_applied(uid, "servers")
            if all(is_pod_ready(pod) for pod in servers) and self._is_due(uid, "clients"):
                for child in build_client_children(comparison, settings.image, settings.pull_policies):
                    # A pod that has ended is not created again, because it would begin another history.
                    if child["kind"] != "Pod" or pods[child["metadata"]["name"]] is None:
                        await self._services.kube.apply(child)
                self._mark_applied(uid, "clients", only_once=True)
        except Refused as error:
            return False, "ChildRefused", f"the API server refused a child: {error}"
        return None

    def _is_due(self, uid: str, stage: str) -> bool:
        return self._services.clock.monotonic() >= self._next_apply_at.get((uid, stage), 0.0)

    def _mark_applied(self, uid: str, stage: str, *, only_once: bool = False) -> None:
        now = self._services.clock.monotonic()
        self._next_apply_at[uid, stage] = now + (float("inf") if only_once else REAPPLY_S)

    def _follow(self, key: Key, comparison: LockComparison, pods: dict[str, Object | None]) -> None:
        """Makes the hub follow the guard and the client pods. Only their clients talk to the servers."""
        followed = [get_guard_name(key.name)]
        for backend in comparison.spec.backends:
            followed += get_locker_names(key.name, backend).values()
        existing_pods = [pod for name in followed if (pod := pods[name]) is not None]
        follow_pods(self._services, key, followed, existing_pods, LocksStatus)

    def _follow_dashboard(self, key: Key) -> None:
        """Makes the loads hub follow Locust's dashboard. Neither the clients nor Ready wait for it."""
        name, hub = get_dashboard_pod_name(key.name), self._services.loads
        pod = self._services.cache.get("Pod", key.namespace, name) or {}
        if address := (pod.get("status") or {}).get("podIP"):
            hub.follow(key.namespace, make_hub_name(name), address, notify=False)
        else:
            hub.forget(key.namespace, make_hub_name(name))
