"""NodeFault: whole nodes are cut off, powered off or drained."""

from typing import Final

from faultlab_operator.faults.contract import Admission, ApiFault, FaultKind, Variant, Verb
from faultlab_operator.faults.node import consent, cordon, cut, drain, selection
from faultlab_operator.faults.node.resource import NodeFault
from faultlab_operator.faults.roles import get_targets

_VERBS: Final = {
    "isolate": Verb("isolate", "isolates", "isolated"),
    "powerOff": Verb("power off", "powers off", "powered off"),
    "drain": Verb("drain", "drains", "drained"),
}


def _choose_verb(fault: NodeFault) -> Verb:
    """Returns the words for the fault's action. Those of a dry run also name every pod."""
    verb = _VERBS[fault.spec.action]
    if not fault.spec.dry_run:
        return verb
    pods = ", ".join(f"{pod.namespace}/{pod.name}" for pod in fault.status.pods)
    return verb._replace(manner=f"and hit the pods {pods}" if pods else "and hit only system pods")


FAULT: Final[FaultKind[NodeFault]] = FaultKind(
    resource=NodeFault,
    verb=Verb("hit", "hits", "hit"),
    verb_for=_choose_verb,
    needs="",
    variants=(
        Variant("action: isolate", ("nftables",), lambda fault: fault.spec.action == "isolate"),
        Variant("action: powerOff", ("nftables", "ptrace"), lambda fault: fault.spec.action == "powerOff"),
    ),
    admission=Admission("faultlab-node-faults", "faultlab.dev/node-faults"),
    check_installation=consent.check_installation,
    check_consent=consent.check_consent,
    choose=selection.choose,
    look_up=selection.find_pods,
    touches=get_targets,
    injections=cut.build_injections,
    prove=cut.prove,
    measure=cut.measure,
    api=ApiFault(
        prepare=drain.check_pods,
        step=drain.step,
        applies=lambda fault: fault.spec.action == "drain",
        sweep=cordon.sweep,
    ),
    obstacles=consent.OBSTACLES | selection.OBSTACLES,
    makes=lambda fault: _VERBS[fault.spec.action].done,
    kills=lambda fault: fault.status.container_ids,
    # A kubelet whose connections were cut takes most of a minute to report again.
    heal_wait_s=120.0,
)
