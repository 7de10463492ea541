"""The operator's state for a run in progress: its directory, recorder and judge."""

import asyncio
import contextlib
import importlib.metadata
import platform
import time
from collections.abc import Iterable, Iterator, Mapping, Sequence
from datetime import datetime
from itertools import chain
from pathlib import Path

import msgspec

from faultlab import __version__
from faultlab.contract.limit import Limit
from faultlab.contract.load import LoadStatus
from faultlab.contract.pod_traffic import FaultTraffic, Link
from faultlab.contract.run import FaultRecord
from faultlab.contract.run_files import RUN_FILE
from faultlab.masking.manifests import ManifestSecrets
from faultlab.masking.runs import RunMasker
from faultlab_operator.common.pod_problems import (
    READY_TIMEOUT,
    UnreadyContainer,
    describe_instability,
    find_crashes,
    find_newly_unready,
    find_ready_pods,
)
from faultlab_operator.common.times import (
    compute_load_start_ns,
    format_time,
    format_wall_ns,
    parse_time,
    parse_wall_ns,
)
from faultlab_operator.core import Key
from faultlab_operator.core.cache import Object
from faultlab_operator.faults.agents import Agents
from faultlab_operator.judge.unrecovered import describe_members, select_required
from faultlab_operator.runs.errors import RecordError
from faultlab_operator.runs.limits import check_timeout_s
from faultlab_operator.runs.pod_records import EndpointsRecord, RestartsRecord
from faultlab_operator.runs.reading import read_record
from faultlab_operator.runs.record import (
    HISTORY_FILE,
    MachineCpu,
    get_history_bytes,
    mask_secrets,
    write_record,
)
from faultlab_operator.runs.recorder import Recorder
from faultlab_operator.runs.scenario_spec import read_spec
from faultlab_operator.scenario.collection.aftermath import AftermathWatcher
from faultlab_operator.scenario.collection.cpu_sampler import CpuSampler, is_sibling
from faultlab_operator.scenario.collection.endpoints import EndpointsSampler
from faultlab_operator.scenario.collection.event_collector import EventCollector
from faultlab_operator.scenario.collection.external_histories import HistoryWriters
from faultlab_operator.scenario.collection.programs import ProgramCollector
from faultlab_operator.scenario.collection.restarts import RestartLog
from faultlab_operator.scenario.collection.run_traffic import RunTraffic
from faultlab_operator.scenario.collection.transfer import HistoryTransfer
from faultlab_operator.scenario.collection.usage_sampler import UsageSampler
from faultlab_operator.scenario.diagnostics.collector import DiagnosticsCollector
from faultlab_operator.scenario.environment import ObservedFault, Progress
from faultlab_operator.scenario.fault_hooks import create_run_hooks
from faultlab_operator.scenario.fault_length import FaultOperations
from faultlab_operator.scenario.judge_process import JudgeProcess
from faultlab_operator.scenario.manifests import (
    get_all_systems,
    get_loaded_system,
    list_load_pods,
    list_member_pods,
)
from faultlab_operator.scenario.nemesis.abilities import describe_left_out, find_impossible_faults
from faultlab_operator.scenario.nemesis.recovery import CatchUpCheck
from faultlab_operator.scenario.nemesis.spec import Nemesis
from faultlab_operator.scenario.observation import ParsedFaults, PlainObject, observe_faults
from faultlab_operator.scenario.outside_faults import WINDOWS_FILE, OutsideFaults
from faultlab_operator.scenario.resource import Scenario
from faultlab_operator.scenario.retention import get_max_history_bytes
from faultlab_operator.scenario.run_record import (
    LoadInfo,
    build_run_record,
    find_corrupted_pods,
    name_systems,
)
from faultlab_operator.scenario.serving import BASELINE_FILE, ServingMonitor
from faultlab_operator.scenario.steady.early_settling import RecoveryMonitor
from faultlab_operator.scenario.steady.guards import get_settle_s
from faultlab_operator.scenario.steady.last_periods import LastPeriods
from faultlab_operator.services import Services
from faultlab_operator.systems import SYSTEMS
from faultlab_operator.systems.external_pods import EXTERNAL_SYSTEM_KIND


class OngoingRun:
    """The operator's state for one run.

    It is created when this process first reconciles the scenario, and closed when the scenario is done or
    deleted.
    """

    def __init__(
        self,
        services: Services,
        scenario: Scenario,
        directory: Path,
        secrets: ManifestSecrets,
        agents: Agents | None = None,
    ) -> None:
        self.directory = directory
        self.recorder = Recorder(directory)
        self.recorder.masker = secrets.masker
        self.collector = EventCollector(services, self.recorder)
        self.programs = ProgramCollector(services)
        self.cpu = CpuSampler(
            agents, lambda: self._iter_all_pods(scenario), lambda: self._list_siblings(scenario)
        )
        self.traffic = RunTraffic(services, agents, scenario, self.collector.systems)
        self.outside_faults = OutsideFaults(
            services, self.collector.systems, self.traffic.traces, directory / WINDOWS_FILE
        )
        self.hooks = create_run_hooks(services, agents, scenario)
        self.endpoints = EndpointsSampler(services.kube, scenario.metadata.namespace)
        self.diagnostics = DiagnosticsCollector(services, scenario, directory)
        self._restarts = RestartLog()
        self.judge: JudgeProcess | None = None
        self.load_started_at: str | None = None
        self.history_complete = False
        self.missed = 0
        self._shaped = False
        self._limit: Limit | None = None
        self.kubernetes_version = ""
        """The API server's version. Empty until it has been fetched."""
        self.history_refused = ""
        """Why the history is permanently unavailable; otherwise empty."""
        self.change_errors: dict[Key, str] = {}
        """See `Observation.change_errors`."""
        self.plain: dict[Key, PlainObject] = {}
        """The scenario's objects of Kubernetes' own kinds, as last looked up."""
        self.refusals: tuple[str, ...] | None = None
        """The result of the dry run; see `Observation.refusals`."""
        self.judge_error = ""
        """Why the judge cannot be started; empty while it may."""
        max_bytes = get_max_history_bytes(services.settings)
        self.writers = HistoryWriters(services, scenario.metadata.namespace, directory, max_bytes)
        self.recovery = CatchUpCheck()
        self.serving = ServingMonitor(directory / BASELINE_FILE)
        self.not_serving: dict[str, str] = {}
        """See `RunRecord.not_serving`."""
        self._reported_members: set[str] = set()
        self.recovered_system: Object | None = None
        """The system under load at the latest check of its recovery."""
        self.left_out: dict[str, str] = {}
        """Why the nodes cannot do a fault of the nemesis, by its name."""
        self.fault_operations = FaultOperations()
        self.last_periods = LastPeriods()
        self.recovery_monitor = RecoveryMonitor()
        self.transfer = HistoryTransfer()
        self._agents = agents
        self._spec = scenario.spec.wire()
        usage_agents = agents if scenario.spec.keeps_resource_usage else None
        self.usage = UsageSampler(usage_agents, read_spec(self._spec), directory, self._list_workload_pods)
        self._aftermath = AftermathWatcher(
            read_spec(self._spec).expect, self.traffic.traces, self.diagnostics.read_unmasked_logs
        )
        self.secrets = secrets
        """See `refresh_secrets`."""
        self.masker = RunMasker(secrets)
        """Masks what the run stores of its systems' text."""
        self._masked_counts: tuple[int, int] | None = None
        """How many pods and values of Secrets the masker knows."""
        entries = (*scenario.spec.expectations, *(scenario.spec.endpoint_timeouts or ()))
        self._endpoints = [entry.endpoint for entry in entries if entry.endpoint]
        self._secret_settings: tuple[str, ...] | None = None
        """The settings that the load has declared secret. None until it has done so."""
        self._secrets_outdated = False
        self._services = services
        self._namespace = scenario.metadata.namespace
        self._key = Key("Scenario", self._namespace, scenario.metadata.name)
        self._fast_polling = contextlib.ExitStack()
        self._is_load_polled_fast = False
        self._has_awaited_background_traffic = False
        self._has_awaited_drain = False
        self.parsed_faults: ParsedFaults = {}
        self._first_effects: dict[str, str] = {}
        """What each fault did when it began."""
        self._standbys: set[str] = set()
        """The user's own pods that were not Ready at the end of the warm-up."""
        self._earlier_endpoints: EndpointsRecord | None = None
        self._earlier_restarts: RestartsRecord | None = None
        self._earlier_cpu: tuple[MachineCpu, ...] = ()
        """What a previous operator process measured."""
        self._earlier_traffic: tuple[FaultTraffic, ...] = ()
        self._earlier_links: tuple[Link, ...] | None = None
        self._restore()
        for key in get_all_systems(scenario):
            self._fast_polling.enter_context(services.members.poll_fast(key))

    async def refresh_secrets(self) -> None:
        """Brings `secrets` and `masker` up to date. Await this before anything of the run is stored."""
        if self._secrets_outdated:
            self.secrets = await asyncio.to_thread(ManifestSecrets, self._spec, self._secret_settings)
            self._masked_counts = None
            self._secrets_outdated = False
        pods = self.diagnostics.list_pods()
        values = self.diagnostics.list_secret_values()
        if (counts := (len(pods), len(values))) != self._masked_counts:
            self.masker = await asyncio.to_thread(
                RunMasker, self.secrets, pods, values=values, endpoints=self._endpoints
            )
            self.recorder.masker = self.masker
            self._masked_counts = counts

    def note_load(self, name: str, status: LoadStatus | None) -> None:
        """Remembers what only the load knows, while its status is still available.

        `name` is that of the LoadTest, or empty if there is none.
        """
        if status is None:
            return
        if name and not self._is_load_polled_fast:
            self._fast_polling.enter_context(self._services.loads.poll_fast(self._namespace, name))
            self._is_load_polled_fast = True
        if self._secret_settings is None and status.secret_settings is not None:
            self._secret_settings = status.secret_settings
            self._secrets_outdated = True
        self.missed = max(self.missed, status.missed)
        self._shaped = self._shaped or bool(status.shaped_by)
        self._limit = status.limit or self._limit
        if self.load_started_at is None and status.phase not in ("starting", "failed"):
            self.set_load_start(compute_load_start_ns(status))

    def note_faults(self, faults: Iterable[FaultRecord]) -> None:
        """Remembers what each injected fault did when it began. Later calls do not overwrite that."""
        for fault in faults:
            if fault.injected_at:
                self._first_effects.setdefault(fault.name, fault.does)

    def watch_pods(self, scenario: Scenario, faults: Iterable[ObservedFault]) -> None:
        """Records the restarts that no fault caused, and starts sampling the load's Service's endpoints.

        Call it while the load runs.
        """
        killed = list(chain.from_iterable(fault.kills for fault in faults))
        self._restarts.add(time.time_ns(), self._list_member_pods(), killed)
        key = get_loaded_system(scenario)
        if key is not None and (system := self.collector.systems.get(key)) is not None:
            port = SYSTEMS[key.kind].topology.client_port(system)
            if port is not None and port.service is not None:
                self.endpoints.start(port.service)

    async def update_impossible_faults(
        self, nemesis: Nemesis, namespace: str, members: Iterable[str]
    ) -> None:
        """Adds the faults that the members' nodes cannot do to `left_out`.

        It is called before each fault, because a pod may have moved to another node.
        """
        if self._agents is None:
            return
        pods = filter(None, (self._services.cache.get("Pod", namespace, name) for name in members))
        nodes = {node for pod in pods if (node := pod["spec"].get("nodeName"))}
        self.leave_out(await find_impossible_faults(self._agents, nemesis, nodes))

    def leave_out(self, impossible: Mapping[str, str]) -> None:
        """Adds faults of the nemesis to `left_out`, with their reasons, and reports those that are new."""
        new = {name: reason for name, reason in impossible.items() if name not in self.left_out}
        self.left_out |= new
        for sentence in describe_left_out(new):
            self._report(sentence)

    def note_programs(self) -> None:
        """Updates the record of which programs run in the pods of the systems and plain objects."""
        plain_pods = chain.from_iterable(plain.pods for plain in self.plain.values())
        self.programs.refresh(self.collector.systems, plain_pods)

    def _iter_all_pods(self, scenario: Scenario) -> Iterator[Object]:
        """Yields the pods of the run's systems and of its load, and those that its faults are removing."""
        keys = [(self._namespace, name) for name in list_load_pods(scenario)]
        for fault in observe_faults(scenario, self._services.cache).values():
            removed = fault.record.replacement.removed if fault.record.replacement else ()
            keys += [(self._namespace, pod.name) for pod in removed]
        for key, manifest in self.collector.systems.items():
            keys += [(key.namespace, name) for name in SYSTEMS[key.kind].topology.members(manifest)]
        return filter(None, (self._services.cache.get("Pod", *pod_key) for pod_key in dict.fromkeys(keys)))

    async def _list_siblings(self, scenario: Scenario) -> list[Object]:
        """Fetches the user's pods in the run's namespace, if the run tests some of them. Raises KubeError."""
        if not self._list_external_pods():
            return []
        pods = await self._services.kube.list("Pod", self._namespace, {})
        return [pod for pod in pods if is_sibling(pod, scenario.metadata.name)]

    def find_unready(self, progress: Progress, faults: Iterable[FaultRecord]) -> tuple[UnreadyContainer, ...]:
        """Returns the user's own containers that the faults have left unready. Empty before the settling."""
        healed = progress.started_at("Settle")
        if healed is None or not (onsets := [parse_time(fault.onset) for fault in faults if fault.onset]):
            return ()
        now = self._services.clock.now()
        return find_newly_unready(self._list_external_pods(), min(onsets), healed, now, self._standbys)

    def find_serving_problems(self) -> dict[str, str]:
        """Returns why each member of the system under load does not serve, by name."""
        pods = {pod["metadata"]["name"]: pod for pod in self._list_member_pods()}
        return self.serving.find_problems(pods, self._services.clock.now())

    def check_members(self, scenario: Scenario, progress: Progress, faults: Sequence[FaultRecord]) -> bool:
        """Updates `not_serving` while a store settles, and returns whether to wait for a member.

        The run waits for required members that may yet recover, and up to `READY_TIMEOUT` for other members
        that are restarting. It reports the wait once the settling time is over. Returns False in other
        phases, or if a heal is unverified.
        """
        since = progress.started_at("Settle")
        # A run with an unverified heal cannot pass anyway, and its fault says what is missing.
        if progress.phase != "Settle" or since is None or not all(fault.heal_verified_at for fault in faults):
            return False
        self.not_serving = self.find_serving_problems()
        expect = [expectation.to_entry() for expectation in scenario.spec.expectations]
        corrupted = find_corrupted_pods(faults)
        awaited = select_required(self.not_serving, expect, corrupted)
        overdue_s = (self._services.clock.now() - since).total_seconds() - get_settle_s(scenario.spec)
        if overdue_s < READY_TIMEOUT.total_seconds():
            # Even a member that need not recover may hold the data that the final read asks for.
            awaited |= self._find_restarting_members(progress.started_at("Fault") or since, corrupted)
        if overdue_s >= 0:
            self.report_waiting(awaited)
        return any(self.serving.may_recover(member) for member in awaited)

    def _find_restarting_members(self, faults_began: datetime, corrupted: Sequence[str]) -> dict[str, str]:
        """Returns the entries of `not_serving` whose member is starting again after a kill or a deletion.

        Members with corrupted files are left out, because they are right to refuse to start.
        """
        pods = {pod["metadata"]["name"]: pod for pod in self._list_member_pods()}
        return {
            member: problem
            for member, problem in self.not_serving.items()
            if member not in corrupted and self.serving.is_restarting(member, pods.get(member), faults_began)
        }

    def report_waiting(self, problems: dict[str, str]) -> None:
        """Adds a progress event the first time that the run waits for a member."""
        if problems.keys() - self._reported_members:
            self._reported_members.update(problems)
            self._report(f"waiting for {describe_members(problems)} to serve again")

    def note_standbys(self) -> None:
        """Remembers the user's own pods that are not Ready now, so that no fault is blamed for them."""
        pods = self._list_external_pods()
        self._standbys = {pod["metadata"]["name"] for pod in pods} - find_ready_pods(pods)

    def _list_workload_pods(self) -> Iterator[tuple[str, Object]]:
        """Yields the pods of the run's systems, as (name of the workload or else the system, pod)."""
        for key, manifest in self.collector.systems.items():
            for pod in list_member_pods(self._services.cache, key, manifest):
                yield self.collector.workloads.get(pod["metadata"]["name"], key.name), pod

    def _list_external_pods(self) -> list[Object]:
        """Returns the member pods of the run's external systems, which are the user's own workloads."""
        return self._list_member_pods(EXTERNAL_SYSTEM_KIND)

    def _list_member_pods(self, kind: str | None = None) -> list[Object]:
        """Returns the pods of the run's systems, optionally only of the systems of one kind."""
        keys: set[tuple[str, str]] = set()
        for key, manifest in self.collector.systems.items():
            if kind in (None, key.kind):
                keys.update((key.namespace, name) for name in SYSTEMS[key.kind].topology.members(manifest))
        return [pod for pod_key in sorted(keys) if (pod := self._services.cache.get("Pod", *pod_key))]

    @property
    def history_collected(self) -> bool:
        """Whether the history file exists in the run's directory."""
        return (self.directory / HISTORY_FILE).exists()

    def prepare_judge(self) -> JudgeProcess:
        """Returns the judge's process, and starts it on the first call. It waits for `start_judge`."""
        if self.judge is None:
            self.judge = JudgeProcess(self.directory, self._report, self.wake)
        return self.judge

    def start_judge(self) -> None:
        """Has the run's directory judged. Call it once, when the files are complete."""
        self.prepare_judge().begin(self.check_timeout_s)

    @property
    def has_judging_begun(self) -> bool:
        """Whether `start_judge` has been called."""
        return self.judge is not None and self.judge.has_begun

    def wake(self) -> None:
        """Has the scenario reconciled now, after progress that no watch reports."""
        self._services.wake(self._key, 0.0)

    @property
    def check_timeout_s(self) -> float:
        """The time allowed for judging: the spec's `checkTimeout`, or a time that grows with the history."""
        return check_timeout_s(self._spec, self.directory)

    def report_transfer(self) -> None:
        """Adds a progress event while the history is being fetched."""
        if self.transfer.running:
            with contextlib.suppress(FileNotFoundError):
                size = sum(file.stat().st_size for file in self.directory.glob(f"{HISTORY_FILE}*"))
                self._report(f"fetching the history: {size >> 20:,} MiB")

    def awaits_background_traffic(self, faults: Sequence[FaultRecord]) -> bool:
        """Returns `RunTraffic.needs_more_time`, and tells the user the first time why the run waits."""
        waits = self.traffic.needs_more_time(faults)
        if waits and not self._has_awaited_background_traffic:
            self._has_awaited_background_traffic = True
            self._report("a fault met only a few messages: watching whether they continue without the load")
        return waits

    def awaits_drain(self) -> bool:
        """Returns whether `noLeaks` needs the run to settle for longer, and tells the user the first time."""
        waits = self.usage.needs_more_time()
        if waits and not self._has_awaited_drain:
            self._has_awaited_drain = True
            self._report("watching whether the containers release memory, file descriptors and threads")
        return waits

    def awaits_aftermath(
        self,
        progress: Progress,
        faults: Iterable[FaultRecord],
        load: LoadStatus | None,
        unready: Iterable[UnreadyContainer],
    ) -> bool:
        """Returns whether `workResumes` or `errorsStop` needs the run to settle for longer."""
        is_unstable = any(container.state != "standby" for container in unready)
        if healed := progress.started_at("Settle"):
            now = self._services.clock.now()
            is_unstable |= any(describe_instability(pod, healed, now) for pod in self._list_external_pods())
        return self._aftermath.observe(progress, faults, load, is_unstable=is_unstable)

    def _report(self, message: str) -> None:
        """Records a progress message of the judge as an event of the run."""
        self.recorder.add("scenario", "Progress", message, format_time(self._services.clock.now()))

    def write(
        self, scenario: Scenario, progress: Progress, faults: tuple[FaultRecord, ...], seed: int
    ) -> None:
        """Writes the run's current state to `run.json`, with secrets masked, and the resource samples."""
        self.note_programs()
        if any(fault.replacement for fault in faults):
            # The other faults' descriptions now name successors, which did not exist at the onset that the
            # story describes.
            faults = tuple(
                msgspec.structs.replace(fault, does=self._first_effects.get(fault.name, fault.does))
                for fault in faults
            )
        record = build_run_record(
            scenario,
            progress,
            faults,
            LoadInfo(self.load_started_at, self.missed, self.history_complete, self._shaped, self._limit),
            world=self._services.settings.world,
            seed=seed,
            systems=self.collector.systems,
            active=self.collector.active_members,
            versions=self._collect_versions(scenario),
        )
        members = set[str]().union(*record.members.values())
        links, links_unmeasured = self.traffic.to_links(progress.started_at("FinalRead"))
        record = msgspec.structs.replace(
            record,
            substitutions=(*sorted(self.programs.substitutions), *describe_left_out(self.left_out)),
            workloads=self.collector.workloads | record.workloads,
            check_deadline_s=self.check_timeout_s,
            cpu=self._earlier_cpu + self.cpu.to_records(),
            traffic=self.traffic.to_records(faults) or self._earlier_traffic,
            links=self._earlier_links if links is None else links,
            links_unmeasured=links_unmeasured,
            crashes=find_crashes(
                [pod for pod in self._iter_all_pods(scenario) if pod["metadata"]["name"] in members]
            ),
            unready=self.find_unready(progress, faults),
            not_serving=self.not_serving,
            aftermath=self._aftermath.record,
            endpoints=self.endpoints.to_record() or self._earlier_endpoints,
            restarts=self._restarts.to_record() or self._earlier_restarts,
            corrupted=find_corrupted_pods(faults),
            history_bytes=get_history_bytes(self.directory),
            event_count=self.recorder.written,
        )
        for hook in self.hooks:
            record = hook.add_to_record(record)
        self.usage.save()
        write_record(self.directory, mask_secrets(record, self.secrets, self.masker))

    async def close(self, *, is_over: bool = True) -> None:
        """Stops the run's hooks, samplers, recorder and judge.

        Unless `is_over`, also saves the resource samples and diagnostics, which the next operator needs to go
        on.
        """
        for hook in self.hooks:
            await hook.close(is_over=is_over)
        self.cpu.close()
        self.usage.close()
        self._aftermath.close()
        if not is_over:
            with contextlib.suppress(OSError):
                self.usage.save()
        self.traffic.close()
        self.endpoints.close()
        await self.transfer.close()
        if not is_over:
            await self.diagnostics.finish(self.secrets, read_rest=False)
        await self.diagnostics.close()
        self.writers.close(is_over=is_over)
        self.collector.close()
        self._fast_polling.close()
        self.recorder.close()
        if self.judge is not None:
            await self.judge.close()

    def set_load_start(self, time_ns: int) -> None:
        """Sets the history's origin, in wall-clock nanoseconds, for the run and for its events."""
        self.load_started_at = format_wall_ns(time_ns)
        self.recorder.load_start_ns = parse_wall_ns(self.load_started_at)

    def _restore(self) -> None:
        """Restores what a previous operator saved in `run.json`, unless that is missing or damaged."""
        if not (self.directory / RUN_FILE).exists():
            return
        with contextlib.suppress(RecordError):
            record = read_record(self.directory)
            if record.load_started_at is not None:
                self.set_load_start(parse_wall_ns(record.load_started_at))
            self.history_complete = record.history_complete
            self._earlier_cpu = record.cpu
            self._earlier_traffic = record.traffic
            self._earlier_links = record.links
            self._earlier_endpoints = record.endpoints
            self._earlier_restarts = record.restarts
            self.not_serving = record.not_serving
            self._aftermath.record = record.aftermath
            self.missed = record.missed
            self._shaped = record.load_shaped
            self._limit = record.limit
            for hook in self.hooks:
                hook.restore(record)

    def _collect_versions(self, scenario: Scenario) -> dict[str, str]:
        """Returns the versions of the lab, its platform and each system, by name.

        A system whose members differ has several, separated by commas.
        """
        versions = {
            "faultlab": __version__,
            "python": platform.python_version(),
            "kernel": platform.release(),
        }
        if self.kubernetes_version:
            versions["kubernetes"] = self.kubernetes_version
        if scenario.spec.load is not None:
            with contextlib.suppress(importlib.metadata.PackageNotFoundError):
                versions["locust"] = importlib.metadata.version("locust")
        for key, name in name_systems(get_all_systems(scenario)).items():
            if programs := self.programs.by_system[key]:
                versions[name] = ", ".join(sorted(programs))
        return versions
