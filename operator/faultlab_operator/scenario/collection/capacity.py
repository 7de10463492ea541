"""Decides whether a run's history fits into the load pod and the artifact store, and makes room for it."""

from collections.abc import Mapping
from itertools import pairwise
from typing import Any

from faultlab_operator.core import Settings
from faultlab_operator.loads.pod import HISTORY_VOLUME_GIB
from faultlab_operator.loads.resource import Shape
from faultlab_operator.runs.limits import BYTES_PER_OPERATION
from faultlab_operator.runs.store import RunStore
from faultlab_operator.scenario.load_changes import build_load_specs, list_load_changes
from faultlab_operator.scenario.phases import get_timeline_ms
from faultlab_operator.scenario.resource import ScenarioSpec
from faultlab_operator.scenario.retention import get_max_history_bytes

_GIB = 1 << 30


def compute_max_operations(settings: Settings) -> int:
    """Returns how many operations the largest history can have, less 5 % for the run's end."""
    return int(0.95 * min(get_max_history_bytes(settings), HISTORY_VOLUME_GIB * _GIB) / BYTES_PER_OPERATION)


def find_capacity_errors(spec: ScenarioSpec, settings: Settings) -> list[str]:
    """Returns an error if the run's history would be too long. Empty if it fits, or its rate is unknown."""
    operations = _estimate_operations(spec)
    limit = compute_max_operations(settings)
    if operations <= limit:
        return []
    size_gib = operations * BYTES_PER_OPERATION / _GIB
    advice = "use a shorter run or a lower arrival.operationsPerSecond"
    if size_gib <= HISTORY_VOLUME_GIB:
        advice += ", or raise FAULTLAB_KEEP_BYTES (artifacts.keep.bytes in the chart)"
    return [
        f"the run would record about {operations:,} operations ({size_gib:.1f} GiB), and there is room for "
        f"{limit:,}: {advice}"
    ]


def make_room(store: RunStore, settings: Settings, size: int) -> None:
    """Removes the oldest finished runs until a history of `size` bytes fits beside the others.

    Retention would remove the same runs as soon as the new one has finished.
    """
    if not settings.keep_bytes // 2 < size <= get_max_history_bytes(settings):
        return
    finished = [run for run in store.list_own_runs() if run.summary.ended_at is not None]
    while sum(run.size for run in finished) + size > get_max_history_bytes(settings):
        store.remove(finished.pop(0))


def _estimate_operations(spec: ScenarioSpec) -> int:
    """Estimates how many operations the load will send, including the warm-up; 0 without a set rate."""
    load = spec.load
    if load is None:
        return 0
    rate = load.arrival.operations_per_second or 0
    warm_up_s = spec.warm_up.duration.seconds
    seconds = min(get_timeline_ms(spec) / 1000 + spec.settle.seconds, spec.timeout.seconds)
    if load.stop is not None and load.stop.after is not None:
        seconds = min(seconds, load.stop.after.seconds)
    starts_s = [0.0, *(min(change.at.seconds, seconds) for _, change in list_load_changes(spec)), seconds]
    rates = [rate, *map(_read_rate, build_load_specs(spec))]
    operations = sum(
        phase_rate * (_weighted_seconds(load.shape, end_s) - _weighted_seconds(load.shape, start_s))
        for phase_rate, (start_s, end_s) in zip(rates, pairwise(starts_s), strict=True)
    )
    if load.stop is not None and load.stop.operations is not None:
        operations = min(operations, load.stop.operations)
    if load.stop is not None and (load.stop.error_rate or load.stop.p99):
        operations = 0  # A search for the breaking point is meant to end early.
    return round(rate * warm_up_s + operations)


def _read_rate(load: Mapping[str, Any]) -> float:
    """Returns the rate in a load's spec that has not been validated; 0 if it has none."""
    match load:
        case {"arrival": {"operationsPerSecond": int(rate) | float(rate)}}:
            return rate
    return 0


def _weighted_seconds(shape: Shape | None, seconds: float) -> float:
    """Returns how long the base rate would take to send what the shape sends in `seconds`."""
    if shape is None:
        return seconds
    if shape.waves is not None:
        return seconds * (1 + shape.waves.times) / 2
    if shape.spikes is not None:
        return seconds * (1 + (shape.spikes.times - 1) * shape.spikes.duration.ms / shape.spikes.every.ms)
    weighted = 0.0
    for step in shape.steps or ():
        length = seconds if step.duration is None else min(seconds, step.duration.seconds)
        weighted = weighted + step.times * length
        seconds = seconds - length
    return weighted + seconds
