"""The interface between a kind of fault and the rest of the operator.

All kinds share one life cycle (choose, inject, prove, hold, heal, prove the heal), and with it leases,
refusals, dry runs, conditions and Events. A kind chooses its targets, builds the injections for the nodes'
agents and measures their effect. One that acts through the API server instead has an `ApiFault`.

A kind can also work throughout a scenario's run (`RunHook`), and add to its verdict (`VerdictHooks`).
"""

import random
from collections.abc import Awaitable, Callable, Coroutine, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from datetime import datetime
from typing import TYPE_CHECKING, Any, Final, Literal, NamedTuple, Protocol

import msgspec

from faultlab.contract.replacement import Replacement
from faultlab.contract.run import FaultRecord, RunEvent
from faultlab_chaos.contract.wire import AnyInjection, InjectionState
from faultlab_operator.faults.pods import ContainerChoice, PodLocation
from faultlab_operator.faults.resource import FaultResource
from faultlab_operator.faults.verdict_hooks import VerdictHooks
from faultlab_operator.runs.record import RunRecord
from faultlab_operator.systems.contract import Place

if TYPE_CHECKING:
    # The tables of kinds import this module, and these modules import those tables.
    from faultlab_operator.core import Key
    from faultlab_operator.core.cache import Object
    from faultlab_operator.core.clock import Clock
    from faultlab_operator.faults.agents import Agents
    from faultlab_operator.kube.client import KubeClient
    from faultlab_operator.services import Services

LEASE_MS: Final = 3000
"""The lease duration of every injection.

It is renewed each second, and an injection that nobody renews ends when it expires.
"""


class AgentClient(Protocol):
    async def post[T](
        self, node: str, path: str, body: msgspec.Struct, answer: type[T], wait_ms: int = 0
    ) -> T:
        """Sends a request that takes the agent up to `wait_ms`. Raises AgentError."""


@dataclass(frozen=True)
class Members:
    """A system's members in order, and their leader if it is known."""

    names: tuple[str, ...]
    leader: str | None
    places: Mapping[str, Place] = field(default_factory=dict)
    """Each member's role and shard; see `System.places`."""
    labels: Mapping[str, Mapping[str, str]] = field(default_factory=dict)
    """The labels of each member's pod."""
    by_traffic: Sequence[str] | None = None
    """See `Scope.by_traffic`."""


@dataclass(frozen=True)
class Scope:
    """The current possible targets of a fault: one system's pods in one namespace."""

    system: Key
    members: tuple[str, ...]
    """The members that the selector matches, in order."""
    load_pods: tuple[str, ...]
    """The pods that load the system."""
    pods: Mapping[str, PodLocation]
    """The running member and client pods, by name."""
    leader: str | None = None
    """The member that leads, if one does and it is known."""
    places: Mapping[str, Place] = field(default_factory=dict)
    """Each member's role and shard; see `System.places`."""
    node_labels: Mapping[str, Mapping[str, str]] = field(default_factory=dict)
    """The labels of the pods' nodes, by node; see `FaultSpec.needs_node_labels`."""
    labels: Mapping[str, Mapping[str, str]] = field(default_factory=dict)
    """The labels of each member's pod."""
    containers: Mapping[str, ContainerChoice] = field(default_factory=dict)
    """The chosen container of each member, while the targets of a fault in containers are chosen.

    `pods` then refers to these containers.
    """
    workloads: Mapping[str, str] = field(default_factory=dict)
    """The name of each member's workload, where the lab did not make the pods."""
    by_traffic: Sequence[str] | None = None
    """The members that carry traffic, the busiest first; None if that was not measured."""
    nodes: Mapping[str, Object] = field(default_factory=dict)
    """All of the cluster's Nodes by name, for a fault on nodes."""

    @property
    def roster(self) -> Members:
        """The members in the form that `roles.members_of` takes."""
        return Members(self.members, self.leader, self.places, self.labels, self.by_traffic)


class Verb(NamedTuple):
    """The forms of the verb that describes a fault in messages. Each is followed by `status.shown`."""

    do: str
    """The infinitive, as in "would cut demo-0"."""
    does: str
    done: str
    manner: str = ""
    """A phrase that follows the pods' names, such as "just before a write"."""


class Proof(NamedTuple):
    """The result of measuring whether a fault has taken effect."""

    holds: bool
    """Whether the measurement confirms the expected state."""
    said: str
    """The message for a condition: the finding, or the discrepancy."""
    onsets: tuple[tuple[str, str], ...] = ()
    """The pods on which a `triggered` fault has begun, each with the time."""
    pending: bool = False
    """Whether the proof fails only because no real traffic has met the fault so far, which is no discrepancy.
    """


class Outage(NamedTuple):
    """A member did not serve from `from_ms` until `until_ms`, which is None if it never did again."""

    member: str
    from_ms: int
    until_ms: int | None
    state: Literal["down", "paused", "unready"] = "down"
    """A pod that is `unready` runs, but its Service sends it nothing."""

    def covers(self, at_ms: int) -> bool:
        """Returns whether the outage lasts at this time."""
        return self.from_ms <= at_ms and (self.until_ms is None or at_ms < self.until_ms)


class UiAction(NamedTuple):
    """A fault that the web UI offers for a member or an edge that the user clicks on."""

    name: str
    title: str
    """The button's label."""
    on: Literal["member", "edge"]
    spec: Callable[..., Mapping[str, Any]]
    """Builds the kind's own fields of the spec from a member's name, or from an edge's source and target."""


class NemesisFault(NamedTuple):
    """A fault that a kind adds to the catalogue of shapes, so that a Scenario's nemesis can draw it."""

    name: str
    """The fault's name in `nemesis.faults`."""
    spec: Callable[[list[str], random.Random], Mapping[str, Any]]
    """Builds the kind's own fields of a spec that affects exactly these members."""
    needs_checksums: bool = False
    """Whether the fault corrupts stored data, which only a store with checksums can be expected to survive.
    """
    needs_minority: bool = True
    """Whether `spec` may only be given a minority of the members, whatever `nemesis.targets` allows."""


class StatusWriter(Protocol):
    """Changes and saves a fault's status; implemented by `status_writer.FaultStatusWriter`."""

    def since(self, condition: str) -> str | None:
        """Returns when the condition last changed, or None if it is not set."""

    def condition(self, kind: str, value: bool | None, reason: str, message: str) -> None:
        """Sets a condition. `value` is None while the condition is undecided."""

    def what_next(self, reason: str) -> str:
        """Returns the advice that ends a refusal's message."""

    async def save(self, event: str = "", message: str = "", *, warning: bool = False) -> None:
        """Writes the status and, if `event` is given, posts an Event with that reason."""


class ApiPass(NamedTuple):
    """The context of one reconcile pass of an `ApiFault`."""

    kube: KubeClient
    clock: Clock
    write: StatusWriter
    ending: bool
    """Whether the heal was requested, or the fault is no longer allowed.

    The pass must then start nothing new.
    """


class ApiFault[FaultT: FaultResource](NamedTuple):
    """A fault that the operator carries out with its own rights on the API server, without agents."""

    prepare: Callable[[KubeClient, FaultT], Awaitable[None]]
    """Completes the choice in the status, and changes nothing else. Raises Refusal and NotYet."""
    step: Callable[[FaultT, ApiPass], Awaitable[float | None]]
    """Advances the fault by one pass, from the stored choice to the verified heal.

    Returns the seconds until the next pass.
    """
    find_successors: Callable[[KubeClient, FaultT, datetime], Awaitable[dict[str, Object | None]]] | None = (
        None
    )
    """Returns the pods that are in the targets' places at the given time, by name.

    A workload that still lacks a pod is listed with None.
    """
    applies: Callable[[FaultT], bool] = lambda _: True
    """Returns whether the fault is carried out this way, if agents carry out the kind's other faults."""
    sweep: Callable[[Services], Coroutine[Any, Any, None]] | None = None
    """Runs as long as the operator, and undoes what deleted faults have left in the API server."""


class Admission(NamedTuple):
    """How a kind that reaches further than its namespace's members learns that its author may do so."""

    policy: str
    """The admission policy that checks that the fault's author could do the same by hand."""
    consent_label: str
    """The label by which a namespace allows faults that this policy has not checked."""


class RelayPlan(NamedTuple):
    """The relays that a run keeps in place for a fault, before and after it as well. They change nothing."""

    injections: Mapping[str, AnyInjection]
    """The relays' injections by node. Their states have a `relay`."""
    calls: str
    """A description of the calls that the relays count."""
    ends_connections: bool
    """Whether the load should wait until the connections that are older than the relays have been ended."""


class TimelineFault(NamedTuple):
    """A fault of a scenario's timeline. Its resource need not exist, and it has no targets yet."""

    entry: int
    """The index in the timeline."""
    fault: FaultResource
    kind: FaultKind[Any]


class RunContext(Protocol):
    """A `RunHook`'s access to its run and to the agents."""

    clock: Clock
    faults: Sequence[TimelineFault]
    """The timeline's faults whose kind `acts_throughout_run`, except dry runs and other namespaces'."""

    def find_scope(self, fault: FaultResource) -> Scope:
        """Returns the fault's current possible targets. Raises Refusal and NotYet."""

    async def can_inject(self, node: str, fault: FaultResource) -> bool:
        """Returns whether the node has all capabilities that the fault needs."""

    async def put(self, node: str, injections: Sequence[AnyInjection]) -> Sequence[InjectionState] | None:
        """Sets or renews this hook's injections on a node.

        Returns the states of all the run's injections there, or None if the agent did not answer.
        """


class RunHook(Protocol):
    """A kind's work during a whole run, also before and after its faults."""

    def restore(self, earlier: RunRecord) -> None:
        """Takes over what a previous operator process recorded. Called before `start`, if at all."""

    def start(self) -> None:
        """Starts the work in the background. Called before the load starts, and repeatedly while it runs."""

    @property
    def blocks_load(self) -> bool:
        """Whether the load must wait. This has to become False within a limited time."""

    def add_to_record(self, record: RunRecord) -> RunRecord:
        """Returns the record with the figures so far. Called whenever `run.json` is written."""

    async def close(self, *, is_over: bool) -> None:
        """Stops the work, perhaps more than once. Unless `is_over`, the next operator goes on with it."""


async def _skip_probes(_agents: Agents, _fault: FaultResource, _scope: Scope, _active: bool) -> Proof:
    """Returns a proof that does not hold, for a kind of fault that has no probes."""
    return Proof(False, "this kind of fault has no probes")


class Variant[FaultT: FaultResource](NamedTuple):
    """A use of a kind that needs more of a node than the kind's other uses."""

    name: str
    """The text after "KIND with" in `faultlab doctor --context`: usually the spec's field that selects the
    variant.
    """
    needs: tuple[str, ...]
    """The capabilities that it needs beside its kind's."""
    applies: Callable[[FaultT], bool]


class FaultKind[FaultT: FaultResource](NamedTuple):
    """The definition of one kind of fault. Each has a folder beside this module, and a line in `FAULTS`."""

    resource: type[FaultT]
    """The kind's custom resource.

    Its status is the fault's only memory, so the chosen targets are read from there.
    """
    verb: Verb
    needs: str
    """The capability that a node's agent needs for this kind: one of its injector's `capability_checks`.

    Empty for a kind with `api`, which needs no `injections` and no `prove` either.
    """
    choose: Callable[[FaultT, Scope, tuple[FaultT, ...]], None]
    """Chooses the targets and writes them into the fault's status, with the helpers in `roles`.

    Random choices use `status.seed`, and more members than `spec.max_affected` are refused. The last argument
    lists the other faults of this kind that are active on these members. Raises Refusal, or NotYet if waiting
    may help.
    """
    touches: Callable[[FaultT], frozenset[str]]
    """Returns the names of the pods that the fault affects, as chosen."""
    injections: Callable[[FaultT, Mapping[str, PodLocation]], dict[str, AnyInjection]] = (
        lambda _fault, _pods: {}
    )
    """Builds the injection for each node's agent, by node name, given the affected pods that are running.

    An injection's id is `fault.id`, and its lease is LEASE_MS.
    """
    prove: Callable[[Agents, FaultT, Scope, bool], Awaitable[Proof]] = _skip_probes
    """Measures whether the fault is active or, if the last argument is False, whether nothing is left of it.
    Raises AgentError when that cannot be measured now."""
    obstacles: frozenset[str] = frozenset()
    """The reasons of the kind's refusals that may go away while the fault waits, beside `state.OBSTACLES`."""
    makes: Callable[[FaultT], str | None] = lambda _: None
    """Returns a short label for affected members in the web UI, such as `paused`.

    Returns None for a fault on the links between members.
    """
    iter_outages: Callable[[FaultT, FaultRecord, Sequence[RunEvent]], Iterable[Outage]] = lambda *_: ()
    """Yields when the fault kept members down or paused in a past run, given its record and the events."""
    gestures: tuple[UiAction, ...] = ()
    """The actions that the web UI offers for this kind."""
    verb_for: Callable[[FaultT], Verb | None] = lambda _: None
    """Returns a more exact verb for one fault, if the kind has several actions."""
    kills: Callable[[FaultT], frozenset[str]] = lambda _: frozenset()
    """Returns the ids of the containers that the fault ends on purpose, whose restarts are not reported."""
    moves_clocks: bool = False
    aftermath_s: float = 0.0
    """A container restart up to this long after the heal is still attributed to the fault."""
    measure: Callable[[Agents, FaultT, Scope], Awaitable[None]] | None = None
    """Updates `status.measured` and the kind's own figures: regularly while the fault is active, and just
    before and after the heal, when the agents may already have dropped it. Raises AgentError."""
    nemesis: tuple[NemesisFault, ...] = ()
    measure_every_s: float = 1.0
    heal_wait_s: float = 0.0
    """How much longer than usual the heal may take to show in the proof."""
    api: ApiFault[FaultT] | None = None
    admission: Admission | None = None
    check_installation: Callable[[Services], None] = lambda _: None
    """Raises Refusal if this installation allows no fault of the kind. `check_consent` must do so too."""
    check_consent: Callable[[Services, FaultT], None] = lambda _services, _fault: None
    """Raises Refusal if the fault, with what it has chosen so far, is not allowed. An active fault then ends.

    Only for a kind with `admission`. Called very often, so it reads only the cache.
    """
    replaces: Callable[[FaultT], Replacement] | None = None
    """Returns the pods that the fault has removed so far, and their successors.

    Only for a kind that replaces pods.
    """
    look_up: Callable[[Services, Agents, FaultT, Scope], Awaitable[None]] | None = None
    """Completes the choice in the status with data that needs a request, such as a name's addresses.

    Called after `choose`, and then regularly. Raises Refusal and NotYet, which matter only before the fault
    begins.
    """
    start_up_s: float = 0.0
    """How much longer than usual agents may take to confirm the fault, because they start a process for each
    pod.
    """
    relays: Callable[[FaultT, Scope, int], RelayPlan] | None = None
    """Plans the relays that a run sets up before its load, for a kind that acts in a relay.

    The fault has no targets yet, and the last argument is the lease in ms. Raises Refusal and NotYet.
    One run hook keeps the relays of all kinds in place, and their counts are judged alike.
    """
    variants: tuple[Variant[FaultT], ...] = ()
    probes_links: bool = False
    """Whether the fault's proof sends datagrams between pods. If so, `preflight` checks that they arrive."""
    covers_predecessors: bool = False
    """Whether `injections` treats a terminating pod like the successor to which the fault has moved."""
    run_hook: Callable[[RunContext], RunHook] | None = None
    """Creates the kind's hook for a run. Every run gets one, whatever its faults."""
    verdict_hooks: VerdictHooks = VerdictHooks()
    shift_end_ms: Callable[[Services, FaultT], float] = lambda _services, _fault: 0
    """Returns how much later than planned the fault ends as things stand; negative if it ends earlier.

    The result at the injection sets the latest end. Later results can only bring that forward.
    """
    admit: Callable[[FaultT, Scope], Sequence[str]] | None = None
    """Extends the choice in the status to the members that have joined the system since. Called regularly.

    Returns all members that have joined during the fault if there is a new one, and otherwise none.
    """

    @property
    def acts_throughout_run(self) -> bool:
        """Whether a run hook acts for this kind's faults: its own, or the one that carries out `relays`."""
        return self.run_hook is not None or self.relays is not None

    def get_api(self, fault: FaultT) -> ApiFault[FaultT] | None:
        """Returns how the operator itself carries out this fault, or None if agents do."""
        return self.api if self.api is not None and self.api.applies(fault) else None

    def capabilities_for(self, fault: FaultT) -> list[str]:
        """Returns the names of the features that a node must support for this fault, given its settings."""
        needed = [self.needs] if self.needs else []
        for variant in self.variants:
            if variant.applies(fault):
                needed += variant.needs
        return needed

    def describe(self, fault: FaultT, form: Literal["do", "does", "done"] = "does") -> str:
        """Describes the fault's effect and targets, as in "pauses demo-0"."""
        verb = self.verb_for(fault) or self.verb
        return f"{getattr(verb, form)} {fault.status.shown} {verb.manner}".rstrip()
