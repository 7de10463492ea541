"""Builds a LoadTest's ConfigMap and Pod.

The kubelet never restarts the load, because only the operator knows whether it has a history to spoil or has
been stopped. With `workerPods`, this Pod is only the master, and `worker_pods.py` makes the others from it.
"""

from collections.abc import Iterator, Mapping
from typing import Final, NamedTuple

import msgspec

from faultlab.contract.limit import FIRST_RATE
from faultlab.contract.load import (
    FOLLOW_MEMBERS,
    JOIN_KEY,
    PLANNED_MIXES,
    PROGRESS,
    Arrival,
    Keys,
    LoadConfig,
    LoadProgress,
    Locustfile,
    Mix,
    OwnClient,
    Shape,
    Spikes,
    Stage,
    Stop,
    Waves,
)
from faultlab.contract.locustfile.variables import (
    LOGIN_VARIABLES,
    SECRET_VARIABLES,
)
from faultlab.contract.member import PeerAddress
from faultlab.contract.ports import LOCUST_PORT, MASTER_PORT
from faultlab.contract.responses import NO_RESPONSE_BODIES
from faultlab.contract.timeouts import TIMEOUTS, Timeouts
from faultlab_operator.children.common import (
    POD_NAME_VARIABLE,
    Mount,
    Object,
    build_child_labels,
    build_child_metadata,
    build_config_map,
    build_container_resources,
    build_http_probe,
    build_lab_container,
    build_pod_spec,
    build_ports,
    mount_config,
)
from faultlab_operator.children.scheduling import schedule_pod
from faultlab_operator.children.user_code import (
    build_code_data,
    build_key_volume,
    build_requirements_env,
    convert_code,
    iter_code_mounts,
)
from faultlab_operator.common.load_pods import get_load_pod_name
from faultlab_operator.core.images import DEFAULT_PULLS, PullPolicies
from faultlab_operator.loads.client import resolve_weights
from faultlab_operator.loads.resource import LoadTest
from faultlab_operator.resources.duration import Duration
from faultlab_operator.resources.scheduling import NO_SCHEDULING, Scheduling
from faultlab_operator.systems.contract import DEFAULT_PROFILE, LoadProfile, Tls
from faultlab_operator.systems.external_pods import EXTERNAL_SYSTEM_KIND

APP: Final = "load"
COMPONENT: Final = "load"
LOGIN_FOLDER: Final = "/etc/faultlab/login"
TLS_FOLDER: Final = "/etc/faultlab/tls"
CA_FILE: Final = "ca.crt"
HISTORY_VOLUME_GIB: Final = 8
TERMINATION_GRACE_S: Final = 5
PROTOCOLS_WITH_LISTS: Final = ("faultlab", "sharded", "redis", "redis-cluster", "postgres")
PROTOCOL_WITH_SESSIONS: Final = "faultlab"
"""The protocol of stores that apply a write once, however often it is sent."""
COPY_KEY_PREFIX: Final = "env."
"""Prefixes the keys in a `SecretCopy`, so that the copy cannot be used as the Secret of a login."""
_NO_PROGRESS: Final = LoadProgress()


class SecretCopy(NamedTuple):
    """The Secret that the operator created for one load, and the variables in it."""

    name: str
    variables: tuple[str, ...]

    def to_env(self) -> list[Object]:
        """Returns the load container's `env` entries: the list of variables, then a Secret reference for
        each.
        """
        entries: list[Object] = [{"name": SECRET_VARIABLES, "value": ",".join(self.variables)}]
        for variable in self.variables:
            reference = {"name": self.name, "key": COPY_KEY_PREFIX + variable}
            entries.append({"name": variable, "valueFrom": {"secretKeyRef": reference}})
        return entries


def get_join_secret_name(load: LoadTest) -> str:
    """Returns the name of the Secret with the load's `JOIN_KEY`. An earlier load of this name had another."""
    return f"{load.metadata.name}-load-join-{load.metadata.uid[:8]}"


def _get_code_copy_name(load: LoadTest) -> str:
    """Returns the name of `build_code_copy`'s ConfigMap. The uid keeps it apart from the user's own."""
    return f"{load.metadata.name}-load-code-{load.metadata.uid[:8]}"


def build_code_copy(load: LoadTest, original: Mapping[str, Object]) -> Object:
    """Returns a copy of the user's ConfigMap, so that later worker pods run the master's code."""
    system = load.spec.system
    labels = build_child_labels(APP, COMPONENT, load.metadata.name, system.kind, system.name)
    metadata = build_child_metadata(_get_code_copy_name(load), "LoadTest", load.metadata, labels)
    files = {field: original[field] for field in ("data", "binaryData") if original.get(field)}
    return {"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, **files}


def choose_scheduling(load: LoadTest, defaults: Scheduling) -> Scheduling:
    """Returns the scheduling fields of the load's only pod, or of its master.

    The installation's `defaults` keep a history on a safe node, so a master prefers them to the load's own
    fields, which are for its worker pods.
    """
    if load.spec.worker_pods and defaults.dump_scheduling():
        return defaults
    return load.spec.with_defaults(defaults)


def build_load_resources(scheduling: Scheduling, processes: int) -> Object:
    """Returns the `resources` of a load's container, by default enough for this number of processes."""
    return build_container_resources(
        scheduling.resources,
        requests={"cpu": f"{100 * processes}m", "memory": "128Mi"},
        limits={"memory": f"{512 + 256 * processes}Mi"},
    )


def convert_arrival(load: LoadTest) -> Arrival:
    """Converts the spec's arrival to the load pod's format. A search needs a constant rate to begin with."""
    if (search := load.spec.find_limit) is not None:
        return Arrival(
            "constantRate", min(load.spec.arrival.operations_per_second or FIRST_RATE, search.max_rate)
        )
    return Arrival(load.spec.arrival.mode, load.spec.arrival.operations_per_second)


def convert_keys(load: LoadTest) -> Keys:
    """Converts the spec's keys; omitted fields take the defaults of `Keys`."""
    settings = load.spec.keys.model_dump(exclude_none=True, exclude={"prefix"})
    if (every := settings.pop("move_every", None)) is not None:
        settings["move_every_ms"] = round(Duration(every).ms)
    return Keys(**settings)


def convert_shape(load: LoadTest) -> Shape | None:
    """Converts the spec's steps, spikes and waves to the load pod's format; None without a shape."""
    shape = load.spec.shape
    if shape is None:
        return None
    spikes = shape.spikes
    waves = shape.waves
    stages: list[Stage] = []
    for step in shape.steps or ():
        duration_ms = None if step.duration is None else round(step.duration.ms)
        stages.append(Stage(step.times, duration_ms))
    pod_spikes = None
    if spikes is not None:
        pod_spikes = Spikes(spikes.times, round(spikes.every.ms), round(spikes.duration.ms))
    return Shape(
        steps=tuple(stages),
        spikes=pod_spikes,
        waves=None if waves is None else Waves(waves.times, round(waves.every.ms)),
    )


def convert_stop(load: LoadTest) -> Stop | None:
    """Converts the spec's stop conditions to the load pod's format; None if it has none."""
    stop = load.spec.stop
    if stop is None:
        return None
    return Stop(
        after_ms=None if stop.after is None else round(stop.after.ms),
        operations=stop.operations,
        error_rate=stop.error_rate,
        p99_ms=None if stop.p99 is None else stop.p99.ms,
        long_fork=bool(stop.long_fork),
    )


def convert_client(load: LoadTest, code: Locustfile | None) -> OwnClient | None:
    """Converts the spec's client to the load pod's format; None without a client, workload or `code`."""
    spec = load.spec
    if spec.client is None or spec.workload is None or code is None:
        return None
    return OwnClient(
        code,
        spec.workload,
        resolve_weights(spec.workload, spec.mix.model_dump()) if spec.mix else None,
        setup_timeout_ms=round(spec.client.setup_timeout.ms),
        final_read_timeout_ms=round(spec.client.final_read_timeout.ms),
    )


def build_load_config(
    load: LoadTest,
    members: tuple[PeerAddress, ...],
    seed: int,
    *,
    speaks: str = PROTOCOL_WITH_SESSIONS,
    profile: LoadProfile = DEFAULT_PROFILE,
    tls: Tls | None = None,
    options: Mapping[str, str] | None = None,
    secrets: SecretCopy | None = None,
    restarts: int = 0,
) -> LoadConfig:
    """Builds the load pod's configuration. `seed` is used if the spec has none.

    `restarts` is the number of the load's earlier pods. `build_load_children` explains the other parameters.
    """
    spec = load.spec
    user_code = spec.own_code
    code = None if user_code is None else convert_code(user_code, secrets.variables if secrets else ())
    return LoadConfig(
        name=load.metadata.name,
        members=members,
        users=spec.users,
        workers=spec.workers,
        worker_pods=spec.worker_pods,
        arrival=convert_arrival(load),
        mix=choose_mix(load, speaks),
        planned_mixes=_read_planned_mixes(load),
        keys=convert_keys(load),
        operation_timeout_ms=round(spec.operation_timeout.ms),
        retries=spec.retries,
        sessions=spec.sessions and speaks == PROTOCOL_WITH_SESSIONS,
        login_dir=LOGIN_FOLDER if secrets and code is None else None,
        record=spec.record,
        seed=spec.seed if spec.seed is not None else seed,
        key_prefix=_choose_key_prefix(load, restarts),
        speaks=speaks,
        reads=spec.reads,
        shape=convert_shape(load),
        stop=convert_stop(load),
        find_limit=spec.find_limit.to_settings() if spec.find_limit else None,
        # A Scenario's warm-up needs an even load, so the load's shape waits until the Scenario ends it.
        held_back=load.metadata.belongs_to_scenario,
        roam=spec.roam,
        fixed_map=bool(spec.fixed_map),
        read_every_member=profile.read_every_member or spec.converge_for is not None,
        quiet_ms=max(profile.quiet_ms, round(spec.converge_for.ms) if spec.converge_for else 0),
        ca_file=None if tls is None else f"{TLS_FOLDER}/{CA_FILE}",
        server_name=None if tls is None else tls.server_name,
        options=dict(options or {}),
        locustfile=None if spec.client else code,
        client=convert_client(load, code),
        transactions=spec.transactions.to_settings() if spec.transactions else None,
        connection_probe=spec.probes_connections(speaks),
        reconnect_every_ms=None if spec.reconnect_every is None else round(spec.reconnect_every.ms),
        timeouts=_read_timeouts(load),
        follows_members=FOLLOW_MEMBERS in load.metadata.annotations,
        response_bodies=NO_RESPONSE_BODIES not in load.metadata.annotations,
    )


def choose_mix(load: LoadTest, speaks: str) -> Mix:
    """Returns the mix of the lab's own clients. By default it appends, because a write can hide a loss.

    Lists would fill the store under a load that never ends, and they have neither hot keys nor padding. They
    also get slower as they grow, so a search for the highest rate would find no steady one.
    """
    spec = load.spec
    if spec.client:
        return Mix()
    has_plain_keys = spec.keys == type(spec.keys)(count=spec.keys.count, prefix=spec.keys.prefix)
    may_grow = spec.record and spec.find_limit is None
    if spec.mix is None and may_grow and has_plain_keys and speaks in PROTOCOLS_WITH_LISTS:
        return Mix(read=50, write=0, append=50)
    return Mix(**spec.weights)


def _choose_key_prefix(load: LoadTest, restarts: int) -> str:
    """Returns the prefix of the load's keys.

    A system outlives its loads, so a pod gets fresh keys: it must not read what an earlier one wrote, or
    repeat the id of an order. Only registers and counters that nobody checks can keep a readable name, and
    only in the lab's own systems, where it cannot be that of a user's key. The spec may name a prefix itself.
    """
    if load.spec.keys.prefix is not None:
        return f"{load.spec.keys.prefix}-"
    operations = {name for name, weight in load.spec.weights.items() if weight}
    is_plain = operations <= {"read", "write", "cas", "delete", "incr"}
    if load.is_standing and load.spec.system.kind != EXTERNAL_SYSTEM_KIND and is_plain:
        return f"{load.metadata.name}-"
    suffix = f"r{restarts}" if restarts else ""
    return f"{load.metadata.uid[:8]}{suffix}-"


def _read_planned_mixes(load: LoadTest) -> tuple[Mix, ...]:
    """Returns the mixes that the load's Scenario put in an annotation; none for a LoadTest on its own."""
    try:
        return msgspec.json.decode(load.metadata.annotations[PLANNED_MIXES], type=tuple[Mix, ...])
    except KeyError, msgspec.DecodeError:
        return ()


def _read_timeouts(load: LoadTest) -> Timeouts:
    """Returns the timeouts that the load's Scenario put in an annotation; none for a LoadTest on its own."""
    try:
        return msgspec.json.decode(load.metadata.annotations[TIMEOUTS], type=Timeouts)
    except KeyError, msgspec.DecodeError:
        return Timeouts()


def build_load_children(
    load: LoadTest,
    members: tuple[PeerAddress, ...],
    seed: int,
    image: str,
    *,
    speaks: str = PROTOCOL_WITH_SESSIONS,
    profile: LoadProfile = DEFAULT_PROFILE,
    tls: Tls | None = None,
    options: Mapping[str, str] | None = None,
    certificates: str = "",
    secrets: SecretCopy | None = None,
    pulls: PullPolicies = DEFAULT_PULLS,
    progress: LoadProgress = _NO_PROGRESS,
    defaults: Scheduling = NO_SCHEDULING,
) -> list[Object]:
    """Returns the load's ConfigMap and Pod.

    The pod refers to no Secret except `secrets` and that of the join key, and gets `certificates`, the CA of
    `tls`, through its ConfigMap.
    `progress` is that of the load's earlier pods. `defaults` are the installation's for loads.
    """
    name = load.metadata.name
    labels = build_child_labels(APP, COMPONENT, name, load.spec.system.kind, load.spec.system.name)
    settings = build_load_config(
        load,
        members,
        seed,
        speaks=speaks,
        profile=profile,
        tls=tls,
        options=options,
        secrets=secrets,
        restarts=progress.restarts,
    )
    config = build_config_map(f"{name}-load-config", "LoadTest", load.metadata, labels, settings)
    if certificates:
        config["data"][CA_FILE] = certificates
    if (user_code := load.spec.own_code) is not None:
        config["data"] |= build_code_data(user_code)
        image = user_code.image or image
    metadata = build_child_metadata(get_load_pod_name(name), "LoadTest", load.metadata, labels)
    # The operator is outside any mesh, so a sidecar that demands mutual TLS would lock it out. The load keeps
    # its sidecar for the calls that it makes.
    ports = f"{LOCUST_PORT},{MASTER_PORT}" if load.spec.worker_pods else str(LOCUST_PORT)
    mesh_annotations = {
        "traffic.sidecar.istio.io/excludeInboundPorts": ports,
        "config.linkerd.io/skip-inbound-ports": ports,
    }
    pod: Object = {
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": {**metadata, "annotations": mesh_annotations},
        "spec": _build_pod_spec(load, tls, image, pulls, secrets, choose_scheduling(load, defaults)),
    }
    pod["spec"]["containers"][0]["env"].append(
        {"name": PROGRESS, "value": msgspec.json.encode(progress).decode()}
    )
    return [config, pod]


def _iter_optional_volumes(load: LoadTest, secrets: SecretCopy | None, tls: Tls | None) -> Iterator[Mount]:
    """Yields (name, folder, source) of the volumes for a login, a CA and the user's code, where needed."""
    user_code = load.spec.own_code
    config_map = f"{load.metadata.name}-load-config"
    if secrets is not None and user_code is None:
        items = [
            {"key": COPY_KEY_PREFIX + variable, "path": key} for key, variable in LOGIN_VARIABLES.items()
        ]
        yield "login", LOGIN_FOLDER, {"secret": {"secretName": secrets.name, "items": items}}
    if tls is not None:
        yield "tls", TLS_FOLDER, build_key_volume(config_map, CA_FILE)
    if user_code is not None:
        copy = _get_code_copy_name(load) if load.spec.worker_pods else None
        yield from iter_code_mounts(user_code, config_map, copy)


def _build_pod_spec(
    load: LoadTest,
    tls: Tls | None,
    image: str,
    pulls: PullPolicies,
    secrets: SecretCopy | None,
    scheduling: Scheduling,
) -> Object:
    """Returns the spec of the pod that runs `faultlab-load` once, with resources for its workers."""
    env: list[Object] = [POD_NAME_VARIABLE]
    if load.spec.worker_pods:
        reference = {"name": get_join_secret_name(load), "key": JOIN_KEY}
        env.append({"name": JOIN_KEY, "valueFrom": {"secretKeyRef": reference}})
    if (user_code := load.spec.own_code) is not None:
        env += secrets.to_env() if secrets else ()
        env += build_requirements_env(convert_code(user_code, secrets.variables if secrets else ()))
    container = {
        **build_lab_container("load", image, pulls, "faultlab-load"),
        "env": env,
        "ports": build_ports(web=LOCUST_PORT),
        "resources": build_load_resources(scheduling, 1 if load.spec.worker_pods else load.spec.workers),
        "readinessProbe": build_http_probe("/faultlab/status", "web", period_s=1, failures=3, timeout_s=2),
    }
    files = [mount_config(f"{load.metadata.name}-load-config"), *_iter_optional_volumes(load, secrets, tls)]
    scratch = {"data": {"sizeLimit": f"{HISTORY_VOLUME_GIB}Gi"}, "tmp": {"sizeLimit": "64Mi"}}
    pod = build_pod_spec(container, files, TERMINATION_GRACE_S, scratch) | {"restartPolicy": "Never"}
    return schedule_pod(pod, scheduling, {"app.kubernetes.io/name": APP})
