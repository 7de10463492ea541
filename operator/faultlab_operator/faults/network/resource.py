"""NetworkFault: links between pods are slow, lossy or narrow for a while."""

from itertools import chain
from typing import Annotated, ClassVar, Final, Literal

from pydantic import Field

from faultlab.contract.run import CutEdge
from faultlab_chaos.contract import effects as wire
from faultlab_chaos.contract.wire import MAX_EXEMPT, MAX_EXTERNAL
from faultlab_operator.common.edges import MAX_LISTED, SourcesByTarget, group_sources_by_target
from faultlab_operator.faults.edge_matrix import EdgeMatrix
from faultlab_operator.faults.network import effects
from faultlab_operator.faults.resource import CHOSEN, FaultResource, FaultSpec, Side, TargetedStatus
from faultlab_operator.resources.base import Column, Model, Rule, StatusName, Text, cel_has_any, pattern_field
from faultlab_operator.resources.duration import Duration

MAX_COUNTS: Final = 256
_PACKET_EFFECTS: Final = ("delay", "loss", "duplicate", "reorder", "corrupt", "rate", "reset")
MAX_HOSTS: Final = 16
MAX_HOST_ADDRESSES: Final = MAX_EXTERNAL // MAX_HOSTS

Host = Annotated[
    str,
    pattern_field(
        r"^[-A-Za-z0-9_.:]+(/[0-9]{1,3})?$",
        "write a name, an address or a range, such as db.example.com or 10.8.0.0/16, without wildcards",
        253,
    ),
]
Network = Annotated[str, Field(max_length=49)]


class NetworkFaultSpec(FaultSpec):
    """Which links are degraded, and how. Several effects can be combined."""

    first: ClassVar[tuple[str, ...]] = (
        "selector",
        "between",
        "of",
        "towards",
        "externalHosts",
        "peers",
        "direction",
        "ports",
    )

    between: Annotated[list[Side], Field(min_length=2, max_length=2)] | None = Field(
        default=None, description="The links between two sides. The first counts as `of`."
    )
    of: Side | None = Field(default=None, description="The members whose links are affected.")
    towards: Side | None = Field(
        default=None, description="The members at the other end; all other members when left out."
    )
    external_hosts: list[Host] | None = Field(
        default=None,
        min_length=1,
        max_length=MAX_HOSTS,
        description="Hosts outside the cluster at the other end, in place of members: names, addresses, or "
        "ranges such as 0.0.0.0/0. The cluster's own addresses are exempt.",
    )
    peers: Literal["members", "clients", "all"] = Field(
        default="members", description="What is at the other end: members, the load's pods, or both."
    )
    direction: Literal["both", "in", "out"] | None = Field(
        default=None,
        description="The packets that `of` receives (in), sends (out) or both. When left out: out if there "
        "is `towards` or `externalHosts`, otherwise both.",
    )
    ports: list[Annotated[int, Field(ge=1, le=65_535)]] | None = Field(
        default=None,
        min_length=1,
        max_length=16,
        description="Only TCP and UDP packets from or to one of these ports.",
    )
    delay: effects.Delay | None = None
    loss: effects.Loss | None = None
    duplicate: effects.Share | None = Field(default=None, description="Packets arrive twice.")
    reorder: effects.Reorder | None = None
    corrupt: effects.Share | None = Field(default=None, description="Packets arrive with one bit flipped.")
    rate: effects.BitRate | None = Field(
        default=None, description="The bandwidth of each edge, IP headers included: 8kbit to 1Gbit."
    )
    queue: Duration | None = Field(
        default=None,
        description="For rate: packets that would wait longer are dropped. 200ms when left out; 24 kB "
        "always fit.",
    )
    reset: effects.Reset | None = None
    dns: effects.Dns | None = None

    rules: ClassVar[tuple[Rule, ...]] = (
        *FaultSpec.rules,
        Rule(
            cel_has_any(*_PACKET_EFFECTS, "dns"),
            f"a network fault needs an effect: write one or more of {', '.join(_PACKET_EFFECTS)} or dns, for "
            "example delay: {time: 100ms}",
        ),
        Rule(
            cel_has_any("between", "of", "mode"),
            "a network fault needs a target: write for example of: {role: leader}, "
            "between: [{role: leader}, {role: follower}] or mode: all",
        ),
        Rule(
            f"!has(self.between) || !{cel_has_any('of', 'towards')}",
            "between names both sides: leave of and towards out",
        ),
        Rule(
            f"self.peers != 'clients' || !{cel_has_any('between', 'towards')}",
            "with peers: clients there are no members at the other end: write of without towards or between",
        ),
        Rule(
            "!has(self.dns) || (self.peers == 'members' && "
            f"!{cel_has_any(*_PACKET_EFFECTS, 'between', 'towards', 'direction', 'ports')})",
            "dns acts on the lookups of some members, not on links: write only of and dns, and a second "
            "fault for other effects",
        ),
        Rule(
            "!has(self.externalHosts) || (self.peers == 'members' && "
            f"!{cel_has_any('between', 'towards', 'dns')})",
            "externalHosts are the other end of the links: leave between, towards, peers and dns out, and "
            "write a second fault for them",
        ),
        Rule(
            f"!has(self.externalHosts) || !{cel_has_any('duplicate', 'corrupt', 'reset')} || "
            "(has(self.direction) && self.direction == 'in')",
            "the lab sends no packets of its own making to a host outside the cluster: with duplicate, "
            "corrupt or reset, write direction: in",
        ),
        Rule(
            "!has(self.externalHosts) || !has(self.reset) || !has(self.reset.idle) || !self.reset.idle",
            "reset.idle is for links between pods: leave it out with externalHosts",
        ),
        Rule("!has(self.queue) || has(self.rate)", "queue belongs to rate: write a rate, or leave queue out"),
        effects.make_delay_rule("queue", "200ms"),
    )

    @property
    def sides(self) -> tuple[Side | None, Side | None]:
        """The two ends of the links: from `between`, or else `of` and `towards`."""
        return (self.between[0], self.between[1]) if self.between else (self.of, self.towards)

    @property
    def all_sides(self) -> tuple[Side, ...]:
        """The ends of the links that the spec names."""
        return tuple(side for side in self.sides if side is not None)

    @property
    def flow(self) -> Literal["both", "in", "out"]:
        """The value of `direction`.

        The default is `out` with `towards` or external hosts, and otherwise `both`.
        """
        return self.direction or ("out" if self.towards or self.external_hosts else "both")

    @property
    def on_links(self) -> bool:
        """Always True: the fault acts on the pods' network, which all containers of a pod share."""
        return True

    @property
    def follows(self) -> bool:
        """Whether either side moves with the role that it was aimed at."""
        return any(side.follow for side in self.all_sides)

    @property
    def summary(self) -> str:
        """The effects in one line, such as `delay 100ms ± 20ms, loss 10 %`."""
        given = [f"{name} {value}" for name in (*_PACKET_EFFECTS, "dns") if (value := getattr(self, name))]
        ports = f" on port {' and '.join(map(str, self.ports))}" if self.ports else ""
        return ", ".join(given) + ports

    def build_wire_effects(self) -> tuple[wire.Effect, ...]:
        """Returns the spec's effects for the agents, in the order in which a packet meets them.

        Raises Refusal for an invalid effect, such as a rate that is out of range.
        """
        effects_or_none = (
            self.loss.effect() if self.loss else None,
            wire.Corrupt(self.corrupt.chance) if self.corrupt else None,
            wire.Duplicate(self.duplicate.chance) if self.duplicate else None,
            effects.make_rate_effect(self.rate, self.queue) if self.rate else None,
            self.delay.effect() if self.delay else None,
            wire.Reorder(self.reorder.chance, self.reorder.by.ms) if self.reorder else None,
            wire.Reset(self.reset.chance, bool(self.reset.idle)) if self.reset else None,
            wire.Dns(self.dns.chance, tuple(self.dns.names), self.dns.failure) if self.dns else None,
        )
        return tuple(effect for effect in effects_or_none if effect is not None)


class DegradedEdge(Model):
    """The packets from `source` to `target`."""

    source: StatusName = Field(description="The pod that sends.")
    target: StatusName = Field(description="The pod that receives.")


class ExternalHost(Model):
    """One entry of `externalHosts`."""

    host: str = Field(max_length=253, description="As the spec writes it.")
    addresses: list[Network] = Field(
        max_length=MAX_HOST_ADDRESSES,
        description="Its range, or the addresses that its name has had in the pods, the latest last.",
    )


class EffectCount(Model):
    """One effect's counters on one node. Probes are not counted."""

    node: str = Field(max_length=253, description="The node whose agent counted.")
    epoch: str = Field(max_length=16, description="Changes when the node's counters start again from zero.")
    effect: str = Field(max_length=16, description="The effect, such as delay or loss.")
    seen: int = Field(description="Packets that the effect could have hit.")
    hit: int = Field(description="Packets that it hit. For rate: those dropped at the full queue.")
    amount: int | None = Field(default=None, description="Packets delayed, or bits sent at the full rate.")
    microseconds: int | None = Field(default=None, description="The total time that `amount` took.")
    overflow: int | None = Field(default=None, description="Packets lost because the node was overloaded.")


class NetworkFaultStatus(TargetedStatus):
    """The chosen links, and what happened to their packets."""

    links: Text | None = Field(default=None, description="The edges in words.")
    towards: list[StatusName] = Field(
        default_factory=list, max_length=MAX_LISTED, description="The pods at the other end."
    )
    edges: list[DegradedEdge] = Field(
        default_factory=list,
        max_length=MAX_LISTED,
        description="The affected links, one entry for each direction.",
    )
    edge_matrix: EdgeMatrix | None = Field(default=None, description="In place of more than 512 edges.")
    external_hosts: list[ExternalHost] = Field(
        default_factory=list, max_length=MAX_HOSTS, description="The hosts outside the cluster."
    )
    exempt: list[Network] = Field(
        default_factory=list,
        max_length=MAX_EXEMPT,
        description="The cluster's own addresses within their ranges. Agents add their node's, and the pods' "
        "name servers.",
    )
    remarks: list[Text] = Field(
        default_factory=list, max_length=8, description="How programs experience these effects."
    )
    as_requested: bool | None = Field(
        default=None, description="Whether every measured figure is within 10 % (or 2 ms) of the spec."
    )
    counts: list[EffectCount] = Field(
        default_factory=list,
        max_length=MAX_COUNTS,
        description="What the agents counted, by node and effect.",
    )

    @property
    def shown(self) -> str:
        """The chosen links in words, or an empty string before the choice."""
        return self.links or ""

    @property
    def degraded(self) -> tuple[CutEdge, ...]:
        """The edges that the fault acts on, from the matrix if there is one, or else from the list."""
        if self.edge_matrix is not None:
            return self.edge_matrix.listed
        return tuple(CutEdge(edge.source, edge.target) for edge in self.edges)

    @property
    def sources(self) -> SourcesByTarget:
        """The degraded edges, as the pods whose packets arrive degraded at each pod."""
        return (
            group_sources_by_target(self.degraded) if self.edge_matrix is None else self.edge_matrix.sources
        )

    @property
    def external_networks(self) -> tuple[str, ...]:
        """The addresses and ranges of all targeted hosts outside the cluster."""
        return tuple(chain.from_iterable(external.addresses for external in self.external_hosts))

    @property
    def exempt_networks(self) -> tuple[str, ...]:
        """The cluster's own addresses among `external_networks`, which the fault leaves alone."""
        return tuple(self.exempt)

    @property
    def matched_traffic(self) -> bool | None:
        """Whether the agents have counted any packet under the fault, or None if there are no counts."""
        return any(count.seen for count in self.counts) if self.counts else None


class NetworkFault(FaultResource):
    """Links between pods or to outside hosts are slow, lossy or narrow, or names do not resolve."""

    kind_name: ClassVar[str] = "NetworkFault"
    plural: ClassVar[str] = "networkfaults"
    short_names: ClassVar[tuple[str, ...]] = ("netfault",)
    columns: ClassVar[tuple[Column, ...]] = (
        CHOSEN,
        Column("Measured", ".status.measured", wide=True),
        *FaultResource.columns,
    )

    spec: NetworkFaultSpec
    status: NetworkFaultStatus = Field(default_factory=NetworkFaultStatus)
