"""Table columns of the built-in kinds, worded as kubectl users know them
(kubernetes/pkg/printers/internalversion)."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from datetime import UTC, datetime
from typing import Any

import msgspec

from faultlab_embedded.kinds.ages import format_age, format_duration
from faultlab_embedded.kinds.conditions import get_condition
from faultlab_embedded.kinds.podcolumns import format_pod_ready, format_pod_restarts, format_pod_status
from faultlab_embedded.schema.jsonpath import find_all
from faultlab_embedded.store.strategy import Object
from faultlab_kube.label_selectors import format_selector
from faultlab_kube.objects import get_labels

CellFunction = Callable[[Object], Any]


@dataclass(frozen=True, slots=True)
class Column:
    """A Table column. A column with `priority` 1 is shown only with `-o wide`."""

    name: str
    value: CellFunction
    type: str = "string"
    priority: int = 0
    format: str = ""
    description: str = ""

    def to_definition(self) -> Object:
        """Returns the column's entry in a Table's `columnDefinitions`."""
        return {
            "name": self.name,
            "type": self.type,
            "format": self.format,
            "description": self.description,
            "priority": self.priority,
        }


def make_custom_column(definition: Mapping[str, Any]) -> Column:
    """Builds a column from an entry of a CRD's additionalPrinterColumns."""
    kind = definition["type"]
    return Column(
        definition["name"],
        _make_path_cell(definition["jsonPath"], _CONVERT.get(kind, str)),
        # Dates are shown as ages, which are text.
        type="date" if kind == "date" else kind,
        priority=definition.get("priority", 0),
        format=definition.get("format", ""),
        description=definition.get("description")
        or f"Custom resource definition column (in JSONPath format): {definition['jsonPath']}",
    )


def make_age_column(kind: str = "string") -> Column:
    """Builds the Age column. Custom resources give it the type `date`."""
    return Column("Age", lambda obj: format_age(obj["metadata"].get("creationTimestamp")), type=kind)


NAME = Column("Name", lambda obj: obj["metadata"]["name"], format="name", description="The object's name")


def _format_text(value: Any) -> str:
    """Returns a string unchanged, and any other value as JSON."""
    if isinstance(value, bool):
        return "true" if value else "false"
    return value if isinstance(value, str) else msgspec.json.encode(value).decode()


_CONVERT: dict[str, Callable[[Any], Any]] = {
    "string": _format_text,
    "date": format_age,
    "integer": int,
    "number": float,
    "boolean": bool,
}


def _make_path_cell(text: str, convert: Callable[[Any], Any] = _format_text) -> CellFunction:
    """Returns a cell function that converts the first match of a JSONPath, or gives None."""

    def get_cell(obj: Object) -> Any:
        found = find_all(text, obj)
        return convert(found[0]) if found and found[0] is not None else None

    return get_cell


def _make_int_cell(path: str) -> CellFunction:
    """Returns a cell function that reads an integer at a JSONPath, 0 by default."""
    return lambda obj: int((find_all(path, obj) or [0])[0] or 0)


def _make_list_cell(path: str) -> CellFunction:
    """Returns a cell function that joins all matches of a JSONPath, or gives `<none>`."""
    return lambda obj: ",".join(map(str, find_all(path, obj))) or "<none>"


def _make_count_cell(path: str) -> CellFunction:
    """Returns a cell function that gives the length of the collection at a JSONPath."""
    return lambda obj: len((find_all(path, obj) or [()])[0] or ())


def _format_selector(obj: Object) -> str:
    """Returns the selector as `kubectl -l` takes it, or "<none>"."""
    return format_selector(obj["spec"].get("selector") or {}) or "<none>"


def _make_container_columns(spec: Callable[[Object], Object]) -> tuple[Column, Column]:
    """Returns the wide columns Containers and Images, given a function that finds the pod spec."""

    def join_field(field: str) -> CellFunction:
        return lambda obj: ",".join(container[field] for container in spec(obj)["containers"])

    return Column("Containers", join_field("name"), priority=1), Column(
        "Images", join_field("image"), priority=1
    )


def _get_template_spec(obj: Object) -> Object:
    """Returns the pod spec in a workload's template."""
    spec: Object = obj["spec"]["template"]["spec"]
    return spec


def _format_service_ports(obj: Object) -> str:
    """Returns a Service's ports as "80/TCP,53/UDP", or "<none>"."""
    return ",".join(_format_service_port(port) for port in obj["spec"].get("ports") or []) or "<none>"


def _format_service_port(port: Object) -> str:
    """Returns "80/TCP", or "80:30080/TCP" if the port has a node port."""
    node = f":{port['nodePort']}" if port.get("nodePort") else ""
    return f"{port['port']}{node}/{port.get('protocol', 'TCP')}"


def _format_service_selector(obj: Object) -> str:
    """Returns a Service's selector as "key=value,key=value", or "<none>"."""
    return format_selector({"matchLabels": obj["spec"].get("selector")}) or "<none>"


def _format_endpoints(obj: Object) -> str:
    """Returns an abbreviated list of the ready addresses as "ip:port", or "<none>"."""
    targets: list[str] = []
    for subset in obj.get("subsets") or []:
        for port in subset.get("ports") or [None]:
            for address in subset.get("addresses") or []:
                target = f"{address['ip']}:{port['port']}" if port else address["ip"]
                targets.append(target)
    return _abbreviate(targets, "<none>")


def _abbreviate(values: list[str], placeholder: str) -> str:
    """Joins the first three values and counts the rest, or returns `placeholder` if there are none."""
    more = f" + {len(values) - 3} more..." if len(values) > 3 else ""
    return ",".join(values[:3]) + more if values else placeholder


def _format_slice_ports(obj: Object) -> str:
    """Returns an abbreviated list of an EndpointSlice's port numbers, or "<unset>"."""
    return _abbreviate([str(port.get("port", "*")) for port in obj.get("ports") or []], "<unset>")


def _format_slice_endpoints(obj: Object) -> str:
    """Returns an abbreviated list of an EndpointSlice's addresses, or "<unset>"."""
    addresses: list[str] = []
    for endpoint in obj.get("endpoints") or []:
        addresses += endpoint["addresses"]
    return _abbreviate(addresses, "<unset>")


def _format_node_status(obj: Object) -> str:
    """Returns Ready, NotReady or Unknown, followed by ",SchedulingDisabled" for a cordoned node."""
    state = "Unknown"
    if ready := get_condition(obj, "Ready"):
        state = "Ready" if ready["status"] == "True" else "NotReady"
    return f"{state},SchedulingDisabled" if obj.get("spec", {}).get("unschedulable") else state


def _format_node_roles(obj: Object) -> str:
    """Returns the roles in a node's `node-role.kubernetes.io/` labels, or "<none>"."""
    prefix = "node-role.kubernetes.io/"
    labels = get_labels(obj)
    return ",".join(sorted(key.removeprefix(prefix) for key in labels if key.startswith(prefix))) or "<none>"


def _format_event_last_seen(obj: Object) -> str:
    """Returns the age of the event's latest occurrence."""
    series = obj.get("series") or {}
    return format_age(series.get("lastObservedTime") or obj.get("lastTimestamp") or obj.get("eventTime"))


def _format_event_object(obj: Object) -> str:
    """Returns the object that the event is about, as "kind/name"."""
    involved = obj["involvedObject"]
    return f"{involved.get('kind', '').lower()}/{involved.get('name', '')}"


def _format_completions(obj: Object) -> str:
    """Returns a Job's succeeded and required pods, such as "2/3", or "0/1 of 4" for a work queue."""
    spec = obj["spec"]
    status = obj.get("status", {})
    if spec.get("completions") is not None:
        return f"{status.get('succeeded', 0)}/{spec['completions']}"
    parallelism = spec.get("parallelism", 0)
    return f"{status.get('succeeded', 0)}/1" + (f" of {parallelism}" if parallelism > 1 else "")


def _format_job_status(obj: Object) -> str:
    """Returns Complete, Failed, Suspended, Terminating or Running."""
    for condition in obj.get("status", {}).get("conditions") or []:
        if condition["status"] == "True" and condition["type"] in ("Complete", "Failed", "Suspended"):
            return str(condition["type"])
    return "Terminating" if "deletionTimestamp" in obj["metadata"] else "Running"


def _format_job_duration(obj: Object) -> str:
    """Returns how long the Job took or has been running, or an empty string if it has not started."""
    status = obj.get("status", {})
    if not status.get("startTime"):
        return ""
    start = datetime.fromisoformat(status["startTime"])
    end = status.get("completionTime")
    stop = datetime.fromisoformat(end) if end else datetime.now(UTC)
    return format_duration((stop - start).total_seconds())


def _format_claim_status(obj: Object) -> str:
    """Returns the claim's phase, or "Terminating" if the claim is being deleted."""
    if "deletionTimestamp" in obj["metadata"]:
        return "Terminating"
    return str(obj.get("status", {}).get("phase", ""))


_ACCESS_MODES = {
    "ReadWriteOnce": "RWO",
    "ReadOnlyMany": "ROX",
    "ReadWriteMany": "RWX",
    "ReadWriteOncePod": "RWOP",
}


def _format_access_modes(obj: Object) -> str:
    """Returns the access modes in a claim's status, abbreviated and separated by commas."""
    return ",".join(_ACCESS_MODES.get(mode, mode) for mode in obj.get("status", {}).get("accessModes") or [])


def _make_ready_cell(desired_path: str, ready_path: str) -> CellFunction:
    """Returns a function that formats an object's counts at the two paths as "ready/desired"."""
    get_desired = _make_int_cell(desired_path)
    get_ready = _make_int_cell(ready_path)
    return lambda obj: f"{get_ready(obj)}/{get_desired(obj)}"


def _make_subjects_cell(kind: str) -> CellFunction:
    """Returns a cell function that lists a binding's subjects of one kind; ServiceAccounts with namespace."""

    def get_cell(obj: Object) -> str:
        subjects = [subject for subject in obj.get("subjects") or () if subject["kind"] == kind]
        return ", ".join(
            f"{subject.get('namespace', '')}/{subject['name']}"
            if kind == "ServiceAccount"
            else subject["name"]
            for subject in subjects
        )

    return get_cell


AGE = make_age_column()
_CREATED_AT = Column("Created At", _make_path_cell(".metadata.creationTimestamp"), type="date")
_BINDING_COLUMNS = (
    Column("Role", lambda obj: f"{obj['roleRef']['kind']}/{obj['roleRef']['name']}"),
    AGE,
    Column("Users", _make_subjects_cell("User"), priority=1),
    Column("Groups", _make_subjects_cell("Group"), priority=1),
    Column("ServiceAccounts", _make_subjects_cell("ServiceAccount"), priority=1),
)
_POD_CONTAINERS = _make_container_columns(_get_template_spec)
_REPLICAS = ".spec.replicas"

BUILTIN_COLUMNS: dict[str, Sequence[Column]] = {
    "pods": (
        NAME,
        Column("Ready", format_pod_ready),
        Column("Status", format_pod_status),
        Column("Restarts", format_pod_restarts),
        AGE,
        Column("IP", _make_list_cell(".status.podIP"), priority=1),
        Column("Node", _make_list_cell(".spec.nodeName"), priority=1),
        Column("Nominated Node", _make_list_cell(".status.nominatedNodeName"), priority=1),
        Column("Readiness Gates", lambda _: "<none>", priority=1),
    ),
    "services": (
        NAME,
        Column("Type", _make_list_cell(".spec.type")),
        Column("Cluster-IP", _make_list_cell(".spec.clusterIP")),
        Column("External-IP", lambda obj: obj["spec"].get("externalName") or "<none>"),
        Column("Port(s)", _format_service_ports),
        AGE,
        Column("Selector", _format_service_selector, priority=1),
    ),
    "endpointslices.discovery.k8s.io": (
        NAME,
        Column("AddressType", _make_path_cell(".addressType")),
        Column("Ports", _format_slice_ports),
        Column("Endpoints", _format_slice_endpoints),
        AGE,
    ),
    "endpoints": (NAME, Column("Endpoints", _format_endpoints), AGE),
    "configmaps": (NAME, Column("Data", _make_count_cell(".data")), AGE),
    "secrets": (
        NAME,
        Column("Type", _make_list_cell(".type")),
        Column("Data", _make_count_cell(".data")),
        AGE,
    ),
    "namespaces": (NAME, Column("Status", _make_list_cell(".status.phase")), AGE),
    "nodes": (
        NAME,
        Column("Status", _format_node_status),
        Column("Roles", _format_node_roles),
        AGE,
        Column("Version", _make_list_cell(".status.nodeInfo.kubeletVersion")),
        Column(
            "Internal-IP", _make_list_cell('.status.addresses[?(@.type=="InternalIP")].address'), priority=1
        ),
        Column(
            "External-IP", _make_list_cell('.status.addresses[?(@.type=="ExternalIP")].address'), priority=1
        ),
        Column("OS-Image", _make_list_cell(".status.nodeInfo.osImage"), priority=1),
        Column("Kernel-Version", _make_list_cell(".status.nodeInfo.kernelVersion"), priority=1),
        Column("Container-Runtime", _make_list_cell(".status.nodeInfo.containerRuntimeVersion"), priority=1),
    ),
    "events": (
        Column("Last Seen", _format_event_last_seen),
        Column("Type", _make_path_cell(".type")),
        Column("Reason", _make_path_cell(".reason")),
        Column("Object", _format_event_object),
        Column("Subobject", _make_path_cell(".involvedObject.fieldPath"), priority=1),
        Column("Source", _make_path_cell(".source.component"), priority=1),
        Column("Message", lambda obj: str(obj.get("message", "")).strip()),
        Column(
            "First Seen",
            lambda obj: format_age(obj.get("firstTimestamp") or obj.get("eventTime")),
            priority=1,
        ),
        Column("Count", lambda obj: obj.get("count") or 1, type="integer", priority=1),
        Column("Name", lambda obj: obj["metadata"]["name"], priority=1, format="name"),
    ),
    "persistentvolumeclaims": (
        NAME,
        Column("Status", _format_claim_status),
        Column("Volume", _make_path_cell(".spec.volumeName")),
        Column("Capacity", _make_path_cell(".status.capacity.storage")),
        Column("Access Modes", _format_access_modes),
        Column("StorageClass", _make_path_cell(".spec.storageClassName")),
        Column("VolumeAttributesClass", lambda _: "<unset>"),
        AGE,
        Column("VolumeMode", _make_path_cell(".spec.volumeMode"), priority=1),
    ),
    "serviceaccounts": (NAME, Column("Secrets", _make_count_cell(".secrets")), AGE),
    "statefulsets.apps": (
        NAME,
        Column("Ready", _make_ready_cell(_REPLICAS, ".status.readyReplicas")),
        AGE,
        *_POD_CONTAINERS,
    ),
    "deployments.apps": (
        NAME,
        Column("Ready", _make_ready_cell(_REPLICAS, ".status.readyReplicas")),
        Column("Up-to-date", _make_int_cell(".status.updatedReplicas")),
        Column("Available", _make_int_cell(".status.availableReplicas")),
        AGE,
        *_POD_CONTAINERS,
        Column("Selector", _format_selector, priority=1),
    ),
    "replicasets.apps": (
        NAME,
        Column("Desired", _make_int_cell(_REPLICAS), type="integer"),
        Column("Current", _make_int_cell(".status.replicas"), type="integer"),
        Column("Ready", _make_int_cell(".status.readyReplicas"), type="integer"),
        AGE,
        *_POD_CONTAINERS,
        Column("Selector", _format_selector, priority=1),
    ),
    "daemonsets.apps": (
        NAME,
        Column("Desired", _make_int_cell(".status.desiredNumberScheduled"), type="integer"),
        Column("Current", _make_int_cell(".status.currentNumberScheduled"), type="integer"),
        Column("Ready", _make_int_cell(".status.numberReady"), type="integer"),
        Column("Up-to-date", _make_int_cell(".status.updatedNumberScheduled"), type="integer"),
        Column("Available", _make_int_cell(".status.numberAvailable"), type="integer"),
        Column("Node Selector", _make_list_cell(".spec.template.spec.nodeSelector")),
        AGE,
        *_POD_CONTAINERS,
        Column("Selector", _format_selector, priority=1),
    ),
    "controllerrevisions.apps": (
        NAME,
        Column("Controller", _make_list_cell(".metadata.ownerReferences[0].name")),
        Column("Revision", _make_int_cell(".revision")),
        AGE,
    ),
    "jobs.batch": (
        NAME,
        Column("Status", _format_job_status),
        Column("Completions", _format_completions),
        Column("Duration", _format_job_duration),
        AGE,
        *_POD_CONTAINERS,
        Column("Selector", _format_selector, priority=1),
    ),
    "leases.coordination.k8s.io": (NAME, Column("Holder", _make_path_cell(".spec.holderIdentity")), AGE),
    "poddisruptionbudgets.policy": (
        NAME,
        Column("Min Available", lambda obj: str(obj["spec"].get("minAvailable", "N/A"))),
        Column("Max Unavailable", lambda obj: str(obj["spec"].get("maxUnavailable", "N/A"))),
        Column("Allowed Disruptions", _make_int_cell(".status.disruptionsAllowed"), type="integer"),
        AGE,
    ),
    "storageclasses.storage.k8s.io": (
        NAME,
        Column("Provisioner", _make_path_cell(".provisioner")),
        Column("ReclaimPolicy", _make_list_cell(".reclaimPolicy")),
        Column("VolumeBindingMode", _make_list_cell(".volumeBindingMode")),
        Column("AllowVolumeExpansion", lambda obj: bool(obj.get("allowVolumeExpansion"))),
        AGE,
    ),
    "networkpolicies.networking.k8s.io": (
        NAME,
        Column(
            "Pod-Selector",
            lambda obj: _format_selector({"spec": {"selector": obj["spec"].get("podSelector")}}),
        ),
        AGE,
    ),
    "roles.rbac.authorization.k8s.io": (
        NAME,
        _CREATED_AT,
    ),
    "clusterroles.rbac.authorization.k8s.io": (
        NAME,
        _CREATED_AT,
    ),
    "rolebindings.rbac.authorization.k8s.io": (
        NAME,
        *_BINDING_COLUMNS,
    ),
    "clusterrolebindings.rbac.authorization.k8s.io": (
        NAME,
        *_BINDING_COLUMNS,
    ),
    "customresourcedefinitions.apiextensions.k8s.io": (
        NAME,
        _CREATED_AT,
    ),
}
