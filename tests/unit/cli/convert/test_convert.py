"""`faultlab convert chaos-mesh`."""

import json
import os
import random
from contextlib import suppress
from pathlib import Path
from typing import Any

import pytest
import yaml
from typer.testing import CliRunner

from faultlab_cli.convert.chaos_mesh import Converter
from faultlab_cli.convert.draft import NoEquivalent
from faultlab_cli.errors import CliError
from faultlab_cli.files.manifest_files import read_manifests
from faultlab_cli.main import app
from faultlab_operator.faults import FAULTS
from faultlab_operator.faults.roles import Members, members_of
from faultlab_operator.scenario.manifests import fill_defaults

from tests.support import ROOT
from tests.support.sentences import Fact, mentions

EXAMPLES = Path(os.environ.get("CHAOS_MESH_EXAMPLES") or ROOT.parent / "shared/chaos-mesh/examples")
COMMON = {"selector": {"labelSelectors": {"app": "db"}}, "mode": "fixed", "value": "2", "duration": "1m30s"}
SYSTEM = {"kind": "ExistingSystem", "name": "db"}


DB, WEB = "{labels: {app: db}}", "{labelSelectors: {app: web}}"
BY_DB = "labelSelectors: {app: db}"


@pytest.fixture(scope="module")
def converter() -> Converter:
    return Converter(SYSTEM)


@pytest.fixture(scope="module")
def by_labels() -> Converter:
    """Returns the converter that the command uses without --system."""
    return Converter()


def spec(fields: str) -> dict[str, Any]:
    return {**COMMON, **yaml.safe_load(f"{{{fields}}}")}


def manifest(text: str) -> dict[str, Any]:
    """`text` is a kind, followed by fields of its spec."""
    kind, _, fields = text.partition(" ")
    metadata = {"name": "test", "namespace": "shop"}
    return {"apiVersion": "chaos-mesh.org/v1alpha1", "kind": kind, "metadata": metadata, "spec": spec(fields)}


@pytest.mark.slow
@pytest.mark.parametrize(
    ("source", "expected"),
    [
        (
            "NetworkChaos action: netem, delay: {latency: 1.5s, reorder: {reorder: '25'}}, loss: {loss: '7'}",
            f"NetworkFault selector: {{{BY_DB}, wholeSystem: true}}, of: {DB}, direction: out, peers: all, "
            "delay: {time: 1s500ms, percent: '75'}, loss: {percent: '7'}",
        ),
        (
            "NetworkChaos action: bandwidth, bandwidth: {rate: 1mbps}",
            f"NetworkFault selector: {{{BY_DB}, wholeSystem: true}}, of: {DB}, direction: out, peers: all, "
            "rate: 8000kbit",
        ),
        (
            "NetworkChaos action: partition, direction: from",
            f"NetworkFault selector: {{{BY_DB}, wholeSystem: true}}, of: {DB}, direction: in, peers: all, "
            "loss: {percent: '100'}",
        ),
        (
            "NetworkChaos action: delay, delay: {latency: 5ms, jitter: '', correlation: ''}, "
            f"target: {{mode: one, value: '', selector: {WEB}}}",
            f"NetworkFault selector: {{{BY_DB}, wholeSystem: true}}, of: {DB}, direction: out, "
            "towards: {labels: {app: web}, mode: one}, delay: {time: 5ms}",
        ),
        ("PodChaos action: pod-failure, gracePeriod: null, value: 2", "ProcessFault action: kill"),
        ("PodChaos action: pod-kill", "PodFault action: delete, gracePeriod: 0s, duration: 2m"),
        (
            "PodChaos action: pod-kill, gracePeriod: 90",
            "PodFault action: delete, gracePeriod: 1m30s, duration: 2m",
        ),
        (
            "PodChaos action: container-kill, containerName: db, scheduler: {cron: '@every 2m'}",
            "ProcessFault action: kill, container: db, restartAfter: 0s, duration: 3s, schedule: '@every 2m'",
        ),
        (
            "TimeChaos timeOffset: -90m5ns, duration: 2h",
            "ClockFault jump: -1h30m, clocks: [wall], duration: 1h",
        ),
        (
            "IOChaos action: fault, errno: 28, path: /data/**/*, methods: [WRITE, open], percent: 5",
            "DiskFault action: {error: ENOSPC}, path: /data/*, calls: [write], percent: 5",
        ),
        ("StressChaos stressors: {cpu: {workers: 3, load: 50}}", "StressFault cpu: {cores: '1.5'}"),
        ("StressChaos stressors: {memory: {size: 1GiB}}", "StressFault memory: {size: 1024Mi}"),
        (
            "TimeChaos timeOffset: 1s, containerNames: [db]",
            "ClockFault jump: 1s, clocks: [wall], container: db",
        ),
        ("DNSChaos action: error, patterns: [db.*]", "NetworkFault dns: {names: [db.*], failure: servfail}"),
        (
            f"Schedule schedule: '@hourly', type: PodChaos, podChaos: {spec('action: pod-failure')}",
            "ProcessFault action: kill, schedule: '@hourly'",
        ),
    ],
)
def test_an_experiment_becomes_its_equivalent(by_labels: Converter, source: str, expected: str) -> None:
    assert by_labels.convert(manifest(source)).manifests == [
        manifest(expected) | {"apiVersion": "faultlab.dev/v1alpha1"}
    ]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("selector", "namespace", "target"),
    [
        (BY_DB, "shop", {"labels": {"app": "db"}}),
        (f"{BY_DB}, namespaces: [live]", "live", {"labels": {"app": "db"}}),
        (f"{BY_DB}, namespaces: [live, shop]", "shop", {"labels": {"app": "db"}}),
        (f"{BY_DB}, pods: {{live: [a, b]}}", "live", {"members": ["a", "b"]}),
        ("labelSelectors: {canary: ''}", "shop", {"labels": {"canary": ""}}),
        ("expressionSelectors: [{key: a, operator: In, values: [b]}]", "shop", {"labels": {"a": "b"}}),
        (
            f"{BY_DB}, expressionSelectors: [{{key: app, operator: Exists}}]",
            "shop",
            {"labels": {"app": "db"}},
        ),
        ("namespaces: [shop]", "shop", None),
    ],
)
def test_with_a_system_the_selector_becomes_the_target(
    converter: Converter, selector: str, namespace: str, target: Any
) -> None:
    (fault,) = converter.convert(manifest(f"TimeChaos timeOffset: 1s, selector: {{{selector}}}")).manifests
    assert (fault["spec"]["selector"], fault["spec"].get("target")) == ({"system": SYSTEM}, target)
    assert fault["metadata"]["namespace"] == namespace


@pytest.mark.slow
def test_a_link_stays_in_the_namespaces_of_both_ends(by_labels: Converter) -> None:
    source = "NetworkChaos action: partition, selector: {namespaces: [a, b]}, "
    source += f"target: {{mode: all, selector: {{{BY_DB}, namespaces: [b, c]}}}}"
    (fault,), notes, _ = by_labels.convert(manifest(source))
    assert fault["spec"]["selector"] == {**COMMON["selector"], "namespaces": ["b"], "wholeSystem": True}
    assert "of" not in fault["spec"]
    assert any(mentions(note, "a, c", "not affected") for note in notes)


def test_without_labels_a_system_is_needed(by_labels: Converter) -> None:
    with pytest.raises(NoEquivalent, match="pass --system"):
        by_labels.convert(manifest("TimeChaos timeOffset: 1s, selector: {pods: {shop: [db-0]}}"))


def test_generated_names_stay_apart(converter: Converter) -> None:
    source = manifest("PodChaos action: pod-failure") | {"metadata": {"generateName": "fail-"}}
    names = [converter.convert(source).manifests[0]["metadata"] for _ in range(2)]
    assert names == [{"name": "fail"}, {"name": "fail-2"}]


@pytest.mark.parametrize(
    ("source", "reason"),
    [
        ("Schedule schedule: '@daily', type: JVMChaos", "no JVMChaos"),
        (
            f"Schedule schedule: often, type: TimeChaos, timeChaos: {spec('timeOffset: 1s')}",
            "'often' is invalid",
        ),
        ("TimeChaos timeOffset: 1s, selector: {nodes: [a]}", "select by nodes"),
        ("TimeChaos timeOffset: 1s, selector: {labelSelector: {a: b}}", "select by labelSelector"),
        ("TimeChaos timeOffset: 1s, selector: {namespaces: [a, b]}", "one of a, b"),
        ("TimeChaos timeOffset: 1s, selector: {pods: {shop: [a], other: [b]}}", "pods of one namespace"),
        ("TimeChaos timeOffset: 1s, selector: {pods: {shop: []}}", "would refuse"),
        ("TimeChaos timeOffset: 1s, selector: {namespaces: [Live]}", "name of a namespace"),
        ("TimeChaos timeOffset: '{{ .Values.offset }}'", "placeholder {{ .Values.offset }}"),
        (
            "TimeChaos timeOffset: 1s, "
            "selector: {expressionSelectors: [{key: a, operator: NotIn, values: [b]}]}",
            "one value per label",
        ),
        (
            f"TimeChaos timeOffset: 1s, selector: {{{BY_DB}, "
            "expressionSelectors: [{key: app, operator: In, values: [web]}]}",
            "contradict",
        ),
        ("NetworkChaos action: delay, delay: {latency: 1s, reorder: {reorder: '100'}}", "delays none"),
        ("TimeChaos timeOffset: -1s, clockIds: [CLOCK_MONOTONIC]", "would refuse"),
        ("NetworkChaos action: partition, target: {mode: all, selector: {namespaces: [a]}}", "one system"),
        ("NetworkChaos action: bandwidth, bandwidth: {rate: 1bps}", "out of range"),
        ("IOChaos action: fault, errno: 2", "errno 2"),
        ("StressChaos stressors: {memory: {workers: 1}}", "takes nothing"),
        ("DNSChaos action: random", "random addresses"),
    ],
)
def test_the_reason_for_no_equivalent_is_given(converter: Converter, source: str, reason: str) -> None:
    with pytest.raises(NoEquivalent, match=reason):
        converter.convert(manifest(source))


@pytest.mark.parametrize(
    "source",
    [
        "Schedule",
        "Schedule schedule: 5",
        "PodChaos action: x",
        "TimeChaos",
        "IOChaos action: latency",
        "TimeChaos selector: 1",
        "TimeChaos timeOffset: 1s, selector: {labelSelectors: {app: null}}",
        "Workflow",
    ],
)
def test_an_invalid_manifest_is_an_error(converter: Converter, source: str) -> None:
    with pytest.raises(CliError):
        converter.convert(manifest(source))


def test_a_bad_quantity_is_reported_with_its_field(converter: Converter) -> None:
    with pytest.raises(CliError, match=r"delay\.jitter.*'some'.*duration"):
        converter.convert(manifest("NetworkChaos action: delay, delay: {latency: 1s, jitter: some}"))


@pytest.mark.parametrize(
    ("source", "containers"),
    [
        ("PodChaos action: container-kill", ["db", "proxy"]),
        ("IOChaos action: latency, delay: 1s", ["db", "proxy"]),
        ("StressChaos stressors: {cpu: {workers: 1}, memory: {size: 1GB}}", ["db", "db", "proxy", "proxy"]),
    ],
)
def test_each_container_gets_a_fault_on_the_same_pods(
    converter: Converter, source: str, containers: list[str]
) -> None:
    faults = converter.convert(manifest(f"{source}, containerNames: [db, proxy, db]")).manifests
    assert [fault["spec"]["container"] for fault in faults] == containers
    assert len({fault["metadata"]["name"] for fault in faults}) == len(faults)
    assert len({fault["spec"]["seed"] for fault in faults}) == 1


@pytest.mark.parametrize(
    ("source", "note"),
    [
        ("StressChaos stressors: {memory: {size: 25%}}", ["25%", "node's memory"]),
        ("StressChaos stressors: {cpu: {workers: 1}, memory: {workers: 1}}", ["nothing", "dropped"]),
        ("PodChaos action: pod-failure, containerNames: [db]", ["ends all containers"]),
        ("TimeChaos timeOffset: 1s", ["Chaos Mesh hits the first"]),
        ("DNSChaos action: error, containerNames: [db]", ["in all containers"]),
        ("NetworkChaos action: loss, loss: {loss: '25', correlation: '25'}", ["17 %", "packets"]),
        ("NetworkChaos action: loss, loss: {loss: '10', correlation: 25}", ["2 %", "packets"]),
        ("NetworkChaos action: loss, loss: {loss: '10', correlation: '100'}", ["all packets or none"]),
        ("NetworkChaos action: corrupt, corrupt: {corrupt: '5', correlation: '75'}", ["almost no packet"]),
        (
            "NetworkChaos action: delay, delay: {latency: 1s, reorder: {reorder: '50', gap: 5}}",
            ["gap: 5", "delay.reorder.reorder: 50", "17 %"],
        ),
        (
            "NetworkChaos action: delay, delay: {latency: 1s, reorder: {reorder: '100', gap: 5}}",
            ["lab", "20 %"],
        ),
        ("PodChaos action: pod-failure, mode: random-max-percent", ["can also draw none"]),
    ],
)
def test_a_difference_is_noted(converter: Converter, source: str, note: list[Fact]) -> None:
    assert any(mentions(actual, *note) for actual in converter.convert(manifest(source)).notes)


@pytest.mark.parametrize(
    ("percent", "pods", "hit"), [(50, 3, 2), (50, 5, 3), (30, 3, 1), (50, 4, 2), (100, 3, 3)]
)
def test_a_percentage_hits_as_many_pods_as_in_chaos_mesh(
    converter: Converter, percent: int, pods: int, hit: int
) -> None:
    share = f"mode: fixed-percent, value: '{percent}'"
    source = f"NetworkChaos action: partition, {share}, target: {{{share}, selector: {COMMON['selector']}}}"
    (fault,) = converter.convert(manifest(source)).manifests
    converted = FAULTS["NetworkFault"].resource.model_validate(fault).spec
    names = [f"{app}-{index}" for app in ("db", "web") for index in range(pods)]
    members = Members(tuple(names), None, labels={name: {"app": name.partition("-")[0]} for name in names})
    for side in (converted.aim(converted.of), converted.towards):
        assert [name[:2] for name in members_of(side, members, random.Random(1))] == ["db"] * hit


@pytest.mark.parametrize(("old", "counts"), [("", {1, 2, 3}), (", scheduler: {cron: '@daily'}", {1, 2})])
def test_a_random_percentage_reaches_as_far_as_in_that_release(
    by_labels: Converter, old: str, counts: set[int]
) -> None:
    source = f"PodChaos action: pod-failure, mode: random-max-percent, value: '50'{old}"
    (fault,) = by_labels.convert(manifest(source)).manifests
    side = FAULTS["ProcessFault"].resource.model_validate(fault).spec.aim(None)
    members = Members(tuple("abcde"), None)
    assert {len(members_of(side, members, random.Random(seed))) for seed in range(30)} == counts


def test_the_command_prints_what_converts_and_reports_the_rest() -> None:
    stress = manifest("StressChaos stressors: {cpu: {options: [x]}, memory: {size: 50%}}")
    stress["metadata"]["annotations"] = {"experiment.chaos-mesh.org/pause": "true"}
    text = json.dumps({"kind": "List", "items": [stress, manifest("JVMChaos")]})
    result = CliRunner().invoke(app, ["convert", "chaos-mesh", "-"], input=text)
    cpu, memory = (document["spec"] for document in yaml.safe_load_all(result.stdout))
    assert (result.exit_code, cpu["paused"], cpu["seed"]) == (1, True, memory["seed"])
    assert "stressors.cpu.options has no equivalent" in result.stderr
    assert "JVMChaos test: not converted" in result.stderr


@pytest.mark.skipif(not EXAMPLES.is_dir(), reason="set CHAOS_MESH_EXAMPLES to Chaos Mesh's examples folder")
def test_chaos_meshs_examples_convert_or_have_a_reason(converter: Converter) -> None:
    faults = []
    for file in EXAMPLES.rglob("*.yaml"):
        for document in read_manifests(str(file)):
            with suppress(NoEquivalent):
                faults += converter.convert(document).manifests
    assert len(faults) >= 24
    for fault in faults:
        fill_defaults(fault["kind"], fault["spec"])


def test_two_experiments_that_become_the_same_object_are_reported() -> None:
    items = [manifest("PodChaos action: container-kill"), manifest("PodChaos action: pod-failure")]
    text = json.dumps({"kind": "List", "items": items})
    result = CliRunner().invoke(app, ["convert", "chaos-mesh", "-"], input=text)
    assert result.stderr.count("would replace an earlier ProcessFault") == 1


def write(folder: Path, files: dict[str, str]) -> None:
    for name, text in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text)


def named(name: str) -> dict[str, Any]:
    return manifest("TimeChaos timeOffset: 1s") | {"metadata": {"name": name}}


def test_a_folder_is_read_with_its_subfolders_and_what_is_skipped_is_named(tmp_path: Path) -> None:
    read = {
        "a.yaml": yaml.safe_dump_all([named("a"), named("b")]),
        "c.json": json.dumps([named("c")]),
        "deep/er/d.YML": json.dumps({"kind": "TimeChaosList", "items": [named("d")]}),
    }
    skipped = {"run.sh": "true", "values.yaml": "replicas: 3", "deep/tsconfig.json": "{/* , */ ]"}
    write(tmp_path, read | skipped | {".old/e.yaml": json.dumps(named("e"))})
    (tmp_path / "loop").symlink_to(tmp_path)
    result = CliRunner().invoke(app, ["convert", "chaos-mesh", str(tmp_path)])
    assert [document["metadata"]["name"] for document in yaml.safe_load_all(result.stdout)] == list("abcd")
    for name in (*skipped, ".old", "loop"):
        assert f"{tmp_path / name}: skipped" in result.stderr
    assert result.exit_code == 0
    assert len(list(read_manifests(str(tmp_path / "deep")))) == 0, "other commands read no subfolder or JSON"


def test_a_template_in_a_folder_makes_the_result_incomplete_and_a_broken_file_invalid(tmp_path: Path) -> None:
    head = "apiVersion: chaos-mesh.org/v1alpha1\n"
    write(tmp_path, {"a.json": json.dumps(named("a")), "b.yaml": f"{{{{- if .Values.on }}}}\n{head}"})
    result = CliRunner().invoke(app, ["convert", "chaos-mesh", str(tmp_path)])
    assert (result.exit_code, mentions(result.stderr, "b.yaml: skipped", "template")) == (1, True)
    assert "ClockFault" in result.stdout
    write(tmp_path, {"c.yaml": f"{head}spec: ["})
    result = CliRunner().invoke(app, ["convert", "chaos-mesh", str(tmp_path)])
    assert (result.stdout, "c.yaml is not YAML" in str(result.exception)) == ("", True)
