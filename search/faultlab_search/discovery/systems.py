"""Decides where the load goes and which pods belong to the system, and explains what is left out."""

import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Final, NamedTuple

from faultlab.contract.labels import LOAD
from faultlab.contract.load import MAX_SEQUENTIAL_KEYS
from faultlab.text import join_names
from faultlab_cli.cluster.kube import Document
from faultlab_cli.errors import CliError
from faultlab_operator.resources.base import API_VERSION
from faultlab_operator.systems.existing.resource import MAX_MEMBERS
from faultlab_operator.systems.external_pods import EXTERNAL_SYSTEM_KIND
from faultlab_search.discovery import vocabulary
from faultlab_search.discovery.inventory import Inventory
from faultlab_search.discovery.replicas import derive_store_name, find_external_primary, group_stores
from faultlab_search.discovery.selectors import build_service_selector, build_store_selector
from faultlab_search.discovery.service_ports import ServicePort
from faultlab_search.discovery.workloads import Workload, select_workloads

_LOGIN: Final = re.compile(r"([^=]+)=([a-z0-9](?:[-a-z0-9.]{0,251}[a-z0-9])?)")
_TOO_MANY_PODS: Final = f"does not fit: a system has at most {MAX_MEMBERS} pods"
_TOOL: Final = "monitors or administers the others, and serves no users"


_APPENDS: Final = {"mix": {"read": 20, "write": 0, "append": 80}, "keys": {"count": 20}}
_NEW_KEYS: Final = {
    "mix": {"read": 20, "write": 80},
    "keys": {"distribution": "sequential", "count": MAX_SEQUENTIAL_KEYS},
}
"""Loads that overwrite nothing, so that no later write covers a loss. etcd has no lists to append to."""


class System(NamedTuple):
    """A service or a store that runs in the namespace, as an ExistingSystem with a load."""

    name: str
    spec: Document
    load: Document
    members: Sequence[Workload]
    port: ServicePort | None = None
    """The port that gets a service's load; None for a store."""

    def build_scenario(self, namespace: str) -> Document:
        """Returns a Scenario with the system and its load, and without faults."""
        # A workload's name may begin with a digit, and a system's may not.
        name = shorten_name(self.name if self.name[0].isalpha() else f"the-{self.name}")
        return {
            "apiVersion": API_VERSION,
            "kind": "Scenario",
            "metadata": {"name": namespace[:38].rstrip("-"), "namespace": namespace},
            "spec": {
                "systems": [{"kind": EXTERNAL_SYSTEM_KIND, "metadata": {"name": name}, "spec": self.spec}],
                "load": {"system": {"kind": EXTERNAL_SYSTEM_KIND, "name": name}, **self.load},
            },
        }


@dataclass
class Choice:
    """One service, or else the stores that can be tested, with notes for the user."""

    remarks: list[str]
    """What is left out, and why."""
    systems: list[System] = field(default_factory=list)
    prerequisites: list[str] = field(default_factory=list)
    """What the user has to do before a load can run."""


def choose_systems(
    inventory: Inventory, service: str | None, logins: Sequence[str], *, watches_links: bool
) -> Choice:
    """Returns what to test in the namespace. Raises CliError if there is nothing.

    `service` is NAME or NAME:PORT, and each of `logins` is STORE=SECRET. With `watches_links`, a workload
    belongs to the system even if no manifest links it to another, because a run will show what it calls.
    """
    secrets = _parse_logins(inventory, logins)
    choice = Choice(list(inventory.left_out))
    port = _find_named_port(inventory, service) if service else _choose_best_port(inventory)
    if port is None:
        _add_stores(choice, inventory, group_stores(inventory), secrets)
    elif stores := _find_stores_behind(port, inventory):
        _add_stores(choice, inventory, stores, secrets)
    else:
        _add_service(choice, inventory, port, watches_links=watches_links)
    if not choice.systems:
        raise CliError(
            f"found nothing to test in namespace {inventory.namespace}: expected pods behind a Service for "
            "HTTP, or a Redis, etcd or PostgreSQL" + "".join(f"\n  {remark}" for remark in choice.remarks)
        )
    return choice


def shorten_name(name: str) -> str:
    """Shortens a name and replaces its dots, because the lab derives the names of a run's objects from it."""
    return name.replace(".", "-")[:48].rstrip("-")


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
    choice: Choice, inventory: Inventory, stores: Sequence[Sequence[Workload]], secrets: Mapping[str, str]
) -> None:
    """Adds to the choice each testable store, and its prerequisites.

    Every other workload gets a remark.
    """
    for group in stores:
        if reason := _explain_untestable(group, inventory, secrets):
            choice.remarks.append(f"the store of {', '.join(workload.name for workload in group)} {reason}")
            continue
        name = derive_store_name(group, inventory)
        secret = secrets.get(name, group[0].login.secret)
        choice.systems.append(_build_store(name, group, inventory, secret))
        if secret:
            label = f"kubectl -n {inventory.namespace} label secret {secret} {LOAD}=enabled"
            choice.prerequisites.append(f"Allow the lab to use the login of {name}: {label}")
        else:
            choice.prerequisites.append(
                f"No login for {name} shows in its settings; if it has one, add --login {name}=SECRET."
            )
    if choice.systems:
        choice.prerequisites.append("The load writes its own keys into the store, and leaves them there.")
    for workload in inventory.workloads:
        if not any(workload in group for group in stores):
            choice.remarks.append(f"{workload.title} {_explain_not_loaded(workload, inventory)}")


def _explain_untestable(group: Sequence[Workload], inventory: Inventory, logins: Mapping[str, str]) -> str:
    """Returns why the store cannot be tested, as the rest of a sentence that begins with "the store".

    The result is empty if it can. `logins` has the name of a Secret for some stores, by their names.
    """
    first = group[0]
    name = derive_store_name(group, inventory)
    assert first.server is not None
    store = first.server.store
    if store.speaks is None:
        return f"is {store.title}, which the lab can test only through a service that uses it"
    if build_store_selector(group, inventory) is None:
        return "has no label that selects its pods and no others: give them one"
    if len({member.server.port for member in group if member.server}) > 1:
        return "listens on different ports, and a system has one"
    if sum(member.replicas for member in group) > MAX_MEMBERS:
        return _TOO_MANY_PODS
    if not all(member.restarts_containers for member in group):
        return "would not start again after a kill, because of its restartPolicy"
    if host := find_external_primary(group, inventory):
        return f"is a replica of {host}, which is not in this namespace"
    if _are_unrelated_copies(group):
        return f"has {first.replicas} pods, and nothing shows that they replicate each other"
    if first.login.needs_tls:
        return "speaks TLS: write an ExistingSystem with its CA in `tls`"
    if first.login.required and not (first.login.secret or name in logins):
        return (
            "asks for a login, but names no Secret with the keys username and password. Make one: "
            f"kubectl -n {inventory.namespace} create secret generic {name}-login "
            f"--from-literal=username={first.login.user} --from-literal=password=PASSWORD, "
            f"and add --login {name}={name}-login"
        )
    return ""


def _are_unrelated_copies(group: Sequence[Workload]) -> bool:
    """Returns whether the store consists of several identical pods that show no sign of replication."""
    first = group[0]
    assert first.server is not None
    are_copies = first.kind in ("Deployment", "DaemonSet") and first.replicas > 1 and len(group) == 1
    return are_copies and not (first.server.peers or first.server.sharded or first.primary)


def _build_store(name: str, group: Sequence[Workload], inventory: Inventory, secret: str | None) -> System:
    """Returns the store that these workloads make up. `secret` has its login."""
    server = group[0].server
    assert server is not None
    store = server.store
    spec: Document = {"selector": build_store_selector(group, inventory), "speaks": store.speaks}
    if server.port != store.port:
        spec["port"] = server.port
    if secret:
        spec["credentials"] = {"secretName": secret}
        if database := group[0].login.database:
            spec["database"] = database
    load = {
        "users": 12,
        "arrival": {"mode": "constantRate", "operationsPerSecond": 200},
        **(_NEW_KEYS if store.speaks == "etcd" else _APPENDS),
    }
    return System(name, spec, load, group)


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


def _add_service(choice: Choice, inventory: Inventory, port: ServicePort, *, watches_links: bool) -> None:
    """Adds to the choice the service behind the port, with its remarks and prerequisites.

    Adds only remarks if the service has too many pods or its pods cannot be selected.
    """
    front = port.workload
    if front.replicas > MAX_MEMBERS:
        choice.remarks.append(f"{front.title} {_TOO_MANY_PODS}")
        return
    candidates = _choose_members(choice, inventory, front, watches_links=watches_links)
    members = _keep_selectable(choice, inventory, candidates)
    if not members:
        return
    selector = build_service_selector(members, inventory)
    system = {
        "selector": selector,
        "speaks": "http" if port.takes_http else "tcp",
        "service": {"name": port.service, "port": port.port},
    }
    selected = select_workloads(selector, inventory.workloads)
    choice.systems.append(System(port.service, system, {"users": 10}, selected, port))
    if brokers := [member.name for member in members if member.may_be_broker]:
        choice.prerequisites.append(
            f"A job that passes through {join_names(brokers)} can be lost or done twice while every request "
            "succeeds. To see that, add an audit to the Locust file (docs/audits.md)."
        )
    if port.protocol == "unknown":
        choice.prerequisites.append(f"If port {port.port} is not HTTP, write `speaks: tcp`.")
    elif not port.takes_http:
        choice.prerequisites.append(
            f"Port {port.port} speaks {port.protocol}, so the Locust file needs a client for it."
        )


def _choose_members(
    choice: Choice, inventory: Inventory, front: Workload, *, watches_links: bool
) -> list[Workload]:
    """Returns the system's workloads: the front, the stores, what the front calls, and then the rest.

    Adds a remark to the choice for each workload that does not belong or no longer fits.
    """
    members = [front]
    reached = inventory.compute_distances(front)
    for workload in sorted(
        inventory.workloads, key=lambda workload: (workload.store is None, workload not in reached)
    ):
        if workload is front:
            continue
        if reason := _explain_not_member(workload, inventory, watches_links=watches_links):
            choice.remarks.append(f"{workload.title} {reason}")
        elif sum(member.replicas for member in (*members, workload)) > MAX_MEMBERS:
            choice.remarks.append(f"{workload.title} {_TOO_MANY_PODS}")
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


def _keep_selectable(choice: Choice, inventory: Inventory, candidates: Sequence[Workload]) -> list[Workload]:
    """Returns as many of the workloads as one selector can tell from all other pods, the first included.

    Adds a remark to the choice for each workload that is dropped.
    """
    front = candidates[0]
    # For each label of the front, the workloads that have it too.
    sharing = [
        [workload for workload in candidates if key in workload.labels] for key in sorted(front.labels)
    ]
    groups = [list(candidates), *sorted(sharing, key=len, reverse=True), [front]]
    members = next((group for group in groups if build_service_selector(group, inventory)), [])
    for workload in candidates:
        if workload not in members:
            choice.remarks.append(
                f"{workload.title} has no label that tells its pods from those that are left out"
            )
    return members
