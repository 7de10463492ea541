"""Becomes operator/faultlab_operator/systems/mirror."""

from typing import ClassVar

from pydantic import Field

from faultlab_operator.children.group import Plan
from faultlab_operator.resources.group import Group, GroupSpec
from faultlab_operator.systems.contract import LoadProfile
from faultlab_operator.systems.group import group_system


class MirrorSpec(GroupSpec):
    """A primary and two backups."""

    acks: int = Field(default=1, ge=1, le=2, description="Backups that must confirm a transaction.")
    faulty: str | None = Field(default=None, max_length=16, description="The member that tears writes.")


class Mirror(Group):
    """A transactional store with backups."""

    kind_name: ClassVar[str] = "Mirror"
    plural: ClassVar[str] = "mirrors"
    short_names: ClassVar[tuple[str, ...]] = ()

    spec: MirrorSpec = Field(default_factory=MirrorSpec)


def plan(spec: MirrorSpec) -> Plan:
    rules = {spec.faulty: "tearWrites"} if spec.faulty else {}
    return Plan("mirror", {"primary": 1, "backup": 2}, settings={"acks": spec.acks}, member_rules=rules)


_GROUP = group_system(Mirror, plan, endpoints="primary")
SYSTEM = _GROUP._replace(
    clients=_GROUP.clients._replace(load_profile=lambda _: LoadProfile(min_operations_per_fault=10))
)
