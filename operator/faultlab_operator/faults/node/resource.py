"""NodeFault: whole nodes are cut off, powered off or drained."""

from typing import Annotated, Any, ClassVar, Final, Literal

from pydantic import Field

from faultlab.text import join_names
from faultlab_operator.faults.resource import (
    BY_SYSTEM,
    CHOSEN,
    FaultResource,
    FaultSpec,
    Interruption,
    Side,
    TargetedStatus,
)
from faultlab_operator.faults.selectors import LabelValue
from faultlab_operator.resources.base import Column, Model, Rule, StatusName, Time, pattern_field

MAX_NODES: Final = 32
MAX_PODS: Final = 1024
"""The maximum number of pods that one fault hits, on all its nodes together."""
MAX_PROBED: Final = 4
"""The maximum number of a node's addresses that are probed: its own, and those of some pods."""
MAX_CONTAINERS: Final = 64

NodeName = Annotated[
    str, pattern_field("^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$", "write a name that `kubectl get nodes` shows", 253)
]
Name = Annotated[str, Field(max_length=253)]
Address = Annotated[str, Field(max_length=45)]


class NodeFaultSpec(FaultSpec):
    """Which nodes are lost, and how. `mode` counts nodes, and the `mode` of `target` counts members."""

    first: ClassVar[tuple[str, ...]] = (
        "action",
        "nodes",
        "nodeLabels",
        "selector",
        "target",
        "sharedWith",
        "topologyKey",
    )

    action: Literal["isolate", "powerOff", "drain"] = Field(
        description="isolate: the node, its kubelet and its pods reach nothing else. powerOff: the same, and "
        "its pods' containers die at once and stay dead; unsynced writes survive. drain: it is cordoned, and "
        "its pods are evicted within their disruption budgets."
    )
    nodes: list[NodeName] | None = Field(
        default=None, min_length=1, max_length=MAX_NODES, description="The nodes with these names."
    )
    node_labels: dict[str, LabelValue] | None = Field(
        default=None,
        min_length=1,
        max_length=8,
        description="The nodes that have all of these labels, such as {topology.kubernetes.io/zone: a}.",
    )
    target: Side | None = Field(
        default=None, description="The nodes of these members of the selected system, such as its leader."
    )
    shared_with: Side | None = Field(
        default=None, description="Only the nodes that also run one of these members of the selected system."
    )
    topology_key: str | None = Field(
        default=None,
        min_length=1,
        max_length=317,
        description="A label of nodes, such as topology.kubernetes.io/zone. The fault also hits every node "
        "on which it has the same value as on a chosen one.",
    )

    rules: ClassVar[tuple[Rule, ...]] = (
        *FaultSpec.rules,
        Rule(
            "[has(self.nodes), has(self.nodeLabels), has(self.target)].exists_one(given, given)",
            "write one of nodes: [NAME], nodeLabels: {KEY: VALUE} or target: {role: leader}",
        ),
        Rule(
            "!has(self.mode) || self.mode != 'busiest'",
            "mode counts nodes here: write target: {role: any, mode: busiest} for the busiest member's node",
        ),
        Rule(
            "!(has(self.target) && self.target.follow) && !(has(self.sharedWith) && self.sharedWith.follow)",
            "the nodes are chosen once: leave follow out, and write repeat to choose again",
        ),
    )

    @property
    def all_sides(self) -> tuple[Side, ...]:
        """The sides `target` and `sharedWith`, where the spec has them."""
        return tuple(side for side in (self.target, self.shared_with) if side is not None)

    @property
    def on_nodes(self) -> bool:
        return True


class HitNode(Model):
    """A chosen node, and what Kubernetes made of its loss."""

    name: Name = Field(description="The node's name.")
    zone: StatusName | None = Field(default=None, description="Its zone, if it has one.")
    not_ready_at: Time | None = Field(default=None, description="When Kubernetes saw it turn NotReady.")
    ready_at: Time | None = Field(default=None, description="When Kubernetes saw it turn Ready again.")
    pod_addresses: list[Address] = Field(
        default_factory=list, max_length=MAX_PODS, description="Those of all its pods, which still reach it."
    )
    probed: list[Address] = Field(
        default_factory=list,
        max_length=MAX_PROBED,
        description="The addresses that answered before the fault: its own, and then those of some pods.",
    )
    port: int = Field(default=0, description="Its kubelet's port, to which probes connect.")
    series: StatusName | None = Field(default=None, description="Identifies the pause of its kubelet.")
    lapsed: bool = Field(default=False, description="Whether its kubelet may have run during a powerOff.")


class HitPod(Model):
    """A pod on a chosen node, other than a system pod."""

    namespace: StatusName = Field(description="The pod's namespace.")
    name: Name = Field(description="The pod's name.")
    uid: str = Field(max_length=64, description="Its UID; a successor may have the same name.")
    node: Name = Field(description="The name of its node.")
    containers: list[Name] = Field(
        default_factory=list,
        max_length=MAX_CONTAINERS,
        description="For powerOff and drain: the IDs of the containers that end.",
    )
    budget: Name | None = Field(
        default=None, description="For drain: the PodDisruptionBudget that refuses its eviction."
    )
    evicted_at: Time | None = Field(default=None, description="For drain: when its eviction was granted.")
    gone_at: Time | None = Field(default=None, description="For drain: when it was seen to be gone.")


class NodeFaultStatus(TargetedStatus):
    """The chosen nodes, their pods and the fault's progress."""

    first: ClassVar[tuple[str, ...]] = ("conditions", "observedGeneration", "nodes", "targets", "pods")

    nodes: list[HitNode] = Field(default_factory=list, max_length=MAX_NODES, description="The chosen nodes.")
    targets: list[StatusName] = Field(
        default_factory=list, max_length=250, description="The selected system's members on those nodes."
    )
    pods: list[HitPod] = Field(
        default_factory=list, max_length=MAX_PODS, description="The pods that it hits, of every namespace."
    )

    @property
    def node_names(self) -> tuple[str, ...]:
        """The names of the chosen nodes."""
        return tuple(node.name for node in self.nodes)

    @property
    def container_ids(self) -> frozenset[str]:
        """The IDs of the containers that end with their nodes."""
        return frozenset().union(*(pod.containers for pod in self.pods))

    @property
    def hit_pods(self) -> list[dict[str, Any]]:
        """References to all pods that the fault hits."""
        return [
            {
                "apiVersion": "v1",
                "kind": "Pod",
                "metadata": pod.model_dump(include={"namespace", "name", "uid"}),
            }
            for pod in self.pods
        ]

    @property
    def shown(self) -> str:
        """The nodes and the members on them, such as `node worker (demo-0, demo-3)`."""
        nodes = f"node{'s' if len(self.nodes) > 1 else ''} {join_names(self.node_names)}"
        return f"{nodes} ({super().shown})" if self.targets else nodes


class NodeFault(FaultResource):
    """Whole nodes are cut off, powered off or drained."""

    kind_name: ClassVar[str] = "NodeFault"
    plural: ClassVar[str] = "nodefaults"
    short_names: ClassVar[tuple[str, ...]] = ("ndfault",)
    columns: ClassVar[tuple[Column, ...]] = (
        Column("Action", ".spec.action"),
        CHOSEN,
        *FaultResource.columns,
    )
    root_rules: ClassVar[tuple[Rule, ...]] = (
        Rule(
            "has(self.spec.selector) || !(has(self.spec.target) || has(self.spec.sharedWith))",
            f"target and sharedWith name members of a system: write spec.selector: {BY_SYSTEM}",
        ),
        Rule(
            "has(self.spec.selector) || !has(self.spec.maxAffected)",
            f"maxAffected counts the members of a system: write spec.selector: {BY_SYSTEM}",
        ),
        *FaultResource.root_rules[1:],
    )

    spec: NodeFaultSpec
    status: NodeFaultStatus = Field(default_factory=NodeFaultStatus)

    @property
    def interruption(self) -> Interruption | None:
        """The lapse of a powerOff whose kubelet was not paused throughout, or None."""
        if lapsed := [node.name for node in self.status.nodes if node.lapsed]:
            return Interruption(
                "KubeletResumed",
                f"the kubelet of {join_names(lapsed)} was not paused for a moment, as after a restart of the "
                "agent, and may have started containers",
            )
        return None
