"""A file of several scenarios: every one runs, and CI gets one file of each kind."""

import json
from pathlib import Path
from xml.etree import ElementTree

import pytest

from faultlab_cli.errors import CliError
from faultlab_cli.runs.ci import JOB_SUMMARY_VARIABLE, NOT_RUN_REASON, CiReports, SeriesCiReports
from faultlab_cli.runs.series import run_series
from faultlab_cli.terminal.plain import PlainPrinter

from tests.support.sentences import Fact, assert_mentions
from tests.unit.cli.runs.test_ci import HELD, verdict
from tests.unit.cli.test_alternatives import _elsewhere, simulate, written  # noqa: F401 - the first is a fixture


def errors_by_suite(file: str) -> dict[str, str]:
    return {suite.get("name"): suite.get("errors") for suite in ElementTree.parse(file).getroot()}


@pytest.mark.parametrize(
    ("codes", "worst", "last_line"),
    [
        ((0, 0, 0), 0, ["PASS", "3 scenarios", "3 passed"]),
        ((0, 2, 0), 2, ["INCONCLUSIVE", "3 scenarios", "2 passed", "1 proved nothing"]),
        ((2, 1, 0), 1, ["FAIL", "3 scenarios", "1 passed", "1 failed", "1 proved nothing"]),
    ],
)
def test_every_scenario_runs_and_the_worst_is_the_exit_code(
    codes: tuple[int, ...], worst: int, last_line: list[Fact], capsys: pytest.CaptureFixture[str]
) -> None:
    folders = []

    def run_one(name: str, out: Path) -> int:
        folders.append(str(out))
        return codes["abc".index(name)]

    assert run_series(SeriesCiReports(scenarios=("a", "b", "c")), run_one, Path("r"), PlainPrinter()) == worst
    assert folders == ["r/a", "r/b", "r/c"]
    *_, last_row, gap, summary = capsys.readouterr().out.splitlines()
    assert last_row.endswith("Pass          c")
    assert not gap
    assert_mentions(summary, *last_line, absent=0)


@pytest.mark.slow
def test_junit_summary_and_json_have_all_scenarios() -> None:
    written("two.yaml", "shown")
    written("two.yaml", "broken", expect=[{"anomaly": "staleRead", "forbidden": True}], alternatives=[])
    result = simulate("two.yaml", "--junit", "j.xml", "--summary", "s.md", "-o", "json", "--out", "r")
    assert result.exit_code == 1, result.output
    assert not isinstance(result.exception, CliError)

    printed = json.loads(result.stdout)["scenarios"]
    assert [(run["name"], run["verdict"]["verdict"]) for run in printed] == [
        ("shown", "Pass"),
        ("broken", "Fail"),
    ]
    assert printed[1]["verdict"] == json.loads(Path(printed[1]["folder"], "verdict.json").read_text())

    root = ElementTree.parse("j.xml").getroot()
    assert [(suite.get("name"), suite.get("failures")) for suite in root] == [("shown", "0"), ("broken", "1")]
    assert (root.get("failures"), root.get("tests")) == ("1", str(len(list(root.iter("testcase")))))

    summary = Path("s.md").read_text()
    assert "| broken | ❌ Fail |" in summary.partition("\n## ")[0]
    assert summary.count("Report: ") == 2


def test_a_series_that_ends_early_is_no_success(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv(JOB_SUMMARY_VARIABLE, "s.md")
    CiReports(Path("j.xml")).write_failure("earlier", "of an earlier job")
    reports = SeriesCiReports(Path("j.xml"), Path("s.md"), scenarios=("a", "b", "c"))
    if_killed = []

    def run_one(name: str, _out: None) -> int:
        if_killed.append(errors_by_suite("j.xml"))
        if name == "b":
            raise CliError("no operator runs")
        reports.write(verdict(scenario=name, verdict="Pass", reasons=(), checks=(HELD,)), Path(name))
        return 0

    with pytest.raises(CliError, match="no operator runs"):
        run_series(reports, run_one, None, PlainPrinter())
    assert if_killed == [{"a": "1", "b": "1", "c": "1"}, {"a": "0", "b": "1", "c": "1"}]
    messages = [error.get("message") for error in ElementTree.parse("j.xml").iter("error")]
    assert messages == ["no operator runs", NOT_RUN_REASON]
    assert Path("s.md").read_text().count("Report: ") == 1


@pytest.mark.slow
@pytest.mark.parametrize("option", [["--keep"], ["--alternatives"], ["--compare", "last"]])
def test_what_is_for_one_scenario_is_refused(option: list[str]) -> None:
    written("two.yaml", "a")
    result = simulate(str(written("two.yaml", "b")), *option)
    assert_mentions(str(result.exception), option[0], "--only", "a, b")


@pytest.mark.parametrize(
    "arguments",
    [["missing.yaml"], ["one.yaml", "--only", "typo"], ["one.yaml", "--locustfile", "missing.py"]],
    ids=" ".join,
)
def test_no_earlier_file_survives_a_command_that_runs_nothing(arguments: list[str]) -> None:
    written("one.yaml")
    CiReports(Path("j.xml"), Path("s.md")).write_failure("earlier", "of an earlier job")
    result = simulate(*arguments, "--junit", "j.xml", "--summary", "s.md")
    assert [error.get("message") for error in ElementTree.parse("j.xml").iter("error")] == [
        str(result.exception)
    ]
    assert "No verdict" in Path("s.md").read_text()
    assert "earlier job" not in Path("s.md").read_text()


def test_no_earlier_file_survives_a_run_that_is_killed() -> None:
    CiReports(Path("j.xml")).write_failure("earlier", "of an earlier job")
    with CiReports(Path("j.xml")).report_errors("a"):
        assert errors_by_suite("j.xml") == {"a": "1"}
