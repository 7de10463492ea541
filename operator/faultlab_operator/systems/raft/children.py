"""Builds a RaftCluster's ConfigMap, headless Service, StatefulSet and PodDisruptionBudget."""

import math
from dataclasses import dataclass
from typing import Final, Literal

from faultlab.contract.member import PeerAddress, RaftConfig
from faultlab_operator.children.common import (
    Object,
    build_child_labels,
    build_child_metadata,
    build_config_map,
    build_selector_labels,
)
from faultlab_operator.children.members import (
    PEER_KEY_FILE,
    build_data_claim,
    build_disruption_budget,
    build_headless_service,
    build_member_pod,
    build_stateful_set,
    hash_member,
    list_member_mounts,
)
from faultlab_operator.children.memory_limit import add_memory_limit
from faultlab_operator.core.images import DEFAULT_PULLS, PullPolicies
from faultlab_operator.systems.raft.resource import RaftCluster

APP: Final = "raft"
COMPONENT: Final = "member"
EXIT_TIME_S: Final = 4
"""The time that a member needs to exit after its leadership transfer, which takes up to an election
timeout."""
CLIENTS_FOLDER: Final = "/etc/faultlab/clients"
USERS_KEY: Final = "users.json"
"""The key in the Secret that `clientAuth` names."""


@dataclass(frozen=True, slots=True)
class Membership:
    """The membership that is rendered into the children; changing it restarts no member."""

    members: tuple[PeerAddress, ...]
    """The members' addresses, with ids for those that joined later."""
    initial_state: Literal["new", "existing"]
    pods: int
    max_unavailable: int
    """The number of pods that can be evicted at once without losing the majority."""


def build_initial_membership(cluster: RaftCluster, replicas: int) -> Membership:
    """Returns the membership of a new cluster, in which no member has ever run."""
    return Membership(
        list_peer_addresses(cluster, replicas), "new", replicas, count_tolerated_failures(replicas)
    )


def count_tolerated_failures(voters: int) -> int:
    """Returns how many of this many voters can fail while a majority remains."""
    return max(0, (voters - 1) // 2)


def list_member_names(name: str, replicas: int) -> tuple[str, ...]:
    """Returns the members' names, which are also their pods' names."""
    return tuple(f"{name}-{index}" for index in range(replicas))


def list_peer_addresses(cluster: RaftCluster, replicas: int | None = None) -> tuple[PeerAddress, ...]:
    """Returns each member's name and DNS name. `replicas` defaults to the number in the spec."""
    names = list_member_names(cluster.metadata.name, cluster.spec.replicas if replicas is None else replicas)
    return tuple(PeerAddress(name=member, host=get_member_host(cluster, member)) for member in names)


def get_member_host(cluster: RaftCluster, member: str) -> str:
    """Returns the member's DNS name under the cluster's headless Service."""
    return f"{member}.{cluster.metadata.name}.{cluster.metadata.namespace}.svc"


def build_raft_config(cluster: RaftCluster, membership: Membership) -> RaftConfig:
    """Converts a RaftCluster's spec and membership to the settings file that all of its members read."""
    spec = cluster.spec
    return RaftConfig(
        **spec.build_settings().get_settings(),
        cluster=cluster.metadata.name,
        members=membership.members,
        initial_state=membership.initial_state,
        election_timeout_ms=round(spec.election_timeout.ms),
        heartbeat_interval_ms=round(spec.heartbeat_interval.ms),
        peer_key_file=PEER_KEY_FILE,
        client_auth_file=f"{CLIENTS_FOLDER}/{USERS_KEY}" if spec.client_auth is not None else None,
        break_rule=spec.testing.break_rule if spec.testing is not None else None,
        logical_clocks=bool(spec.logical_clocks),
    )


def build_raft_labels(cluster: RaftCluster) -> dict[str, str]:
    """Returns the labels that all child objects of the cluster carry."""
    name = cluster.metadata.name
    return build_child_labels(APP, COMPONENT, name, "RaftCluster", name)


def build_raft_selector(cluster: RaftCluster) -> dict[str, str]:
    """Returns the labels that select the member pods."""
    return build_selector_labels(APP, COMPONENT, cluster.metadata.name)


def build_raft_children(
    cluster: RaftCluster,
    image: str,
    membership: Membership | None = None,
    pulls: PullPolicies = DEFAULT_PULLS,
) -> list[Object]:
    """Returns a cluster's objects, in the order in which to apply them.

    The ConfigMap comes first, because a pod that joins finds its id there. `membership` defaults to that of a
    new cluster. The Secret with the members' key is not included: it is created once and never written again.
    """
    membership = membership or build_initial_membership(cluster, cluster.spec.replicas)
    name = cluster.metadata.name
    labels = build_raft_labels(cluster)
    selector = build_raft_selector(cluster)
    config = build_raft_config(cluster, membership)
    metadata = build_child_metadata(name, "RaftCluster", cluster.metadata, labels)
    pod = add_memory_limit(_build_pod_spec(cluster, image, pulls))
    storage = cluster.spec.storage
    return [
        build_config_map(f"{name}-config", "RaftCluster", cluster.metadata, labels, config),
        build_headless_service(metadata, selector),
        build_stateful_set(
            metadata,
            service_name=name,
            replicas=membership.pods,
            selector=selector,
            pod=pod,
            scheduling=cluster.spec,
            config_hash=compute_template_hash(cluster, pod),
            data_claim=build_data_claim(selector, storage.size, storage.storage_class_name),
        ),
        build_disruption_budget(metadata, selector, membership.max_unavailable),
    ]


def compute_template_hash(cluster: RaftCluster, pod_spec: Object) -> str:
    """Hashes the pod and the configuration without the membership, whose change restarts no member."""
    config = build_raft_config(cluster, Membership((), "new", 0, 0))
    return hash_member(config, pod_spec, build_raft_selector(cluster))


def _build_pod_spec(cluster: RaftCluster, image: str, pulls: PullPolicies) -> Object:
    """Returns a member's pod spec, which allows an election timeout plus `EXIT_TIME_S` for shutdown."""
    return build_member_pod(
        "raft",
        image,
        pulls,
        _list_mounts(cluster),
        cluster.spec.resources,
        math.ceil(cluster.spec.election_timeout.ms / 1000) + EXIT_TIME_S,
    )


def _list_mounts(cluster: RaftCluster) -> list[tuple[str, str, Object]]:
    """Returns a member's read-only mounts as (volume, path, source)."""
    auth = cluster.spec.client_auth
    mounts = list_member_mounts(cluster.metadata.name)
    if auth is not None:
        mounts.append(("clients", CLIENTS_FOLDER, {"secret": {"secretName": auth.secret_name}}))
    return mounts
