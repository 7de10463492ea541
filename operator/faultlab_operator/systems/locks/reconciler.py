"""Reconciles a LockComparison: servers and guard first, then the clients, then the status."""

import math
from typing import Final

from faultlab_operator.children.apply import REAPPLY_S, follow_pods
from faultlab_operator.children.reconciler import (
    BaseReconciler,
    Prerequisites,
    block_on_refusal,
)
from faultlab_operator.children.status_types import ConditionValue
from faultlab_operator.common.readiness import is_pod_ready
from faultlab_operator.core import Key
from faultlab_operator.core.cache import Object
from faultlab_operator.errors import Blocked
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


class LockComparisonReconciler(BaseReconciler[LockComparison]):
    """Creates a LockComparison's pods, follows its guard and clients, and reports their counts."""

    def __init__(self, services: Services) -> None:
        super().__init__(services, LockComparison)
        self._next_apply_at: dict[Key, dict[str, float]] = {}
        """When each stage of a comparison, `servers` or `clients`, is due to be applied again."""
        self._events = LockEventPublisher(services)

    def _list_prerequisites(self, comparison: LockComparison) -> Prerequisites:
        """Returns the name of the guard's StatefulSet, which nobody else may be using."""
        # The guard is applied first, so it stands for all of the comparison's StatefulSets.
        return Prerequisites(stateful_sets=[f"{comparison.metadata.name}-{GUARD}"])

    def _forget(self, key: Key) -> None:
        """Drops all that is kept for a comparison, and stops following its dashboard and events."""
        self._next_apply_at.pop(key, None)
        self._services.loads.forget(key.namespace, make_hub_name(get_dashboard_pod_name(key.name)))
        self._events.forget(key)
        super()._forget(key)

    async def _converge(self, key: Key, comparison: LockComparison) -> float:
        """Follows the existing pods, applies the children and writes the status.

        Returns the requeue delay.
        """
        pods = self._get_pods(key, comparison)
        # The pods that exist are followed even if another child is refused.
        self._follow(key, comparison, pods)
        self._follow_dashboard(key)
        with block_on_refusal():
            await self._apply_children(key, comparison, pods)
        return await self._write_status(key, comparison, pods)

    async def _report_blocked(self, key: Key, comparison: LockComparison, blocked: Blocked) -> float:
        """Writes a status that says why the comparison is blocked, and returns the requeue delay."""
        return await self._write_status(key, comparison, self._get_pods(key, comparison), blocked.condition)

    def _get_pods(self, key: Key, comparison: LockComparison) -> dict[str, Object | None]:
        """Returns each member's pod, or None if it does not exist."""
        names = build_placements(key.name, comparison.spec.backends)
        return {name: self._services.cache.get("Pod", key.namespace, name) for name in names}

    async def _apply_children(
        self, key: Key, comparison: LockComparison, pods: dict[str, Object | None]
    ) -> None:
        """Applies the servers regularly, and the clients once, when the servers are ready. Raises Refused."""
        settings, clock = self._services.settings, self._services.clock
        next_apply_at = self._next_apply_at.setdefault(key, {"servers": 0.0, "clients": 0.0})
        if clock.monotonic() >= next_apply_at["servers"]:
            for child in build_server_children(comparison, settings.image, settings.pull_policies):
                await self._services.kube.apply(child)
            next_apply_at["servers"] = clock.monotonic() + REAPPLY_S

        lockers = _list_lockers(comparison)
        servers_ready = all(is_pod_ready(pod) for name, pod in pods.items() if name not in lockers)
        if servers_ready and clock.monotonic() >= next_apply_at["clients"]:
            for child in build_client_children(comparison, settings.image, settings.pull_policies):
                # A pod that has ended is not created again, because it would begin another history.
                if child["kind"] != "Pod" or pods[child["metadata"]["name"]] is None:
                    await self._services.kube.apply(child)
            next_apply_at["clients"] = math.inf

    async def _write_status(
        self,
        key: Key,
        comparison: LockComparison,
        pods: dict[str, Object | None],
        blocker: ConditionValue | None = None,
    ) -> float:
        """Writes the status, posts Events for new violations, and returns the requeue delay."""
        services = self._services
        ready = {name: is_pod_ready(pod) for name, pod in pods.items()}
        views = services.members.get_views(key)
        status = build_comparison_status(comparison, ready, views, blocker, services.clock.now())
        await services.kube.patch_status(*key, status.wire(), uid=comparison.metadata.uid)
        await self._events.post(key, comparison.metadata.uid)
        return POLL_INTERVAL_S if has_condition(status.conditions, "Ready") else NOT_READY_REQUEUE_S

    def _follow(self, key: Key, comparison: LockComparison, pods: dict[str, Object | None]) -> None:
        """Makes the hub follow the guard and the client pods. Only their clients talk to the servers."""
        followed = [get_guard_name(key.name), *_list_lockers(comparison)]
        existing_pods = [pod for name in followed if (pod := pods[name]) is not None]
        follow_pods(self._services, key, followed, existing_pods, LocksStatus)

    def _follow_dashboard(self, key: Key) -> None:
        """Makes the loads hub follow Locust's dashboard, or forget it while its pod has no address.

        Neither the clients nor Ready wait for the dashboard.
        """
        name, hub = get_dashboard_pod_name(key.name), self._services.loads
        pod = self._services.cache.get("Pod", key.namespace, name) or {}
        if address := (pod.get("status") or {}).get("podIP"):
            hub.follow(key.namespace, make_hub_name(name), address, notify=False)
        else:
            hub.forget(key.namespace, make_hub_name(name))


def _list_lockers(comparison: LockComparison) -> list[str]:
    """Returns the names of all client pods."""
    names: list[str] = []
    for backend in comparison.spec.backends:
        names += get_locker_names(comparison.metadata.name, backend).values()
    return names
