"""Builds a LockComparison's Service, servers, guard, dashboard and client pods. Pure."""

from typing import Final

from faultlab.contract.group import GroupConfig, GroupMember
from faultlab.contract.lock_reports import DashboardConfig
from faultlab.contract.locks import LockersConfig
from faultlab.contract.ports import ADMIN_PORT, CLIENT_PORT, LOCUST_PORT, PEER_PORT
from faultlab_kube.labels import REPLACEABLE_TAG
from faultlab_operator.children.common import (
    CONTAINER_SECURITY,
    POD_NAME_VARIABLE,
    POD_SECURITY,
    Object,
    build_child_labels,
    build_child_metadata,
    build_config_map,
    build_container_resources,
    build_http_probe,
    build_lab_container,
    build_pod_spec,
    build_ports,
    build_selector_labels,
    mount_config,
)
from faultlab_operator.children.load_token import build_token_variables
from faultlab_operator.children.members import (
    build_data_claim,
    build_headless_service,
    build_member_pod,
    build_stateful_set,
)
from faultlab_operator.children.scheduling import schedule_pod
from faultlab_operator.children.user_code import (
    build_code_data,
    build_requirements_env,
    convert_code,
    iter_code_mounts,
)
from faultlab_operator.core.images import DEFAULT_PULLS, PullPolicies
from faultlab_operator.resources.base import API_VERSION
from faultlab_operator.resources.containers import ResourceOverrides, Resources
from faultlab_operator.resources.scheduling import NO_SCHEDULING, Scheduling
from faultlab_operator.resources.user_code import Locustfile
from faultlab_operator.systems.locks.members import (
    CLIENTS,
    DASHBOARD,
    GUARD,
    HOLDER,
    IMAGES,
    PORTS,
    build_lock_url,
    get_dashboard_name,
    get_dashboard_pod_name,
    get_guard_name,
    get_host,
    get_locker_names,
    list_server_names,
)
from faultlab_operator.systems.locks.resource import Backend, LockComparison

APP: Final = "locks"
SERVER_USER: Final = 1000
"""The uid of the servers. Their images run as root, which the Pod Security level `restricted` forbids."""
_VOLUME_SIZE: Final = "1Gi"
_ETCD_COMPACTION_OPTIONS: Final = ("--auto-compaction-retention=5m", "--snapshot-count=2000", "--max-wals=1")
"""By default etcd keeps every revision, up to 100,000 entries in memory, and five log files of 64 MB."""


def build_labels(comparison: LockComparison, component: str) -> dict[str, str]:
    """Returns the labels of the comparison's child objects that belong to one component."""
    name = comparison.metadata.name
    return build_child_labels(APP, component, name, comparison.kind_name, name)


def build_server_children(
    comparison: LockComparison,
    image: str,
    pulls: PullPolicies = DEFAULT_PULLS,
    token: str = "",
    defaults: Scheduling = NO_SCHEDULING,
) -> list[Object]:
    """Returns the objects of a comparison's Service, guard, servers and dashboard, but not of its clients.

    `defaults` are the installation's for loads.
    """
    load = (comparison.spec.load or NO_SCHEDULING).with_defaults(defaults)
    metadata = comparison.metadata
    kind = comparison.kind_name
    selector = build_selector_labels(APP, "", metadata.name)
    del selector["app.kubernetes.io/component"]
    service = build_headless_service(
        build_child_metadata(metadata.name, kind, metadata, build_labels(comparison, APP)), selector
    )
    return [
        service,
        *_build_guard(comparison, image, pulls, load),
        *(_build_servers(comparison, backend) for backend in comparison.spec.backends),
        *_build_dashboard(comparison, image, pulls, token, load),
    ]


def build_client_children(
    comparison: LockComparison,
    image: str,
    pulls: PullPolicies = DEFAULT_PULLS,
    defaults: Scheduling = NO_SCHEDULING,
) -> list[tuple[Object, Object]]:
    """Returns a ConfigMap and its Pod for each backend's clients, and for its holder.

    A killed container restarts, and continues its history. One that has finished a history stays finished.
    """
    load = (comparison.spec.load or NO_SCHEDULING).with_defaults(defaults)
    children: list[tuple[Object, Object]] = []
    dashboard = f"{get_host(comparison, get_dashboard_pod_name(comparison.metadata.name))}:{PEER_PORT}"
    for backend in comparison.spec.backends:
        code = backend.lock_class.as_locustfile() if backend.lock_class else None
        for role, pod in get_locker_names(comparison.metadata.name, backend).items():
            labels = build_labels(comparison, role)
            kind = comparison.kind_name
            metadata = comparison.metadata
            config = _build_lockers_config(comparison, backend, role, pod)
            spec = _build_locker_pod(
                image, pulls, f"{pod}-config", config.clients, dashboard, load.resources, code
            )
            spec = schedule_pod(spec, load, build_selector_labels(APP, role, metadata.name))
            spec["restartPolicy"] = "Always" if comparison.is_standing else "OnFailure"
            config_map = build_config_map(f"{pod}-config", kind, metadata, labels, config)
            if code is not None:
                config_map["data"] |= build_code_data(code)
            pod_metadata = build_child_metadata(pod, kind, metadata, labels)
            manifest = {"apiVersion": "v1", "kind": "Pod", "metadata": pod_metadata, "spec": spec}
            children.append((config_map, manifest))
    return children


def _build_lockers_config(comparison: LockComparison, backend: Backend, role: str, pod: str) -> LockersConfig:
    """Returns the configuration of one client pod of a lock: the single holder, or the competing clients."""
    spec = comparison.spec
    is_holder = role == HOLDER
    steps = None if is_holder else spec.steps
    if is_holder:
        clients = 1
    elif steps is None:
        clients = spec.clients
    else:
        clients = max(steps.clients)
    timing = spec.holder if is_holder else spec
    return LockersConfig(
        name=pod,
        backend=backend.name,
        url=build_lock_url(comparison, backend),
        guard=f"{get_host(comparison, get_guard_name(comparison.metadata.name))}:{CLIENT_PORT}",
        clients=clients,
        steps=() if steps is None else tuple(steps.clients),
        step_ms=0 if steps is None else round(steps.every.ms),
        turn=spec.backends.index(backend),
        locks=len(spec.backends),
        lease_ms=round(spec.lease.ms),
        work_ms=round(timing.work_per_hold.ms),
        rest_ms=round(timing.rest.ms),
        after_ms=round(spec.holder.after.ms) if is_holder else 0,
        extend=spec.holder.extend if is_holder else True,
        data_dir="/data",
        record=spec.record is not False,
        code=convert_code(backend.lock_class.as_locustfile()) if backend.lock_class else None,
    )


def _build_guard(
    comparison: LockComparison, image: str, pulls: PullPolicies, load: Scheduling
) -> list[Object]:
    """Builds the guard's ConfigMap and StatefulSet, as a group with a single member."""
    metadata = comparison.metadata
    kind = comparison.kind_name
    labels = build_labels(comparison, GUARD)
    name = f"{metadata.name}-{GUARD}"
    pod = get_guard_name(metadata.name)
    member = GroupMember(pod, get_host(comparison, pod), role=GUARD)
    files = [mount_config(f"{name}-config")]
    resources = Resources.model_validate(load.dump_scheduling().get("resources", {}))
    spec = build_member_pod(GUARD, image, pulls, files, resources, 2)
    spec["volumes"].append({"name": "data", "emptyDir": {}})
    config = GroupConfig(metadata.name, (member,))
    return [
        build_config_map(f"{name}-config", kind, metadata, labels, config),
        _build_component(comparison, GUARD, 1, spec, load),
    ]


def _build_dashboard(
    comparison: LockComparison, image: str, pulls: PullPolicies, token: str, load: Scheduling
) -> list[Object]:
    """Builds the ConfigMap and StatefulSet of Locust's dashboard. It writes no history, so it may restart."""
    metadata = comparison.metadata
    labels = build_labels(comparison, DASHBOARD)
    backends = {}
    for backend in comparison.spec.backends:
        for pod_name in get_locker_names(metadata.name, backend).values():
            backends[pod_name] = backend.name
    config_name = f"{get_dashboard_name(metadata.name)}-config"
    container = {
        **build_lab_container(DASHBOARD, image, pulls, "faultlab-node", "lock-dashboard"),
        "env": build_token_variables(token),
        # The pod gets its DNS name only if it has one of the Service's named ports.
        "ports": build_ports(web=LOCUST_PORT, peer=PEER_PORT),
        "resources": build_container_resources(
            load.resources, requests={"cpu": "50m", "memory": "96Mi"}, limits={"memory": "512Mi"}
        ),
        "readinessProbe": build_http_probe("/faultlab/status", "web", period_s=1, failures=3, timeout_s=2),
    }
    pod = build_pod_spec(container, [mount_config(config_name)], 2, {"tmp": {}})
    config = DashboardConfig(metadata.name, metadata.namespace, backends)
    return [
        build_config_map(config_name, comparison.kind_name, metadata, labels, config),
        _build_component(comparison, DASHBOARD, 1, pod, load),
    ]


def _build_servers(comparison: LockComparison, backend: Backend) -> Object:
    """Returns the RaftCluster or the StatefulSet that runs a backend's servers."""
    if backend.type == "raft":
        metadata = comparison.metadata
        return {
            "apiVersion": API_VERSION,
            "kind": "RaftCluster",
            "metadata": build_child_metadata(
                f"{metadata.name}-{backend.name}",
                comparison.kind_name,
                metadata,
                build_labels(comparison, backend.name),
            ),
            "spec": {"replicas": backend.count, **comparison.spec.dump_scheduling()},
        }
    command = (
        _build_etcd_command(comparison, backend) if backend.type == "etcd" else _build_redis_command(backend)
    )
    port = PORTS[backend.type]
    probe: Object = {"tcpSocket": {"port": port}, "periodSeconds": 1}
    if backend.type == "etcd":
        probe = {"httpGet": {"path": "/health?serializable=true", "port": port}, "periodSeconds": 1}
    container = {
        "name": "server",
        "image": IMAGES[backend.type],
        "imagePullPolicy": "IfNotPresent",
        "command": command,
        "env": [POD_NAME_VARIABLE],
        "ports": build_ports(client=port),
        "resources": build_container_resources(
            comparison.spec.resources, requests={"cpu": "50m", "memory": "32Mi"}, limits={"memory": "512Mi"}
        ),
        "securityContext": {**CONTAINER_SECURITY, "runAsUser": SERVER_USER},
        "readinessProbe": probe,
    }
    claim = None
    # etcd refuses a known member that comes back empty, and a Redis with persistence has promised its keys.
    if backend.type == "etcd" or backend.persistence != "none":
        claim = build_data_claim(build_labels(comparison, backend.name), _VOLUME_SIZE, None)
    spec = build_pod_spec(container, (), 2, {"data": None if claim else {}, "tmp": {}})
    spec["securityContext"] = POD_SECURITY | dict.fromkeys(
        ("runAsUser", "runAsGroup", "fsGroup"), SERVER_USER
    )
    servers = _build_component(comparison, backend.name, backend.count, spec, comparison.spec, claim)
    # Not on the pods, whose template must not change: that would restart the servers.
    tag = IMAGES[backend.type].rpartition(":")[2]
    servers["metadata"]["labels"] = {**servers["metadata"]["labels"], REPLACEABLE_TAG: tag}
    return servers


def _build_redis_command(backend: Backend) -> list[str]:
    """Returns the command of a Redis server. The servers are independent, and know nothing of each other."""
    persistence_options = ["--appendonly", "no"]
    if backend.persistence != "none":
        persistence_options = ["--appendonly", "yes", "--appendfsync", backend.persistence]
    return ["redis-server", "--dir", "/data", "--protected-mode", "no", "--save", "", *persistence_options]


def _build_etcd_command(comparison: LockComparison, backend: Backend) -> list[str]:
    """Returns the command that starts an etcd server as a member of the backend's static cluster."""
    names = list_server_names(comparison.metadata.name, backend)
    peers = ",".join(f"{name}=http://{get_host(comparison, name)}:2380" for name in names)
    own_host = f"$(POD_NAME).{comparison.metadata.name}.{comparison.metadata.namespace}.svc"
    return [
        "etcd",
        "--name=$(POD_NAME)",
        "--data-dir=/data/etcd",  # below the mount, for a mode that no mounted folder has
        "--listen-client-urls=http://0.0.0.0:2379",
        f"--advertise-client-urls=http://{own_host}:2379",
        "--listen-peer-urls=http://0.0.0.0:2380",
        f"--initial-advertise-peer-urls=http://{own_host}:2380",
        f"--initial-cluster={peers}",
        *(_ETCD_COMPACTION_OPTIONS if comparison.spec.record is False else ()),
    ]


def _build_component(
    comparison: LockComparison,
    component: str,
    replicas: int,
    pod: Object,
    scheduling: Scheduling,
    data_claim: Object | None = None,
) -> Object:
    """Returns the StatefulSet of the guard, the dashboard or a backend's servers."""
    metadata = comparison.metadata
    labels = build_labels(comparison, component)
    return build_stateful_set(
        build_child_metadata(f"{metadata.name}-{component}", comparison.kind_name, metadata, labels),
        service_name=metadata.name,
        replicas=replicas,
        selector=build_selector_labels(APP, component, metadata.name),
        pod=pod,
        scheduling=scheduling,
        data_claim=data_claim,
    )


def _build_locker_pod(
    image: str,
    pulls: PullPolicies,
    config: str,
    clients: int,
    dashboard: str,
    resources: ResourceOverrides | None,
    code: Locustfile | None,
) -> Object:
    """Returns the spec of a pod that runs lock clients, from the ConfigMap named `config`.

    `code` has the user's class, if the lock is one.
    """
    mounts = [mount_config(config)]
    memory_mib = 256 + 2 * clients
    if code is not None:
        image = code.image or image
        mounts += iter_code_mounts(code, config)
        memory_mib += 256  # for pip, and for the packages that it installs
    container = {
        **build_lab_container(CLIENTS, image, pulls, "faultlab-node", "lock-clients"),
        "args": ["--dashboard", dashboard],
        "ports": build_ports(admin=ADMIN_PORT, web=LOCUST_PORT),
        "resources": build_container_resources(
            resources, requests={"cpu": "50m", "memory": "64Mi"}, limits={"memory": f"{memory_mib}Mi"}
        ),
        "readinessProbe": build_http_probe("/readyz", "admin", period_s=1, failures=2),
    }
    if code is not None:
        container["env"] = build_requirements_env(convert_code(code))
    return build_pod_spec(container, mounts, 5, {"data": {}, "tmp": {}})
