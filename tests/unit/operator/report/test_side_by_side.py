"""The summaries of several runs in one table, in the terminal and on a page."""

import io
import json
import re
import shutil
from pathlib import Path
from typing import Any

import msgspec
import pytest
from msgspec.structs import replace
from rich.console import Console

from faultlab.contract.summary import Figure, Summary
from faultlab_cli.errors import CliError
from faultlab_cli.runs.comparison import compare, compare_summaries
from faultlab_cli.terminal.documents import Output
from faultlab_operator.judge_run import judge_directory

from tests.unit.operator.judge.short_run import short_run

Runs = list[tuple[str, Path]]
LATENCY = Figure("latency", "Median read", 2, "ms")
STALE = Figure("staleReads", "Stale reads", 597, harm=True)
SUMMARIES = {
    "as it is": Summary("Quorums", "shown", "Reads were stale.", figures=(STALE, LATENCY)),
    "R=2": Summary(
        "Quorums", "prevented", "None was.", figures=(replace(LATENCY, value=85), replace(STALE, value=0))
    ),
    "<u>[/all]": Summary("Quorums", "held", "All was well.", figures=(replace(LATENCY, value=1200),)),
}


@pytest.fixture(scope="module")
def runs(tmp_path_factory: pytest.TempPathFactory) -> Runs:
    """Three copies of one run, with different summaries and settings."""
    original, home = tmp_path_factory.mktemp("run"), tmp_path_factory.mktemp("compared")
    verdict = judge_directory(short_run().write(original))
    made = []
    for index, (label, summary) in enumerate(SUMMARIES.items()):
        folder = Path(shutil.copytree(original, home / f"run #{index}"))
        load = {**verdict.settings["load"], "users": 10 + index}
        settings = {**verdict.settings, "load": load, "description": label}
        varied = replace(verdict, verdict="Pass", lesson=summary, settings=settings)
        (folder / "verdict.json").write_bytes(msgspec.json.encode(varied))
        made.append((label, folder))
    return made


def printed(command: Any, *arguments: Any, width: int = 120) -> list[list[str]]:
    """Returns the cells of each line that the command prints."""
    out = io.StringIO()
    command(*arguments, Console(file=out, width=width), open_page=False)
    lines = (line.strip(" ─") for line in out.getvalue().splitlines())
    return [re.split(r"\s{2,}", line) for line in lines if line]


def test_the_table_has_a_column_for_each_run_and_matches_figures_by_name(runs: Runs, tmp_path: Path) -> None:
    assert printed(compare_summaries, runs, tmp_path / "page.html") == [
        list(SUMMARIES),
        ["Verdict", "PASS", "PASS", "PASS"],
        ["What happened", "Reads were stale.", "None was.", "All was well."],
        ["Stale reads", "597", "0", "-"],
        ["Median read", "2.0 ms", "85 ms", "1.2 s"],
        ["load.users", "10", "11", "12"],
        ["comparison", str(tmp_path / "page.html")],
    ]


def test_sentences_are_printed_below_columns_that_are_too_narrow_for_them(runs: Runs, tmp_path: Path) -> None:
    assert ["as it is: Reads were stale."] in printed(
        compare_summaries, runs, tmp_path / "page.html", width=60
    )


def test_the_page_has_the_same_table_a_chart_of_each_run_and_links_to_their_reports(runs: Runs) -> None:
    file = runs[0][1].parent / "comparison.html"
    printed(compare_summaries, runs, file)
    page = file.read_text()
    cells = re.sub(r' data-run="[^"]*"', "", page)
    assert 'Stale reads</th><td class="shown">597</td><td class="">0</td><td class="">-</td>' in cells
    assert page.count("<title>Operations per second over time") == 2 * len(runs)  # wide, and for a phone
    assert re.findall(r'href="([^"]+)">its report', page) == [
        f"run%20%23{nth}/report.html" for nth in range(3)
    ]
    assert "<u>" not in page


def test_compare_leads_with_the_summaries(runs: Runs) -> None:
    lines = printed(compare, runs[0][1], runs[1][1])
    assert lines[0] == ["before", "after"]
    assert [line[0] for line in lines[1:5]] == ["Verdict", "What happened", "Stale reads", "Median read"]


def test_two_scenarios_are_told_apart_by_name_and_not_by_all_their_settings(
    runs: Runs, tmp_path: Path
) -> None:
    other = Path(shutil.copytree(runs[1][1], tmp_path / "other"))
    document = json.loads((other / "verdict.json").read_text())
    (other / "verdict.json").write_text(json.dumps({**document, "scenario": "other"}))
    names = [line[0] for line in printed(compare, runs[0][1], other)]
    assert "scenario" in names
    assert "load.users" not in names
    assert "load.users" in (other / "comparison.html").read_text()


def test_programs_get_the_summaries(runs: Runs, tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    compare_summaries(runs, tmp_path / "page.html", Console(), output=Output.json)
    document = json.loads(capsys.readouterr().out)
    assert [run["lesson"]["figures"][0]["value"] for run in document["runs"]] == [597, 85, 1200]
    assert document["settings"] == [{"name": "load.users", "values": ["10", "11", "12"]}]


def test_what_cannot_be_compared_or_written_is_named(runs: Runs, tmp_path: Path) -> None:
    with pytest.raises(CliError, match=r"has no verdict\.json"):
        printed(compare_summaries, [("empty", tmp_path)], tmp_path / "page.html")
    with pytest.raises(CliError, match="cannot be written"):
        printed(compare_summaries, runs[:1], tmp_path)


@pytest.mark.parametrize("count", [2, 3, 4])
def test_no_word_is_cut_in_two_at_80_columns(runs: Runs, tmp_path: Path, count: int) -> None:
    setting, path = "synchronousCommit", "template.spec.containers.environment.variables.value"
    varied = []
    for index in range(count):
        folder = Path(shutil.copytree(runs[0][1], tmp_path / str(index)))
        document = json.loads((folder / "verdict.json").read_text())
        system = {"kind": "StatefulSet", "metadata": {"name": "demo"}, "spec": {setting: index, path: index}}
        document["settings"] = {"systems": [system]}
        document["lesson"]["happened"] = "Prevented by replication=quorum: nothing was lost."
        (folder / "verdict.json").write_text(json.dumps(document))
        varied.append(("Wait for two copies each time", folder))
    lines = printed(compare_summaries, varied, tmp_path / "page.html", width=80)
    words = re.findall(r"\w+", " ".join(cell for line in lines for cell in line))
    assert {setting, *path.split(".")} <= set(words)
    assert words.count("replication") == words.count("quorum") == count
