"""ProcessFault: members are paused for a while, or are killed."""

from typing import Final

from faultlab_operator.faults.contract import FaultKind, UiAction, Verb
from faultlab_operator.faults.process.children import choose_children
from faultlab_operator.faults.process.outages import iter_outages
from faultlab_operator.faults.process.processes import (
    OBSTACLES,
    choose,
    choose_verb,
    compute_end_shift_ms,
    injections,
    prove,
)
from faultlab_operator.faults.process.resource import ProcessFault
from faultlab_operator.faults.process.serving import recheck_still_serving
from faultlab_operator.faults.roles import get_targets

FAULT: Final = FaultKind(
    resource=ProcessFault,
    verb=Verb("stop", "stops", "stopped"),
    needs="ptrace",
    choose=choose,
    look_up=choose_children,
    touches=get_targets,
    injections=injections,
    prove=prove,
    measure=recheck_still_serving,
    shift_end_ms=compute_end_shift_ms,
    obstacles=OBSTACLES,
    makes=lambda fault: {"pause": "paused", "kill": "killed"}.get(fault.spec.action, "child killed"),
    iter_outages=iter_outages,
    verb_for=choose_verb,
    kills=lambda fault: frozenset(victim.container for victim in fault.status.killed),
    # A kubelet's SIGTERM to a paused process is delivered only when the pause ends.
    aftermath_s=10.0,
    gestures=(
        UiAction(
            "pause",
            "Pause",
            "member",
            lambda member: {"target": {"members": [member]}, "action": "pause"},
        ),
        UiAction(
            "kill",
            "Kill",
            "member",
            lambda member: {"target": {"members": [member]}, "action": "kill"},
        ),
    ),
)
