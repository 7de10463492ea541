"""Lifts an injected fault and puts it back, for `paused` and for faults that flap.

Both changes are proven by the kind's probes. The targets and the time of the heal stay as they are.
"""

import math
from collections.abc import Awaitable, Callable
from datetime import datetime
from typing import Final

from faultlab_operator.common.times import format_time, parse_time
from faultlab_operator.core.clock import Clock
from faultlab_operator.faults.continuity import AGENT_WAIT_S
from faultlab_operator.faults.contract import Proof
from faultlab_operator.faults.leases import LEASE_S, Leases
from faultlab_operator.faults.resource import MAX_GAPS, FaultResource, Gap
from faultlab_operator.faults.status_writer import FaultStatusWriter

LIFT_WINDOW_S: Final = LEASE_S + 2
"""Even without an agent, a lifted fault is gone after this long."""


def seconds_until_change(fault: FaultResource, now: datetime) -> float:
    """Returns the seconds until the fault is to be lifted or put back, which may be infinite.

    A flapping fault waits until its previous change is proven.
    """
    spec = fault.spec
    status = fault.status
    if spec.paused or spec.cycle is None:
        return math.inf if spec.paused == status.lifted else 0.0
    if not status.is_true("Lifted" if status.lifted else "EffectObserved"):
        return math.inf
    active_time, lifted_time = spec.cycle
    since = (status.gaps[-1].ended_at or status.gaps[-1].started_at) if status.gaps else status.injected_at
    assert since is not None
    return (lifted_time if status.lifted else active_time).seconds - (now - parse_time(since)).total_seconds()


class GapController:
    """Lifts faults and puts them back. `probe_gone` measures whether nothing is left of a fault."""

    def __init__(
        self, leases: Leases, clock: Clock, probe_gone: Callable[[FaultResource], Awaitable[Proof]]
    ) -> None:
        self._leases = leases
        self._clock = clock
        self._probe_gone = probe_gone

    async def lift(self, fault: FaultResource, write: FaultStatusWriter) -> None:
        """Saves a new gap in the status, with `Lifted` still unknown, has the agents remove the fault, and
        waits up to `AGENT_WAIT_S` for them to confirm.
        """
        status = fault.status
        nodes = self._leases.list_nodes(fault.id)
        number = status.gaps[-1].number + 1 if status.gaps else 1
        status.gaps = [*status.gaps, Gap(number=number, started_at=format_time(self._clock.now()))][
            -MAX_GAPS:
        ]
        status.vouched_until = None
        write.condition("Lifted", None, "Probing", "the agents are removing it")
        await write.save("Paused" if fault.spec.paused else "", "lifted until paused is false again")
        self._leases.sync()
        await self._leases.settle(fault.id, nodes, AGENT_WAIT_S)

    async def verify(self, fault: FaultResource, write: FaultStatusWriter) -> bool:
        """Probes whether a lifted fault has no effect, saves the result in `Lifted`, and returns whether that
        is proven.

        Sets `Interrupted` if there is no proof after `LIFT_WINDOW_S`, or if somebody paused a scenario's
        fault.
        """
        if fault.spec.paused and fault.scenario:
            write.condition("Interrupted", True, "Paused", "somebody paused it during the run")
        if not fault.status.is_true("Lifted"):
            proof = await self._probe_gone(fault)
            write.condition(
                "Lifted", proof.holds or None, "ProbesAgree" if proof.holds else "Probing", proof.said
            )
            age = self._clock.now() - parse_time(fault.status.gaps[-1].started_at)
            if not proof.holds and age.total_seconds() > LIFT_WINDOW_S:
                write.condition("Interrupted", True, "NotLifted", f"it could not be lifted: {proof.said}")
        await write.save()
        return fault.status.is_true("Lifted")

    async def put_back(self, fault: FaultResource, write: FaultStatusWriter) -> None:
        """Saves the end of the current gap, has the agents inject the fault again, and waits up to
        `AGENT_WAIT_S` for them to confirm. The effect then has to be proven again.
        """
        fault.status.gaps[-1].ended_at = format_time(self._clock.now())
        write.condition("Lifted", False, "Resumed", "injected again")
        write.condition("EffectObserved", None, "Probing", "injected again")
        await write.save("Resumed" if fault.status.state == "Paused" else "", "injected again")
        self._leases.sync()
        await self._leases.settle(fault.id, self._leases.list_nodes(fault.id), AGENT_WAIT_S)
