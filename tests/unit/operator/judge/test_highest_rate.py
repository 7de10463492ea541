"""The verdict on a search for the highest rate, and its views."""

import io
from pathlib import Path
from typing import Any

import pytest
from rich.console import Console

from faultlab.contract.limit import FindLimit, Limit, LimitStep
from faultlab.contract.run import VerdictDocument
from faultlab_cli.runs.job_summary import render_verdict
from faultlab_cli.runs.last_screen import print_last_screen
from faultlab_cli.runs.outcome import Outcome
from faultlab_operator.common.limit import describe_limit
from faultlab_operator.judge.loaded_run import load_run
from faultlab_operator.report.page import render_report

from tests.support.sentences import assert_mentions
from tests.unit.operator.judge.sample import SPEC, sample
from tests.unit.operator.judge.short_run import judged


def judge_search(folder: Path, limited_by: Any, at_least: str | None = None) -> VerdictDocument:
    """Judges a run without faults, in which 1,000 operations/s kept the bound and 1,040 broke it."""
    kept = LimitStep(1000, 998.0, 2.0, 17.0, 0.0, 0, 16.0, 0.0, 0.3, 1.0, 8000)
    broken = LimitStep(1040, 987.0, 60.0, 345.0, 0.0, 0, 340.0, 0.0, 0.3, 1.0, 12000, "system")
    made = sample(rate=40)
    load = {**SPEC["load"], "findLimit": {"p99": "50ms"}}
    expect = [{"check": "highestRate", "atLeast": at_least}]
    spec = {**SPEC, "load": load, "warmUp": {}, "timeline": [], "expect": expect}
    made.change(spec=spec, faults=(), limit=Limit(FindLimit(50), (broken, kept), 1000, 1040, limited_by))
    return judged(made, folder)


@pytest.mark.parametrize(
    ("limited_by", "at_least", "verdict"),
    [
        ("system", None, "Pass"),
        ("system", "1000", "Pass"),
        ("system", "1020", "Inconclusive"),
        ("system", "1040", "Fail"),
        ("generator", None, "Pass"),
        ("generator", "1000", "Pass"),
        ("generator", "2000", "Inconclusive"),
        ("users", "2000", "Inconclusive"),
        ("maxRate", "2000", "Inconclusive"),
        (None, None, "Inconclusive"),
        (None, "1000", "Pass"),
        (None, "2000", "Inconclusive"),
    ],
)
def test_only_a_limit_of_the_system_fails_the_check(
    tmp_path: Path, limited_by: str | None, at_least: str | None, verdict: str
) -> None:
    assert judge_search(tmp_path, limited_by, at_least).verdict == verdict


@pytest.mark.parametrize(
    ("limited_by", "advice"),
    [("generator", ("workers", "workerPods", "resources")), ("users", ("users", "104"))],
)
def test_a_limit_of_the_load_says_what_to_raise(
    tmp_path: Path, limited_by: str, advice: tuple[str, ...]
) -> None:
    assert_mentions(judge_search(tmp_path, limited_by).checks[0].message, *advice)


def test_the_advised_users_outlast_a_stall() -> None:
    """With fewer than 1 % of a step's operations, a stall of the system would again be blamed on users."""
    assert_mentions(describe_limit(Limit(FindLimit(5), (), 950, 1000, "users")), "users to 60")


def test_the_terminal_the_job_summary_and_the_report_show_the_curve(tmp_path: Path) -> None:
    verdict = judge_search(tmp_path, "system")
    screen = io.StringIO()
    print_last_screen(Console(file=screen, width=100), Outcome(verdict, tmp_path, None))
    report = render_report(load_run(tmp_path), verdict)
    for view in (screen.getvalue(), render_verdict(verdict, tmp_path, None, {}), report):
        assert view.index("998/s") < view.index("987/s")
        assert "345 ms" in view
    assert "highest rate: 1,000/s" in report
