"""Derives the `System` of a hosted protocol from its resource and its plan."""

from collections.abc import Callable, Mapping, Sequence
from typing import TYPE_CHECKING, Any

from pydantic import ValidationError

from faultlab.contract.member import PeerAddress
from faultlab_operator.children.group import Plan, group_addresses, group_members, map_members_to_roles
from faultlab_operator.resources.group import Group
from faultlab_operator.systems.contract import (
    Clients,
    Place,
    System,
    SystemReconciler,
    Topology,
)

if TYPE_CHECKING:
    from faultlab_operator.services import Services


def group_system[GroupT: Group](
    resource: type[GroupT], plan: Callable[[Any], Plan], *, endpoints: str
) -> System[GroupT]:
    """Returns a system to complete with `_replace`. `plan` takes the resource's spec, all of whose fields
    need defaults. Clients connect to the members with the role `endpoints`."""
    default = resource.model_fields["spec"].get_default(call_default_factory=True)
    roles = tuple(plan(default).roles)
    targetable = roles if len(roles) > 1 else ()

    def plan_from_raw_spec(spec: Mapping[str, Any] | None) -> Plan:
        try:
            return plan(default.model_validate(spec or {}))
        except ValidationError:  # Admission reports it.
            return plan(default)

    def create_reconciler(services: Services) -> SystemReconciler:
        # Imported late, so that the judge and the command line start without kubernetes and aiohttp.
        from faultlab_operator.children.group_reconciler import GroupReconciler

        return GroupReconciler(services, resource, lambda group: plan(group.spec))

    def list_members(manifest: Mapping[str, Any]) -> tuple[str, ...]:
        return group_members(manifest["metadata"]["name"], plan_from_raw_spec(manifest.get("spec")).roles)

    def get_placements(manifest: Mapping[str, Any]) -> dict[str, Place]:
        member_roles = map_members_to_roles(
            manifest["metadata"]["name"], plan_from_raw_spec(manifest.get("spec")).roles
        )
        return {name: Place(role) for name, role in member_roles.items() if targetable}

    def list_addresses(group: GroupT) -> tuple[PeerAddress, ...]:
        return tuple(
            member for member in group_addresses(group, plan(group.spec)) if member.role == endpoints
        )

    def select_voters(names: Sequence[str], spec: Mapping[str, Any]) -> list[str]:
        role = plan_from_raw_spec(spec).needs
        return [name for name in names if role and name.rpartition("-")[0].endswith(f"-{role}")]

    def list_images(manifest: Mapping[str, Any]) -> set[str]:
        layout = plan_from_raw_spec(manifest.get("spec"))
        return {server.image for role in layout.roles if (server := layout.role(role).server)}

    return System(
        resource,
        create_reconciler,
        topology=Topology(
            list_members, roles=targetable, places=get_placements, voters=select_voters, images=list_images
        ),
        clients=Clients(
            list_addresses,
            speaks=lambda _: "hosted",
            serves_clients=lambda member: member.rpartition("-")[0].endswith(f"-{endpoints}"),
        ),
    )
