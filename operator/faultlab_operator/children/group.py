"""Builds the objects of a hosted protocol's group.

They are a ConfigMap, a headless Service, a StatefulSet for each role, and a PodDisruptionBudget.
"""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any, Final, NamedTuple

import msgspec

from faultlab.contract.group import GroupConfig, GroupMember
from faultlab.contract.ports import CLIENT_PORT
from faultlab_operator.children.common import (
    Object,
    build_child_labels,
    build_child_metadata,
    build_config_map,
    build_selector_labels,
    compute_digest,
)
from faultlab_operator.children.members import (
    PEER_KEY_FILE,
    build_data_claim,
    build_disruption_budget,
    build_headless_service,
    build_member_pod,
    build_stateful_set,
    list_member_mounts,
)
from faultlab_operator.children.servers import Server, with_server
from faultlab_operator.core.images import DEFAULT_PULLS, PullPolicies
from faultlab_operator.resources.group import Group

_GRACE_PERIOD_S: Final = 3


@dataclass(frozen=True)
class Role:
    """Describes the pods of a role that runs a different program than the plan's, a server, or both."""

    count: int
    program: str | None = None
    """A program of `faultlab-node`; it gets the group's configuration."""
    server: Server | None = None
    volume: str | None = None
    """The size of each pod's volume. Overrides `Plan.volume`."""

    def __post_init__(self) -> None:
        if self.program is None and self.server is None:
            raise ValueError("a Role needs a program, a server or both")


class Plan(NamedTuple):
    """The desired layout of a system that consists of one group of members."""

    program: str
    """The pods' application label, and the program in `faultlab-node` of the roles that name none."""
    roles: Mapping[str, int | Role]
    """The pods of each role: the number of members that run `program`, or a `Role`."""
    needs: str | None = None
    """The role that must keep a majority during evictions. None: one pod may be evicted at a time."""
    break_rule: str | None = None
    settings: Mapping[str, Any] = {}
    """The protocol's settings, as plain values."""
    member_rules: Mapping[str, str] = {}
    """The rules that single members break, by `ROLE-INDEX`."""
    volume: str = "16Mi"
    """The size of each member's volume. A table needs up to three times the size of its rows, plus 2Mi."""
    private_settings: Mapping[str, str] = {}
    """The settings that only one role reads, each with that role. A change replaces only its pods."""
    quorums: Mapping[str, int] = {}
    """How many members of a role the system needs to serve. It needs one of a role that is not named."""

    def role(self, name: str) -> Role:
        """Returns the named role as a `Role`, even if the plan gives only its number of members."""
        role = self.roles[name]
        return Role(role, self.program) if isinstance(role, int) else role


def map_members_to_roles(name: str, roles: Mapping[str, int | Role]) -> dict[str, str]:
    """Returns each member's role, by member name. A member is named like its pod: `NAME-ROLE-INDEX`."""
    member_roles: dict[str, str] = {}
    for role, pods in roles.items():
        count = pods if isinstance(pods, int) else pods.count
        for index in range(count):
            member_roles[f"{name}-{role}-{index}"] = role
    return member_roles


def group_members(name: str, roles: Mapping[str, int | Role]) -> tuple[str, ...]:
    """Returns the members' names."""
    return tuple(map_members_to_roles(name, roles))


def group_addresses(group: Group, plan: Plan) -> tuple[GroupMember, ...]:
    """Returns every member with the address at which other pods reach it."""
    name = group.metadata.name
    namespace = group.metadata.namespace
    return tuple(
        GroupMember(
            member,
            f"{member}.{name}.{namespace}.svc",
            client_port=_get_client_port(plan.role(role)),
            role=role,
        )
        for member, role in map_members_to_roles(name, plan.roles).items()
    )


def _get_client_port(role: Role) -> int:
    """Returns the port of the role's server if the role has no program, and otherwise `CLIENT_PORT`."""
    return role.server.port if role.server and not role.program else CLIENT_PORT


def build_group_selector(group: Group, plan: Plan) -> dict[str, str]:
    """Returns the labels that select all pods of the group, whatever their role."""
    labels = build_selector_labels(plan.program, "", group.metadata.name)
    del labels["app.kubernetes.io/component"]
    return labels


def build_group_labels(group: Group, plan: Plan, component: str = "group") -> dict[str, str]:
    """Returns a child's labels; a member's component is its role."""
    name = group.metadata.name
    return build_child_labels(plan.program, component, name, group.kind_name, name)


def build_group_children(
    group: Group, plan: Plan, default_image: str, pulls: PullPolicies = DEFAULT_PULLS
) -> list[Object]:
    """Returns a group's ConfigMap, headless Service, one StatefulSet per role, and PodDisruptionBudget.

    The Secret with the members' key is not included.
    """
    kind = group.kind_name
    metadata = group.metadata
    labels = build_group_labels(group, plan)
    selector = build_group_selector(group, plan)
    rules = {f"{metadata.name}-{member}": rule for member, rule in plan.member_rules.items()}
    config = GroupConfig(
        cluster=metadata.name,
        members=group_addresses(group, plan),
        peer_key_file=PEER_KEY_FILE,
        break_rule=plan.break_rule,
        settings=dict(plan.settings),
        member_rules=rules,
        logical_clocks=bool(group.spec.logical_clocks),
    )
    max_unavailable = 1
    budget_selector = selector
    if plan.needs is not None:
        max_unavailable = max(0, (plan.role(plan.needs).count - 1) // 2)
        budget_selector = build_selector_labels(plan.program, plan.needs, metadata.name)
    files = build_config_map(f"{metadata.name}-config", kind, metadata, labels, config)
    for role in plan.roles:
        if server := plan.role(role).server:
            files["data"].update(server.files)
    child_metadata = build_child_metadata(metadata.name, kind, metadata, labels)
    return [
        files,
        build_headless_service(child_metadata, selector),
        *(
            _build_role(group, plan, role, default_image, pulls, _hash_role_config(config, plan, role))
            for role in plan.roles
        ),
        build_disruption_budget(child_metadata, budget_selector, max_unavailable),
    ]


def _hash_role_config(config: GroupConfig, plan: Plan, role: str) -> str:
    """Returns a hash of the configuration without the settings that are private to other roles."""
    role_settings = {
        name: value for name, value in plan.settings.items() if plan.private_settings.get(name, role) == role
    }
    return compute_digest(msgspec.structs.replace(config, settings=role_settings))


def _build_role(
    group: Group, plan: Plan, role: str, default_image: str, pulls: PullPolicies, config_hash: str
) -> Object:
    """Returns the manifest of the StatefulSet that runs all members with this role, each with a volume."""
    name = group.metadata.name
    labels = build_group_labels(group, plan, role)
    selector = build_selector_labels(plan.program, role, name)
    image = group.spec.image or default_image
    pods = plan.role(role)
    program = pods.program or plan.program
    pod = build_member_pod(
        program, image, pulls, list_member_mounts(name), group.spec.resources, _GRACE_PERIOD_S
    )
    if pods.server is not None:
        pod = with_server(pod, pods.server, keep_member=pods.program is not None)
    return build_stateful_set(
        build_child_metadata(f"{name}-{role}", group.kind_name, group.metadata, labels),
        service_name=name,
        replicas=pods.count,
        selector=selector,
        pod=pod,
        scheduling=group.spec,
        config_hash=config_hash,
        data_claim=build_data_claim(selector, pods.volume or plan.volume, None),
    )
