"""The pod's status computed from its containers' states. Pure."""

from collections.abc import Sequence
from dataclasses import dataclass, field
from typing import Any, NamedTuple

from faultlab_embedded.kinds.conditions import get_conditions
from faultlab_embedded.kinds.pods import get_qos_class
from faultlab_embedded.kinds.podspec import list_all_containers
from faultlab_embedded.schema.times import now_rfc3339
from faultlab_kube.objects import Object

IMAGE_SUBSTITUTED = "ImageSubstituted"
"""The Event and the condition of a pod that runs another version than an image's tag names."""

DEADLINE_EXCEEDED = ("DeadlineExceeded", "Pod was active on the node longer than the specified deadline")
"""Reason and message of a pod that has outlived its activeDeadlineSeconds."""


def build_waiting_state(reason: str, message: str = "") -> dict[str, Any]:
    """Builds a container's `waiting` state, for before its first run or between two runs."""
    body = {"reason": reason}
    if message:
        body["message"] = message
    return {"waiting": body}


_CREATING = build_waiting_state("ContainerCreating")
_FINAL_PHASE_REASONS = {"Succeeded": "PodCompleted", "Failed": "PodFailed"}
"""The final phases, and the reason that each gives for not being ready."""


@dataclass(slots=True)
class ContainerState:
    """One container as the node knows it; `state` and `last` are ContainerStates as on the wire."""

    name: str
    image: str
    sidecar: bool = False
    """An init container that keeps running beside the pod's containers."""
    state: dict[str, Any] = field(default_factory=lambda: build_waiting_state("ContainerCreating"))
    last: dict[str, Any] = field(default_factory=dict)
    container_id: str = ""
    user: tuple[int, int] | None = None
    """The user and group ID of the latest run."""
    restarts: int = 0
    started: bool = False
    """Whether the container is running and has passed its startup probe, if it has one."""
    ready: bool = False
    final: bool = False
    """Whether the container has terminated and will not be restarted."""
    substitution: str = ""
    """Explains why the program's version differs from the image's tag; empty if it does not."""

    @property
    def running(self) -> bool:
        return "running" in self.state

    @property
    def succeeded(self) -> bool:
        """Whether the container has exited with code 0 and will not be restarted."""
        return self.final and self.state.get("terminated", {}).get("exitCode") == 0

    @property
    def lets_next_start(self) -> bool:
        """Whether the containers after this init container may start."""
        return self.started if self.sidecar else self.succeeded

    @property
    def has_run(self) -> bool:
        """Whether the container is running or has run, as opposed to waiting for its first start."""
        return "waiting" not in self.state or bool(self.last)

    def to_wire(self, container: Object) -> dict[str, Any]:
        """Builds the container's entry in `containerStatuses`. `container` is its spec."""
        wire: dict[str, Any] = {
            "name": self.name,
            "image": self.image,
            "imageID": f"embedded://{self.image}" if self.container_id else "",
            "restartCount": self.restarts,
            "ready": self.ready,
            "started": self.started,
            "state": self.state,
            "lastState": self.last,
        }
        resources = container.get("resources") or {}
        if self.container_id:
            wire |= {"containerID": f"embedded://{self.container_id}", "resources": resources}
            if requests := resources.get("requests"):
                wire["allocatedResources"] = requests
        if self.user:
            uid, gid = self.user
            wire["user"] = {"linux": {"uid": uid, "gid": gid, "supplementalGroups": [gid]}}
        if mounts := container.get("volumeMounts"):
            wire["volumeMounts"] = [_build_mount_status(mount) for mount in mounts]
        return wire


def _build_mount_status(mount: Object) -> dict[str, Any]:
    """Returns a volume mount's entry in a container's status, including whether it is read-only."""
    status = {"name": mount["name"], "mountPath": mount["mountPath"]}
    if mount.get("readOnly"):
        recursive = "Enabled" if mount.get("recursiveReadOnly") in ("Enabled", "IfPossible") else "Disabled"
        status |= {"readOnly": True, "recursiveReadOnly": recursive}
    return status


def compute_phase(init: Sequence[ContainerState], main: Sequence[ContainerState]) -> str:
    """Computes the pod's phase from its containers' states, as the kubelet does."""
    # A pod has not ended before its sidecars have, but how they ended does not count.
    if not any(state.running for state in init if state.sidecar):
        if any(state.final and not state.succeeded for state in init if not state.sidecar):
            return "Failed"
        if all(state.final for state in main):
            return "Succeeded" if all(state.succeeded for state in main) else "Failed"
    return "Running" if all(state.has_run for state in main) else "Pending"


def build_pod_status(
    pod: Object,
    init: Sequence[ContainerState],
    main: Sequence[ContainerState],
    *,
    pod_ip: str,
    host_ip: str,
    more_ips: Sequence[str] = (),
    start_time: str,
    expired: bool = False,
) -> dict[str, Any]:
    """Builds a pod's status. Conditions keep their transition time if their status is unchanged.

    `init` and `main` are in the spec's order. Like the kubelet, the status keeps that order for init
    containers and sorts the others by name. `more_ips` are the pod's addresses in the other IP families.
    `expired` means that the pod was stopped at its deadline.
    """
    pod_phase = "Failed" if expired else compute_phase(init, main)
    spec = pod["spec"]
    specs = {container["name"]: container for container in list_all_containers(spec)}

    def build_container_status(state: ContainerState) -> dict[str, Any]:
        wire = state.to_wire(specs.get(state.name, {}))
        if init and wire["state"] == _CREATING:
            wire["state"] = build_waiting_state("PodInitializing")
        return wire

    containers_ready = _build_containers_ready_condition(pod_phase, init, main)
    conditions = [
        _Condition("PodReadyToStartContainers", bool(pod_ip) and pod_phase not in _FINAL_PHASE_REASONS),
        _build_initialized_condition(pod_phase, init, main),
        _build_ready_condition(pod, containers_ready),
        containers_ready,
        _Condition("PodScheduled", True),
    ]
    if substitutions := "\n".join(sorted({state.substitution for state in (*init, *main)} - {""})):
        conditions.append(_Condition(IMAGE_SUBSTITUTED, True, "NearestVersion", substitutions))
    status: dict[str, Any] = {
        "observedGeneration": _get_generation(pod),
        "phase": pod_phase,
        "conditions": _merge_conditions(pod, conditions),
        "hostIP": host_ip,
        "hostIPs": [{"ip": host_ip}],
        "startTime": start_time,
        "qosClass": get_qos_class(spec),
        "containerStatuses": [
            build_container_status(state) for state in sorted(main, key=lambda container: container.name)
        ],
    }
    if expired:
        status["reason"], status["message"] = DEADLINE_EXCEEDED
    if pod_ip:
        status["podIP"] = pod_ip
        status["podIPs"] = [{"ip": address} for address in (pod_ip, *more_ips)]
    if init:
        # An ordinary init container is ready once it has done its work.
        status["initContainerStatuses"] = [
            {**build_container_status(state), "ready": state.ready if state.sidecar else state.succeeded}
            for state in init
        ]
    return status


class _Condition(NamedTuple):
    kind: str
    is_true: bool
    reason: str = ""
    message: str = ""


def _build_initialized_condition(
    pod_phase: str, init: Sequence[ContainerState], main: Sequence[ContainerState]
) -> _Condition:
    """Returns the Initialized condition, which is false while init containers hold up the others."""
    if pod_phase == "Succeeded":
        return _Condition("Initialized", True, "PodCompleted")
    incomplete = [state.name for state in init if not state.lets_next_start]
    # A sidecar that restarts later does not make the pod uninitialized again.
    if not incomplete or any(state.container_id for state in main):
        return _Condition("Initialized", True)
    message = f"containers with incomplete status: [{' '.join(incomplete)}]"
    return _Condition("Initialized", False, "ContainersNotInitialized", message)


def _build_containers_ready_condition(
    pod_phase: str, init: Sequence[ContainerState], main: Sequence[ContainerState]
) -> _Condition:
    """Returns the ContainersReady condition: true if the pod is live and all its containers are ready.

    Sidecars count, and other init containers do not.
    """
    if pod_phase in _FINAL_PHASE_REASONS:
        return _Condition("ContainersReady", False, _FINAL_PHASE_REASONS[pod_phase])
    sidecars = [state for state in init if state.sidecar]
    if unready := [state.name for state in (*sidecars, *main) if not state.ready]:
        message = f"containers with unready status: [{' '.join(unready)}]"
        return _Condition("ContainersReady", False, "ContainersNotReady", message)
    return _Condition("ContainersReady", True)


def _build_ready_condition(pod: Object, containers_ready: _Condition) -> _Condition:
    """Builds the Ready condition, which needs ready containers and all of the pod's readinessGates."""
    if not containers_ready.is_true:
        return containers_ready._replace(kind="Ready")
    existing = get_conditions(pod)
    unmet_gates: list[str] = []
    for gate in pod["spec"].get("readinessGates") or ():
        kind = gate["conditionType"]
        if kind not in existing:
            unmet_gates.append(f'corresponding condition of pod readiness gate "{kind}" does not exist.')
        elif existing[kind]["status"] != "True":
            unmet_gates.append(
                f'the status of pod readiness gate "{kind}" is not "True", but {existing[kind]["status"]}'
            )
    if unmet_gates:
        return _Condition("Ready", False, "ReadinessGatesNotReady", ", ".join(unmet_gates))
    return _Condition("Ready", True)


def _get_generation(pod: Object) -> int:
    """Returns the pod's `metadata.generation`, which defaults to 1."""
    return int(pod["metadata"].get("generation", 1))


def _merge_conditions(pod: Object, computed: Sequence[_Condition]) -> list[dict[str, Any]]:
    """Returns the pod's conditions: those that others wrote, followed by the node's own `computed` ones.

    A condition keeps its transition time while its status is unchanged.
    """
    before = get_conditions(pod)
    own_types = {IMAGE_SUBSTITUTED, *(own.kind for own in computed)}
    conditions = [existing for kind, existing in before.items() if kind not in own_types]
    for kind, is_true, reason, message in computed:
        value = "True" if is_true else "False"
        old = before.get(kind, {})
        changed = old.get("status") != value
        condition = {
            "type": kind,
            "observedGeneration": _get_generation(pod),
            "status": value,
            "lastProbeTime": None,
            "lastTransitionTime": now_rfc3339()
            if changed
            else old.get("lastTransitionTime") or now_rfc3339(),
        }
        if reason:
            condition["reason"] = reason
        if message:
            condition["message"] = message
        conditions.append(condition)
    return conditions
