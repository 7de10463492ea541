"""StressFault: members are short of CPU, memory or file descriptors."""

from typing import Final

from faultlab_operator.faults.contract import FaultKind, UiAction, Variant, Verb
from faultlab_operator.faults.roles import get_targets
from faultlab_operator.faults.stress.resource import StressFault
from faultlab_operator.faults.stress.stresses import choose, choose_verb, injections
from faultlab_operator.faults.traced.counters import measure, prove

FAULT: Final = FaultKind(
    resource=StressFault,
    verb=Verb("starve", "starves", "starved"),
    needs="stress",
    variants=(
        Variant[StressFault](
            "cpu.cores", ("joinCgroups",), lambda fault: bool(fault.spec.cpu and fault.spec.cpu.cores)
        ),
        Variant[StressFault]("memory", ("cgroups", "joinCgroups"), lambda fault: bool(fault.spec.memory)),
        Variant[StressFault]("descriptors", ("disk",), lambda fault: bool(fault.spec.descriptors)),
    ),
    choose=choose,
    touches=get_targets,
    injections=injections,
    prove=prove,
    measure=measure,
    makes=lambda fault: f"short of {fault.spec.scarce_resource}",
    verb_for=choose_verb,
    gestures=(
        UiAction(
            "starveCpu",
            "Starve of CPU",
            "member",
            lambda member: {"target": {"members": [member]}, "cpu": {"percent": 80}},
        ),
    ),
)
