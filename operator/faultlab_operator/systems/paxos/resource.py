"""PaxosGroup: proposers, acceptors and learners that agree on one value."""

from typing import ClassVar, Literal

from pydantic import Field

from faultlab_operator.resources.base import Model, Rule
from faultlab_operator.resources.group import Group, GroupSpec


class Testing(Model):
    """For testing the lab: disables a safety rule, to verify that the violation is detected."""

    break_rule: Literal["forgetPromise", "ignoreAccepted"] | None = Field(
        default=None,
        description="Disables one safety rule. forgetPromise: an acceptor takes part in any ballot, "
        "whatever it has promised. ignoreAccepted: a proposer proposes its own value, whatever "
        "was accepted before.",
    )


class PaxosGroupSpec(GroupSpec):
    """How many members each role has."""

    proposers: int = Field(
        default=2,
        ge=1,
        le=5,
        description="The number of proposers, which take values from clients and compete.",
    )
    acceptors: int = Field(
        default=5, ge=1, le=9, description="The number of acceptors: odd. A majority of them must be up."
    )
    learners: int = Field(
        default=1, ge=1, le=5, description="The number of learners, which only learn the chosen value."
    )
    testing: Testing | None = Field(
        default=None, description="For testing the lab only; makes the system unsafe."
    )

    rules: ClassVar[tuple[Rule, ...]] = (
        Rule(
            "self.acceptors % 2 == 1",
            "acceptors must be odd: write 1, 3, 5, 7 or 9 (an even number adds one but tolerates no further "
            "failure)",
        ),
    )


class PaxosGroup(Group):
    """Proposers, acceptors and learners that agree on one value by Paxos."""

    kind_name: ClassVar[str] = "PaxosGroup"
    plural: ClassVar[str] = "paxosgroups"
    short_names: ClassVar[tuple[str, ...]] = ("paxos",)

    spec: PaxosGroupSpec = Field(default_factory=PaxosGroupSpec)
