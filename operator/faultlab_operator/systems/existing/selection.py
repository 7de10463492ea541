"""Finds the pods that an ExistingSystem selects, and checks that the lab may touch them. Pure.

Faults target members. So a pod must never become a member if it is on the host's network, belongs to the lab
itself, or is in a namespace that has not opted in.
"""

from collections.abc import Mapping, Sequence
from typing import Any, Final, NamedTuple

from faultlab.contract.labels import CHAOS, SYSTEM_KIND, SYSTEM_NAME
from faultlab_kube import label_selectors
from faultlab_kube.objects import get_labels
from faultlab_operator.children.ownership import is_terminating
from faultlab_operator.common.commands import starts_a_server
from faultlab_operator.common.containers import (
    ClientPort,
    find_serving_container,
    get_container_spec,
    get_container_status,
    list_container_names,
    list_containers,
)
from faultlab_operator.common.controllers import Workload, find_superseded_pods
from faultlab_operator.common.controllers import find_workload as find_workload
from faultlab_operator.common.pod_problems import find_pod_problem
from faultlab_operator.common.readiness import is_pod_ready
from faultlab_operator.common.workloads import split_ordinal
from faultlab_operator.systems.existing.problem import Unsuitable
from faultlab_operator.systems.existing.resource import (
    MAX_MEMBERS,
    ExistingSystem,
    ExistingSystemSpec,
    PodSelector,
)

Pod = Mapping[str, Any]
StatefulSet = Mapping[str, Any]
"""A raw StatefulSet, the only workload whose pods' names are known in advance."""

NOTHING_SELECTED: Final = "NothingSelected"
TERMINATING: Final = "MembersTerminating"
MAX_NAME_LENGTH: Final = 63
"""The longest pod name that a fault can refer to."""
_ROLE_LABELS: Final = ("role", "spilo-role", "cnpg.io/instanceRole", "postgres-operator.crunchydata.com/role")
"""The labels that Patroni, CloudNativePG and their operators move to another pod at a failover."""


class ExternalPod(NamedTuple):
    """A member's pod."""

    name: str
    address: str | None = None
    """The pod's IP address; None until it runs."""
    uid: str = ""
    started_at: str = ""
    """When the container that serves clients started; empty if it does not run."""
    ready: bool = False
    """The result of the pod's own readiness probes."""
    ports: tuple[str, ...] = ()
    """The ports that its containers declare, such as `2379 (client)`."""
    workload: Workload = Workload("Pod", "")
    image: str = ""
    """The image of the container that serves clients."""
    problem: str = ""
    """Why the pod does not start, beginning with its name; empty if it runs or starts normally."""


def matches_selector(selector: PodSelector, labels: Mapping[str, str]) -> bool:
    """Returns whether the selector matches these labels. An empty selector matches nothing."""
    fields = selector.model_dump(by_alias=True)
    return any(fields.values()) and label_selectors.matches_selector(fields, labels)


def format_selector(selector: PodSelector) -> str:
    """Formats a label selector in the syntax of `kubectl -l`, such as `app=db,tier in (a,b)`."""
    return label_selectors.format_selector(selector.model_dump(by_alias=True))


def check_namespace(name: str, namespace: Mapping[str, Any] | None) -> None:
    """Raises Unsuitable unless the namespace has opted in to faults. `namespace` is None if it is unknown."""
    labels = ((namespace or {}).get("metadata") or {}).get("labels") or {}
    if labels.get(CHAOS) != "enabled":
        raise Unsuitable(
            "NamespaceNotEnabled",
            f"faults are not allowed in namespace {name}: to allow them, `kubectl label namespace {name} "
            f"{CHAOS}=enabled`",
        )


def check_selector(spec: ExistingSystemSpec) -> None:
    """Raises Unsuitable for a selector under which a failover would change who is a member."""
    for label, value in spec.selector.match_labels.items():
        if spec.speaks == "postgres" and label in _ROLE_LABELS and value in ("master", "primary", "replica"):
            raise Unsuitable(
                "MovingLabel",
                f"the label {label}={value} moves at a failover: select the primary and its replicas by "
                "labels that stay, such as cluster-name (Patroni), or cnpg.io/cluster with "
                "cnpg.io/podRole: instance",
            )


def find_external_pods(
    system: ExistingSystem, pods: Sequence[Pod], stateful_sets: Sequence[StatefulSet]
) -> list[ExternalPod]:
    """Returns the system's members among the pods of its namespace, in order. Raises Unsuitable.

    Pods that a StatefulSet is about to create are included, so a pod that is briefly missing stays a member.
    """
    name = system.metadata.namespace
    selector = system.spec.selector
    existing = {pod["metadata"]["name"]: pod for pod in pods if not _is_over(pod)}
    planned: dict[str, Pod] = {}
    for stateful_set in stateful_sets:
        planned |= {pod["metadata"]["name"]: pod for pod in _list_planned_pods(stateful_set)}
    selected = [pod for pod in (planned | existing).values() if matches_selector(selector, get_labels(pod))]
    if not selected and any(
        is_terminating(pod) and matches_selector(selector, get_labels(pod)) for pod in pods
    ):
        raise Unsuitable(
            TERMINATING,
            (
                f"all pods with the labels {format_selector(selector)} are terminating, "
                "and none has replaced them yet"
            ),
        )
    if not selected:
        raise Unsuitable(
            NOTHING_SELECTED,
            f"no pod in namespace {name} has the labels {format_selector(selector)}: "
            f"write those in spec.selector that `kubectl -n {name} get pods --show-labels` shows",
        )
    for pod in selected:
        _check_pod_allowed(pod)
    known = {member.name for member in system.status.members}
    if len(selected) > MAX_MEMBERS and known and find_superseded_pods(selected):
        # A rollout's surge pods become members as the old ones leave.
        selected = sorted(selected, key=lambda pod: pod["metadata"]["name"] not in known)[:MAX_MEMBERS]
    if len(selected) > MAX_MEMBERS:
        raise Unsuitable(
            "TooManyMembers",
            f"more than {MAX_MEMBERS} pods have the labels {format_selector(selector)}, which is too many "
            "members: add a label to spec.selector that only its members have",
        )
    return sorted(
        (_to_external_pod(pod, system.spec.client_port) for pod in selected),
        key=lambda member: split_ordinal(member.name),
    )


def is_selected(manifest: Mapping[str, Any], obj: Pod | StatefulSet) -> bool:
    """Returns whether the system with this raw manifest selects the pod, or the StatefulSet's pods.

    It does not check whether the lab may touch them.
    """
    if manifest["metadata"].get("namespace") != obj["metadata"].get("namespace"):
        return False
    pod = obj["spec"]["template"] if obj["kind"] == "StatefulSet" else obj
    try:
        selector = PodSelector.model_validate((manifest.get("spec") or {}).get("selector") or {})
    except ValueError:
        return False
    return matches_selector(selector, get_labels(pod))


def is_serving(pod: Pod) -> bool:
    """Returns whether a Service that selects the pod sends it traffic."""
    return not _is_over(pod) and is_pod_ready(pod)


def _list_planned_pods(stateful_set: StatefulSet) -> list[Pod]:
    """Returns minimal manifests of the pods that a StatefulSet should have; none if it is being deleted.

    The list stops at one more than `MAX_MEMBERS`.
    """
    if is_terminating(stateful_set):
        return []
    spec = stateful_set["spec"]
    template = stateful_set["spec"]["template"]
    first = int((spec.get("ordinals") or {}).get("start") or 0)
    count = min(int(spec.get("replicas", 1)), MAX_MEMBERS + 1)
    names = (f"{stateful_set['metadata']['name']}-{first + index}" for index in range(count))
    labels = get_labels(template)
    pod = template.get("spec")
    owners = [{"kind": "StatefulSet", "name": stateful_set["metadata"]["name"], "controller": True}]
    return [
        {"metadata": {"name": name, "labels": labels, "ownerReferences": owners}, "spec": pod}
        for name in names
    ]


def _check_pod_allowed(pod: Pod) -> None:
    """Raises Unsuitable for a pod on the host's network, of one of the lab's systems, or with too long a
    name.
    """
    name = pod["metadata"]["name"]
    labels = get_labels(pod)
    if (pod.get("spec") or {}).get("hostNetwork"):
        raise Unsuitable(
            "HostNetwork",
            f"pod {name} is on its node's own network, and a cut there would cut the node off: run it "
            "without hostNetwork, or write a selector that leaves it out",
        )
    kind = labels.get(SYSTEM_KIND)
    system = labels.get(SYSTEM_NAME)
    if kind and system:
        raise Unsuitable(
            "OwnSystem",
            f"pod {name} belongs to {kind} {system}, which the lab made: name that itself as the system of "
            f"loads and faults, {{kind: {kind}, name: {system}}}, and delete this ExistingSystem",
        )
    if len(name) > MAX_NAME_LENGTH:
        raise Unsuitable(
            "LongName",
            (
                f"pod {name} has a name too long for a fault: "
                f"give it one of at most {MAX_NAME_LENGTH} characters"
            ),
        )


def _is_over(pod: Pod) -> bool:
    """Returns whether the pod is being deleted, or has succeeded or failed."""
    return is_terminating(pod) or (pod.get("status") or {}).get("phase") in ("Succeeded", "Failed")


def _to_external_pod(pod: Pod, port: int) -> ExternalPod:
    """Extracts a member's address, readiness, start time, ports, workload and problem from its pod.

    A `port` of 0 means that clients come through a Service.
    """
    status = pod.get("status") or {}
    ports: list[Mapping[str, Any]] = []
    for container in list_containers(pod):
        ports += container.get("ports") or ()
    # Other containers may run beside the serving one, and restart independently.
    serving = _find_store_container(pod, port) if port else find_serving_container(pod)
    started_at = _get_started_at(get_container_status(pod, serving))
    if started_at and not port:
        # Behind a Service only faults know which container serves, so the start of any of them counts.
        started_at = max(
            _get_started_at(get_container_status(pod, name)) for name in list_container_names(pod)
        )
    problem = find_pod_problem(pod)
    return ExternalPod(
        name=pod["metadata"]["name"],
        address=status.get("podIP") or None,
        uid=pod["metadata"].get("uid", ""),
        started_at=started_at,
        ready=is_serving(pod),
        ports=tuple(
            f"{declared['containerPort']} ({declared['name']})"
            if declared.get("name")
            else str(declared["containerPort"])
            for declared in ports
        ),
        workload=find_workload(pod),
        image=get_container_spec(pod, serving).get("image", ""),
        problem=problem.message if problem else "",
    )


def _find_store_container(pod: Pod, port: int) -> str:
    """Returns the name of the container that runs the store.

    If no declared port identifies it, the commands decide: a Sentinel or a backup in the store's image may
    come first in the pod.
    """
    likeliest = get_container_spec(pod, find_serving_container(pod, client=ClientPort(port)))
    same_image = [
        container for container in list_containers(pod) if container.get("image") == likeliest.get("image")
    ]
    candidates = [] if likeliest.get("ports") else [likeliest, *same_image]
    return str(next(filter(starts_a_server, candidates), likeliest).get("name", ""))


def _get_started_at(container: Mapping[str, Any]) -> str:
    """Returns when the container with this status started, or an empty string if it is not running."""
    return ((container.get("state") or {}).get("running") or {}).get("startedAt") or ""
