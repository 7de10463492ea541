"""MultiLeaderStore: sites of one member each, all of which take writes."""

from typing import ClassVar, Literal

from pydantic import Field

from faultlab_operator.resources.base import Column
from faultlab_operator.resources.group import GroupSpec, LeaderlessGroup


class MultiLeaderStoreSpec(GroupSpec):
    """The sites, how they resolve conflicts, and when they apply each other's writes."""

    sites: int = Field(default=3, ge=2, le=3, description="The number of sites, each with one member.")
    conflicts: Literal["lastWriterWins", "keepBoth", "merge"] = Field(
        default="lastWriterWins",
        description="What becomes of concurrent writes to one key. lastWriterWins keeps the one with the "
        "latest timestamp. keepBoth keeps them as siblings for a client to resolve. merge combines those to "
        "counters, sets and lists.",
    )
    delivery: Literal["causal", "asItComes"] = Field(
        default="causal",
        description="causal holds another site's write back until its causes have arrived. asItComes applies "
        "it at once.",
    )


class MultiLeaderStore(LeaderlessGroup):
    """A replicated key-value store in which every site takes writes and passes them on later."""

    kind_name: ClassVar[str] = "MultiLeaderStore"
    plural: ClassVar[str] = "multileaderstores"
    short_names: ClassVar[tuple[str, ...]] = ("multileader",)
    columns: ClassVar[tuple[Column, ...]] = (
        *LeaderlessGroup.columns[:2],
        Column("Conflicts", ".spec.conflicts", description="What becomes of concurrent writes."),
        Column("Delivery", ".spec.delivery", description="When a site applies the others' writes."),
        *LeaderlessGroup.columns[2:],
    )

    spec: MultiLeaderStoreSpec = Field(default_factory=MultiLeaderStoreSpec)
