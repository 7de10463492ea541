"""Which container of a pod a fault hits."""

from collections.abc import Iterable
from typing import Any
from unittest.mock import AsyncMock, Mock

import pytest

from faultlab_chaos.contract import traffic
from faultlab_chaos.contract.wire import Capabilities, Capability, InjectionsStatus, InjectionState
from faultlab_operator.common.containers import DEFAULT_CONTAINER, ClientPort, find_serving_container
from faultlab_operator.core import Key
from faultlab_operator.faults import FAULTS
from faultlab_operator.faults.contract import Proof
from faultlab_operator.faults.errors import AgentError, Refusal
from faultlab_operator.faults.pods import PodLocation, locate_container
from faultlab_operator.faults.scope import find_scope, locate_pods
from faultlab_operator.faults.target_selection import choose
from faultlab_operator.faults.traced import serving
from faultlab_operator.scenario.observation import observe_fault

from tests.support.polling import until
from tests.support.sentences import assert_mentions
from tests.unit.operator.faults.driving import driven
from tests.unit.operator.faults.fakes import NAMESPACE, Lab, make_lab

Object = dict[str, Any]


def container(name: str, *ports: int | tuple[int, str], **more: Any) -> Object:
    declared = [
        {"containerPort": port} if isinstance(port, int) else {"containerPort": port[0], "name": port[1]}
        for port in ports
    ]
    return {"name": name, "ports": declared, **more}


def pod(
    *containers: Object, default: str = "", init: tuple[Object, ...] = (), name: str = "cache-0"
) -> Object:
    """Returns a pod whose container statuses are sorted by name, as a kubelet writes them."""

    def statuses(some: tuple[Object, ...]) -> list[Object]:
        names = sorted(declared["name"] for declared in some)
        return [{"name": n, "containerID": f"containerd://{n}", "state": {"running": {}}} for n in names]

    metadata = {"name": name, "namespace": NAMESPACE, "uid": name, "labels": {"app": "cache"}}
    return {
        "kind": "Pod",
        "metadata": metadata | {"annotations": {DEFAULT_CONTAINER: default} if default else {}},
        "spec": {
            "nodeName": "node-0",
            "containers": list(containers),
            "initContainers": list(init),
            "volumes": [{"name": "data", "emptyDir": {}}],
        },
        "status": {
            "podIP": "10.0.1.1",
            "containerStatuses": statuses(containers),
            "initContainerStatuses": statuses(init),
        },
    }


def service(name: str, *ports: Object, app: str = "cache", **spec: Any) -> Object:
    spec = {"selector": {"app": app}, "ports": list(ports), **spec}
    return {"kind": "Service", "metadata": {"name": name, "namespace": NAMESPACE}, "spec": spec}


LOGS, REDIS, BARE = container("logs"), container("redis", (6379, "resp")), container("redis")
EXPORTER = container("beside", 9121, image="quay.io/oliver006/redis_exporter:v1.62")
PROXY = container("proxy", (8080, "http"))
SIDECAR = container("mesh", 4143, restartPolicy="Always")
PROBED = container("redis", readinessProbe={"tcpSocket": {"port": 6379}})
STORE, WEB = ClientPort(6379), ClientPort(80, "web")
TO_REDIS, TO_EXPORTER = {"port": 6379}, {"port": 9121}


@pytest.mark.parametrize(
    ("which", "services", "client", "expected"),
    [
        (pod(LOGS, REDIS, default="logs"), [], STORE, "redis"),
        (pod(LOGS, PROBED), [], STORE, "redis"),
        (pod(PROBED | {"name": "watchdog"}, REDIS), [], STORE, "redis"),
        (pod(LOGS, BARE, default="redis"), [], STORE, "redis"),
        (pod(BARE, LOGS, default="gone"), [], STORE, "redis"),
        (pod(LOGS, init=(SIDECAR,)), [], ClientPort(4143), "mesh"),
        (pod(LOGS, init=(container("migrate", 6379),)), [], STORE, "logs"),
        (pod(REDIS, PROXY), [service("web", TO_REDIS, {"port": 80, "targetPort": "http"})], WEB, "proxy"),
        (pod(REDIS, PROXY), [service("web", clusterIP="None")], ClientPort(8080, "web"), "proxy"),
        (pod(LOGS, REDIS), [service("cache", {"port": 1, "targetPort": "resp"})], WEB, "redis"),
        (pod(LOGS, REDIS), [service("other", TO_REDIS, app="other")], WEB, "logs"),
        (pod(LOGS, REDIS), [service("cache", TO_REDIS | {"protocol": "UDP"})], WEB, "logs"),
        (pod(EXPORTER, REDIS), [service("a", TO_EXPORTER), service("b", TO_REDIS)], WEB, "redis"),
        (
            pod(PROXY, REDIS),
            [service("cache", {"port": 8080, "name": "http-metrics"}, TO_REDIS)],
            WEB,
            "redis",
        ),
        (pod(BARE, PROXY), [service("cache-metrics", {"port": 8080})], WEB, "redis"),
        (pod(BARE, PROXY), [service("cache", {"port": 8080}, TO_REDIS)], WEB, "redis"),
        (pod(PROXY, REDIS, default="redis"), [service("cache", {"port": 8080}, TO_REDIS)], WEB, "redis"),
    ],
    ids=[
        "the port outranks the annotation",
        "a port that only a probe names",
        "a declared port outranks a probe",
        "no ports: the annotation",
        "a wrong annotation: the first",
        "a native sidecar serves",
        "an init container does not",
        "a proxy owns the system's port",
        "a headless Service without ports",
        "behind the entrance: a named targetPort",
        "another pod's Service",
        "another protocol",
        "an exporter, by its image",
        "metrics, by the port's name",
        "metrics, by the Service's name",
        "an undeclared port beside a declared one",
        "several serve: the default container",
    ],
)
def test_the_serving_container(
    which: Object, services: list[Object], client: ClientPort, expected: str
) -> None:
    assert find_serving_container(which, services, client) == expected


def test_a_container_without_a_status_is_not_replaced_by_another() -> None:
    starting = pod(REDIS, LOGS)
    at = locate_container(starting)
    assert at is not None
    assert at.ref.container_id == "containerd://redis"
    del starting["status"]["containerStatuses"][1]
    assert locate_container(starting) is None


def lab_with(*objects: Object, **system: Any) -> Lab:
    lab = make_lab()
    for obj in objects:
        lab.kube.put(obj)
    members = [{"name": obj["metadata"]["name"]} for obj in objects if obj["kind"] == "Pod"]
    metadata, spec = {"name": "cache", "namespace": NAMESPACE}, system or {"speaks": "redis"}
    lab.kube.put(
        {"kind": "ExistingSystem", "metadata": metadata, "spec": spec, "status": {"members": members}}
    )

    async def capabilities(_node: str) -> Capabilities:
        names = ("ptrace", "clock", "disk", "stress", "cgroups", "joinCgroups")
        return Capabilities("", "", tuple(Capability(name, True) for name in names))

    lab.agents.fetch_capabilities = capabilities  # type: ignore[method-assign,assignment]
    return lab


def fault_of(kind: str, name: str = "fault", **spec: Any) -> Any:
    spec = {"selector": {"system": {"kind": "ExistingSystem", "name": "cache"}}, "duration": "5s", **spec}
    metadata = {"name": name, "namespace": NAMESPACE, "uid": name}
    return FAULTS[kind].resource.parse({"metadata": metadata, "spec": {"mode": "all"} | spec})


async def chosen(lab: Lab, kind: str, *others: Any, **spec: Any) -> Any:
    fault = fault_of(kind, f"fault-{len(others)}", **spec)
    fault.status = await choose(lab.services, lab.agents, fault, others)  # type: ignore[arg-type]
    fault.status.conditions = [fault.status.condition("Selected").model_copy(update={"status": "True"})]
    return fault


def injected(lab: Lab, fault: Any) -> Any:
    pods = locate_pods(fault, fault.status.targets, NAMESPACE, lab.cache)
    return FAULTS[fault.kind_name].injections(fault, pods)["node-0"]


EQUIPPED = REDIS | {
    "resources": {"limits": {"memory": "1Gi"}},
    "volumeMounts": [{"name": "data", "mountPath": "/data"}],
}
KINDS = [
    ("ProcessFault", {"action": "pause"}, "held"),
    ("ProcessFault", {"action": "kill"}, "killed"),
    ("ClockFault", {"jump": "1h"}, "pods"),
    ("DiskFault", {"action": {"flipBits": 1}, "path": "/data"}, "pods"),
    ("StressFault", {"memory": {"percent": 50}}, "pods"),
]


@pytest.mark.parametrize(("kind", "spec", "field"), KINDS)
async def test_each_kind_hits_and_names_the_container_that_a_service_leads_to(
    kind: str, spec: Object, field: str
) -> None:
    lab = lab_with(pod(LOGS, EQUIPPED), service("cache", TO_REDIS), service={"name": "web", "port": 80})
    fault = await chosen(lab, kind, **spec)
    assert [ref.container_id for ref in getattr(injected(lab, fault), field)] == ["containerd://redis"]
    assert "cache-0 (container redis)" in fault.status.does
    assert observe_fault(fault).record.containers == {"cache-0": "redis"}


async def test_a_pod_with_one_container_is_named_alone() -> None:
    lab = lab_with(pod(REDIS), pod(LOGS, REDIS, name="cache-1"))
    fault = await chosen(lab, "ProcessFault", action="kill", container="redis")
    assert fault.status.does == "kills cache-0, cache-1 (container redis)"


async def test_the_successor_that_is_kept_down_is_that_of_a_named_native_sidecar() -> None:
    lab = lab_with(pod(REDIS, init=(SIDECAR,)))
    fault = await chosen(lab, "ProcessFault", action="kill", container="mesh")
    restarted = pod(REDIS, init=(SIDECAR,))
    restarted["status"]["initContainerStatuses"][0]["containerID"] = "containerd://second"
    lab.kube.put(restarted)
    injection = injected(lab, fault)
    assert [ref.container_id for ref in (*injection.killed, *injection.held)] == [
        "containerd://mesh",
        "containerd://second",
    ]


@pytest.mark.parametrize(
    ("name", "problem"), [("rediss", "cache-0 has no container rediss"), ("migrate", "is an init container")]
)
async def test_a_container_that_cannot_be_hit_is_refused_with_those_that_can(name: str, problem: str) -> None:
    lab = lab_with(pod(REDIS, LOGS, init=(container("migrate"), SIDECAR)))
    with pytest.raises(Refusal, match=rf"{problem}.*container: redis or logs or mesh$"):
        await chosen(lab, "ClockFault", jump="1h", container=name)


async def test_the_memory_limit_is_that_of_the_named_container() -> None:
    with pytest.raises(Refusal, match=r"cache-0.*container logs.*no memory limit"):
        await chosen(lab_with(pod(EQUIPPED, LOGS)), "StressFault", memory={"percent": 50}, container="logs")


@pytest.mark.parametrize(
    ("kind", "spec"), [("ProcessFault", {"action": "kill"}), ("ClockFault", {"jump": "1h"})]
)
async def test_faults_exclude_each_other_only_in_one_container(kind: str, spec: Object) -> None:
    lab = lab_with(pod(LOGS, REDIS))
    first = await chosen(lab, kind, **spec)
    await chosen(lab, kind, first, container="logs", **spec)
    with pytest.raises(Refusal, match=r"fault-0 .* cache-0 \(container redis\)"):
        await chosen(lab, kind, first, container="redis", **spec)


class Node:
    """An agent that has applied the fault, and finds that the container redis answers on some ports."""

    def __init__(self, *ports: int, silences: int = 0, ends_meanwhile: bool = False) -> None:
        self.ports, self.silences, self.ends_meanwhile = ports, silences, ends_meanwhile
        self.asked: list[traffic.Ask] = []

    async def fetch_active_injections(self, *_: Any) -> InjectionsStatus:
        return InjectionsStatus(())

    put = fetch_active_injections

    async def fetch_states(self, fault: str, pods: Iterable[PodLocation]) -> dict[str, InjectionState]:
        if self.asked and self.ends_meanwhile:
            return {}
        return {at.ref.name: InjectionState(fault, "lab", at.ref, applied=True) for at in pods}

    async def post(self, _node: str, _path: str, request: traffic.Ask, *_: Any) -> traffic.Answered:
        self.asked.append(request)
        (redis,) = (ref for ref in request.containers if ref.container_id == "containerd://redis")
        return traffic.Answered(dict.fromkeys(self.ports if len(self.asked) > self.silences else (), redis))


async def proof(lab: Lab, fault: Any, node: Any) -> Proof:
    return await FAULTS["ProcessFault"].prove(node, fault, find_scope(fault, lab.cache), True)


@pytest.mark.parametrize("silences", [0, 1], ids=["at once", "too slow the first time"])
async def test_a_kill_is_not_proven_once_the_pod_has_gone_on_answering(silences: int) -> None:
    lab, node = lab_with(pod(LOGS, BARE, init=(SIDECAR,))), Node(6379, silences=silences)
    node.fetch_capabilities = lab.agents.fetch_capabilities  # type: ignore[attr-defined]
    node.find_version_mismatch = lab.agents.find_version_mismatch  # type: ignore[attr-defined]
    lab.agents = node  # type: ignore[assignment]
    key = Key("ProcessFault", NAMESPACE, "fault")
    spec = fault_of("ProcessFault", action="kill", duration="1m").spec.wire()
    await lab.kube.apply(
        {"kind": key.kind, "metadata": {"name": key.name, "namespace": NAMESPACE}, "spec": spec}
    )
    async with driven(lab, key):
        await until(lambda: lab.conditions(key).get("EffectObserved") == "False")
    fault = FAULTS[key.kind].resource.parse(lab.cache.get(*key))
    seen = observe_fault(fault)
    assert seen.interrupted if silences else seen.record.observed_at is None
    assert_mentions(
        seen.record.message,
        "cache-0",
        6379,
        "logs",
        "killed",
        "redis and mesh",
        "`container: redis`",
        "`container: logs`",
    )
    assert not (await proof(lab, fault, Node())).holds, "a later silence does not undo it"


async def test_an_answer_that_comes_as_the_fault_ends_proves_nothing() -> None:
    lab = lab_with(pod(LOGS, BARE))
    fault = await chosen(lab, "ProcessFault", action="pause")
    assert not (await proof(lab, fault, Node(6379, ends_meanwhile=True))).holds
    assert fault.status.still_serving is None


@pytest.mark.parametrize(
    ("spec", "node", "holds"),
    [
        ({}, Node(6379, 26379), False),
        ({}, Node(6379), False),
        ({}, Node(26379), True),
        ({"container": "logs"}, Node(6379, 26379), True),
    ],
    ids=["all ports answer", "the first answers", "the first is silent", "the container was named"],
)
async def test_a_pause_behind_the_entrance(spec: Object, node: Node, holds: bool) -> None:
    ports = (TO_REDIS, {"port": 26379}, {"port": 9121, "name": "metrics"})
    lab = lab_with(pod(LOGS, BARE), service("cache", *ports), service={"name": "web", "port": 80})
    fault = await chosen(lab, "ProcessFault", action="pause", **spec)
    assert (await proof(lab, fault, node)).holds == holds


@pytest.mark.parametrize(("spec", "may_run"), [({}, False), ({"restartAfter": "0s"}, True)])
async def test_the_agent_learns_whether_a_successor_may_be_running(spec: Object, may_run: bool) -> None:
    lab, node = lab_with(pod(LOGS, BARE)), Node()
    await proof(lab, await chosen(lab, "ProcessFault", action="kill", **spec), node)
    assert [(request.ports, request.successor_may_run) for request in node.asked] == [((6379,), may_run)]


def test_a_fault_on_links_enters_a_pod_through_any_container_that_runs() -> None:
    crashing = pod(REDIS, LOGS)
    crashing["status"]["containerStatuses"][1]["state"] = {"waiting": {"reason": "CrashLoopBackOff"}}
    fault = fault_of("NetworkFault", loss={"percent": "10"})
    at = locate_pods(fault, ["cache-0"], NAMESPACE, lab_with(crashing).cache)["cache-0"]
    assert (at.ref.container_id, at.is_running) == ("containerd://logs", True)


@pytest.mark.parametrize(
    ("kind", "spec"),
    [
        ("StressFault", {"cpu": {"percent": 70}}),
        ("ClockFault", {"jump": "1h"}),
        ("DiskFault", {"action": {"full": True}}),
    ],
)
@pytest.mark.parametrize(
    ("named", "ports", "holds"),
    [({}, (6379,), False), ({}, (), True), ({"container": "logs"}, (6379,), True)],
    ids=["another container serves", "no other listens", "the container was named"],
)
async def test_a_fault_in_a_container_that_does_not_serve_is_not_proven(
    kind: str, spec: Object, named: Object, ports: tuple[int, ...], holds: bool
) -> None:
    lab = lab_with(pod(LOGS, BARE))
    fault = await chosen(lab, kind, **spec, **named)
    scope, node = find_scope(fault, lab.cache), Node(*ports)

    async def active(*_: Any) -> InjectionsStatus:
        return InjectionsStatus((InjectionState(fault.id, "lab", scope.pods["cache-0"].ref, applied=True),))

    node.fetch_active_injections = active  # type: ignore[method-assign]
    found = await FAULTS[kind].prove(node, fault, scope, True)  # type: ignore[arg-type]
    assert found.holds == holds
    assert ("write `container: redis`" in found.said) == bool(fault.refutation) == (not holds)


async def test_a_fault_is_not_proven_while_the_other_containers_cannot_be_probed() -> None:
    lab = lab_with(pod(LOGS, BARE))
    fault = await chosen(lab, "ClockFault", jump="1h")
    node = Mock(post=AsyncMock(side_effect=AgentError("no answer")))
    assert not (
        await serving.withdraw_if_missed(node, fault, find_scope(fault, lab.cache), Proof(True, ""))
    ).holds


@pytest.mark.parametrize("has_time", [True, False])
async def test_a_container_that_answers_late_refutes_a_disk_fault(
    monkeypatch: pytest.MonkeyPatch, has_time: bool
) -> None:
    monkeypatch.setattr(serving, "can_recheck", lambda _: has_time)
    lab = lab_with(pod(LOGS, BARE))
    fault = await chosen(lab, "DiskFault", action={"full": True})
    await FAULTS["DiskFault"].measure(Node(6379), fault, find_scope(fault, lab.cache))
    assert bool(fault.refutation) == has_time
