"""Decides what `find` tests: the Scenario that every run starts from, and the workloads behind it."""

import contextlib
import copy
from collections.abc import Collection, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property
from pathlib import Path
from typing import Final

import yaml

from faultlab.contract.labels import CHAOS, SYSTEM_KIND, SYSTEM_NAME
from faultlab.contract.replacement import CONSENT_LABEL
from faultlab.masking import mask_text
from faultlab.text import join_names
from faultlab_cli.alternatives.variants import RunRequest, apply_request
from faultlab_cli.cluster.kube import Document, Kube
from faultlab_cli.discovery.data_safety import DataRule
from faultlab_cli.discovery.data_search import DataSearch
from faultlab_cli.discovery.harms import Harm, select_by_labels
from faultlab_cli.discovery.inventory import Inventory, build_inventory, read_inventory
from faultlab_cli.discovery.proposals import build_plan
from faultlab_cli.discovery.service_ports import ServicePort
from faultlab_cli.discovery.workloads import Workload, select_workloads
from faultlab_cli.errors import CliError
from faultlab_cli.library import SCENARIOS, SUFFIXES
from faultlab_cli.manifest_files import Manifest
from faultlab_cli.runs.scenario_file import select_scenarios
from faultlab_cli.validation.destination import Destination
from faultlab_cli.validation.locations import locate
from faultlab_cli.validation.mistakes import raise_for_mistakes
from faultlab_kube.errors import InputError
from faultlab_operator.common.masking import mask_manifest
from faultlab_operator.judge.check_registry import ANOMALIES, find_check_for_anomaly
from faultlab_operator.judge.invariants import INVARIANTS
from faultlab_operator.overrides import apply_overrides, get_list_entries
from faultlab_operator.resources.base import API_VERSION
from faultlab_operator.resources.duration import Duration
from faultlab_operator.runs.record import sends_requests
from faultlab_operator.systems.external_pods import EXTERNAL_SYSTEM_KIND
from faultlab_operator.systems.locks import MUTUAL_EXCLUSION, STALE_WRITES_REFUSED
from faultlab_operator.systems.locks.resource import LockComparison, LockComparisonSpec

MIN_LEASE: Final = Duration("8s")
"""Long enough for a busy kubelet to restart a lock's server."""
_LESSON_FIELDS: Final = ("title", "description", "alternatives", "unpreventable", "invocation", "nemesis")
"""The fields of a Scenario that describe or choose its own faults."""
_CHOSEN_FIELDS: Final = ("timeline", "nemesis", "expect", "timeout", "seed", "cleanup")
"""The fields that `find` writes for each run. A reproducer has them, so their `--set` is not repeated."""


@dataclass(frozen=True)
class Source:
    """The Scenario that every run starts from."""

    written: Document
    """Without the command's options. Reproducers are made from it, since `run` applies the options again."""
    applied: Document
    notes: Sequence[str] = ()
    """What is left out, as sentences."""

    @property
    def spec(self) -> Document:
        """The spec with the command's options applied."""
        return dict(self.applied["spec"])

    @property
    def load(self) -> Document:
        """The spec's load. A LockComparison has its own clients, so its load only names the system."""
        if load := self.spec.get("load"):
            return dict(load)
        (comparison,) = _list_comparisons(self.spec)
        return {"system": {"kind": comparison["kind"], "name": comparison["metadata"]["name"]}}


@dataclass(frozen=True)
class Subject:
    """The system under test."""

    source: Source
    namespace: str
    system: Document
    """The spec of the system under load."""
    is_disposable: bool
    """Whether each run creates the system's pods anew, so that no damage lasts."""
    inventory: Inventory | None = None
    members: Sequence[Workload] = field(default_factory=tuple)
    """The system's workloads. Empty for the lab's own kinds of systems."""
    protected: Sequence[str] = ()
    """The names of the workloads that the user says have data that the lab cannot see."""
    disposable: Sequence[str] = ()
    """The names of the workloads whose data the user can lose."""
    existing: Inventory | None = None
    """What runs in the namespace already, if `inventory` does not say so and faults can reach it."""
    search: DataSearch | None = None
    is_discovered: bool = False
    """Whether the lab has written the Scenario, from what runs in the namespace."""
    port: ServicePort | None = None
    """The port that gets the load, if the lab has chosen it."""
    is_copy: bool = False
    """Whether the lab has started the workloads from a Compose file, and so may destroy their data."""
    has_generated_load: bool = False
    left_out_operations: Sequence[str] = ()
    """The operations that a generated load lacks, and that might reach a further workload."""

    def use_generated_load(self, request: RunRequest, left_out: Sequence[str] = ()) -> "Subject":
        """Returns the subject with the request that names a generated Locust file. Raises CliError."""
        source = _apply_options(self.source.written, request, self.source.notes)
        return replace(self, source=source, has_generated_load=True, left_out_operations=left_out)

    def build_data_rule(self, not_http: Collection[str] = (), *, allows_data_loss: bool = False) -> DataRule:
        """Returns the rule that decides what may be done. `not_http` were seen to use another protocol."""
        load, inventory = self.load, self.inventory
        existing = self.existing if self.is_disposable else self.existing or inventory
        everyone = [*existing.workloads, *existing.lab_workloads] if existing else []
        members = self.members
        if not (members or self.is_disposable):
            labels = {SYSTEM_KIND: load["system"]["kind"], SYSTEM_NAME: load["system"]["name"]}
            members = select_by_labels(labels, everyone)
        service = self.system.get("service") or {}
        loaded = (
            (service.get("name", ""), service.get("port")) if self.system.get("speaks") == "http" else None
        )
        own = {
            (manifest["kind"], manifest["metadata"]["name"])
            for manifest in self.source.spec.get("systems") or ()
        }
        return DataRule(
            members=members,
            others=[workload for workload in everyone if workload not in members],
            system=load.get("system"),
            is_store=not (self.is_service and self.members),
            not_http={
                *(inventory.find_not_http(loaded) if inventory else ()),
                *(member for member in members if member.name in not_http),
            },
            search=self.search,
            created=[
                member
                for member in members
                if member.name not in self.protected
                and (
                    self.is_disposable
                    or self.is_copy
                    or ((member.kind, member.name) in own and not member.is_running)
                )
            ],
            creates_system=self.is_disposable,
            is_copy=self.is_copy,
            protected=self.protected,
            disposable=self.disposable,
            allows_data_loss=allows_data_loss,
        )

    def list_restartable(self, rule: DataRule) -> list[str]:
        """Returns the names of the running Deployments that may be restarted to repair the system.

        A restart is no remedy for a store, and a second pod may wait in vain for a volume.
        """
        # A copy is repaired between runs, when no audit misses its files.
        rule = replace(rule, is_copy=False)
        return [
            member.name
            for member in self.members
            if member.kind == "Deployment"
            and member.rolls
            and member.is_running
            and not (member.store or (member.has_volume and not (self.is_copy and member.recreates)))
            and rule.permits(member, Harm.REPLACEMENT)
        ]

    @property
    def load(self) -> Document:
        """The load; see `Source.load`."""
        return self.source.load

    @property
    def is_lock_comparison(self) -> bool:
        """Whether the system is a LockComparison, whose Scenarios have no `load`."""
        return not self.source.spec.get("load")

    @property
    def is_service(self) -> bool:
        """Whether the load sends requests to a service, rather than operations to a store."""
        return sends_requests(self.load, self.system)

    @cached_property
    def front(self) -> Workload | None:
        """The workload behind the Service that gets the load, or None if there is no such Service."""
        service = (self.system.get("service") or {}).get("name", "")
        behind = self.inventory.services.get(service, ()) if self.inventory else ()
        return next((workload for workload in behind if workload in self.members), None)

    @property
    def missing_consent_to_replace(self) -> str:
        """Why pods may not be replaced; empty if they may."""
        inventory = self.inventory
        if self.is_disposable or inventory is None or inventory.checks_authors:
            return ""
        if inventory.labels.get(CONSENT_LABEL) == "enabled":
            return ""
        return f"the namespace lacks the label {CONSENT_LABEL}=enabled"


def is_scenario_argument(argument: str, destination: Destination) -> bool:
    """Returns whether the command's argument names a Scenario. A namespace goes before one of the library."""
    path = Path(argument)
    if path.name != argument or path.suffix in SUFFIXES or path.is_file():
        return True
    namespace = {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": argument}}
    return argument in SCENARIOS.list_names() and not destination.has_object(namespace)


def read_source(request: RunRequest, destination: Destination) -> Source:
    """Reads and validates the Scenario of a file. Raises CliError."""
    file = SCENARIOS.resolve_file(request.file_or_name)
    manifest, *others = select_scenarios(list(map(_wrap_comparison, request.read())), file, request.only)
    if others:
        raise CliError(f"{file} has several Scenarios: choose one with --only NAME")
    written = copy.deepcopy(manifest.document)
    spec = written.get("spec") or {}
    notes = ["The nemesis is left out, because find chooses the faults."] if spec.get("nemesis") else []
    match spec.get("load"):
        case {"system": {"kind": LockComparison.kind_name}}:
            del spec["load"]
            notes.append("The load is left out, because a LockComparison has its own clients.")
    if not spec.get("load"):
        if len(_list_comparisons(spec)) != 1:
            raise CliError(
                f"{file}: find needs a load, whose history shows the failures: write spec.load, or exactly "
                "one LockComparison in spec.systems"
            )
        spec.setdefault("expect", [])
    for name in _LESSON_FIELDS:
        spec.pop(name, None)
    _convert_anomalies(spec)
    source = _apply_options(written, request, notes)
    # Bounds on faults are valid although the timeline is still empty.
    mistakes = destination.find_mistakes({**source.applied, "spec": _add_example_fault(source.spec)})
    raise_for_mistakes(locate(manifest, mistakes), "nothing was started")
    return source if source.spec.get("load") else _lengthen_lease(source, request)


def _lengthen_lease(source: Source, request: RunRequest) -> Source:
    """Returns a comparison's source with a lease in which a server can restart, or else with a warning.

    The lease is kept if `--set` chose it, or if a timeline may depend on it.
    """
    if _get_lease(source).ms >= MIN_LEASE.ms:
        return source
    reason = "a restart or a clock jump shows a second holder only if it takes effect within the lease"
    written = copy.deepcopy(source.written)
    for comparison in _list_comparisons(written["spec"]):
        comparison["spec"] = {**(comparison.get("spec") or {}), "lease": str(MIN_LEASE)}
    note = f"The lease is raised to {MIN_LEASE}, because {reason}. --set lease={_get_lease(source)} keeps it."
    longer = _apply_options(written, request, [*source.notes, note])
    if _get_lease(longer) == MIN_LEASE and not source.spec.get("timeline"):
        return longer
    return replace(source, notes=[*source.notes, f"A lease below {MIN_LEASE} can hide failures: {reason}."])


def _get_lease(source: Source) -> Duration:
    (comparison,) = _list_comparisons(source.spec)
    return LockComparisonSpec.model_validate(comparison.get("spec") or {}).lease


def _list_comparisons(spec: Document) -> list[Document]:
    """Returns the LockComparisons that a Scenario creates."""
    systems = get_list_entries(spec, "systems")
    return [system for system in systems if system.get("kind") == LockComparison.kind_name]


def _wrap_comparison(manifest: Manifest) -> Manifest:
    """Returns a Scenario that creates a copy of a LockComparison, and any other manifest as it is.

    The copy has another name, so that no fault hits the original if that is running.
    """
    match manifest.document:
        case {"kind": LockComparison.kind_name, "metadata": {"name": str(name)} as metadata} as original:
            system = {key: original[key] for key in original if key != "status"}
            system["metadata"] = {"name": f"copy-{name}"[:40].rstrip("-")}
            if isinstance(system.get("spec"), dict):
                system["spec"] = {**system["spec"], "record": True}
            scenario = {
                "apiVersion": API_VERSION,
                "kind": "Scenario",
                "metadata": {key: metadata[key] for key in ("name", "namespace") if key in metadata},
                "spec": {"systems": [system], "warmUp": {"duration": "1s"}, "settle": "1s"},
            }
            return replace(manifest, document=scenario)
    return manifest


def _convert_anomalies(spec: Document) -> None:
    """Replaces each anomaly in the spec's `expect` by the check that finds it.

    Linearizability is left out for reads that are stale by design, because a Scenario may not expect it then.
    """
    if not isinstance(spec.get("expect"), list):
        return
    read_modes = [spec["load"].get("reads")] if isinstance(spec.get("load"), dict) else []
    read_modes += [(system.get("spec") or {}).get("reads") for system in get_list_entries(spec, "systems")]
    is_stale = any(mode in ("stale", "serializable") for mode in read_modes)
    kept = [entry for entry in spec["expect"] if not (is_stale and entry == {"anomaly": "nonLinearizable"})]
    if is_stale and not kept:
        kept = [{"check": "freshReads"}]
    spec["expect"] = list(map(_convert_anomaly, kept))
    if not spec.get("load"):
        # Late writes are always checked. Naming the check makes each run without one Inconclusive.
        spec["expect"] = [
            entry
            for entry in spec["expect"]
            if not (isinstance(entry, dict) and entry.get("check") == STALE_WRITES_REFUSED)
        ] or [{"check": MUTUAL_EXCLUSION}]


def _convert_anomaly(entry: object) -> object:
    """Returns an entry of `expect` with the check that finds its anomaly in place of the anomaly.

    Any other entry is returned as it is, so that validation can report a mistake in it.
    """
    known = [*ANOMALIES, *(invariant.anomaly for invariant in INVARIANTS.values() if invariant.anomaly)]
    if not isinstance(entry, dict) or entry.get("anomaly") not in known:
        return entry
    bounds = {
        key: value
        for key, value in entry.items()
        if key not in ("anomaly", "preventedBy", "adHoc", "forbidden")
    }
    return {"check": find_check_for_anomaly(entry["anomaly"]), **bounds}


def _add_example_fault(spec: Document) -> Document:
    """Returns the spec with a fault that every bound may refer to, if it has no timeline."""
    if spec.get("timeline"):
        return spec
    expect = spec.get("expect")
    counts_calls = isinstance(expect, list) and any(
        isinstance(entry, dict) and entry.get("check") == "amplification" for entry in expect
    )
    kind, effect = (
        ("HttpFault", {"statusCode": 503}) if counts_calls else ("ProcessFault", {"action": "pause"})
    )
    fault = {"kind": kind, "spec": {"mode": "one", **effect, "duration": "1s"}}
    return {**spec, "timeline": [{"at": "1s", "fault": fault}]}


def _apply_options(written: Document, request: RunRequest, notes: Sequence[str]) -> Source:
    """Returns the Scenario as written, and with `--set`, `--locustfile` and the like. Raises CliError."""
    applied = apply_request(copy.deepcopy(written), request).document
    if applied["spec"].get("nemesis"):
        raise CliError("--set nemesis: find chooses the faults, so leave it out")
    if not applied["spec"].get("load") and len(_list_comparisons(applied["spec"])) != 1:
        raise CliError("--set: find needs a load, or exactly one LockComparison in spec.systems")
    _convert_anomalies(applied["spec"])
    return Source(written, applied, notes)


def select_repeated_settings(settings: Sequence[str], applied: Document) -> list[str]:
    """Returns the `--set` values that a reproducer needs again, because they are not written into it.

    A value with a secret is replaced by the word VALUE. `applied` is the scenario with the settings, since
    only that shows what a path such as `env.0.value` leads to.
    """
    repeated, masked = [], mask_manifest(applied)
    for setting in settings:
        path, _, text = setting.partition("=")
        if path.split(".")[0] in _CHOSEN_FIELDS:
            continue
        fragment: object = text
        with contextlib.suppress(yaml.YAMLError):
            fragment = yaml.safe_load(text)
        for name in reversed(path.split(".")):
            fragment = {name: fragment}
        has_secret = mask_manifest(fragment) != fragment or mask_text(setting, "prose") != setting
        with contextlib.suppress(InputError):  # A later setting has removed the field.
            has_secret |= apply_overrides(masked, [setting]) != masked
        repeated.append(f"{path}=VALUE" if has_secret else setting)
    return repeated


def discover_subject(
    kube: Kube,
    namespace: str,
    request: RunRequest,
    service: str | None,
    logins: Sequence[str],
    *,
    has_one_user: bool,
) -> Subject:
    """Returns the service or store that runs in a namespace, with the load that `try` would propose.

    It only reads from the cluster. Raises CliError.
    """
    inventory = read_inventory(kube, namespace, has_one_user=has_one_user)
    plan = build_plan(inventory, service, logins, watches_links=True)
    proposed = plan.scenarios[0]["spec"]
    load = {key: value for key, value in proposed["load"].items() if key != "reconnectEvery"}
    spec = {"systems": proposed["systems"], "load": load}
    if plan.service_port is None:
        if service is None:
            _refuse_to_choose_store(inventory)
        if request.locustfile is not None:
            raise CliError("--locustfile is for a service, and the load goes to a store here: leave it out")
        spec["expect"] = [{"check": "acknowledgedWritesKept"}]
    metadata = {"name": namespace[:38].rstrip("-"), "namespace": namespace}
    written = {"apiVersion": API_VERSION, "kind": "Scenario", "metadata": metadata, "spec": spec}
    system = proposed["systems"][0]["spec"]
    members = select_workloads(system["selector"], inventory.workloads)
    notes = [f"Left out: {remark}." for remark in inventory.left_out]
    if others := [workload.name for workload in inventory.workloads if workload not in members]:
        notes.append(f"Left out: {', '.join(others)}. `faultlab try {namespace}` says why.")
    source = _apply_options(written, request, notes)
    if mistakes := Destination(lambda: kube, namespace=namespace).find_mistakes(source.applied):
        raise CliError("\n  ".join(["these options make the load invalid:", *map(str, mistakes)]))
    return Subject(
        source,
        namespace,
        source.spec["systems"][0]["spec"],
        False,
        inventory,
        members,
        is_discovered=True,
        port=plan.service_port,
    )


def _refuse_to_choose_store(inventory: Inventory) -> None:
    """Raises CliError if the namespace has an application, whose store the load would write to."""
    applications = [workload.name for workload in inventory.workloads if workload.purpose == "service"]
    if not applications:
        return
    choices = [
        f"\n  --service {port.service}:{port.port}{' (the load writes to it)' if port.workload.store else ''}"
        for port in sorted(inventory.service_ports, key=lambda port: port.workload.purpose != "service")
    ]
    raise CliError(
        f"no port of {join_names(applications)} looks like HTTP, and the load goes to an application's store "
        f"only if --service names it. Choose where the load goes:{''.join(choices) or ' add a Service'}"
    )


def locate_subject(kube: Kube, namespace: str, source: Source, *, has_one_user: bool) -> Subject:
    """Returns the system that a file's load goes to, whether the file creates it or it exists already.

    It only reads from the cluster. Raises CliError.
    """
    reference, manifests = source.load["system"], source.spec.get("systems") or []
    own = [
        manifest
        for manifest in manifests
        if (manifest["kind"], manifest["metadata"]["name"]) == (reference["kind"], reference["name"])
    ]
    system = (own[0] if own else _fetch_system(kube, namespace, reference)).get("spec") or {}
    is_external = reference["kind"] == EXTERNAL_SYSTEM_KIND
    has_selector = any("selector" in entry["fault"]["spec"] for entry in source.spec.get("timeline") or ())
    existing = None
    if (is_external or has_selector or not own) and kube.find(f"/api/v1/namespaces/{namespace}") is not None:
        existing = read_inventory(kube, namespace)
    if not is_external:
        return Subject(source, namespace, system, is_disposable=bool(own), existing=existing)
    try:
        created = build_inventory({"metadata": {"name": namespace, "labels": {CHAOS: "enabled"}}}, manifests)
    except (KeyError, TypeError, AttributeError) as error:
        raise CliError(
            "a manifest in spec.systems is incomplete: `faultlab run` says what it lacks"
        ) from error
    selector = system.get("selector")
    if existing and select_workloads(selector, existing.workloads):
        whole = read_inventory(kube, namespace, has_one_user=has_one_user, planned=manifests)
        return Subject(source, namespace, system, False, whole, select_workloads(selector, whole.workloads))
    if members := select_workloads(selector, created.workloads):
        return Subject(source, namespace, system, True, created, members, existing=existing)
    raise CliError(
        f"the selector of {reference['name']} matches no workload, neither in spec.systems nor in namespace "
        f"{namespace}"
    )


def _fetch_system(kube: Kube, namespace: str, reference: Document) -> Document:
    """Returns the system that a load names and its Scenario does not create. Raises CliError."""
    manifest = {"apiVersion": API_VERSION, "kind": reference["kind"], "metadata": {"name": reference["name"]}}
    system = kube.find(kube.find_manifest_resource(manifest).build_path(namespace, reference["name"]))
    if system is None:
        raise CliError(f"there is no {reference['kind']} {reference['name']} in namespace {namespace}")
    return system
