"""Who may write a NodeFault, on a real API server with RBAC."""

from faultlab_operator.faults import FAULTS
from faultlab_operator.kinds import RESOURCES

from tests.unit.charts.chart_cluster import Cluster
from tests.unit.charts.chart_lab import NAMESPACE
from tests.unit.charts.test_admission_policy import User, fault, scenario
from tests.unit.charts.test_pod_fault_policy import RBAC, create


def bind(cluster: Cluster, scope: str, name: str, group: str, resource: str) -> None:
    """Gives the account `mechanic` all verbs on the resource, in the namespace `scope` or else in all."""
    metadata = {"name": name}
    rules = [{"apiGroups": [group], "resources": [resource], "verbs": ["*"]}]
    create(cluster, f"{RBAC}/clusterroles", {"metadata": metadata, "rules": rules})
    subjects = [{"kind": "ServiceAccount", "name": "mechanic", "namespace": NAMESPACE}]
    binding = {"metadata": metadata, "roleRef": {"kind": "ClusterRole", "name": name}, "subjects": subjects}
    create(
        cluster,
        f"{RBAC}/namespaces/{scope}/rolebindings" if scope else f"{RBAC}/clusterrolebindings",
        binding,
    )


def test_a_node_fault_needs_the_right_to_patch_nodes(cluster: Cluster) -> None:
    cluster.ensure_installed({"nodeFaults": {"enabled": True}})
    cluster.make_account("mechanic")
    cluster.api.request("POST", "/api/v1/namespaces", {"metadata": {"name": "plain"}})
    bind(cluster, "plain", "mechanic-everything-here", "*", "*")
    mechanic = User(cluster, cluster.token("mechanic"))
    hit = fault(kind="NodeFault")
    for obj in (hit, scenario(fault(), hit)):
        cluster.api.until(lambda obj=obj: "mechanic may not patch nodes" in mechanic.find_refusal(obj))
    assert not mechanic.find_refusal(scenario(fault()))

    operator = User(cluster, cluster.token("faultlab-operator"))
    assert not operator.find_refusal(hit)
    admission = FAULTS["NodeFault"].admission
    assert admission is not None
    for kind in ("ValidatingAdmissionPolicy", "ValidatingAdmissionPolicyBinding"):
        path = RESOURCES[kind].build_path("", admission.policy)
        assert cluster.api.request("GET", path, token=operator.token)[0] == 200

    bind(cluster, "", "mechanic-nodes", "", "nodes")
    cluster.api.until(lambda: not mechanic.find_refusal(hit))
