"""Proposes to crash each store's leader under the lab's own load, if there is no service to load."""

from collections.abc import Mapping, Sequence
from typing import Final

from faultlab.contract.load import MAX_SEQUENTIAL_KEYS
from faultlab.text import join_names
from faultlab_cli.discovery.documents import (
    Document,
    Proposal,
    build_container_field,
    build_fault,
    build_scenario,
)
from faultlab_cli.discovery.inventory import Inventory
from faultlab_cli.discovery.replicas import derive_store_name, find_external_primary
from faultlab_cli.discovery.selectors import build_store_selector
from faultlab_cli.discovery.workloads import Workload
from faultlab_operator.systems.existing.resource import MAX_MEMBERS

_APPENDS: Final = {"mix": {"read": 20, "write": 0, "append": 80}, "keys": {"count": 20}}
_NEW_KEYS: Final = {
    "mix": {"read": 20, "write": 80},
    "keys": {"distribution": "sequential", "count": MAX_SEQUENTIAL_KEYS},
}
"""Loads that overwrite nothing, so that no later write covers a loss. etcd has no lists to append to."""


def explain_untestable(group: Sequence[Workload], inventory: Inventory, logins: Mapping[str, str]) -> str:
    """Returns why the store's scenario cannot run, as the rest of a sentence that begins with "the store".

    The result is empty if it can run. `logins` has the name of a Secret for some stores, by their names.
    """
    first, name = group[0], derive_store_name(group, inventory)
    assert first.server is not None
    store = first.server.store
    if store.speaks is None:
        return f"is {store.title}, which the lab can test only through a service that uses it"
    if build_store_selector(group, inventory) is None:
        return "has no label that selects its pods and no others: give them one"
    if len({member.server.port for member in group if member.server}) > 1:
        return "listens on different ports, and a system has one"
    if sum(member.replicas for member in group) > MAX_MEMBERS:
        return f"does not fit: a system has at most {MAX_MEMBERS} pods"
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


def build_store_scenario(
    group: Sequence[Workload], inventory: Inventory, logins: Mapping[str, str]
) -> Document:
    """Builds the Scenario that kills the leader of the store that these workloads make up."""
    name, server, login = derive_store_name(group, inventory), group[0].server, group[0].login
    assert server is not None
    store = server.store
    member_names = [member.name for member in group]
    pods_note = f" Its pods are those of {join_names(member_names)}." if len(group) > 1 else ""
    volume_note = "" if group[0].has_volume else " It has no persistent volume, so it may come back empty."
    proposal = Proposal(
        f"kill-{name}",
        f"Kill the leader of {name}",
        f"No write that {store.title} has acknowledged should be lost in a crash.{pods_note}{volume_note}",
        build_fault("ProcessFault", target={"role": "leader"}, **build_container_field(group), action="kill"),
        ({"check": "acknowledgedWritesKept"},),
        extra_s=group[0].ready_after_s or 0,
        users=12,
    )
    system: Document = {"selector": build_store_selector(group, inventory), "speaks": store.speaks}
    if server.port != store.port:
        system["port"] = server.port
    if secret := logins.get(name, login.secret):
        system["credentials"] = {"secretName": secret}
        if login.database:
            system["database"] = login.database
    load = {
        "arrival": {"mode": "constantRate", "operationsPerSecond": 200},
        **(_NEW_KEYS if store.speaks == "etcd" else _APPENDS),
    }
    return build_scenario(inventory.namespace, proposal, name, system, load)
