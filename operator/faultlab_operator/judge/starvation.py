"""Estimates how much of a store's outage a busy machine can have caused. Pure.

A lack of CPU does not stretch a timer. It delays each step that follows one, by the time that the process
waits for a CPU. So the machine can explain only a limited excess, and a store that is slower still fails.
"""

from collections.abc import Sequence
from typing import Final, NamedTuple

from faultlab.contract.load import LoadChange
from faultlab.contract.run import CheckRecord
from faultlab_operator.common.formatting import duration
from faultlab_operator.common.times import NS_PER_MS
from faultlab_operator.judge import doubts
from faultlab_operator.judge.availability import Window
from faultlab_operator.judge.doubts import Reason
from faultlab_operator.judge.steady.machine import Machines

MAX_SCHEDULING_STEPS: Final = 100
"""How often the end of an outage may wait for a CPU: about five exchanges (pre-vote, vote, first entry, the
client's retry, its commit) of up to twenty timeslices each."""


class Starvation(NamedTuple):
    delay_ms: float
    """The most that the machine can have added to the outage; 0 on a quiet machine."""
    cause: str
    """A clause about what was measured."""


def measure_starvation(outage: Window, machines: Machines, changes: Sequence[LoadChange]) -> Starvation:
    """Adds up the waits for a CPU while other programs kept the machine busy, and the load's own stalls."""
    causes = []
    step_ms = machines.scheduling_delay_ms(outage)
    waited_ms = min(MAX_SCHEDULING_STEPS * step_ms, machines.busy_ns([outage]) / NS_PER_MS)
    if waited_ms:
        causes.append(f"other programs made the pods wait {step_ms:.1f} ms for each turn on a CPU")
    stalled_ns = sum(
        outage.overlap_ns(Window(change.time_ns, change.time_ns + change.lasted_ns))
        for change in changes
        if change.blocker is None
    )
    if stalled_ns:
        causes.append(f"the load did not run for {duration(stalled_ns)}")
    return Starvation(waited_ms + stalled_ns / NS_PER_MS, " and ".join(causes))


def busy_machine_doubts(checks: Sequence[CheckRecord]) -> list[Reason]:
    """Returns a doubt for each check that a busy machine left undecided."""
    undecided = (check for check in checks if check.busy_machine)
    return [doubts.MACHINE_BUSY.about(check=check.name, message=check.message) for check in undecided]
