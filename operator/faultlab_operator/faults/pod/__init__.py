"""PodFault: pods are deleted or evicted, or their workloads are restarted. No agent takes part.

`duration` counts from the latest removal, because a fixed end would blame a service for its grace period or
its number of replicas. The lab's page and the nemesis offer no PodFault, because the admission policy would
not see who asked for it.
"""

from typing import Final

from faultlab.contract.replacement import CONSENT_LABEL, POLICY_NAME
from faultlab.contract.run import FaultRecord
from faultlab_operator.faults.contract import Admission, ApiFault, FaultKind, Verb
from faultlab_operator.faults.pod import doubts
from faultlab_operator.faults.pod.removal import find_successors, step
from faultlab_operator.faults.pod.resource import PodFault
from faultlab_operator.faults.pod.workloads import find_workloads
from faultlab_operator.faults.roles import choose_targets
from faultlab_operator.faults.verdict_hooks import VerdictHooks
from faultlab_operator.runs.doubt import Reason

_MAX_TARGETS: Final = 250
"""The maximum number of targets, which is the size of the largest system."""
_VERBS: Final = {
    "delete": Verb("delete", "deletes", "deleted"),
    "evict": Verb("evict", "evicts", "evicted"),
    "restart": Verb("restart", "restarts", "restarted"),
}


def _choose_verb(fault: PodFault) -> Verb:
    """Returns the words that describe the fault's action, with its grace period if one is set."""
    verb = _VERBS[fault.spec.action]
    seconds = fault.spec.grace_seconds
    if seconds is None:
        return verb
    return verb._replace(manner=f"with a grace period of {seconds} s" if seconds else "at once")


def _get_label(fault: PodFault) -> str | None:
    """Returns the web UI's label for affected members, or None if disruption budgets protected them all."""
    pods = fault.status.pods
    return None if pods and all(pod.protected for pod in pods) else _VERBS[fault.spec.action].done


def _list_ended_containers(fault: PodFault) -> frozenset[str]:
    """Returns the IDs of the containers in the fault's status, except those of protected pods."""
    protected = {pod.name for pod in fault.status.pods if pod.protected}
    return frozenset(container.id for container in fault.status.containers if container.pod not in protected)


def _find_untested_doubt(fault: FaultRecord) -> Reason | None:
    """Returns a reason if the fault's evictions were refused, and it removed no pod."""
    if fault.replacement and fault.replacement.refused and not fault.replacement.removed:
        return doubts.NO_POD_EVICTED.make_reason(fault=fault.name)
    return None


FAULT: Final[FaultKind[PodFault]] = FaultKind(
    resource=PodFault,
    verb=_VERBS["delete"],
    needs="",
    choose=lambda fault, scope, _others: choose_targets(
        fault.spec, fault.status, scope, max_targets=_MAX_TARGETS
    ),
    touches=lambda fault: frozenset((*fault.status.targets, *(pod.name for pod in fault.status.pods))),
    obstacles=frozenset({"NoPod"}),
    makes=_get_label,
    verb_for=_choose_verb,
    kills=_list_ended_containers,
    api=ApiFault(prepare=find_workloads, step=step, find_successors=find_successors),
    admission=Admission(POLICY_NAME, CONSENT_LABEL),
    replaces=lambda fault: fault.status.replacement,
    verdict_hooks=VerdictHooks(doubts=(doubts.NO_POD_EVICTED,), find_untested_doubt=_find_untested_doubt),
)
