"""NetworkPartition: members of a system stop hearing each other for a while."""

from typing import Annotated, ClassVar, Literal

from pydantic import Field

from faultlab.contract.run import CutEdge
from faultlab_operator.common.edges import MAX_LISTED, SourcesByTarget, group_sources_by_target
from faultlab_operator.core.nodes import ZONE_LABEL
from faultlab_operator.faults.edge_matrix import MAX_PODS, EdgeMatrix
from faultlab_operator.faults.resource import (
    BY_SYSTEM,
    UNCHANGED,
    FaultResource,
    FaultSpec,
    FaultStatus,
    Members,
    Side,
)
from faultlab_operator.resources.base import Column, Model, Rule, StatusName, Time
from faultlab_operator.resources.duration import Duration, get_cel_pattern

TopologyType = Literal[
    "isolate", "halves", "minority", "bridge", "majoritiesRing", "oneWay", "groups", "zones", "clients"
]
Direction = Literal["both", "in", "out"]
ClientSide = Literal["both", "majority", "minority", "split"]


class Topology(Model):
    """The shape of the partition."""

    type: TopologyType = Field(
        description="isolate: each of `with` is cut off from every other member, or from `towards`. "
        "halves: two sides, the "
        "smaller one around `with`. minority: `size` members around `with` against the rest. "
        "bridge: two halves that only one member (`with`) connects. majoritiesRing: every "
        "member reaches a majority, no two the same. oneWay: packets between `with` and "
        "`towards` pass in one direction only. groups: members reach only their own group in "
        "`groups`. zones: `zone`, or the zone of `with`, against the rest; without either, "
        "every zone against every other. clients: load clients against the members `with`.",
    )
    with_: Side | None = Field(
        default=None, alias="with", description="Who is on the cut-off side; any member when left out."
    )
    towards: Side | None = Field(
        default=None, description="For isolate and oneWay: the other side; every other member when left out."
    )
    size: int | None = Field(
        default=None,
        ge=1,
        le=124,
        description="For minority: members on the cut-off side; the largest minority when left out.",
    )
    groups: Annotated[list[Members], Field(min_length=2, max_length=9)] | None = Field(
        default=None,
        description="For groups: members that stay connected, such as [[demo-0], [demo-1]].",
    )
    zones: dict[str, Annotated[list[StatusName], Field(min_length=1, max_length=16)]] | None = Field(
        default=None,
        min_length=1,
        max_length=9,
        description="For zones: the members of each, such as {a: [demo-0]}; members that are not listed form "
        "one more. When left out, the nodes' labels decide.",
    )
    zone: StatusName | None = Field(default=None, description="For zones: the one that is cut off.")
    zone_label: str | None = Field(
        default=None, max_length=317, description=f"For zones: the nodes' label; {ZONE_LABEL} when left out."
    )
    loads: Annotated[list[StatusName], Field(min_length=1, max_length=8)] | None = Field(
        default=None, description="For clients: names of LoadTests; all that load the system when left out."
    )
    direction: Direction | None = Field(
        default=None,
        description="Which traffic of the cut-off side is dropped: both, in or out. Defaults to both; out "
        "for oneWay.",
    )

    rules: ClassVar[tuple[Rule, ...]] = (
        Rule(
            "self.type != 'groups' || has(self.groups)",
            "type: groups needs them: write for example groups: [[demo-0, demo-1], [demo-2, demo-3, demo-4]]",
        ),
        Rule(
            "self.type == 'groups' || !has(self.groups)",
            "groups belong to type: groups: write that, or leave groups out",
        ),
        Rule(
            "!has(self.groups) || self.groups.all(g, g.all(m, "
            "self.groups.filter(h, h.exists(o, o == m)).size() == 1 && g.filter(o, o == m).size() == 1))",
            "a member cannot be cut off from itself: write each member once, in one of the groups only",
        ),
        Rule(
            "self.type == 'zones' || !(has(self.zones) || has(self.zone) || has(self.zoneLabel))",
            "zones, zone and zoneLabel belong to type: zones: write that, or leave them out",
        ),
        Rule(
            "!(has(self.zone) && has(self.with)) && !(has(self.zones) && has(self.zoneLabel))",
            "write either zone or with, and either zones or zoneLabel",
        ),
        Rule(
            "self.type != 'zones' || has(self.zone) || has(self.with) || !has(self.direction) || "
            "self.direction == 'both'",
            "direction is as the cut-off zone sees it: write zone: NAME, or leave direction out",
        ),
        Rule(
            "self.type == 'clients' ? has(self.with) : !has(self.loads)",
            "type: clients needs members, and only it takes loads: write for example type: clients and "
            "with: {members: [demo-0]}",
        ),
        Rule(
            "self.type == 'minority' || !has(self.size)",
            "size belongs to type: minority: write that, or leave size out",
        ),
        Rule(
            "!(self.type in ['groups', 'majoritiesRing']) || !has(self.with)",
            "groups and majoritiesRing have no cut-off side: leave with out",
        ),
        Rule(
            "self.type in ['isolate', 'oneWay'] || !has(self.towards)",
            "towards belongs to type: oneWay or isolate: write one of these, or leave towards out",
        ),
        Rule(
            "!has(self.towards) || !self.towards.follow",
            "towards is found anew whenever with is: write follow: true in with, and leave it out of towards",
        ),
        Rule(
            "!(self.type in ['isolate', 'oneWay']) || has(self.with)",
            "isolate and oneWay need a target: write for example with: {role: leader} or with: "
            "{members: [demo-0]}",
        ),
        Rule(
            "self.type != 'oneWay' || !has(self.direction) || self.direction != 'both'",
            "oneWay cuts one direction only: write direction: in (drops packets to with) or direction: out "
            "(drops packets from it)",
        ),
        Rule(
            "!(self.type in ['bridge', 'majoritiesRing', 'groups']) || !has(self.direction) || "
            "self.direction == 'both'",
            "direction is as the cut-off side sees it, and bridge, majoritiesRing and groups have none: "
            "leave direction out",
        ),
        Rule(
            "!has(self.with) || !has(self.towards) || !has(self.with.members) || "
            "!has(self.towards.members) || "
            "!self.with.members.exists(m, self.towards.members.exists(o, o == m))",
            "a member cannot be cut off from itself: write different members in with and towards",
        ),
        Rule(
            "!has(self.with) || !has(self.towards) || !has(self.with.role) || !has(self.towards.role) || "
            "self.with.role != self.towards.role || has(self.with.part) || has(self.towards.part)",
            "a member cannot be cut off from itself: write different roles in with and towards, such as "
            "with: {role: leader} and towards: {role: followers}",
        ),
    )


class Flapping(Model):
    """The links go down and come up in turns, beginning with down."""

    down: Duration = Field(
        default=Duration("2s"), description="Less than the system's election timeout shows nothing."
    )
    up: Duration = Field(default=Duration("1s"), description="How long the links work between two cuts.")

    rules: ClassVar[tuple[Rule, ...]] = tuple(
        Rule(
            f"!self.{name}.matches('{get_cel_pattern()}') || duration(self.{name}) >= duration('250ms')",
            f"every flap is proven by probes, which takes time: write {name}: 250ms or more",
        )
        for name in ("down", "up")
    )


class NetworkPartitionSpec(FaultSpec):
    """What is to be cut, between whom, and for how long."""

    first = ("selector", "topology", "clients")

    topology: Topology
    clients: ClientSide = Field(
        default="both",
        description="Which side load clients reach: both, or only the majority's or the minority's members. "
        "split: each worker pod of a load reaches only one side. They are dealt to the sides in turn, the "
        "largest first; where the nodes' labels define zones, each stays with its own zone's members.",
    )
    flapping: Flapping | None = None
    duration: Duration = Field(description="How long the cut lasts; more than 0s and at most 1h.")
    max_affected: int | None = Field(
        default=None,
        ge=1,
        le=250,
        description="Refuse to begin if more members than this would be on the cut-off side.",
    )
    dry_run: bool = Field(default=False, description="Only report in the status what would be cut.")

    rules: ClassVar[tuple[Rule, ...]] = (
        *FaultSpec.rules,
        Rule(
            "!has(self.maxAffected) || !has(self.topology.size) || self.topology.size <= self.maxAffected",
            "topology.size is more than maxAffected allows: write a smaller size or a larger maxAffected",
        ),
        Rule(
            "self.topology.type != 'clients' || self.clients == 'both'",
            "topology.type: clients already says whom clients reach: leave clients out",
        ),
        Rule(
            "!has(self.mode) || !(self.topology.type in ['groups', 'majoritiesRing'] || "
            "has(self.topology.zone))",
            "mode chooses among the members of topology.with, which this topology has not: leave mode out",
        ),
    )

    @property
    def cycle(self) -> tuple[Duration, Duration] | None:
        """The `down` and `up` durations of a flapping partition, or None if it does not flap."""
        return None if self.flapping is None else (self.flapping.down, self.flapping.up)

    @property
    def needs_node_labels(self) -> bool:
        """Whether zones must be read from the nodes' labels, because a `zones` topology lists none."""
        return self.topology.type == "zones" and self.topology.zones is None

    @property
    def named_loads(self) -> tuple[str, ...]:
        """The LoadTests that a `clients` topology cuts off, if it names any."""
        return tuple(self.topology.loads or ())

    @property
    def all_sides(self) -> tuple[Side, ...]:
        """The topology's `with` and `towards` sides, as far as they are given."""
        return tuple(side for side in (self.topology.with_, self.topology.towards) if side is not None)

    @property
    def on_links(self) -> bool:
        """Always True: the partition acts on the pods' network, which all containers of a pod share."""
        return True

    @property
    def follows(self) -> bool:
        """Whether the `with` side moves with the role that it was aimed at."""
        side = self.topology.with_
        return side is not None and side.follow


class Cut(Model):
    """`target` does not hear `source`."""

    source: str = Field(max_length=63, description="The pod whose packets are dropped.")
    target: str = Field(max_length=63, description="The pod that does not get them.")


class NetworkPartitionStatus(FaultStatus):
    """What was chosen, what was done, and what proves it.

    Conditions: Selected, Injected, EffectObserved, Healed, HealVerified.
    """

    first = ("observedGeneration", "conditions", "cut", "namespace", "cutOff", "cutEdges")

    cut: str | None = Field(
        default=None,
        max_length=512,
        description="In a word, as `kubectl get` shows it: demo-0,demo-1 | demo-2,...",
    )
    cut_off: list[StatusName] = Field(
        default_factory=list, max_length=MAX_PODS, description="Members on the cut-off side."
    )
    members: list[StatusName] = Field(
        default_factory=list, max_length=MAX_PODS, description="The members when the sides were chosen."
    )
    joined: list[StatusName] = Field(
        default_factory=list,
        max_length=MAX_PODS,
        description="Members that joined later. Each is put on the largest side that is not cut off.",
    )
    zones: dict[str, Annotated[list[StatusName], Field(max_length=MAX_PODS)]] | None = Field(
        default=None,
        max_length=128,
        description="The members of each zone, as the nodes' labels gave them; for clients: split, also the "
        "worker pods.",
    )
    cut_edges: list[Cut] = Field(
        default_factory=list,
        max_length=MAX_LISTED,
        description="The cut links, one entry for each direction.",
    )
    cut_matrix: EdgeMatrix | None = Field(default=None, description="In place of more than 512 cutEdges.")
    observed_at: Time | None = Field(default=None, description="Probes proved that the cut edges are cut.")
    heals_at: Time | None = Field(default=None, description="When the cut will end.")
    heal_verified_at: Time | None = Field(default=None, description="Probes proved that packets pass again.")

    @property
    def shown(self) -> str:
        """The cut in words, or an empty string before the choice."""
        return self.cut or ""

    @property
    def severed(self) -> tuple[CutEdge, ...]:
        """The cut edges, from the matrix if there is one, or else from the list."""
        if self.cut_matrix is not None:
            return self.cut_matrix.listed
        return tuple(CutEdge(cut.source, cut.target) for cut in self.cut_edges)

    @property
    def unheard(self) -> SourcesByTarget:
        """The cut edges, as the pods whose packets each pod drops."""
        return group_sources_by_target(self.severed) if self.cut_matrix is None else self.cut_matrix.sources

    @property
    def separated(self) -> tuple[str, ...]:
        """The members on the cut-off side."""
        return tuple(self.cut_off)

    @property
    def present(self) -> tuple[str, ...]:
        """The members among which the sides were chosen, and those that joined later."""
        return (*self.members, *self.joined)


class NetworkPartition(FaultResource):
    """Members of a system that stop hearing each other for a while."""

    kind_name: ClassVar[str] = "NetworkPartition"
    plural: ClassVar[str] = "networkpartitions"
    short_names: ClassVar[tuple[str, ...]] = ("partition", "partitions")
    columns: ClassVar[tuple[Column, ...]] = (
        Column("Cut", ".status.cut", description="Who is cut off from whom."),
        *FaultResource.columns,
    )
    root_rules: ClassVar[tuple[Rule, ...]] = (
        Rule(
            "has(self.spec.selector)",
            f"a partition needs to know whose network it cuts: write spec.selector: {BY_SYSTEM}",
        ),
        Rule(
            UNCHANGED,
            "a partition cannot be changed once it exists: delete it (which heals it) and create another",
        ),
    )

    spec: NetworkPartitionSpec
    status: NetworkPartitionStatus = Field(default_factory=NetworkPartitionStatus)
