"""Decides whether a run is valid: one without violations may still prove nothing."""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from typing import Any

import msgspec

from faultlab.contract.load import LoadChange, LoadConfig
from faultlab.contract.run import FaultRecord, PhaseRecord
from faultlab.history.events import Event
from faultlab.history.operations import Operation
from faultlab.history.table import (
    StoredHistory,
    around,
)
from faultlab_operator.common.formatting import duration, names, seconds
from faultlab_operator.common.times import NS_PER_MS, NS_PER_S, wall_ns
from faultlab_operator.judge.availability import Window, invoked_within, too_little_load
from faultlab_operator.judge.client_coverage import CoverageWindow, uncovered_sides
from faultlab_operator.judge.load_calibration import too_slow
from faultlab_operator.resources.duration import Duration
from faultlab_operator.runs.record import RunRecord

STEADY_NS = 5 * NS_PER_S
"""The length of the baseline before a fault, which leaves out the load's start-up."""
REPLACEMENT_NS = 10 * NS_PER_S
"""A fault that replaces pods cannot be made to last longer, so this much time counts towards its load."""


@dataclass(frozen=True)
class FaultWindow:
    """One fault on the history's clock, from its injection to its heal."""

    name: str
    window: Window


def history_ns(record: RunRecord, wall_time: str) -> int:
    """A wall time on the history's clock; the load must have started."""
    assert record.load_started_at is not None
    return wall_ns(wall_time) - wall_ns(record.load_started_at)


def fault_windows(record: RunRecord) -> list[FaultWindow]:
    """The faults that were injected and healed; without a load there is no clock to place them on."""
    if record.load_started_at is None:
        return []
    windows = []
    for fault in record.faults:
        if fault.onset is not None and fault.healed_at is not None:
            start, end = history_ns(record, fault.onset), history_ns(record, fault.healed_at)
            windows.append(FaultWindow(fault.name, Window(start, end)))
    return sorted(windows, key=lambda fault: fault.window.start_ns)


def deferred_writes(record: RunRecord, operations: Sequence[Operation]) -> list[Operation]:
    """The writes that a system refused on purpose until the first fault. They are no outage."""
    onsets = [fault.onset for fault in record.faults if fault.onset]
    if not (onsets and record.load_started_at and record.load_profile.defers_writes):
        return []
    onsets_ns = [history_ns(record, onset) for onset in onsets]
    earlier = invoked_within(operations, Window(0, min(onsets_ns)))
    return [operation for operation in earlier if operation.is_write and operation.outcome != "ok"]


def load_changes(history: Iterable[Event]) -> tuple[LoadChange, ...]:
    """Extracts the load changes that the load pod recorded in the history."""
    return tuple(
        msgspec.convert(event.value, LoadChange)
        for event in (history.nemesis if isinstance(history, StoredHistory) else history)
        if event.process == "nemesis" and event.f == "load"
    )


def steady_window(
    windows: Sequence[FaultWindow], operations: Sequence[Operation], changes: Sequence[LoadChange] = ()
) -> Window:
    """The last seconds in which the load ran undisturbed: those before the first fault, at its last rate.
    What is read after the last write is no load."""
    if not operations:
        return Window(0, 0)
    last = next((each for each in reversed(operations) if each.is_write), operations[-1])
    end = windows[0].window.start_ns if windows else last.start
    settled = [change.time_ns + NS_PER_S for change in changes if change.by == "lab"]
    # If the load was lowered at the last moment, only the seconds before that are available.
    start = max([operations[0].start, *(moment for moment in settled if moment <= end - NS_PER_S)])
    return Window(max(start, end - STEADY_NS), end)


def invalidity_reasons(
    record: RunRecord,
    operations: Sequence[Operation],
    windows: Sequence[FaultWindow],
    changes: Sequence[LoadChange] = (),
    *,
    at_leaders: bool = False,
) -> list[str]:
    """Returns the reasons why the run is invalid, in order of occurrence; empty if it is valid.

    `at_leaders`: the system has several leaders, and clients send to those only.
    """
    if failed_to_start(record):
        return [*record.reasons, _how_to_retry(record)]
    reasons = [*record.reasons, *(change.message for change in changes if change.from_outside)]
    ended = next((change for change in changes if change.what == "ended"), None)
    if not operations:
        reasons.append("no operation was recorded")
    elif not record.history_complete:
        reasons.append("the history is not complete: the load did not finish, or it could not be fetched")
    for fault in record.faults:
        # An abort also ends the faults that were about to begin.
        if (fault.injected_at or not record.aborted) and not never_recovered(record, fault):
            reasons += _unproven(fault)
        reasons += _wrong_container(record, fault, operations)
        reasons += _touched_nothing(record, fault)
    if record.aborted:
        return list(dict.fromkeys([*reasons, *_held_up(record, operations, changes)]))
    if record.of_requests:
        reasons += [*_warm_up(record, operations), *_held_up(record, operations, changes)]
    elif record.has_load:
        reasons += _load_falls_short(record, operations, _until(ended, windows), changes, at_leaders)
    missing = (len(record.spec.get("timeline") or ()) or bool(record.spec.get("nemesis"))) - len(
        record.faults
    )
    if missing > 0 and ended is not None and not record.faults:
        reasons.append(f"nothing was broken before {ended.message}")
    elif missing > 0 and ended is None:
        reasons.append(
            f"{missing} of the timeline's faults never started"
            if record.spec.get("timeline")
            else "the nemesis started no fault"
        )
    return list(dict.fromkeys(reasons))


def failed_to_start(record: RunRecord) -> bool:
    """Whether the run was aborted before its timeline began. Everything else it lacks follows from that."""
    return bool(record.reasons) and _phase(record.phases, "Fault") is None


def never_recovered(record: RunRecord, fault: FaultRecord) -> bool:
    """Whether pods that the fault replaced lacked Ready successors when its time was over. Its heal is then
    unverified through the system's doing."""
    is_dated = fault.onset and fault.healed_at and record.load_started_at
    return bool(is_dated and fault.replacement and fault.replacement.unready)


def _how_to_retry(record: RunRecord) -> str:
    timed_out = any("timeout of" in reason for reason in record.reasons)
    more_time = " (`--set timeout=10m` allows more time)" if timed_out else ""
    return (
        f"no fault was injected. To try again, repeat `faultlab run`{more_time}, "
        f"or run `kubectl delete scenario {record.scenario} -n {record.namespace}` and apply it again"
    )


def _until(ended: LoadChange | None, windows: Sequence[FaultWindow]) -> list[FaultWindow]:
    """Clips the fault windows to the load's planned end."""
    if ended is None:
        return list(windows)
    return [
        FaultWindow(fault.name, Window(fault.window.start_ns, min(fault.window.end_ns, ended.time_ns)))
        for fault in windows
        if fault.window.start_ns < ended.time_ns
    ]


def _load_falls_short(
    record: RunRecord,
    operations: Sequence[Operation],
    windows: Sequence[FaultWindow],
    changes: Sequence[LoadChange],
    at_leaders: bool,
) -> list[str]:
    """Why a load proves too little: too slow, too late, or not at every side of a cut."""
    reasons = _warm_up(record, operations)
    steady = steady_window(windows, operations, changes)
    profile = record.load_profile
    slow = too_slow(arrival(record), operations, steady, profile.late_ms)
    reasons += [slow] if slow else []
    for fault_window in windows:
        sides = [frozenset(side) for side in record.client_sides.get(fault_window.name, ())]
        window = fault_window.window
        if any(fault.replacement for fault in record.faults if fault.name == fault_window.name):
            window = Window(window.start_ns, max(window.end_ns, window.start_ns + REPLACEMENT_NS))
        reasons += too_little_load(
            operations, window, sides, fault_window.name, profile.min_operations_per_fault
        )
    if record.load_started_at is not None:
        held_up = [Window(each.time_ns, each.time_ns + each.lasted_ns) for each in changes if each.lasted_ns]
        gathered = at_leaders or _redirects(record) or _ask_one_member(operations, steady)
        watched, longest_ns = _coverage_windows(record, windows, gathered=gathered), _longest_wait_ns(record)
        if any(change.what == "ended" for change in changes):
            # The heal and the settling came after it.
            watched = watched[: len(windows)]
        reasons += uncovered_sides(operations, watched, steady, longest_ns, held_up)
    return reasons


def _held_up(record: RunRecord, operations: Sequence[Operation], changes: Sequence[LoadChange]) -> list[str]:
    """While the load's own process stands still, requests only seem to hang."""
    if not operations or record.load_started_at is None:
        return []
    ends = [history_ns(record, phase.started_at) for phase in record.phases if phase.name == "FinalRead"]
    judged = Window(operations[0].start + NS_PER_S, min(ends, default=operations[-1].start))
    return [
        f"the load itself stood still for {duration(each.lasted_ns)} at {seconds(each.time_ns)}, so its "
        "timings cannot be trusted: close what else runs on this machine, or use fewer users"
        for each in changes
        if each.lasted_ns >= NS_PER_S and judged.holds(each.time_ns)
    ][:1]


def arrival(record: RunRecord) -> dict[str, Any]:
    """Returns the load's arrival settings, without a rate if the load has a shape."""
    load = record.spec.get("load") or {}
    wanted = load.get("arrival") or {}
    return {"mode": wanted.get("mode")} if load.get("shape") else wanted


def _coverage_windows(
    record: RunRecord, windows: Sequence[FaultWindow], *, gathered: bool
) -> list[CoverageWindow]:
    """Each fault with the sides that clients were to reach, then the heal and the settling with all of them.

    Where clients gather at the leader it is not the load that leaves the other members alone.
    """
    sides = {
        fault.name: ()
        if gathered
        else tuple(frozenset(side) for side in record.client_sides.get(fault.name, ()))
        for fault in windows
    }
    parts = [CoverageWindow(fault.name, fault.window, sides[fault.name]) for fault in windows]
    every_side = tuple(dict.fromkeys(side for each in sides.values() for side in each))
    for phase in record.phases:
        if phase.name in ("Heal", "Settle") and phase.ended_at is not None:
            window = Window(history_ns(record, phase.started_at), history_ns(record, phase.ended_at))
            name = "the heal" if phase.name == "Heal" else "the settling"
            parts.append(CoverageWindow(name, window, every_side))
    return parts


def _redirects(record: RunRecord) -> bool:
    systems = record.spec.get("systems") or ()
    return any((system.get("spec") or {}).get("onFollower") == "redirect" for system in systems)


def _ask_one_member(operations: Sequence[Operation], steady: Window) -> bool:
    """Whether clients all went to one member before the first fault, as those of a Redis with replicas do."""
    return len({op.member for op in invoked_within(operations, steady)}) == 1


def _longest_wait_ns(record: RunRecord) -> int:
    """How long one operation can take, as the load pod has it."""
    load = record.spec.get("load") or {}
    timeout_ms = Duration(str(load.get("operationTimeout", "1s"))).ms
    config = LoadConfig("", (), operation_timeout_ms=round(timeout_ms), retries=load.get("retries", True))
    return int(config.longest_operation_s * NS_PER_S)


def _unproven(fault: FaultRecord) -> list[str]:
    because = f": {fault.message}" if fault.message else ""
    if fault.injected_at is None:
        return [f"{fault.name} was never injected{because}"]
    if fault.observed_at is None:
        return [f"{fault.name} was injected, and probes did not see it take effect{because}"]
    if fault.healed_at is None or fault.heal_verified_at is None:
        return [f"the heal of {fault.name} was not verified{because}"]
    return []


def _touched_nothing(record: RunRecord, fault: FaultRecord) -> list[str]:
    """A nemesis draws links at random, idle ones too; an abort may end a fault before its first packet."""
    if fault.matched_traffic is not False or record.spec.get("nemesis") or record.aborted:
        return []
    advice = "choose links that the load's requests use, or a load that uses these"
    if fault.spec.get("dns"):
        advice = "its pods looked up none of its names while it lasted"
    elif fault.spec.get("ports"):
        advice = "`ports` are the pods' ports, so list a Service's targetPort as well as its port"
    return [f"no packet of the system matched {fault.name}, so it tested nothing: {advice}"]


def _wrong_container(record: RunRecord, fault: FaultRecord, operations: Sequence[Operation]) -> list[str]:
    """Names the members that went on serving while the container that the lab chose was down.

    The fault's own proof asks them too, but on a busy machine it can take a slow answer for none.
    """
    stays_down = fault.action == "pause" or (fault.action == "kill" and fault.kept_down)
    lifted = bool(fault.gaps) or (fault.spec.get("target") or {}).get("follow")
    if not (fault.spared_containers and stays_down and not lifted and record.load_started_at):
        return []
    if not (fault.injected_at and fault.observed_at and fault.healed_at):
        return []
    injected_ns = history_ns(record, fault.injected_at)
    lasts = Duration(fault.spec.get("restartAfter") or fault.spec["duration"])
    end_ns = min(history_ns(record, fault.healed_at), injected_ns + int(lasts.ms * NS_PER_MS))
    reasons = []
    for pod in sorted(fault.spared_containers.keys() & fault.onsets.keys()):
        down = Window(max(injected_ns, history_ns(record, fault.onsets[pod])), end_ns)
        if _served_throughout(operations, pod, down):
            done = "killed" if fault.action == "kill" else "paused"
            reasons.append(
                f"{fault.name} missed: {pod} went on answering while its container {fault.containers[pod]} "
                f"was {done} (it also has {names(fault.spared_containers[pod])}): write `container` in the "
                "fault to name the one to hit"
            )
    return reasons


def _served_throughout(operations: Sequence[Operation], member: str, window: Window) -> bool:
    """Whether the member completed operations within each of the window's two middle quarters. The outer ones
    are left to requests in flight, and to the offset between the clocks of load and operator."""
    quarter_ns = (window.end_ns - window.start_ns) // 4
    middle = [
        Window(window.start_ns + n * quarter_ns, window.start_ns + (n + 1) * quarter_ns) for n in (1, 2)
    ]
    return window.seconds >= 1 and all(
        any(
            op.outcome == "ok" and (op.last_member or op.member) == member and part.holds(op.end or 0)
            for op in invoked_within(operations, part)
        )
        for part in middle
    )


def _warm_up(record: RunRecord, operations: Sequence[Operation]) -> list[str]:
    wanted = record.spec.get("warmUp") or {}
    minimum = float(wanted.get("minimumOperationsPerSecond") or 0)
    phase = _phase(record.phases, "WarmUp")
    if phase is None or phase.ended_at is None or record.load_started_at is None:
        return ["the load never warmed up"]
    if not minimum:
        return []
    end = history_ns(record, phase.ended_at)
    length = int(Duration(str(wanted.get("duration", "5s"))).ms * 1_000_000)
    window = Window(max(0, end - length), end)
    done = sum(
        1
        for op in around(operations, window.start_ns, window.end_ns)
        if op.outcome == "ok" and op.completed is not None and window.holds(op.completed)
    )
    rate = done / window.seconds if window.end_ns > window.start_ns else 0.0
    if rate >= minimum:
        return []
    return [f"only {rate:.0f} operations/s succeeded while warming up; at least {minimum:.0f} are needed"]


def _phase(phases: Sequence[PhaseRecord], name: str) -> PhaseRecord | None:
    return next((phase for phase in phases if phase.name == name), None)
