"""Proposes to cut off and to crash each store's leader under the lab's own load, if there is no service."""

from collections.abc import Iterator, Mapping, Sequence
from typing import Final

from faultlab.contract.load import MAX_SEQUENTIAL_KEYS
from faultlab.text import join_names
from faultlab_operator.faults.shapes import SHAPES, Aim
from faultlab_operator.systems.existing.resource import MAX_MEMBERS
from faultlab_search.discovery.documents import FAULT_S, Document, Proposal, build_scenario, choose_container
from faultlab_search.discovery.inventory import Inventory
from faultlab_search.discovery.replicas import derive_store_name, find_external_primary
from faultlab_search.discovery.selectors import build_store_selector
from faultlab_search.discovery.workloads import Workload

_APPENDS: Final = {"mix": {"read": 20, "write": 0, "append": 80}, "keys": {"count": 20}}
_NEW_KEYS: Final = {
    "mix": {"read": 20, "write": 80},
    "keys": {"distribution": "sequential", "count": MAX_SEQUENTIAL_KEYS},
}
"""Loads that overwrite nothing, so that no later write covers a loss. etcd has no lists to append to."""
_CUT_S: Final = 25
"""Longer than the usual failure detector, so that another member takes over."""
_REJOIN_S: Final = 30
"""The time for a deposed leader to rejoin. It drops its writes only then, and Sentinel is slow to tell it."""
_WRITES_KEPT: Final = ({"check": "acknowledgedWritesKept"},)
_USERS: Final = 12


def explain_untestable(group: Sequence[Workload], inventory: Inventory, logins: Mapping[str, str]) -> str:
    """Returns why the store's scenario cannot run, as the rest of a sentence that begins with "the store".

    The result is empty if it can run. `logins` has the name of a Secret for some stores, by their names.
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


def _propose_faults(group: Sequence[Workload], name: str) -> Iterator[Proposal]:
    """Yields the experiments on the store's leader: a cut if it has other members, and a quick restart."""
    first = group[0]
    victim = f"the leader of {name}"
    assert first.store is not None
    promise = f"No write that {first.store.title} has acknowledged should be lost"
    member_names = [member.name for member in group]
    pods_note = f" Its pods are those of {join_names(member_names)}." if len(group) > 1 else ""
    if sum(member.replicas for member in group) > 1:
        cut = SHAPES["partition"]
        yield Proposal(
            f"cut-{name}",
            cut.title.format(victim),
            f"{promise} when another member takes over.{pods_note}",
            cut.build(Aim({"role": "leader"}, _CUT_S)),
            _WRITES_KEPT,
            extra_s=_CUT_S + _REJOIN_S,
            users=_USERS,
            settle_s=_REJOIN_S,
        )
    kill = SHAPES["killAndRestart"]
    yield Proposal(
        f"kill-{name}",
        kill.title.format(victim),
        f"{promise} in a crash.{pods_note}",
        kill.build(Aim({"role": "leader"}, FAULT_S, container=choose_container(group))),
        _WRITES_KEPT,
        extra_s=first.ready_after_s or 0,
        users=_USERS,
    )


def build_store_scenarios(
    group: Sequence[Workload], inventory: Inventory, logins: Mapping[str, str]
) -> list[Document]:
    """Builds the Scenarios for the store that these workloads make up. They share one system and load."""
    name = derive_store_name(group, inventory)
    server = group[0].server
    login = group[0].login
    assert server is not None
    store = server.store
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
    return [
        build_scenario(inventory.namespace, proposal, name, system, load)
        for proposal in _propose_faults(group, name)
    ]
