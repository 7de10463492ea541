"""What CI systems read of a run: JUnit XML and a summary in Markdown."""

from pathlib import Path
from typing import Any
from xml.etree import ElementTree

import msgspec
import pytest

from faultlab.contract.run import CheckRecord, FaultRecord, OperationCounts, VerdictDocument
from faultlab_cli.errors import CliError
from faultlab_cli.runs import job_summary, junit
from faultlab_cli.runs.ci import JOB_SUMMARY_VARIABLE, CiReports

from tests.support.stored_runs import read_without_summary

HELD = CheckRecord("leaderChanged", "pass", 2, 1500.0, "demo-1 took over")
BROKEN = CheckRecord("linearizable", "fail", 9, 20.0, "no order | <for> x", evidence={"key": "\x00x"})
UNDECIDED = CheckRecord("failover", "unknown", 0, 0.0, "too few writes")
CUT = FaultRecord("f", "NetworkPartition", None, None, None, None, cut_off=("demo-0",))
OUT = Path("results/s-1")


def verdict(**changes: Any) -> VerdictDocument:
    document = read_without_summary(
        verdict="Fail",
        reasons=(
            "linearizable: no order | <for> x",
            "the cut never stood",
            "failover is unknown: too few writes",
        ),
        scenario="s",
        namespace="ns",
        world="kubernetes",
        seed=1,
        operations=OperationCounts(10, 2, 1),
        failover_ms=800.0,
        unavailability_ms=1234.0,
        leader_before="demo-0",
        leader_after="demo-1",
        terms=(1, 2),
        faults=(CUT,),
        checks=(HELD, BROKEN, UNDECIDED),
        started_at="2026-01-01T12:00:00+02:00",
        ended_at="2026-01-01T10:01:00Z",
        versions={"faultlab": "1"},
        notes=("The machine is slow.",),
        story=("The machine is slow.", "demo was there before.", "At 5 s demo-0 was cut off.", "More."),
    )
    return read_without_summary(document, **changes)


def suite(content: bytes) -> ElementTree.Element:
    found = ElementTree.fromstring(content).find("testsuite")
    assert found is not None
    return found


def test_each_expectation_is_a_test_case_with_the_reason_of_its_failure() -> None:
    found = suite(junit.render_verdict(verdict()))
    cases = {case.get("name"): case for case in found.iter("testcase")}
    assert list(cases) == [junit.VALIDITY_CASE, "leaderChanged", "linearizable", "failover"]
    assert cases["leaderChanged"].find("failure") is None
    assert cases["leaderChanged"].get("time") == "1.500"
    failure = cases["linearizable"].find("failure")
    assert failure is not None
    assert failure.get("message") == "no order | <for> x"
    assert '"key"' in (failure.text or "")
    assert cases["failover"].find("error") is not None, "undecided must not be green"
    missing = cases[junit.VALIDITY_CASE].find("error")
    assert missing is not None
    assert missing.get("message") == "the cut never stood"
    assert (found.get("tests"), found.get("failures"), found.get("errors")) == ("4", "1", "2")
    assert (found.get("timestamp"), found.get("time")) == ("2026-01-01T10:00:00", "60.000")


def test_two_bounds_of_one_measure_are_two_test_cases() -> None:
    found = suite(junit.render_verdict(verdict(checks=(UNDECIDED, UNDECIDED))))
    assert [case.get("name") for case in found.iter("testcase")][1:] == ["failover", "failover (2)"]


def test_a_pass_is_green_throughout() -> None:
    found = suite(junit.render_verdict(verdict(verdict="Pass", reasons=(), checks=(HELD,))))
    assert [child.tag for case in found.iter("testcase") for child in case] == ["system-out"]
    assert (found.get("failures"), found.get("errors")) == ("0", "0")


def test_a_simulation_did_not_last_from_its_virtual_beginning_until_today() -> None:
    assert suite(junit.render_verdict(verdict(world="simulation"))).get("time") == "0.000"


def test_long_evidence_is_cut_and_says_where_the_rest_is() -> None:
    long = msgspec.structs.replace(BROKEN, evidence=["x" * 100] * 1000)
    text = junit.render_verdict(verdict(checks=(long,))).decode()
    assert len(text) < 2 * junit.MAX_EVIDENCE_LENGTH
    assert "verdict.json" in text


def test_two_sentences_say_what_was_done_and_what_came_of_it() -> None:
    assert verdict(headline=("Done.", "Result.")).lesson.remarks == ("Done.", "Result.")


def test_a_verdict_without_a_headline_is_summed_up_by_the_start_of_its_story() -> None:
    assert verdict().lesson.remarks == ("demo was there before.", "At 5 s demo-0 was cut off.")


def test_the_summary_has_verdict_checks_and_what_kept_the_run_from_counting() -> None:
    lines = job_summary.render_verdict(verdict(), OUT, None, {}).splitlines()
    assert lines[0] == "## ❌ Fail: s"
    assert "- the cut never stood" in lines
    assert r"| linearizable | ❌ broken | no order \| \<for\> x |" in lines, "a bar would open a column"


@pytest.mark.parametrize(
    ("page", "environ", "link"),
    [
        ("https://lab/r", {}, "[report.html](https://lab/r)"),
        ("http://127.0.0.1:8088/r", {}, "`results/s-1/report.html`"),
        (
            None,
            {"GITHUB_RUN_ID": "7", "GITHUB_SERVER_URL": "https://gh", "GITHUB_REPOSITORY": "a/b"},
            "[report.html](https://gh/a/b/actions/runs/7#artifacts)",
        ),
        (
            None,
            {"CI_JOB_URL": "https://gl/j/1"},
            "[report.html](https://gl/j/1/artifacts/file/results/s-1/report.html)",
        ),
        (
            None,
            {"JENKINS_URL": "x", "BUILD_URL": "https://j/1/"},
            "[report.html](https://j/1/artifact/results/s-1/report.html)",
        ),
    ],
)
def test_the_link_leads_where_others_can_follow(page: str | None, environ: dict[str, str], link: str) -> None:
    assert f"Report: {link}\n" in job_summary.render_verdict(verdict(), OUT, page, environ)


def test_a_run_without_a_verdict_leaves_files_that_are_no_success(tmp_path: Path) -> None:
    reports = CiReports(tmp_path / "new" / "junit.xml", tmp_path / "summary.md")
    with pytest.raises(CliError), reports.report_errors("s"):
        raise CliError("no operator runs")
    found = suite((tmp_path / "new" / "junit.xml").read_bytes())
    assert found.get("errors") == "1"
    assert "no operator runs" in (tmp_path / "summary.md").read_text()


def test_files_that_cannot_be_written_are_refused_before_the_run(tmp_path: Path) -> None:
    with pytest.raises(CliError, match="is a folder"), CiReports(junit=tmp_path).report_errors("s"):
        pytest.fail("it ran")


def test_only_githubs_own_file_is_added_to(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    job, other = tmp_path / "job", tmp_path / "other"
    monkeypatch.setenv(JOB_SUMMARY_VARIABLE, str(job))
    for path in (job, job, other, other):
        CiReports(summary=path).write(verdict(), OUT)
    assert (job.read_text().count("## "), other.read_text().count("## ")) == (2, 1)
