"""The chart's admission policy on a real API server with RBAC.

The account `tenant` may do anything with the lab's kinds in `plain`, may create ProcessFaults in the
namespaces of GRANTED, and has no right to the lab's kinds in `lab`.
"""

from dataclasses import dataclass

import pytest

from faultlab_operator.faults import FAULTS
from faultlab_operator.faults.access import POLICY
from faultlab_operator.kinds import RESOURCES
from faultlab_operator.scenario.resource import MAX_FAULTS

from tests.support.real_api import TOKEN as ADMINISTRATOR
from tests.support.sentences import assert_mentions
from tests.unit.charts.chart_cluster import Cluster
from tests.unit.charts.chart_lab import NAMESPACE, Object

GRANTED = [f"granted-{number}" for number in range(24)]
SPECS: dict[str, Object] = {
    "ProcessFault": {"target": {"role": "leader"}, "action": "kill"},
    "NetworkFault": {"of": {"role": "leader"}, "rate": "1Mbit"},
    "DiskFault": {"target": {"role": "leader"}, "action": {"full": True}},
    "StressFault": {"target": {"role": "leader"}, "descriptors": True},
    "LieFault": {"target": {"role": "leader"}, "lie": "equivocate"},
    "ClockFault": {"target": {"role": "leader"}, "jump": "1h"},
    "NetworkPartition": {"topology": {"type": "halves"}},
    "PodFault": {"target": {"role": "leader"}, "action": "delete"},
    "HttpFault": {"target": {"role": "leader"}, "statusCode": 503},
    "NodeFault": {"target": {"role": "leader"}, "action": "isolate"},
}


def manifest(kind: str, spec: Object) -> Object:
    metadata = {"name": "cross", "namespace": "plain"}
    return {"apiVersion": "faultlab.dev/v1alpha1", "kind": kind, "metadata": metadata, "spec": spec}


def fault(*namespaces: str, kind: str = "ProcessFault") -> Object:
    selector = {"labelSelectors": {"app": "demo"}, "namespaces": list(namespaces) or None}
    return manifest(kind, {"selector": selector, "duration": "1s", **SPECS[kind]})


def scenario(*faults: Object) -> Object:
    timeline = [{"at": "0s", "fault": {"kind": fault["kind"], "spec": fault["spec"]}} for fault in faults]
    load = {"system": {"kind": "RaftCluster", "name": "demo"}}
    return manifest("Scenario", {"load": load, "timeline": timeline, "expect": [{"check": "linearizable"}]})


@dataclass
class User:
    cluster: Cluster
    token: str

    def find_refusal(self, obj: Object, method: str = "POST", suffix: str = "") -> str:
        """Why the server refuses the write; empty if it accepts it."""
        path = f"{self.cluster.path(obj)}{suffix}?dryRun=All"
        status, answer = self.cluster.api.request(method, path, obj, token=self.token)
        return "" if status < 300 else f"{status} {answer['message']}"


def grant(cluster: Cluster, namespace: str, resource: str, verb: str) -> None:
    rbac, metadata = f"/apis/rbac.authorization.k8s.io/v1/namespaces/{namespace}", {"name": "tenant"}
    rule = {"apiGroups": ["faultlab.dev"], "resources": [resource], "verbs": [verb]}
    subject = {"kind": "ServiceAccount", "name": "tenant", "namespace": NAMESPACE}
    binding = {"metadata": metadata, "roleRef": {"kind": "Role", "name": "tenant"}, "subjects": [subject]}
    for path, body in (
        ("/api/v1/namespaces", {"metadata": {"name": namespace}}),
        (f"{rbac}/roles", {"metadata": metadata, "rules": [rule]}),
        (f"{rbac}/rolebindings", binding),
    ):
        status, answer = cluster.api.request("POST", path, body)
        assert status in (201, 409), answer


def let_delete_pods(cluster: Cluster) -> None:
    """Otherwise the policy on PodFaults refuses too, and the server names either of the two by chance."""
    rbac, metadata = "/apis/rbac.authorization.k8s.io/v1", {"name": "tenant"}
    rule = {"apiGroups": [""], "resources": ["pods"], "verbs": ["delete"]}
    subject = {"kind": "ServiceAccount", "name": "tenant", "namespace": NAMESPACE}
    binding = {"metadata": metadata, "roleRef": {"kind": "ClusterRole", **metadata}, "subjects": [subject]}
    for path, body in (
        (f"{rbac}/clusterroles", {"metadata": metadata, "rules": [rule]}),
        (f"{rbac}/clusterrolebindings", binding),
    ):
        status, answer = cluster.api.request("POST", path, body)
        assert status in (201, 409), answer


@pytest.fixture(scope="module")
def tenant(cluster: Cluster) -> User:
    cluster.ensure_installed()
    cluster.make_account("tenant")
    let_delete_pods(cluster)
    for namespace in GRANTED:
        grant(cluster, namespace, "processfaults", "create")
    grant(cluster, "plain", "*", "*")
    for plural in ("scenarios", *(kind.resource.plural for kind in FAULTS.values())):
        cluster.api.until(
            lambda plural=plural: (
                f"'{plural}'" in str(cluster.api.request("GET", "/apis/faultlab.dev/v1alpha1"))
            )
        )
    user = User(cluster, cluster.token("tenant"))
    cluster.api.until(lambda: "faultlab-cross-namespace" in user.find_refusal(fault("lab")))
    return user


@pytest.mark.parametrize("kind", FAULTS)
def test_a_fault_for_another_namespace_needs_the_right_to_create_its_kind_there(
    tenant: User, kind: str
) -> None:
    foreign = fault("plain", "lab", kind=kind)
    for obj in (foreign, scenario(fault(), foreign)):
        refusal = tenant.find_refusal(obj)
        assert refusal.startswith("403 "), refusal
        assert_mentions(refusal, "tenant", f"create {FAULTS[kind].resource.plural}", "namespace lab,")
        assert not User(tenant.cluster, ADMINISTRATOR).find_refusal(obj)
    assert bool(tenant.find_refusal(fault(*GRANTED[:4], kind=kind))) is (kind != "ProcessFault")


def test_the_operator_finds_the_policy_and_may_create_a_scenarios_faults(tenant: User) -> None:
    operator = User(tenant.cluster, tenant.cluster.token("faultlab-operator"))
    for kind in ("ValidatingAdmissionPolicy", "ValidatingAdmissionPolicyBinding"):
        assert (
            tenant.cluster.api.request("GET", RESOURCES[kind].build_path("", POLICY), token=operator.token)[0]
            == 200
        )
    assert not operator.find_refusal(fault("lab"))


def test_what_stays_in_its_own_namespace_is_admitted(tenant: User) -> None:
    unaimed = fault()
    del unaimed["spec"]["selector"]
    for obj in (fault(), fault("plain"), scenario(), scenario(unaimed, fault(), fault("plain"))):
        assert not tenant.find_refusal(obj)


def test_the_longest_timeline_is_checked_to_its_end_within_the_cost_budget(tenant: User) -> None:
    assert not tenant.find_refusal(scenario(*[fault()] * MAX_FAULTS))
    assert "in namespace lab," in tenant.find_refusal(scenario(*[fault()] * (MAX_FAULTS - 1), fault("lab")))


def test_a_timeline_with_many_namespaces_is_checked_to_its_end(tenant: User) -> None:
    faults = [fault(*(GRANTED * 3)[start : start + 4]) for start in range(0, 64, 4)]
    assert not tenant.find_refusal(scenario(*faults))
    assert "in namespace lab," in tenant.find_refusal(scenario(*faults[:15], fault(*GRANTED[:3], "lab")))


def test_beyond_the_cost_budget_only_an_administrator_is_admitted(tenant: User) -> None:
    wide = scenario(*(fault(*(f"n-{entry}-{index}" for index in range(4))) for entry in range(16)))
    assert "faultlab-cross-namespace" in tenant.find_refusal(wide)
    assert not User(tenant.cluster, ADMINISTRATOR).find_refusal(wide)


@pytest.mark.parametrize(
    ("obj", "subresource", "says"),
    [
        (fault("lab"), "", "in namespace lab,"),
        (scenario(fault("lab")), "", "in namespace lab,"),
        (scenario(fault("lab")), "/status", "in namespace lab,"),
        (fault(), "/status", "only the operator"),
    ],
)
def test_updates_are_checked_too(tenant: User, obj: Object, subresource: str, says: str) -> None:
    api, path = tenant.cluster.api, tenant.cluster.path(obj)
    status, stored = api.request("POST", path, obj)
    assert status == 201, stored
    try:
        stored["metadata"]["labels"] = {"changed": "yes"}
        assert says in tenant.find_refusal(stored, "PUT", f"/cross{subresource}")
    finally:
        api.request("DELETE", f"{path}/cross")
