"""Measures the share of requests refused for lack of capacity. Pure."""

from math import inf
from typing import Final

from faultlab.contract.summary import Damage, Figure
from faultlab.history.operations import Operation
from faultlab.history.table import (
    select_started_between,
)
from faultlab_operator.common.formatting import format_percent
from faultlab_operator.common.times import NS_PER_S
from faultlab_operator.systems.checks import Measurement
from faultlab_operator.systems.contract import SystemRun
from faultlab_operator.systems.damage import sample_onsets
from faultlab_operator.systems.sharding.heat import WINDOW_S, build_run_series, find_end_ns, find_load_window
from faultlab_operator.systems.sharding.load_series import LoadSeries

NO_CAPACITY: Final = "BUSY"
QUEUE_S: Final = 0.25
"""A node queues this much work before it refuses any."""


def measure_refused_share(run: SystemRun) -> Measurement:
    """Measures the share of operations in the load's last seconds that were refused for lack of capacity.

    The final reads do not count.
    """
    last = find_end_ns(run)
    if last is None:
        return Measurement(None, "the load wrote nothing, so its end time is unknown")
    first = last - WINDOW_S * NS_PER_S
    load = list(select_started_between(run.operations, first + 1, last + 1))
    if not load:
        return Measurement(None, f"no operation began in the last {WINDOW_S} s")
    busy = [operation.start for operation in load if _is_refused(operation)]
    share = len(busy) / len(load)
    # A takeover that ends early in the window leaves the later seconds as evidence.
    series = build_run_series(run)
    inevitable = max(_count_inevitable(run, series, start, last) for start in range(first, last, NS_PER_S))
    clause = "operations were refused for lack of capacity"
    when = run.ending.phrase
    figure = f"refused.{run.ending.phase}" if run.ending.phase else "refusedInTheEnd"
    return Measurement(
        share,
        f"in the last {WINDOW_S} s {len(busy):,} of {len(load):,} {clause}",
        Damage(share, "share", f"{when} {format_percent(share)} of {clause}", sample_onsets(busy)),
        (Figure(figure, f"Refused for lack of capacity {when}", share, "share", harm=True),),
        quiet_minimum=max(inevitable, 0) / len(load),
    )


def _count_inevitable(run: SystemRun, series: LoadSeries, start_ns: int, end_ns: int) -> float:
    """Returns how many refusals the nodes' capacities force in this time, however evenly the load arrives.

    A busy machine bunches operations, but does not add any. It can delay a mitigation or cause an election,
    so nothing counts if the mitigator may act, nor does a node that has taken over a shard.
    """
    load = series.measure(start_ns, end_ns)
    if load is None:
        return 0
    initial = series.get_sample(find_load_window(run)[0])
    samples = [series.get_sample(at_ns) for at_ns in range(start_ns, end_ns, NS_PER_S // 2)]
    if any(sample.mitigator not in ("off", "observe") for sample in samples):
        return 0
    successors: set[str] = set()
    for sample in samples:
        successors.update(node for shard, node in sample.led.items() if initial.led.get(shard) != node)
    seconds = (end_ns - start_ns) / NS_PER_S
    excess = 0.0
    for node in load.nodes.keys() - successors:
        capacity = max(sample.capacities.get(node, inf) for sample in samples)
        excess += max((load.nodes[node] + load.refused[node]) * seconds - capacity * (seconds + QUEUE_S), 0)
    operations = list(select_started_between(run.operations, start_ns + 1, end_ns + 1))
    # A load that catches up after a stall sends more than its schedule has for this time.
    overdue = sum(operation.due < start_ns for operation in operations)
    return min(sum(map(_is_refused, operations)), excess) - overdue


def _is_refused(operation: Operation) -> bool:
    return (operation.error or "").startswith(NO_CAPACITY)
