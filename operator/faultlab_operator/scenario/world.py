"""The interface between a scenario's state machine and its world: observations and actions.

The operator implements `World` on Kubernetes; a simulator can implement it under virtual time. All
actions are safe to repeat: the state machine asks for each again until it observes what it wanted.
"""

from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from datetime import datetime
from typing import Protocol, TypeAlias

from faultlab.contract.load import LoadStatus
from faultlab.contract.run import FaultRecord, Phase, PhaseRecord, Verdict
from faultlab_operator.common.times import format_time, parse_time
from faultlab_operator.core import Key
from faultlab_operator.systems.contract import DEFAULT_PROFILE

MAX_REASONS = 16
"""Further ones are dropped: the first say why."""


@dataclass(frozen=True)
class Progress:
    """How far a run is. Survives the operator: it is what the resource's status holds."""

    phase: Phase = "Pending"
    phases: tuple[PhaseRecord, ...] = ()
    reasons: tuple[str, ...] = ()
    """Why the run does not count."""
    refused: str = ""
    """Why it was not begun at all."""
    in_use: bool = False
    """Whether it was refused because one of its names is taken, not because it is invalid."""
    broken_off: bool = False
    """The rest is only healed, collected and judged."""

    def started_at(self, phase: Phase) -> datetime | None:
        record = next((each for each in self.phases if each.name == phase), None)
        return None if record is None else parse_time(record.started_at)

    def because(self, reason: str) -> "Progress":
        """Returns the progress with this reason added, unless it is already there."""
        if not reason or reason in self.reasons or len(self.reasons) >= MAX_REASONS:
            return self
        return replace(self, reasons=(*self.reasons, reason))

    def enter(self, phase: Phase, now: datetime) -> "Progress":
        moment = format_time(now)
        done = tuple(
            each if each.ended_at else PhaseRecord(each.name, each.started_at, moment) for each in self.phases
        )
        entered = (*done, PhaseRecord(phase, moment, moment if phase == "Done" else None))
        return replace(self, phase=phase, phases=entered)

    def break_off(self, reason: str, now: datetime) -> "Progress":
        """Aborts the current phase and goes on to Heal."""
        return replace(self.because(reason), broken_off=True).enter("Heal", now)


@dataclass(frozen=True)
class SystemSeen:
    """One of the systems that the scenario is about."""

    exists: bool = False
    ready: bool = False
    complaint: str = ""
    """A problem that keeps it from becoming ready and may not resolve itself."""
    cause: str = ""
    """Identifies the complaint while its wording changes."""
    hopeless: bool = False
    """Waiting cannot cure the complaint."""
    failing_probe: str = ""
    """Describes a container that runs but is not ready. That is normal at first, so it is no complaint."""
    alarm: str = ""
    """The first broken invariant that a member reported while the run waited for the system."""
    external: bool = False
    """The scenario uses it as it found it: it is neither created nor removed."""
    foreign: str = ""
    """Why the system of this name is not this scenario's; empty when it is, or does not exist."""
    message: str = ""
    changed: int = 0
    """How many of the scenario's changes it has been given."""


@dataclass(frozen=True)
class LoadSeen:
    """The scenario's load."""

    exists: bool = False
    foreign: str = ""
    status: LoadStatus | None = None
    failed: str = ""
    """Why it will not go on; empty as long as it may."""
    complaint: str = ""
    """Why its pod does not start, which may still pass."""
    late_ms: float = DEFAULT_PROFILE.late_ms
    """From the `LoadProfile` of the system under load."""
    min_operations_per_fault: int = DEFAULT_PROFILE.min_operations_per_fault
    """See `LoadProfile.min_operations_per_fault`."""
    defers_writes: bool = False
    """See `LoadProfile.defers_writes`."""
    of_requests: bool = False
    """It sends requests to a service, at a rate that is the user's to choose."""

    @property
    def write_problem(self) -> str | None:
        """Why no write has succeeded, unless that is intended."""
        return None if self.status is None or self.defers_writes else self.status.write_problem


@dataclass(frozen=True)
class FaultSeen:
    """One fault of the timeline, as its resource says."""

    record: FaultRecord
    selected_at: str | None = None
    """When its sides were chosen."""
    over: bool = False
    """It is inactive on all nodes, for good."""
    closed: bool = False
    """It is over, and its heal is proven or given up."""
    refused: str = ""
    """Why it was never injected, for good."""
    interrupted: str = ""
    kills: frozenset[str] = frozenset()
    """The ids of the containers that it has lately ended on purpose."""


@dataclass(frozen=True)
class Observation:
    """Everything at one moment."""

    systems: dict[Key, SystemSeen] = field(default_factory=dict)
    refusals: tuple[str, ...] | None = None
    """Why the scenario cannot be carried out as it is written; None until that was tried."""
    load: LoadSeen = LoadSeen()
    faults: dict[str, FaultSeen] = field(default_factory=dict)
    seed: int = 0
    """The run's seed, from which its faults are planned."""
    lead_s: float = 0.0
    """How long before its time a fault may be created, so that creating it does not delay it."""
    recovered_for: int | None = None
    """The index of the latest `CheckRecovery` that found all members caught up."""
    lagging: str = ""
    """Why the latest `CheckRecovery` did not."""
    awaits_members: bool = False
    """Whether a member of the store has yet to serve again before the settling may end."""
    starting: bool = False
    """After the faults, a container of the user's own pods runs and may yet become ready again."""
    starved_start_s: float = 0.0
    """The time for which the killed pods have been short of CPU since the last heal."""
    last_requests: Mapping[str, int] = field(default_factory=dict)
    """How many requests have completed in the periods `after` and `settle`, where the world counts them."""
    draining: bool = False
    """`noLeaks` waits for a container's resource usage to return to its level."""
    holds_load: bool = False
    """The pods' traffic is still being measured without the load."""
    awaits_relays: bool = False
    """The relays of the timeline's HTTP faults are not yet in place."""
    awaits_chatter: bool = False
    """The load has ended, and it is still being measured whether some thin traffic goes on without it."""
    awaited_chatter_s: float = 0.0
    """How long that has taken."""
    history_collected: bool = False
    history_refused: str = ""
    """Why the history can never be collected; empty while it may."""
    transfer_s: float = 0.0
    """Time spent on fetching the history, which has a limit of its own."""
    transferring: bool = False
    most_operations: int | None = None
    """The capacity of the history; None if only the disk limits it."""
    check_timeout_s: float = 60.0
    verdict: Verdict | None = None
    judge_error: str = ""
    lost: str = ""
    """Describes gaps in the run's record, such as missed events or an operator's lost disk."""


@dataclass(frozen=True)
class DryRun:
    """Find out whether everything that the scenario would create is taken. Nothing is created."""


@dataclass(frozen=True)
class ApplySystem:
    system: Key


@dataclass(frozen=True)
class ApplyLoad:
    pass


@dataclass(frozen=True)
class CreateFault:
    """Planned fault number `index` becomes the fault `name`."""

    index: int
    name: str
    begins_at: datetime | None = None
    """None: at once."""
    duration: str | None = None
    """Replaces the planned duration of a fault that is extended."""


@dataclass(frozen=True)
class CheckRecovery:
    """Find out whether the system under load has caught up, so that fault `index` may begin."""

    index: int


@dataclass(frozen=True)
class ChangeSystem:
    """Give the system the next of its changes, of which it has had `changed`."""

    system: Key
    changed: int


@dataclass(frozen=True)
class HealFault:
    """End it before its time."""

    name: str


@dataclass(frozen=True)
class OfferAtMost:
    """Caps the load's rate of operations per second."""

    operations_per_second: float


@dataclass(frozen=True)
class BeginPlan:
    """Have the load's shape and stop conditions count from now on."""


@dataclass(frozen=True)
class FinishLoad:
    pass


@dataclass(frozen=True)
class CollectHistory:
    """Fetch the history, and record it with the run's progress."""

    progress: Progress


@dataclass(frozen=True)
class Judge:
    """Record the run's progress and start the judge."""

    progress: Progress


@dataclass(frozen=True)
class Cleanup:
    """Remove systems and load; the verdict and what it rests on stay."""


Action: TypeAlias = (
    DryRun
    | ApplySystem
    | ApplyLoad
    | OfferAtMost
    | BeginPlan
    | CreateFault
    | CheckRecovery
    | ChangeSystem
    | HealFault
    | FinishLoad
    | CollectHistory
    | Judge
    | Cleanup
)


class World(Protocol):
    """The environment in which a scenario runs."""

    async def observe(self) -> Observation:
        """Returns the current state of the world."""

    async def perform(self, action: Action) -> None:
        """Does it, or raises; it is asked for again until it is observed to be done."""
