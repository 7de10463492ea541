"""A scenario's alternatives: the library's are complete and valid, and running one proves its promise."""

import contextlib
import json
import os
import shlex
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import msgspec
import pytest
import yaml
from typer.testing import CliRunner, Result

from faultlab.contract.run import VerdictDocument
from faultlab_cli.alternatives.variants import RunRequest, apply_request, build_alternatives
from faultlab_cli.bundled.library import SCENARIOS
from faultlab_cli.errors import CliError
from faultlab_cli.main import app
from faultlab_cli.runs.outcome import Outcome
from faultlab_cli.simulated.admission import Admission
from faultlab_cli.simulated.run import simulate_scenario
from faultlab_operator.judge.summary.remedies import find_remedies
from faultlab_operator.runs.scenario_spec import read_spec
from faultlab_operator.scenario.dry_run import find_unsupported_expectations
from faultlab_operator.scenario.manifests import build_all_manifests
from faultlab_operator.scenario.resource import Scenario

from tests.support.sentences import assert_mentions
from tests.unit.cli.runs.test_run import VERDICT

LIBRARY: dict[str, Any] = {
    name: RunRequest(Path(name)).load()[0]
    for name in SCENARIOS.list_names()
    if "anomaly:" in SCENARIOS.read_text(name)
}
STALE: dict[str, Any] = yaml.safe_load("""
apiVersion: faultlab.dev/v1alpha1
kind: Scenario
metadata: {name: stale}
spec:
  systems: [{kind: RaftCluster, metadata: {name: demo}, spec: {replicas: 3, reads: stale}}]
  load:
    system: {kind: RaftCluster, name: demo}
    users: 6
    arrival: {mode: constantRate, operationsPerSecond: 180}
    keys: {count: 2}
    operationTimeout: 250ms
  warmUp: {duration: 1s}
  timeline:
    - at: 0s
      fault: {kind: NetworkPartition, spec: {topology: {type: isolate, with: {role: follower}}, duration: 3s}}
  settle: 1s
  expect: [{anomaly: staleRead}]
  alternatives:
    - {title: Ask a majority, set: [reads=linearizable], prevents: [staleRead]}
""")
"""A scenario that is quick to simulate."""


@pytest.fixture(autouse=True)
def _elsewhere(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)


@pytest.fixture(scope="module")
def admission() -> Admission:
    return Admission("faultlab")


def written(file: str, name: str = "stale", **spec: Any) -> Path:
    path = Path(file)
    path.parent.mkdir(exist_ok=True)
    with path.open("a") as stream:
        document = {**STALE, "metadata": {"name": name}, "spec": STALE["spec"] | spec}
        yaml.safe_dump(document, stream, explicit_start=True)
    return path


def requested(name: str, *settings: str) -> dict[str, Any]:
    return dict(apply_request(LIBRARY[name], RunRequest(Path(name), settings=settings)).document["spec"])


def simulate(*arguments: str) -> Result:
    return CliRunner().invoke(app, ["run", *arguments, "--world", "simulation", "--no-open"])


def test_every_expected_anomaly_is_prevented_or_explained() -> None:
    assert len(LIBRARY) > 50
    for name, scenario in LIBRARY.items():
        spec = scenario["spec"]
        expected = {entry["anomaly"] for entry in spec["expect"] if "anomaly" in entry}
        prevented = {
            check for alternative in spec.get("alternatives", ()) for check in alternative.get("prevents", ())
        }
        assert bool(expected - prevented) == ("unpreventable" in spec), name


@pytest.mark.slow
@pytest.mark.parametrize(
    "name", [name for name, scenario in LIBRARY.items() if "alternatives" in scenario["spec"]]
)
def test_each_alternative_is_a_valid_scenario_and_its_command_runs_it(
    name: str, admission: Admission
) -> None:
    variants = build_alternatives(LIBRARY[name], RunRequest(Path(name)))
    for alternative, variant in zip(LIBRARY[name]["spec"]["alternatives"], variants, strict=True):
        admitted = admission.admit(variant.document)
        scenario = Scenario.parse(admitted | {"metadata": admitted["metadata"] | {"uid": "test"}})
        assert find_unsupported_expectations(scenario) == []
        for manifest in build_all_manifests(scenario, 0):
            admission.admit(manifest)
        if "set" in alternative:
            only_this = LIBRARY[name]["spec"] | {"alternatives": [alternative]}
            (remedy,), _ = find_remedies(name, read_spec(only_this), alternative["prevents"])
            assert requested(name, *shlex.split(remedy.command)[4::2]) == variant.document["spec"]
            assert any(variant.document["spec"][part] != only_this[part] for part in ("systems", "load"))


def test_what_an_alternative_shows_replaces_its_check_and_waived_checks_go() -> None:
    spec = requested("two-phase-commit-blocks", "transactions=none")
    blocked = {"anomaly": "blocked", "preventedBy": "transactions=none", "forbidden": True}
    assert spec["expect"] == [blocked, {"anomaly": "booksUnbalanced"}]
    assert spec["invocation"]["ruledOut"] == ["booksUnbalanced"]


def test_further_settings_leave_an_alternative_its_promise() -> None:
    name, setting = "two-phase-commit-blocks", "transactions=none"
    assert requested(name, setting, "load.users=5")["expect"] == requested(name, setting)["expect"]


@pytest.mark.parametrize(("value", "is_forbidden"), [("no", False), ("always", True)])
def test_only_a_declared_alternative_turns_an_expected_anomaly_around(value: str, is_forbidden: bool) -> None:
    (entry,) = requested("redis-power-failure", f"env.APPENDFSYNC={value}")["expect"]
    assert ("forbidden" in entry, "preventedBy" in entry) == (is_forbidden, is_forbidden)


@pytest.mark.parametrize("last", ["transactions=twoPhaseCommit", "expect.0.anomaly=blocked"])
def test_settings_that_undo_an_alternative_or_say_what_to_expect_are_not_that_alternative(last: str) -> None:
    spec = requested("two-phase-commit-blocks", "transactions=none", last)
    assert {"check": "booksBalance"} in spec["expect"]
    assert "alternative" not in spec["invocation"]


def test_expectations_about_a_part_go_with_that_part() -> None:
    spec = requested("late-write", "backends=[{type: etcd}]")
    assert spec["expect"] == [{"check": "staleWritesRefused", "of": "etcd"}]


def test_another_scenario_is_held_to_the_promise_too() -> None:
    promise = {"title": "Other", "scenario": "other", "prevents": ["staleRead"], "shows": ["leaderDisrupted"]}
    file = written("all.yaml", alternatives=[promise])
    written("all.yaml", "other", alternatives=None, expect=[{"check": "leaderUnchanged"}])
    request = RunRequest(file, only="stale")
    (other,) = build_alternatives(request.load()[0], request)
    expected = [{"anomaly": "leaderDisrupted"}, {"anomaly": "staleRead", "forbidden": True}]
    assert (other.document["metadata"]["name"], other.document["spec"]["expect"]) == ("other", expected)


@pytest.mark.parametrize(
    ("file", "arguments"),
    [("my dir/a.yaml", "'my dir/a.yaml' --only other"), ("my dir/other.yml", "'my dir/other.yml'")],
)
def test_the_command_for_another_scenario_says_where_it_is(file: str, arguments: str) -> None:
    alternative = {"title": "Other", "scenario": "other", "prevents": ["staleRead"]}
    request = RunRequest(written("my dir/a.yaml", alternatives=[alternative]), only="stale")
    written(file, "other")
    spec = apply_request(request.load()[0], request).document["spec"]
    (remedy,), _ = find_remedies("stale", read_spec(spec), ["staleRead"])
    assert remedy.command == f"faultlab run {arguments}"


def test_a_pipe_is_not_read_a_second_time_for_another_scenario() -> None:
    reading, writing = os.pipe()
    with open(reading, "rb"):
        with open(writing, "w") as stream:
            yaml.safe_dump(LIBRARY["cap"], stream)
        request = RunRequest(Path(f"/dev/fd/{reading}"))
        spec = apply_request(request.load()[0], request).document["spec"]
    (remedy,), _ = find_remedies("cap", read_spec(spec), ["staleRead"])
    assert remedy.command == "faultlab run cap-raft"


def test_a_scenario_without_alternatives_is_sent_as_written_with_its_options() -> None:
    request = RunRequest(written("a.yaml", alternatives=None), options=("-n", "mine"))
    sent = apply_request(request.load()[0], request).document
    assert sent["spec"].pop("invocation") == {"options": ["-n", "mine"]}
    assert sent == request.load()[0]


@pytest.mark.parametrize("value", ["abc", "'it''s secret'"])
def test_a_run_records_its_settings_without_their_secrets(value: str) -> None:
    container = {"env": [{"name": "PASSWORD", "value": "old"}]}
    spec = {"systems": [{"kind": "Pod", "spec": {"containers": [container]}}]}
    path = "systems.0.spec.containers.0.env.0.value"
    settings = (f"{path}={value}", "load={users: 3}", "load.users=5")
    sent = apply_request({"metadata": {"name": "a"}, "spec": spec}, RunRequest(Path("a"), settings=settings))
    assert sent.document["spec"]["invocation"]["set"] == [f"{path}=__MASKED__", *settings[1:]]


def test_arguments_that_cannot_be_recorded_give_no_command_rather_than_a_wrong_one() -> None:
    assert "alternatives" not in requested("cap", *["load.users=5"] * 65)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("alternatives", "options", "complaint"),
    [
        (None, [], r"stale.*no alternatives.*spec.alternatives"),
        ("none", [], r"a.yaml:\d+: spec.alternatives: must be a list"),
        (
            [{"title": "A", "set": ["timeline.7.at=1s"], "shows": ["fork"]}],
            [],
            "'A' cannot run: .*'7' is not",
        ),
        ([{"title": "A", "set": ["load.user=1"], "shows": ["fork"]}], [], "alternative 'A', .*mean users"),
        ([{"title": "A", "scenario": "nowhere", "shows": ["fork"]}], [], r"'A'.*no file"),
        ([{"title": "A", "scenario": "cap"}], [], "what comes of it"),
        (STALE["spec"]["alternatives"], ["--keep"], "--keep applies to one run"),
        (STALE["spec"]["alternatives"], ["--junit", "j.xml"], "--junit applies to one run"),
    ],
)
def test_what_cannot_be_compared_is_refused_before_any_run(
    alternatives: Any, options: list[str], complaint: str
) -> None:
    result = simulate(str(written("a.yaml", alternatives=alternatives)), "--alternatives", *options)
    with pytest.raises(CliError, match=complaint):
        raise result.exception or AssertionError(result.output)
    assert not Path("results").exists()


@pytest.mark.slow
def test_all_run_into_folders_of_their_own_and_false_advice_fails(monkeypatch: pytest.MonkeyPatch) -> None:
    def refuse_four_users(scenario: dict[str, Any], **options: Any) -> Outcome:
        if scenario["spec"]["load"]["users"] == 4:
            raise CliError("RaftCluster demo is refused")
        return simulate_scenario(scenario, **options)

    monkeypatch.setattr("faultlab_cli.simulated.run.simulate_scenario", refuse_four_users)
    false = {"title": "Hope/luck", "set": ["load.users=5"], "prevents": ["staleRead"]}
    refused = {"title": "Four", "set": ["load.users=4"], "prevents": ["staleRead"]}
    file = written("a.yaml", alternatives=[*STALE["spec"]["alternatives"], refused, false])

    result = simulate(str(file), "--alternatives", "--out", "out", "-o", "json")

    assert result.exit_code == 1, result.output
    assert result.stderr.splitlines()[-1].startswith("FAIL (simulated)  Of ")
    compared = json.loads(result.stdout)
    assert [(run["label"], Path(run["folder"]).name, run["verdict"]) for run in compared["runs"]] == [
        ("As written", "1-as-written", "Pass"),
        ("Ask a majority", "2-ask-a-majority", "Pass"),
        ("Hope/luck", "4-hope-luck", "Fail"),
    ]
    assert_mentions(result.stderr, "Four", "no verdict", "RaftCluster demo is refused")
    assert Path(compared["page"]) == Path("out/comparison.html")
    assert [run["label"] for run in compared["withoutVerdict"]] == ["Four"]
    assert_mentions(Path(compared["page"]).read_text(), "Four", "no verdict", "RaftCluster demo is refused")
    (failed, *_) = json.loads(Path("out/4-hope-luck/verdict.json").read_text())["checks"]
    assert (failed["name"], failed["result"]) == ("freshReads", "fail")


def test_a_simulation_cannot_be_kept() -> None:
    assert "a simulation leaves nothing running" in str(simulate(str(written("a.yaml")), "--keep").exception)


@pytest.fixture
def world(monkeypatch: pytest.MonkeyPatch) -> SimpleNamespace:
    """Stands in for the embedded world. Each run takes the next of `outcomes`: a code, or what it raises."""
    seen = SimpleNamespace(outcomes=[], cleanups=[], persists=False)

    def run(_kube: object, scenario: dict[str, Any], **_: object) -> Outcome:
        seen.cleanups.append(scenario["spec"].get("cleanup"))
        outcome = seen.outcomes.pop(0)
        if isinstance(outcome, BaseException):
            raise outcome
        verdict = msgspec.convert(VERDICT | {"verdict": ("Pass", "Fail")[outcome]}, VerdictDocument)
        return Outcome(verdict, Path("results"))

    kube = SimpleNamespace(namespace="faultlab", options="")
    monkeypatch.setattr("faultlab_cli.world.contexts.use_cluster", lambda *_: contextlib.nullcontext(kube))
    monkeypatch.setattr("faultlab_cli.world.images.prefetch", lambda *_: None)
    monkeypatch.setattr("faultlab_cli.world.lab.start", lambda persist: setattr(seen, "persists", persist))
    monkeypatch.setattr("faultlab_cli.running.runner.run_scenario", run)
    return seen


def test_keep_leaves_systems_and_world_and_says_how_to_reach_and_end_them(world: SimpleNamespace) -> None:
    world.outcomes = [1]
    result = CliRunner().invoke(
        app, ["run", str(written("a.yaml")), "--keep", "-n", "mine", "--next-step", "Rest."]
    )
    assert (result.exit_code, world.cleanups, world.persists) == (1, ["never"], True)
    for command in ("connect demo -n mine", "delete scenario stale -n mine", "down"):
        assert f"  faultlab {command}  " in result.stdout
    assert "  Next    Rest.\n" in result.stdout
    assert result.stdout.splitlines()[-1].startswith(" FAIL ")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("option", "outcomes"), [("--keep", [KeyboardInterrupt()]), ("--alternatives", [0, KeyboardInterrupt()])]
)
def test_ctrl_c_starts_no_further_run_and_keeps_no_world(
    world: SimpleNamespace, option: str, outcomes: list[object]
) -> None:
    world.outcomes = [*outcomes, 0]
    result = CliRunner().invoke(app, ["run", "pacelc", option])
    assert (result.exit_code, world.outcomes, world.persists) == (130, [0], False)
