"""StressFault: members are short of CPU, memory or file descriptors."""

from typing import Any, Final

from faultlab_operator.faults.contract import FaultKind, NemesisFault, UiAction, Variant, Verb
from faultlab_operator.faults.stress.resource import StressFault
from faultlab_operator.faults.stress.stresses import choose, choose_verb, injections
from faultlab_operator.faults.traced.counters import get_targets, measure, prove


def _make_cpu_spec(members: list[str], percent: int) -> dict[str, Any]:
    """Returns the spec of a StressFault that takes `percent` of the CPU time from the named members."""
    return {"target": {"members": members}, "cpu": {"percent": percent}}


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
    gestures=(UiAction("starveCpu", "Starve of CPU", "member", lambda member: _make_cpu_spec([member], 80)),),
    nemesis=(NemesisFault("cpu", lambda members, rng: _make_cpu_spec(members, rng.randint(30, 80))),),
)
