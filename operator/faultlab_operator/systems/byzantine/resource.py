"""ByzantineGroup: members that agree on one value although some of them lie."""

from typing import ClassVar

from pydantic import Field

from faultlab_operator.resources.base import Rule
from faultlab_operator.resources.group import Group, GroupSpec


class ByzantineGroupSpec(GroupSpec):
    """The size of the group and of its quorums."""

    members: int = Field(
        default=4, ge=4, le=10, description="The number of members, n. 3f + 1 of them tolerate f liars."
    )
    quorum: int | None = Field(
        default=None,
        ge=3,
        le=10,
        description="The number of equal votes that each step needs. Defaults to ceil((n + f + 1) / 2); "
        "a smaller one is unsafe.",
    )
    wait_for_lie: bool = Field(
        default=False,
        description="Answer proposals with -NOTYET until a fault makes a member lie. Otherwise "
        "a load decides the only value before any fault can begin.",
    )

    rules: ClassVar[tuple[Rule, ...]] = (
        Rule(
            "!has(self.quorum) || (self.quorum * 2 > self.members && self.quorum <= self.members)",
            "quorum must be more than half of the members and at most all: write such a number, or leave "
            "it out",
        ),
    )


class ByzantineGroup(Group):
    """One decision among members that may lie."""

    kind_name: ClassVar[str] = "ByzantineGroup"
    plural: ClassVar[str] = "byzantinegroups"
    short_names: ClassVar[tuple[str, ...]] = ("bft",)

    spec: ByzantineGroupSpec = Field(default_factory=ByzantineGroupSpec)
