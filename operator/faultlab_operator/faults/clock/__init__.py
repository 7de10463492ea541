"""ClockFault: members' clocks show the wrong time."""

from typing import Final

from faultlab_operator.faults.clock.clocks import OBSTACLES, choose, injections, prove
from faultlab_operator.faults.clock.resource import ClockFault
from faultlab_operator.faults.contract import FaultKind, UiAction, Verb
from faultlab_operator.faults.roles import get_targets
from faultlab_operator.faults.traced.serving import recheck_serving

_VERB: Final = Verb("shift the clocks of", "shifts the clocks of", "shifted the clocks of")

FAULT: Final = FaultKind(
    resource=ClockFault,
    verb=_VERB,
    verb_for=lambda fault: _VERB._replace(manner=f"({fault.spec.effect}) {fault.spec.timing}".rstrip()),
    needs="clock",
    choose=choose,
    touches=get_targets,
    injections=injections,
    prove=prove,
    measure=recheck_serving,
    obstacles=OBSTACLES,
    moves_clocks=True,
    makes=lambda _: "clock shifted",
    gestures=(
        UiAction(
            "shiftClock",
            "Clock one hour ahead",
            "member",
            lambda member: {"target": {"members": [member]}, "jump": "1h"},
        ),
    ),
)
