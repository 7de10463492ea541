"""Reconciles a LoadTest: waits for its system, runs its pod, and reports its progress."""

import logging
from collections.abc import Mapping
from typing import Any, Final

from pydantic import ValidationError

from faultlab.contract.load import FOLLOW_MEMBERS, LoadOffer, LoadProgress, LoadStatus
from faultlab.contract.own_client import reword_for_field
from faultlab.contract.run import MemberView
from faultlab_kube.objects import get_annotations, get_status, has_ended
from faultlab_operator.children.apply import ChildrenApplier
from faultlab_operator.children.common import CONFIG_HASH, Object, compute_digest
from faultlab_operator.children.load_token import derive_token
from faultlab_operator.children.ownership import get_controller_uid, is_terminating
from faultlab_operator.children.standing_pod import delete_if_node_lost, delete_if_obsolete, keep_pod
from faultlab_operator.children.user_code import check_locustfile
from faultlab_operator.children.validation_messages import describe_validation_error
from faultlab_operator.common.load_pods import get_load_pod_name
from faultlab_operator.common.pod_problems import find_pod_problem
from faultlab_operator.common.readiness import is_pod_ready
from faultlab_operator.core import Key
from faultlab_operator.errors import Blocked, MemberUnreachable, Refused
from faultlab_operator.kube.conditions import set_condition
from faultlab_operator.loads.offers import build_offer, dump_fixed_fields
from faultlab_operator.loads.own_code import read_ca_certificates
from faultlab_operator.loads.pod import SecretCopy, build_code_copy, build_load_children, choose_scheduling
from faultlab_operator.loads.protocol import choose_protocol, describe_protocol_mismatch, list_endpoints
from faultlab_operator.loads.resource import LoadTest, LoadTestStatus
from faultlab_operator.loads.secrets import copy_secrets, create_join_key
from faultlab_operator.loads.standing import (
    POD_ENDED,
    POD_GONE,
    build_progress,
    can_restart,
    describe_passed_limit,
    read_progress,
)
from faultlab_operator.loads.status import (
    advise_rerun,
    describe_image_problem,
    describe_load,
    describe_pod_end,
    extract_counters,
    find_start_time,
    has_exited_by_itself,
)
from faultlab_operator.loads.worker_pods import WorkerProblem, delete_worker_pods, keep_worker_pods
from faultlab_operator.resources.base import Condition, Resource, find_condition
from faultlab_operator.resources.system import AVAILABLE
from faultlab_operator.services import Services
from faultlab_operator.systems import SYSTEMS
from faultlab_operator.systems.contract import System

log = logging.getLogger(__name__)

REQUEUE_S: Final = 1.0
MIN_COUNTERS_INTERVAL_S: Final = 1.0
"""The minimum interval between status writes that only update counters."""
REQUEUE_AFTER_REFUSAL_S: Final = 30.0

_NO_RATES: Final = dict.fromkeys(("users", "offered_per_second", "operations_per_second", "p50_ms", "p99_ms"))
_PHASES: Final = {
    "starting": "Starting",
    "running": "Running",
    "stopped": "Stopped",
    "finishing": "Finishing",
    "finished": "Finished",
    "failed": "Failed",
}


class LoadTestReconciler:
    """Starts each LoadTest's pod, and copies the load's progress into the status.

    A standing load gets a new pod whenever it loses one. Any other load runs once, because a second pod would
    write a second history over the first.
    """

    def __init__(self, services: Services) -> None:
        self._services = services
        self._counters_written_at: dict[Key, float] = {}
        self._children = ChildrenApplier(services)

    async def reconcile(self, key: Key) -> float | None:
        """Starts a LoadTest's pod, or copies the progress of its pod into the status.

        Forgets a deleted LoadTest, and reports an invalid spec or an earlier load's pod in the status.
        Returns the seconds until the next pass, or None to wait for a change.
        """
        services = self._services
        obj = services.cache.get(*key)
        if obj is None or is_terminating(obj):
            self._counters_written_at.pop(key, None)
            self._children.forget(key)
            services.loads.forget(key.namespace, key.name)
            return None
        try:
            load = LoadTest.parse(obj)
        except ValidationError as error:
            await self._report_invalid_spec(obj, describe_validation_error(error))
            return None
        pod = services.cache.get("Pod", key.namespace, get_load_pod_name(key.name))
        if pod is not None and get_controller_uid(pod) == load.metadata.uid:
            return await self._reconcile_with_pod(key, load, pod)
        services.loads.forget(key.namespace, key.name)
        await self._end_worker_pods(load)
        if load.status.pod is not None and not can_restart(load):
            await self._report_end(load, POD_GONE, f"the load's pod {load.status.pod} was deleted")
            return None
        if pod is not None:
            message = f"an earlier pod {get_load_pod_name(key.name)} is still there; it must go first"
            await self._write_status(load, "Waiting", False, "WaitingForPredecessor", message)
            return REQUEUE_S
        return await self._reconcile_without_pod(load)

    async def _reconcile_without_pod(self, load: LoadTest) -> float | None:
        """Starts the load once its system is Ready, unless it has passed a limit of its `stop`.

        A standing load also starts on a system that has been Ready, and is Available. Until then the status
        says Waiting. Returns the seconds until the next pass; None after the end.
        """
        if limit := describe_passed_limit(load, self._services.clock.now()):
            load.status.ended = limit
            await self._write_status(load, "Finished", False, "Finished", f"the load ended {limit}")
            return None
        namespace = load.metadata.namespace
        system = load.spec.system
        manifest = self._services.cache.get(system.kind, namespace, system.name)
        if manifest is None:
            message = (
                f"there is no {system.kind} {system.name} in namespace {namespace}: create it, or write "
                "another name in spec.system"
            )
            await self._write_status(load, "Waiting", False, "SystemNotFound", message)
            return REQUEUE_S
        kind = SYSTEMS[system.kind]
        resource = kind.resource.parse(manifest)
        awaited = AVAILABLE if load.is_standing and resource.status.has_been_ready else "Ready"
        condition = find_condition(resource.status.conditions, awaited)
        if condition is None or condition.status != "True":
            detail = f": {condition.message}" if condition is not None and condition.message else ""
            message = f"{system.kind} {system.name} is not {awaited} yet{detail}"
            await self._write_status(load, "Waiting", False, "SystemNotReady", message)
            return REQUEUE_S
        return await self._start(load, kind, resource)

    async def _start(self, load: LoadTest, kind: System[Any], system: Resource) -> float | None:
        """Creates the load's ConfigMap and Pod and sets the phase Starting, or reports what prevents that.

        First checks the files of a user's own code, and copies the Secrets. Returns the seconds until the
        next pass.
        """
        kube = self._services.kube
        namespace = load.metadata.namespace
        tls = kind.clients.tls(system)
        ca = ""
        login = kind.clients.login(system)
        secrets = None
        code = None
        problem = describe_protocol_mismatch(load.spec, kind.clients.speaks(system))
        reason = "WrongProtocol"
        if not problem:
            try:
                if (user_code := load.spec.own_code) is not None:
                    code = await check_locustfile(kube, namespace, user_code)
                ca = "" if tls is None else await read_ca_certificates(kube, namespace, tls)
                secrets = await copy_secrets(kube, load, login)
                if load.spec.worker_pods:
                    await create_join_key(kube, load)
            except Blocked as error:
                problem = reword_for_field(str(error), load.spec.own_field)
                reason = error.reason
        # Somebody may still create what is missing, but a Scenario's run must not wait for that.
        blocked_phase = "Failed" if load.metadata.belongs_to_scenario else "Waiting"
        if problem:
            await self._write_status(load, blocked_phase, False, reason, problem)
            return REQUEUE_S
        progress = build_progress(load)
        config, pod = self._build_children(load, system, progress, ca, secrets)
        try:
            await kube.apply(config)
            if code is not None and load.spec.worker_pods:
                await kube.apply(build_code_copy(load, code))
            await keep_pod(
                self._services, pod, self._hash_settings(load, system), is_standing=load.is_standing
            )
        except Refused as error:
            await self._write_status(
                load, "Waiting", False, "ChildRefused", f"the API server refused a child: {error}"
            )
            return REQUEUE_AFTER_REFUSAL_S
        except Blocked as error:
            await self._write_status(load, blocked_phase, *error.condition)
            return REQUEUE_AFTER_REFUSAL_S
        if load.is_standing:
            load.status.restarts = progress.restarts
        load.status.pod = pod["metadata"]["name"]
        await self._write_status(load, "Starting", False, "Starting", "the load's pod is starting")
        return REQUEUE_S

    def _build_children(
        self,
        load: LoadTest,
        system: Resource,
        progress: LoadProgress,
        certificates: str = "",
        secrets: SecretCopy | None = None,
    ) -> list[Object]:
        """Returns the load's ConfigMap and Pod."""
        clients = SYSTEMS[system.kind_name].clients
        settings = self._services.settings
        manifest = self._services.cache.get(system.kind_name, system.metadata.namespace, system.metadata.name)
        return build_load_children(
            load,
            list_endpoints(load.spec, system),
            int(load.metadata.uid.replace("-", "")[:12] or "1", 16),
            settings.image,
            speaks=choose_protocol(load.spec, clients.speaks(system)),
            profile=clients.load_profile((manifest or {}).get("spec") or {}),
            tls=clients.tls(system),
            certificates=certificates,
            secrets=secrets,
            options=clients.load_options(system),
            pulls=settings.pull_policies,
            progress=progress,
            defaults=settings.load_scheduling,
        )

    def _hash_settings(self, load: LoadTest, system: Resource) -> str:
        """Returns a digest of the settings whose change needs a new pod."""
        fixed = dump_fixed_fields(load.spec)
        fixed |= choose_scheduling(load, self._services.settings.load_scheduling).dump_scheduling()
        if load.spec.worker_pods:
            fixed["worker_pods"] = load.spec.dump_scheduling()
        login = SYSTEMS[system.kind_name].clients.login(system)
        return compute_digest(fixed, self._services.settings.image, login)

    def _find_system(self, load: LoadTest) -> Resource | None:
        """Returns the load's system, or None if it does not exist or is invalid."""
        reference = load.spec.system
        manifest = self._services.cache.get(reference.kind, load.metadata.namespace, reference.name)
        try:
            return None if manifest is None else SYSTEMS[reference.kind].resource.parse(manifest)
        except ValidationError:
            return None  # The system's own status says what is wrong.

    async def _reconcile_with_pod(self, key: Key, load: LoadTest, pod: Mapping[str, Any]) -> float | None:
        """Follows the load's existing pod, sends it changes of the spec and members, and writes the status.

        Returns the requeue delay, or None once the load has finished or failed.
        """
        services = self._services
        address = get_status(pod).get("podIP")
        is_alive = not has_ended(pod) and not is_terminating(pod)
        is_over = load.status.phase in ("Finished", "Failed")
        if is_over or not is_alive:
            await self._end_worker_pods(load)
        if address and is_alive:
            token = derive_token(services.key(), load.metadata.uid)
            services.loads.follow(key.namespace, key.name, address, token=token)
        else:
            services.loads.forget(key.namespace, key.name)
        status = services.loads.get_status(key.namespace, key.name)
        load.status.pod = pod["metadata"]["name"]
        if load.is_standing:
            load.status.restarts = read_progress(pod).restarts
        # A load that still answers has lost only its kubelet, and a second one would double the load.
        is_replaceable = can_restart(load) and services.loads.is_silent(key.namespace, key.name)
        if is_replaceable and await delete_if_node_lost(services, pod):
            message = f"node {pod['spec']['nodeName']} is not Ready, so the load is started elsewhere"
            await self._write_status(load, "Starting", False, "NodeLost", message)
            return REQUEUE_S
        if problem := describe_image_problem(load, pod):
            return await self._reconcile_bad_image(load, pod, problem)
        if is_terminating(pod) and not can_restart(load):
            await self._report_end(load, POD_GONE, f"the load's pod {load.status.pod} was deleted")
            return None
        if has_ended(pod):
            return await self._reconcile_ended_pod(load, pod)
        system = self._find_system(load)
        if system is not None and can_restart(load) and await self._update_children(key, load, system, pod):
            await self._write_status(
                load, "Starting", False, "Restarting", "the load's pod is outdated, and is replaced"
            )
            return REQUEUE_S
        # After a reboot, another load can have the address that this pod's status still shows.
        if status is not None and status.name != key.name:
            status = None
        worker_problem = None
        if is_alive and not is_over:
            worker_problem = await keep_worker_pods(services, load, pod, status)
        if status is not None:
            worker_problem = await self._send_spec_changes(load, status) or worker_problem
        if status is None or status.phase == "starting":
            if is_over and load.spec.worker_pods:
                return None  # The master still waits for the worker pod by which the load has failed.
            if worker_problem and load.status.phase in (None, "Waiting", "Starting"):
                reason, message, is_final = worker_problem
                await self._write_status(load, "Failed" if is_final else "Starting", False, reason, message)
                return REQUEUE_S
        if status is None:
            # A restarted operator has no answer yet, and must not forget that the load was stopped.
            if load.status.phase in (None, "Waiting", "Starting", "Running", "Unknown"):
                await self._report_start(load, pod)
            return REQUEUE_S
        if system is not None:
            await self._send_member_addresses(load, system, status)
        return await self._report_progress(key, load, pod, status, worker_problem)

    async def _end_worker_pods(self, load: LoadTest) -> None:
        """Deletes the worker pods of a load that is over, or whose master is gone."""
        await delete_worker_pods(self._services, load)
        if load.status.worker_pods is not None:
            load.status.worker_pods = 0 if load.spec.worker_pods else None

    async def _reconcile_bad_image(
        self, load: LoadTest, pod: Mapping[str, Any], problem: str
    ) -> float | None:
        """Fails a load that runs once. A standing load waits, and gets a new pod when its spec is corrected.

        Returns the requeue delay, or None after the end.
        """
        if not can_restart(load):
            await self._write_status(load, "Failed", False, "BadImage", problem)
            return None
        await self._write_status(load, "Starting", False, "BadImage", problem)
        if (system := self._find_system(load)) is not None:
            config_hash = self._hash_settings(load, system)
            # A pod that has ended would otherwise be replaced again and again, with the same image.
            if get_annotations(pod).get(CONFIG_HASH) != config_hash:
                await delete_if_obsolete(self._services, pod, config_hash)
        return REQUEUE_S

    async def _update_children(
        self, key: Key, load: LoadTest, system: Resource, pod: Mapping[str, Any]
    ) -> bool:
        """Applies a standing load's ConfigMap and deletes an outdated pod. Returns whether it deleted one."""
        # The files of a user's own code are checked and applied only for a new pod.
        if load.spec.own_code is None:
            config, _ = self._build_children(load, system, read_progress(pod))
            await self._children.apply(key, load.metadata.uid, [config])
        return await delete_if_obsolete(self._services, pod, self._hash_settings(load, system))

    async def _reconcile_ended_pod(self, load: LoadTest, pod: Mapping[str, Any]) -> float | None:
        """Deletes the pod if the load can get another, and otherwise reports the load's end.

        Returns the requeue delay, or None after the end.
        """
        ending = describe_pod_end(pod)
        if has_exited_by_itself(pod) or not can_restart(load):
            await self._report_end(load, POD_ENDED, ending)
            return None
        await self._write_status(load, "Starting", False, "Restarting", f"{ending}, and is started again")
        await delete_if_obsolete(self._services, pod, "")
        return REQUEUE_S

    async def _report_end(self, load: LoadTest, reason: str, ending: str) -> None:
        """Writes the last status of a load that has lost its pod, unless it has finished or failed before."""
        phase = load.status.phase
        if phase in ("Finished", "Failed"):
            return
        if load.is_standing and phase == "Finishing":
            await self._write_status(load, "Finished", False, "Finished", ending)
        elif load.is_standing and phase == "Stopped":
            message = advise_rerun(load, f"the load was stopped, and then {ending}")
            await self._write_status(load, phase, False, phase, message)
        else:
            await self._write_status(load, "Failed", False, reason, advise_rerun(load, ending))

    async def _report_progress(
        self,
        key: Key,
        load: LoadTest,
        pod: Mapping[str, Any],
        status: LoadStatus,
        problem: WorkerProblem | None,
    ) -> float | None:
        """Writes the phase and the counters that the load reports, and returns the requeue delay."""
        now = self._services.clock.monotonic()
        phase = _PHASES[status.phase]
        wait_s = self._counters_written_at.get(key, -MIN_COUNTERS_INTERVAL_S) + MIN_COUNTERS_INTERVAL_S - now
        if phase == load.status.phase and wait_s > 0:
            return wait_s
        self._counters_written_at[key] = now
        load.status.started_at = load.status.started_at or find_start_time(status)
        counters = extract_counters(status, read_progress(pod))
        hub = self._services.loads
        # The pod of a lost node stays Ready for most of a minute, so only the polls show the loss at once.
        if phase == "Running" and load.is_standing and hub.is_silent(key.namespace, key.name):
            await self._write_status(load, "Unknown", False, "NotAnswering", "the load's pod does not answer")
        # One poll can time out on a busy machine, but the pod's probe has then failed several times.
        elif phase == "Running" and not hub.is_reachable(key.namespace, key.name) and not is_pod_ready(pod):
            await self._write_status(load, phase, False, "NotAnswering", "the load's pod does not answer")
        elif phase == "Running" and problem:
            await self._write_status(load, phase, False, problem.reason, problem.message, counters)
        else:
            await self._write_status(load, phase, phase == "Running", phase, describe_load(status), counters)
        return None if phase in ("Finished", "Failed") else REQUEUE_S

    async def _report_start(self, load: LoadTest, pod: Mapping[str, Any]) -> None:
        """Writes the status of a load whose pod has not answered yet, with the pod's problem if any.

        The phase is Starting, or Failed if the problem is permanent and the load belongs to a Scenario.
        """
        phase = "Starting"
        reason = "Starting"
        message = "the load's pod is starting"
        if problem := find_pod_problem(pod):
            reason = "PodCannotStart"
            message = f"the load's pod cannot start: {problem.message}"
            is_permanent = problem.is_permanent(self._services.clock.now())
            # Somebody may still repair it, but a run must not wait for that.
            phase = "Failed" if is_permanent and load.metadata.belongs_to_scenario else phase
        await self._write_status(load, phase, False, reason, message)

    async def _send_spec_changes(self, load: LoadTest, status: LoadStatus) -> WorkerProblem | None:
        """Sends the load the changes of the spec that it can follow, and returns why it did not take them.

        The load remembers what it was told, and applies only the fields that differ. So an edit on Locust's
        page lasts until the spec changes that field, even if the operator restarts.
        """
        if status.told is None or status.phase not in ("starting", "running", "stopped"):
            return None
        system = self._find_system(load)
        offer = build_offer(
            load, None if system is None else SYSTEMS[system.kind_name].clients.speaks(system)
        )
        if status.phase == "starting":
            # Otherwise the master would wait for a pod that has been scaled away. It takes only a number of
            # pods that fits the users.
            offer = (
                LoadOffer(offer.users, worker_pods=offer.worker_pods) if offer.worker_pods else LoadOffer()
            )
        if not offer.find_changes(status.told):
            return None
        try:
            await self._services.loads.offer(load.metadata.namespace, load.metadata.name, offer)
        except MemberUnreachable as error:
            return WorkerProblem("ChangeNotApplied", f"the load goes on as before its spec changed: {error}")
        return None

    async def _send_member_addresses(self, load: LoadTest, system: Resource, status: LoadStatus) -> None:
        """Sends the load the new addresses of members whose pods were deleted, recreated or replaced.

        Does nothing once the load has ended, and only logs a failure.
        """
        if not status.addresses or status.phase in ("finished", "failed"):
            return
        namespace = load.metadata.namespace
        hosts = {member.name: member.host for member in list_endpoints(load.spec, system)}
        views = self._services.members.get_views(Key(system.kind_name, namespace, system.metadata.name))
        current = update_addresses(
            status.addresses, hosts, views, may_grow=FOLLOW_MEMBERS in load.metadata.annotations
        )
        if current == status.addresses:
            return
        try:
            await self._services.loads.relocate(namespace, load.metadata.name, current)
        except MemberUnreachable as error:
            log.warning("%s; it is tried again", error)

    async def _write_status(
        self,
        load: LoadTest,
        phase: str,
        ready: bool,
        reason: str,
        message: str,
        counters: Mapping[str, Any] = _NO_RATES,
    ) -> None:
        """Writes the whole status: the phase, the Ready condition, and the pod with its page's URL.

        Without `counters`, the counts keep their previous values, and the rates are cleared.
        """
        metadata = load.metadata
        conditions = set_condition(
            load.status.conditions,
            "Ready",
            ready,
            reason,
            message,
            generation=metadata.generation,
            now=self._services.clock.now(),
        )
        changes: dict[str, Any] = {
            "observed_generation": metadata.generation,
            "conditions": conditions,
            "phase": phase,
            **counters,
        }
        if load.status.pod is not None:
            changes["url"] = build_page_url(
                self._services.settings.locust_url, metadata.namespace, load.status.pod
            )
        status: LoadTestStatus = load.status.model_copy(update=changes)
        await self._services.kube.patch_status(
            "LoadTest", metadata.namespace, metadata.name, status.wire(), uid=metadata.uid
        )

    async def _report_invalid_spec(self, obj: Mapping[str, Any], message: str) -> None:
        """Sets the LoadTest's Ready condition to false, with the reason InvalidSpec and this message."""
        metadata = obj["metadata"]
        old_conditions = [
            Condition.model_validate(condition) for condition in get_status(obj).get("conditions", [])
        ]
        conditions = set_condition(
            old_conditions, "Ready", False, "InvalidSpec", message,
            generation=metadata.get("generation"), now=self._services.clock.now(),
        )  # fmt: skip
        status = {
            **get_status(obj),
            "observedGeneration": metadata.get("generation"),
            "conditions": [condition.wire() for condition in conditions],
        }
        await self._services.kube.patch_status(
            "LoadTest", metadata["namespace"], metadata["name"], status, uid=metadata["uid"]
        )


def update_addresses(
    addresses: Mapping[str, str | None],
    hosts: Mapping[str, str],
    members: Mapping[str, MemberView],
    *,
    may_grow: bool = False,
) -> dict[str, str | None]:
    """Returns a load's addresses by member, with new members in place of those that have left.

    A new member must be reachable first. Otherwise one that never starts could take the slot of one that
    does. With `may_grow`, new members that replace nobody are added at the end.
    """
    newcomers = (
        name for name, view in members.items() if view.reachable and name in hosts and name not in addresses
    )
    names = [name if name in members or name in hosts else next(newcomers, name) for name in addresses]
    if may_grow:
        names += newcomers
    return {name: hosts.get(name) for name in names}


def build_page_url(locust_url: str, namespace: str, pod: str) -> str | None:
    """Returns the URL of Locust's page through the operator; None if browsers cannot reach that."""
    return f"{locust_url}/{namespace}/{pod}/" if locust_url else None
