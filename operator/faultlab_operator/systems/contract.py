"""The interface between a system and the rest of the operator."""

from collections.abc import Awaitable, Callable, Collection, Iterable, Mapping, Sequence
from copy import copy
from typing import TYPE_CHECKING, Any, Final, Generic, NamedTuple, Protocol, TypeVar

from faultlab.contract.facts import HasFacts
from faultlab.contract.lesson import Figure
from faultlab.contract.member import PeerAddress
from faultlab.contract.observatory import Clash, Holds, Mark, Spread
from faultlab.contract.observatory.drawing import Drawing
from faultlab.contract.run import HeatMap, MemberView, PartRecord, RunEvent, TableRecord
from faultlab.history.events import Event
from faultlab.history.operations import Operation
from faultlab_operator.common.containers import ClientPort
from faultlab_operator.common.controllers import Workload as Workload
from faultlab_operator.resources.base import Resource
from faultlab_operator.systems.checks import Check
from faultlab_operator.systems.checks import Judge as Judge
from faultlab_operator.systems.released import KINDS_BY_KEYWORD, as_checks
from faultlab_operator.systems.released import HistoryCheck as HistoryCheck
from faultlab_operator.systems.released import MembersCheck as MembersCheck
from faultlab_operator.systems.released import MembersMeasure as MembersMeasure
from faultlab_operator.systems.system_run import SystemRun as SystemRun

if TYPE_CHECKING:
    # The tables of kinds rest on this module, and these rest on those tables.
    from faultlab_operator.core import Key
    from faultlab_operator.services import Services

KEY_VALUE_PROTOCOLS = frozenset({"faultlab", "sharded", "hosted", "redis", "redis-cluster", "etcd"})
"""The values of `Clients.speaks` for which the page can read and write a key."""
OUTAGE_MS = 250
"""The shortest gap between successful writes that counts as an outage under an ordinary load."""

ResourceT = TypeVar("ResourceT", bound=Resource)
ByT = TypeVar("ByT")


class SystemReconciler(Protocol):
    """A `Reconciler` of one kind of system, and what it does besides."""

    async def reconcile(self, key: "Key") -> float | None:
        """Reconciles one resource; returns the seconds until the next pass, or None to wait for a change."""

    async def run(self) -> None:
        """Works in the background until cancelled; if it ends by itself, so does the operator."""


Finding = tuple[str, list[RunEvent]]
"""A violation in one sentence, and the events that prove it."""

Statuses = Mapping[str, Mapping[str, Any]]
"""The members' `/status` documents as on the wire, by name."""

LieEvidence = Callable[[str, Collection[str], int, Statuses], str | None]
"""Takes a liar, all liars, the number of members and their statuses. Describes the evidence against that
liar, or returns None. Pure."""


class Place(NamedTuple):
    """A member's fixed role and part in its system."""

    role: str
    part: str | None = None
    """One of `Topology.parts`; None for a member that is there for all of them."""
    leads: bool = False
    """Whether it is now the leader of its part, in a system that has one for each."""


class LoadProfile(NamedTuple):
    """How much load makes a run of a system valid, and how the load ends."""

    min_operations_per_fault: int = 500
    late_ms: float = 250.0
    """The highest median latency of the healthy system. Above it the warm-up lowers a constant rate; from
    twice as much the run is invalid."""
    read_every_member: bool = False
    """The final read asks every endpoint for every key, instead of one."""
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
    """The name that the servers' certificates must have; None for the host that is dialled."""


class Sentence(NamedTuple):
    """A sentence of a run's story, with the moment by which it is sorted."""

    time_ns: int
    """The time on the history's clock."""
    text: str


class ReportSection(NamedTuple):
    """The system-specific part of a run's report."""

    parts: tuple[PartRecord, ...] = ()
    story: tuple[str, ...] = ()
    """Sentences for somebody who does not know the system. They have no time, and follow all that have."""
    heat_maps: tuple[HeatMap, ...] = ()
    """How much of something there was where and when: for the report, and to compare with other runs."""
    tables: tuple[TableRecord, ...] = ()
    """Numbers of the system's own, for terminal and report."""
    timed: tuple[Sentence, ...] = ()
    """Merged by time with the sentences about faults and leaders."""
    headline: tuple[str, ...] = ()
    """The main result, in one or two sentences, which become the lesson's remarks. They say what the checks'
    damage does not."""
    figures: tuple[Figure, ...] = ()
    """The system's own figures for the lesson, the most telling first, besides those of its checks."""
    failover: tuple[float | None, str] | None = None
    """The failover of a system with many leaders in ms (None if there was none), and how it was measured."""
    elections: tuple[RunEvent, ...] | None = None
    """For such a system, the elections by which a change of leader is judged: that of the leader whom the
    first fault hit, and all later ones."""


Account = ReportSection
"""The name in earlier releases."""


class Topology(NamedTuple):
    """A system's members, and what faults can do to them."""

    members: Callable[[Mapping[str, Any]], tuple[str, ...]]
    """The names of the members, which are their pods', that a manifest asks for, in order. The manifest is
    as on the wire: it may be part of a Scenario, or one that the resource's model refuses."""
    roles: tuple[str, ...] = ()
    """The roles that faults can target, besides leader and follower."""
    places: Callable[[Mapping[str, Any]], Mapping[str, Place]] = lambda _: {}
    """Returns each member's role and part, in the order of `members`."""
    parts: Callable[[Mapping[str, Any]], tuple[str, ...]] = lambda _: ()
    """The things that a manifest asks for side by side, by the names that `Expectation.of` may have. Each is
    checked separately against the invariants. In histories a part is the key."""
    voters: Callable[[Sequence[str], Mapping[str, Any]], Sequence[str]] = lambda members, _: members
    """Returns the voting members, given all members and the raw spec; none if the system needs no quorum."""
    decides_by_majority: bool = True
    """False if the voters only elect the leader, which may then acknowledge writes by itself."""
    smallest_group: Callable[[Mapping[str, Any]], int | None] = lambda _: None
    """For a system of several groups that each need a majority: the smallest size, from the raw spec."""
    selects: Callable[[Mapping[str, Any], Mapping[str, Any]], bool] | None = None
    """Whether a manifest means a Pod, or the pods of a StatefulSet, that the lab did not make, both as on the
    wire; such objects are watched as the lab's own are. None: all members are the lab's own."""
    client_port: Callable[[Mapping[str, Any]], ClientPort | None] = lambda _: None
    """Returns where clients connect to such pods, by which faults choose a container. None: they take a
    pod's first container."""
    images: Callable[[Mapping[str, Any]], Collection[str]] = lambda _: ()
    """Returns the third-party images of a manifest's pods, which `faultlab run` pulls in advance."""
    programs: Callable[["Services", Mapping[str, Any]], Awaitable[set[str]]] | None = None
    """Asks the servers that the members' hub does not poll for program and version: `redis 7.2.11`."""
    checksums: bool = False
    """Whether members detect any corruption of their stored data. Only then may a nemesis flip bits."""
    lies: Mapping[str, LieEvidence] = {}
    """The lies that a fault can make its members tell, each with its proof."""
    fences: Callable[[RunEvent], Collection[str]] = lambda _: ()
    """Returns the members that the system itself asks to have ended by this event. Their restarts are no
    surprise."""
    shard_events: Collection[str] = ()
    """The types of the events whose term is that of one shard, and not the member's own."""
    workloads: Callable[[Mapping[str, Any]], Mapping[str, Workload]] = lambda _: {}
    """Returns the workload of each member that the lab did not make, in the order of `members`."""
    patience_s: Mapping[str, float] = {}
    """By the reason of a false condition Accepted: how long it may last before a run stops waiting. With
    other reasons a run waits until its timeout."""


class Clients(NamedTuple):
    """How a load reaches a system."""

    endpoints: Callable[[Any], tuple[PeerAddress, ...]]
    """Returns the endpoints at which a load reaches the system, given its resource."""
    speaks: Callable[[Any], str] = lambda _: "faultlab"
    """Returns the client protocol of those endpoints; see `LoadConfig.speaks`."""
    histories: Callable[[Mapping[str, Any]], tuple[str, ...]] | None = None
    """Returns the members that write their own history; their pods serve a load pod's API on LOCUST_PORT.
    With such a system a scenario needs no load. None: no member does."""
    serves_clients: Callable[[str], bool] = lambda _: True
    """Whether a member, by name, is among a load's endpoints. A side of a cut without one needs no load."""
    login: Callable[[Any], str | None] = lambda _: None
    """The Secret with the keys `username` and `password` for loads that name none; None: nobody logs in."""
    tls: Callable[[Any], Tls | None] = lambda _: None
    """Returns how loads verify the servers; None: they connect without TLS."""
    load_options: Callable[[Any], Mapping[str, str]] = lambda _: {}
    """Returns what the load's dialect needs besides, such as a database's name; see `LoadConfig.options`."""
    sticky: Callable[[Mapping[str, Any]], Sequence[str]] = lambda _: ()
    """Returns the members of which a load reaches only one, unknown which, given the raw resource."""
    load_profile: Callable[[Mapping[str, Any]], LoadProfile] = lambda _: DEFAULT_PROFILE
    """Returns the load profile, given the raw spec."""
    dashboard: Callable[[str], str] | None = None
    """Returns the name of the StatefulSet whose one pod serves Locust's page for the members in `histories`,
    given the system's name. The system's reconciler has the LoadsHub follow that pod."""


class Checks(NamedTuple):
    """A system's own checks, and what the general ones need to know of it."""

    declared: Sequence[Check[Any]] = ()
    """Each is decided by an `Invariant`, an `OfHistory` or a `Measure`."""
    part: Callable[[RunEvent], str | None] = lambda _: None
    """Returns the part that an event concerns."""
    weak_reads: Callable[[Mapping[str, Any]], str] = lambda spec: (
        "reads: stale" if spec.get("reads") == "stale" else ""
    )
    """The setting by which reads may be stale, as a spec on the wire has it; empty where they must not."""
    copies_may_lag: Callable[[Mapping[str, Any]], bool] = lambda _: False
    """Whether, by this spec, a read may miss an acknowledged write even without `weak_reads`, as with weak
    quorums. A stale read then is no sign of a loss."""
    dropped_on_arrival: Callable[[Sequence[Operation]], Sequence[Operation]] = lambda _: ()
    """Finds the acknowledged writes that never took effect, as their replies show. Once reads prove a loss,
    these count among the lost, also if later writes have taken their place. Pure."""

    def decided_by(self, kind: type[ByT]) -> dict[str, Check[ByT]]:
        """Returns the checks of one kind, by name."""
        return {check.name: check for check in self.declared if isinstance(check.by, kind)}


class Display(NamedTuple):
    """What reports and the lab's page show of a system."""

    account: Callable[[SystemRun], ReportSection] = lambda _: ReportSection()
    """Pure."""
    live_views: Callable[[str, int, Mapping[str, MemberView]], tuple[Holds | Spread, ...]] = lambda *_: ()
    """Builds the system's extra views for the lab's page from its id there, the time and the members'
    statuses. Pure."""
    replay_view: Callable[[str, int, RunEvent], Holds | Spread | None] = lambda *_: None
    """Builds the same views for a past run, from a member's event."""
    leader_title: str = "leader"
    """The title of the member that reports `LeaderElected`, if it does not lead the whole system."""
    glossary: Sequence[tuple[str, str, str]] = ()
    """Terms that reports explain instead of those of replicated stores: name, regular expression, meaning."""
    drawing: Drawing | None = None
    """The layout, titles, legend and picture of the system on the lab's page and in replays."""
    clash: Callable[[HasFacts], Clash | None] = lambda _: None
    """Returns the two holders of one lock whose overlap a member's event begins or ends."""
    missing_marks: Callable[[Sequence[Mark], Iterable[Event], int], Iterable[Mark]] = lambda *_: ()
    """Supplies the marks that a replay needs and that members did not report, given those that they did, the
    history, and its time 0 in ms since 1970."""
    proves: Mapping[str, str] = {}
    """By type of event: a sentence on what such an event proves, for one that is a proof by itself."""


_GROUPS: Final[Mapping[str, Any]] = {
    "topology": Topology,
    "clients": Clients,
    "checks": Checks,
    "display": Display,
}
_GROUP_OF: Final = {field: name for name, group in _GROUPS.items() for field in group._fields}
_RENAMED: Final = {"doors": "endpoints", "shows": "live_views", "showed": "replay_view"}
"""The present names of fields that earlier releases called otherwise."""


class System(Generic[ResourceT]):
    """One kind of system: a folder beside this module, and a line in `SYSTEMS`.

    A field of a group can also be given, replaced and read by its own name: `_replace(speaks=...)`.
    """

    resource: type[ResourceT]
    """Its custom resource. The system serves once the condition Ready is true."""
    reconciler: Callable[["Services"], SystemReconciler]
    """Made once, when the operator begins to serve. It tells the members' hub whom to follow."""
    topology: Topology
    clients: Clients
    checks: Checks
    display: Display

    def __init__(
        self,
        resource: type[ResourceT],
        reconciler: Callable[["Services"], SystemReconciler],
        members: Callable[[Mapping[str, Any]], tuple[str, ...]] | None = None,
        endpoints: Callable[[ResourceT], tuple[PeerAddress, ...]] | None = None,
        **fields: Any,
    ) -> None:
        """`fields` are groups, or fields of groups. Raises TypeError for others, or if one is missing."""
        self.resource, self.reconciler = resource, reconciler
        self.checks, self.display = Checks(), Display()
        endpoints = fields.pop("doors", endpoints)
        if members is not None:
            self.topology = Topology(members)
        elif "topology" not in fields:
            raise TypeError("a System needs topology=Topology(members, ...)")
        if endpoints is not None:
            self.clients = Clients(endpoints)
        elif "clients" not in fields:
            raise TypeError("a System needs clients=Clients(endpoints, ...)")
        self._set(fields)

    def _replace(self, **fields: Any) -> "System[ResourceT]":
        """Returns a copy with other groups, or other fields of groups. Raises TypeError for unknown ones."""
        changed = copy(self)
        changed._set(fields)
        return changed

    def _set(self, fields: dict[str, Any]) -> None:
        # Whole groups come first, so that they do not undo a single field.
        for name in ("resource", "reconciler", *_GROUPS):
            if name in fields and not isinstance(fields[name], Mapping):
                setattr(self, name, fields.pop(name))
        for given, value in fields.items():
            name = _RENAMED.get(given, given)
            if name in KINDS_BY_KEYWORD:
                kept = [
                    each for each in self.checks.declared if not isinstance(each.by, KINDS_BY_KEYWORD[name])
                ]
                self.checks = self.checks._replace(declared=(*kept, *as_checks(value)))
            elif name in _GROUP_OF:
                group = _GROUP_OF[name]
                setattr(self, group, getattr(self, group)._replace(**{name: value}))
            else:
                raise TypeError(
                    f"a System has no field {name}: write one of {', '.join([*_GROUPS, *_GROUP_OF])}"
                )

    if not TYPE_CHECKING:  # The lab's own code names the group, and so keeps its types.

        def __getattr__(self, name: str) -> Any:
            name = _RENAMED.get(name, name)
            if name not in _GROUP_OF:
                raise AttributeError(f"a System has no field {name}")
            return getattr(getattr(self, _GROUP_OF[name]), name)
