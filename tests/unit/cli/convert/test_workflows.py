"""A Chaos Mesh Workflow becomes a Scenario."""

import json
from pathlib import Path
from typing import Any

import pytest

from faultlab_cli.convert import timelines
from faultlab_cli.convert.chaos_mesh import Conversion, Converter
from faultlab_cli.convert.draft import NoEquivalent
from faultlab_cli.errors import CliError
from faultlab_cli.simulated.admission import Admission
from faultlab_cli.witness.claims import LinkClaim
from faultlab_cli.witness.run import WitnessRequest
from faultlab_operator.scenario.dry_run import find_unsupported_expectations
from faultlab_operator.scenario.resource import Scenario

from tests.support.sentences import find_mention

Step = dict[str, Any]
SYSTEM = {"kind": "ExistingSystem", "name": "shop"}
WEB = {"mode": "one", "selector": {"labelSelectors": {"app": "web"}}}
SLOW = {**WEB, "action": "delay", "delay": {"latency": "50ms"}}
KILL, FAIL = {**WEB, "action": "pod-kill"}, {**WEB, "action": "pod-failure"}


@pytest.fixture(scope="module")
def converter() -> Converter:
    return Converter(SYSTEM)


def step(name: str, kind: str, deadline: str = "", **fields: Any) -> Step:
    return {"name": name, "templateType": kind, "deadline": deadline, **fields}


def slow(name: str, deadline: str, **fields: Any) -> Step:
    return step(name, "NetworkChaos", deadline, networkChaos=SLOW | fields)


def every(schedule: str, deadline: str, chaos: dict[str, Any]) -> Step:
    return step(
        "often", "Schedule", deadline, schedule={"schedule": schedule, "type": "PodChaos", "podChaos": chaos}
    )


def workflow(*steps: Step) -> dict[str, Any]:
    """The first step is the entry."""
    return {
        "apiVersion": "chaos-mesh.org/v1alpha1",
        "kind": "Workflow",
        "metadata": {"name": "drill", "namespace": "shop"},
        "spec": {"entry": steps[0]["name"], "templates": list(steps)},
    }


def serial(*steps: Step, deadline: str = "") -> dict[str, Any]:
    return workflow(step("all", "Serial", deadline, children=[step["name"] for step in steps]), *steps)


def times(conversion: Conversion) -> list[tuple[str, str]]:
    (scenario,) = conversion.manifests
    return [(step["at"], step["fault"]["spec"]["duration"]) for step in scenario["spec"]["timeline"]]


def has_note(conversion: Conversion, text: str) -> bool:
    return any(text in note for note in conversion.notes)


def test_nested_steps_become_a_timeline(converter: Converter) -> None:
    conversion = converter.convert(
        workflow(
            step("all", "Serial", "1h", children=["wait", "both", "kill", "short", "wait"]),
            step("both", "Parallel", children=["inner", "long"]),
            step("inner", "Serial", children=["wait", "short"]),
            step("wait", "Suspend", "10s"),
            step("kill", "PodChaos", "5s", podChaos=KILL),
            slow("long", "5m"),
            slow("short", "2s"),
        )
    )
    assert times(conversion) == [("10s", "5m"), ("20s", "2s"), ("5m10s", "2m"), ("5m15s", "2s")]
    spec = conversion.manifests[0]["spec"]
    assert spec["timeline"][2]["fault"]["kind"] == "PodFault"
    assert spec["timeline"][2]["fault"]["spec"]["target"] == {"labels": {"app": "web"}}
    assert (spec["load"], spec["settle"], spec["timeout"]) == ({"system": SYSTEM}, "10s", "11m")
    assert conversion.complete


def test_a_deadline_cuts_the_steps_below_it_and_the_next_begins_then(converter: Converter) -> None:
    conversion = converter.convert(
        workflow(
            step("all", "Serial", children=["cut", "open", "a"]),
            step("cut", "Serial", "25s", children=["a", "b", "c"]),
            step("open", "Parallel", "7s", children=["endless"]),
            *(slow(name, "20s") for name in "abc"),
            slow("endless", ""),
        )
    )
    assert times(conversion) == [("0s", "20s"), ("20s", "5s"), ("25s", "7s"), ("32s", "20s")]
    find_mention(conversion.notes, "step b:", "deadline", "above", "5s")
    find_mention(conversion.notes, "step c:", "deadline", "before it begins")


def test_a_fault_makes_room_for_the_next_in_the_same_container(converter: Converter) -> None:
    steps = (step(name, "PodChaos", "10s", podChaos=FAIL) for name in "ab")
    conversion = converter.convert(serial(*steps))
    assert times(conversion) == [("0s", "9s"), ("10s", "10s")]
    assert [note[:6] for note in conversion.notes if "killed again" in note] == ["step b"]


def test_partitions_can_overlap(converter: Converter) -> None:
    (scenario,) = converter.convert(workflow(slow("cut", "5s", action="partition"))).manifests
    fault = scenario["spec"]["timeline"][0]["fault"]
    assert (fault["kind"], fault["spec"]["loss"]) == ("NetworkFault", {"percent": "100"})


@pytest.mark.parametrize(
    ("chaos", "repeat"),
    [
        (KILL, {"times": 5, "gap": "7s"}),
        (FAIL | {"duration": "4s"}, {"times": 5, "gap": "6s"}),
        (FAIL | {"duration": "15s"}, {"times": 3, "gap": "0s"}),
        (FAIL, None),
    ],
)
def test_a_schedule_repeats_until_its_deadline(converter: Converter, chaos: Step, repeat: Any) -> None:
    (scenario,) = converter.convert(workflow(every("@every 10s", "1m", chaos))).manifests
    (entry,) = scenario["spec"]["timeline"]
    assert (entry["at"], entry["fault"]["spec"].get("repeat")) == ("10s", repeat)


@pytest.mark.parametrize(
    ("lost", "note", "next_at"),
    [
        (step("x", "Task", "9s"), "runs no Task", "5s"),
        (step("x", "Task", conditionalBranches=[{"target": "a"}]), "branches are left out: a", "5s"),
        (step("x", "StatusCheck", "9s", statusCheck={"mode": "Continuous"}), "no StatusCheck", "14s"),
        (step("x", "StatusCheck", "9s", abortWithStatusCheck=True), "abortWhen", "5s"),
        (step("x", "JVMChaos", "9s", jvmChaos={}), "no JVMChaos", "14s"),
        (slow("x", "9s", selector={"nodes": ["a"]}), "select by nodes", "14s"),
        (slow("x", "9s", selector={"namespaces": ["other"]}), "another namespace", "14s"),
        (slow("x", "9s", mode="fixed", value="0"), "would refuse", "14s"),
        (every("@hourly", "9s", KILL), "time of day", "14s"),
    ],
)
def test_a_step_that_cannot_be_kept_is_named(
    converter: Converter, lost: Step, note: str, next_at: str
) -> None:
    conversion = converter.convert(serial(slow("a", "5s"), lost, slow("b", "5s")))
    assert times(conversion) == [("0s", "5s"), (next_at, "5s")]
    assert (has_note(conversion, note), conversion.complete) == (True, False)


DOUBLING = [step(f"s{level}", "Parallel", children=[f"s{level + 1}"] * 2) for level in range(40)]


@pytest.mark.parametrize(
    ("source", "reason"),
    [
        (
            workflow(step("a", "Serial", "1m", children=["b"]), step("b", "Parallel", children=["a"])),
            "a → b → a",
        ),
        (workflow(*DOUBLING, step("s40", "Suspend", "1s")), "more than 1,000 steps"),
        (serial(*(slow(f"s{number}", "1s") for number in range(17))), "more than 16 faults"),
        (workflow(step("a", "Task")), r"none of its steps.*step a: not converted"),
        (workflow(every("@every 1s", "10m", KILL)), "at most 500 faults"),
    ],
)
def test_what_no_timeline_can_hold_is_refused(converter: Converter, source: Step, reason: str) -> None:
    with pytest.raises(NoEquivalent, match=reason):
        converter.convert(source)


@pytest.mark.parametrize(
    ("source", "message"),
    [
        (workflow(step("a", "Serial", children=["b"])), r"no template b.*has a"),
        (workflow(slow("a", "1s"), slow("a", "2s")), "two templates"),
        (workflow(step("a", "Suspend")), r"step a.*Suspend.*deadline"),
        (workflow(step("a", "PodChaos", "1s")), r"step a.*PodChaos.*field podChaos"),
        (workflow(slow("a", "soon")), r"step a: deadline.*'soon'.*duration"),
    ],
)
def test_an_invalid_workflow_is_an_error(converter: Converter, source: Step, message: str) -> None:
    with pytest.raises(CliError, match=message):
        converter.convert(source)


def test_a_scheduled_workflow_runs_once_on_a_system_of_its_name() -> None:
    source = workflow(slow("a", "5s"))
    source |= {
        "kind": "Schedule",
        "spec": {"schedule": "@daily", "type": "Workflow", "workflow": source["spec"]},
    }
    conversion = Converter().convert(source)
    assert conversion.manifests[0]["spec"]["load"]["system"] == {"kind": "ExistingSystem", "name": "drill"}
    assert has_note(conversion, "runs once")
    assert has_note(conversion, "pass --system")


def test_a_store_of_the_lab_gets_a_check_that_it_supports() -> None:
    (scenario,) = (
        Converter({"kind": "RaftCluster", "name": "demo"}).convert(workflow(slow("a", "5s"))).manifests
    )
    assert scenario["spec"]["expect"]
    assert find_unsupported_expectations(Scenario.parse(scenario)) == []


def test_witness_measures_one_step(tmp_path: Path) -> None:
    file = tmp_path / "drill.json"
    file.write_text(json.dumps(serial(slow("a", "5s"), every("@every 5s", "1m", KILL))))
    for name, action in (("a", "delay"), ("often", "pod-kill")):
        (experiment,) = WitnessRequest.from_arguments([str(file)], LinkClaim(), None, (), step=name).manifests
        assert (experiment.name, experiment.metadata.namespace, experiment.spec.action) == (
            name,
            "shop",
            action,
        )
    with pytest.raises(CliError, match="step all is a Serial"):
        WitnessRequest.from_arguments([str(file)], LinkClaim(), None, (), step="all")


def containers(count: int) -> Step:
    return {**WEB, "action": "container-kill", "containerNames": [f"c{number}" for number in range(count)]}


def repeated(leaf: Step, times: int) -> dict[str, Any]:
    return workflow(step("all", "Serial", children=[leaf["name"]] * times), leaf)


@pytest.mark.parametrize(
    "source",
    [
        repeated(slow("a", "1s"), 999),
        repeated(step("a", "PodChaos", "5s", podChaos=containers(20)), 999),
        repeated(slow("refused", "1s", mode="fixed", value="0"), 999),
        workflow(*DOUBLING, slow("s40", "1s")),
        {**workflow(slow("a", "1s")), "kind": "PodChaos", "spec": containers(1000)},
    ],
)
def test_too_many_faults_are_refused_before_all_are_validated(
    converter: Converter, source: Step, monkeypatch: pytest.MonkeyPatch
) -> None:
    validated: list[Step] = []
    admit = Admission.admit
    monkeypatch.setattr(
        Admission, "admit", lambda self, document: validated.append(document) or admit(self, document)
    )
    with pytest.raises(NoEquivalent, match=r"^it has more than \d+ [^;]*$"):
        converter.convert(source)
    assert len(validated) <= 17


def test_a_step_is_converted_once_however_often_it_is_used(
    converter: Converter, monkeypatch: pytest.MonkeyPatch
) -> None:
    converted: list[Step] = []
    convert = timelines.convert_experiment
    monkeypatch.setattr(
        timelines, "convert_experiment", lambda *given: converted.append(given[0]) or convert(*given)
    )
    with pytest.raises(NoEquivalent, match="select by nodes"):
        converter.convert(repeated(slow("a", "1s", selector={"nodes": ["a"]}), 999))
    assert len(converted) == 1


def test_the_reasons_of_many_steps_are_cut_short(converter: Converter) -> None:
    with pytest.raises(NoEquivalent, match=r"step s4: [^;]*; [^;]*; and 95 more$"):
        converter.convert(serial(*(step(f"s{number}", "Task") for number in range(100))))


def test_a_workflow_that_is_too_long_gets_advice_in_its_own_terms(converter: Converter) -> None:
    with pytest.raises(NoEquivalent, match=r"24h.*deadlines"):
        converter.convert(serial(slow("a", "10s"), step("wait", "Suspend", "24h")))
