"""Reconciles a LockComparison: servers and guard first, then the clients, then the status."""

import asyncio
from typing import Final

from faultlab.contract.own_client import LOCK_FIELD, reword_for_field
from faultlab.contract.ports import ADMIN_PORT
from faultlab_kube.objects import get_status, has_ended
from faultlab_operator.children.apply import follow_pods
from faultlab_operator.children.common import Object, compute_digest
from faultlab_operator.children.load_token import derive_token
from faultlab_operator.children.ownership import get_controller_uid, get_own_pod, list_own_pods
from faultlab_operator.children.reconciler import (
    WAITING_FOR_PREDECESSOR,
    BaseReconciler,
    Prerequisites,
    block_on_refusal,
)
from faultlab_operator.children.roller import roll_out
from faultlab_operator.children.scheduling import INVALID_POD
from faultlab_operator.children.standing_pod import delete_if_node_lost, delete_if_obsolete, keep_pod
from faultlab_operator.children.status_types import ConditionValue
from faultlab_operator.children.user_code import CannotStart, check_locustfile
from faultlab_operator.common.handshake import is_answering
from faultlab_operator.common.readiness import is_pod_ready
from faultlab_operator.core import Key, cache
from faultlab_operator.errors import Blocked
from faultlab_operator.kube.conditions import has_condition
from faultlab_operator.members.loads import make_hub_name
from faultlab_operator.services import Services
from faultlab_operator.systems.locks.children import build_client_children, build_server_children
from faultlab_operator.systems.locks.events import LockEventPublisher
from faultlab_operator.systems.locks.members import (
    DASHBOARD,
    GUARD,
    build_placements,
    get_dashboard_pod_name,
    get_guard_name,
    get_locker_names,
)
from faultlab_operator.systems.locks.resource import LockComparison
from faultlab_operator.systems.locks.status import LocksStatus, build_comparison_status, describe_needs
from faultlab_operator.systems.locks.volumes import prepare_volumes

NOT_READY_REQUEUE_S: Final = 0.5
POLL_INTERVAL_S: Final = 2.0
"""The poll interval for the counts of a Ready comparison."""

Pods = dict[str, cache.Object | None]
"""The pod of each member, by name."""


class LockComparisonReconciler(BaseReconciler[LockComparison]):
    """Creates a LockComparison's pods, follows its guard and clients, and reports their counts."""

    def __init__(self, services: Services) -> None:
        super().__init__(services, LockComparison)
        self._events = LockEventPublisher(services)
        self._unanswered: dict[Key, set[str]] = {}
        """The pods that missed the last pass's handshake."""

    def _list_prerequisites(self, comparison: LockComparison) -> Prerequisites:
        """Returns the names of the comparison's StatefulSets, which nobody else may be using."""
        servers = [backend.name for backend in comparison.spec.backends if backend.type != "raft"]
        names = [f"{comparison.metadata.name}-{component}" for component in (GUARD, *servers, DASHBOARD)]
        return Prerequisites(stateful_sets=names)

    def _forget(self, key: Key) -> None:
        """Drops all that is kept for a comparison, and stops following its dashboard and events."""
        self._services.loads.forget(key.namespace, make_hub_name(get_dashboard_pod_name(key.name)))
        self._events.forget(key)
        self._unanswered.pop(key, None)
        super()._forget(key)

    async def _converge(self, key: Key, comparison: LockComparison) -> float:
        """Follows the existing pods, applies and rolls out the children, and writes the status.

        Returns the requeue delay.
        """
        pods = self._get_pods(key, comparison)
        # The pods that exist are followed even if another child is refused.
        self._follow(key, comparison, pods)
        self._follow_dashboard(key, comparison)
        settings = self._services.settings
        clients = build_client_children(
            comparison, settings.image, settings.pull_policies, settings.load_scheduling
        )
        with block_on_refusal():
            children = await self._prepare_servers(key, comparison)
            children += [config_map for config_map, _ in clients]
            await self._children.apply(key, comparison.metadata.uid, children)
            await roll_out(self._services, key, comparison.metadata.uid, children)
            await self._run_clients(comparison, clients, pods)
            if comparison.is_standing:
                await self._leave_lost_nodes(key, comparison)
        return await self._write_status(key, comparison, pods)

    async def _report_blocked(self, key: Key, comparison: LockComparison, blocked: Blocked) -> float:
        """Writes a status that says why the comparison is blocked, and returns the requeue delay."""
        return await self._write_status(key, comparison, self._get_pods(key, comparison), blocked.condition)

    def _derive_token(self, comparison: LockComparison) -> str:
        """Returns the token that the comparison's dashboard demands, as a load does."""
        return derive_token(self._services.key(), comparison.metadata.uid)

    def _get_pods(self, key: Key, comparison: LockComparison) -> Pods:
        """Returns each member's pod, or None if it is missing, is being deleted, or is somebody else's."""
        names = build_placements(key.name, comparison.spec.backends)
        return {
            name: get_own_pod(self._services.cache, key.namespace, name, comparison.metadata.uid)
            for name in names
        }

    async def _prepare_servers(self, key: Key, comparison: LockComparison) -> list[Object]:
        """Returns the children to apply, except the clients. Raises Blocked if others are in their way."""
        settings = self._services.settings
        backends = {f"{key.name}-{backend.name}": backend for backend in comparison.spec.backends}
        children: list[Object] = []
        token = self._derive_token(comparison)
        for child in build_server_children(
            comparison, settings.image, settings.pull_policies, token, settings.load_scheduling
        ):
            name = child["metadata"]["name"]
            if child["kind"] == "RaftCluster":
                cluster = self._services.cache.get("RaftCluster", key.namespace, name)
                if cluster is not None and get_controller_uid(cluster) != comparison.metadata.uid:
                    raise Blocked(
                        WAITING_FOR_PREDECESSOR, f"another RaftCluster {name} has to be deleted first"
                    )
            has_volumes = "volumeClaimTemplates" in child.get("spec", {})
            if not has_volumes or await prepare_volumes(self._services, comparison, backends[name], child):
                children.append(child)
        return children

    async def _run_clients(
        self, comparison: LockComparison, clients: list[tuple[Object, Object]], pods: Pods
    ) -> None:
        """Starts the clients when the servers are ready, and notes that in the status. Raises Refused.

        A standing comparison's clients are then kept running. The others are never created again, because
        they would begin a second history. A pod that is deleted here is also removed from `pods`.
        """
        lockers = _list_lockers(comparison)
        servers_ready = all(is_pod_ready(pod) for name, pod in pods.items() if name not in lockers)
        started = comparison.status.started_clients
        if servers_ready and any(pods[name] is None for name in lockers if name not in started):
            await self._check_classes(comparison)
        for config_map, manifest in clients:
            name = manifest["metadata"]["name"]
            pod = pods[name]
            if pod is not None and name not in started:
                started.append(name)
            if not (comparison.is_standing if name in started else servers_ready):
                continue
            config_hash = compute_digest(config_map["data"], manifest["spec"])
            if pod is None:
                await keep_pod(self._services, manifest, config_hash, is_standing=comparison.is_standing)
            elif await delete_if_obsolete(self._services, pod, config_hash):
                pods[name] = None

    async def _check_classes(self, comparison: LockComparison) -> None:
        """Raises Blocked if the files of a user's lock are invalid, or their ConfigMap is missing."""
        for backend in comparison.spec.backends:
            if backend.lock_class is None:
                continue
            try:
                code = backend.lock_class.as_locustfile()
                await check_locustfile(self._services.kube, comparison.metadata.namespace, code)
            except CannotStart as error:
                problem = reword_for_field(str(error), LOCK_FIELD)
                raise Blocked(INVALID_POD, f"{backend.name}: {problem}") from error

    async def _leave_lost_nodes(self, key: Key, comparison: LockComparison) -> None:
        """Deletes the silent clients and dashboard of nodes that are not Ready, so that they start elsewhere.

        The guard and the servers stay: a second one of the same name would have other data.
        """
        services = self._services
        views = services.members.get_views(key)
        silent = [name for name in _list_lockers(comparison) if name in views and not views[name].reachable]
        dashboard = get_dashboard_pod_name(key.name)
        if services.loads.is_silent(key.namespace, make_hub_name(dashboard)):
            silent.append(dashboard)
        for pod in list_own_pods(services.cache, key, comparison.metadata.uid):
            if pod["metadata"]["name"] in silent:
                await delete_if_node_lost(services, pod)

    async def _write_status(
        self,
        key: Key,
        comparison: LockComparison,
        pods: Pods,
        blocker: ConditionValue | None = None,
    ) -> float:
        """Writes the status, posts Events for new violations, and returns the requeue delay."""
        services = self._services
        silent = await self._find_silent_pods(key, pods)
        ready = {name: is_pod_ready(pod) and name not in silent for name, pod in pods.items()}
        views = services.members.get_views(key)
        blocker = blocker or _describe_ended_clients(comparison, pods)
        status = build_comparison_status(comparison, ready, views, blocker, services.clock.now())
        await self._store_status(key, comparison, status, describe_needs(comparison, ready))
        await self._events.post(key, comparison.metadata.uid)
        return POLL_INTERVAL_S if has_condition(status.conditions, "Ready") else NOT_READY_REQUEUE_S

    async def _find_silent_pods(self, key: Key, pods: Pods) -> set[str]:
        """Returns the Ready pods that have missed two handshakes in a row.

        The pods of a lost node stay Ready for most of a minute. The servers have nothing at this port, so
        their kernel answers and they notice nothing. A cluster of one node cannot lose it.
        """
        if len(self._services.cache.list("Node")) <= 1:
            return set()
        addresses = {
            name: address
            for name, pod in pods.items()
            if pod and is_pod_ready(pod) and (address := get_status(pod).get("podIP"))
        }
        answers = await asyncio.gather(*(is_answering(address, ADMIN_PORT) for address in addresses.values()))
        before = self._unanswered.get(key, set())
        self._unanswered[key] = {
            name for name, answered in zip(addresses, answers, strict=True) if not answered
        }
        return before & self._unanswered[key]

    def _follow(self, key: Key, comparison: LockComparison, pods: Pods) -> None:
        """Makes the hub follow the guard and the client pods. Only their clients talk to the servers."""
        followed = [get_guard_name(key.name), *_list_lockers(comparison)]
        existing_pods = [pod for name in followed if (pod := pods[name]) is not None]
        follow_pods(self._services, key, followed, existing_pods, LocksStatus)

    def _follow_dashboard(self, key: Key, comparison: LockComparison) -> None:
        """Makes the loads hub follow Locust's dashboard, or forget it while its pod has no address.

        Neither the clients nor Ready wait for the dashboard.
        """
        name = get_dashboard_pod_name(key.name)
        hub = self._services.loads
        pod = get_own_pod(self._services.cache, key.namespace, name, comparison.metadata.uid) or {}
        if address := (pod.get("status") or {}).get("podIP"):
            token = self._derive_token(comparison)
            hub.follow(key.namespace, make_hub_name(name), address, token=token, notify=False)
        else:
            hub.forget(key.namespace, make_hub_name(name))


def _describe_ended_clients(comparison: LockComparison, pods: Pods) -> ConditionValue | None:
    """Returns the Ready condition if clients have ended that will not come back, and otherwise None."""
    ended = [
        name for name in comparison.status.started_clients if (pod := pods[name]) is None or has_ended(pod)
    ]
    if comparison.is_standing or not ended:
        return None
    metadata = comparison.metadata
    message = (
        f"{', '.join(ended)} ended, and clients that record a history run only once. To start again: kubectl "
        f"-n {metadata.namespace} get lockcomparison {metadata.name} -o yaml | kubectl replace --force -f -"
    )
    return False, "ClientsEnded", message


def _list_lockers(comparison: LockComparison) -> list[str]:
    """Returns the names of all client pods."""
    names: list[str] = []
    for backend in comparison.spec.backends:
        names += get_locker_names(comparison.metadata.name, backend).values()
    return names
