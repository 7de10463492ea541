"""The fields shared by all fault resources: targets, duration and progress.

A kind's spec and status extend these. It may redeclare a field to give it a more exact description.
"""

from dataclasses import replace
from typing import Annotated, Any, ClassVar, Final, Literal, NamedTuple

from pydantic import Field, GetJsonSchemaHandler
from pydantic_core import core_schema

from faultlab.contract.http_calls import HttpCounts
from faultlab.contract.power_failure import PowerFailure
from faultlab.contract.run import CutEdge
from faultlab_operator.common.formatting import label_with_containers
from faultlab_operator.common.workloads import abbreviate_names
from faultlab_operator.faults.selectors import BY_SYSTEM as BY_SYSTEM
from faultlab_operator.faults.selectors import LEADERSHIP_ROLES as LEADERSHIP_ROLES
from faultlab_operator.faults.selectors import (
    MODE_RULE,
    MODE_VALUE,
    MODES,
    ROUNDING,
    ROUNDING_RULE,
    ContainerName,
    Mode,
    ModeValue,
    Rounding,
    StillServing,
    TargetContainer,
)
from faultlab_operator.faults.selectors import Members as Members
from faultlab_operator.faults.selectors import Selector as Selector
from faultlab_operator.faults.selectors import Side as Side
from faultlab_operator.resources.base import (
    AGE,
    Column,
    Condition,
    Model,
    Owner,
    Resource,
    Rule,
    Status,
    StatusName,
    Text,
    Time,
    build_unchanged_expression,
    find_condition,
)
from faultlab_operator.resources.duration import Duration, get_cel_pattern


class _OrderedModel(Model):
    """A model whose own fields need not come after those that it inherits."""

    first: ClassVar[tuple[str, ...]] = ()
    """The fields that the schema lists first, by their names in a manifest."""

    @classmethod
    def __get_pydantic_json_schema__(
        cls, schema: core_schema.CoreSchema, handler: GetJsonSchemaHandler
    ) -> dict[str, Any]:
        reference = super().__get_pydantic_json_schema__(schema, handler)
        node = handler.resolve_ref_schema(reference)
        fields = node["properties"]
        node["properties"] = {name: fields[name] for name in (*cls.first, *fields)}
        if "required" in node:
            node["required"] = [name for name in node["properties"] if name in node["required"]]
        return reference


class Repeat(Model):
    """Several rounds of the same fault. Each chooses its targets again."""

    times: int = Field(ge=1, le=1000, description="The number of rounds in all.")
    gap: Duration = Field(
        default=Duration("0s"), description="The least time from one round's heal to the next round."
    )


class FaultSpec(_OrderedModel):
    """Whom a fault may touch, and for how long."""

    selector: Selector | None = Field(
        default=None, description="Which pods it may affect. Inside a Scenario: its system, when left out."
    )
    duration: Duration = Field(description="How long the fault lasts; more than 0s and at most 1h.")
    mode: Mode | None = Field(
        default=None,
        description=f"How many of the target's members (without a target, of all selected members): {MODES}",
    )
    value: ModeValue | None = Field(default=None, description=MODE_VALUE)
    rounding: Rounding | None = Field(default=None, description=ROUNDING)
    schedule: str | None = Field(
        default=None,
        min_length=1,
        max_length=128,
        description="When rounds begin: a cron expression in UTC, @hourly, @daily, @weekly, @monthly, "
        "@yearly or @every DURATION. Times that fall into a round are skipped. Endless without `repeat`.",
    )
    repeat: Repeat | None = None
    paused: bool = Field(
        default=False,
        description="The only field that can be changed. While true the fault is lifted and no round begins; "
        "the time of a round that has begun keeps running.",
    )
    max_affected: int | None = Field(
        default=None, ge=1, le=250, description="Refuse to begin if more members than this would be affected."
    )
    dry_run: bool = Field(default=False, description="Only report in the status what would be done.")
    seed: int | None = Field(
        default=None,
        ge=0,
        le=2**53 - 1,
        description="Chooses where several members fit; random when left out.",
    )

    rules: ClassVar[tuple[Rule, ...]] = (
        Rule(
            f"!self.duration.matches('{get_cel_pattern()}') || "
            "(duration(self.duration) > duration('0s') && duration(self.duration) <= duration('1h'))",
            "duration must be more than 0s and at most 1h: write for example duration: 10s",
        ),
        MODE_RULE,
        ROUNDING_RULE,
    )

    def aim(self, side: Side | None) -> Side | None:
        """Applies the spec's `mode` and `value` to the fault's main side, unless the side has a mode."""
        if self.mode is None or (side is not None and side.mode is not None):
            return side
        how_many = {"mode": self.mode, "value": self.value, "rounding": self.rounding}
        return (side or Side(role="any")).model_copy(update=how_many)

    @property
    def all_sides(self) -> tuple[Side, ...]:
        """The targets that the spec names. The base class has none."""
        return ()

    @property
    def needs_traffic(self) -> bool:
        """Whether the choice of targets needs `Scope.by_traffic`."""
        return "busiest" in (self.mode, *(side.mode for side in self.all_sides))

    @property
    def follows(self) -> bool:
        """Whether the fault moves with the role that it was aimed at."""
        return False

    @property
    def triggered(self) -> bool:
        """Whether injecting only arms the fault, which begins later at a time that its proof reports."""
        return False

    @property
    def cycle(self) -> tuple[Duration, Duration] | None:
        """How long a flapping fault alternately acts and is lifted. None if it does not flap."""
        return None

    @property
    def on_links(self) -> bool:
        """Whether the fault acts on its pods' network, which all containers of a pod share."""
        return False

    @property
    def on_nodes(self) -> bool:
        """Whether the fault acts on whole nodes, which are then in `status.node_names`."""
        return False

    @property
    def named_loads(self) -> tuple[str, ...]:
        """The LoadTests that the spec names."""
        return ()

    @property
    def needs_node_labels(self) -> bool:
        """Whether the first choice of targets needs `Scope.node_labels`."""
        return False

    @property
    def restart_cause(self) -> str:
        """The likely cause of a container's restart under this fault.

        Empty if the fault should not cause one.
        """
        return ""

    @property
    def lasts(self) -> Duration:
        """The time from injection to heal."""
        return self.duration


class TargetedSpec(FaultSpec):
    """A fault on some members, rather than between them. See `roles.choose_targets`."""

    first: ClassVar[tuple[str, ...]] = ("selector", "target")

    target: Side | None = Field(default=None, description="Which members, by role, labels or name.")

    rules: ClassVar[tuple[Rule, ...]] = (
        *FaultSpec.rules,
        Rule(
            "has(self.target) || has(self.mode)",
            "a fault needs a target: write for example target: {role: leader}, or mode: one",
        ),
    )

    @property
    def all_sides(self) -> tuple[Side, ...]:
        """The `target` as the only side, or no sides if the spec has no target."""
        return () if self.target is None else (self.target,)

    @property
    def follows(self) -> bool:
        """Whether the `target` moves with the role that it was aimed at."""
        return self.target is not None and self.target.follow


class ContainerSpec(TargetedSpec):
    """A fault in one container of each target. See `roles.choose_containers`."""

    container: ContainerName | None = Field(
        default=None,
        description="The container to hit in each pod; it may be a native sidecar. When left out: the one "
        "that serves the system's port or to which a Service leads, else the pod's default container, else "
        "its first.",
    )


MAX_TRACKED: Final = 264
"""The maximum number of pods, and of containers, that a fault's status lists."""

RECOVERED: Final = "Recovered"
"""The condition that says whether the targets have come back; see `recovery`."""

MAX_SERVICES: Final = 32
MAX_GAPS: Final = 256
MAX_ROUNDS: Final = 10

State = Literal[
    "Waiting", "Refused", "DryRun", "Injecting", "Failed", "Active", "Healed", "Paused", "Scheduled"
]


class Onset(Model):
    """When the fault began on one pod."""

    name: StatusName = Field(description="The pod's name.")
    began_at: Time = Field(description="The earliest moment at which the fault can have acted on this pod.")
    successor: StatusName | None = Field(
        default=None,
        description="The pod that replaces this pod, if the fault affects both until this pod is gone.",
    )


class Restarts(Model):
    """How often containers of one pod were restarted."""

    name: StatusName = Field(description="The pod's name.")
    count: int = Field(description="The number of restarts.")


class WatchedContainer(Model):
    """A container as the operator last saw it."""

    pod: StatusName = Field(description="The pod's name.")
    name: str = Field(max_length=63, description="The container's name.")
    id: str = Field(max_length=253, description="The container's ID.")
    restart_count: int = Field(description="Its restarts so far.")


class ServiceAt(Model):
    """A Service with a cluster IP in front of affected pods."""

    name: StatusName = Field(description="The Service's name.")
    addresses: list[Annotated[str, Field(max_length=45)]] = Field(
        max_length=2, description="Its cluster IPs."
    )
    port: int | None = Field(default=None, description="Its first TCP port, to which probes connect.")
    pods: list[StatusName] = Field(max_length=MAX_TRACKED, description="All pods that it selects.")


class Gap(Model):
    """A period in which the fault was not in effect."""

    number: int = Field(description="Counts from 1.")
    started_at: Time = Field(description="When the fault was lifted.")
    ended_at: Time | None = Field(default=None, description="When it acted again.")


class Round(Model):
    """A finished round of a repeated fault."""

    round: int = Field(description="Counts from 1.")
    does: Text | None = Field(default=None, description="Its effect and targets, in words.")
    reason: str | None = Field(default=None, max_length=128, description="What went wrong, if anything.")
    measured: Text | None = Field(default=None, description="The effect as measured.")
    injected_at: Time | None = Field(default=None, description="All nodes had applied it.")
    observed_at: Time | None = Field(default=None, description="Its effect was measured.")
    healed_at: Time | None = Field(default=None, description="All nodes had removed it.")
    heal_verified_at: Time | None = Field(default=None, description="Measurements confirmed the heal.")


class FaultStatus(_OrderedModel, Status):
    """The fault's progress. Conditions: Selected, Injected, EffectObserved, Healed, HealVerified."""

    namespace: str | None = Field(
        default=None, max_length=63, description="Where the members and load pods are."
    )
    leader_at_injection: str | None = Field(
        default=None, max_length=63, description="The member that led when the targets were chosen."
    )
    does: Text | None = Field(default=None, description="Its effect and targets, in words.")
    seed: int | None = Field(default=None, description="The seed that was used to choose members.")
    by_traffic: list[StatusName] | None = Field(
        default=None,
        max_length=MAX_TRACKED,
        description="For mode: busiest: the members that carried traffic when the fault began, the busiest "
        "first.",
    )
    state: State | None = Field(default=None, description="The conditions, summed up in one word.")
    reason: str | None = Field(
        default=None, max_length=128, description="Why it is waiting or was refused, or what went wrong."
    )
    expires_at: Time | None = Field(
        default=None,
        description="Set once it has had to wait: unless it has begun by then, it never does. The operator "
        "postpones this time while the fault may go on waiting.",
    )
    began_at: Time | None = Field(
        default=None, description="The earliest moment at which it can have acted on any pod."
    )
    onsets: list[Onset] = Field(
        default_factory=list, max_length=MAX_TRACKED, description="When it began on each pod."
    )
    vouched_until: Time | None = Field(
        default=None,
        description="The nodes have confirmed a lease until then. If that time has passed, the fault may "
        "have ended by itself, whatever the conditions say: the operator or an agent is away.",
    )
    restarts: list[Restarts] = Field(
        default_factory=list,
        max_length=MAX_TRACKED,
        description="Pods with containers that were restarted under the fault and that no fault killed.",
    )
    containers: list[WatchedContainer] = Field(
        default_factory=list, max_length=MAX_TRACKED, description="The containers watched for restarts."
    )
    services: list[ServiceAt] = Field(
        default_factory=list,
        max_length=MAX_SERVICES,
        description="For faults on links: the Services through which the affected pods are reached.",
    )
    injected_at: Time | None = Field(default=None, description="All nodes have applied it.")
    observed_at: Time | None = Field(default=None, description="Its effect was measured.")
    heals_at: Time | None = Field(default=None, description="When the fault will end.")
    extended_to: Duration | None = Field(
        default=None,
        description="Its duration if a Scenario's `extendUpTo` has extended it. That is the limit until it "
        "has met enough operations.",
    )
    healed_at: Time | None = Field(default=None, description="All nodes have removed it.")
    heal_verified_at: Time | None = Field(default=None, description="Measurements confirmed the heal.")
    gaps: list[Gap] = Field(default_factory=list, max_length=MAX_GAPS, description="The latest gaps.")
    lapses: list[Gap] = Field(
        default_factory=list,
        max_length=MAX_GAPS,
        description="The latest gaps that nobody asked for, because the lease ran out. Each starts when the "
        "last recorded lease ended, which may be 2 s before the fault did.",
    )
    round: int | None = Field(default=None, description="With schedule or repeat: the round, from 1.")
    round_started_at: Time | None = Field(default=None, description="When the current round began.")
    next_at: Time | None = Field(default=None, description="When the next round begins.")
    rounds: list[Round] = Field(
        default_factory=list, max_length=MAX_ROUNDS, description="The latest rounds before this one."
    )
    measured: Text | None = Field(default=None, description="The effect as measured over its whole time.")
    message: Text | None = Field(default=None, description="More about its state or `reason`, in words.")

    @property
    def shown(self) -> str:
        """The chosen targets as a short text for messages."""
        raise NotImplementedError

    @property
    def node_names(self) -> tuple[str, ...]:
        """The nodes on which the fault acts as a whole."""
        return ()

    @property
    def hit_pods(self) -> list[dict[str, Any]]:
        """References to all pods that the fault hits, if it also hits pods that are no members."""
        return []

    @property
    def lifted(self) -> bool:
        """Whether the fault is currently lifted, because it is paused or flaps."""
        return bool(self.gaps) and self.gaps[-1].ended_at is None

    @property
    def severed(self) -> tuple[CutEdge, ...]:
        """The edges over which no packet passes; none unless the fault partitions the network."""
        return ()

    @property
    def degraded(self) -> tuple[CutEdge, ...]:
        """The edges over which packets pass late or damaged, or are partly lost."""
        return ()

    @property
    def external_networks(self) -> tuple[str, ...]:
        """The addresses and ranges outside the cluster whose traffic the fault affects."""
        return ()

    @property
    def exempt_networks(self) -> tuple[str, ...]:
        """The cluster's own addresses among `external_networks`."""
        return ()

    @property
    def matched_traffic(self) -> bool | None:
        """Whether any packet but the probes met the fault; None where packets were not counted."""
        return None

    @property
    def http_counts(self) -> HttpCounts | None:
        """The requests that met the fault; None where requests were not counted."""
        return None

    @property
    def separated(self) -> tuple[str, ...]:
        """The members that `severed` cuts off from the rest. The base class has none."""
        return ()

    @property
    def present(self) -> tuple[str, ...]:
        """The selected members that the system had during the fault; empty unless it partitions them."""
        return ()

    @property
    def successor_of(self) -> dict[str, str]:
        """The successor of each replaced pod that stays affected until it is gone."""
        return {onset.name: onset.successor for onset in self.onsets if onset.successor}

    @property
    def container_names(self) -> dict[str, str]:
        """The name of the container that the fault hits, for each target that has several."""
        return {}

    @property
    def spared_containers(self) -> dict[str, tuple[str, ...]]:
        """The other containers of each target that serves clients, where the lab chose among them."""
        return {}

    def condition(self, name: str) -> Condition:
        """Returns the condition of this type. If it was never set, it is Unknown and has no reason."""
        found = find_condition(self.conditions, name)
        return found or Condition(type=name, status="Unknown", reason="")

    def is_true(self, name: str) -> bool:
        """Returns whether the condition `name` exists and has the status True."""
        return any(condition.type == name and condition.status == "True" for condition in self.conditions)

    def is_false(self, name: str) -> bool:
        """Returns whether the condition `name` has the status False, as opposed to Unknown or missing."""
        return any(condition.type == name and condition.status == "False" for condition in self.conditions)


class TargetedStatus(FaultStatus):
    """The affected members and the fault's progress."""

    first: ClassVar[tuple[str, ...]] = ("conditions", "observedGeneration", "targets")

    targets: list[StatusName] = Field(default_factory=list, max_length=250, description="The chosen members.")

    @property
    def shown(self) -> str:
        """The targets' abbreviated names, separated by commas."""
        return ", ".join(abbreviate_names(self.targets))


class ContainerStatus(TargetedStatus):
    """The affected members and containers, and the fault's progress."""

    first: ClassVar[tuple[str, ...]] = (*TargetedStatus.first, "targetContainers")

    target_containers: list[TargetContainer] = Field(
        default_factory=list, max_length=16, description="For the targets that have several containers."
    )
    still_serving: StillServing | None = Field(default=None, description="Why the fault is not proven.")

    @property
    def container_names(self) -> dict[str, str]:
        """The name of the targeted container, by pod."""
        return {container.pod: container.name for container in self.target_containers}

    @property
    def spared_containers(self) -> dict[str, tuple[str, ...]]:
        """The containers that the fault leaves alone, by pod, for the targets that have ports."""
        return {
            container.pod: tuple(container.others) for container in self.target_containers if container.ports
        }

    @property
    def shown(self) -> str:
        """The targets' names, labelled with their containers and separated by commas."""
        return ", ".join(label_with_containers(self.targets, self.container_names))

    def shared_with(self, other: ContainerStatus) -> list[str]:
        """Returns the targets in which both faults hit the same container, formatted for messages."""
        own_containers = self.container_names
        other_containers = other.container_names
        common_pods = sorted(set(self.targets) & set(other.targets))
        return label_with_containers(
            [pod for pod in common_pods if own_containers.get(pod) == other_containers.get(pod)],
            own_containers,
        )


CHOSEN: Final = Column("Effect", ".status.does", description="Its effect and targets.")
"""The column that describes the chosen targets.

A list cannot be a column, as kubectl would show it as JSON.
"""


UNCHANGED: Final = "self.spec == oldSelf.spec"


def _make_immutability_rule(spec: type[FaultSpec]) -> str:
    """Returns the CEL rule that only `paused` may change in the spec."""
    paths = [f"spec.{field.alias or name}" for name, field in spec.model_fields.items() if name != "paused"]
    return f"{UNCHANGED} ? true : {build_unchanged_expression(paths)}"


class Interruption(NamedTuple):
    """The reason and the message of the condition `Interrupted`."""

    reason: str
    message: str


class FaultResource(Resource):
    """The base of all fault resources."""

    columns: ClassVar[tuple[Column, ...]] = (
        Column("Injected", '.status.conditions[?(@.type=="Injected")].status'),
        Column("Healed", '.status.conditions[?(@.type=="Healed")].status'),
        Column("State", ".status.state"),
        Column("Reason", ".status.reason", description="Why it is waiting, was refused or went wrong."),
        Column(
            "Vouched-Until", ".status.vouchedUntil", description="After this time the row is out of date."
        ),
        Column("Duration", ".spec.duration", wide=True),
        Column("Round", ".status.round", "integer", wide=True),
        Column("Next", ".status.nextAt", wide=True),
        Column("Message", ".status.message", wide=True),
        AGE,
    )
    root_rules: ClassVar[tuple[Rule, ...]] = (
        Rule(
            "has(self.spec.selector)",
            f"a fault needs a selector: write spec.selector: {BY_SYSTEM}",
        ),
        Rule(
            UNCHANGED,
            "a fault cannot be changed once it exists: delete it (which heals it) and create another",
        ),
    )

    spec: FaultSpec
    status: FaultStatus = Field(default_factory=FaultStatus)

    @classmethod
    def __pydantic_init_subclass__(cls, **kwargs: Any) -> None:
        """Exempts `paused` from the kind's rule that its spec is immutable."""
        super().__pydantic_init_subclass__(**kwargs)
        spec = cls.model_fields["spec"].annotation
        assert isinstance(spec, type)
        assert issubclass(spec, FaultSpec)
        prefix = "except for paused, "
        cls.root_rules = tuple(
            replace(
                rule, rule=_make_immutability_rule(spec), message=prefix + rule.message.removeprefix(prefix)
            )
            if rule.rule.startswith(UNCHANGED)  # A base class may have rewritten it for fewer fields.
            else rule
            for rule in cls.root_rules
        )

    @property
    def target_namespace(self) -> str:
        """The namespace of the pods that the fault affects."""
        return self.status.namespace or self.metadata.namespace

    @property
    def refutation(self) -> str:
        """Evidence that the fault missed its target, which overrides any earlier proof. Usually empty."""
        return ""

    @property
    def interruption(self) -> Interruption | None:
        """A finding of `measure` that the fault was not in effect for all of its time."""
        return None

    @property
    def power_failures(self) -> tuple[PowerFailure, ...]:
        """What each target lost; empty unless the fault drops unsynced writes."""
        return ()

    @property
    def scenario(self) -> Owner | None:
        """The Scenario that created the fault, if any."""
        return next((owner for owner in self.metadata.owner_references if owner.kind == "Scenario"), None)

    @property
    def id(self) -> str:
        """The id by which agents know the fault. It is unique in the cluster and stable during a round."""
        round_ = f"/{self.status.round}" if self.status.round else ""
        return f"{self.metadata.namespace}/{self.metadata.name}/{self.metadata.uid}{round_}"
