"""Finds the failed probes of pods that other programs starved of CPU. Pure."""

from typing import Final

from msgspec.structs import replace

from faultlab_operator.common.times import NS_PER_S, parse_wall_ns
from faultlab_operator.judge.availability import Window
from faultlab_operator.judge.starvation import Starvation
from faultlab_operator.runs.pod_records import Restart
from faultlab_operator.runs.record import RunRecord

PROBING_NS: Final = 5 * NS_PER_S
"""The time before a restart or a loss of readiness in which the probes are taken to have failed."""
MIN_PROBE_DELAY_NS: Final = 3 * NS_PER_S
"""The delay that can fail a probe: by default, three timeouts of one second in a row."""
OUT_OF_MEMORY: Final = "OOMKilled"


def was_stopped(restart: Restart) -> bool:
    """Returns whether the container's exit looks as if the kubelet stopped it."""
    return restart.exit_code in (0, 137, 143) and restart.reason != OUT_OF_MEMORY


def drop_starved_probes(record: RunRecord, starvation: Starvation) -> RunRecord:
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
            failed_probe = restart.has_liveness_probe and was_stopped(restart)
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
