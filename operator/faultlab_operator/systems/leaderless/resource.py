"""QuorumStore: N copies of each key on M members, any of which coordinates a request."""

from typing import ClassVar, Literal

from pydantic import Field

from faultlab_operator.resources.base import Column, Rule
from faultlab_operator.resources.duration import Duration, get_cel_pattern
from faultlab_operator.resources.group import GroupSpec, LeaderlessGroup


def _require_duration_between(field: str, minimum: str, maximum: str, *, or_zero: bool = False) -> Rule:
    """Returns a CEL rule that the duration in `field` is within the bounds, or with `or_zero` is 0s."""
    value = f"duration(self.{field})"
    zero = f" || {value} == duration('0s')" if or_zero else ""
    return Rule(
        f"!self.{field}.matches('{get_cel_pattern()}') || "
        f"({value} >= duration('{minimum}') && {value} <= duration('{maximum}')){zero}",
        f"{field} is out of range: write {minimum} to {maximum}{', or 0s to turn it off' if or_zero else ''}",
    )


class QuorumStoreSpec(GroupSpec):
    """The quorums, how conflicts are resolved, and how stale copies are repaired."""

    members: int = Field(default=3, ge=1, le=9, description="The number of members.")
    copies: int = Field(default=3, ge=1, le=9, description="N: the members that own a copy of each key.")
    write_quorum: int = Field(default=2, ge=1, le=9, description="W: the copies that a write waits for.")
    read_quorum: int = Field(default=2, ge=1, le=9, description="R: the copies that a read waits for.")
    versions: Literal["lastWriterWins", "vectorClocks"] = Field(
        default="lastWriterWins",
        description="lastWriterWins keeps the write with the latest wall-clock time. vectorClocks keeps "
        "concurrent writes as siblings.",
    )
    read_repair: Literal["blocking", "background", "none"] = Field(
        default="blocking",
        description="Whether a read updates stale copies before it answers, after, or not.",
    )
    sloppy: bool = Field(
        default=False, description="Other members replace unreachable owners and count towards the quorums."
    )
    hints: bool = Field(
        default=True, description="Keep the writes that an owner missed, and deliver them later."
    )
    anti_entropy: Duration = Field(
        default=Duration("1s"),
        description="How often a member compares Merkle trees with the next of its peers; 0s turns that off.",
    )
    tombstones: Duration = Field(default=Duration("60s"), description="How long a delete is remembered.")
    request_timeout: Duration = Field(
        default=Duration("800ms"),
        description="How long a coordinator waits for a quorum. A member silent for as long counts as "
        "unreachable.",
    )

    rules: ClassVar[tuple[Rule, ...]] = (
        Rule("self.copies <= self.members", "a member holds one copy: write fewer copies or more members"),
        Rule(
            "self.writeQuorum <= self.copies && self.readQuorum <= self.copies",
            "a quorum cannot exceed the copies: write a writeQuorum and a readQuorum of at most copies",
        ),
        Rule("!self.sloppy || self.hints", "a sloppy quorum needs hints: write hints: true or sloppy: false"),
        _require_duration_between("antiEntropy", "100ms", "1h", or_zero=True),
        _require_duration_between("tombstones", "1s", "240h"),
        _require_duration_between("requestTimeout", "100ms", "2500ms"),
    )


class QuorumStore(LeaderlessGroup):
    """A replicated key-value store without a leader, after Dynamo."""

    kind_name: ClassVar[str] = "QuorumStore"
    plural: ClassVar[str] = "quorumstores"
    short_names: ClassVar[tuple[str, ...]] = ("quorum",)
    columns: ClassVar[tuple[Column, ...]] = (
        *LeaderlessGroup.columns[:2],
        Column("Copies", ".spec.copies", type="integer", description="Copies of each key."),
        Column("W", ".spec.writeQuorum", type="integer", description="The write quorum."),
        Column("R", ".spec.readQuorum", type="integer", description="The read quorum."),
        *LeaderlessGroup.columns[2:],
    )

    spec: QuorumStoreSpec = Field(default_factory=QuorumStoreSpec)
