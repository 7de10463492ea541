"""Manifests are read as kubectl reads them, or refused in one line."""

import json
from pathlib import Path
from typing import Any

import pytest
from typer.testing import CliRunner

from faultlab_cli.alternatives.variants import apply_settings
from faultlab_cli.cluster.kube import Resource
from faultlab_cli.errors import CliError
from faultlab_cli.files.manifest_files import read_manifests
from faultlab_cli.main import app
from faultlab_cli.runs.scenario_file import load_series
from faultlab_kube.errors import InputError
from faultlab_kube.parsing import MAX_BYTES, MAX_DEPTH, parse, parse_value

from tests.support import ROOT
from tests.support.sentences import assert_mentions
from tests.unit.cli.cli_cluster import Cluster


def aliases(first: str, template: str, levels: int = 9) -> str:
    """Each level repeats the one before it ten times."""
    lines = [f"a{n + 1}: &a{n + 1} " + template % ",".join([f"*a{n}"] * 10) for n in range(levels)]
    return "\n".join([f"a0: &a0 {first}", *lines])


@pytest.mark.parametrize(
    ("text", "value"),
    [
        ("2026-12-25", "2026-12-25"),
        ("2026-13-45 10:00:00", "2026-13-45 10:00:00"),
        ("[12:30, =, <<]", ["12:30", "=", "<<"]),
        ("{80: a, true: b, 2026-12-25: c}", {"80": "a", "true": "b", "2026-12-25": "c"}),
        ("[0644, 1.5, off, null, !!binary aGk=]", [420, 1.5, False, None, "hi"]),
        ("a: &a {x: 1}\nb: {<<: *a, z: 2}", {"a": {"x": 1}, "b": {"x": 1, "z": 2}}),
        ('{\n\t"a": 1e3, "b": "\\ud83d\\ude00"}', {"a": 1000, "b": "\U0001f600"}),
    ],
)
def test_values_are_read_as_by_kubectl(text: str, value: Any) -> None:
    assert parse_value(text, "test") == value


def test_json_objects_may_follow_each_other() -> None:
    assert parse('{"a": 1}\n{"a": 2}\n', "test") == [{"a": 1}, {"a": 2}]


def test_nesting_up_to_the_limit_is_read() -> None:
    assert parse("[" * MAX_DEPTH + "]" * MAX_DEPTH, "test")


REFUSED = {
    "infinity": ("spec: {replicas: .inf}", "spec.replicas is inf"),
    "nan": ('{"a": [NaN]}', "a[0] is nan"),
    "alias loop": ("a: 1\nx: &x [*x]", "line 2: the alias *x contains itself"),
    "unknown alias": ("a: *x", "undefined alias"),
    "many values": (aliases("x", "[%s]"), "200,000 values once its aliases are expanded"),
    "many merges": (aliases("{k: v}", "{<<: [%s]}"), "200,000 values"),
    "much text": (aliases("x" * 10_000, "[%s]", 3), "8 MiB once its aliases"),
    "deep": ("x: " + "[" * 100_000, "100 levels"),
    "deep by alias": (f"a: &a {'[' * 60}{']' * 60}\nb: {'[' * 60}*a{']' * 60}", "100 levels"),
    "deep json": ('{"a":' * 100_000, "100 levels"),
    "long number": ("a: " + "9" * 5000, "not a valid int"),
    "large number": ("a: 0x" + "f" * 5000, "64 bits"),
    "bad tag": ("a: !!bool maybe", "not a valid bool"),
    "set": ("a: !!set {x}", "a is a set"),
    "surrogate": ('{"a": "\\ud800"}', "not valid Unicode"),
    "control": ("a: 1\nb: \x1b", "line 2: character U+001B"),
    "latin-1": ("a: größer", "save the file as UTF-8"),
    "tab": ("a:\n\tb: 1", "spaces, not tabs"),
    "fence": ("```yaml\na: 1\n```", "Markdown fence"),
    "comment": ('// note\n{\n"a": 1}', "comments start with #"),
    "pasted": ("a:\xc2\xa01\nb: 2", "non-breaking spaces"),
    "template": ("a: {{ name }}", "line 1"),
    "list": ("kind: List\nitems: [1]", "items[0] must be a mapping"),
    "name": ("metadata: {name: 2026}", "metadata.name must be text"),
}


@pytest.mark.parametrize(("text", "expected"), REFUSED.values(), ids=REFUSED)
def test_bad_input_is_refused_in_one_line(tmp_path: Path, text: str, expected: str) -> None:
    file = tmp_path / "input.yaml"
    file.write_text(text, encoding="latin-1")
    with pytest.raises(CliError) as refused:
        list(read_manifests(str(file)))
    (line,) = str(refused.value).splitlines()
    assert line.startswith(str(file))
    assert expected in line


def test_namespaces_come_before_the_objects_in_them(tmp_path: Path) -> None:
    kinds = ["Service", "Namespace", "Deployment", "ConfigMap"]
    (tmp_path / "k8s.yaml").write_text("---\n".join(f"kind: {kind}\n" for kind in kinds))
    read = [document["kind"] for document in read_manifests(str(tmp_path / "k8s.yaml"))]
    assert read == ["Namespace", "Service", "Deployment", "ConfigMap"]


@pytest.mark.parametrize("command", ["apply -f", "run", "try", "convert chaos-mesh"])
@pytest.mark.parametrize(
    ("name", "text"),
    [
        ("stack.yml", "version: '3.8'\nservices:\n  web: {build: .}\n"),
        ("all.yaml", "include: [web/compose.yaml]\n"),
        ("prod.yaml", "services:\n  web: {ports: !reset []}\n"),
        ("prod.yaml", "services:\n  web:\n    ports: !override\n      - 80\n"),
    ],
)
def test_a_compose_file_is_recognised_before_a_cluster_is_needed(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, command: str, name: str, text: str
) -> None:
    monkeypatch.setenv("FAULTLAB_HOME", str(tmp_path / "home"))
    monkeypatch.setenv("KUBECONFIG", str(tmp_path / "none"))
    monkeypatch.chdir(tmp_path)
    (tmp_path / name).write_text(text)
    result = CliRunner().invoke(app, [*command.split(), name])
    assert_mentions(str(result.exception), name, "Compose")
    assert "faultlab convert compose" in str(result.exception)


def test_a_compose_file_with_tags_of_its_own_is_recognised_by_its_name(tmp_path: Path) -> None:
    (tmp_path / "compose.override.yaml").write_text("services:\n  web: {ports: !reset []}\n")
    with pytest.raises(CliError, match="is a Docker Compose file"):
        list(read_manifests(str(tmp_path)))


def test_a_manifest_is_not_taken_for_a_compose_file(tmp_path: Path) -> None:
    (tmp_path / "compose.yaml").write_text("kind: Stack\nservices: {web: {image: a}}\n")
    assert [manifest["kind"] for manifest in read_manifests(str(tmp_path))] == ["Stack"]


def test_an_endless_file_is_refused() -> None:
    with pytest.raises(CliError, match="more than 8 MiB"):
        list(read_manifests("/dev/zero"))


def test_the_documented_limit_is_the_real_one() -> None:
    page = (ROOT / "docs/command-line.md").read_text()
    assert f"| a manifest file | {MAX_BYTES >> 20} MiB |" in page


@pytest.mark.parametrize(
    ("api_version", "kind", "advice"),
    [
        ("faultlab.dev/v1alpha1", "Raftcluster", "did you mean faultlab.dev/v1alpha1 RaftCluster?"),
        ("faultlab.dev/v1", "RaftCluster", "did you mean faultlab.dev/v1alpha1 RaftCluster?"),
        ("v1", "RaftClustr", "did you mean faultlab.dev/v1alpha1 RaftCluster?"),
        ("faultlab.dev/v1alpha1", "Queue", "the installed CRDs are RaftCluster"),
    ],
)
def test_a_typo_is_not_blamed_on_missing_crds(
    cluster: Cluster, api_version: str, kind: str, advice: str
) -> None:
    cluster.answers["/apis"] = {
        "groups": [{"name": "faultlab.dev", "preferredVersion": {"version": "v1alpha1"}}]
    }
    raft = {"name": "raftclusters", "kind": "RaftCluster", "namespaced": True}
    cluster.answers["/apis/faultlab.dev/v1alpha1"] = {"resources": [raft]}
    with pytest.raises(CliError) as refused:
        cluster.kube().find_manifest_resource(
            {"apiVersion": api_version, "kind": kind, "metadata": {"name": "a"}}
        )
    assert str(refused.value).endswith(advice)


def test_a_name_cannot_address_another_object() -> None:
    pods = Resource("", "v1", "pods", "Pod", True, frozenset())
    assert pods.build_path("lab", "a#b").endswith("/pods/a%23b")
    for name in ("..", "a/log", "a\x1b"):
        with pytest.raises(CliError, match="not a valid name"):
            pods.build_path("lab", name)


@pytest.mark.parametrize("title", ["[/data] is full", "Disk: full #2", "2026-12-25", '"A" or "B"', "*"])
def test_a_title_from_the_command_line_is_text(title: str) -> None:
    for written in (title, f"'{title}'"):
        assert apply_settings({"spec": None}, [f"title={written}"])["spec"]["title"] == title


def test_a_variable_of_the_load_is_text() -> None:
    varied = apply_settings({"spec": None}, ["load.locustfile.env.PORT=080"])
    assert varied["spec"]["load"]["locustfile"]["env"] == {"PORT": "080"}


@pytest.mark.parametrize(
    "setting",
    ["seed=.inf", "load=&x [*x]", "load=5", "systems.².a=1", "title=\udcff", "load" + ".a" * 100 + "=1"],
)
def test_a_bad_setting_is_refused(setting: str) -> None:
    with pytest.raises(CliError, match="--set"):
        apply_settings({"spec": {"systems": []}}, [setting])


@pytest.mark.parametrize("start", ["!", "!!", "!a!", "!!int ", "*", "&$", "@", "%", "`", "|", ">"])
def test_an_unquoted_password_is_not_repeated(start: str) -> None:
    with pytest.raises(InputError, match=r"line 2.*quote") as refused:
        parse(f"env:\n  PASSWORD: {start}Hunter2\n", "test")
    assert "Hunter2" not in str(refused.value)


@pytest.mark.parametrize("kind", [None, "List", "ScenarioList"])
def test_a_scenario_that_was_saved_from_a_cluster_can_be_created(tmp_path: Path, kind: str | None) -> None:
    metadata = {"name": "saved", "namespace": "shop", "annotations": {"team": "a"}}
    written = {"apiVersion": "faultlab.dev/v1alpha1", "kind": "Scenario", "metadata": metadata, "spec": {}}
    added = {
        "uid": "1",
        "resourceVersion": "7",
        "generation": 1,
        "creationTimestamp": "2026-01-01T00:00:00Z",
        "managedFields": [{"manager": "kubectl"}],
        "ownerReferences": [{"uid": "2"}],
        "annotations": {"team": "a", "kubectl.kubernetes.io/last-applied-configuration": "{}"},
    }
    saved = {**written, "metadata": metadata | added, "status": {"phase": "Done"}}
    file = tmp_path / "saved.json"
    file.write_text(json.dumps({"apiVersion": "v1", "kind": kind, "items": [saved]} if kind else saved))
    assert load_series(file, None) == [written]
