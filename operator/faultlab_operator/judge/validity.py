"""Decides whether a run counts: one without violations may still prove nothing."""

from collections.abc import Sequence
from typing import Final

from faultlab.contract.load import Blocker, LoadChange
from faultlab.contract.run import CheckRecord, FaultRecord, PhaseRecord
from faultlab.history.operations import Operation
from faultlab.history.table import select_active_between
from faultlab.text import join_names
from faultlab_operator.common.formatting import format_duration, format_history_time
from faultlab_operator.common.times import NS_PER_MS, NS_PER_S, parse_time
from faultlab_operator.common.workloads import abbreviate_names
from faultlab_operator.judge import doubts
from faultlab_operator.judge.availability import Window, select_invoked_within
from faultlab_operator.judge.doubts import Reason
from faultlab_operator.judge.fault_hooks import find_untested_doubt
from faultlab_operator.judge.measurements import Measurements
from faultlab_operator.judge.reachability import list_members_hit
from faultlab_operator.judge.replaced_pods import never_recovered
from faultlab_operator.judge.retry_advice import make_retry_reason
from faultlab_operator.judge.steady.requests import make_printable
from faultlab_operator.judge.subjects.contract import Subject
from faultlab_operator.judge.windows import find_load_end, to_history_ns
from faultlab_operator.resources.duration import Duration
from faultlab_operator.runs.record import RunRecord

MAX_LINES: Final = 3
_ADVICE_BY_LIBRARY: Final = {
    "grpc": "gRPC blocks the other users: call `grpc.experimental.gevent.init_gevent()` "
    "at the top of the Locust file",
    "psycopg2": "psycopg2 blocks the other users: give it a wait callback with "
    "`psycogreen.gevent.patch_psycopg()`, or use psycopg 3",
    "MySQLdb": "mysqlclient blocks the other users: use PyMySQL",
}
_ADVICE_FOR_WAITING: Final = (
    "this call blocks the other users: use a client that works with gevent, or run the "
    "call in a thread pool, with `gevent.get_hub().threadpool.apply(function, arguments)`"
)
_ADVICE_FOR_COMPUTING: Final = (
    "this line keeps the CPU from the other users: do the work once, when the file is imported, or call "
    "`gevent.sleep(0)` between its steps, or raise `load.workers`"
)


def find_invalidity_reasons(measured: Measurements, subject: Subject) -> list[Reason]:
    """Returns the reasons why the run is invalid that apply to any kind of system, in order of occurrence."""
    record = measured.record
    early_end = record.early_end
    if early_end is not None and early_end.cause == "clientMistake":
        return [doubts.CLIENT_MISTAKE.make_reason(mistake=early_end.message)]  # The rest follows from it.
    reasons = _convert_operator_reasons(measured)
    if failed_to_start(record):
        timed_out = timed_out_before_faults(record)
        return [*reasons, make_retry_reason(record.scenario, record.namespace, timed_out=timed_out)]
    from_outside = [change.message for change in measured.load_changes if change.from_outside]
    reasons += [doubts.LOAD_CHANGED.make_reason(message=message) for message in from_outside]
    if not measured.run.operations:
        reasons.append(doubts.NO_OPERATIONS.make_reason())
    elif not record.history_complete:
        reasons.append(doubts.HISTORY_INCOMPLETE.make_reason())
    refusals: list[Reason] = []
    for fault in record.faults:
        if fault.injected_at is None and early_end is not None and early_end.fault == fault.name:
            refusals.append(Reason(doubts.NOT_INJECTED, early_end.message))
        # An abort also ends the faults that were about to begin.
        elif (fault.injected_at or not record.abort_reason) and not never_recovered(record, fault):
            reasons += _find_unproven_fault_doubts(record, fault)
        reasons += _find_wrong_container_doubts(record, fault, measured.run.operations)
        reasons += _find_no_packet_doubts(record, fault)
    if record.abort_reason:
        reasons += find_load_stall_doubts(measured)
    else:
        reasons += subject.find_load_doubts()
        if not refusals:  # A refusal ends the timeline.
            reasons += _find_unstarted_fault_doubts(measured)
    # The operator and the history may both report a change of the load.
    distinct = {reason.text: reason for reason in reasons}
    # A refusal is two doubts with one text: it also interrupts the run, which audits have to know.
    return [*distinct.values(), *refusals]


def find_gap_doubts(measured: Measurements, checks: Sequence[CheckRecord]) -> list[Reason]:
    """Returns a doubt for each of the history's first gaps, unless every check was decided despite them."""
    if not any(check.result == "unknown" for check in checks):
        return []
    gaps = measured.run.recorded_gaps[:MAX_LINES]
    return [doubts.HISTORY_GAP.make_reason(gap=gap.describe()) for gap in gaps]


def _convert_operator_reasons(measured: Measurements) -> list[Reason]:
    """Turns each reason that the operator recorded into the doubt of an aborted or interrupted run."""
    reasons: list[Reason] = []
    for message in measured.record.reasons:
        doubt = doubts.ABORTED if message == measured.record.abort_reason else doubts.INTERRUPTED
        reasons.append(doubt.make_reason(message=message))
    return reasons


def _find_unstarted_fault_doubts(measured: Measurements) -> list[Reason]:
    """Returns a doubt if planned faults never began, unless the load ended early after some had run."""
    record = measured.record
    spec = measured.record.scenario_spec
    planned = len(spec.timeline) or bool(spec.nemesis)
    missing = planned - len(record.faults)
    if missing <= 0:
        return []
    if ended := find_load_end(measured.load_changes):
        return [] if record.faults else [doubts.LOAD_ENDED_FIRST.make_reason(end=ended.message)]
    if spec.timeline:
        return [doubts.FAULTS_NOT_STARTED.make_reason(count=missing)]
    return [doubts.NEMESIS_IDLE.make_reason()]


def failed_to_start(record: RunRecord) -> bool:
    """Returns whether the run was aborted before its timeline began.

    Everything else it lacks follows from that.
    """
    return bool(record.reasons) and _find_phase(record.phases, "Fault") is None


def timed_out_before_faults(record: RunRecord) -> bool:
    """Returns whether a run that failed to start was ended by the scenario's `timeout`.

    Such a run goes straight to Heal, and the operator tests the timeout before any other cause.
    """
    heal = _find_phase(record.phases, "Heal")
    timeout = record.scenario_spec.timeout
    if heal is None or timeout is None:
        return False
    elapsed = parse_time(heal.started_at) - parse_time(record.started_at)
    return elapsed.total_seconds() - record.pull_s > Duration(timeout).seconds


def find_load_stall_doubts(measured: Measurements) -> list[Reason]:
    """Returns the reasons if the load's own process stalled for a second or more before the final reads.

    Requests only seem to hang during such a stall.
    """
    record = measured.record
    operations = measured.run.operations
    if not operations or record.load_started_at is None:
        return []
    ends = [to_history_ns(record, phase.started_at) for phase in record.phases if phase.name == "FinalRead"]
    judged = Window(operations[0].start + NS_PER_S, min(ends, default=operations[-1].start))
    stalls = [change for change in measured.load_changes if change.lasted_ns >= NS_PER_S]
    return explain_stalls([stall for stall in stalls if judged.contains(stall.time_ns)])


def find_warm_up_doubts(measured: Measurements) -> list[Reason]:
    """Returns a reason if the load never warmed up, or stayed below the scenario's minimum rate."""
    record = measured.record
    operations = measured.run.operations
    warm_up = record.scenario_spec.warm_up
    minimum = warm_up.minimum_operations_per_second
    phase = _find_phase(record.phases, "WarmUp")
    if phase is None or phase.ended_at is None or record.load_started_at is None:
        return [doubts.NO_WARM_UP.make_reason()]
    if not minimum:
        return []
    end = to_history_ns(record, phase.ended_at)
    length = int(Duration(warm_up.duration).ms * NS_PER_MS)
    window = Window(max(0, end - length), end)
    succeeded = sum(
        1
        for op in select_active_between(operations, window.start_ns, window.end_ns)
        if op.outcome == "ok" and op.completed is not None and window.contains(op.completed)
    )
    rate = succeeded / window.seconds if window.end_ns > window.start_ns else 0.0
    if rate >= minimum:
        return []
    return [doubts.SLOW_WARM_UP.make_reason(rate=rate, minimum=minimum)]


def _find_unproven_fault_doubts(record: RunRecord, fault: FaultRecord) -> list[Reason]:
    """Returns a reason if the fault was not injected, had no measured effect, or was not seen to heal."""
    because = f": {fault.message}" if fault.message else ""
    if fault.injected_at is None:
        if fault.opened_at:
            return [doubts.OUTSIDE_FAULT_UNSEEN.make_reason(fault=fault.name)]
        return [doubts.NOT_INJECTED.make_reason(fault=fault.name, because=because)]
    if fault.nodes and not list_members_hit(fault, record):
        return [doubts.NO_MEMBER_ON_NODE.make_reason(fault=fault.name, nodes=join_names(fault.nodes))]
    if not record.abort_reason and (reason := find_untested_doubt(fault)):
        return [reason]
    # Outside hosts are not probed, and `_find_no_packet_doubts` says why there is no proof.
    if fault.observed_at is None and not (fault.external_networks and fault.matched_traffic is False):
        return [doubts.NO_EFFECT.make_reason(fault=fault.name, because=because)]
    if fault.healed_at is None or fault.heal_verified_at is None:
        return [doubts.HEAL_UNVERIFIED.make_reason(fault=fault.name, because=because)]
    return []


def _find_no_packet_doubts(record: RunRecord, fault: FaultRecord) -> list[Reason]:
    """Returns a reason if a network fault matched no packet.

    Runs with a nemesis and their replays are exempt, because it also draws idle links. So are aborted runs,
    because an abort may end a fault before its first packet.
    """
    if fault.matched_traffic is not False or record.scenario_spec.nemesis or record.abort_reason:
        return []
    if fault in record.drawn_faults:
        return []
    advice = "choose links that the load's requests use, or a load that uses these"
    if fault.spec.get("dns"):
        advice = "its pods looked up none of its names while it lasted"
    elif fault.external_networks:
        ports = " on its `ports`" if fault.spec.get("ports") else ""
        advice = (
            "its pods exchanged nothing with "
            f"{join_names(abbreviate_names(fault.spec.get('externalHosts') or []))}{ports} "
            "while it lasted; send requests that need those hosts, or if the pods reach them through a "
            "proxy, name the proxy"
        )
    elif fault.spec.get("ports"):
        advice = "`ports` are the pods' ports, so list a Service's targetPort as well as its port"
    return [doubts.NO_PACKET_MATCHED.make_reason(fault=fault.name, advice=advice)]


def _find_wrong_container_doubts(
    record: RunRecord, fault: FaultRecord, operations: Sequence[Operation]
) -> list[Reason]:
    """Returns a reason for each member that kept serving while the container that the lab chose was down.

    The fault's own probe checks this too, but on a busy machine it can mistake a slow response for none.
    """
    stays_down = fault.action == "pause" or (fault.action == "kill" and fault.kept_down)
    lifted = bool(fault.gaps) or (fault.spec.get("target") or {}).get("follow")
    if not (fault.spared_containers and stays_down and not lifted and record.load_started_at):
        return []
    if not (fault.injected_at and fault.observed_at and fault.healed_at):
        return []
    injected_ns = to_history_ns(record, fault.injected_at)
    down_duration = Duration(fault.spec.get("restartAfter") or fault.spec["duration"])
    end_ns = min(to_history_ns(record, fault.healed_at), injected_ns + int(down_duration.ms * NS_PER_MS))
    reasons: list[Reason] = []
    for pod in sorted(fault.spared_containers.keys() & fault.onsets.keys()):
        down = Window(max(injected_ns, to_history_ns(record, fault.onsets[pod])), end_ns)
        if _served_throughout(operations, pod, down):
            reasons.append(
                doubts.WRONG_CONTAINER.make_reason(
                    fault=fault.name,
                    pod=pod,
                    container=fault.containers[pod],
                    done="killed" if fault.action == "kill" else "paused",
                    others=join_names(fault.spared_containers[pod]),
                )
            )
    return reasons


def _served_throughout(operations: Sequence[Operation], member: str, window: Window) -> bool:
    """Returns whether the member completed operations within each of the window's two middle quarters.

    The outer quarters allow for requests in flight, and for the offset between the load's and the operator's
    clocks.
    """
    if window.seconds < 1:
        return False
    quarter_ns = (window.end_ns - window.start_ns) // 4
    for index in (1, 2):
        quarter = Window(window.start_ns + index * quarter_ns, window.start_ns + (index + 1) * quarter_ns)
        has_served = any(
            op.outcome == "ok" and (op.last_member or op.member) == member and quarter.contains(op.end or 0)
            for op in select_invoked_within(operations, quarter)
        )
        if not has_served:
            return False
    return True


def _find_phase(phases: Sequence[PhaseRecord], name: str) -> PhaseRecord | None:
    return next((phase for phase in phases if phase.name == name), None)


def explain_stalls(stalls: Sequence[LoadChange]) -> list[Reason]:
    """Returns a reason for each of the source lines that blocked longest, and one if the machine caused a
    stall.
    """
    by_line: dict[tuple[str, int], Reason] = {}
    for stall in sorted(stalls, key=lambda change: -_blocked_ns(change)):
        if (blocker := stall.blocker) is not None:
            by_line.setdefault((blocker.file, blocker.line), _make_blocked_reason(stall, blocker))
    reasons = list(by_line.values())[:MAX_LINES]
    if (starved := next(filter(_is_caused_by_machine, stalls), None)) is not None:
        length = format_duration(starved.lasted_ns)
        time = format_history_time(starved.time_ns)
        reasons.append(doubts.LOAD_STOOD_STILL.make_reason(length=length, time=time))
    return reasons


def _blocked_ns(stall: LoadChange) -> int:
    """Returns how long the user's code blocked the load, or 0 if the stall has no known blocker."""
    return 0 if stall.blocker is None else stall.blocker.blocked_ns


def _is_caused_by_machine(stall: LoadChange) -> bool:
    """Returns whether most of the stall, and at least a second, was not caused by the user's code."""
    if stall.blocker is not None and stall.blocker.repeated:
        return False
    return stall.lasted_ns - _blocked_ns(stall) >= max(NS_PER_S, _blocked_ns(stall))


def _make_blocked_reason(stall: LoadChange, blocker: Blocker) -> Reason:
    """Returns the doubt that names the line of code that blocked the load, with advice on fixing it."""
    length = format_duration(blocker.blocked_ns)
    time = format_history_time(stall.time_ns)
    how_long = f"for {length} at {time}"
    if blocker.repeated:
        how_long = f"again and again, for {length} of the {format_duration(stall.lasted_ns)} from {time} on"
    return doubts.LOAD_BLOCKED.make_reason(
        place=f"{make_printable(blocker.file)}, line {blocker.line}",
        how_long=how_long,
        advice=_ADVICE_FOR_COMPUTING
        if blocker.computed
        else _ADVICE_BY_LIBRARY.get(blocker.library, _ADVICE_FOR_WAITING),
    )
