"""The top of a verdict is the same in the terminal, the report, JUnit and the job summary."""

import html
import io
import re
import shlex
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any
from xml.etree import ElementTree

import pytest
from msgspec.structs import replace
from rich.console import Console

from faultlab.contract.run import CheckRecord, VerdictDocument
from faultlab.contract.summary import Figure, Remedy, Summary
from faultlab.contract.web_ui import Run
from faultlab_cli.runs import job_summary, junit
from faultlab_cli.runs.summary import print_verdict
from faultlab_operator.judge.linearizability import run_faultlab_checker
from faultlab_operator.judge.loaded_run import RecordedRun, load_run
from faultlab_operator.judge.verdict import judge
from faultlab_operator.replay.view_model import add_verdict
from faultlab_operator.report.page import render_report

from tests.support.stored_runs import read_without_summary
from tests.unit.operator.judge.short_run import short_run

COMMAND = "faultlab run a-scenario-with-a-long-name --set replication=quorum --set load.users=30 --set a=b"
SUMMARY = Summary(
    "A failover loses writes",
    "shown",
    "Shown, as intended: 68 writes were lost.",
    cause="The partition did it.",
    remarks=("A kill alone loses little.",),
    why="The leader answers before it replicates.",
    remedies=(Remedy("Wait for a quorum", COMMAND),),
    no_remedy="Nothing prevents stale reads.",
    figures=(
        Figure("writesLost", "Writes lost", 68, harm=True),
        Figure("charged", "Wrongly charged", 0, "dollars", harm=True),
        *(Figure(f"wait{nth}", f"Wait {nth}", 6100, "ms") for nth in range(5)),
    ),
)
WRITE = {"index": 1, "process": 3, "f": "write", "key": "k", "outcome": "ok", "startNs": 1, "endNs": 2}
ANOMALY_SHOWN = CheckRecord(
    "lossy", "pass", 9, 0.0, "68 are gone", {"gone": [WRITE], "count": 68}, "lossy", "lost"
)
FAILED = CheckRecord("linearizable", "fail", 9, 0.0, "no order", {"operations": [WRITE]})

View = Callable[[RecordedRun, VerdictDocument], str]


@pytest.fixture(scope="module")
def run(tmp_path_factory: pytest.TempPathFactory) -> RecordedRun:
    return load_run(short_run().write(tmp_path_factory.mktemp("run")))


@pytest.fixture(scope="module")
def verdict(run: RecordedRun) -> VerdictDocument:
    judged = judge(run, run_faultlab_checker, time.monotonic() + 20)
    return replace(
        judged, verdict="Pass", reasons=(), story=("First this.",), checks=(ANOMALY_SHOWN,), lesson=SUMMARY
    )


def terminal(_run: RecordedRun, verdict: VerdictDocument, **options: Any) -> str:
    out = io.StringIO()
    print_verdict(Console(file=out, width=80, **options), verdict, Path("results"))
    return out.getvalue()


def report(run: RecordedRun, verdict: VerdictDocument) -> str:
    return html.unescape(
        re.sub(r"<(script|style).*?</\1>|<[^>]+>", " ", render_report(run, verdict), flags=re.S)
    )


def junit_output(_run: RecordedRun, verdict: VerdictDocument) -> str:
    return ElementTree.fromstring(junit.render_verdict(verdict)).findtext("testsuite/system-out") or ""


def summary(_run: RecordedRun, verdict: VerdictDocument) -> str:
    return job_summary.render_verdict(verdict, Path("results"), None, {})


every_view = pytest.mark.parametrize("view", [terminal, report, junit_output, summary])


def assert_in_order(text: str, *phrases: str) -> None:
    for phrase in phrases:
        assert phrase in text, phrase
        text = text.partition(phrase)[2]


@every_view
def test_the_summary_is_shown_in_the_order_of_its_fields(
    run: RecordedRun, verdict: VerdictDocument, view: View
) -> None:
    sentences = SUMMARY.title, SUMMARY.happened, SUMMARY.cause, *SUMMARY.remarks, SUMMARY.why
    remedies = "What prevents it", "Wait for a quorum", COMMAND, SUMMARY.no_remedy
    assert_in_order(view(run, verdict), *sentences, *remedies, "Writes lost", "$0", "6.1 s")


@every_view
def test_the_reasons_of_a_fail_come_between_what_happened_and_its_cause(
    run: RecordedRun, verdict: VerdictDocument, view: View
) -> None:
    lesson = replace(SUMMARY, tone="broken", remedies=(), no_remedy="")
    text = view(run, replace(verdict, verdict="Fail", reasons=("a read was stale",), lesson=lesson))
    assert_in_order(text, SUMMARY.happened, "a read was stale", SUMMARY.cause)
    assert "What prevents it" not in text


@every_view
def test_a_verdict_without_a_summary_or_a_failover_is_shown_without_gaps(
    run: RecordedRun, verdict: VerdictDocument, view: View
) -> None:
    old = read_without_summary(
        verdict, headline=("It was cut off.",), failover_ms=None, unavailability_ms=None
    )
    text = view(run, old)
    assert "It was cut off." in text
    assert "not stated" not in text


def test_an_anomaly_of_an_earlier_release_is_known_by_its_name(
    run: RecordedRun, verdict: VerdictDocument
) -> None:
    old = read_without_summary(verdict, checks=(CheckRecord("anomaly staleRead", "pass", 9, 0.0),))
    assert "! anomaly staleRead" in terminal(run, old)
    assert "! anomaly staleRead" in report(run, old)
    assert "| anomaly staleRead | 🟠 shown |" in summary(run, old)
    (check,) = add_verdict(Run(id="1", at_ms=0, namespace="a", name="b", phase="Done"), old).checks
    assert check.shown


def test_the_page_gets_the_settings_quoted_for_a_shell(verdict: VerdictDocument) -> None:
    setting = 'title=Bob\'s "hot" $HOME'
    varied = replace(verdict, lesson=replace(verdict.lesson, settings=(setting,)))
    line = add_verdict(Run(id="1", at_ms=0, namespace="a", name="b"), varied).run_with
    assert shlex.split(line) == ["Run", "with", "--set", setting]


def test_an_intended_anomaly_is_amber_and_a_prevented_one_green(
    run: RecordedRun, verdict: VerdictDocument
) -> None:
    prevented = replace(
        verdict,
        checks=(replace(ANOMALY_SHOWN, prevented_by="a=b"),),
        lesson=replace(SUMMARY, tone="prevented"),
    )
    coloured = {"force_terminal": True, "color_system": "standard", "no_color": False}
    assert re.search(r"43m PASS .*\[33m  ! ", terminal(run, verdict, **coloured), re.S)
    assert re.search(r"42m PASS .*\[32m  ✔ ", terminal(run, prevented, **coloured), re.S)
    for case_verdict, tone in ((verdict, "shown"), (prevented, "prevented")):
        assert_in_order(
            render_report(run, case_verdict), f'"verdict Pass {tone}">Pass<', f'<li class="{tone}"'
        )
    assert_in_order(summary(run, verdict), "## 🟠 Pass: ", "| 🟠 **68** | \\$0 |", "| lossy | 🟠 shown |")
    assert_in_order(summary(run, prevented), "## ✅ Pass: ", "| lossy | ✅ prevented |")
    assert b'failures="0" errors="0"' in junit.render_verdict(verdict)


@pytest.mark.parametrize(
    ("tone", "colour"), [("shown", "shown"), ("broken", "broken"), ("unproven", "shown")]
)
def test_the_tiles_are_the_first_six_figures_and_only_damage_is_coloured(
    run: RecordedRun, verdict: VerdictDocument, tone: str, colour: str
) -> None:
    page = render_report(run, replace(verdict, lesson=replace(SUMMARY, tone=tone)))
    tiles = re.findall(r'class="tile (\w*)" data-figure="(\w+)"', page)
    assert tiles == [(colour, "writesLost"), ("", "charged"), *(("", f"wait{nth}") for nth in range(4))]
    assert "Wait 4" in page.partition("Step by step")[2]


def test_the_proof_below_the_chart_is_that_of_a_failed_check_first(
    run: RecordedRun, verdict: VerdictDocument
) -> None:
    for checks, first in (((ANOMALY_SHOWN,), "lossy"), ((ANOMALY_SHOWN, FAILED), "linearizable")):
        page = render_report(run, replace(verdict, checks=checks))
        assert_in_order(
            page, 'class="tiles"', "<h2>Operations per second", f'id="proof" data-check="{first}"'
        )
        assert page.count('class="evidence"') == len(checks), "each proof is there once"


def test_a_red_test_case_begins_with_the_summary(verdict: VerdictDocument) -> None:
    failed = replace(verdict, verdict="Fail", reasons=("linearizable: no order",), checks=(FAILED,))
    text = ElementTree.fromstring(junit.render_verdict(failed)).findtext(".//failure") or ""
    assert text.startswith(f"Fail: {SUMMARY.title}\n{SUMMARY.happened}\n")
    assert text.count("no order") == 1


def test_no_text_of_a_summary_becomes_markup(run: RecordedRun, verdict: VerdictDocument) -> None:
    text = '"><u>[/bold]|'
    remedies, figures = (Remedy(text, text),), (Figure(text, text, 1),)
    lesson = Summary(text, "shown", text, text, (), (text,), text, remedies, text, figures)
    hostile = replace(verdict, lesson=lesson)
    assert "<u>" not in render_report(run, hostile)
    assert terminal(run, hostile).count(text) == 9
    assert [line for line in summary(run, hostile).splitlines() if "<u>" in line] == [f"    {text}"]


@pytest.mark.parametrize(
    ("title", "escaped"),
    [("1. A", r"1\. A"), ("2) A", r"2\) A"), ("- A", r"\- A"), ("+ A", r"\+ A"), ("1.5 s", "1.5 s")],
)
def test_a_title_that_looks_like_a_list_leaves_its_command_a_block_of_code(
    run: RecordedRun, verdict: VerdictDocument, title: str, escaped: str
) -> None:
    lesson = replace(SUMMARY, remedies=(Remedy(title, COMMAND),))
    assert f"\n{escaped}:\n\n    {COMMAND}\n" in summary(run, replace(verdict, lesson=lesson))


def test_the_command_that_replays_a_nemesis_can_be_copied(verdict: VerdictDocument) -> None:
    out = io.StringIO()
    failed = replace(verdict, verdict="Fail", settings={"nemesis": {"faults": 1}})
    print_verdict(Console(file=out), failed, Path("my results"))
    assert "faultlab find 'my results/replay.yaml'" in out.getvalue()


def test_the_terminal_lists_the_first_lost_writes(run: RecordedRun, verdict: VerdictDocument) -> None:
    gone = [WRITE | {"key": f"key-{number}"} for number in range(8)]
    check = replace(ANOMALY_SHOWN, evidence={"gone": gone, "count": 68})
    text = terminal(run, replace(verdict, checks=(check,)))
    assert re.findall(r"key-(\d)", text) == list("01234")
    assert "5 of 68" in text
