"""Explains from a node and the agents' pods why no agent answers there.

The explanations name no node or pod, so that nodes with the same problem can be shown together.
"""

from collections.abc import Mapping, Sequence
from typing import Any, Final, NamedTuple

from faultlab_kube.objects import get_labels, get_phase
from faultlab_operator.common.containers import list_container_statuses
from faultlab_operator.kube.resources import AGENT_APP

_Object = Mapping[str, Any]
_REPELLING_EFFECTS: Final = ("NoSchedule", "NoExecute")


class Explanation(NamedTuple):
    reason: str
    remedy: str


NOT_READY: Final = Explanation("the node is not ready", "`kubectl describe node NODE` says why")


def explain_missing_agent(node: _Object, agents: Sequence[_Object], namespace: str) -> Explanation | None:
    """Returns why the node has no running agent, or None if its agent seems to run.

    `agents` are the agents' pods on all nodes.
    """
    node_agents = [pod for pod in agents if _get_node_name(pod) == node["metadata"]["name"]]
    if not node_agents:
        return _explain_missing_pod(node, agents, namespace)
    problems = [_explain_not_running(pod) for pod in node_agents]
    if not all(problems):
        return None
    return Explanation(
        f"the agent's pod is not running ({problems[0]})",
        f"find the pod with `kubectl -n {namespace} get pods -o wide`, and describe it",
    )


def _get_node_name(pod: _Object) -> str:
    """Returns the node of a DaemonSet's pod, which names it only in its affinity until it is scheduled.

    Returns an empty string if the pod names no node.
    """
    spec = pod.get("spec") or {}
    if spec.get("nodeName"):
        return str(spec["nodeName"])
    affinity = (spec.get("affinity") or {}).get("nodeAffinity") or {}
    required = affinity.get("requiredDuringSchedulingIgnoredDuringExecution") or {}
    for term in required.get("nodeSelectorTerms") or ():
        for field in term.get("matchFields") or ():
            if field["key"] == "metadata.name" and field["operator"] == "In":
                return str(field["values"][0])
    return ""


def _explain_not_running(pod: _Object) -> str:
    """Returns why a pod is not running, or an empty string if it is."""
    if not (pod.get("spec") or {}).get("nodeName"):
        return "not scheduled: the node may lack room for agent.resources.requests"
    for container in list_container_statuses(pod):
        waiting = (container.get("state") or {}).get("waiting")
        if waiting:
            return str(waiting.get("reason") or "Waiting")
    phase = str(get_phase(pod) or "Pending")
    return "" if phase == "Running" else phase


def _explain_missing_pod(node: _Object, agents: Sequence[_Object], namespace: str) -> Explanation:
    """Explains why the DaemonSet has no pod on the node.

    The operator may not read the DaemonSet, but every agent's pod has its selector and tolerations.
    """
    if agents:
        spec = agents[0].get("spec") or {}
        labels = get_labels(node)
        for key, value in (spec.get("nodeSelector") or {}).items():
            if labels.get(key) != value:
                return Explanation(
                    f"no agent runs there: the node lacks the label {key}={value}",
                    "label the node, or change the chart's value agent.nodeSelector",
                )
        for taint in (node.get("spec") or {}).get("taints") or ():
            tolerated = any(_tolerates(toleration, taint) for toleration in spec.get("tolerations") or ())
            if taint["effect"] in _REPELLING_EFFECTS and not tolerated:
                return Explanation(
                    f"no agent runs there: the node has the taint {taint['key']}:{taint['effect']}",
                    "add it to the chart's value agent.tolerations",
                )
    return Explanation(
        "no agent runs there",
        f"see `kubectl -n {namespace} describe daemonset {AGENT_APP}`, and the chart's values "
        "agent.nodeSelector, agent.tolerations and agent.affinity",
    )


def _tolerates(toleration: _Object, taint: _Object) -> bool:
    """Returns whether a pod's toleration covers a node's taint, by effect, key and value."""
    if toleration.get("effect") and toleration["effect"] != taint["effect"]:
        return False
    if toleration.get("key") and toleration["key"] != taint["key"]:
        return False
    return bool(
        toleration.get("operator") == "Exists" or toleration.get("value", "") == taint.get("value", "")
    )
