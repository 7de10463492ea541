"""Finds the workloads that are one store, such as a primary and its replicas. Pure.

A common label is not enough, since all Redises of a namespace may have `app.kubernetes.io/name: redis`. Two
workloads are one store if one's settings name the other, if an operator labels them as one cluster, or if
their selectors differ only in a role or in the number of a shard.
"""

import re
from collections.abc import Sequence
from itertools import chain
from typing import Final

from faultlab_search.discovery.inventory import Inventory
from faultlab_search.discovery.workloads import Workload

_PRIMARY: Final = frozenset({"master", "primary", "leader"})
_REPLICA: Final = frozenset(
    {"replica", "replicas", "slave", "slaves", "follower", "followers", "read", "standby", "secondary"}
)
_CLUSTER: Final = re.compile(r".+/cluster|cluster-name")
"""The label by which an operator says to which of its clusters a pod belongs."""


def group_stores(inventory: Inventory) -> list[list[Workload]]:
    """Groups the workloads by the store that they make up, and leaves out those that run no store.

    In each group the primary comes first.
    """
    groups: list[list[Workload]] = []
    for workload in inventory.workloads:
        if workload.store is None:
            continue
        joined = [group for group in groups if _belongs_to_group(workload, group, inventory)]
        groups = [group for group in groups if group not in joined]
        groups.append([*chain.from_iterable(joined), workload])
    return [sorted(group, key=lambda member: (_is_replica(member), member.name)) for group in groups]


def derive_store_name(group: Sequence[Workload], inventory: Inventory) -> str:
    """Returns the common prefix of the workloads' names, or the first name if the prefix is ambiguous."""
    words = group[0].name.split("-")
    while words and not all(_has_prefix(member.name, "-".join(words)) for member in group):
        words.pop()
    name = "-".join(words)
    taken = any(_has_prefix(workload.name, name) for workload in inventory.workloads if workload not in group)
    return name if name and not taken else group[0].name


def find_external_primary(group: Sequence[Workload], inventory: Inventory) -> str | None:
    """Returns a host outside the namespace from which these workloads replicate.

    Returns None if one of them leads or is etcd, or if any of their peers may be inside the namespace.
    """
    peers: set[str] = set()
    for member in group:
        if not member.server or not member.server.peers or member.server.store.speaks == "etcd":
            return None
        peers |= member.server.peers
    hosts = sorted(peers)
    foreign = [
        host for host in hosts if re.match(r"[a-z].*\.[a-z]", host) and not _resolve_host(host, inventory)
    ]
    return hosts[0] if foreign == hosts else None


def _has_prefix(name: str, prefix: str) -> bool:
    """Returns whether the name equals the prefix, or begins with the prefix and a hyphen."""
    return f"{name}-".startswith(f"{prefix}-")


def _belongs_to_group(workload: Workload, group: Sequence[Workload], inventory: Inventory) -> bool:
    """Returns whether the workload belongs to the same store as any member of the group."""
    return any(_are_same_store(workload, member, inventory) for member in group)


def _are_same_store(first: Workload, second: Workload, inventory: Inventory) -> bool:
    """Guesses whether two workloads form one store, from their cluster labels, then from the peers in their
    settings, then from their other labels.
    """
    assert first.server is not None
    assert second.server is not None
    first_store, second_store = first.server.store, second.server.store
    if (first_store.speaks or first_store.title) != (second_store.speaks or second_store.title):
        return False
    if clusters := [key for key in first.labels if _CLUSTER.fullmatch(key) and key in second.labels]:
        return all(first.labels[key] == second.labels[key] for key in clusters)
    peers = _find_peers(first, inventory), _find_peers(second, inventory)
    if second in peers[0] or first in peers[1]:
        return True
    if any(peers):
        return False  # Settings are stronger evidence than labels.
    if first.server.sharded and second.server.sharded:
        return _get_identity_labels(first, numbered=True) == _get_identity_labels(second, numbered=True)
    return _is_replica(first) != _is_replica(second) and _get_identity_labels(first) == _get_identity_labels(
        second
    )


def _find_peers(workload: Workload, inventory: Inventory) -> list[Workload]:
    """Returns the other workloads that the workload's settings name, by one of their pods or by a Service."""
    assert workload.server is not None
    return [
        peer
        for host in workload.server.peers
        for peer in _resolve_host(host, inventory)
        if peer is not workload
    ]


def _resolve_host(host: str, inventory: Inventory) -> list[Workload]:
    """Returns the workloads that a host name leads to, as the name of a pod or of a Service."""
    name, *domain = host.split(".")
    workloads = [
        workload for workload in inventory.workloads if re.fullmatch(rf"{workload.name}-\d+", name) and domain
    ]
    if domain[:1] in ([], [inventory.namespace]):
        workloads += inventory.services.get(name, ())[:1]
    return workloads


def _split_words(value: str) -> list[str]:
    """Splits a value into lowercase words at hyphens, underscores and dots."""
    return re.split("[-_.]", value.lower())


def _is_replica(workload: Workload) -> bool:
    """Returns whether the workload's name or a label ends in a replica's role.

    `read-cache` is not a replica.
    """
    values = (workload.name, *workload.labels.values())
    return any(_split_words(value)[-1] in _REPLICA for value in values)


def _get_identity_labels(workload: Workload, *, numbered: bool = False) -> set[tuple[str, ...]]:
    """Returns the labels that select the workload, each as a tuple of its key and the words of its value.

    Words for the role and, if `numbered`, the shard number are left out.
    """
    identity = set()
    for key, value in (workload.selector or workload.labels).items():
        words = [word for word in _split_words(value) if word not in _PRIMARY | _REPLICA]
        if numbered:
            words = [word for word in words if not re.fullmatch(r"shard\d*|\d+", word)]
        if words:
            identity.add((key, *words))
    return identity
