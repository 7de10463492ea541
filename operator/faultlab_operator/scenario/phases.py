"""A scenario's phases as a pure state machine: progress and observations in, actions out.

    Pending -> Deploy -> Healthy -> Setup -> WarmUp -> Fault -> Heal -> Settle -> FinalRead -> Check -> Done

Only a scenario with the user's own client has the phase Setup.

Start-up, faults and settling share the scenario's `timeout`, whose clock stops while images are pulled.
Healing, the final read and the checks have limits of their own, because they must still happen after it.
Whatever goes wrong before Heal leads to Heal, with a reason that makes the run Inconclusive: no run ends
while a fault may be active. After a failure Settle is skipped, and the history so far is still judged, since
a violation is proof even in a run that went wrong.

`plan` is called again and again, with time passing in between, until the phase is Done. It requests an
action again until it is observed to be done.
"""

import math
from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from datetime import datetime, timedelta

from faultlab.contract.load import LoadStatus
from faultlab.contract.run import OUTSIDE_FAULT, FaultRecord, Phase, Verdict
from faultlab_operator.common.times import parse_time
from faultlab_operator.faults import FAULTS
from faultlab_operator.faults.selectors import MAX_NAMED_MEMBERS
from faultlab_operator.runs.early_end import EarlyEnd
from faultlab_operator.runs.scenario_spec import format_fault_name
from faultlab_operator.scenario.environment import (
    MAX_REASONS,
    Action,
    ApplyLoad,
    ApplySystem,
    BeginPlan,
    ChangeLoad,
    ChangeSystem,
    CheckRecovery,
    Cleanup,
    CollectHistory,
    CreateFault,
    DryRun,
    FinishLoad,
    HealFault,
    Judge,
    Observation,
    ObservedFault,
    OfferAtMost,
    Progress,
    ReleaseFault,
)
from faultlab_operator.scenario.fault_length import (
    collect_extensions_s,
    get_allowed_extension,
    get_extension_s,
    has_met_enough_operations,
)
from faultlab_operator.scenario.hit_by import list_references
from faultlab_operator.scenario.load_calibration import (
    choose_reduced_rate,
    is_below_minimum,
    lacks_baseline,
    seems_behind,
)
from faultlab_operator.scenario.load_changes import count_applied_load_changes, list_load_changes
from faultlab_operator.scenario.nemesis.plan import DrawnFault, ScriptedFault, get_scripted_ms, plan_faults
from faultlab_operator.scenario.own_client import get_extra_final_read_s, has_client
from faultlab_operator.scenario.resource import WORKLOAD_KINDS, ScenarioSpec, TimelineEntry
from faultlab_operator.scenario.spec_patches import ChangeTarget, group_changes
from faultlab_operator.scenario.steady.audits import awaits_recovery, get_audits_limit_s
from faultlab_operator.scenario.steady.guards import (
    awaits_readiness,
    describe_dead_start,
    find_abort_reason,
    get_settle_s,
    lacks_requests,
)
from faultlab_operator.scenario.steady.last_periods import lacks_last_requests
from faultlab_operator.scenario.steady.starved_start import awaits_starved_start
from faultlab_operator.scenario.steady.timeouts import awaits_first_responses, awaits_last_responses
from faultlab_operator.scenario.wait_reasons import (
    describe_pulls,
    describe_rollout,
    describe_unready_systems,
    explain_hopeless,
    explain_timeout,
)

WARM_UP_TIMEOUT_S = 15.0
"""How much longer a warm-up may last until the load reaches its minimum."""
FAULT_SLACK_S = 15.0
"""Extra time after the last fault's end, for injecting and healing it."""
DELAY_PER_ENTRY_S = 3.0
"""How much each entry of a timeline may delay the later ones, which keep their distance from its proof."""
GAP_TOLERANCE_S = 0.5
"""The gap between faults may be this much shorter than planned: the time to inject and verify one."""
HEAL_TIMEOUT_S = 20.0
RECOVERY_TIMEOUT_S = 360.0
"""Kubelet delays the restart of a container that was killed often by up to five minutes."""
CHANGE_TIMEOUT_S = 60.0
"""How long a system may take to reach its spec after the last change. No rollout's deadline is shorter."""
FINAL_READ_TIMEOUT_S = 45.0
SCANNED_PER_S = 50_000
"""A load with sequential keys scans its history for them before the final read."""
LAST_COLLECT_S = 5.0
"""How long the history of a load that failed or does not end is requested. Its pod may be gone."""
CHECK_SLACK_S = 30.0
IMMEDIATE_REQUEUE_S = 0.05
"""The requeue delay after an immediate action; not zero, to avoid a busy loop."""
POLL_INTERVAL_S = 0.25
"""The poll interval while nothing is due."""


@dataclass(frozen=True)
class Step:
    """The next step of a run."""

    progress: Progress
    actions: tuple[Action, ...] = ()
    requeue_after_s: float | None = POLL_INTERVAL_S
    """The delay until the next reconcile. None if the run needs no more."""


def plan(name: str, spec: ScenarioSpec, progress: Progress, observed: Observation, now: datetime) -> Step:
    """Returns the next step of the run of the scenario `name`: its new progress and its actions.

    Records new reasons why the run does not count, and breaks off to Heal if the run cannot go on.
    """
    if progress.phase == "Done":
        return Step(progress, requeue_after_s=None)
    for fault in observed.faults.values():
        progress = progress.add_reason(fault.interrupted)
    progress = progress.add_reason(observed.lost).note_pulling(now, is_pulling=bool(observed.awaited_images))
    # Interference spoils only the phases in which the run measures. Before Deploy it refuses the run.
    if progress.phase in ("WarmUp", "Fault", "Heal", "Settle"):
        progress = progress.add_reason(observed.interference)
    if observed.load.status is not None:
        for change in observed.load.status.changes:
            progress = progress.add_reason(change.message if change.from_outside else "")
    # A call that hangs may show only while the clients finish.
    if (mistake := observed.load.mistake) and progress.early_end is None:
        progress = replace(progress.add_reason(mistake), early_end=EarlyEnd("clientMistake", mistake))
    context = _Context(name, spec, progress, observed, now)
    if progress.phase in _BEFORE_HEAL and (step := _plan_break_off(context)):
        return step
    return _PHASES[progress.phase](context)


def estimate_duration_ms(spec: ScenarioSpec) -> int:
    """Returns roughly how long the run takes if nothing goes wrong."""
    under_load_ms = get_timeline_ms(spec) + 1000 * get_settle_s(spec)
    if search := spec.search:
        under_load_ms = search.usual_ms
    return int(12_000 + spec.warm_up.duration.ms + under_load_ms + 8_000)


def get_timeline_ms(spec: ScenarioSpec) -> float:
    """Returns the time from the start of the Fault phase to the last change or planned end of a fault."""
    return get_scripted_ms(spec) + (0.0 if spec.nemesis is None else spec.nemesis.duration.ms)


@dataclass(frozen=True)
class _Context:
    name: str
    spec: ScenarioSpec
    progress: Progress
    observed: Observation
    now: datetime

    def seconds_since(self, phase: Phase) -> float:
        """Returns the seconds since the run entered the phase, which it must have done."""
        started = self.progress.started_at(phase)
        assert started is not None, f"phase {phase} was never entered"
        return (self.now - started).total_seconds()

    def seconds_after(self, timestamp: str) -> float:
        """Returns the seconds since an RFC 3339 time."""
        return (self.now - parse_time(timestamp)).total_seconds()

    def get_fault(self, index: int) -> ObservedFault | None:
        """Returns the run's fault with this number, or None if it has not been created."""
        return self.observed.faults.get(format_fault_name(self.name, index))

    @property
    def extended_s(self) -> float:
        """The time that has been added to the run's faults."""
        return sum(collect_extensions_s(self.name, self.spec, self.observed).values())

    def advance_to(self, phase: Phase, *reasons: str) -> Step:
        """Returns a step that records the reasons, enters the phase, and is requeued at once."""
        progress = self.progress
        for reason in reasons:
            progress = progress.add_reason(reason)
        return Step(progress.enter(phase, self.now), requeue_after_s=0.0)

    def refuse(self, problems: Sequence[str], *, in_use: bool = False) -> Step:
        """Returns the step straight to Done for a run that cannot begin, with the problems as reasons."""
        reasons = tuple(problems[:MAX_REASONS])
        refused = replace(self.progress, refused="; ".join(reasons), reasons=reasons, in_use=in_use)
        return Step(refused.enter("Done", self.now), requeue_after_s=None)

    def wait(self, *actions: Action, requeue_after_s: float = POLL_INTERVAL_S) -> Step:
        """Returns a step that stays in the phase, performs the actions, and is requeued later."""
        return Step(self.progress, actions, requeue_after_s)

    def break_off(self, reason: str) -> Step:
        """Returns a step that aborts the run for the reason, and goes straight to Heal."""
        return Step(self.progress.break_off(reason, self.now), requeue_after_s=0.0)

    def end_early(self, early_end: EarlyEnd) -> Step:
        """Returns a step that breaks the run off, and records the cause for the judge."""
        return replace(self, progress=replace(self.progress, early_end=early_end)).break_off(
            early_end.message
        )

    def end_at_refusal(self, fault: str, problem: str) -> Step:
        """Returns a step that breaks the run off because the fault of this name was refused."""
        return self.end_early(EarlyEnd("faultRefused", f"{fault} was refused: {problem}", fault))


def _plan_break_off(context: _Context) -> Step | None:
    """Returns the step to Heal if the run cannot go on to further faults, or None if it can."""
    spec = context.spec
    progress = context.progress
    observed = context.observed
    if observed.load.mistake:
        return context.break_off("")  # `plan` has recorded the reason.
    if _has_timed_out(context):
        return context.break_off(explain_timeout(spec, progress.phase, observed))
    if observed.load.failed:
        return context.break_off(f"the load failed: {observed.load.failed}")
    if progress.phase == "Fault" and (reason := find_abort_reason(spec, observed)):
        return context.end_early(EarlyEnd("aborted", reason))
    if reason := _describe_full_history(observed):
        return context.break_off(reason)
    return None


def _count_operations(observed: Observation) -> int:
    """Returns how many operations the load has completed with any outcome, or 0 without a status."""
    status = observed.load.status
    return 0 if status is None else status.ok + status.fail + status.info


def _describe_full_history(observed: Observation) -> str:
    """Returns the reason to end the load if its history is full; empty otherwise.

    The rate of a closed loop is not known in advance, so such a run cannot be refused for its length.
    """
    limit = observed.max_operations
    if limit is None or _count_operations(observed) < limit:
        return ""
    return (
        f"the load was ended early, because the history has room for only {limit:,} operations: use a "
        "shorter run or a lower rate, or raise FAULTLAB_KEEP_BYTES"
    )


def _has_timed_out(context: _Context) -> bool:
    """Returns whether the run has outlasted `spec.timeout` plus image pulls, extensions and its search."""
    phases = context.progress.phases
    started = parse_time(phases[0].started_at) if phases else context.now
    added_s = context.extended_s + context.progress.measure_pull_s(context.now)
    if (search := context.spec.search) and context.progress.started_at("Fault"):
        added_s += search.longest_ms / 1000
    return (context.now - started).total_seconds() > context.spec.timeout.seconds + added_s


def _plan_pending(context: _Context) -> Step:
    """Requests a dry run, and advances to Deploy if all objects that the run will create would be accepted.

    Refuses the run otherwise, and if somebody else uses one of its names.
    """
    foreign = [system.foreign for system in context.observed.systems.values() if system.foreign]
    foreign += filter(None, (context.observed.load.foreign, context.observed.interference))
    if foreign:
        return context.refuse(foreign[:1], in_use=True)
    if context.observed.refusals is None:
        return context.wait(DryRun(), requeue_after_s=IMMEDIATE_REQUEUE_S)
    return (
        context.refuse(context.observed.refusals)
        if context.observed.refusals
        else context.advance_to("Deploy")
    )


def _plan_deploy(context: _Context) -> Step:
    """Applies the missing systems, and advances to Healthy once all exist. Aborts on a name conflict."""
    missing = [
        key for key, system in context.observed.systems.items() if not system.exists and not system.external
    ]
    if not missing:
        return context.advance_to("Healthy")
    foreign = [system.foreign for system in context.observed.systems.values() if system.foreign]
    if foreign:
        return context.break_off(foreign[0])
    return context.wait(*(ApplySystem(key) for key in missing))


def _plan_healthy(context: _Context) -> Step:
    """Waits until all systems are ready, and recreates any that vanished. Aborts if waiting is hopeless."""
    unready = {key: system for key, system in context.observed.systems.items() if not system.ready}
    if not unready:
        return context.advance_to("Setup" if has_client(context.spec) else "WarmUp")
    if reason := explain_hopeless(context.observed):
        return context.break_off(reason)
    gone = [key for key, system in unready.items() if not system.exists and not system.external]
    return context.wait(*(ApplySystem(key) for key in gone))


def _plan_setup(context: _Context) -> Step:
    """Starts the load, waits while it sets the store up and tries the client, and then advances to WarmUp."""
    load = context.observed.load
    # WarmUp reports a load that is somebody else's, or that has stopped.
    if load.foreign or (load.status is not None and load.status.phase != "starting"):
        return context.advance_to("WarmUp")
    return context.wait() if load.exists or context.observed.awaits_hooks else context.wait(ApplyLoad())


def _plan_warm_up(context: _Context) -> Step:
    """Starts the load, waits until it runs, and then plans the warm-up that leads to Fault.

    Breaks the run off if the load is somebody else's, or has stopped or ended too early.
    """
    load = context.observed.load
    if load.foreign:
        return context.break_off(load.foreign)
    status = load.status
    if status is not None and status.phase == "stopped":
        return context.break_off("the load was stopped before anything was broken")
    if status is not None and status.phase == "finished" and context.spec.load is None:
        return context.break_off(
            "the system's clients have finished, and record only one history: delete the system and create "
            "it again, or write it in the scenario's systems"
        )
    if status is not None and status.ended:
        if _has_plan_begun(status):
            # The warm-up was over, and a stop condition was met before the next status came.
            return context.advance_to("Fault")
        return context.break_off(f"the load ended {status.ended}, before anything was broken")
    if status is None or status.phase != "running":
        must_wait = context.observed.awaits_head_start or context.observed.awaits_hooks
        return context.wait() if load.exists or must_wait else context.wait(ApplyLoad())
    return _plan_running_warm_up(context, status)


def _plan_running_warm_up(context: _Context, status: LoadStatus) -> Step:
    """Lets the load run for the warm-up's `duration`, and up to WARM_UP_TIMEOUT_S longer while it is too slow
    or cannot write. A machine that cannot keep up gets less load.

    Whether it was fast enough in the end is judged from the history.
    """
    load = context.observed.load
    spec = context.spec
    left_s = _warm_up_left_s(spec, status)
    may_extend = -left_s < WARM_UP_TIMEOUT_S
    if load.is_request_load:
        if reason := describe_dead_start(spec, status, may_extend=may_extend):
            return context.break_off(reason)
        if left_s <= 0 and awaits_first_responses(spec, status):
            return context.wait()
    elif may_extend and (lower := choose_reduced_rate(spec, status, load.late_ms)) is not None:
        return context.wait(OfferAtMost(lower))
    if left_s > 0 or (may_extend and (_is_too_slow(context, status) or load.write_problem)):
        return context.wait(requeue_after_s=min(max(left_s, 0.1), POLL_INTERVAL_S))
    if load.write_problem and not load.is_request_load:
        return context.break_off(f"no write succeeded during the warm-up: {status.write_problem}")
    if _has_plan(spec) and not _has_plan_begun(status):
        return context.wait(BeginPlan(), requeue_after_s=IMMEDIATE_REQUEUE_S)
    return context.advance_to("Fault")


def _warm_up_left_s(spec: ScenarioSpec, status: LoadStatus) -> float:
    """Returns what is left of the warm-up's `duration`; negative once that is over."""
    # Counted from the first response: a slow start must not use up the time for finding a rate.
    # Nor must a Locust file's setup, which may get responses too.
    since_ns = status.running_since_monotonic_ns
    warmed_ms = 0.0 if since_ns is None else min(status.monotonic_ns - since_ns, status.since_setup_ns) / 1e6
    # The status is some hundred milliseconds old; waiting that much longer does no harm.
    return (spec.warm_up.duration.ms - warmed_ms) / 1000


def _is_too_slow(context: _Context, status: LoadStatus) -> bool:
    """Returns whether the load is no baseline yet: it is below its minimum, lacks requests or lags."""
    if is_below_minimum(context.spec, status):
        return True
    if context.observed.load.is_request_load:
        return lacks_requests(context.spec, status)
    return not context.spec.search and seems_behind(status, context.observed.load.late_ms)


def _has_plan(spec: ScenarioSpec) -> bool:
    """Returns whether the load changes or ends by itself: it has a shape, a stop condition or a search."""
    return spec.load is not None and bool(spec.load.shape or spec.load.stop or spec.load.find_limit)


def _has_plan_begun(status: LoadStatus) -> bool:
    """Returns whether the load has been told to start its shape and its stop conditions."""
    return bool(status.told and status.told.begin)


def _has_load_ended(observed: Observation) -> bool:
    """Returns whether one of the load's stop conditions was met, so that it sends no more requests."""
    return observed.load.status is not None and bool(observed.load.status.ended)


def _plan_fault(context: _Context) -> Step:
    """Creates the timeline's faults and changes the systems as each is due, then starts the nemesis.

    Advances to Heal once all is over or the load has ended, and breaks off if a fault is refused or the
    timeline overruns.
    """
    if _has_load_ended(context.observed):
        return context.advance_to("Heal")
    elapsed = context.seconds_since("Fault")
    if (calibrating := _recalibrate(context, elapsed)) is not None:
        return calibrating
    actions: list[Action] = []
    waits = [POLL_INTERVAL_S]
    all_over = True
    planned = plan_faults(context.spec, context.observed.seed, context.observed.left_out)
    scripted = [candidate for candidate in planned if isinstance(candidate, ScriptedFault)]
    for index, scripted_fault in enumerate(scripted):
        name = format_fault_name(context.name, index)
        fault = context.observed.faults.get(name)
        if fault is None:
            all_over = False
            due_in = _due_in_s(context, scripted_fault, elapsed)
            if due_in <= context.observed.lead_s:
                due_in = max(due_in, _get_extension_wait_s(context, scripted, scripted_fault))
            # The fault is created early and waits for `begins_at`, so that creating it does not delay it.
            if due_in <= context.observed.lead_s:
                if _awaits_predecessor(context, scripted, scripted_fault):
                    continue
                if (hit := _collect_hit_members(context, scripted, scripted_fault)) is None:
                    continue
                for named, members in hit.items():
                    if problem := _describe_unusable_members(named, members):
                        return context.end_at_refusal(name, problem)
                begins_at = context.now + timedelta(seconds=due_in) if due_in > 0 else None
                limit = get_allowed_extension(context.spec, scripted_fault.entry)
                actions.append(CreateFault(index, name, begins_at, limit and str(limit), hit))
            else:
                waits.append(due_in)
        elif fault.refused:
            return context.end_at_refusal(name, fault.refused)
        else:
            all_over = all_over and fault.over
    actions += _plan_releases(context)
    changes, unchanged = _plan_changes(context, elapsed, waits)
    if problem := _describe_failed_rollout(context, range(len(scripted)) if all_over else None):
        return context.break_off(problem)
    if all_over and context.spec.search:
        return context.wait()  # The search ends the load.
    # A changed system is also unready under the nemesis's faults.
    if all_over and (not unchanged or len(context.observed.faults) > len(scripted)):
        return context.advance_to("Heal") if context.spec.nemesis is None else _plan_nemesis(context, planned)
    # A rollout is exempt from the timeline's limit: `_describe_failed_rollout` gives it up once it makes no
    # more progress.
    is_rolling_out = any(system.progressed_at for system in context.observed.systems.values())
    if elapsed > _timeline_timeout_s(context, scripted) and not is_rolling_out:
        return context.break_off(unchanged if all_over else "the timeline did not end in time")
    actions += changes
    return context.wait(*actions, requeue_after_s=min(waits))


def _plan_releases(context: _Context) -> list[Action]:
    """Releases each fault that has met enough operations, and all faults if the run cannot count anyway."""
    return [
        ReleaseFault(name)
        for name, fault in context.observed.faults.items()
        if fault.awaits_release
        and (context.progress.reasons or has_met_enough_operations(context.spec, context.observed, name))
    ]


def _get_extension_wait_s(
    context: _Context, scripted: Sequence[ScriptedFault], fault: ScriptedFault
) -> float:
    """Returns how long the fault must still wait to keep its planned gap after extended faults.

    That is infinite while such a fault is not over. An extended round also delays its entry's later rounds.
    """
    begins_ms, _ = fault.planned_ms
    waits_s = [0.0]
    extended: list[TimelineEntry] = []
    for index, other in enumerate(scripted):
        observed = context.get_fault(index)
        if observed and (observed.awaits_release or get_extension_s(other.entry, observed)):
            extended.append(other.entry)
        gap_s = (begins_ms - other.planned_ms[1]) / 1000
        if gap_s < 0 or not any(entry is other.entry for entry in extended):
            continue
        if observed is None or not observed.over:
            return math.inf
        if healed_at := observed.record.healed_at:
            waits_s.append(gap_s - context.seconds_after(healed_at))
    return max(waits_s)


def _awaits_predecessor(context: _Context, scripted: Sequence[ScriptedFault], fault: ScriptedFault) -> bool:
    """Returns whether a fault of the same kind was to end before this one begins, and is not over yet.

    Most kinds refuse a second fault on the same members, which would end the run. A fault that replaces pods
    has no planned end. An outside fault overlaps with no other, whose effect would be taken for its own.
    """
    begins_ms, _ = fault.planned_ms
    for index, other in enumerate(scripted):
        observed = context.get_fault(index)
        is_exclusive = OUTSIDE_FAULT in (other.kind, fault.kind) or (
            other.kind == fault.kind and not FAULTS[fault.kind].replaces
        )
        if is_exclusive and not (observed and observed.over):
            other_begins_ms, other_ends_ms = other.planned_ms
            if other_begins_ms < other_ends_ms <= begins_ms:
                return True
    return False


def _collect_hit_members(
    context: _Context, scripted: Sequence[ScriptedFault], fault: ScriptedFault
) -> dict[int, tuple[str, ...]] | None:
    """Returns the members that each entry in the fault's `hitBy` has hit, in its latest round that began.

    Returns None while one of these entries has yet to begin.
    """
    hit: dict[int, tuple[str, ...]] = {}
    for named in list_references(fault.entry.fault.spec.wire()):
        for index, candidate in enumerate(scripted):
            earlier = context.get_fault(index)
            if earlier is None or candidate.entry is not context.spec.timeline[named]:
                continue
            if earlier.over or (earlier.record.injected_at and earlier.hit):
                hit[named] = earlier.hit
        if named not in hit:
            return None
    return hit


def _describe_unusable_members(index: int, members: Sequence[str]) -> str:
    """Returns why the members that entry `index` hit cannot be a target, or an empty string if they can."""
    if not members:
        return f"hitBy: timeline.{index} names no members, because that fault singled out none"
    if len(members) > MAX_NAMED_MEMBERS:
        return f"hitBy: timeline.{index} names {len(members)} members, and the limit is {MAX_NAMED_MEMBERS}"
    return ""


def _due_in_s(context: _Context, fault: ScriptedFault, elapsed_s: float) -> float:
    """Returns the time until a fault of the timeline is due; infinite while it waits for an earlier one."""
    if fault.after is None:
        at_s = fault.entry.at.seconds
        if at_s - elapsed_s > context.observed.lead_s + POLL_INTERVAL_S:
            return at_s - elapsed_s  # The spacing of every future entry would be slow to compute.
        return max(at_s - elapsed_s, _get_spacing_wait_s(context, at_s))
    rested_s = _time_since_heal_s(context, [fault.after])
    return math.inf if rested_s is None else fault.rest_ms / 1000 - rested_s


def _timeline_timeout_s(context: _Context, scripted: Sequence[ScriptedFault]) -> float:
    """Returns how long the timeline's faults and changes may take, from the start of the Fault phase."""
    slack_s = CHANGE_TIMEOUT_S if context.spec.changes else WARM_UP_TIMEOUT_S + FAULT_SLACK_S
    slack_s += FAULT_SLACK_S * (len(scripted) - len(context.spec.timeline))
    slack_s += DELAY_PER_ENTRY_S * max(len(context.spec.timeline) - 1, 0)
    slack_s += sum(_open_ended_s(fault.record, context.now) for fault in context.observed.faults.values())
    return get_scripted_ms(context.spec) / 1000 + context.extended_s + slack_s


def _open_ended_s(fault: FaultRecord, now: datetime) -> float:
    """Returns how long a fault has lasted whose duration does not say when it ends.

    That is one that replaces pods, or one that somebody else undoes.
    """
    began_at = fault.injected_at if fault.replacement else fault.opened_at
    if began_at is None:
        return 0.0
    ended = parse_time(fault.healed_at) if fault.healed_at else now
    return (ended - parse_time(began_at)).total_seconds()


def _plan_nemesis(context: _Context, planned: Sequence[ScriptedFault | DrawnFault]) -> Step:
    """Begins the next drawn fault, or ends the phase, once the last is healed and all have recovered.

    A fault that follows another does not wait for that.

    Breaks the run off if a fault is refused, a heal is not verified or the system does not recover in time.
    """
    observed = context.observed
    # Faults are numbered in the order of `planned`, so their count is the index of the next one.
    index = len(context.observed.faults)
    if observed.refusals:
        return context.break_off(observed.refusals[0])
    for name, fault in observed.faults.items():
        if fault.refused:
            return context.end_at_refusal(name, fault.refused)
        if fault.closed and not fault.record.heal_verified_at:
            return context.break_off(f"the nemesis stopped, because the heal of {name} was not verified")
    if index < len(planned) and isinstance(drawn := planned[index], DrawnFault) and drawn.follows:
        return _plan_following_fault(context, index, drawn)
    rested_s = _time_since_heal_s(context, range(index))
    is_last = index >= len(planned)
    if rested_s is None:
        return context.wait()
    due_in = (0.0 if is_last else planned[index].rest_ms / 1000) - rested_s
    if due_in > 0:
        return context.wait(requeue_after_s=min(due_in, POLL_INTERVAL_S))
    if observed.recovered_for == index:
        return (
            context.advance_to("Heal")
            if is_last
            else context.wait(CreateFault(index, format_fault_name(context.name, index)))
        )
    if observed.lagging and -due_in > RECOVERY_TIMEOUT_S:
        return context.break_off(f"the system did not recover within {rested_s:.0f} s: {observed.lagging}")
    return context.wait(
        CheckRecovery(index), requeue_after_s=POLL_INTERVAL_S if observed.lagging else IMMEDIATE_REQUEUE_S
    )


def _plan_following_fault(context: _Context, index: int, fault: DrawnFault) -> Step:
    """Begins a drawn fault at its distance from the one before, and only after that one's proof or end."""
    observed = context.observed
    if observed.recovered_for is None and not observed.lagging:
        # A restarted operator learns the members and their nodes' abilities from its first check.
        return context.wait(CheckRecovery(index), requeue_after_s=IMMEDIATE_REQUEUE_S)
    previous = observed.faults[format_fault_name(context.name, index - 1)]
    if not (previous.record.observed_at or previous.over):
        return context.wait()
    began_at = previous.record.injected_at
    due_in = fault.rest_ms / 1000 - context.seconds_after(began_at) if began_at else 0.0
    if due_in > 0:
        return context.wait(requeue_after_s=min(due_in, POLL_INTERVAL_S))
    return context.wait(CreateFault(index, format_fault_name(context.name, index)))


def _time_since_heal_s(context: _Context, indexes: Sequence[int]) -> float | None:
    """Returns the time since the last of these faults healed, or None until all are closed."""
    rested = [context.seconds_since("Fault")]
    for index in indexes:
        fault = context.get_fault(index)
        if fault is None or not fault.closed:
            return None
        if fault.record.healed_at:
            rested.append(context.seconds_after(fault.record.healed_at))
    return min(rested)


def _recalibrate(context: _Context, elapsed_s: float) -> Step | None:
    """Lowers the load and delays the first fault if the machine has fallen behind since the warm-up.

    The seconds before that fault are the run's baseline. A shape and changes keep their own schedule, so a
    scenario with either is not delayed.
    """
    spec = context.spec
    status = context.observed.load.status
    if (
        status is None
        or context.observed.faults
        or context.observed.load.is_request_load
        or not (spec.timeline or spec.nemesis)
        or spec.changes
        or _has_plan(spec)
    ):
        return None
    first_s = min((entry.at.seconds for entry in spec.timeline), default=WARM_UP_TIMEOUT_S)
    if elapsed_s > first_s + WARM_UP_TIMEOUT_S or not lacks_baseline(status, context.observed.load.late_ms):
        return None
    lower = choose_reduced_rate(spec, status, context.observed.load.late_ms)
    return context.wait() if lower is None else context.wait(OfferAtMost(lower))


def _get_spacing_wait_s(context: _Context, at_s: float) -> float:
    """Returns how long the fault at `at_s` must still wait to keep its distance from earlier faults.

    That is 0 if it need not wait, and infinite while an earlier one has not begun. A busy machine delays some
    faults, and what a scenario shows may depend on their order and on the time between them.
    """
    waits_s = [0.0]
    for index, entry in enumerate(context.spec.timeline):
        before_s = at_s - entry.at.seconds
        fault = context.get_fault(index)
        # Only real traffic proves a fault on outside hosts, and a later fault may be what causes it.
        unprobed = fault and (fault.over or fault.record.external_networks)
        began_at = fault and (fault.record.injected_at if unprobed else fault.record.observed_at)
        if before_s > 0 and began_at:
            waits_s.append(before_s - GAP_TOLERANCE_S - context.seconds_after(began_at))
        elif before_s > 0 and not (fault and fault.over):
            return math.inf
    return max(waits_s)


def _plan_changes(context: _Context, elapsed_s: float, waits: list[float]) -> tuple[list[Action], str]:
    """Returns the changes that are due, and a description of those still pending.

    Appends the time until the next change of each system, and of the load, to `waits`.
    """
    actions: list[Action] = []
    unchanged = ""
    by_system = group_changes(context.spec)
    for key, system in context.observed.systems.items():
        changes = by_system.get(ChangeTarget(key.kind, key.name), [])
        if system.applied_changes < len(changes):
            unchanged = f"{key.name} was not changed in time"
            due_in = changes[system.applied_changes].at.seconds - elapsed_s
            if due_in <= 0:
                actions.append(ChangeSystem(key, system.applied_changes))
            else:
                waits.append(due_in)
        elif changes and not system.ready:
            unchanged = f"{key.name} did not complete its change: {system.message or 'no status yet'}"
    applied = count_applied_load_changes(context.spec, context.observed.load.status)
    if pending := list_load_changes(context.spec)[applied:]:
        phase, change = pending[0]
        unchanged = f"the load did not begin the phase {phase} in time"
        if (due_in := change.at.seconds - elapsed_s) > 0:
            waits.append(due_in)
        elif context.observed.load.status is not None:  # A restarted operator does not know how far it is.
            actions.append(ChangeLoad(applied))
    for key, error in context.observed.change_errors.items():
        unchanged = unchanged and f"the {key.kind} {key.name} could not be changed: {error}"
    return actions, unchanged


def _describe_failed_rollout(context: _Context, ended_faults: Sequence[int] | None) -> str:
    """Returns why a change to a Deployment or StatefulSet cannot complete, or an empty string while it may.

    `ended_faults` has the indexes of the timeline's faults once all are over. Until then it is None, and a
    rollout is not given up, because a fault may be what holds it up.
    """
    by_system = group_changes(context.spec)
    rested_s = None if ended_faults is None else _time_since_heal_s(context, ended_faults)
    for key, system in context.observed.systems.items():
        changes = by_system.get(ChangeTarget(key.kind, key.name))
        if not changes or key.kind not in WORKLOAD_KINDS:
            continue
        if not system.exists:
            return f"the {key.kind} {key.name} was deleted or replaced during the run, so it is not changed"
        # A later change may roll a broken image back.
        if system.progressed_at is None or rested_s is None or system.applied_changes < len(changes):
            continue
        # Only the time since the last heal counts, because a fault may have held the rollout up.
        idle_s = min(rested_s, (context.now - system.progressed_at).total_seconds())
        is_stuck = idle_s > max(system.progress_deadline_s, CHANGE_TIMEOUT_S)
        if is_stuck or (system.hopeless and not ended_faults):
            causes = filter(None, (describe_rollout(system), describe_pulls(system.awaited_images)))
            return f"the rollout of {key.name} did not complete: {'; '.join(causes)}"
    return ""


def _plan_heal(context: _Context) -> Step:
    """Heals the open faults, and advances once all are closed or HEAL_TIMEOUT_S has passed.

    After the loss of a node it waits up to RECOVERY_TIMEOUT_S, also for the systems to be ready again. A
    service is not waited for, because its checks judge its recovery. An aborted run skips Settle.
    """
    has_lost_node = any(fault.record.nodes for fault in context.observed.faults.values())
    limit_s = RECOVERY_TIMEOUT_S if has_lost_node else HEAL_TIMEOUT_S
    is_late = context.seconds_since("Heal") > limit_s
    open_faults = {name: fault for name, fault in context.observed.faults.items() if not fault.closed}
    if not open_faults:
        must_return = has_lost_node and not context.observed.load.is_request_load
        if must_return and (unready := describe_unready_systems(context.observed)):
            reason = f"not ready again {limit_s:.0f} s after the loss of a node: {unready}"
            return context.advance_to("FinalRead", reason) if is_late else context.wait()
        if not context.progress.broken_off:
            return context.advance_to("Settle")
        return context.advance_to("FinalRead" if context.observed.load.exists else "Check")
    if is_late:
        # A fault may still be active, so settling would not show a recovery.
        broken = replace(context, progress=replace(context.progress, broken_off=True))
        reasons = [f"the heal of {name} was not verified in time" for name in open_faults]
        return broken.advance_to("FinalRead" if context.observed.load.exists else "Check", *reasons)
    return context.wait(*(HealFault(name) for name, fault in open_faults.items() if not fault.over))


def _plan_settle(context: _Context) -> Step:
    """Waits for the settling time, and longer while members or requests are pending, then advances to
    FinalRead. A failed load, a full history or the run's timeout ends the wait early.
    """
    left_s = (
        0.0
        if _has_load_ended(context.observed) or context.observed.looks_recovered
        else get_settle_s(context.spec) - context.seconds_since("Settle")
    )
    if context.observed.load.failed:
        return context.advance_to("FinalRead", f"the load failed: {context.observed.load.failed}")
    cut_short = _describe_full_history(context.observed)
    if not cut_short and _has_timed_out(context):
        cut_short = explain_timeout(context.spec, "Settle", context.observed)
    if left_s <= 0:
        # The settling time is over. The load still goes on while more time could change a check's result: for
        # a slow container or member, for damage that is passing, for time that a busy machine took away, and
        # for requests that are still open or too few.
        waits = awaits_readiness(context.spec, context.observed)
        waits = waits or (context.observed.awaits_members and -left_s < RECOVERY_TIMEOUT_S)
        waits = waits or (context.observed.draining and not _has_load_ended(context.observed))
        waits = waits or (
            not context.observed.looks_recovered
            and awaits_starved_start(context.spec, context.observed, -left_s)
        )
        waits = waits or awaits_last_responses(context.spec, context.observed.load.status, -left_s)
        waits = waits or (
            not _has_load_ended(context.observed)
            and lacks_last_requests(context.spec, context.observed, -left_s)
        )
        return context.wait() if waits and not cut_short else context.advance_to("FinalRead")
    if cut_short:
        return context.advance_to("FinalRead", cut_short)
    return context.wait(requeue_after_s=min(left_s, POLL_INTERVAL_S))


def _plan_final_read(context: _Context) -> Step:
    """Tells the load to finish, collects its history, even from a load that is late, and advances to Check.

    A late final read or a history that cannot be fetched adds a reason why the run does not count.
    """
    observed = context.observed
    # Fetching the history has a time limit of its own.
    elapsed_s = context.seconds_since("FinalRead") - context.observed.transfer_s
    if observed.transferring:
        return context.wait(CollectHistory(context.progress))
    limit_s = (
        FINAL_READ_TIMEOUT_S + _count_operations(observed) // SCANNED_PER_S + get_audits_limit_s(context.spec)
    )
    limit_s += get_extra_final_read_s(context.spec)
    late = () if elapsed_s <= limit_s else (f"the final read took longer than {limit_s:.0f} s",)
    if observed.history_collected:
        return context.advance_to("Check", *late, *_describe_unread_keys(observed))
    if observed.history_refused:
        return context.advance_to("Check", *late, observed.history_refused)
    # A load that has failed will do no final read, so it gets only the time to hand over its history.
    timeout_s = LAST_COLLECT_S + (0.0 if observed.load.failed else limit_s)
    if elapsed_s > timeout_s:
        return context.advance_to("Check", *late, "the load's history could not be fetched")
    phase = observed.load.status.phase if observed.load.status is not None else None
    if phase == "finished" or observed.load.failed or late:
        return context.wait(CollectHistory(context.progress))
    # Without a fault there is no recovery to wait for, and a full history has no room for more requests.
    may_go_on = context.progress.started_at("Fault") is not None and not _describe_full_history(observed)
    if may_go_on and awaits_recovery(context.spec, observed, elapsed_s):
        return context.wait()
    # A load that ended by itself has stopped, and waits to be finished.
    return (
        context.wait()
        if phase == "finishing" and not _has_load_ended(observed)
        else context.wait(FinishLoad())
    )


def _describe_unread_keys(observed: Observation) -> tuple[str, ...]:
    """Returns a reason against a Pass if the final read missed keys: they could hide a lost write."""
    unread = observed.load.status.unread if observed.load.status is not None else 0
    return (f"the final read did not reach {unread} of the keys",) if unread else ()


def _plan_check(context: _Context) -> Step:
    """Has the run judged, and advances to Done with a verdict, on the judge's error, or after a timeout."""
    observed = context.observed
    if observed.verdict is not None:
        return _finish(context.advance_to("Done"), should_clean_up(context.spec, observed.verdict))
    if observed.awaits_background_traffic and not context.progress.reasons:
        return context.wait()
    limit_s = observed.check_timeout_s + CHECK_SLACK_S + observed.background_traffic_wait_s
    if observed.judge_error or context.seconds_since("Check") > limit_s:
        reason = observed.judge_error or f"the judge took longer than {limit_s:.0f} s"
        return _finish(context.advance_to("Done", reason), should_clean_up(context.spec, None))
    return context.wait(Judge(context.progress))


def _finish(step: Step, clean: bool) -> Step:
    """Makes the step the last one: it is not requeued, and its only action is the cleanup, if `clean`."""
    return replace(step, actions=(Cleanup(),) if clean else (), requeue_after_s=None)


def should_clean_up(spec: ScenarioSpec, verdict: Verdict | None) -> bool:
    """Returns whether the systems and the load are deleted after this verdict."""
    return spec.cleanup == "always" or (spec.cleanup == "onPass" and verdict == "Pass")


_BEFORE_HEAL = frozenset({"Deploy", "Healthy", "Setup", "WarmUp", "Fault"})

_PHASES: dict[Phase, Callable[[_Context], Step]] = {
    "Pending": _plan_pending,
    "Deploy": _plan_deploy,
    "Healthy": _plan_healthy,
    "Setup": _plan_setup,
    "WarmUp": _plan_warm_up,
    "Fault": _plan_fault,
    "Heal": _plan_heal,
    "Settle": _plan_settle,
    "FinalRead": _plan_final_read,
    "Check": _plan_check,
}
