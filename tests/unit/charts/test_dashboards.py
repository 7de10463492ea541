"""Dashboards and alerts name metrics that there are, by labels that these have."""

import json
import re
import shutil
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest
import yaml

from tests.unit.charts.chart_lab import CHART, NAMESPACE, ROOT, one, render

DASHBOARDS = sorted((CHART / "files" / "dashboards").glob("*.json"))
ALERTS = CHART / "files" / "alerts.yaml"
BY_PROMETHEUS = {"namespace", "pod"}
"""Labels that its operator gives to everything that a PodMonitor finds."""


def described() -> dict[str, set[str]]:
    """All metrics with their labels, as docs/reference/metrics.md has them, which has a test of its own."""
    rows = re.findall(
        r"^\| `(faultlab_\w+)` \| (\w+) \| (.*?) \|", (ROOT / "docs/reference/metrics.md").read_text(), re.M
    )
    found: dict[str, set[str]] = {}
    for name, kind, labels in rows:
        endings = ("_bucket", "_sum", "_count") if kind == "histogram" else ("",)
        for ending in endings:
            more = {"le"} if ending == "_bucket" else set()
            found.setdefault(name + ending, set()).update(re.findall(r"`(\w+)`", labels), more)
    return found


def queries(file: Path) -> Iterator[tuple[str, str]]:
    """Each query, with the text that names labels of its answer."""
    if file == ALERTS:
        for rule in yaml.safe_load(file.read_text())["groups"][0]["rules"]:
            yield rule["expr"], " ".join(re.findall(r"\$labels\.(\w+)", rule["annotations"]["summary"]))
        return
    dashboard = json.loads(file.read_text())
    for target in (target for panel in dashboard["panels"] for target in panel["targets"]):
        yield target["expr"], " ".join(re.findall(r"\{\{(\w+)\}\}", target["legendFormat"]))
    for note in dashboard["annotations"]["list"]:
        yield note["expr"], " ".join(re.findall(r"\{\{(\w+)\}\}", note["titleFormat"] + note["textFormat"]))
    for variable in dashboard["templating"]["list"]:
        if variable["type"] == "query":
            yield variable["definition"], variable["name"]


@pytest.mark.slow
@pytest.mark.parametrize("file", [*DASHBOARDS, ALERTS], ids=lambda file: file.stem)
def test_every_metric_and_label_that_a_query_names_exists(file: Path) -> None:
    monitor = one(render({"podMonitor": {"enabled": True}}), "PodMonitor", "faultlab-members")
    endpoint = monitor["spec"]["podMetricsEndpoints"][0]
    given = BY_PROMETHEUS | {rule["targetLabel"] for rule in endpoint["relabelings"]}
    metrics = described()
    for query, legend in queries(file):
        names = set(re.findall(r"faultlab_\w+", query))
        assert names
        assert names <= metrics.keys()
        groups = re.findall(r"(?:by|on) \(([^)]*)\)", query)
        labels = {*re.findall(r"(\w+)=~?\"", query), *re.findall(r"\w+", " ".join([legend, *groups]))}
        assert labels <= given.union(*(metrics[name] for name in names)), query


def test_every_dashboard_shows_faults_as_annotations() -> None:
    assert {file.stem for file in DASHBOARDS} >= {"overview", "raft", "locks", "sharding"}
    for file in DASHBOARDS:
        notes = json.loads(file.read_text())["annotations"]["list"]
        assert ["faultlab_fault_standing" in note["expr"] for note in notes] == [True]


def test_alerts_fire_when_they_should_and_only_then(tmp_path: Path) -> None:
    """`promtool` is in Debian's package `prometheus`."""
    promtool = shutil.which("promtool")
    if promtool is None:
        pytest.skip("no promtool on the PATH")
    for file in (ALERTS, Path(__file__).with_name("alerts_cases.yaml")):
        shutil.copy(file, tmp_path)
    command = [promtool, "test", "rules", "alerts_cases.yaml"]
    done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr


@pytest.mark.parametrize("file", DASHBOARDS, ids=lambda file: file.stem)
def test_prometheus_understands_every_query(file: Path, tmp_path: Path) -> None:
    promtool = shutil.which("promtool")
    if promtool is None:
        pytest.skip("no promtool on the PATH")
    plain = [re.sub(r"\$__(rate_interval|range)", "1m", query) for query, _ in queries(file)]
    rules = [
        {"record": f"r{n}", "expr": expression}
        for n, expression in enumerate(plain)
        if "label_values" not in expression
    ]
    (tmp_path / "rules.yaml").write_text(yaml.safe_dump({"groups": [{"name": "all", "rules": rules}]}))
    command = [promtool, "check", "rules", str(tmp_path / "rules.yaml")]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr


@pytest.mark.slow
def test_alerts_are_off_until_they_are_wanted() -> None:
    assert not [manifest for manifest in render() if manifest["kind"] == "PrometheusRule"]
    rule = one(
        render({"alerts": {"enabled": True, "labels": {"release": "p"}}}), "PrometheusRule", "faultlab"
    )
    assert rule["metadata"]["labels"]["release"] == "p"
    assert rule["spec"] == yaml.safe_load(ALERTS.read_text())


def test_operator_and_agents_are_found_by_labels_and_port_that_their_pods_have() -> None:
    objects = render({"podMonitor": {"enabled": True}})
    for kind, name in (("Deployment", "faultlab-operator"), ("DaemonSet", "faultlab-agent")):
        template = one(objects, kind, name)["spec"]["template"]
        spec = one(objects, "PodMonitor", name)["spec"]
        assert template["metadata"]["labels"].items() >= spec["selector"]["matchLabels"].items()
        ports = {port["name"] for port in template["spec"]["containers"][0]["ports"]}
        assert spec["podMetricsEndpoints"][0]["port"] in ports


def test_panels_have_titles_descriptions_and_positions_of_their_own() -> None:
    for file in DASHBOARDS:
        panels = json.loads(file.read_text())["panels"]
        assert all(panel["title"] and panel["description"] for panel in panels)
        cells = [
            (x, y)
            for position in (panel["gridPos"] for panel in panels)
            for x in range(position["x"], position["x"] + position["w"])
            for y in range(position["y"], position["y"] + position["h"])
        ]
        assert len(cells) == len(set(cells)), "panels lie over each other"


@pytest.mark.slow
def test_dashboards_are_config_maps_for_the_sidecar_when_wanted() -> None:
    objects = render({"dashboards": {"enabled": True, "labels": {"grafana_dashboard": "yes"}}})
    for file in DASHBOARDS:
        config = one(objects, "ConfigMap", f"faultlab-dashboard-{file.stem}", NAMESPACE)
        assert config["metadata"]["labels"]["grafana_dashboard"] == "yes"
        assert json.loads(config["data"][file.name]) == json.loads(file.read_text())


def test_pod_monitor_finds_members_by_the_port_and_labels_that_they_have() -> None:
    from faultlab_operator.systems.raft.children import build_raft_children
    from faultlab_operator.systems.raft.resource import RaftCluster

    cluster = RaftCluster.parse({"metadata": {"name": "c", "namespace": "n", "uid": "u"}, "spec": {}})
    template = one(build_raft_children(cluster, "image"), "StatefulSet", "c")["spec"]["template"]
    spec = one(render({"podMonitor": {"enabled": True}}), "PodMonitor", "faultlab-members")["spec"]
    assert template["metadata"]["labels"].items() >= spec["selector"]["matchLabels"].items()
    ports = {port["name"] for port in template["spec"]["containers"][0]["ports"]}
    assert spec["podMetricsEndpoints"][0]["port"] in ports
