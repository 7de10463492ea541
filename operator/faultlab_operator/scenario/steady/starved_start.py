"""Lets a run settle for longer while a killed pod starts slowly for lack of CPU. Pure.

The judge does not count that time against `recovered`. Without more time, it could not tell a service that
recovers from one that never does.
"""

from collections.abc import Iterable
from itertools import pairwise
from typing import Final

from faultlab.contract.run import FaultRecord
from faultlab_operator.common.times import NS_PER_S, parse_wall_ns
from faultlab_operator.judge.steady.catalog import expects_recovery
from faultlab_operator.runs.record import MachineCpu
from faultlab_operator.scenario.environment import Observation
from faultlab_operator.scenario.resource import ScenarioSpec

SPARE_S: Final = 2.0
"""The delay that an ordinary settle phase has room for."""
MAX_EXTENSION_S: Final = 30.0


def measure_starved_start_s(machines: Iterable[MachineCpu], faults: Iterable[FaultRecord]) -> float:
    """Returns for how long a killed pod has been CPU-bound and waiting since the last heal."""
    killed = set[str]()
    healed_ns = 0
    for fault in faults:
        if fault.healed_at:
            healed_ns = max(healed_ns, parse_wall_ns(fault.healed_at))
            killed.update(fault.onsets if fault.may_kill else ())
    longest_ns = 0
    if killed:
        for machine in machines:
            starved_ns = sum(
                last.time_ns - first.time_ns
                for first, last in pairwise(machine.readings)
                if last.time_ns > healed_ns and killed.intersection(last.cpu_bound_pods or ())
            )
            longest_ns = max(longest_ns, starved_ns)
    return longest_ns / NS_PER_S


def awaits_starved_start(spec: ScenarioSpec, observed: Observation, overtime_s: float) -> bool:
    """Returns whether the settle phase, which is `overtime_s` past its end, has more lost time to make up."""
    is_due = overtime_s < min(observed.starved_start_s - SPARE_S, MAX_EXTENSION_S)
    return is_due and expects_recovery(expectation.to_entry() for expectation in spec.expectations)
