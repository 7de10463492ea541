"""Kubernetes' own kinds in a scenario: what the operator lends to whoever may write one, and what not."""

from copy import deepcopy
from typing import Any

import pytest
import yaml

from faultlab.contract.labels import SCENARIO
from faultlab_operator.scenario.manifests import build_system_manifest, get_own_systems
from faultlab_operator.scenario.raw.manifests import describe_pending_rollout, find_spec_errors
from faultlab_operator.scenario.resource import Scenario

from tests.support.sentences import Mentioning, assert_mentions

POD = "spec.template.spec"
CONTAINER = f"{POD}.containers.0"
STORE = yaml.safe_load("""
- apiVersion: v1
  kind: ConfigMap
  metadata: {name: store}
  data: {store.conf: "port 6379"}
- apiVersion: apps/v1
  kind: StatefulSet
  metadata: {name: store}
  spec:
    serviceName: store
    replicas: 3
    selector: {matchLabels: {app: store}}
    template:
      metadata: {labels: {app: store}}
      spec:
        securityContext: {runAsUser: 999}
        containers:
          - name: store
            image: redis:7
            readinessProbe: {tcpSocket: {port: 6379}}
            env: [{name: MODE, valueFrom: {configMapKeyRef: {name: store, key: store.conf}}}]
        volumes: [{name: data, emptyDir: {}}, {name: config, configMap: {name: store}}]
- apiVersion: v1
  kind: Service
  metadata: {name: store}
  spec: {clusterIP: None, selector: {app: store}, ports: [{port: 6379}]}
- apiVersion: policy/v1
  kind: PodDisruptionBudget
  metadata: {name: store}
  spec: {maxUnavailable: 1, selector: {matchLabels: {app: store}}}
""")
CONFIG, PODS, SERVICE, BUDGET = range(4)


def scenario(systems: list[dict[str, Any]]) -> Scenario:
    load = {"system": {"kind": "ExistingSystem", "name": "store"}}
    spec = {"systems": systems, "load": load, "expect": [{"check": "linearizable"}]}
    return Scenario.parse({"metadata": {"name": "run", "namespace": "lab", "uid": "u"}, "spec": spec})


def changed(index: int, path: str, value: Any) -> Scenario:
    """Returns a scenario of the store with another value at a path such as
    `spec.template.spec.containers.0.image`.
    """
    systems = deepcopy(STORE)
    node: Any = systems[index]
    *parents, last = path.split(".")
    for segment in parents:
        node = node[int(segment)] if isinstance(node, list) else node.setdefault(segment, {})
    node[int(last) if isinstance(node, list) else last] = value
    return scenario(systems)


def test_a_store_as_one_would_write_it_is_allowed() -> None:
    assert find_spec_errors(scenario(STORE)) == []


@pytest.mark.parametrize(
    ("index", "path", "value", "expected"),
    [
        (PODS, f"{POD}.hostNetwork", True, "hostNetwork is true: write false"),
        (PODS, f"{POD}.hostPID", True, "hostPID is true"),
        (PODS, f"{POD}.nodeName", "node-1", "nodeName is not for scenarios"),
        (PODS, f"{POD}.priorityClassName", "high", "priorityClassName is not for scenarios"),
        (PODS, f"{POD}.serviceAccountName", "admin", "writer's"),
        (PODS, f"{POD}.automountServiceAccountToken", True, "automountServiceAccountToken is true"),
        (PODS, f"{POD}.imagePullSecrets", [{"name": "s"}], "imagePullSecrets is not for scenarios"),
        (PODS, f"{POD}.volumes.0", {"name": "data", "hostPath": {"path": "/"}}, "hostPath is not"),
        (PODS, f"{POD}.volumes.0", {"name": "data", "secret": {"secretName": "s"}}, "secret is not"),
        (PODS, f"{POD}.volumes.0", {"name": "data", "projected": {}}, "volumes[0].projected is not"),
        (PODS, f"{POD}.volumes.1.configMap.name", "theirs", "reads the ConfigMap theirs"),
        (PODS, f"{POD}.securityContext.runAsUser", 0, 'not root'),
        (PODS, f"{POD}.securityContext.sysctls", [], "sysctls is not for scenarios"),
        (PODS, f"{CONTAINER}.securityContext.privileged", True, "privileged is true"),
        (PODS, f"{CONTAINER}.securityContext.capabilities", {"add": ["SYS_ADMIN"]}, "NET_BIND_SERVICE"),
        (PODS, f"{CONTAINER}.securityContext.seccompProfile", {"type": "Unconfined"}, "RuntimeDefault"),
        (PODS, f"{CONTAINER}.ports", [{"containerPort": 1, "hostPort": 1}], "ports[0].hostPort is not"),
        (PODS, f"{CONTAINER}.envFrom", [{"secretRef": {"name": "s"}}], "envFrom[0].secretRef is not"),
        (PODS, f"{CONTAINER}.env.0.valueFrom", {"secretKeyRef": {"name": "s"}}, "secretKeyRef is not"),
        (PODS, f"{CONTAINER}.readinessProbe", {"httpGet": {"host": "h", "port": 1}}, "httpGet.host is"),
        (PODS, f"{POD}.initContainers", [{"securityContext": {"privileged": True}}], "privileged is"),
        (PODS, "spec.template.metadata.annotations", {"a": "b"}, "annotations is not for scenarios"),
        (PODS, "spec.template.metadata.labels", {"faultlab.dev/system-name": "x"}, "leave it out"),
        (PODS, "spec.volumeClaimTemplates", [{}], "write a volume {name: NAME, emptyDir: {}}"),
        (PODS, "spec.replicas", 10, "spec.replicas is 10: write at most 9"),
        (SERVICE, "spec.type", "LoadBalancer", "write ClusterIP"),
        (SERVICE, "spec.clusterIP", "10.0.0.1", "write None"),
        (SERVICE, "spec.externalIPs", ["10.0.0.1"], "externalIPs is not for scenarios"),
        (SERVICE, "metadata.annotations", {"a": "b"}, "annotations can trigger"),
    ],
)  # fmt: skip
def test_what_the_writer_need_not_be_allowed_is_refused_with_what_to_write(
    index: int, path: str, value: Any, expected: str
) -> None:
    found = find_spec_errors(changed(index, path, value))
    assert len(found) == 1
    assert expected in found[0]
    assert found[0].startswith(f"{STORE[index]['kind']} store: ")


def test_a_name_that_a_system_of_the_scenario_needs_for_its_children_is_refused() -> None:
    cluster, external = (
        {"kind": kind, "metadata": {"name": "store"}} for kind in ("RaftCluster", "ExistingSystem")
    )
    assert find_spec_errors(scenario([STORE[SERVICE], external])) == []
    assert find_spec_errors(scenario([STORE[SERVICE], cluster])) == [
        Mentioning("Service store:", "RaftCluster", "children")
    ]


def test_pods_get_what_the_restricted_level_wants_and_selectors_mean_the_scenarios_own_only() -> None:
    whole = scenario(STORE)
    made = [build_system_manifest(whole, system) for system in get_own_systems(whole).values()]
    stateful_set, budget = made[PODS], made[BUDGET]
    own = {"app": "store", SCENARIO: "run"}
    assert stateful_set["apiVersion"] == "apps/v1"
    assert stateful_set["spec"]["selector"]["matchLabels"] == own
    assert stateful_set["spec"]["template"]["metadata"]["labels"] == own
    assert budget["spec"]["selector"]["matchLabels"] == own
    pod = stateful_set["spec"]["template"]["spec"]
    assert pod["automountServiceAccountToken"] is False
    assert pod["securityContext"] == {
        "runAsUser": 999,
        "runAsNonRoot": True,
        "seccompProfile": {"type": "RuntimeDefault"},
    }
    assert pod["containers"][0]["securityContext"] == {
        "allowPrivilegeEscalation": False,
        "capabilities": {"drop": ["ALL"]},
    }
    assert made[CONFIG]["data"] == STORE[CONFIG]["data"]
    assert "spec" not in made[CONFIG]
    assert all(manifest["metadata"]["ownerReferences"][0]["uid"] == "u" for manifest in made)


def rollout(kind: str, **status: int) -> dict[str, Any]:
    known = {"observedGeneration": 2, "replicas": 3, **status}
    return {"kind": kind, "metadata": {"generation": 2}, "spec": {"replicas": 3}, "status": known}


def test_a_workload_is_up_once_all_its_pods_are_of_the_newest_template_and_ready() -> None:
    up = {"updatedReplicas": 3, "readyReplicas": 3, "availableReplicas": 3}
    for kind in ("StatefulSet", "Deployment"):
        assert describe_pending_rollout(rollout(kind, **up)) == ""
        assert_mentions(
            describe_pending_rollout(rollout(kind, **{**up, "updatedReplicas": 2})), "2 of 3", "ready"
        )
        assert describe_pending_rollout(rollout(kind, **{**up, "observedGeneration": 1}))
        assert describe_pending_rollout(rollout(kind, **{**up, "replicas": 4}))
    assert_mentions(describe_pending_rollout(rollout("StatefulSet")), "0 of 3", "ready")
    assert describe_pending_rollout({"kind": "Service", "metadata": {}, "spec": {}}) == ""
