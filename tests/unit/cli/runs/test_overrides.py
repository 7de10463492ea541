"""`run --set` and `--compare`: what they change, and what they refuse before anything runs."""

import io
import json
import os
from pathlib import Path
from typing import Any

import pytest
from rich.console import Console

from faultlab_cli.alternatives.variants import apply_settings
from faultlab_cli.bundled.library import SCENARIOS
from faultlab_cli.errors import CliError
from faultlab_cli.runs.comparison import compare, find_earlier_run
from faultlab_cli.runs.scenario_file import load_scenario
from faultlab_operator.overrides import SCENARIO_FIELDS
from faultlab_operator.scenario.resource import ScenarioSpec

from tests.unit.cli.runs.test_run import VERDICT


def scenario() -> dict[str, Any]:
    system = {"kind": "RaftCluster", "metadata": {"name": "demo"}}
    load = {"system": {"kind": "RaftCluster", "name": "demo"}, "users": 20}
    return {"spec": {"systems": [system], "load": load, "timeline": [{"at": "2s"}]}}


def test_a_field_is_of_the_scenario_or_else_of_the_system_under_load() -> None:
    before = scenario()
    varied = apply_settings(
        before, ["preVote=false", "load.users=50", "timeline.0.at=4s", "resources.limits.cpu=1"]
    )["spec"]
    assert varied["systems"][0]["spec"] == {"preVote": False, "resources": {"limits": {"cpu": 1}}}
    assert varied["load"]["users"] == 50
    assert varied["timeline"] == [{"at": "4s"}]
    assert before == scenario()


def test_a_variable_is_set_as_text_in_every_container_that_has_it() -> None:
    def container(name: str) -> dict[str, Any]:
        return {"env": [{"name": name, "value": "off"}, {"name": "POD", "valueFrom": {}}]}

    before = scenario()
    pod = {"initContainers": [container("SYNC")], "containers": [container("SYNC"), container("LOG")]}
    before["spec"]["systems"] += [{"kind": "Deployment", "spec": {"template": {"spec": pod}}}]

    after = apply_settings(before, ["env.SYNC=on"])["spec"]["systems"][1]["spec"]["template"]["spec"]

    containers = after["initContainers"] + after["containers"]
    assert [container["env"][0]["value"] for container in containers] == ["on", "on", "off"]
    for setting in ("env.SYNK=on", "env.POD=a", "env=on"):
        with pytest.raises(CliError, match=r"no container.*LOG, SYNC$"):
            apply_settings(before, [setting])


def test_a_string_is_replaced_by_another_string() -> None:
    before = scenario()
    before["spec"] |= {"expect": [{"check": "balanced", "atMost": "1.25"}], "changes": [{"at": "1s"}]}
    before["spec"]["systems"][0]["spec"] = {"mitigator": {"mode": "act"}, "preVote": True}
    varied = apply_settings(
        before, ["mitigator.mode=off", "preVote=off", "expect.0.atMost=1.5", "changes=null"]
    )["spec"]
    assert varied["systems"][0]["spec"] == {"mitigator": {"mode": "off"}, "preVote": False}
    assert varied["expect"] == [{"check": "balanced", "atMost": "1.5"}]
    assert varied["changes"] is None


@pytest.mark.parametrize(
    ("setting", "expected"),
    [
        ("preVote", "not FIELD=VALUE"),
        ("load..users=5", "not FIELD=VALUE"),
        ("timeline.1.at=4s", "list of 1"),
        ("timeline.first.at=4s", "list of 1"),
        ("load.users.most=4", "users is a value"),
        ("load={", "not YAML"),
    ],
)
def test_a_path_that_leads_nowhere_is_refused_with_an_example(setting: str, expected: str) -> None:
    with pytest.raises(CliError, match=expected):
        apply_settings(scenario(), [setting])


@pytest.mark.parametrize("system_count", [0, 1, 2])
@pytest.mark.parametrize(
    "setting",
    [
        "env.PASWORD=hunter2",
        "env.PASSWORD:hunter2",
        "env.PASSWORD:hunter2==",
        "env..PASSWORD=hunter2",
        "timeline.1.fault.token=hunter2",
        "load.users.token=hunter2",
        "preVote.token=hunter2",
    ],
)
def test_a_refused_path_is_named_without_its_value(setting: str, system_count: int) -> None:
    document = scenario()
    document["spec"]["systems"][0]["spec"] = {"preVote": True}
    document["spec"]["systems"] *= system_count
    with pytest.raises(CliError, match=f"--set '{setting.partition('.')[0]}") as refusal:
        apply_settings(document, [setting])
    assert "hunter2" not in str(refusal.value)


def kept(folder: Path, scenario: str, age_s: int) -> Path:
    folder.mkdir(parents=True)
    file = folder / "verdict.json"
    file.write_text(json.dumps({**VERDICT, "scenario": scenario}))
    os.utime(file, (10**9 - age_s, 10**9 - age_s))
    return folder


def test_the_last_run_is_the_latest_of_the_same_scenario(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    with pytest.raises(CliError, match="no earlier run of s"):
        find_earlier_run("last", "s")
    kept(Path("results/old"), "s", 20)
    wanted = kept(Path("results/new"), "s", 10)
    kept(Path("results/other"), "another", 0)
    (Path("results/spoilt")).mkdir()
    Path("results/spoilt/verdict.json").write_text("{")
    assert find_earlier_run("last", "s") == wanted
    assert find_earlier_run("results/old", "s") == Path("results/old")
    with pytest.raises(CliError, match=r"has no verdict\.json"):
        find_earlier_run("results", "s")


def test_a_folder_that_is_no_whole_run_is_named(tmp_path: Path) -> None:
    console = Console(file=io.StringIO())
    one = kept(tmp_path / "one", "s", 0)
    with pytest.raises(CliError, match=r"run\.json"):
        compare(one, one, console, open_page=False)


def locks() -> dict[str, Any]:
    return load_scenario(SCENARIOS.resolve_file(Path("lock-holder-pauses")))


def test_without_a_load_a_field_belongs_to_the_only_system() -> None:
    document = locks()
    assert apply_settings(document, ["lease=8s"])["spec"]["systems"][0]["spec"]["lease"] == "8s"
    document["spec"]["systems"] *= 2
    with pytest.raises(CliError, match=r"several systems.*systems\.0\.spec\.lease=VALUE"):
        apply_settings(document, ["lease=8s"])


def test_a_setting_leaves_the_expectations_alone() -> None:
    assert apply_settings(locks(), ["lease=8s"])["spec"]["expect"] == locks()["spec"]["expect"]


def test_every_field_of_a_scenario_can_be_set() -> None:
    assert {field.alias for field in ScenarioSpec.model_fields.values()} == SCENARIO_FIELDS
