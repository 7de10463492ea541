"""Decides where the load goes and which pods belong to the system, and explains what is left out."""

import re
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Final

from faultlab.contract.labels import CHAOS, LOAD
from faultlab.contract.replacement import CONSENT_LABEL, POLICY_NAME
from faultlab.text import join_names
from faultlab_cli.errors import CliError
from faultlab_operator.common.workloads import abbreviate_names
from faultlab_operator.systems.existing.resource import MAX_MEMBERS
from faultlab_search.discovery import vocabulary
from faultlab_search.discovery.data_safety import DataRule
from faultlab_search.discovery.documents import Document, build_scenario, number_duplicates
from faultlab_search.discovery.inventory import Inventory
from faultlab_search.discovery.replicas import derive_store_name, group_stores
from faultlab_search.discovery.selectors import build_service_selector
from faultlab_search.discovery.service_experiments import ServiceExperiments
from faultlab_search.discovery.service_ports import ServicePort
from faultlab_search.discovery.store_experiments import build_store_scenarios, explain_untestable
from faultlab_search.discovery.workloads import Workload, select_workloads

_LOGIN: Final = re.compile(r"([^=]+)=([a-z0-9](?:[-a-z0-9.]{0,251}[a-z0-9])?)")
_RECONNECT_EVERY: Final = "2s"
"""How often the load's users reconnect: several times within a fault."""
_TOO_MANY_PODS: Final = f"does not fit: a system has at most {MAX_MEMBERS} pods"
_TOOL: Final = "monitors or administers the others, and serves no users"


@dataclass
class Plan:
    """The scenarios proposed for a namespace, with notes for the user."""

    service_port: ServicePort | None = None
    """The port that gets the load; None if the scenarios load stores directly."""
    scenarios: list[Document] = field(default_factory=list)
    members: list[Workload] = field(default_factory=list)
    remarks: list[str] = field(default_factory=list)
    """What is not tested, and why."""
    prerequisites: list[str] = field(default_factory=list)
    """What the user has to do before the scenarios can run."""


def build_plan(
    inventory: Inventory,
    service: str | None = None,
    logins: Sequence[str] = (),
    *,
    watches_links: bool = False,
    optional: Collection[str] = (),
    disposable: Collection[str] = (),
    allows_data_loss: bool = False,
) -> Plan:
    """Proposes scenarios for the inventory. Raises CliError if there is nothing to test.

    `service` is NAME or NAME:PORT, and each of `logins` is STORE=SECRET. With `watches_links`, a workload
    belongs to the system even if no manifest links it to another, because a run will show what it calls.
    The other arguments are the options of the same names.
    """
    secrets = _parse_logins(inventory, logins)
    plan = Plan(remarks=list(inventory.left_out))
    port = _find_named_port(inventory, service) if service else _choose_best_port(inventory)
    if port is None:
        _add_stores(plan, inventory, group_stores(inventory), secrets)
    elif stores := _find_stores_behind(port, inventory):
        _add_stores(plan, inventory, stores, secrets)
    else:
        _add_service(plan, inventory, port, optional, watches_links=watches_links)
    if not plan.scenarios:
        raise CliError(
            f"found nothing to test in namespace {inventory.namespace}: expected pods behind a Service for "
            "HTTP, or a Redis, etcd or PostgreSQL" + "".join(f"\n  {remark}" for remark in plan.remarks)
        )
    number_duplicates(plan.scenarios)
    front = plan.service_port.workload if plan.service_port else None
    options = {"--disposable": disposable, "--optional": optional}
    check_workload_names(plan.members, front, options, is_service=front is not None)
    if not allows_data_loss:
        _leave_out_restarts(plan, disposable)
    plan.prerequisites[:0] = _describe_consents(plan, inventory)
    if policies := _find_network_policies(plan.members, inventory):
        plan.prerequisites.append(
            f"NetworkPolicies select these pods ({join_names(abbreviate_names(policies))}). "
            "Make sure that they admit the "
            "load's pod, and UDP ports 32768-60999 in both directions among these pods and the load. "
            "Otherwise partitions and network faults are refused, because their probes cannot pass."
        )
    if unready := [member.name for member in plan.members if member.ready < member.replicas]:
        plan.prerequisites.append(
            f"A scenario begins when all pods are ready; those of {join_names(unready)} are not yet."
        )
    return plan


def check_workload_names(
    members: Sequence[Workload],
    front: Workload | None,
    options: Mapping[str, Collection[str]],
    *,
    is_service: bool,
) -> None:
    """Raises CliError unless each option names members, and `--optional` only dependencies of the `front`."""
    names = [member.name for member in members]
    for option, chosen in options.items():
        for name in chosen:
            if name not in names:
                raise CliError(
                    f"{option} {name[:100]}: expected a workload ({', '.join(names) or 'there is none'})"
                )
            if option == "--optional" and (not is_service or (front and front.name == name)):
                raise CliError(
                    "--optional: expected a dependency of a service, and not what the load goes to"
                )


def _leave_out_restarts(plan: Plan, disposable: Collection[str]) -> None:
    """Replaces each scenario that `find` would not run by a remark. Raises CliError if none is left."""
    refusals = []
    for scenario in list(plan.scenarios):
        spec = scenario["spec"]
        members = select_workloads(spec["systems"][0]["spec"]["selector"], plan.members)
        # The manifests need not show every call, so any member may depend on a fault's target.
        if refusal := DataRule(members=members, disposable=disposable).find_refusal(
            spec["timeline"], members
        ):
            plan.scenarios.remove(scenario)
            refusals.append(f"{scenario['metadata']['name']}, because {refusal}")
    if not plan.scenarios:
        raise CliError("\n  ".join(["every scenario needs your permission:", *refusals]))
    plan.remarks += refusals


def _find_network_policies(workloads: Sequence[Workload], inventory: Inventory) -> list[str]:
    """Returns the names of the NetworkPolicies that select a pod of these workloads."""
    return sorted(
        policy["metadata"]["name"]
        for policy in inventory.network_policies
        if select_workloads((policy.get("spec") or {}).get("podSelector") or {}, workloads)
    )


def _parse_logins(inventory: Inventory, logins: Sequence[str]) -> dict[str, str]:
    """Parses `STORE=SECRET` options into the Secret's name by the store's name.

    Raises CliError for another form or an unknown store.
    """
    stores = [derive_store_name(group, inventory) for group in group_stores(inventory)]
    secrets = {}
    for login in logins:
        match = _LOGIN.fullmatch(login)
        if match is None or match[1] not in stores:
            known = ", ".join(stores) or "there is none"
            raise CliError(
                f"--login {login[:100]}: expected STORE=SECRET, the names of a store ({known}) and a Secret"
            )
        secrets[match[1]] = match[2]
    return secrets


def _describe_consents(plan: Plan, inventory: Inventory) -> Iterator[str]:
    """Yields the instructions for the labels that the namespace still needs for these scenarios."""
    label = f"kubectl label namespace {inventory.namespace}"
    if not inventory.allows_faults:
        yield f"Allow faults there: {label} {CHAOS}=enabled"
    removes_pods = any(
        manifest["spec"]["timeline"][0]["fault"]["kind"] == "PodFault" for manifest in plan.scenarios
    )
    if removes_pods and not inventory.checks_authors and inventory.labels.get(CONSENT_LABEL) != "enabled":
        known = inventory.checks_authors is not None
        prefix = "Allow" if known else f"Unless the cluster has the admission policy {POLICY_NAME}, allow"
        yield f"{prefix} the lab to replace pods there: {label} {CONSENT_LABEL}=enabled"


def _choose_best_port(inventory: Inventory) -> ServicePort | None:
    """Returns the HTTP port at which users most likely arrive, or None if the default load can use none."""
    usable = [
        port
        for port in inventory.service_ports
        if port.protocol == "HTTP"
        and port.workload.purpose == "service"
        and port.workload.replicas <= MAX_MEMBERS
    ]
    fronts = {port.workload for port in usable}

    def rank_port(port: ServicePort) -> tuple[int, ...]:
        workload = port.workload
        return (
            port.route is not None,
            port.route is not None and port.route.is_root,
            port.type == "LoadBalancer",
            # A backend is often given a NodePort for debugging, so its callers count for more.
            not fronts.intersection(inventory.list_callers(workload)),
            port.type == "NodePort",
            any(vocabulary.FRONT.search(name) for name in (port.service, workload.name)),
            len(inventory.compute_distances(workload)),
            port.type != "Headless",
        )

    return max(usable, key=rank_port, default=None)


def _find_named_port(inventory: Inventory, name: str) -> ServicePort:
    """Returns the port that `--service` names as SERVICE or SERVICE:PORT, preferring an HTTP port.

    Raises CliError if none matches.
    """
    ranked = sorted(
        inventory.service_ports, key=lambda port: (port.protocol != "HTTP", port.protocol == "metrics")
    )
    for port in ranked:
        if name in (port.service, f"{port.service}:{port.port}"):
            return port
    known = ", ".join(f"{port.service}:{port.port}" for port in ranked) or "there is none"
    raise CliError(f"--service {name}: expected a Service in front of a workload ({known})")


def _find_stores_behind(port: ServicePort, inventory: Inventory) -> list[list[Workload]]:
    """Returns the stores that the lab can load directly, if the port leads to a store or to its pooler.

    The list is empty for any other port. A pooler whose store is unknown counts as leading to all stores.
    """
    if port.workload.purpose not in ("store", "pooler"):
        return []
    stores = [group for group in group_stores(inventory) if group[0].store and group[0].store.speaks]
    reached = inventory.compute_distances(port.workload).keys()
    is_unknown = port.workload.purpose == "pooler" and len(reached) == 1
    return [group for group in stores if is_unknown or reached & set(group)]


def _add_stores(
    plan: Plan, inventory: Inventory, stores: Sequence[Sequence[Workload]], secrets: Mapping[str, str]
) -> None:
    """Adds to the plan the scenarios, members and prerequisites for each testable store.

    Every other workload gets a remark.
    """
    for group in stores:
        if reason := explain_untestable(group, inventory, secrets):
            plan.remarks.append(f"the store of {', '.join(workload.name for workload in group)} {reason}")
            continue
        name = derive_store_name(group, inventory)
        plan.members += group
        plan.scenarios += build_store_scenarios(group, inventory, secrets)
        if secret := secrets.get(name, group[0].login.secret):
            label = f"kubectl -n {inventory.namespace} label secret {secret} {LOAD}=enabled"
            plan.prerequisites.append(f"Allow the lab to use the login of {name}: {label}")
        else:
            plan.prerequisites.append(
                f"No login for {name} shows in its settings; if it has one, add --login {name}=SECRET."
            )
    if plan.scenarios:
        plan.prerequisites.append("The load writes its own keys into the store, and leaves them there.")
    for workload in inventory.workloads:
        if not any(workload in group for group in stores):
            plan.remarks.append(f"{workload.title} {_explain_not_loaded(workload, inventory)}")


def _explain_not_loaded(workload: Workload, inventory: Inventory) -> str:
    """Returns why no load reaches a workload, as a phrase that follows the workload's name."""
    if workload.purpose == "tool":
        return _TOOL
    if workload.purpose == "pooler":
        return "is a pooler: the load connects to the store's own pods"
    if workload.replicas > MAX_MEMBERS:
        return _TOO_MANY_PODS
    ports = [
        port for port in inventory.service_ports if port.workload is workload and port.protocol != "metrics"
    ]
    if not ports:
        return "has no Service for its clients, so no load can reach it"
    if workload.store or any(port.protocol == "HTTP" for port in ports):
        return "is not behind the Service that you chose"
    option = f"--service {ports[0].service}:{ports[0].port}"
    if ports[0].protocol == "unknown":
        return f"has no port that looks like HTTP. If it has one, write {option}"
    return (
        f"speaks {ports[0].protocol}, and the default load does not. With a client in a Locust file: {option}"
    )


def _add_service(
    plan: Plan, inventory: Inventory, port: ServicePort, optional: Collection[str], *, watches_links: bool
) -> None:
    """Adds to the plan the members, scenarios, remarks and prerequisites for the service behind the port.

    Adds only remarks if the service has too many pods or its pods cannot be selected.
    """
    front = port.workload
    if front.replicas > MAX_MEMBERS:
        plan.remarks.append(f"{front.title} {_TOO_MANY_PODS}")
        return
    candidates = _choose_members(plan, inventory, front, watches_links=watches_links)
    members = _keep_selectable(plan, inventory, candidates)
    if not members:
        return
    system = {
        "selector": build_service_selector(members, inventory),
        "speaks": "http" if port.takes_http else "tcp",
        "service": {"name": port.service, "port": port.port},
    }
    experiments = ServiceExperiments(inventory, port, members, optional)
    plan.service_port = port
    plan.members = members
    for proposal in experiments.propose_all():
        load = {"reconnectEvery": _RECONNECT_EVERY} if proposal.reconnects else {}
        plan.scenarios.append(build_scenario(inventory.namespace, proposal, port.service, system, load))
    plan.remarks += experiments.remarks
    spared = [member for member in members if member not in experiments.hit]
    if served := [member.name for member in spared if member.store or inventory.is_served(member)]:
        plan.remarks.append(
            f"{join_names(served)}, to keep the list short: copy a scenario and change its target"
        )
    if unserved := [member.name for member in spared if not member.store and not inventory.is_served(member)]:
        plan.remarks.append(
            f"{join_names(unserved)}: behind no Service, so a fault there would not show in requests"
        )
    if brokers := [member.name for member in members if member.may_be_broker]:
        plan.prerequisites.append(
            f"A job that passes through {join_names(brokers)} can be lost or done twice while every request "
            "succeeds. To see that, add an audit to the Locust file (docs/audits.md)."
        )
    if port.protocol == "unknown":
        plan.prerequisites.append(f"If port {port.port} is not HTTP, write `speaks: tcp`.")
    elif not port.takes_http:
        plan.prerequisites.append(
            f"Port {port.port} speaks {port.protocol}, so the Locust file needs a client for it."
        )


def _choose_members(
    plan: Plan, inventory: Inventory, front: Workload, *, watches_links: bool
) -> list[Workload]:
    """Returns the system's workloads: the front, the stores, what the front calls, and then the rest.

    Adds a remark to the plan for each workload that does not belong or no longer fits.
    """
    members = [front]
    reached = inventory.compute_distances(front)
    for workload in sorted(
        inventory.workloads, key=lambda workload: (workload.store is None, workload not in reached)
    ):
        if workload is front:
            continue
        if reason := _explain_not_member(workload, inventory, watches_links=watches_links):
            plan.remarks.append(f"{workload.title} {reason}")
        elif sum(member.replicas for member in (*members, workload)) > MAX_MEMBERS:
            plan.remarks.append(f"{workload.title} {_TOO_MANY_PODS}")
        else:
            members.append(workload)
    return members


def _explain_not_member(workload: Workload, inventory: Inventory, *, watches_links: bool) -> str:
    """Returns why the workload is left out of the system, as the end of a sentence; empty if it belongs."""
    if workload.purpose == "tool":
        return _TOOL
    if watches_links or workload.store or inventory.is_served(workload) or inventory.is_worker(workload):
        return ""
    return "has no Service, so a fault there would not show in requests"


def _keep_selectable(plan: Plan, inventory: Inventory, candidates: Sequence[Workload]) -> list[Workload]:
    """Returns as many of the workloads as one selector can tell from all other pods, the first included.

    Adds a remark to the plan for each workload that is dropped.
    """
    front = candidates[0]
    # For each label of the front, the workloads that have it too.
    sharing = [
        [workload for workload in candidates if key in workload.labels] for key in sorted(front.labels)
    ]
    choices = [list(candidates), *sorted(sharing, key=len, reverse=True), [front]]
    members = next((choice for choice in choices if build_service_selector(choice, inventory)), [])
    for workload in candidates:
        if workload not in members:
            plan.remarks.append(
                f"{workload.title} has no label that tells its pods from those that are left out"
            )
    return members
