"""The interface between a system and the rest of the operator."""

from collections.abc import Awaitable, Callable, Collection, Iterable, Mapping, Sequence
from typing import TYPE_CHECKING, Any, NamedTuple, Protocol

from faultlab.contract.facts import HasFacts
from faultlab.contract.member import PeerAddress
from faultlab.contract.run import HeatMap, MemberView, PartRecord, RunEvent, TableRecord
from faultlab.contract.summary import Figure
from faultlab.contract.web_ui import Clash, Holds, Mark, Spread
from faultlab.contract.web_ui.drawing import Drawing
from faultlab.contract.web_ui.locks import LockTimeline
from faultlab.history.events import Event
from faultlab.history.operations import Operation
from faultlab_operator.common.containers import ClientPort
from faultlab_operator.common.controllers import Workload as Workload
from faultlab_operator.resources.base import Resource
from faultlab_operator.systems.checks import Check
from faultlab_operator.systems.checks import Judge as Judge
from faultlab_operator.systems.system_run import SystemRun as SystemRun

if TYPE_CHECKING:
    # Only for types: these modules depend on the tables of kinds, which depend on this module.
    from faultlab_operator.core import Key
    from faultlab_operator.services import Services

KEY_VALUE_PROTOCOLS = frozenset({"faultlab", "sharded", "hosted", "redis", "redis-cluster", "etcd"})
"""The values of `Clients.speaks` for which the web UI can read and write a key."""
OUTAGE_MS = 250
"""The shortest gap between successful writes that counts as an outage under an ordinary load."""


class SystemReconciler(Protocol):
    """The `Reconciler` of one kind of system, which may also have background work."""

    async def reconcile(self, key: Key) -> float | None:
        """Reconciles one resource; returns the seconds until the next pass, or None to wait for a change."""

    async def run(self) -> None:
        """Works in the background until cancelled. If it returns by itself, the operator exits."""


Finding = tuple[str, list[RunEvent]]
"""A violation in one sentence, and the events that prove it."""

Statuses = Mapping[str, Mapping[str, Any]]
"""The members' `/status` documents as on the wire, by name."""

LieEvidence = Callable[[str, Collection[str], int, Statuses], str | None]
"""A pure function that describes the evidence against one liar, or returns None if there is none.

Its arguments are that liar, all liars, the number of members, and their statuses.
"""


class Place(NamedTuple):
    """A member's fixed role, and the component of its system that it belongs to."""

    role: str
    part: str | None = None
    """The member's component, one of `Topology.parts`; None for a member that serves all components."""
    leads: bool = False
    """Whether the member currently leads its component, in a system with a leader for each."""
    further_roles: tuple[str, ...] = ()
    """Other roles by which a fault can choose the member."""


class LoadProfile(NamedTuple):
    """How much load makes a run of a system valid, and how the load ends."""

    min_operations_per_fault: int = 500
    late_ms: float = 250.0
    """The highest acceptable median latency of the healthy system.

    Above it, the warm-up lowers a constant rate. At twice this value, the run is invalid.
    """
    read_every_member: bool = False
    """Whether the final read reads every key at every endpoint, instead of at one."""
    quiet_ms: int = 0
    """The pause before the final read, in which replicas converge. The phase has time for up to 15 s."""
    defers_writes: bool = False
    """The system refuses writes on purpose until a fault begins, so the warm-up does not wait for one."""
    asks_every_member: bool = False
    """Each operation goes to all members, so the story blames none of them for a failure."""
    outage_ms: int = OUTAGE_MS
    """A shorter gap between successful writes is not reported as an outage. Light loads have longer gaps."""


DEFAULT_PROFILE = LoadProfile()


class Tls(NamedTuple):
    """How a system's clients verify its servers."""

    secret: str
    """The Secret, in the system's namespace, with the CA's certificate."""
    key: str = "ca.crt"
    server_name: str | None = None
    """The name that the servers' certificates must have; None for the host that the client connects to."""


class Sentence(NamedTuple):
    """A sentence of a run's story, with the time by which it is sorted."""

    time_ns: int
    """The time on the history's clock."""
    text: str


class ReportSection(NamedTuple):
    """What a system adds to a run's report."""

    parts: tuple[PartRecord, ...] = ()
    """A row for each component of the system, such as a lock or a shard."""
    story: tuple[str, ...] = ()
    """Sentences for a reader who does not know the system. They have no time, and follow the timed ones."""
    heat_maps: tuple[HeatMap, ...] = ()
    """Maps of a quantity by member and time, for the report and for comparisons with other runs."""
    tables: tuple[TableRecord, ...] = ()
    """Tables of the system's own numbers, for the terminal and the report."""
    timed: tuple[Sentence, ...] = ()
    """Sentences that are merged by time with those about faults and leaders."""
    headline: tuple[str, ...] = ()
    """The main result in one or two sentences, which become the summary's remarks.

    They say what the checks' damage does not.
    """
    figures: tuple[Figure, ...] = ()
    """The system's figures for the summary, most important first, in addition to those of its checks."""
    unstaged: tuple[str, ...] = ()
    """The titles in the timeline whose faults were not all in effect at one time."""
    failover: tuple[float | None, str] | None = None
    """The failover of a system with many leaders in ms (None if there was none), and how it was measured."""
    elections: tuple[RunEvent, ...] | None = None
    """The elections by which a change of leader is judged in a system with many leaders.

    They are the election of the leader that the first fault hit, and all later ones.
    """


class Topology(NamedTuple):
    """A system's members, and what faults can do to them."""

    members: Callable[[Mapping[str, Any]], tuple[str, ...]]
    """Returns the names of the members that a manifest asks for, in order. They are also the pods' names.

    The manifest is raw JSON: it may be nested in a Scenario, or be one that the resource's model refuses.
    """
    roles: tuple[str, ...] = ()
    """The roles that faults can target, besides leader and follower."""
    places: Callable[[Mapping[str, Any]], Mapping[str, Place]] = lambda _: {}
    """Returns each member's role and component, in the order of `members`."""
    parts: Callable[[Mapping[str, Any]], tuple[str, ...]] = lambda _: ()
    """Returns the names of the components that a manifest runs side by side, for `Expectation.of`.

    Each component is checked separately against the invariants. In a history, its name is the operations'
    key.
    """
    voters: Callable[[Sequence[str], Mapping[str, Any]], Sequence[str]] = lambda members, _: members
    """Returns the voting members, given all members and the raw spec; none if the system needs no quorum."""
    decides_by_majority: bool = True
    """False if the voters only elect the leader, which may then acknowledge writes by itself."""
    smallest_group: Callable[[Mapping[str, Any]], int | None] = lambda _: None
    """Returns the size of the smallest group from the raw spec, if several groups each need a majority."""
    selects: Callable[[Mapping[str, Any], Mapping[str, Any]], bool] | None = None
    """Returns whether a raw manifest selects a Pod or StatefulSet that the lab did not create.

    Selected objects are cached like the lab's own. None means that the lab creates all members.
    """
    client_port: Callable[[Mapping[str, Any]], ClientPort | None] = lambda _: None
    """Returns the port at which clients reach selected pods, by which faults choose a container.

    If it returns None, faults take a pod's first container.
    """
    images: Callable[[Mapping[str, Any]], Collection[str]] = lambda _: ()
    """Returns the third-party images of a manifest's pods, which `faultlab run` pulls in advance."""
    programs: Callable[[Services, Mapping[str, Any]], Awaitable[set[str]]] | None = None
    """Fetches program and version (`redis 7.2.11`) from the servers that the members hub does not poll."""
    checksums: bool = False
    """Whether members detect any corruption of their stored data. Only then may a nemesis flip bits."""
    lies: Mapping[str, LieEvidence] = {}
    """The lies that a fault can make its members tell, each with its proof."""
    fences: Callable[[RunEvent], Collection[str]] = lambda _: ()
    """Returns the members that the system itself wants ended by this event, so that their restart is
    expected.
    """
    shard_events: Collection[str] = ()
    """The types of the events whose term belongs to one shard, and not to the member as a whole."""
    workloads: Callable[[Mapping[str, Any]], Mapping[str, Workload]] = lambda _: {}
    """Returns the workload of each member that the lab did not create, in the order of `members`."""
    patience_s: Mapping[str, float] = {}
    """How many seconds a run waits while the condition Accepted is false, by the condition's reason.

    With any other reason, a run waits until its timeout.
    """
    awaits_next_holder: (
        Callable[[Mapping[str, Any], Mapping[str, MemberView], Collection[str], float], bool] | None
    ) = None
    """Returns whether a paused member loses its lease, and nobody has taken over its lock yet.

    Its arguments are the raw resource, the members' views, the paused members and the pause's planned length
    in ms. None for a system without locks.
    """


class Clients(NamedTuple):
    """How a load reaches a system."""

    endpoints: Callable[[Any], tuple[PeerAddress, ...]]
    """Returns the endpoints at which a load reaches the system, given its resource."""
    speaks: Callable[[Any], str] = lambda _: "faultlab"
    """Returns the client protocol of those endpoints; see `LoadConfig.speaks`."""
    takes_locustfile: bool = False
    """Whether a Locust file can load this store: stock clients can use it, at a Service of its name."""
    histories: Callable[[Mapping[str, Any]], tuple[str, ...]] | None = None
    """Returns the members that write their own history; None if no member does.

    Their pods serve a load pod's API on LOCUST_PORT. A scenario with such a system needs no load.
    """
    witnesses: Callable[[Mapping[str, Any]], tuple[str, ...]] = lambda _: ()
    """Returns the members that keep the record against which `histories` are checked."""
    serves_clients: Callable[[str], bool] = lambda _: True
    """Returns whether the named member is a load's endpoint. A partition's side without one needs no load."""
    login: Callable[[Any], str | None] = lambda _: None
    """Returns the Secret with `username` and `password` for loads that name none; None if there is no login.
    """
    tls: Callable[[Any], Tls | None] = lambda _: None
    """Returns how loads verify the servers; None: they connect without TLS."""
    load_options: Callable[[Any], Mapping[str, str]] = lambda _: {}
    """Returns further options for the load's driver, such as a database's name; see `LoadConfig.options`."""
    sticky: Callable[[Mapping[str, Any]], Sequence[str]] = lambda _: ()
    """Returns the members of which a load reaches only one, unknown which, given the raw resource."""
    load_profile: Callable[[Mapping[str, Any]], LoadProfile] = lambda _: DEFAULT_PROFILE
    """Returns the load profile, given the raw spec."""
    dashboard: Callable[[str], str] | None = None
    """Returns the name of the StatefulSet that serves Locust's page for the members in `histories`.

    Its argument is the system's name. The system's reconciler makes the LoadsHub follow that StatefulSet's
    only pod.
    """
    shared_by_loads: Callable[[Mapping[str, Any]], str] = lambda _: ""
    """Returns what all loads on the system share although each has its own keys, given the raw spec.

    That is a phrase such as `its stock`, or empty if they share nothing. If they do, no run has a load beside
    its own.
    """


class Checks(NamedTuple):
    """A system's own checks, and what the general checks need to know about the system."""

    declared: Sequence[Check[Any]] = ()
    """The system's checks. Each is decided by an `Invariant`, an `OfHistory` or a `Measure`."""
    part: Callable[[RunEvent], str | None] = lambda _: None
    """Returns the component that an event concerns."""
    weak_reads: Callable[[Mapping[str, Any]], str] = lambda spec: (
        "reads: stale" if spec.get("reads") == "stale" else ""
    )
    """Returns the setting in a raw spec that allows stale reads, or "" if reads must not be stale."""
    copies_may_lag: Callable[[Mapping[str, Any]], bool] = lambda _: False
    """Returns whether the spec lets a read miss an acknowledged write even without `weak_reads`.

    Weak quorums do, for example. A stale read is then no sign of a lost write.
    """
    dropped_on_arrival: Callable[[Sequence[Operation]], Sequence[Operation]] = lambda _: ()
    """Finds the acknowledged writes that never took effect, as their replies show. Pure.

    Once reads prove a loss, these writes count as lost too, even if later writes have overwritten them.
    """

    def decided_by[ByT](self, kind: type[ByT]) -> dict[str, Check[ByT]]:
        """Returns the checks that are decided by `kind`, such as `Invariant`, by name."""
        return {check.name: check for check in self.declared if isinstance(check.by, kind)}


class Display(NamedTuple):
    """What reports and the web UI show of a system."""

    report_section: Callable[[SystemRun], ReportSection] = lambda _: ReportSection()
    """Builds the system's section of a run's report. Pure."""
    live_views: Callable[
        [str, int, Mapping[str, MemberView], Mapping[str, Any]], tuple[Holds | Spread, ...]
    ] = lambda *_: ()
    """Builds extra views for the web UI from the system's id, the time, its members and its status. Pure."""
    replay_views: Callable[[str, Sequence[RunEvent]], Iterable[Spread]] = lambda *_: ()
    """Builds the same views for a past run, from the system's id and its members' events."""
    tally: Callable[[], Callable[[Mark], dict[str, Any] | None]] = lambda: lambda _: None
    """Creates a function that is given each event of one system's members, and returns any new totals."""
    chart_marks: Mapping[str, str] = {}
    """The label of each type of event that a report's charts mark, besides elections."""
    leader_title: str = "leader"
    """The title of the member that reports `LeaderElected`, if it does not lead the whole system."""
    glossary: Sequence[tuple[str, str, str]] = ()
    """Terms that reports explain instead of those of replicated stores: name, regular expression, meaning."""
    drawing: Drawing | None = None
    """The layout, titles, legend and diagram of the system in the web UI and in replays."""
    clash: Callable[[HasFacts], Clash | None] = lambda _: None
    """Returns the two holders of one lock whose overlap a member's event begins or ends."""
    missing_marks: Callable[[Sequence[Mark], Iterable[Event], int], Iterable[Mark]] = lambda *_: ()
    """Returns the marks that a replay needs and that the members did not report.

    Its arguments are the reported marks, the history, and the Unix time in ms of the history's time 0.
    """
    lock_timeline: Callable[[Sequence[Mark], Iterable[Event], int], LockTimeline] | None = None
    """Returns who held the system's locks in a past run. Its arguments are those of `missing_marks`."""
    proves: Mapping[str, str] = {}
    """A sentence on what each type of event proves, for the events that are a proof by themselves."""


class System[ResourceT: Resource](NamedTuple):
    """Everything that the operator knows about one kind of system."""

    resource: type[ResourceT]
    """The model of the system's custom resource. The system serves once its condition Ready is true."""
    reconciler: Callable[[Services], SystemReconciler]
    """Creates the reconciler, once, when the operator begins to serve. It registers members with the hub."""
    topology: Topology
    clients: Clients
    checks: Checks = Checks()
    display: Display = Display()
