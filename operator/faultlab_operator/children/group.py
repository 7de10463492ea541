"""A small protocol's group -> ConfigMap, headless Service, a StatefulSet for each role, and a budget."""

from collections.abc import Mapping
from typing import Final, NamedTuple

from faultlab.contract.group import GroupConfig, GroupMember
from faultlab_operator.children.common import (
    CONFIG_HASH,
    Object,
    child_labels,
    child_metadata,
    config_map,
    digest,
    selector_labels,
)
from faultlab_operator.children.members import (
    PEER_KEY_FILE,
    data_claim,
    headless_service,
    member_files,
    member_pod,
)
from faultlab_operator.resources.group import Group

_VOLUME: Final = "16Mi"
"""A member keeps a few hundred bytes."""
_STOPS_WITHIN_S: Final = 3


class Plan(NamedTuple):
    """The desired layout of a system that consists of one group of members."""

    program: str
    """The program's name in `faultlab-node`."""
    roles: Mapping[str, int]
    """How many members each role has."""
    needs: str
    """The role of whose members a majority has to stay: no more of them may be evicted at a time."""
    break_rule: str | None = None


def group_members(name: str, roles: Mapping[str, int]) -> tuple[str, ...]:
    """The members' names, which are their pods'."""
    return tuple(f"{name}-{role}-{index}" for role, count in roles.items() for index in range(count))


def group_addresses(group: Group, plan: Plan) -> tuple[GroupMember, ...]:
    """Every member with the host name under which pods in and outside of the group reach it."""
    metadata = group.metadata
    return tuple(
        GroupMember(member, f"{member}.{metadata.name}.{metadata.namespace}.svc", role=role)
        for role, count in plan.roles.items()
        for member in group_members(metadata.name, {role: count})
    )


def group_selector(group: Group, plan: Plan) -> dict[str, str]:
    """Selects all members."""
    labels = selector_labels(plan.program, "", group.metadata.name)
    del labels["app.kubernetes.io/component"]
    return labels


def group_labels(group: Group, plan: Plan, component: str = "group") -> dict[str, str]:
    """Returns a child's labels; a member's component is its role."""
    name = group.metadata.name
    return child_labels(plan.program, component, name, group.kind_name, name)


def group_children(group: Group, plan: Plan, default_image: str) -> list[Object]:
    """Everything that a group consists of, but for the Secret with its members' key."""
    kind, metadata = group.kind_name, group.metadata
    labels, selector = group_labels(group, plan), group_selector(group, plan)
    config = GroupConfig(
        cluster=metadata.name,
        members=group_addresses(group, plan),
        peer_key_file=PEER_KEY_FILE,
        break_rule=plan.break_rule,
    )
    return [
        config_map(f"{metadata.name}-config", kind, metadata, labels, config),
        headless_service(child_metadata(metadata.name, kind, metadata, labels), selector),
        *(_stateful_set(group, plan, role, default_image, digest(config)) for role in plan.roles),
        {
            "apiVersion": "policy/v1",
            "kind": "PodDisruptionBudget",
            "metadata": child_metadata(metadata.name, kind, metadata, labels),
            "spec": {
                "maxUnavailable": max(0, (plan.roles[plan.needs] - 1) // 2),
                "selector": {"matchLabels": selector_labels(plan.program, plan.needs, metadata.name)},
            },
        },
    ]


def _stateful_set(group: Group, plan: Plan, role: str, default_image: str, config_hash: str) -> Object:
    """Parallel, because members need each other to become ready."""
    name, labels = group.metadata.name, group_labels(group, plan, role)
    selector = selector_labels(plan.program, role, name)
    image = group.spec.image or default_image
    return {
        "apiVersion": "apps/v1",
        "kind": "StatefulSet",
        "metadata": child_metadata(f"{name}-{role}", group.kind_name, group.metadata, labels),
        "spec": {
            "serviceName": name,
            "replicas": plan.roles[role],
            "podManagementPolicy": "Parallel",
            # A later group of this name must not start from what this one has agreed on.
            "persistentVolumeClaimRetentionPolicy": {"whenDeleted": "Delete", "whenScaled": "Retain"},
            "selector": {"matchLabels": selector},
            "template": {
                "metadata": {"labels": labels, "annotations": {CONFIG_HASH: config_hash}},
                "spec": member_pod(
                    plan.program, image, member_files(name), selector, group.spec.resources, _STOPS_WITHIN_S
                ),
            },
            "volumeClaimTemplates": [data_claim(selector, _VOLUME, None)],
        },
    }
