"""The operator's right to cordon, and whose cordon is lifted, on a real API server with RBAC."""

from pathlib import Path

import pytest
import yaml

from faultlab.contract.labels import CHAOS
from faultlab_operator.core import Cache
from faultlab_operator.errors import Conflict, Refused
from faultlab_operator.faults.node import cordon
from faultlab_operator.faults.node.uncordon import lift_all
from faultlab_operator.kube.client import KubeClient
from faultlab_operator.kube.connection import find_connection

from tests.support.real_api import TOKEN as ADMINISTRATOR
from tests.unit.charts.chart_cluster import Cluster
from tests.unit.charts.chart_lab import CHART
from tests.unit.charts.test_pod_fault_policy import create

ENABLED = {"nodeFaults": {"enabled": True}}
CORDON = {"metadata": {"annotations": {cordon.MARK: "fault"}}, "spec": {"unschedulable": True}}


def list_jobs(hooks: str) -> list[str]:
    """Returns when Helm runs each Job among these manifests."""
    jobs = [obj for obj in yaml.safe_load_all(hooks) if obj and obj["kind"] == "Job"]
    return [job["metadata"]["annotations"]["helm.sh/hook"] for job in jobs]


async def test_the_operator_sets_and_lifts_only_its_own_cordons(
    cluster: Cluster, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    cluster.ensure_installed(ENABLED)
    cluster.api.until(lambda: cluster.may("faultlab-operator", "patch", "nodes"))
    allowed = {CHAOS: "enabled"}
    labels = {
        **dict.fromkeys(("ours", "before", "after", "free"), allowed),
        "unlabelled": {},
        "control-plane": {**allowed, "node-role.kubernetes.io/control-plane": ""},
    }
    for name, of_node in labels.items():
        create(cluster, "/api/v1/nodes", {"metadata": {"name": name, "labels": of_node}})
    kubeconfig = tmp_path / "kubeconfig"
    kubeconfig.write_text(cluster.api.kubeconfig().replace(ADMINISTRATOR, cluster.token("faultlab-operator")))
    monkeypatch.setenv("KUBECONFIG", str(kubeconfig))
    probe = ("--kubeconfig", str(kubeconfig), "label", "node", "free", "a=b", "--dry-run=server")
    cluster.api.until(lambda: "faultlab-only-cordons" in cluster.kubectl(*probe).stderr)

    async with KubeClient(find_connection({"KUBECONFIG": str(kubeconfig)}), Cache()) as kube:
        outdated = await kube.get("Node", "", "before")
        cluster.kubectl("cordon", "before").check_returncode()
        with pytest.raises((Conflict, Refused)):
            await cordon.cordon(kube, outdated, "fault")
        for name in ("ours", "before", "after"):
            await cordon.cordon(kube, await kube.get("Node", "", name), "fault")
        for verb in ("uncordon", "cordon"):
            cluster.kubectl(verb, "after").check_returncode()
        for name, patch in (
            ("free", {"spec": {"unschedulable": True}}),
            ("free", {"spec": {"taints": [{"key": "a", "effect": "NoExecute"}]}}),
            ("free", {"metadata": {"annotations": {"a": "b"}}}),
            ("free", {"metadata": {"finalizers": ["example.com/a"]}}),
            ("before", {"spec": {"unschedulable": None}}),
            ("before", CORDON),
            ("unlabelled", CORDON),
            ("control-plane", CORDON),
        ):
            with pytest.raises(Refused, match=r"the operator (may|must|cordons)"):
                await kube.patch("Node", "", name, patch)
        assert cordon.has_own_cordon(await kube.get("Node", "", "ours"))
        await lift_all()
        nodes = await kube.list("Node")
    assert [node["metadata"]["name"] for node in nodes if cordon.is_cordoned(node)] == ["after", "before"]
    assert not any(map(cordon.get_mark, nodes))
    cluster.kubectl("delete", "node", *labels).check_returncode()


def test_helm_lifts_cordons_at_an_uninstall_and_when_the_value_is_turned_off(cluster: Cluster) -> None:
    cluster.ensure_installed(ENABLED)
    assert list_jobs(cluster.helm("get", "hooks", "faultlab").stdout) == ["post-delete"]
    turned_off = cluster.helm("upgrade", "faultlab", str(CHART), "--reset-values", "--dry-run=server")
    assert list_jobs(turned_off.stdout.partition("HOOKS:\n")[2].partition("MANIFEST:\n")[0]) == [
        "post-upgrade"
    ]
