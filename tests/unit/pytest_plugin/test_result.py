"""What a test sees of a run: the result's truth, and the proof in a failure's message."""

import re
from pathlib import Path
from typing import Any

import pytest

from faultlab.contract.run import CheckRecord, OperationCounts, VerdictDocument
from faultlab_cli.alternatives.variants import apply_settings
from faultlab_pytest.errors import FaultlabError
from faultlab_pytest.lab import Lab, RunTarget, _format_settings
from faultlab_pytest.result import Result

from tests.support.sentences import Mentioning


def result(verdict: Any, *reasons: str, evidence: Any = None) -> Result:
    check = CheckRecord("linearizable", "fail" if evidence else "pass", 2, 1.0, evidence=evidence)
    counts = OperationCounts(1, 0, 0)
    unmeasured = dict.fromkeys(("failover_ms", "unavailability_ms", "leader_before", "leader_after"))
    rest: Any = {"terms": (), "faults": (), "started_at": "", "ended_at": "", "versions": {}, **unmeasured}
    rest |= {"scenario": "cut", "namespace": "ns", "world": "embedded", "seed": 1, "lesson": None}
    document = VerdictDocument(verdict=verdict, reasons=reasons, operations=counts, checks=(check,), **rest)
    return Result(document, Path("/results/cut"))


def operation(f: str, number: int, **more: Any) -> dict[str, Any]:
    times = {"startNs": number * 10**9, "endNs": number * 10**9 + 10**6}
    return {"process": number, "f": f, "key": "x", "outcome": "ok", "member": "demo-0", **times, **more}


@pytest.mark.parametrize(
    ("verdict", "truths"),
    [("Pass", (True, False, False)), ("Fail", (False, True, False)), ("Inconclusive", (False, False, True))],
)
def test_only_a_pass_has_passed_and_is_true(verdict: str, truths: tuple[bool, ...]) -> None:
    found = result(verdict)
    assert (found.passed, found.failed, found.inconclusive) == truths
    assert bool(found) is truths[0]


def test_an_inconclusive_run_says_why() -> None:
    assert str(result("Inconclusive", "the fault never took effect")).splitlines() == [
        Mentioning("Inconclusive: cut", "not passed"),
        "  the fault never took effect",
        "Report: /results/cut/report.html",
    ]


def test_a_failed_run_shows_the_operations_that_prove_it() -> None:
    window = [operation("write", 1, value=5), operation("read", 2, result=4)]
    text = str(result("Fail", "no order", evidence={"key": "x", "window": window, "longestOrder": [1]}))
    assert text.splitlines()[2:5] == [
        "Proof of linearizable:",
        Mentioning("1.000 s", "1.001 s", "client 1", "demo-0", "x: write 5"),
        Mentioning("2.000 s", "2.001 s", "client 2", "demo-0", "x: read → 4"),
    ]


def test_a_long_proof_keeps_both_ends_and_cannot_control_the_terminal() -> None:
    window = [operation("write", number, value=f"\x1b[2J{number}") for number in range(100)]
    text = str(result("Fail", evidence={"window": window}))
    assert "\x1b" not in text
    assert all(part in text for part in ("client 0 ", "88 more in the report", "client 99 "))


def test_asking_for_a_check_that_did_not_run_names_those_that_did() -> None:
    with pytest.raises(LookupError, match="its checks: linearizable"):
        result("Pass").check("p99")


@pytest.mark.parametrize("value", [False, 50, 0.5, None, "8s", "0.01", "off", "a: [b", "", [1], {"a": "1"}])
def test_a_setting_arrives_with_its_type(value: Any) -> None:
    varied = apply_settings({"spec": {}}, _format_settings({"expect.atMost": value}))
    assert repr(varied["spec"]["expect"]["atMost"]) == repr(value)


@pytest.mark.slow
def test_a_run_without_a_verdict_is_an_error_and_leaves_no_folder(tmp_path: Path) -> None:
    lab = Lab(RunTarget(), scratch=tmp_path, shared=tmp_path, out=tmp_path / "out", beside=tmp_path)
    with pytest.raises(FaultlabError, match="must contain exactly one Scenario"):
        lab.run({"kind": "Pod"})
    assert not lab.results
    assert not list((tmp_path / "out").iterdir())


def test_a_file_with_several_scenarios_needs_a_choice(tmp_path: Path) -> None:
    (tmp_path / "all.yaml").write_text("metadata: {name: a}\n---\nmetadata: {name: b}")
    lab = Lab(RunTarget(), scratch=tmp_path, shared=tmp_path, out=tmp_path, beside=tmp_path)
    assert lab._prepare_file("all.yaml", "b").read_text() == '{"metadata": {"name": "b"}}'
    for only in (None, "c"):
        with pytest.raises(FaultlabError, match="has a, b: choose one"):
            lab.run("all.yaml", only=only)


@pytest.mark.slow
def test_a_mistake_names_the_line_in_the_tests_own_file(tmp_path: Path) -> None:
    scenario = "kind: Scenario\nmetadata: {name: %s}\nspec: {titel: x}\n"
    (tmp_path / "all.yaml").write_text(f"{scenario % 'a'}---\n{scenario % 'b'}")
    lab = Lab(RunTarget(), scratch=tmp_path, shared=tmp_path, out=tmp_path, beside=tmp_path)
    with pytest.raises(FaultlabError, match=r"all\.yaml:7: spec\.titel: .*title"):
        lab.run("all.yaml", only="b", world="simulation")


@pytest.mark.parametrize(("include", "exclude"), [(["data/*.csv"], ["*.mp4"]), ("data/*.csv", "*.mp4")])
def test_the_files_of_a_load_are_chosen_beside_the_test(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, include: Any, exclude: Any
) -> None:
    given: list[str] = []

    def command(arguments: list[str]) -> tuple[int, str]:
        given.extend(arguments)
        return 2, ""

    (tmp_path / "data").mkdir()
    (tmp_path / "data" / "users.csv").touch()
    lab = Lab(RunTarget(), scratch=tmp_path, shared=tmp_path, out=tmp_path, beside=tmp_path)
    monkeypatch.setattr(lab, "_run_command", command)
    with pytest.raises(FaultlabError, match="no verdict"):
        lab.run({"kind": "Scenario"}, locustfile="locustfile.py", include=include, exclude=exclude)
    chosen = [argument for argument in given if argument.startswith(("--include", "--exclude"))]
    assert chosen == [f"--include={tmp_path}/data/*.csv", "--exclude=*.mp4"]


def test_a_failed_service_shows_its_requests() -> None:
    endpoint = {
        "endpoint": "GET /cart",
        "count": 1,
        "of": 9,
        "fromNs": 0,
        "toNs": 1,
        "problems": {"status 503": 1},
    }
    request = {"endpoint": "GET /cart", "startNs": 10**9, "latencyNs": 10**6, "problem": "status 503"}
    request |= {"member": None, "error": None, "faults": ["kill"]}
    text = str(result("Fail", evidence={"count": 1, "endpoints": [endpoint], "requests": [request]}))
    assert re.search(r"1.000 s \| GET /cart \| .* \| status 503 \| kill", text)
