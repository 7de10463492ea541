"""A run's directory: what the operator leaves for the judge, and what the judge leaves behind.

The judge reads nothing else. So a verdict can be given again, later and elsewhere, from the
directory alone: `python -m faultlab_operator.judge_run DIR`.
"""

from collections.abc import Iterator, Mapping, Sequence
from functools import cached_property
from pathlib import Path
from typing import Any

import msgspec

from faultlab.contract.http_calls import CallsRecord
from faultlab.contract.limit import Limit
from faultlab.contract.load import SERVICE_PROTOCOLS
from faultlab.contract.own_client import LOG_FILE
from faultlab.contract.pod_traffic import FaultTraffic, Link
from faultlab.contract.run import RUN_FORMAT, FaultRecord, PhaseRecord, RunEvent
from faultlab.contract.run_files import (
    CONTAINERS_FILE,
    LEAD_FILE,
    LOGS_FILE,
    REPEAT_FILE,
    RESPONSES_FILE,
    RUN_FILE,
    SECONDS_FILE,
    VERDICT_FILE,
)
from faultlab.masking.manifests import ManifestSecrets, omit_data_files
from faultlab.masking.masker import Masker
from faultlab_kube.merge_patch import apply_merge_patch
from faultlab_operator.common.pod_problems import Crash, UnreadyContainer
from faultlab_operator.common.times import parse_wall_ns
from faultlab_operator.runs.aftermath import Aftermath
from faultlab_operator.runs.early_end import EarlyEnd
from faultlab_operator.runs.pod_records import EndpointsRecord, RestartsRecord
from faultlab_operator.runs.resource_usage import USAGE_FILE
from faultlab_operator.runs.scenario_spec import RecordedSpec, read_spec
from faultlab_operator.systems import SYSTEMS
from faultlab_operator.systems.contract import DEFAULT_PROFILE, LoadProfile, System

HISTORY_FILE = "history.ndjson"
EVENTS_FILE = "events.ndjson"
REPORT_FILE = "report.html"
REPLAY_FILE = "replay.yaml"
LOCUST_FILES = {
    "locust.html": "stats/report?download=1",
    "locust-requests.csv": "stats/requests/csv",
    "locust-failures.csv": "stats/failures/csv",
}
"""Locust's own report files, and their paths on its page."""
ARTIFACTS = (
    VERDICT_FILE,
    REPORT_FILE,
    REPEAT_FILE,
    REPLAY_FILE,
    SECONDS_FILE,
    EVENTS_FILE,
    HISTORY_FILE,
    RUN_FILE,
    USAGE_FILE,
    CONTAINERS_FILE,
    LOGS_FILE,
    RESPONSES_FILE,
    LEAD_FILE,
    *LOCUST_FILES,
    LOG_FILE,
)
"""The files of a run that can be downloaded, the most useful first."""

ROLLOUT_STARTED = "RolloutStarted"
ROLLOUT_COMPLETED = "RolloutCompleted"
"""The types of the two events about a change to a Deployment or StatefulSet, which share their subject."""
PHASE_BEGAN = "PhaseBegan"
"""The type of the event about a change that begins a phase. Its subject is the phase."""


def sends_requests(load: Mapping[str, Any], system: Mapping[str, Any]) -> bool:
    """Returns whether this load's history consists of requests to a service, rather than reads and writes.

    `load` and `system` are both specs.
    """
    return bool(load.get("locustfile")) or system.get("speaks") in SERVICE_PROTOCOLS


class CpuReading(msgspec.Struct, frozen=True, array_like=True):
    """A machine's totals since the run's first reading. `PeriodCpu` explains them."""

    time_ns: int
    """The wall time."""
    waiting_s: float
    own_s: float
    outside_s: float
    scheduling_delay_ms: float = 0.0
    """The median pod's mean wait for a CPU since the previous reading. Not a total. 0 if not measured."""
    queued_share: float | None = None
    """The pods' summed waits for a CPU, as a share of the time since the previous reading.

    None if not measured.
    """
    cpu_bound_pods: tuple[str, ...] | None = None
    """The pods that wanted a CPU nearly all the time since the previous reading, and often had to wait.

    None if not measured.
    """


class MachineCpu(msgspec.Struct, frozen=True):
    """The CPU of one machine on which the run had pods."""

    nodes: tuple[str, ...]
    cores: int
    readings: tuple[CpuReading, ...]


class RunRecord(msgspec.Struct, frozen=True, rename="camel", dict=True):
    """`run.json`: everything about a run that is neither an operation nor an event."""

    scenario: str
    namespace: str
    world: str
    seed: int
    started_at: str
    spec: dict[str, Any]
    """The scenario's spec as it ran, defaults filled in."""
    phases: tuple[PhaseRecord, ...] = ()
    faults: tuple[FaultRecord, ...] = ()
    members: dict[str, tuple[str, ...]] = {}
    """The members of each system, by its name. Systems that share a name but differ in kind use KIND/NAME."""
    passing: dict[str, tuple[str, ...]] = {}
    """The members observed for only part of the run, by system."""
    kinds: dict[str, str] = {}
    """The kind of each system, keyed like `members`."""
    existing: tuple[str, ...] = ()
    """The systems that existed before the run, and that it did not delete."""
    client_sides: dict[str, tuple[tuple[str, ...], ...]] = {}
    """The sets of members that clients were meant to reach during each fault.

    Each set is one side of the cut.
    """
    reasons: tuple[str, ...] = ()
    """Why the run does not count, as far as the operator saw it; empty when all went well."""
    load_started_at: str | None = None
    """The wall time at which the history's `time` is 0; None when no load ever ran."""
    history_complete: bool = False
    """The load finished and its history was collected whole."""
    missed: int = 0
    """Operations that were due and that no client was free to start within a second."""
    load_name: str = ""
    """The name of the run's LoadTest. Empty without one."""
    load_shaped: bool = False
    """The locustfile's own LoadTestShape set the number of users."""
    check_deadline_s: float = 60.0
    """How long the judge may take with all its checks."""
    versions: dict[str, str] = {}
    substitutions: tuple[str, ...] = ()
    """See `VerdictDocument.substitutions`."""
    cpu: tuple[MachineCpu, ...] = ()
    """See `VerdictDocument.cpu`."""
    traffic: tuple[FaultTraffic, ...] = ()
    """See `VerdictDocument.traffic`."""
    links: tuple[Link, ...] | None = None
    """The links between member pods, in a run of a service without faults. None if not measured.

    Those that carry work come first, and within each kind the busiest.
    """
    links_unmeasured: str = ""
    """Why `links` is None, or lacks the calls to some pod, although the run tried to measure them."""
    calls: tuple[CallsRecord, ...] = ()
    """The record of calls of each HTTP fault of the timeline."""
    workloads: dict[str, str] = {}
    """The name of each member's workload, for members that the lab did not create."""
    sticky: tuple[str, ...] = ()
    """The members behind the loaded Service at the end, if it keeps each client on one of them."""
    crashes: tuple[Crash, ...] = ()
    """The members' containers that had crashed, and were not ready again at the end."""
    unready: tuple[UnreadyContainer, ...] = ()
    """The containers of the user's own pods that the faults left unready at the end."""
    not_serving: dict[str, str] = {}
    """Why a member of the store did not serve at the end of the settling, by its name."""
    endpoints: EndpointsRecord | None = None
    """None unless the load went to a Service, or if not measured."""
    restarts: RestartsRecord | None = None
    """None if not measured, as in simulations."""
    corrupted: tuple[str, ...] = ()
    """The pods whose files a fault corrupted."""
    history_bytes: int = 0
    """The size of the history as it was collected; 0 before that, or if not measured."""
    event_count: int = 0
    """The number of events when this record was written; more may follow. 0 if not measured."""
    early_end: EarlyEnd | None = None
    """The abort or the refused fault that ended the timeline, if there was one."""
    pull_s: float = 0.0
    """The time spent on pulling images that did not count against the timeout."""
    aftermath: Aftermath | None = None
    """None unless the scenario expects `workResumes` or `errorsStop`, and the run got as far as settling."""
    limit: Limit | None = None
    """The result of the load's search for the highest rate; None unless one began."""
    format: int = RUN_FORMAT

    @cached_property
    def scenario_spec(self) -> RecordedSpec:
        """`spec` as typed values."""
        return read_spec(self.spec)

    @property
    def drawn_faults(self) -> list[FaultRecord]:
        """The faults that a nemesis drew, in this run or in the one whose timeline it replays."""
        spec = self.scenario_spec
        # Faults are numbered from 1: the timeline's entries, their further rounds, and then the nemesis's.
        replayed = {f"{index + 1}" for index, entry in enumerate(spec.timeline) if entry.drawn}
        faults = [fault for fault in self.faults if fault.name.rpartition("-")[2] in replayed]
        if spec.nemesis:
            faults += self.faults[sum(entry.rounds for entry in spec.timeline) :]
        return faults

    @property
    def has_load(self) -> bool:
        """Whether a load wrote the history. Otherwise the systems' own clients wrote it."""
        return bool(self.spec.get("load"))

    @property
    def is_request_load(self) -> bool:
        """Whether the load sent requests to a service. Nothing is known of keys, writes or a leader then."""
        return self.has_load and sends_requests(
            self.spec["load"], self.get_system_spec(self.system_under_load)
        )

    @property
    def workload(self) -> str:
        """The workload of the user's own client. Empty for other loads."""
        return self.scenario_spec.load.workload or ""

    @property
    def abort_reason(self) -> str:
        """Why `abortWhen` ended the run; empty if it did not."""
        return self.early_end.message if self.early_end and self.early_end.cause == "aborted" else ""

    @property
    def system_under_load(self) -> str:
        """The key in `members` of the system that the load was sent to. Empty without a load."""
        if not self.has_load:
            return ""
        system = self.spec["load"].get("system") or {}
        name = str(system.get("name"))
        return name if name in self.members else f"{system.get('kind')}/{name}"

    @property
    def loaded_system(self) -> System[Any] | None:
        """The declaration of the kind of the system under load. None without a load or a known kind."""
        return SYSTEMS.get(self.kinds.get(self.system_under_load, ""))

    @property
    def has_roles(self) -> bool:
        """Whether the members have roles, as a store's do under any load. A service's pods have none."""
        system = self.loaded_system
        return not self.is_request_load or (system is not None and system.clients.takes_locustfile)

    def get_system_spec(self, system: str) -> dict[str, Any]:
        """Returns the system's spec as it ran, or an empty dict if the record does not have it."""
        name = system.rpartition("/")[2]
        kind = self.kinds.get(system, "")
        for manifest in self.spec.get("systems") or ():
            if (manifest.get("metadata") or {}).get("name") == name and kind in ("", manifest.get("kind")):
                return manifest.get("spec") or {}
        return {}

    @property
    def weak_reads(self) -> str:
        """The setting that allows stale reads, as a manifest would write it.

        Empty if reads must not be stale.
        """
        if (self.spec.get("load") or {}).get("reads") == "serializable":
            return "reads: serializable"
        system = self.loaded_system
        if system is None:
            return ""
        return next(filter(None, map(system.checks.weak_reads, self._iter_specs_under_load())), "")

    @property
    def copies_may_lag(self) -> bool:
        """Whether a read may go to a copy that lacks an acknowledged write, by design."""
        if len(self.members.get(self.system_under_load, ())) == 1:
            return False
        system = self.loaded_system
        lag = system is not None and any(map(system.checks.copies_may_lag, self._iter_specs_under_load()))
        return lag or bool(self.weak_reads)

    @property
    def load_profile(self) -> LoadProfile:
        """The load profile of the system under load, or the default if there is no system of a known kind."""
        system = self.loaded_system
        return (
            DEFAULT_PROFILE
            if system is None
            else system.clients.load_profile(self.get_system_spec(self.system_under_load))
        )

    @property
    def glossary(self) -> Sequence[tuple[str, str, str]]:
        """The glossary entries that are specific to the system under load."""
        system = self.loaded_system
        return () if system is None else system.display.glossary

    def _iter_specs_under_load(self) -> Iterator[dict[str, Any]]:
        """Yields the spec of the system under load, initially and after each change."""
        spec = self.get_system_spec(self.system_under_load)
        yield spec
        load = self.spec["load"]["system"] if self.has_load else None
        for change in self.spec.get("changes") or ():
            if (change.get("system") or load) == load:
                spec = apply_merge_patch(spec, change.get("spec") or {})
                yield spec


def write_record(directory: Path, record: RunRecord) -> None:
    """Writes `run.json` atomically."""
    replace_file(directory / RUN_FILE, msgspec.json.format(msgspec.json.encode(record), indent=2))


def mask_secrets(record: RunRecord, secrets: ManifestSecrets, masker: Masker | None = None) -> RunRecord:
    """Returns the record with its specs, reasons and names of files masked, and without data files.

    `masker` is for the texts, if it knows more than the manifest's `secrets`.
    """
    masker = masker or secrets.masker
    return msgspec.structs.replace(
        record,
        spec=omit_data_files(secrets.mask(record.spec)),
        faults=tuple(_mask_fault_secrets(fault, secrets, masker) for fault in record.faults),
        calls=tuple(
            msgspec.structs.replace(calls_record, calls=masker.mask(calls_record.calls))
            for calls_record in record.calls
        ),
        not_serving={member: masker.mask(reason) for member, reason in record.not_serving.items()},
        reasons=tuple(dict.fromkeys(map(masker.mask, record.reasons))),
        early_end=record.early_end and record.early_end.mask(masker.mask),
    )


def _mask_fault_secrets(fault: FaultRecord, secrets: ManifestSecrets, masker: Masker) -> FaultRecord:
    """Returns a copy of the record with secrets masked in its spec and in the texts that quote paths."""
    replace = msgspec.structs.replace
    mask = masker.mask
    fault = replace(fault, spec=secrets.mask(fault.spec))
    if fault.http is not None or "path" in fault.spec:
        fault = replace(fault, does=mask(fault.does))  # It has the path that was matched.
    if not any(failure.unfollowed for failure in fault.power_failures):
        return fault
    failures = []
    for failure in fault.power_failures:
        files = tuple(replace(file, path=mask(file.path)) for file in failure.unfollowed)
        failures.append(replace(failure, unfollowed=files))
    return replace(
        fault, power_failures=tuple(failures), measured=mask(fault.measured), message=mask(fault.message)
    )


def get_history_bytes(directory: Path) -> int:
    """Returns the size of the run's history, or 0 if it has none."""
    history = directory / HISTORY_FILE
    return history.stat().st_size if history.exists() else 0


def replace_file(path: Path, content: bytes) -> None:
    """Replaces a file atomically, so that readers see either the old content or the new.

    Raises OSError on failure, and leaves the old content in place.
    """
    temporary = path.with_name(path.name + ".part")
    try:
        temporary.write_bytes(content)
        temporary.replace(path)
    except OSError:
        temporary.unlink(missing_ok=True)  # half a file on a full disk
        raise


def drop_teardown_events(events: list[RunEvent]) -> list[RunEvent]:
    """Returns the events up to the phase Done, or all of them if the run never reached that phase.

    Later events belong to the teardown, during which members hand leadership on.
    """
    ends = [event for event in events if event.type == "PhaseChanged" and event.subject == "Done"]
    if not ends:
        return events
    done_ns = parse_wall_ns(ends[0].wall_time)
    return [event for event in events if parse_wall_ns(event.wall_time) <= done_ns]
