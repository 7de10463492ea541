"""A run's own events: phases that began, faults that came and went, the load's start and end.

Events are derived from observed state, so a restarted operator records each once, with its original time.
"""

import json
from datetime import timedelta
from typing import Final

from faultlab.contract.facts.common import FaultEffect, LoadAdjustment
from faultlab.contract.locustfile.settings import describe_ignored_settings
from faultlab.contract.member import Weight
from faultlab.contract.replacement import Replacement
from faultlab.contract.run import FaultRecord, RunEvent
from faultlab.text import format_count
from faultlab_operator.common.load_pods import is_worker_pod_name
from faultlab_operator.common.reachability import Reachability
from faultlab_operator.common.times import parse_time
from faultlab_operator.common.workloads import MAX_NAMED
from faultlab_operator.judge.story.topology import describe_links
from faultlab_operator.runs.record import PHASE_BEGAN, ROLLOUT_COMPLETED, ROLLOUT_STARTED
from faultlab_operator.runs.recorder import Recorder
from faultlab_operator.runs.scenario_spec import format_fault_name
from faultlab_operator.scenario.environment import (
    Observation,
    ObservedFault,
    ObservedLoad,
    ObservedSystem,
    Progress,
)
from faultlab_operator.scenario.fault_length import (
    collect_extensions_s,
    describe_shortfall,
    get_needed_operations,
)
from faultlab_operator.scenario.load_changes import format_settings, list_load_changes
from faultlab_operator.scenario.outside_faults import describe_window
from faultlab_operator.scenario.raw.changes import describe_change
from faultlab_operator.scenario.resource import Scenario
from faultlab_operator.scenario.spec_patches import group_changes
from faultlab_operator.scenario.wait_reasons import describe_pulls

SLOW_TO_START: Final = timedelta(seconds=8)
"""After this long, the run reports why it is still waiting for a system."""
MAX_LISTED_EDGES: Final = 512
"""A larger cut is only in `run.json`: these events are derived again on every reconcile."""
POD_EVENTS: Final = frozenset(
    {"EvictionRefused", "PodTerminating", "PodGone", "SuccessorCreated", "SuccessorReady"}
)
"""The steps of a replacement. Their `detail` is the pod's name."""
_LOAD_EVENTS: Final = {"running": "LoadStarted", "finishing": "LoadFinishing", "finished": "LoadFinished"}
"""The type of the event for each phase of the load that has one."""
MAX_EDGES = 512
"""Larger cuts are not split into sides, because events are derived again on every reconcile."""


def record_step(
    recorder: Recorder, scenario: Scenario, before: Progress, after: Progress, observed: Observation, now: str
) -> None:
    """Records the new events of one step: phases, reasons, changes, waiting systems, faults and the load.

    Those without a time of their own get `now`.
    """
    for phase in after.phases:
        recorder.add("scenario", "PhaseChanged", f"phase {phase.name}", phase.started_at, subject=phase.name)
    _record_reasons(recorder, scenario, before, after, observed.load, now)
    _record_changes(recorder, scenario, observed, now)
    _record_phases(recorder, scenario, observed, now)
    _record_waiting(recorder, after, observed, now)
    for fault in observed.faults.values():
        if recorder.recorded_faults.get(fault.record.name) is not fault:
            record_fault(recorder, fault, now)
            recorder.recorded_faults[fault.record.name] = fault
    _record_load(recorder, scenario, observed.load, now)


def _record_reasons(
    recorder: Recorder, scenario: Scenario, before: Progress, after: Progress, load: ObservedLoad, now: str
) -> None:
    """Records the load's changes, and those of the step's new reasons that do not repeat one of them."""
    changes = load.status.changes if load.status is not None else ()
    for change in changes:
        if change.by == "scenario":
            continue  # Its phase's event says the same.
        facts = LoadAdjustment(change.what, change.by, change.old_rate, change.new_rate, change.lasted_ns)
        recorder.add(
            "load",
            "LoadChanged",
            change.message,
            change.wall_time,
            subject=scenario.metadata.name,
            facts=facts.as_json(),
        )
    known_changes = {change.message for change in changes}
    abort_reason = after.early_end.message if after.early_end and after.early_end.cause == "aborted" else ""
    for reason in after.reasons[len(before.reasons) :]:
        if reason not in known_changes:
            kind = "Aborted" if reason == abort_reason else "NotCounting"
            recorder.add("scenario", kind, reason, now, subject=scenario.metadata.name)


def _record_waiting(recorder: Recorder, progress: Progress, observed: Observation, now: str) -> None:
    """Records what keeps each system from becoming ready."""
    for system, state in observed.systems.items():
        if state.complaint:
            recorder.add_once("scenario", "Waiting", state.complaint, now, subject=state.cause)
        elif state.message and not state.ready and _is_slow_to_start(progress, now):
            message = f"still waiting for {system.name}: {state.message}"
            recorder.add_once("scenario", "NotReadyYet", message, now, subject=str(system))
    if progress.pulling_since and parse_time(now) - parse_time(progress.pulling_since) > SLOW_TO_START:
        pulls = describe_pulls(observed.awaited_images)
        recorder.add_once("scenario", "Waiting", pulls, now, subject=", ".join(observed.awaited_images))


def record_warnings(recorder: Recorder, scenario: Scenario, observed: Observation, now: str) -> list[str]:
    """Records which faults were extended, and whether the next one is likely to meet too few operations.

    Returns the messages that are new.
    """
    spec = scenario.spec
    events: list[RunEvent | None] = []
    for name in collect_extensions_s(scenario.metadata.name, spec, observed):
        message = (
            f"the fault is extended to at most {observed.faults[name].record.spec['duration']}, because it "
            f"needs {get_needed_operations(spec, observed.load)} operations and the load is slow"
        )
        events.append(recorder.add_once("scenario", "FaultExtended", message, now, subject=name))
    names = [format_fault_name(scenario.metadata.name, index) for index in range(len(spec.timeline))]
    pending = [index for index, name in enumerate(names) if name not in observed.faults]
    index = min(pending, key=lambda index: spec.timeline[index].at.ms, default=None)
    if index is not None and (warning := describe_shortfall(spec, index, observed)):
        events.append(recorder.add_once("scenario", "FaultTooShort", warning, now, subject=names[index]))
    return [event.message for event in events if event is not None]


def _record_load(recorder: Recorder, scenario: Scenario, load: ObservedLoad, now: str) -> None:
    """Adds events for the load's phase, complaint, ignored settings and failure, each only once."""
    status = load.status
    if status is not None and status.phase in _LOAD_EVENTS:
        counts = f"{status.ok:,} ok, {status.fail:,} failed, {status.info:,} unknown"
        if load.is_request_load:  # Which of them failed depends on `failures`.
            counts = format_count(status.ok + status.fail + status.info, "request")
        message = f"the load is {status.phase}: {counts}"
        recorder.add_once("load", _LOAD_EVENTS[status.phase], message, now, subject=status.name)
    if load.complaint and not load.failed:
        recorder.add_once("load", "Waiting", load.complaint, now, subject=scenario.metadata.name)
    if status is not None and status.set_aside:
        recorder.add_once(
            "load", "SettingsSetAside", describe_ignored_settings(status.set_aside), now, subject=status.name
        )
    if load.failed:
        recorder.add_once("load", "LoadFailed", load.failed, now, subject=scenario.metadata.name)


def _record_changes(recorder: Recorder, scenario: Scenario, observed: Observation, now: str) -> None:
    """Adds one event for each change that has been applied, and another once a workload has rolled it out."""
    for system, changes in group_changes(scenario.spec).items():
        states = (state for key, state in observed.systems.items() if (key.kind, key.name) == system)
        state = next(states, ObservedSystem())
        for number, change in enumerate(changes[: state.applied_changes], 1):
            if change.is_for_workload:
                subject = f"{system.kind} {system.name}, change {number}"
                message = describe_change(*system, change.spec.wire())
                recorder.add_once(
                    "scenario", ROLLOUT_STARTED, message, state.changed_at or now, subject=subject
                )
                if state.ready:
                    message = f"the rollout of the {system.kind} {system.name} is complete"
                    recorder.add_once("scenario", ROLLOUT_COMPLETED, message, now, subject=subject)
                continue
            if not change.spec.wire():
                continue
            patch = json.dumps(change.spec.wire())
            message = f"{system.name} is being changed: {patch}"
            recorder.add_once(
                "scenario", "SystemChanged", message, now, subject=f"{system.name}, change {number}"
            )


def _record_phases(recorder: Recorder, scenario: Scenario, observed: Observation, now: str) -> None:
    """Adds an event for the start of each phase, if the scenario names a change or changes its load."""
    spec = scenario.spec
    if not any(change.name or change.is_for_load for change in spec.changes):
        return
    states = {(key.kind, key.name): state for key, state in observed.systems.items()}
    applied: dict[int, tuple[str, str]] = {}  # What was changed and when, by the change's identity.
    for system, changes in group_changes(spec).items():
        state = states.get(system, ObservedSystem())
        for change in changes[: state.applied_changes]:
            applied[id(change)] = (system.name, state.changed_at or now)
    if (status := observed.load.status) is not None:
        starts = (change.wall_time for change in status.changes if change.what == "phase")
        cap = status.told and status.told.at_most
        load = f"the load, limited to {cap:.0f} operations/s on this machine," if cap else "the load"
        for (_, change), wall_time in zip(list_load_changes(spec), starts, strict=False):
            applied[id(change)] = (load, wall_time)
    for phase, change in spec.changes_by_phase.items():
        if id(change) in applied:
            subject, wall_time = applied[id(change)]
            clauses = [f"the phase {phase} began"] if change.name else []
            if settings := ", ".join(format_settings(change.spec.wire())):
                clauses.append(f"{subject} was changed to {settings}")
            message = ": ".join(clauses) or "a phase without a name began"
            recorder.add_once("scenario", PHASE_BEGAN, message, wall_time, subject=phase)


def _is_slow_to_start(progress: Progress, now: str) -> bool:
    """Returns whether the run has been waiting for ready systems for longer than SLOW_TO_START."""
    since = progress.started_at("Healthy")
    return progress.phase == "Healthy" and since is not None and parse_time(now) - since > SLOW_TO_START


def record_fault(recorder: Recorder, fault: ObservedFault, now: str) -> None:
    """Records the events of one fault: its stages, its impact, and why it was interrupted or refused."""
    record = fault.record
    does = f"drops {describe_links(record.cut_edges)}" if _should_list_edges(record) else record.does
    # A fault that waits for a failpoint has no final onset until it has hit all its targets.
    waiting = record.when and not (record.observed_at or record.healed_at)
    unready = record.replacement is not None and record.replacement.unready
    effect = derive_effect(record)
    for type_, wall_time, message in (
        ("Selected", fault.selected_at, f"{record.name} is about to begin: it {does}"),
        ("Injected", None if waiting else record.onset, f"{record.name} {does}"),
        ("EffectObserved", record.observed_at, f"probes confirm that {record.name} has taken effect"),
        (
            "Healed",
            record.healed_at,
            f"{record.name} {'ended without Ready successors' if unready else 'healed'}",
        ),
        ("HealVerified", record.heal_verified_at, f"probes confirm that {record.name} has healed"),
    ):
        if wall_time is not None:
            facts = effect.as_json() if effect is not None and type_ in effect.EVENTS else None
            recorder.add(
                "fault",
                type_,
                message,
                wall_time,
                subject=record.name,
                detail=_format_edges(type_, record),
                facts=facts,
            )
    if record.opened_at:
        is_open, advice = describe_window([record])
        type_ = "WindowOpened" if is_open else "WindowClosed"
        recorder.add("scenario", type_, advice, record.closed_at or record.opened_at, subject=record.name)
    _record_impact(recorder, record, now)
    if record.replacement is not None:
        _record_replacement(recorder, record.name, record.replacement)
    if fault.interrupted:
        recorder.add_once("fault", "Interrupted", fault.interrupted, now, subject=record.name)
    if fault.refused:
        recorder.add_once("fault", "Refused", fault.refused, now, subject=record.name)


def _record_impact(recorder: Recorder, record: FaultRecord, now: str) -> None:
    """Adds events for a fault's effects: the members hit, its measurement, its gaps, and restarts."""
    if record.injected_at is not None and not record.cut_edges:
        for member, onset in record.onsets.items():
            message = f"{record.name} hits {member}"
            recorder.add(
                "fault", "MemberHit", message, onset, weight="detail", subject=record.name, detail=member
            )
    if record.measured and record.heal_verified_at:
        message = f"measured during {record.name}: {record.measured}"
        recorder.add_once("fault", "Measured", message, record.heal_verified_at, subject=record.name)
    for gap in record.gaps:
        recorder.add("fault", "Lifted", f"{record.name} is lifted", gap.started_at, subject=record.name)
        if gap.ended_at is not None:
            recorder.add("fault", "Resumed", f"{record.name} is back", gap.ended_at, subject=record.name)
    for pod, count in record.restarts.items():
        for number in range(1, count + 1):
            message = f"a container of {pod} was restarted during {record.name}"
            recorder.add_once(
                "fault", "Restarted", message, now, subject=f"{record.name}, {pod}, restart {number}"
            )


def _record_replacement(recorder: Recorder, fault: str, replacement: Replacement) -> None:
    """Records the steps of each pod: as ordinary events if there are few pods, otherwise as details."""
    weight: Weight = "news" if len(replacement.removed) <= MAX_NAMED else "detail"

    def add(type_: str, pod: str, predicate: str, wall_time: str | None) -> None:
        if wall_time is not None:
            recorder.add(
                "fault", type_, f"{pod} {predicate}", wall_time, weight=weight, subject=fault, detail=pod
            )

    for refusal in replacement.refused:
        add(
            "EvictionRefused",
            refusal.name,
            f"is protected by the budget {refusal.budget}",
            refusal.refused_at,
        )
    for old in replacement.removed:
        add("PodTerminating", old.name, "begins to terminate", old.removed_at)
        add("PodGone", old.name, "is gone", old.gone_at)
    for new in replacement.successors:
        add("SuccessorCreated", new.name, f"is a new pod of {new.workload}", new.seen_at)
        add("SuccessorReady", new.name, "is Ready", new.ready_at)


def _format_edges(type_: str, record: FaultRecord) -> str | None:
    """Lists the cut links as "a→b" for an `Injected` event; None otherwise, or for none or too many."""
    if type_ != "Injected" or not _should_list_edges(record):
        return None
    return ", ".join(f"{edge.source}→{edge.target}" for edge in record.cut_edges)


def _should_list_edges(record: FaultRecord) -> bool:
    """Returns whether the fault cut any links, and few enough to list them."""
    return 0 < len(record.cut_edges) <= MAX_LISTED_EDGES


def derive_effect(fault: FaultRecord) -> FaultEffect | None:
    """Returns whom the fault killed, or the two sides of its partition, and otherwise an empty effect.

    Returns None if the fault replaces pods: its end undoes nothing.
    """
    if fault.replacement is not None:
        return None
    if fault.action == "kill":
        killed = tuple(sorted(fault.onsets or fault.pods or ()))
        return FaultEffect(killed=killed, may_restart=not fault.kept_down)
    if 0 < len(fault.cut_edges) <= MAX_EDGES:
        pods = {edge.source for edge in fault.cut_edges} | {edge.target for edge in fault.cut_edges}
        # Worker pods on different sides still reach each other, and would blur the sides.
        members = sorted(pod for pod in pods if not is_worker_pod_name(pod))
        sides = Reachability(members, fault.cut_edges).find_groups()
        if sides is not None and len(sides) == 2:
            smaller, larger = sorted(sides, key=len)
            return FaultEffect(cut_off=smaller, others=larger)
    return FaultEffect()
