"""The interface between a scenario's state machine and its world: observations and actions.

The operator implements `Environment` on Kubernetes, and the simulator under virtual time. All actions are
safe to repeat: the state machine requests each again until it observes the result.
"""

from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from datetime import datetime
from typing import Protocol

from faultlab.contract.load import LoadStatus
from faultlab.contract.run import FaultRecord, Phase, PhaseRecord, Verdict
from faultlab_operator.common.times import format_time, parse_time
from faultlab_operator.core import Key
from faultlab_operator.runs.early_end import EarlyEnd
from faultlab_operator.runs.limits import MAX_PULL_S
from faultlab_operator.systems.contract import DEFAULT_PROFILE

MAX_REASONS = 16
"""Further reasons are dropped, since the first ones explain the failure."""


@dataclass(frozen=True)
class Progress:
    """How far a run has got. It is stored in the resource's status, so it survives the operator."""

    phase: Phase = "Pending"
    phases: tuple[PhaseRecord, ...] = ()
    reasons: tuple[str, ...] = ()
    """Why the run does not count."""
    refused: str = ""
    """Why the run was refused before it began. Empty if it was not."""
    in_use: bool = False
    """Whether the run was refused because one of its names is taken, not because it is invalid."""
    broken_off: bool = False
    """Whether something went wrong, so that the run is now only healed, collected and judged."""
    early_end: EarlyEnd | None = None
    """The abort or the refused fault for which the run was broken off, if it was one of these."""
    pull_s: float = 0.0
    """How long the run has waited for images, without the current wait. At most MAX_PULL_S."""
    pulling_since: str | None = None
    """When the current wait for an image began; None if there is none."""

    def measure_pull_s(self, now: datetime) -> float:
        """Returns how long the run has waited for images so far, up to MAX_PULL_S."""
        current_s = (now - parse_time(self.pulling_since)).total_seconds() if self.pulling_since else 0.0
        return min(self.pull_s + max(current_s, 0.0), MAX_PULL_S)

    def note_pulling(self, now: datetime, *, is_pulling: bool) -> Progress:
        """Returns the progress with a wait for images begun, continued or ended."""
        if is_pulling:
            return replace(self, pulling_since=self.pulling_since or format_time(now))
        return replace(self, pull_s=self.measure_pull_s(now), pulling_since=None)

    def started_at(self, phase: Phase) -> datetime | None:
        """Returns when the run first entered the phase, or None if it has not."""
        record = next((candidate for candidate in self.phases if candidate.name == phase), None)
        return None if record is None else parse_time(record.started_at)

    def add_reason(self, reason: str) -> Progress:
        """Returns the progress with this reason added, unless it is already there."""
        if not reason or reason in self.reasons or len(self.reasons) >= MAX_REASONS:
            return self
        return replace(self, reasons=(*self.reasons, reason))

    def enter(self, phase: Phase, now: datetime) -> Progress:
        """Returns the progress with the current phase ended, and this one begun."""
        timestamp = format_time(now)
        done = tuple(
            record if record.ended_at else PhaseRecord(record.name, record.started_at, timestamp)
            for record in self.phases
        )
        entered = (*done, PhaseRecord(phase, timestamp, timestamp if phase == "Done" else None))
        return replace(self, phase=phase, phases=entered)

    def break_off(self, reason: str, now: datetime) -> Progress:
        """Returns the progress with the reason added, marked as broken off, and in the phase Heal."""
        return replace(self.add_reason(reason), broken_off=True).enter("Heal", now)


@dataclass(frozen=True)
class ObservedSystem:
    """The observed state of one of the scenario's systems."""

    exists: bool = False
    ready: bool = False
    complaint: str = ""
    """A problem that keeps the system from becoming ready, and may not resolve itself."""
    cause: str = ""
    """A key that identifies the complaint even while its wording changes."""
    hopeless: bool = False
    """Whether waiting cannot resolve the complaint."""
    failing_probe: str = ""
    """Describes a container that runs but is not ready. That is normal at first, so it is no complaint."""
    alarm: str = ""
    """The first broken invariant that a member reported while the run waited for the system."""
    external: bool = False
    """Whether the system existed before the run, which neither creates nor removes it."""
    foreign: str = ""
    """Why the system of this name is not this scenario's. Empty if it is, or does not exist."""
    message: str = ""
    applied_changes: int = 0
    """The number of the scenario's changes that have been applied to the system."""
    changed_at: str | None = None
    """When the scenario last changed the Deployment or StatefulSet."""
    progressed_at: datetime | None = None
    """When a pod last came or went during the rollout of the latest change."""
    progress_deadline_s: float = 600.0
    """How long that rollout may stand still: its `progressDeadlineSeconds`, or Kubernetes' default."""
    awaited_images: tuple[str, ...] = ()
    """The images that the nodes may be pulling for its pods."""


@dataclass(frozen=True)
class ObservedLoad:
    """The observed state of the scenario's load."""

    exists: bool = False
    foreign: str = ""
    status: LoadStatus | None = None
    failed: str = ""
    """Why the load has failed for good. Empty while it may go on."""
    mistake: str = ""
    """See `LoadStatus.mistake`."""
    complaint: str = ""
    """Why the load's pod does not start. This may still resolve itself."""
    awaited_images: tuple[str, ...] = ()
    """The images that the node may be pulling for its pod."""
    late_ms: float = DEFAULT_PROFILE.late_ms
    """See `LoadProfile.late_ms`, of the system under load."""
    min_operations_per_fault: int = DEFAULT_PROFILE.min_operations_per_fault
    """See `LoadProfile.min_operations_per_fault`."""
    defers_writes: bool = False
    """See `LoadProfile.defers_writes`."""
    is_request_load: bool = False
    """Whether the load sends requests to a service, at a rate that the user chooses."""

    @property
    def write_problem(self) -> str | None:
        """Why no write has succeeded; None if that is intended, or if the load reports no such problem."""
        return None if self.status is None or self.defers_writes else self.status.write_problem


@dataclass(frozen=True)
class ObservedFault:
    """The observed state of one of the run's faults, from its resource."""

    record: FaultRecord
    selected_at: str | None = None
    """When the fault's targets were chosen."""
    over: bool = False
    """Whether the fault is inactive on all nodes, for good."""
    closed: bool = False
    """Whether the fault is over, and its heal is either proven or given up."""
    refused: str = ""
    """Why the fault was refused and will never be injected. Empty if it was not."""
    interrupted: str = ""
    kills: frozenset[str] = frozenset()
    """The ids of the containers that the fault has recently ended on purpose."""
    hit: tuple[str, ...] = ()
    """The members that the fault has hit so far: its targets, or the cut-off side of a partition."""
    awaits_release: bool = False
    """Whether the fault goes on after its duration unless a `ReleaseFault` comes."""


@dataclass(frozen=True)
class Observation:
    """Everything that the state machine knows about a run at one time."""

    systems: dict[Key, ObservedSystem] = field(default_factory=dict)
    refusals: tuple[str, ...] | None = None
    """Why the scenario cannot run as written. None until the dry run has been made."""
    load: ObservedLoad = ObservedLoad()
    faults: dict[str, ObservedFault] = field(default_factory=dict)
    fault_operations: Mapping[str, int] = field(default_factory=dict)
    """How many operations each fault that awaits its release has met at least."""
    change_errors: dict[Key, str] = field(default_factory=dict)
    """Why the latest attempt to change a system or the LoadTest failed, if it did."""
    seed: int = 0
    """The run's seed, from which its faults are planned."""
    lead_s: float = 0.0
    """How long before its time a fault may be created, so that creating it does not delay it."""
    recovered_for: int | None = None
    """The index of the latest `CheckRecovery` that found all members caught up."""
    lagging: str = ""
    """Why the latest `CheckRecovery` found that the members had not caught up."""
    left_out: frozenset[str] = frozenset()
    """The names of the nemesis's faults that have been found to be impossible."""
    awaits_members: bool = False
    """Whether a member of the store has yet to serve again before the settling may end."""
    starting: bool = False
    """Whether a container of the user's own pods runs after the faults, and may yet become ready again."""
    starved_start_s: float = 0.0
    """The time for which the killed pods have been short of CPU since the last heal."""
    last_requests: Mapping[str, int] = field(default_factory=dict)
    """How many requests have completed in the periods `after` and `settle`, where the world counts them."""
    looks_recovered: bool = False
    """Whether a scenario with `endWhenRecovered` has seen its service healthy for long enough."""
    draining: bool = False
    """Whether `noLeaks`, `workResumes` or `errorsStop` waits for damage to pass, up to its `drainTimeout`."""
    awaits_head_start: bool = False
    """Whether the load must wait, because the pods' traffic is still being measured without it."""
    awaits_hooks: bool = False
    """Whether the load must wait, because a kind of fault is still preparing; see `RunHook.blocks_load`."""
    awaits_background_traffic: bool = False
    """Whether the run is still measuring if some sparse traffic goes on after the load has ended."""
    background_traffic_wait_s: float = 0.0
    """How long the run has waited for that measurement."""
    history_collected: bool = False
    history_refused: str = ""
    """Why the history can never be collected; empty while it may."""
    transfer_s: float = 0.0
    """Time spent on fetching the history, which has a limit of its own."""
    transferring: bool = False
    max_operations: int | None = None
    """The capacity of the history; None if only the disk limits it."""
    check_timeout_s: float = 60.0
    verdict: Verdict | None = None
    judge_error: str = ""
    lost: str = ""
    """Describes gaps in the run's record, such as missed events or an operator's lost disk."""
    interference: str = ""
    """How somebody else's load can change the verdict. Empty if none can."""

    @property
    def awaited_images(self) -> list[str]:
        """The images that the nodes may be pulling for the systems and the load."""
        parts: list[ObservedSystem | ObservedLoad] = [*self.systems.values(), self.load]
        return sorted({image for part in parts for image in part.awaited_images})


@dataclass(frozen=True)
class DryRun:
    """Checks whether everything that the scenario would create is accepted. Nothing is created."""


@dataclass(frozen=True)
class ApplySystem:
    system: Key


@dataclass(frozen=True)
class ApplyLoad:
    pass


@dataclass(frozen=True)
class CreateFault:
    """Creates planned fault number `index` under this name."""

    index: int
    name: str
    begins_at: datetime | None = None
    """When the fault is to begin. None means at once."""
    extend_up_to: str | None = None
    """How long the fault may go on unless a `ReleaseFault` comes. None if it ends as planned."""
    hit: Mapping[int, tuple[str, ...]] = field(default_factory=dict, hash=False)
    """The members that earlier entries of the timeline hit, by the indexes that the fault's `hitBy` names."""

    def choose_hit(self, index: int) -> dict[str, list[str]]:
        """Returns the fields that replace `hitBy: timeline.INDEX` in the fault's spec."""
        return {"members": list(self.hit[index])}


@dataclass(frozen=True)
class CheckRecovery:
    """Checks whether the system under load has caught up, so that fault `index` may begin."""

    index: int


@dataclass(frozen=True)
class ChangeSystem:
    """Applies the system's next change. `changed` is the number that have been applied already."""

    system: Key
    changed: int


@dataclass(frozen=True)
class ChangeLoad:
    """Applies the load's next change. `changed` is the number that it has carried out already."""

    changed: int


@dataclass(frozen=True)
class ReleaseFault:
    """Lets a fault that could be extended end: as planned, or now if its planned end has passed."""

    name: str


@dataclass(frozen=True)
class HealFault:
    """Ends a fault before its time."""

    name: str


@dataclass(frozen=True)
class OfferAtMost:
    """Caps the load's rate of operations per second."""

    operations_per_second: float


@dataclass(frozen=True)
class BeginPlan:
    """Tells the load to start its shape and its stop conditions."""


@dataclass(frozen=True)
class FinishLoad:
    pass


@dataclass(frozen=True)
class CollectHistory:
    """Fetches the history, and records it with the run's progress."""

    progress: Progress


@dataclass(frozen=True)
class Judge:
    """Records the run's progress and starts the judge."""

    progress: Progress


@dataclass(frozen=True)
class Cleanup:
    """Removes the systems and the load. The verdict and the run's files stay."""


type Action = (
    DryRun
    | ApplySystem
    | ApplyLoad
    | OfferAtMost
    | BeginPlan
    | CreateFault
    | CheckRecovery
    | ChangeSystem
    | ChangeLoad
    | ReleaseFault
    | HealFault
    | FinishLoad
    | CollectHistory
    | Judge
    | Cleanup
)


class Environment(Protocol):
    """The environment in which a scenario runs."""

    async def observe(self) -> Observation:
        """Returns the current state of the world."""

    async def perform(self, action: Action) -> None:
        """Performs the action, or raises. It is requested again until its result is observed."""
