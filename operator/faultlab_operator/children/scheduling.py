"""Puts a resource's scheduling fields into its pods, and spreads members over zones and nodes by default."""

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, Final

import msgspec

from faultlab_kube.merge_patch import apply_merge_patch
from faultlab_operator.children.common import Object
from faultlab_operator.errors import Blocked, Refused
from faultlab_operator.resources.scheduling import POD_FIELDS, Scheduling

if TYPE_CHECKING:
    from faultlab_operator.kube.client import KubeClient

INVALID_POD: Final = "InvalidPod"
"""The reason of a system or load that is blocked until its spec is corrected."""
MAX_SCHEDULING_BYTES: Final = 16 << 10
"""The limit on a pod's `POD_FIELDS` together, as JSON. A CRD cannot limit what it passes through."""

_NODE: Final = "kubernetes.io/hostname"
_SPREAD_WEIGHTS: Final = {"topology.kubernetes.io/zone": 100, _NODE: 20}
"""The default spread is an anti-affinity, which also works on nodes without a zone. Spread constraints would
ignore such nodes altogether."""


def schedule_pod(pod: Object, scheduling: Scheduling, selector: dict[str, str]) -> Object:
    """Returns a pod's spec with the fields of `scheduling`, except for its resources.

    `selector` selects the pods that a spread constraint counts if it names none. Kubernetes would count
    nothing, and so ignore the constraint.
    """
    fields = apply_merge_patch({}, scheduling.dump_scheduling())  # Drops the keys whose value is null.
    for constraint in fields.get("topologySpreadConstraints", ()):
        constraint.setdefault("labelSelector", {"matchLabels": selector})
    return pod | {name: fields[name] for name in POD_FIELDS if fields.get(name)}


def spread_members(pod: Object, selector: dict[str, str]) -> Object:
    """Returns a pod's spec with the default spread, unless it says how to place it among other pods."""
    affinity = pod.get("affinity", {})
    if "topologySpreadConstraints" in pod or affinity.keys() & {"podAffinity", "podAntiAffinity"}:
        return pod
    return pod | {"affinity": affinity | _build_anti_affinity(selector, _SPREAD_WEIGHTS)}


def build_node_spread(selector: dict[str, str]) -> Object:
    """Returns the affinity of members that were created without the spread over zones."""
    return _build_anti_affinity(selector, {_NODE: 100})


def postpone_spread(stateful_set: Object, live: Mapping[str, Any]) -> None:
    """Leaves the default spread out of the manifest, if the `live` StatefulSet's pods would restart for that
    alone. They get it with their next image or configuration.
    """
    selector = stateful_set["spec"]["selector"]["matchLabels"]
    template = stateful_set["spec"]["template"]
    live_template = live["spec"]["template"]
    live_affinity = live_template["spec"].get("affinity")
    if (
        template["spec"].get("affinity") == _build_anti_affinity(selector, _SPREAD_WEIGHTS)
        and live_affinity in (None, build_node_spread(selector))
        and _list_restart_causes(template) == _list_restart_causes(live_template)
    ):
        del template["spec"]["affinity"]
        if live_affinity:
            template["spec"]["affinity"] = live_affinity


def _list_restart_causes(template: Object) -> list[object]:
    """Returns the parts of a pod template that tell its versions apart, and that get no defaults."""
    pod = template["spec"]
    return [
        template["metadata"].get("annotations"),
        [container["image"] for container in pod["containers"]],
        [pod.get(name) for name in POD_FIELDS if name != "affinity"],
    ]


def _build_anti_affinity(selector: dict[str, str], weights: dict[str, int]) -> Object:
    """Returns an affinity that prefers the domains with the fewest selected pods, by topology key."""
    terms = [
        {
            "weight": weight,
            "podAffinityTerm": {"topologyKey": key, "labelSelector": {"matchLabels": selector}},
        }
        for key, weight in weights.items()
    ]
    return {"podAntiAffinity": {"preferredDuringSchedulingIgnoredDuringExecution": terms}}


async def check_pod(kube: KubeClient, child: Object) -> None:
    """Raises Blocked if a Pod, or the pod of a StatefulSet, is invalid or has an unknown field.

    The API server accepts some StatefulSets whose pods it refuses. A rollout would then delete a member that
    cannot come back. Raises KubeError.
    """
    metadata = child["metadata"]
    pod = child["spec"]
    if child["kind"] == "StatefulSet":
        claims = [{"name": claim["metadata"]["name"]} for claim in pod.get("volumeClaimTemplates", ())]
        pod = pod["template"]["spec"]
        pod = pod | {"volumes": [*pod["volumes"], *claims]}
    if len(msgspec.json.encode([pod.get(name) for name in POD_FIELDS])) > MAX_SCHEDULING_BYTES:
        limit = f"write at most {MAX_SCHEDULING_BYTES >> 10} KiB"
        raise Blocked(INVALID_POD, f"{', '.join(POD_FIELDS)} are too long together: {limit}")
    try:
        await kube.validate({"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": pod})
    except Refused as error:
        # Only validation begins with the kind. A quota or a policy may still admit the real pod.
        if error.server_message.startswith("Pod "):
            raise Blocked(INVALID_POD, error.server_message[:1024]) from error
