"""The base models of small systems, whose members each have a role and a pod."""

from typing import Annotated, Any, ClassVar, Final

from pydantic import Field

from faultlab.text import join_names
from faultlab_operator.resources.base import (
    NO_LOAD_SUFFIX_RULE,
    Column,
    Resource,
    Rule,
    Text,
    build_system_name_rules,
    build_unchanged_expression,
)
from faultlab_operator.resources.containers import Image, Resources
from faultlab_operator.resources.duration import get_cel_pattern
from faultlab_operator.resources.scheduling import SCHEDULING_FIELDS, Scheduling
from faultlab_operator.resources.system import SYSTEM_COLUMNS, LocatedMember, SystemStatus

MAX_MEMBERS: Final = 32

LogicalClocks = Annotated[
    bool | None,
    Field(
        description="Messages between members carry a Lamport time and a vector clock, and so do "
        "their events. Off by default."
    ),
]


def require_duration_between(field: str, minimum: str, maximum: str) -> Rule:
    """Returns a CEL validation rule that rejects a duration in `field` outside an inclusive range.

    A missing or malformed duration passes this rule.
    """
    value = f"duration(self.{field})"
    return Rule(
        f"!has(self.{field}) || !self.{field}.matches('{get_cel_pattern()}') || "
        f"({value} >= duration('{minimum}') && {value} <= duration('{maximum}'))",
        f"{field} is out of range: write {minimum} to {maximum}",
    )


class GroupSpec(Scheduling):
    """Only a group's images and scheduling can be changed, so that pods that cannot start can be repaired."""

    image: Image | None = Field(
        default=None, description="The members' image; defaults to the operator's setting."
    )
    resources: Resources = Field(default_factory=Resources)
    logical_clocks: LogicalClocks = None

    editable: ClassVar[tuple[str, ...]] = ("image", *SCHEDULING_FIELDS)
    """The fields that can be changed. If one is nested, the subclass needs a rule for its siblings."""

    @classmethod
    def __pydantic_init_subclass__(cls, **kwargs: Any) -> None:
        """Adds the rule that only the `editable` fields can be changed."""
        super().__pydantic_init_subclass__(**kwargs)
        exempt = {path.partition(".")[0] for path in cls.editable}
        names = [field.alias or name for name, field in cls.model_fields.items()]
        unchanged = build_unchanged_expression(name for name in names if name not in exempt)
        message = (
            f"only {join_names(cls.editable)} can be changed, because stored data depends on the rest: "
            "delete this resource and apply it again"
        )
        cls.rules = (Rule(unchanged, message), *cls.rules)


class Member(LocatedMember):
    """One member as the operator last saw it."""

    role: str | None = Field(default=None, max_length=32, description="The role that it reports.")
    reachable: bool = Field(description="Whether the operator reached its admin port at the last poll.")
    ready: bool = Field(default=False, description="Whether it reports that it can serve clients.")
    term: int | None = Field(default=None, ge=0, description="The term that it reports.")
    leader: str | None = Field(default=None, max_length=63, description="Whom it follows.")
    latest: Text = Field(default="", description="The last event that it reported.")


class GroupStatus(SystemStatus):
    """The observed state of a group."""

    ready_members: str | None = Field(
        default=None, max_length=16, description="As `kubectl get` shows it: 8/8."
    )
    leader: str | None = Field(
        default=None, max_length=63, description="The leader, if the members report one."
    )
    term: int | None = Field(default=None, ge=0, description="The leader's term.")
    members: list[Member] = Field(
        default_factory=list,
        max_length=MAX_MEMBERS,
        description="The members as the operator last saw them.",
    )


class Group(Resource):
    """A resource whose members `children/group_reconciler.py` makes."""

    columns: ClassVar[tuple[Column, ...]] = (
        Column("Ready", '.status.conditions[?(@.type=="Ready")].status', description="All members serve."),
        Column("Leader", ".status.leader", description="The current leader."),
        Column("Members", ".status.readyMembers", description="Ready members out of the desired number."),
        Column("Message", '.status.conditions[?(@.type=="Ready")].message', wide=True),
        *SYSTEM_COLUMNS,
    )
    root_rules: ClassVar[tuple[Rule, ...]] = (
        *build_system_name_rules(48),
        NO_LOAD_SUFFIX_RULE,
    )

    spec: GroupSpec = Field(default_factory=GroupSpec)
    status: GroupStatus = Field(default_factory=GroupStatus)


class LeaderlessGroup(Group):
    """A group without a single leader, and so without that column."""

    columns: ClassVar[tuple[Column, ...]] = tuple(
        column for column in Group.columns if column.name != "Leader"
    )
