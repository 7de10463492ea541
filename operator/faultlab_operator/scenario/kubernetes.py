"""A scenario's `Environment` on Kubernetes.

It observes the operator's cache and hubs, and acts by its client.
"""

import asyncio
import contextlib
import logging
from collections.abc import Awaitable
from dataclasses import replace

from faultlab.contract.labels import SCENARIO, SYSTEM_KIND, SYSTEM_NAME
from faultlab.contract.load import LoadOffer
from faultlab.contract.run import OUTSIDE_FAULT
from faultlab_operator.common.times import format_time, parse_time
from faultlab_operator.core import Key
from faultlab_operator.errors import KubeError, StorageError
from faultlab_operator.faults import FAULTS
from faultlab_operator.faults.extension import EXTEND_UP_TO
from faultlab_operator.faults.state import BEGIN_AT, HEAL_NOW
from faultlab_operator.judge.unrecovered import describe_members
from faultlab_operator.judge.verdict_file import read_verdict
from faultlab_operator.runs.limits import BYTES_PER_OPERATION, transfer_timeout_s
from faultlab_operator.runs.record import HISTORY_FILE
from faultlab_operator.runs.store import RunStore
from faultlab_operator.scenario import observation
from faultlab_operator.scenario.cleanup import clean_up, find_object
from faultlab_operator.scenario.collection.capacity import compute_max_operations, make_room
from faultlab_operator.scenario.collection.locust_files import save_locust_files
from faultlab_operator.scenario.dry_run import find_refusals
from faultlab_operator.scenario.environment import (
    Action,
    ApplyLoad,
    ApplySystem,
    BeginPlan,
    ChangeLoad,
    ChangeSystem,
    CheckRecovery,
    Cleanup,
    CollectHistory,
    CreateFault,
    DryRun,
    FinishLoad,
    HealFault,
    Judge,
    Observation,
    ObservedFault,
    ObservedLoad,
    ObservedSystem,
    OfferAtMost,
    Progress,
    ReleaseFault,
)
from faultlab_operator.scenario.load_changes import build_load_patch
from faultlab_operator.scenario.manifests import (
    build_fault_manifest,
    build_load_manifest,
    build_system_manifest,
    get_load_name,
    get_loaded_system,
    get_own_systems,
    list_history_writers,
)
from faultlab_operator.scenario.nemesis.abilities import check_faults_remain
from faultlab_operator.scenario.nemesis.plan import plan_faults
from faultlab_operator.scenario.nemesis.recovery import CatchUpCheck
from faultlab_operator.scenario.nemesis.targets import find_faults_without_links, find_target_errors
from faultlab_operator.scenario.obstacles import add_obstacles
from faultlab_operator.scenario.other_loads import describe_interference
from faultlab_operator.scenario.ownership import classify_ownership
from faultlab_operator.scenario.progress import read_progress
from faultlab_operator.scenario.raw.manifests import is_plain
from faultlab_operator.scenario.resource import Scenario
from faultlab_operator.scenario.retention import get_max_history_bytes
from faultlab_operator.scenario.run import OngoingRun
from faultlab_operator.scenario.serving import build_server_view
from faultlab_operator.scenario.spec_patches import (
    ChangeTarget,
    build_next_patch,
    build_next_workload_patch,
    count_applied_changes,
)
from faultlab_operator.scenario.steady.guards import depends_on_cpu
from faultlab_operator.scenario.steady.starved_start import measure_starved_start_s
from faultlab_operator.services import Services
from faultlab_operator.systems import SYSTEMS

log = logging.getLogger(__name__)

FAULT_LEAD_S = 0.75
_STARTUP_PHASES = ("Pending", "Deploy", "Healthy")
_LOAD_PHASES = ("Setup", "WarmUp", "Fault", "Heal", "Settle", "FinalRead")


class KubernetesEnvironment:
    """The `Environment` for one reconcile of one scenario."""

    def __init__(self, services: Services, scenario: Scenario, run: OngoingRun, seed: int) -> None:
        self._services = services
        self._scenario = scenario
        self._namespace = scenario.metadata.namespace
        self._run = run
        self._seed = seed
        self.observed = Observation()

    async def observe(self) -> Observation:
        """Returns the current state of the run's systems, load, faults and judge.

        Also starts and stops the run's hooks and samplers according to the phase.
        """
        scenario = self._scenario
        cache = self._services.cache
        run = self._run
        name = get_load_name(scenario)
        load = self._observe_load()
        run.note_load(name, load.status)
        run.collector.refresh(scenario)
        # An operator that takes over later has missed some traffic, and must not call a pod idle.
        load_is_yet_to_start = load.status is None or scenario.spec.load is None
        if scenario.status.phase in ("Setup", "WarmUp") and load_is_yet_to_start:
            run.traffic.start()
        for hook in run.hooks:
            if scenario.status.phase in _LOAD_PHASES:
                hook.start()
            elif scenario.status.phase == "Check":
                await hook.close(is_over=True)
        document = read_verdict(run.directory)
        faults = observation.observe_faults(scenario, cache, run.parsed_faults, run.outside_faults.observe())
        if (scenario.status.phase or "Pending") != "Pending":
            run.diagnostics.observe(run.collector.systems, faults.values())
        if scenario.status.phase == "WarmUp":
            run.note_standbys()
        progress = read_progress(scenario.status)
        records = [fault.record for fault in faults.values()]
        unready = run.find_unready(progress, records)
        run.usage.observe(progress, faults.values())
        looks_healthy = run.recovery_monitor.observe(scenario.spec, scenario.status.phase, load.status)
        self.observed = Observation(
            systems=await self._observe_systems(),
            refusals=run.refusals,
            load=load,
            faults={**faults, **observation.observe_deleted_faults(scenario, faults)},
            fault_operations=run.fault_operations.count(faults, load.status),
            change_errors=dict(run.change_errors),
            seed=self._seed,
            # A load that may stop by itself would leave such a fault never injected.
            lead_s=0.0 if scenario.spec.load and scenario.spec.load.stop else FAULT_LEAD_S,
            recovered_for=None if run.recovery.problem else run.recovery.index,
            lagging=run.recovery.problem,
            left_out=frozenset(run.left_out),
            awaits_members=self._observe_members(load, list(faults.values())),
            starting=any(container.state == "starting" for container in unready),
            starved_start_s=measure_starved_start_s(run.cpu.to_records(), records),
            last_requests=run.last_periods.count(
                scenario.spec, progress, load.status, self._services.clock.now()
            ),
            looks_recovered=looks_healthy and load.is_request_load and not unready,
            draining=run.awaits_aftermath(progress, records, load.status, unready) or run.awaits_drain(),
            awaits_head_start=run.traffic.needs_head_start,
            awaits_hooks=any(hook.blocks_load for hook in run.hooks),
            awaits_background_traffic=scenario.status.phase == "Check"
            and not run.has_judging_begun
            and run.awaits_background_traffic(records),
            background_traffic_wait_s=run.traffic.waited_s,
            history_collected=run.history_collected,
            history_refused=run.history_refused,
            transfer_s=run.transfer.seconds,
            transferring=run.transfer.running,
            max_operations=compute_max_operations(self._services.settings),
            check_timeout_s=run.check_timeout_s,
            verdict=None if document is None else document.verdict,
            judge_error=run.judge_error or (run.judge.error if run.judge is not None else ""),
            lost=self._describe_lost_events(),
            interference=describe_interference(scenario, cache),
        )
        if (scenario.status.phase or "Pending") not in _STARTUP_PHASES:
            if not run.programs.has_queried:
                await run.programs.query(run.collector.systems)
            run.note_programs()
        if scenario.status.phase in ("WarmUp", "Fault", "Heal", "Settle"):
            run.watch_pods(scenario, faults.values())
        if scenario.status.phase in ("FinalRead", "Check"):
            run.cpu.close()
            run.endpoints.close()
        elif load.status is not None and depends_on_cpu(scenario.spec):
            run.cpu.start()
        return self.observed

    async def perform(self, action: Action) -> None:
        """Performs one of the state machine's actions, such as creating a fault or starting the judge.

        Raises the error of the API server or a pod, and the state machine retries.
        """
        match action:
            case DryRun():
                self._run.refusals = await find_refusals(self._services, self._scenario, self._seed)
            case ApplySystem(key):
                await self._apply_system(key)
            case ApplyLoad():
                await self._apply_owned("LoadTest", build_load_manifest(self._scenario, self._seed))
            case OfferAtMost(rate):
                offer = LoadOffer(at_most=rate)
                await self._services.loads.offer(self._namespace, get_load_name(self._scenario), offer)
            case BeginPlan():
                offer = LoadOffer(begin=True)
                await self._services.loads.offer(self._namespace, get_load_name(self._scenario), offer)
            case CreateFault():
                await self._create_fault(action)
            case CheckRecovery(index):
                await self._check_recovery(index)
            case ChangeSystem(key, changed):
                change = self._change_workload if is_plain(key.kind) else self._change
                await self._attempt_change(key, change(key, changed))
            case ChangeLoad(changed):
                key = Key("LoadTest", self._namespace, get_load_name(self._scenario))
                await self._attempt_change(key, self._change_load(key, changed))
            case ReleaseFault(name):
                await self._annotate_fault(name, {EXTEND_UP_TO: None})
            case HealFault(name):
                self._run.outside_faults.close(name)
                await self._annotate_fault(name, {HEAL_NOW: "now"})
            case FinishLoad():
                await self._finish()
                self._run.prepare_judge()
            case CollectHistory(progress):
                await self._run.transfer.advance(lambda: self._collect_history(progress))
                self._run.report_transfer()
                if self._run.history_collected and not self._run.transfer.running:
                    self._run.wake()
            case Judge(progress):
                await self._run.diagnostics.finish(self._run.secrets)
                self._judge(progress)
            case Cleanup():
                await clean_up(self._services, self._scenario)

    async def _observe_systems(self) -> dict[Key, ObservedSystem]:
        """Returns each system's state.

        In the phase Healthy and during a rollout, adds what keeps it from being ready. In the phase Healthy,
        also adds alarms.
        """
        cache = self._services.cache
        plain = await self._poll_plain_objects()
        status = self._scenario.status
        systems = observation.observe_systems(self._scenario, cache, plain)
        now = self._services.clock.now()
        for key, system in systems.items():
            if system.changed_at is not None and not system.ready:
                systems |= add_obstacles(
                    {key: system}, cache, {key: plain[key]}, parse_time(system.changed_at), now
                )
        if status.phase != "Healthy" or (since := read_progress(status).started_at("Healthy")) is None:
            return systems
        for key, alarm in self._run.collector.alarms.items():
            systems[key] = replace(systems[key], alarm=alarm)
        return add_obstacles(systems, cache, plain, since, now)

    def _observe_load(self) -> ObservedLoad:
        """Returns the load's state or, without a load, that of the members that write their own histories."""
        if self._scenario.spec.load is None:
            return self._run.writers.refresh(list_history_writers(self._scenario, self._services.cache))
        status = self._services.loads.get_status(self._namespace, get_load_name(self._scenario))
        return observation.observe_load(self._scenario, self._services.cache, status)

    def _observe_members(self, load: ObservedLoad, faults: list[ObservedFault]) -> bool:
        """Tracks which members of a store under load serve, and returns whether to wait for some.

        The result is `Observation.awaits_members`, and False for a service or while no load runs.
        """
        if self._scenario.spec.load is None:
            return self._run.writers.awaits_restart()
        key = get_loaded_system(self._scenario)
        progress = read_progress(self._scenario.status)
        if key is None or progress.phase not in _LOAD_PHASES or load.is_request_load:
            return False
        system = self._services.cache.get(*key)
        members = () if system is None else SYSTEMS[key.kind].topology.members(system)
        followed = self._services.members.get_views(key)
        views = {name: view for name, view in followed.items() if name in members}
        if followed:  # A restarted operator follows no member at first.
            for name in members:
                if name not in followed and (pod := self._services.cache.get("Pod", key.namespace, name)):
                    views[name] = build_server_view(pod)
        self._run.serving.observe(views, load.status, faults, self._services.clock.now())
        return self._run.check_members(self._scenario, progress, [fault.record for fault in faults])

    async def _finish(self) -> None:
        """Tells the load or the history writers to finish. First saves the record if members do not serve."""
        if self._run.not_serving:
            # An operator that takes over cannot measure this again once the load has ended.
            with contextlib.suppress(OSError):
                self._write_record(read_progress(self._scenario.status))
        if self._scenario.spec.load is None:
            await self._run.writers.finish()
        else:
            await self._services.loads.finish(self._namespace, get_load_name(self._scenario))

    def _describe_lost_events(self) -> str:
        """Returns why the run's events are incomplete, or an empty string if none were lost."""
        if self._run.recorder.write_error:
            return self._run.recorder.write_error
        # The number grows while the run goes on, and each reason is given once.
        if self._run.collector.has_lost_events() or self._run.recorder.dropped:
            return "events of members were lost, so invariants cannot be vouched for"
        return ""

    async def _check_recovery(self, index: int) -> None:
        """Checks whether the members have recovered from a nemesis fault, and stores the result in the run.

        Also updates which faults are impossible, and the nemesis's refusals.
        """
        run = self._run
        key = get_loaded_system(self._scenario)
        nemesis = self._scenario.spec.nemesis
        assert key is not None, "a nemesis without a load is refused"
        assert nemesis is not None
        views = await self._services.members.refresh(key)
        system = run.recovered_system = self._services.cache.get(*key)
        members = () if system is None else SYSTEMS[key.kind].topology.members(system)
        await run.update_impossible_faults(nemesis, key.namespace, members)
        if system is not None:
            run.leave_out(find_faults_without_links(nemesis, system))
        if run.recovery.index != index:
            run.recovery = CatchUpCheck(index)
        # After the last fault the settling does this waiting, at no cost to a healthy run.
        has_next_fault = index < len(plan_faults(self._scenario.spec, self._seed))
        if has_next_fault and (problems := run.find_serving_problems()):
            run.recovery.problem = f"{describe_members(problems)} did not serve again"
            run.report_waiting(problems)
        else:
            run.recovery.check(members, views)
        # The dry run does not know the members of every system.
        errors = [] if system is None else find_target_errors(nemesis, system)
        run.refusals = (*errors, *check_faults_remain(nemesis, run.left_out))

    async def _change(self, key: Key, applied: int) -> None:
        """Patches the system with the scenario's next change after the `applied` ones, if there is one."""
        obj = self._services.cache.get(*key)
        patch = build_next_patch(self._scenario.spec, ChangeTarget(key.kind, key.name), applied)
        if obj is not None and patch is not None:
            patch["metadata"]["uid"] = obj["metadata"]["uid"]
            await self._services.kube.patch(*key, patch)

    async def _attempt_change(self, key: Key, change: Awaitable[None]) -> None:
        """Awaits a change, and remembers why the API server refused it. The change is retried anyway."""
        try:
            await change
        except KubeError as error:
            self._run.change_errors[key] = error.server_message
            raise
        self._run.change_errors.pop(key, None)

    async def _change_load(self, key: Key, applied: int) -> None:
        """Patches the scenario's LoadTest with the next change after the `applied` ones."""
        obj = self._services.cache.get(*key)
        if obj is not None and classify_ownership(obj, self._scenario, self._services.cache) == "ours":
            patch = build_load_patch(self._scenario.spec, applied)
            patch["metadata"]["uid"] = obj["metadata"]["uid"]
            await self._services.kube.patch(*key, patch)

    async def _change_workload(self, key: Key, applied: int) -> None:
        """Patches a Deployment or StatefulSet with its next change, if this scenario owns it at this moment.

        Either way it keeps the object's current state, from which the state machine learns what happened.
        """
        obj = await find_object(self._services, key)
        if (
            obj is not None
            and classify_ownership(obj, self._scenario, self._services.cache) == "ours"
            and count_applied_changes(obj) == applied
        ):
            now = format_time(self._services.clock.now())
            if (patch := build_next_workload_patch(self._scenario.spec, obj, now)) is not None:
                obj = await self._services.kube.patch(*key, patch)
        self._run.plain[key] = self._run.plain[key]._replace(obj=obj)

    async def _create_fault(self, action: CreateFault) -> None:
        """Applies the fault's manifest, or opens the window of an outside fault."""
        run = self._run
        manifest = build_fault_manifest(
            self._scenario,
            action.index,
            action.name,
            self._seed,
            run.recovered_system,
            run.left_out,
            action.choose_hit,
        )
        if action.extend_up_to is not None:
            manifest["metadata"].setdefault("annotations", {})[EXTEND_UP_TO] = action.extend_up_to
        if action.begins_at is not None:
            manifest["metadata"].setdefault("annotations", {})[BEGIN_AT] = format_time(action.begins_at)
        if manifest["kind"] != OUTSIDE_FAULT:
            await self._apply_owned(manifest["kind"], manifest)
        elif action.begins_at is None:  # A window needs no lead, and the action is repeated when it is due.
            run.outside_faults.open(action.name, run.secrets.mask(manifest["spec"]))

    async def _annotate_fault(self, name: str, annotations: dict[str, str | None]) -> None:
        """Sets or removes annotations of the named fault, if it exists and belongs to this scenario."""
        for kind in FAULTS:
            obj = self._services.cache.get(kind, self._namespace, name)
            if obj is not None and classify_ownership(obj, self._scenario, self._services.cache) == "ours":
                # The uid protects a later run's fault of the same name.
                patch = {"metadata": {"uid": obj["metadata"]["uid"], "annotations": annotations}}
                await self._services.kube.patch(kind, self._namespace, name, patch)

    async def _poll_plain_objects(self) -> dict[Key, observation.PlainObject]:
        """Returns the scenario's objects of Kubernetes' own kinds, which are polled until they are ready.

        A workload is polled again from each of its changes until the rollout is complete.
        """
        keys = [key for key in get_own_systems(self._scenario) if is_plain(key.kind)]
        phase = self._scenario.status.phase or "Pending"
        if phase not in _STARTUP_PHASES and self._run.plain:
            keys = [key for key in keys if phase == "Fault" and self._run.plain[key].is_rolling_out]
        if keys:
            objects = await asyncio.gather(*(find_object(self._services, key) for key in keys))
            label = {SCENARIO: self._scenario.metadata.name}
            pods = await self._services.kube.list("Pod", self._namespace, label) if any(objects) else []
            self._run.plain |= {
                key: observation.PlainObject(obj, pods) for key, obj in zip(keys, objects, strict=True)
            }
        return self._run.plain

    async def _apply_system(self, key: Key) -> None:
        """Creates the system, unless something of an earlier one of its name is left.

        In that case a leftover object is deleted, and a later call creates the system.
        """
        manifest = build_system_manifest(self._scenario, get_own_systems(self._scenario)[key])
        if is_plain(key.kind):
            # Create, because apply would take over an object that somebody else has just created.
            await self._services.kube.create(manifest)
        elif not await self._delete_leftover(key.kind, key.name) and not self._has_remaining_pods(key):
            await self._services.kube.apply(manifest)

    async def _apply_owned(self, kind: str, manifest: dict[str, object]) -> None:
        """Applies the manifest, unless a leftover of an earlier run has to be deleted first."""
        metadata = manifest["metadata"]
        assert isinstance(metadata, dict)
        if not await self._delete_leftover(kind, metadata["name"]):
            await self._services.kube.apply(manifest)

    async def _delete_leftover(self, kind: str, name: str) -> bool:
        """Deletes the object if it is left over from an earlier run, and returns whether it was."""
        obj = self._services.cache.get(kind, self._namespace, name)
        if obj is None or classify_ownership(obj, self._scenario, self._services.cache) != "leftover":
            return False
        await self._services.kube.delete(kind, self._namespace, name, uid=obj["metadata"].get("uid"))
        return True

    def _has_remaining_pods(self, system: Key) -> bool:
        """Returns whether the cache still has a Pod or a StatefulSet of the system."""
        labels = {SYSTEM_KIND: system.kind, SYSTEM_NAME: system.name}
        return any(
            self._services.cache.list(kind, self._namespace, labels) for kind in ("Pod", "StatefulSet")
        )

    async def _collect_history(self, progress: Progress) -> None:
        """Fetches the history into the run's directory, and saves the record and the load's other files.

        Sets `history_refused` if the history cannot be stored.
        """
        run = self._run
        status = self.observed.load.status
        path = self._run.directory / HISTORY_FILE
        settings = self._services.settings
        operations = 0 if status is None else status.ok + status.fail + status.info
        max_bytes = get_max_history_bytes(settings)
        timeout_s = transfer_timeout_s(operations)
        size = operations * BYTES_PER_OPERATION
        await asyncio.to_thread(make_room, RunStore(settings.data_dir), settings, size)
        with contextlib.suppress(KubeError):
            run.kubernetes_version = await self._services.kube.get_version()
        await run.programs.query(run.collector.systems)
        # The history's own name is served, and says that it is complete.
        masker = run.masker
        unmasked = path.with_name(f"{HISTORY_FILE}.unmasked")
        try:
            if self._scenario.spec.load is None:
                size, start_ns = await run.writers.fetch(unmasked, masker)
                run.set_load_start(start_ns)
            else:
                name = get_load_name(self._scenario)
                hub = self._services.loads
                size = await hub.fetch_history(
                    self._namespace, name, unmasked, timeout_s=timeout_s, max_bytes=max_bytes
                )
            try:
                await asyncio.to_thread(masker.store_history, unmasked, path)
            except OSError as error:
                raise StorageError.from_os_error(error, "the history could not be kept") from error
        except StorageError as error:
            run.history_refused = str(error)
            return
        run.history_complete = status is not None and status.phase == "finished"
        self._write_record(progress)
        log.info("history of %s collected: %d bytes", self._scenario.metadata.name, size)
        if self._scenario.spec.load is not None:
            name = get_load_name(self._scenario)
            with_log = self._scenario.spec.load.client is not None
            await save_locust_files(
                self._services.loads, self._namespace, name, run.directory, masker, with_log=with_log
            )
            if status is not None and status.fail and self._observe_load().is_request_load:
                await run.diagnostics.collect_responses(masker)

    def _judge(self, progress: Progress) -> None:
        """Writes the final events and record, and starts the judge once.

        Sets `judge_error` if writing fails.
        """
        if self._run.has_judging_begun:
            return
        self._run.traffic.close()
        try:
            self._run.recorder.rewrite_in_time_order()
            self._write_record(progress)
        except OSError as error:
            self._run.judge_error = str(
                StorageError.from_os_error(error, "the run's record could not be written")
            )
            return
        self._run.start_judge()

    def _write_record(self, progress: Progress) -> None:
        """Saves the run's record with the given progress and the faults as they were last observed."""
        faults = tuple(fault.record for fault in self.observed.faults.values())
        self._run.write(self._scenario, progress, faults, self._seed)
