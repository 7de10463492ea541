"""Finds the subject that a search's argument names: in a namespace, or behind a Scenario's load."""

from collections.abc import Sequence
from pathlib import Path

from faultlab.contract.labels import CHAOS
from faultlab.text import join_names
from faultlab_cli.alternatives.variants import RunRequest
from faultlab_cli.bundled.library import SCENARIOS, SUFFIXES
from faultlab_cli.cluster.kube import Document, Kube
from faultlab_cli.errors import CliError
from faultlab_cli.validation.destination import Destination
from faultlab_operator.resources.base import API_VERSION
from faultlab_operator.runs.record import sends_requests
from faultlab_operator.systems.external_pods import EXTERNAL_SYSTEM_KIND
from faultlab_search.discovery.inventory import Inventory, build_inventory, read_inventory
from faultlab_search.discovery.systems import choose_systems
from faultlab_search.discovery.workloads import select_workloads
from faultlab_search.find.locks import Locks
from faultlab_search.find.services import Service
from faultlab_search.find.source import apply_options
from faultlab_search.find.stores import Store
from faultlab_search.find.subject import Source, Subject


def is_scenario_argument(argument: str, destination: Destination) -> bool:
    """Returns whether the command's argument names a Scenario. A namespace goes before one of the library."""
    path = Path(argument)
    if path.name != argument or path.suffix in SUFFIXES or path.is_file():
        return True
    namespace = {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": argument}}
    return argument in SCENARIOS.list_names() and not destination.has_object(namespace)


def discover_subject(
    kube: Kube,
    namespace: str,
    request: RunRequest,
    service: str | None,
    logins: Sequence[str],
    *,
    has_one_user: bool,
) -> Subject:
    """Returns the service or store that runs in a namespace, with a default load.

    It only reads from the cluster. Raises CliError.
    """
    inventory = read_inventory(kube, namespace, has_one_user=has_one_user)
    chosen = choose_systems(inventory, service, logins, watches_links=True).systems[0]
    written = chosen.build_scenario(namespace)
    if chosen.port is None:
        if service is None:
            _refuse_to_choose_store(inventory)
        if request.locustfiles:
            raise CliError("--locustfile is for a service, and the load goes to a store here: leave it out")
        written["spec"]["expect"] = [{"check": "acknowledgedWritesKept"}]
    members = select_workloads(chosen.spec["selector"], inventory.workloads)
    notes = [f"Left out: {remark}." for remark in inventory.left_out]
    if others := [workload.name for workload in inventory.workloads if workload not in members]:
        notes.append(f"Left out: {', '.join(others)}. `faultlab try {namespace}` says why.")
    source = apply_options(written, request, notes)
    if mistakes := Destination(lambda: kube, namespace=namespace).find_mistakes(source.applied):
        raise CliError("\n  ".join(["these options make the load invalid:", *map(str, mistakes)]))
    system = source.spec["systems"][0]["spec"]
    return _classify(source, system)(
        source, namespace, system, False, inventory, members, is_discovered=True, port=chosen.port
    )


def _classify(source: Source, system: Document) -> type[Subject]:
    """Returns the kind of subject that the Scenario's load and the system's spec make up."""
    if not source.spec.get("load"):
        return Locks
    return Service if sends_requests(source.load, system) else Store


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
    reference = source.load["system"]
    manifests = source.spec.get("systems") or []
    own = [
        manifest
        for manifest in manifests
        if (manifest["kind"], manifest["metadata"]["name"]) == (reference["kind"], reference["name"])
    ]
    system = (own[0] if own else _fetch_system(kube, namespace, reference)).get("spec") or {}
    is_external = reference["kind"] == EXTERNAL_SYSTEM_KIND
    has_selector = any("selector" in entry["fault"]["spec"] for entry in source.spec.get("timeline") or ())
    subject_type = _classify(source, system)
    existing = None
    if (is_external or has_selector or not own) and kube.find(f"/api/v1/namespaces/{namespace}") is not None:
        existing = read_inventory(kube, namespace)
    if not is_external:
        return subject_type(source, namespace, system, is_created_per_run=bool(own), existing=existing)
    try:
        created = build_inventory({"metadata": {"name": namespace, "labels": {CHAOS: "enabled"}}}, manifests)
    except (KeyError, TypeError, AttributeError) as error:
        raise CliError(
            "a manifest in spec.systems is incomplete: `faultlab run` says what it lacks"
        ) from error
    selector = system.get("selector")
    if existing and select_workloads(selector, existing.workloads):
        whole = read_inventory(kube, namespace, has_one_user=has_one_user, planned=manifests)
        return subject_type(
            source, namespace, system, False, whole, select_workloads(selector, whole.workloads)
        )
    if members := select_workloads(selector, created.workloads):
        return subject_type(source, namespace, system, True, created, members, existing=existing)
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
