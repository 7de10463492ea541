"""Evaluates a load's shape and stop conditions over time. Pure."""

from math import cos, pi
from typing import Final

from faultlab.contract.load import LoadPace, Shape, Stop

MIN_MEASURED_S: Final = 2.5
"""The minimum measurement time before errors or latency can end the load."""
MIN_MEASURED_OPERATIONS: Final = 20
"""The minimum number of operations in that measurement."""


def multiplier_at(shape: Shape | None, at_ms: float) -> float:
    """Returns the load's multiplier at `at_ms` into the shape; 1 without a shape or before it begins.

    The last step's multiplier stays in force after its end.
    """
    if shape is None or at_ms < 0:
        return 1.0
    if shape.spikes is not None:
        every_ms = shape.spikes.every_ms
        within = at_ms >= every_ms and at_ms % every_ms < shape.spikes.duration_ms
        return shape.spikes.times if within else 1.0
    if shape.waves is not None:
        height = (1 - cos(2 * pi * at_ms / shape.waves.every_ms)) / 2
        return 1 + (shape.waves.times - 1) * height
    multiplier = 1.0
    for stage in shape.steps:
        multiplier = stage.times
        if stage.duration_ms is None or at_ms < stage.duration_ms:
            break
        at_ms -= stage.duration_ms
    return multiplier


def describe_met_stop_condition(
    stop: Stop | None, at_ms: float, operations: int, pace: LoadPace | None
) -> str:
    """Describes the stop condition met at `at_ms`; empty if none is.

    The error rate and the latency count only once `pace` covers enough time and operations.
    """
    if stop is None:
        return ""
    if stop.after_ms is not None and at_ms >= stop.after_ms:
        return f"after {stop.after_ms / 1000:g} s"
    if stop.operations is not None and operations >= stop.operations:
        return f"after {operations} operations"
    if (
        pace is None
        or pace.seconds < MIN_MEASURED_S
        or pace.seconds * pace.operations_per_second < MIN_MEASURED_OPERATIONS
    ):
        return ""
    errors = pace.errors_per_second / pace.operations_per_second
    if stop.error_rate is not None and errors >= stop.error_rate:
        return f"as {errors:.0%} of the operations ended in errors"
    if stop.p99_ms is not None and pace.p99_ms is not None and pace.p99_ms >= stop.p99_ms:
        return f"as the 99th percentile of the latency came to {pace.p99_ms:.0f} ms"
    return ""


def find_plan_problem(shape: Shape | None, stop: Stop | None) -> str | None:
    """Returns what is invalid in a load's shape over time or in its stop conditions, or None if both are
    valid.
    """
    if shape is not None:
        kinds = [shape.steps, shape.spikes, shape.waves]
        if sum(map(bool, kinds)) != 1:
            return "shape: write one of steps, spikes and waves"
        elements = [
            *shape.steps,
            *(pattern for pattern in (shape.spikes, shape.waves) if pattern is not None),
        ]
        if any(element.times <= 0 for element in elements):
            return "shape: times must be above 0"
        if any(stage.duration_ms is None for stage in shape.steps[:-1]):
            return "shape: only the last step may run forever; give the others a durationMs"
        if any(pattern is not None and pattern.every_ms < 1 for pattern in (shape.spikes, shape.waves)):
            return "shape: everyMs must be at least 1"
    if stop is not None and stop == Stop():
        return "stop: write at least one of afterMs, operations, errorRate, p99Ms and longFork"
    return None
