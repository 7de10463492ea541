"""All mistakes of a manifest are reported together, with their lines, before anything starts."""

import copy
import json
import random
import re
from pathlib import Path
from typing import Any

import pytest
import yaml
from typer.testing import CliRunner

from faultlab_cli.errors import CliError
from faultlab_cli.files.manifest_files import read_documents
from faultlab_cli.main import app
from faultlab_cli.own_client.new import render_starter_files
from faultlab_cli.reference.fields import load_kinds
from faultlab_cli.validation.applying import read_and_check
from faultlab_cli.validation.destination import Destination
from faultlab_cli.validation.mistakes import MAX_MISTAKES
from faultlab_cli.world import lab
from faultlab_embedded.kinds.catalog import build_builtin_catalog

from tests.support import ROOT
from tests.support.examples import EXAMPLE_MANIFESTS
from tests.support.sentences import Fact, Mentioning, assert_mentions
from tests.unit.cli.cli_cluster import Cluster, refusal

VALID = """\
apiVersion: faultlab.dev/v1alpha1
kind: Scenario
metadata:
  name: first
spec:
  systems:
    - kind: RaftCluster
      metadata: {name: demo}
      spec:
        replicas: 5
  load:
    system: {kind: RaftCluster, name: demo}
  timeline:
    - at: 2s
      fault:
        kind: NetworkPartition
        spec:
          topology: {type: minority, size: 2}
          duration: 8s
  expect:
    - check: linearizable
"""
RAFT = "apiVersion: faultlab.dev/v1alpha1\nkind: RaftCluster\nmetadata: {name: demo}\nspec:\n  %s\n"
API = "/apis/faultlab.dev/v1alpha1"
OPENAPI = f"/openapi/v3{API}"


class StartedError(Exception):
    """The command got as far as starting a world."""


@pytest.fixture(autouse=True)
def no_world(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    def start(**_: object) -> None:
        raise StartedError

    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("FAULTLAB_HOME", str(tmp_path / "home"))
    monkeypatch.setenv("KUBECONFIG", str(tmp_path / "none"))
    monkeypatch.setattr(lab, "start", start)


def edited(*replacements: str) -> str:
    text = VALID
    for old, new in zip(replacements[::2], replacements[1::2], strict=True):
        assert old in text
        text = text.replace(old, new, 1)
    return text


def report(*arguments: str, stdin: str | None = None) -> list[str]:
    """Returns the lines of the command's report, without the heading."""
    error = CliRunner().invoke(app, arguments, input=stdin).exception
    assert isinstance(error, CliError), repr(error)
    assert error.code == 2
    return str(error).splitlines()[1:]


def run(text: str, *options: str) -> list[str]:
    Path("s.yaml").write_text(text)
    return report("run", "s.yaml", *options)


@pytest.mark.slow
@pytest.mark.parametrize("options", ["", "--world simulation", "--context gone", "--alternatives"])
def test_all_mistakes_are_reported_together_in_every_world(options: str) -> None:
    text = edited("replicas", "replica", "at: 2s", "at: 2", "8s", "8 seconds", "linearizable", "linearisable")
    assert run(text, *options.split()) == [
        Mentioning("s.yaml:10: spec.systems[0].spec.replica:", "unknown", "replicas?"),
        Mentioning("s.yaml:14: spec.timeline[0].at:", 2, "duration", "2s?"),
        Mentioning("s.yaml:19: spec.timeline[0].fault.spec.duration:", '"8 seconds"', "8s?"),
        Mentioning("s.yaml:21: spec.expect[0].check:", '"linearisable"', "linearizable?"),
    ]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("old", "new", "line", "says"),
    [
        ("v1alpha1", "v1", 1, ["apiVersion: must be faultlab.dev/v1alpha1"]),
        ("size: 2", "with: {hitBy: timeline.0}", 18, ["with.hitBy:", "itself"]),
        ("kind: Scenario", "kind: Senario", 2, ["did you mean Scenario?"]),
        ("name: first", "name: My_Test", 4, ["did you mean my-test?"]),
        ("name: first", "name: 7", 4, ["metadata.name:", "text", "quotes"]),
        ("- kind: RaftCluster", "- kind: Raftcluster", 7, ["did you mean RaftCluster?"]),
        ("replicas: 5", 'replicas: "5"', 10, ["whole number", "remove the quotes"]),
        ("replicas: 5", "replicas: 6", 10, ["replicas must be odd"]),
        ("replicas: 5", "{replicas:5}", 10, ["write `replicas: VALUE`"]),
        ("  replicas: 5", "  replicas: 5\n      preVote: true", 11, ["mean spec.systems[0].spec.preVote?"]),
        ("Cluster, name: demo", "Cluster, name: dmeo", 12, ['RaftCluster "dmeo"', "demo?"]),
        ("{kind: RaftCluster", "{kind: PaxosGroup", 12, ["did you mean RaftCluster?"]),
        ("  timeline:", "    users: 0\n  timeline:", 13, ["spec.load.users: must be 1 to"]),
        ("  timeline:", "    settle: 5s\n  timeline:", 13, ["did you mean spec.settle?"]),
        ("- at: 2s\n      fault", "- fault", 14, ["spec.timeline[0].at: required field is missing"]),
        ("- at: 2s", "- at: 5 min", 14, ["did you mean 5m?"]),
        ("- at: 2s", "- at: 1h", 14, ["timeline", "longer", "timeout"]),
        ("NetworkPartition", "Partition", 16, ["did you mean NetworkPartition?"]),
        ("duration: 8s", "duraton: 8s", 19, ["did you mean duration?"]),
        ("  duration: 8s", "duration: 8s", 19, ["did you mean spec.timeline[0].fault.spec.duration?"]),
        ("  expect:", "  expects:", 20, ["did you mean expect?"]),
        ("- check: linearizable", "check: linearizable", 20, ["spec.expect: must be a list"]),
        ("linearizable", "staleRead", 21, ["did you mean anomaly: staleRead?"]),
        ("linearizable", "zzz", 21, ["`faultlab explain Scenario.spec.expect.check`"]),
        ("linearizable", "failover", 21, ["this check needs a bound"]),
        ("  expect:", "  changes: [{at: 1s, spec: {replica: 3}}]\n  expect:", 20, ["did you mean replicas?"]),
    ],
)
def test_one_mistake_is_reported_once(old: str, new: str, line: int, says: list[Fact]) -> None:
    (reported,) = run(edited(old, new))
    assert reported.startswith(f"s.yaml:{line}: ")
    assert_mentions(reported, *says)


def test_a_rule_is_judged_beside_a_mistake_in_a_field_that_it_does_not_read() -> None:
    first, second = run(edited("replicas: 5", "replicas: 6\n        prevote: true"))
    assert "must be odd" in first
    assert "did you mean preVote?" in second


def test_a_value_from_an_anchor_is_reported_at_the_anchor() -> None:
    second_fault = "    - {at: 20s, fault: {<<: *cut}}\n  expect:"
    first, second = run(edited("fault:", "fault: &cut", "8s", "soon", "  expect:", second_fault))
    assert first.startswith("s.yaml:19: spec.timeline[0].fault.spec.duration")
    assert second.startswith("s.yaml:19: spec.timeline[1].fault.spec.duration")


@pytest.mark.slow
def test_a_later_scenario_is_checked_before_the_first_runs_unless_it_is_left_out() -> None:
    text = f"{VALID}---\n---\n{edited('first', 'second', 'replicas', 'replica')}"
    (reported,) = run(text)
    assert reported.startswith("s.yaml:33: ")
    assert "no such Scenario" in str(CliRunner().invoke(app, ["run", "s.yaml", "--only", "third"]).exception)
    result = CliRunner().invoke(app, ["run", "s.yaml", "--only", "first"])
    assert isinstance(result.exception, StartedError)


def test_a_duplicate_key_is_refused() -> None:
    Path("s.yaml").write_text(edited("replicas: 5", "replicas: 4\n        replicas: 5"))
    result = CliRunner().invoke(app, ["run", "s.yaml"])
    assert isinstance(result.exception, CliError)
    assert "s.yaml:11: spec.systems[0].spec.replicas: duplicate key" in str(result.exception)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("workload", "mix", "warned"),
    [
        ("set", {"add": 100}, True),
        ("list-append", {"txn": 90}, True),
        ("set", {"add": 50, "read": 50}, False),
        ("set", {}, False),
        ("register", {"write": 10}, False),
        ("queue", {"enqueue": 10}, False),
    ],
)
def test_a_clients_mix_without_read_gets_a_warning_if_reads_become_more_frequent(
    workload: str, mix: dict[str, int], warned: bool
) -> None:
    scenario = yaml.safe_load(render_starter_files(workload)["scenario.yaml"])
    scenario["spec"]["load"] |= {"client": {"inline": "class Client: ..."}, "mix": mix}
    load = {**scenario, "kind": "LoadTest", "spec": scenario["spec"]["load"]}
    for command, document in ((["run"], scenario), (["apply", "-f"], scenario), (["apply", "-f"], load)):
        Path("s.yaml").write_text(yaml.safe_dump(document))
        output = CliRunner().invoke(app, [*command, "s.yaml"]).output
        assert bool(re.search(r"s\.yaml:\d+: warning: spec\.(load\.)?mix: .*read", output)) is warned


def test_a_value_from_an_option_names_the_option_and_may_repair_the_file() -> None:
    settings = ["--set=prevote=false", "--set=replicas=6", "--set=timeline.0.at=3s"]
    from_file, *from_options = run(edited("at: 2s", "at: 2", "8s", "8"), *settings)
    assert from_file.startswith("s.yaml:19: ")
    assert [line.partition(": ")[0] for line in from_options] == ["--set prevote", "--set replicas"]


def test_secrets_are_not_repeated() -> None:
    load = "    locustfile: {inline: x, env: {API_TOKEN: 918273645}, secrets: hunter2, password=hunter2: 1}\n"
    lines = run(edited("  timeline:", f"{load}  timeline:", "linearizable", "ghp_a1b2c3d4e5f6g7h8i9"))
    assert len(lines) == 4
    for secret in ("918273645", "hunter2", "ghp_"):
        assert secret not in "".join(lines)


def test_the_report_is_bounded() -> None:
    fields = "\n        ".join(f"field{number}: 1" for number in range(1000))
    assert len(run(edited("replicas: 5", fields))) == MAX_MISTAKES


def test_a_system_that_a_stopped_world_may_have_is_left_to_the_operator(tmp_path: Path) -> None:
    (tmp_path / "home/state").mkdir(parents=True)
    (tmp_path / "home/state/registry.sqlite").touch()
    Path("s.yaml").write_text(edited("Cluster, name: demo", "Cluster, name: kept"))
    assert isinstance(CliRunner().invoke(app, ["run", "s.yaml"]).exception, StartedError)


def test_apply_reports_the_mistakes_of_all_files_and_standard_input() -> None:
    Path("k8s").mkdir()
    Path("k8s/a.yaml").write_text("a:\n\tb: 1\n")
    service = {"apiVersion": "v1", "kind": "Service", "metadata": {"name": "a"}, "spec": {"port": []}}
    Path("k8s/b.yaml").write_text(json.dumps({"kind": "List", "items": [service]}, indent=1))
    lines = report("apply", "-f", "k8s", "-f", "-", stdin=RAFT % "replica: 3")
    assert lines[0].startswith("k8s/a.yaml is not YAML: line 2")
    assert lines[1:] == [
        Mentioning("k8s/b.yaml:11: spec.port:", "unknown", "ports?"),
        Mentioning("standard input:5: spec.replica:", "unknown", "replicas?"),
    ]


@pytest.fixture
def destination(cluster: Cluster) -> Destination:
    """A cluster whose RaftCluster has a field that this command does not know."""
    schemas = {}
    for name in ("RaftCluster", "Scenario", "NetworkPartition"):
        identity = [{"group": "faultlab.dev", "kind": name}]
        schemas[name] = {
            **copy.deepcopy(load_kinds()[name].root.schema),
            "x-kubernetes-group-version-kind": identity,
        }
    cluster.answers[API] = {
        "resources": [
            {"name": load_kinds()[name].plural, "kind": name, "namespaced": True} for name in schemas
        ]
    }
    schemas["RaftCluster"]["properties"]["spec"]["properties"]["witnesses"] = {"type": "integer"}
    cluster.answers[OPENAPI] = {"components": {"schemas": schemas}}
    return Destination(cluster.kube, is_embedded=False, starts_empty=False)


def apply(text: str, destination: Destination) -> list[dict[str, Any]]:
    Path("s.yaml").write_text(text)
    return read_and_check(["s.yaml"], destination, warn=print)


UNSERVED = """\
{apiVersion: networking.k8s.io/v1, kind: Ingress, metadata: {name: web}}
---
{apiVersion: v1, kind: ConfigMap, metadata: {name: settings}}
---
{apiVersion: autoscaling/v2, kind: HorizontalPodAutoscaler, metadata: {name: web}}
"""


def test_standard_kinds_are_skipped_only_in_the_embedded_world(cluster: Cluster, capsys) -> None:
    cluster.answers["/apis"] = {"groups": []}
    cluster.answers["/api/v1"] = {
        "resources": [{"name": "configmaps", "kind": "ConfigMap", "namespaced": True}]
    }
    assert [manifest["kind"] for manifest in apply(UNSERVED, Destination(cluster.kube))] == ["ConfigMap"]
    assert capsys.readouterr().out.splitlines() == [
        Mentioning("s.yaml:1: warning", "Ingress web"),
        Mentioning("s.yaml:5: warning", "HorizontalPodAutoscaler web"),
    ]
    with pytest.raises(CliError, match=r"does not know .* Ingres\b"):
        apply(UNSERVED.replace("Ingress", "Ingres"), Destination(cluster.kube))
    with pytest.raises(CliError, match=r"does not know .* Ingress"):
        apply(UNSERVED, Destination(cluster.kube, is_embedded=False))


def test_no_kind_that_the_embedded_world_serves_is_skipped() -> None:
    for resource in build_builtin_catalog():
        assert not Destination().skips({"apiVersion": resource.api_version(), "kind": resource.kind})


def test_the_crds_of_a_newer_cluster_decide(destination: Destination) -> None:
    assert apply(edited("replicas: 5", "replicas: 5\n        witnesses: 1"), destination)
    with pytest.raises(CliError, match="did you mean witnesses"):
        apply(RAFT % "witneses: 1", destination)


def test_a_cluster_that_hides_its_schemas_judges_by_itself(
    cluster: Cluster, destination: Destination
) -> None:
    cluster.answers[OPENAPI] = refusal(403, "Forbidden", "no")
    assert apply(RAFT % "witnesses: 1", destination)


@pytest.mark.slow
def test_a_reference_may_name_a_system_of_the_cluster(cluster: Cluster, destination: Destination) -> None:
    cluster.answers[f"{API}/namespaces/faultlab/raftclusters"] = {"items": [{"metadata": {"name": "shared"}}]}
    assert apply(edited("Cluster, name: demo", "Cluster, name: shared"), destination)
    with pytest.raises(CliError, match="did you mean shared"):
        apply(edited("Cluster, name: demo", "Cluster, name: shard"), destination)


def test_a_manifest_for_an_existing_object_may_be_partial(cluster: Cluster, destination: Destination) -> None:
    partial = (RAFT % "paused: true").replace("RaftCluster", "NetworkPartition")
    with pytest.raises(CliError, match="required field is missing"):
        apply(partial, destination)
    cluster.answers[f"{API}/namespaces/faultlab/networkpartitions/demo"] = {"metadata": {"name": "demo"}}
    assert apply(partial, destination)


@pytest.mark.slow
def test_a_malformed_scenario_never_ends_in_a_traceback() -> None:
    chance = random.Random(1)
    for _ in range(12):
        scenario = yaml.safe_load(VALID)
        parent, key = scenario, "spec"
        while isinstance(parent[key], dict | list) and chance.random() < 0.8:
            parent = parent[key]
            key = chance.choice(list(parent) if isinstance(parent, dict) else range(len(parent)))  # type: ignore[arg-type]
        parent[key] = chance.choice([[[]], [None], {"": {}}, True, -1.5, "\x1b"])
        assert run(json.dumps(scenario)), scenario


@pytest.mark.slow
def test_valid_manifests_of_every_kind_have_no_mistakes() -> None:
    destination = Destination(starts_empty=False)
    files = [*(ROOT / "chaos").glob("*/*.yaml"), *EXAMPLE_MANIFESTS]
    documents = [(file, document) for file in files for document in read_documents(file)]
    covered: set[str] = set()
    for file, document in documents:
        # Rules are slow, so each kind is checked once on its own and once inside a Scenario.
        kinds_used = {
            f"{document.get('kind')}/{kind}" for kind in re.findall(r"'kind': '(\w+)'", str(document))
        }
        if "apiVersion" in document and not kinds_used <= covered:
            assert not destination.find_mistakes(document), file
            covered |= kinds_used
    assert len(covered) > 25


@pytest.mark.parametrize("old", ["linearizable", "8s", "Scenario"])
def test_a_value_that_resembles_no_valid_one_is_not_repeated(old: str) -> None:
    assert "Zq7vault" not in "".join(run(edited(old, "Zq7vault")))


@pytest.mark.slow
@pytest.mark.parametrize(
    ("old", "new", "advice"),
    [
        ("check: linearizable", "{check: failover, atMost: 3000}", "with a unit"),
        ("check: linearizable", "{check: p99, during: fault, atMost: 1,5s}", "with a unit"),
        ("check: linearizable", "{check: p99, during: fault, relativeTo: before, atMost: 2}", "in quotes"),
        ("minority, size: 2", "isolate, with: {role: master}", "did you mean leader?"),
    ],
)
def test_the_advice_leads_to_a_valid_value(old: str, new: str, advice: str) -> None:
    (reported,) = run(edited(old, new))
    assert advice in reported


def test_a_field_with_unindented_children_is_not_called_missing() -> None:
    kind, spec = run(edited("  kind: NetworkPartition\n        spec", "kind: NetworkPartition\n      spec"))
    assert_mentions(kind, "spec.timeline[0].fault.kind?", "indentation")
    assert_mentions(spec, "spec.timeline[0].fault.spec?", "indentation")


def test_a_change_that_forgets_its_workload_is_told_to_name_it() -> None:
    workload = "    - {apiVersion: apps/v1, kind: Deployment, metadata: {name: web}}\n"
    change = "  changes: [{at: 1s, spec: {template: {}}}]\n"
    assert run(edited("  load:", f"{workload}{change}  load:")) == [
        Mentioning("spec.changes[0].spec.template:", "system: {kind: Deployment, name: web}")
    ]
