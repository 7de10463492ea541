"""The documents of a scenario's run: events, the live view and the verdict.

`events.ndjson` holds one `RunEvent` a line; the operator serves a `LiveView`; `verdict.json` is a
`VerdictDocument`.
"""

import re
from collections.abc import Mapping
from itertools import chain
from typing import Any, ClassVar, Final, Literal

import msgspec

from faultlab.contract.clocks import Stamp
from faultlab.contract.http_calls import HttpCounts
from faultlab.contract.limit import Limit
from faultlab.contract.load import LoadStatus
from faultlab.contract.member import MemberStatus, Weight
from faultlab.contract.pod_traffic import FaultTraffic
from faultlab.contract.power_failure import PowerFailure
from faultlab.contract.replacement import Replacement
from faultlab.contract.summary import Damage, Figure, Summary

Phase = Literal[
    "Pending", "Deploy", "Healthy", "Setup", "WarmUp", "Fault", "Heal", "Settle", "FinalRead", "Check", "Done"
]
Verdict = Literal["Pass", "Fail", "Inconclusive"]

RUN_FORMAT: Final = 1
"""The `format` of `run.json` and `verdict.json`, which also covers the run's other files.

Raise it when a change needs more than a new field with a default, and add a step to the operator's
`runs/upgrade`.
"""

SIMULATION: Final = "simulation"
"""The `world` of a run in virtual time; only its verdict is stamped in real time."""

OUTSIDE_FAULT: Final = "OutsideFault"
"""The `kind` of a timeline's fault that somebody else injects. It is not a kind of resource."""


class RunEvent(msgspec.Struct, frozen=True, rename="camel", omit_defaults=True):
    """One thing that happened: in a member, to a fault, or in the scenario itself."""

    id: int
    """Counts up from 1 within the run."""
    wall_time: str
    """RFC 3339, UTC, with microseconds."""
    source: Literal["member", "fault", "scenario", "load"]
    type: str
    """A member's event type (`LeaderElected`, ...); for faults `Selected`, `Injected`, `MemberHit`,
    `EffectObserved`, `Restarted`, `Healed`, `HealVerified`, `Interrupted`, `Refused`; for a scenario
    `PhaseChanged`, `Verdict`, ..."""
    message: str
    """A self-contained one-line description."""
    time_ns: int | None = None
    """On the history's clock, once the load has started; may be negative before it."""
    subject: str | None = None
    """Member, fault or phase."""
    term: int | None = None
    role: str | None = None
    leader: str | None = None
    index: int | None = None
    digest: str | None = None
    incarnation: str | None = None
    detail: str | None = None
    weight: Weight = msgspec.field(default_factory=lambda: "news")
    """Always in the file: `omit_defaults` does not omit the result of a factory."""
    clocks: Stamp | None = None
    """The logical clocks of a member's event, if it has any."""
    facts: dict[str, Any] | None = None
    """What the event says, as data; read it with `faultlab.contract.facts.facts_of`."""


class PhaseRecord(msgspec.Struct, frozen=True, rename="camel"):
    name: Phase
    started_at: str
    ended_at: str | None = None


class CutEdge(msgspec.Struct, frozen=True, rename="camel"):
    """A cut link from `source` to `target`, each a member's or the load pod's name."""

    source: str
    target: str


class MemberView(msgspec.Struct, frozen=True, rename="camel"):
    name: str
    reachable: bool
    """Whether the member answered when it was last asked."""
    status: MemberStatus | None = None
    """The last known status."""


def find_leader(views: Mapping[str, MemberView]) -> str | None:
    """Returns the name of these members' leader; None while no reachable member leads.

    Several members may claim to lead, as a partitioned leader does for a while. The highest term wins;
    without terms, the member with the most followers.
    """
    statuses = [view.status for view in views.values() if view.reachable and view.status is not None]
    claims: list[tuple[int, int, str]] = []
    for status in statuses:
        if status.leads:
            followers = sum(other.leader == status.member for other in statuses)
            claims.append((status.term or 0, followers, status.member))
    return max(claims)[2] if claims else None


class LiveView(msgspec.Struct, frozen=True, rename="camel"):
    """`GET /v1/namespaces/NS/scenarios/NAME/live?after=EVENT_ID` of the operator's own HTTP server."""

    name: str
    namespace: str
    phase: Phase
    phases: tuple[PhaseRecord, ...]
    elapsed_ms: int
    expected_ms: int
    """The expected duration of the whole run, for a progress bar."""
    members: tuple[MemberView, ...]
    cut_edges: tuple[CutEdge, ...]
    load: LoadStatus | None
    events: tuple[RunEvent, ...]
    """The events with an id greater than `after`, at most 500, oldest first."""
    verdict: Verdict | None = None
    reasons: tuple[str, ...] = ()
    artifacts: tuple[str, ...] = ()
    """Names to fetch under `/v1/namespaces/NS/scenarios/NAME/artifacts/FILE` once Done."""
    of_requests: bool = False
    """Whether the load sends requests to a service, rather than operations to a store."""


class OperationCounts(msgspec.Struct, frozen=True):
    ok: int
    fail: int
    info: int


class FaultGap(msgspec.Struct, frozen=True, rename="camel"):
    """A period in which a fault was not in effect."""

    number: int
    started_at: str
    ended_at: str | None
    """None if it lasted until the heal."""


class FaultRecord(msgspec.Struct, frozen=True, rename="camel"):
    """One fault with its proofs. Times are RFC 3339 or None where it did not happen."""

    name: str
    kind: str
    injected_at: str | None
    observed_at: str | None
    healed_at: str | None
    heal_verified_at: str | None
    cut_off: tuple[str, ...] = ()
    """Members on the cut-off side."""
    cut_edges: tuple[CutEdge, ...] = ()
    """Empty for faults that cut no network."""
    message: str = ""
    does: str = ""
    """The chosen effect, as in "cuts demo-0 | demo-1,demo-2 (isolate)"."""
    began_at: str | None = None
    """The earliest time at which it can have acted on any target; `injected_at` is when all agents had
    confirmed it. None if not measured, as in simulations."""
    onsets: dict[str, str] = {}
    """The earliest such time for each member. A target that never reached the failpoint `when` is absent."""
    when: str = ""
    """The failpoint that the fault waited for, if any."""
    action: str = ""
    """The action: `pause` or `kill` for a ProcessFault, `delete`, `evict` or `restart` for a PodFault,
    `isolate`, `powerOff` or `drain` for a fault on nodes, and `outside` if somebody else injected it."""
    restarts: dict[str, int] = {}
    """The container restarts of each pod during the fault, other than those that the fault asked for."""
    measured: str = ""
    """The effect as measured over its whole time, for kinds that have figures."""
    nth: int = 1
    """The occurrence of `when` at which it began."""
    kept_down: bool = True
    """Whether a killed member could not run again until the heal."""
    restart_cause: str = ""
    """Explains `restarts`, if the fault is likely to cause them."""
    degraded_edges: tuple[CutEdge, ...] = ()
    """The edges whose packets were delayed, damaged or partly lost."""
    gaps: tuple[FaultGap, ...] = ()
    """The latest gaps of a fault that flapped or was paused."""
    leader: str | None = None
    """The leader when the targets were chosen."""
    spec: dict[str, Any] = {}
    """The spec of its resource; empty if not recorded."""
    containers: dict[str, str] = {}
    """The container that it hit, by the name of each target that has several."""
    spared_containers: dict[str, tuple[str, ...]] = {}
    """The other containers of those that serve clients, where the spec left the choice to the lab."""
    matched_traffic: bool | None = None
    """Whether any packet except the lab's probes met a NetworkFault. None if no packets were counted."""
    external_networks: tuple[str, ...] = ()
    """The addresses and ranges of the hosts outside the cluster that a NetworkFault was aimed at."""
    exempt_networks: tuple[str, ...] = ()
    """The cluster's own addresses among `external_networks`."""
    pods: tuple[str, ...] | None = None
    """The pods that the fault acted on. None if not recorded."""
    replacement: Replacement | None = None
    """Which pods went and which followed, for a fault that replaces pods."""
    power_failures: tuple[PowerFailure, ...] = ()
    """What each pod lost to a DiskFault with `loseUnsynced`. Empty if not measured."""
    http: HttpCounts | None = None
    """The requests that an HttpFault met. None if no relay reported."""
    members: tuple[str, ...] = ()
    """The selected members that existed during a partition. Empty if not recorded."""
    refusal: str = ""
    """The reason for which no target was chosen, such as `NoChildProcess`."""
    nodes: tuple[str, ...] = ()
    """The nodes that the fault took away. For an outside fault, those that turned NotReady."""
    opened_at: str | None = None
    """When the window for an outside fault opened. The other times are those of the observed effect."""
    closed_at: str | None = None
    """When that window closed. The effect may last longer."""
    lapses: tuple[FaultGap, ...] = ()
    """The latest gaps in which its lease had run out."""

    @property
    def may_kill(self) -> bool:
        """Whether the fault ends its targets' processes, or may have done so."""
        return self.action in ("kill", "powerOff", "drain", "outside")

    @property
    def onset(self) -> str | None:
        """When the fault began, so that no effect precedes it; None if it was never injected."""
        return self.injected_at and (self.began_at or self.injected_at)

    @property
    def noun(self) -> str:
        """The fault's action or else its kind, in words: `kill` or `network partition`."""
        return self.action or re.sub("(?<=.)([A-Z])", r" \1", self.kind).lower()


class CheckRecord(msgspec.Struct, frozen=True, rename="camel"):
    name: str
    result: Literal["pass", "fail", "unknown"]
    operations: int
    time_ms: float
    message: str = ""
    evidence: Any = None
    """The evidence for a `fail`: the offending operations or events, in full."""
    check: str = ""
    """The check's declared name; `name` is for display."""
    anomaly: str | None = None
    """Set if the scenario expects a violation: then `pass` means that it occurred, or was prevented."""
    part: str | None = None
    """The part of a system, or the endpoint of a service, to which the record is limited."""
    exercised: bool = True
    """False if nothing happened that could have violated the check."""
    prevented_by: str | None = None
    """The settings under which the expected anomaly did not occur."""
    damage: Damage | None = None
    """Set if the check was violated, whether that was expected or not."""
    figures: tuple[Figure, ...] = ()
    """What the check counted, even if it passed: `Writes lost` is then 0."""
    held: str = ""
    """A clause for a check that passed, which says more than its declaration, such as the measured value."""
    busy_machine: bool = False
    """True if the result is `unknown` because a busy machine may have caused what was measured."""
    unsettled: bool = False
    """True if an audit found accepted work that was not lost, but unfinished when its wait ended."""


class LockCell(msgspec.Struct, frozen=True, rename="camel"):
    """What happened to one lock from the start of a group of faults to the start of the next."""

    fault: str
    """The title of the group."""
    state: Literal["tested", "notHit", "notTested"]
    """`notHit`: the faults had no target in this lock. `notTested`: one of them was not proven, or the
    history has a gap, so the counts may be too low."""
    overlaps: int = 0
    late_writes_accepted: int = 0
    late_writes_refused: int = 0
    unavailable_ms: float = 0.0
    """The longest time in which nobody got the lock, and no holder had it who went on to release it."""
    recovered: bool = True
    """False if the lock was unavailable at the end, and nobody got it for the rest of the run."""


class LockResult(msgspec.Struct, frozen=True, rename="camel"):
    """What happened to one lock of a comparison."""

    CHECKS: ClassVar = frozenset({"mutualExclusion", "staleWritesRefused"})
    """The checks whose findings these figures contain."""

    has_tokens: bool | None
    """Whether its holders got fencing tokens; None if nobody acquired it."""
    holds: int
    overlaps: int
    """How often a client entered while another held it with a valid lease."""
    late_writes_accepted: int
    late_writes_refused: int
    longest_wait_ms: float
    faults: tuple[LockCell, ...] = ()
    """The lock's column in the table of faults. Empty if the run has no such table."""


class PartRecord(msgspec.Struct, frozen=True, rename="camel"):
    """A one-line summary of one compared part of a system, such as a lock backend."""

    name: str
    expected: str
    why: str
    """The reason, as a clause."""
    happened: str
    lock: LockResult | None = None
    """The figures behind `happened`, if the part is a lock. None if not measured."""


class HeatRow(msgspec.Struct, frozen=True, rename="camel"):
    """One row of a heat map: a series of values over time."""

    name: str
    group: str
    """The row's group, as a plural noun; rows of a group are adjacent."""
    values: tuple[float | None, ...]
    """One for each column; None where nothing is known."""


class HeatMark(msgspec.Struct, frozen=True, rename="camel"):
    """An event marked on a heat map."""

    time_ns: int
    """On the history's clock."""
    message: str
    """A one-sentence description."""
    row: str | None = None
    """The row that the event concerns, if any."""


class HeatMap(msgspec.Struct, frozen=True, rename="camel"):
    """A heat map with one row per subject and one column per time interval."""

    title: str
    about: str
    """How to read it, for somebody who does not know the system."""
    unit: str
    start_ns: int
    """Where the first column begins, on the history's clock."""
    column_ns: int
    """How long each column lasts."""
    rows: tuple[HeatRow, ...]
    marks: tuple[HeatMark, ...] = ()
    """The marked events, in the order of time."""

    @property
    def greatest(self) -> float:
        """The largest of all values; 0 if there are none."""
        values = chain.from_iterable(row.values for row in self.rows)
        return max((value for value in values if value is not None), default=0.0)


class TableRecord(msgspec.Struct, frozen=True, rename="camel"):
    """A human-readable table of a system's own measurements."""

    title: str
    heads: tuple[str, ...]
    rows: tuple[tuple[str, ...], ...]
    """Each row has one cell per head; the first names its subject."""
    folded: bool = False
    """Whether it is a long listing, which the report shows on request and the terminal leaves out."""
    is_main: bool = False
    """Whether it is the run's main result, which the last screen and the job summary show too."""
    notes: tuple[str, ...] = ()
    """Sentences below the table."""


class PeriodFigures(msgspec.Struct, frozen=True, rename="camel"):
    """What a service's users got in one period; None where no request could be measured."""

    name: str
    """`before`, `fault` or `after`."""
    seconds: float
    requests: int
    failed: int
    throughput: float
    """Requests served per second."""
    availability: float | None
    p50_ms: float | None
    p99_ms: float | None


class ConnectionFigures(msgspec.Struct, frozen=True, rename="camel"):
    """What a new user of a service would have met in one period."""

    name: str
    """`before`, `fault` or `after`."""
    attempts: int
    """The probe's connections; 0 if it was switched off."""
    failed: int
    excused: int
    """The failed attempts that do not count: a killed pod was leaving, or `failures` does not list them."""
    fewest_endpoints: int | None
    """The fewest ready endpoints of the Service; None if they were not recorded."""
    no_endpoint_seconds: float


class PeriodCpu(msgspec.Struct, frozen=True, rename="camel"):
    """The CPU in one period. Of several machines, the means are those of the one with the most pressure."""

    name: str
    """`before`, `fault` or `after`."""
    pressure: float
    """The share of the time in which some process waited for a CPU."""
    own_cores: float
    """What the run used: its systems' pods, its load and its faults."""
    outside_cores: float
    """What all other processes used, and what the hypervisor took."""
    busy_seconds: float
    """How long those others kept a machine busy."""


class UserCounts(msgspec.Struct, frozen=True):
    """The users of a load on a service. Those that a shape took away are only among `started`."""

    started: int
    running: int
    """The users that were running when the load began to end."""
    died: int
    """The users that an exception ended."""
    stopped: int
    """The users that stopped by themselves, as with `StopUser`."""


class ExceptionRecord(msgspec.Struct, frozen=True, rename="camel"):
    """The exceptions of one type that a Locust file raised at one line."""

    type: str
    file: str
    line: int | None
    """None if the traceback has no line of the user's files."""
    count: int
    message: str
    """The message of the first exception."""
    first_ns: int
    """On the history's clock."""
    deaths: int
    """The users that it ended."""


class ServiceRecord(msgspec.Struct, frozen=True, rename="camel"):
    """The steady state of a service around the run's faults."""

    periods: tuple[PeriodFigures, ...] = ()
    """The periods that could be measured."""
    recovered: bool | None = None
    """None if the run cannot tell."""
    recovery_ms: float | None = None
    """The longest time from a heal until the service was back to normal."""
    users: UserCounts | None = None
    """None if no user started, or if not measured."""
    exceptions: tuple[ExceptionRecord, ...] = ()
    """The most frequent first."""
    connections: tuple[ConnectionFigures, ...] = ()
    """Empty if not measured."""


class GapRecord(msgspec.Struct, frozen=True, rename="camel"):
    """A lost pod, whose operations the history lacks from `time_ns` on."""

    pod: str
    time_ns: int


class VerdictDocument(msgspec.Struct, frozen=True, rename="camel", kw_only=True):
    """`verdict.json`."""

    verdict: Verdict
    reasons: tuple[str, ...]
    scenario: str
    namespace: str
    world: str
    """`embedded`, `kubernetes` or `simulation`; a label set at installation."""
    seed: int
    operations: OperationCounts
    failover_ms: float | None
    unavailability_ms: float | None
    leader_before: str | None
    leader_after: str | None
    terms: tuple[int, ...]
    """Every term in which a leader was elected during the run, in order."""
    faults: tuple[FaultRecord, ...]
    checks: tuple[CheckRecord, ...]
    started_at: str
    ended_at: str
    versions: dict[str, str]
    settings: Any = None
    """The scenario's spec as it ran."""
    story: tuple[str, ...] = ()
    """The run's narrative, for a reader who does not know the system."""
    notes: tuple[str, ...] = ()
    """Caveats about the numbers, whatever the verdict: that the machine was too slow for the load. The story
    begins with them."""
    lost_writes: int = 0
    """Acknowledged writes that the history proves to be lost."""
    parts: tuple[PartRecord, ...] = ()
    """The parts that this run compared, if any."""
    not_stated: dict[str, str] = {}
    """Why a measure has no number, by its name."""
    served: float | None = None
    """The share of the load that was served, if the system refused some for lack of capacity."""
    heat_maps: tuple[HeatMap, ...] = ()
    """The heat maps of the run's systems."""
    tables: tuple[TableRecord, ...] = ()
    """The measurement tables of the run's systems."""
    headline: tuple[str, ...] = ()
    """The two sentences to read first: what was done, and what came of it. May be empty."""
    leader_title: str = "leader"
    """The title of `leader_before` and `leader_after`: `directory leader` in a ShardedStore."""
    programs: dict[str, str] = {}
    """The entries of `versions` for the judged systems: program and version, as their servers report them."""
    substitutions: tuple[str, ...] = ()
    """A sentence for each image that ran another version than its tag names, and for faults that a nemesis
    left out."""
    service: ServiceRecord | None = None
    """Set if the load sent requests to a service. Such a run has no leader, failover or lost writes."""
    aborted: str = ""
    """The reason, if `abortWhen` ended the run early. It is also the first of `reasons`."""
    cpu: tuple[PeriodCpu, ...] = ()
    """Measured if the scenario expects a figure or the steady state."""
    lesson: Summary
    """The verdict's summary."""
    doubts: tuple[str, ...] = ()
    """The names of the doubts among the `reasons`, as docs/inconclusive.md lists them."""
    traffic: tuple[FaultTraffic, ...] = ()
    """What each fault met. Empty if not measured, as in simulations."""
    timed_out_before_faults: bool | msgspec.UnsetType = msgspec.UNSET
    """Whether the scenario's `timeout` ended the run. Only present with the doubt `notStarted`."""
    failover_at_most_ms: float | None = None
    """An upper bound of the failover. Set only if writes were too sparse for `failover_ms`."""
    limit: Limit | msgspec.UnsetType = msgspec.UNSET
    """The result of the load's search for the highest rate. Only present if one began."""
    gaps: tuple[GapRecord, ...] | msgspec.UnsetType = msgspec.UNSET
    """The gaps in the history, the earliest first. Only present if there are any."""
    format: int = RUN_FORMAT
    """Not the first field, because the command recognizes its own files by how they begin."""


class Headline(msgspec.Struct, frozen=True, rename="camel"):
    """The key figures of a finished run; None where not measured."""

    failover_ms: float | None = None
    unavailability_ms: float | None = None
    operations: OperationCounts | None = None
    leader_before: str | None = None
    leader_after: str | None = None
    failover_at_most_ms: float | None = None


class RunSummary(msgspec.Struct, frozen=True, rename="camel"):
    """One run as `GET /v1/runs` and `GET /v1/runs/UID` of the operator's own HTTP server show it."""

    namespace: str
    name: str
    """The scenario's name, which several runs may share."""
    uid: str
    started_at: str
    title: str = ""
    expected_ms: int = 0
    phase: Phase | Literal["Abandoned"] = "Pending"
    """Abandoned: its Scenario was deleted before there was a verdict."""
    verdict: Verdict | None = None
    reasons: tuple[str, ...] = ()
    ended_at: str | None = None
    """None as long as the run is under way."""
    headline: Headline | None = None
    files: dict[str, int] = {}
    """The artifacts that are there, with their sizes in bytes."""
    lesson: Summary | None = None
    """None until the run has ended with a verdict file, or if not recorded."""


class RunList(msgspec.Struct, frozen=True):
    """`GET /v1/runs[?namespace=NS][&name=NAME]`."""

    runs: tuple[RunSummary, ...]
    """Oldest first, by `startedAt`."""
