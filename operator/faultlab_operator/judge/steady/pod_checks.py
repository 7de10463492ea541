"""Decides `readyEndpoints` and `restarts`, which rest on the Kubernetes API and not on requests. Pure."""

from collections import Counter
from collections.abc import Sequence
from typing import Final

from msgspec.structs import replace

from faultlab.contract.run import CheckRecord
from faultlab.contract.summary import Damage
from faultlab.text import format_count, join_names
from faultlab_operator.common.formatting import format_duration, format_times
from faultlab_operator.common.times import NS_PER_S, parse_wall_ns
from faultlab_operator.judge.availability import Window
from faultlab_operator.judge.checks.context import CheckContext
from faultlab_operator.judge.checks.outcomes import make_unknown
from faultlab_operator.judge.starvation import Starvation
from faultlab_operator.judge.steady.bounds import BROKEN_BEFORE
from faultlab_operator.judge.steady.catalog import READY_ENDPOINTS, RESTARTS
from faultlab_operator.judge.steady.endpoints import ServiceEndpoints
from faultlab_operator.judge.steady.periods import BASELINE_PERIODS, describe_period
from faultlab_operator.judge.steady.requests import MAX_NAMED
from faultlab_operator.judge.windows import to_history_ns
from faultlab_operator.runs.pod_records import Restart
from faultlab_operator.runs.record import RunRecord
from faultlab_operator.runs.scenario_spec import ExpectEntry
from faultlab_operator.systems.damage import sample_onsets

MAX_UNRECORDED_NS: Final = 3 * NS_PER_S
"""How much of a period may go unrecorded. The last reading always comes a little before its end."""
AFTERMATH_NS: Final = 10 * NS_PER_S
"""A paused container gets the kubelet's SIGTERM only at the heal, and ends some time later."""
PROBING_NS: Final = 5 * NS_PER_S
"""The time before a restart or a loss of readiness in which the probes are taken to have failed."""
MIN_PROBE_DELAY_NS: Final = 3 * NS_PER_S
"""The delay that can fail a probe: by default, three timeouts of one second in a row."""
OUT_OF_MEMORY: Final = "OOMKilled"


def check_pods(entry: ExpectEntry, findings: CheckContext) -> CheckRecord:
    """Checks a bound on restarts or ready endpoints over the entry's period, or else over the whole run.

    A violation is `unknown` if starvation explains it, or if it also occurred before the faults. Raises
    Unmeasurable.
    """
    record = findings.measured.record
    timeline = findings.steady_state.timeline
    when = describe_period(entry.during) if entry.during else "under load"
    decide = _check_restarts if entry.check == RESTARTS else _check_ready_endpoints
    period = timeline.get_period(entry.during) if entry.during else timeline.get_whole_period()
    check = decide(entry, record, period.windows, when)
    if check.result != "fail":
        return check
    unstarved = _drop_starved_probes(record, findings.starvation)
    if decide(entry, unstarved, period.windows, when).result != "fail":
        return findings.starvation.excuse(check, period.windows, when)
    if timeline.is_disturbed and entry.during not in BASELINE_PERIODS:
        # A fault is not to blame for a bound that the system did not keep without it.
        before = [Window(timeline.start_ns, timeline.onset_ns)]
        earlier = decide(entry, record, before, describe_period("before"))
        if earlier.result == "fail":
            return make_unknown(check.name, f"{BROKEN_BEFORE}: {earlier.message}")
    return check


def _check_ready_endpoints(
    entry: ExpectEntry, record: RunRecord, windows: Sequence[Window], when: str
) -> CheckRecord:
    """Fails if the Service ever had fewer than `atLeast` ready endpoints within the windows.

    Otherwise the result is unknown if too much of that time was not recorded.
    """
    endpoints = ServiceEndpoints(record)
    minimum = float(entry.at_least or 0)
    fewest = endpoints.find_min_ready(windows)
    expected = f"at least {entry.at_least} expected"
    subject = f"the Service {endpoints.service} had"
    if fewest is not None and fewest < minimum:
        count = f"only {format_count(fewest, 'ready endpoint')}" if fewest else "no ready endpoint"
        clause = (
            f"{subject} {count} for {format_duration(endpoints.time_below_ns(fewest + 1, windows))} {when}"
        )
        drops_ns = [level.window.start_ns for level in endpoints.clip_to(windows) if level.ready < minimum]
        damage = Damage(minimum - fewest, "count", clause, sample_onsets(drops_ns[:1]))
        return CheckRecord(READY_ENDPOINTS, "fail", 0, 0.0, f"{clause}; {expected}", damage=damage)
    unknown_ns = endpoints.time_unknown_ns(windows)
    if fewest is None or unknown_ns > MAX_UNRECORDED_NS:
        cause = f": {record.endpoints.error}" if record.endpoints and record.endpoints.error else ""
        message = f"the Service's endpoints were not recorded for {format_duration(unknown_ns)} {when}{cause}"
        return make_unknown(READY_ENDPOINTS, message)
    clause = f"{subject} at least {format_count(fewest, 'ready endpoint')} {when}"
    return CheckRecord(READY_ENDPOINTS, "pass", 0, 0.0, f"{clause}; {expected}", held=clause)


def _check_restarts(
    entry: ExpectEntry, record: RunRecord, windows: Sequence[Window], when: str
) -> CheckRecord:
    """Fails if containers restarted more than `atMost` times within the windows.

    Restarts of containers that a fault kept down do not count.
    """
    if record.restarts is None or record.load_started_at is None:
        return make_unknown(RESTARTS, "the containers' restarts were not recorded")
    zero_ns = parse_wall_ns(record.load_started_at)
    expected = f"at most {entry.at_most} expected"
    restarts: list[Restart] = []
    for restart in record.restarts.restarts:
        time_ns = restart.time_ns - zero_ns
        is_inside = any(window.contains(time_ns) for window in windows)
        if is_inside and not _was_kept_down(restart, time_ns, record):
            restarts.append(restart)
    clause = (
        f"containers restarted {format_times(len(restarts))} {when}"
        if restarts
        else f"no container restarted {when}"
    )
    message = f"{clause}{_describe(restarts)}; {expected}"
    if len(restarts) > float(entry.at_most or 0):
        damage = Damage(
            len(restarts), "count", clause, sample_onsets(restart.time_ns - zero_ns for restart in restarts)
        )
        return CheckRecord(RESTARTS, "fail", 0, 0.0, message, damage=damage)
    if (unseen_ns := record.restarts.since_ns - zero_ns - windows[0].start_ns) > MAX_UNRECORDED_NS:
        message = f"restarts were not recorded for the first {format_duration(unseen_ns)} {when}"
        return make_unknown(RESTARTS, message)
    return CheckRecord(RESTARTS, "pass", 0, 0.0, message, held=clause)


def _was_kept_down(restart: Restart, time_ns: int, record: RunRecord) -> bool:
    """Returns whether a kill that kept the container down explains this restart.

    Such a kill keeps the next container paused until the heal, and its liveness probe may then kill it too.
    The kubelet of a lost node reports its containers' ends only once it is back.
    """
    for fault in record.faults:
        if not ((fault.may_kill or fault.nodes) and fault.kept_down and fault.onset and fault.healed_at):
            continue
        is_target = restart.pod in (fault.pods or ())
        is_same = fault.containers.get(restart.pod, restart.container) == restart.container
        end_ns = to_history_ns(record, fault.healed_at)
        if _was_stopped(restart) or fault.nodes:
            end_ns += AFTERMATH_NS
        if is_target and is_same and to_history_ns(record, fault.onset) <= time_ns < end_ns:
            return True
    return False


def _describe(restarts: Sequence[Restart]) -> str:
    """Returns a suffix such as `: app of web-0 (exit code 137)`, or an empty string without restarts."""
    counts = Counter((restart.pod, restart.container) for restart in restarts)
    latest = {(restart.pod, restart.container): restart for restart in restarts}
    named = [
        f"{container} of {pod}{_describe_exit(latest[pod, container])}"
        for (pod, container), _ in counts.most_common()
    ]
    return f": {join_names(named, limit=MAX_NAMED)}" if named else ""


def _describe_exit(restart: Restart) -> str:
    """Returns why the container ended, as a suffix in parentheses, or an empty string if unknown."""
    if restart.reason == OUT_OF_MEMORY:
        return " (out of memory)"
    if restart.has_liveness_probe and _was_stopped(restart):
        return f" (exit code {restart.exit_code}, perhaps stopped by its liveness probe)"
    return "" if restart.exit_code is None else f" (exit code {restart.exit_code})"


def _was_stopped(restart: Restart) -> bool:
    """Returns whether the container's exit looks as if the kubelet stopped it."""
    return restart.exit_code in (0, 137, 143) and restart.reason != OUT_OF_MEMORY


def _drop_starved_probes(record: RunRecord, starvation: Starvation) -> RunRecord:
    """Returns the record without the restarts and losses of readiness that starvation explains."""
    if record.load_started_at is None:
        return record
    zero_ns = parse_wall_ns(record.load_started_at)

    def was_starved(pod: str, wall_time_ns: int) -> bool:
        window = Window(wall_time_ns - zero_ns - PROBING_NS, wall_time_ns - zero_ns)
        return starvation.pod_delay_ns([pod], window) >= MIN_PROBE_DELAY_NS

    if record.restarts is not None:
        restarts: list[Restart] = []
        for restart in record.restarts.restarts:
            failed_probe = restart.has_liveness_probe and _was_stopped(restart)
            if not (failed_probe and was_starved(restart.pod, restart.time_ns)):
                restarts.append(restart)
        record = replace(record, restarts=replace(record.restarts, restarts=tuple(restarts)))
    if record.endpoints is not None:
        changes = []
        starved = set[str]()
        for change in record.endpoints.changes:
            starved.difference_update(change.joined)
            starved.update(pod for pod in change.left if was_starved(pod, change.time_ns))
            ready = None if change.ready is None else change.ready + len(starved)
            changes.append(replace(change, ready=ready))
        record = replace(record, endpoints=replace(record.endpoints, changes=tuple(changes)))
    return record
