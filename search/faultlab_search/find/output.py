"""Shows a search's progress and summary, and writes its files."""

import contextlib
import shlex
import textwrap
from collections.abc import Iterator, Sequence
from datetime import UTC, datetime
from pathlib import Path
from typing import Final

import msgspec
from rich.console import Console
from rich.table import Table
from rich.text import Text

from faultlab.masking.manifests import describe_placeholder_problem, mask_manifest
from faultlab_cli.cluster.kube import Document
from faultlab_cli.runs import junit
from faultlab_cli.runs.artifacts import REPORT_FILE
from faultlab_operator.runs.record import replace_file
from faultlab_search.find.observations import Observation
from faultlab_search.find.report import render_report
from faultlab_search.find.results import RESULTS_FILE, ExperimentResult, Finding, Results
from faultlab_search.find.runner import RUNS_FOLDER
from faultlab_search.find.summary import (
    DOUBTS,
    LEGEND,
    describe_caveats,
    describe_confirmation,
    describe_finding,
    describe_gaps,
    describe_totals,
    format_mark,
    format_progress,
    list_grids,
)
from faultlab_search.proposals.output import dump_scenarios

_VERDICT_STYLES: Final = {"Pass": "green", "Fail": "red", "Inconclusive": "yellow"}
_OUTCOME_STYLES: Final = {"survived": "green", "failed": "red", "inconclusive": "yellow", "notTried": "dim"}
MAX_GRID_COLUMNS: Final = 4
LABEL_WIDTH: Final = 14


class Output:
    """Keeps the folder of a search up to date, and prints a line for each run."""

    def __init__(self, results: Results, folder: Path, console: Console, junit_file: Path | None) -> None:
        self._results = results
        self._folder = folder
        self._console = console
        self._junit_file = junit_file

    def show_run(self, title: str, observation: Observation) -> None:
        """Prints a run's verdict, and the search's time."""
        progress = format_progress(self._results.elapsed_s, self._results.budget_s)
        line = Text.assemble(
            (f"{progress:>10}  ", "dim"),
            (f"{observation.verdict:12}", _VERDICT_STYLES[observation.verdict]),
            "  ",
            title,
        )
        if observation.violations:
            line.append(f": {observation.violations[0].check}", "red")
        self._console.print(line, soft_wrap=True)

    def show(self, line: str) -> None:
        """Prints a line among those of the runs."""
        self._console.print(Text(f"{'':12}{line}"), soft_wrap=True)

    def save(self, reproducer: tuple[Finding, Document] | None = None) -> None:
        """Writes find.json and the JUnit file, and a finding's Scenario if one is given."""
        self._folder.mkdir(parents=True, exist_ok=True)
        if reproducer is not None:
            finding = reproducer[0]
            scenario = mask_manifest(reproducer[1])
            finding.missing_secrets = describe_placeholder_problem(scenario["spec"])
            header = (
                f"# Written by `faultlab find`. The check {finding.check} failed in a run of this Scenario.\n"
            )
            replace_file(self._folder / finding.scenario, (header + dump_scenarios([scenario])).encode())
        for finding in self._results.findings:
            file = str(self._folder / finding.scenario)
            finding.command = shlex.join(["faultlab", "run", file, *self._results.run_options])
        content = msgspec.json.format(msgspec.json.encode(self._results))
        replace_file(self._folder / RESULTS_FILE, content + b"\n")
        self.write_junit()

    def write_report(self) -> None:
        """Writes the search's report.html."""
        replace_file(self._folder / REPORT_FILE, render_report(self._results).encode())

    def discard(self) -> None:
        """Removes find.json of a search that could not begin, so that its folder can be used again."""
        (self._folder / RESULTS_FILE).unlink(missing_ok=True)
        with contextlib.suppress(OSError):
            self._folder.rmdir()

    def write_junit(self) -> None:
        """Writes a test case for each finding and each experiment, if a JUnit file was asked for."""
        if self._junit_file is not None:
            self._junit_file.parent.mkdir(parents=True, exist_ok=True)
            self._junit_file.write_bytes(render_junit(self._results))

    def print_summary(self) -> None:
        """Prints the grids, what was not seen, and the findings."""
        results = self._results
        console = self._console
        for grid in _build_tables(results.experiments):
            console.print()
            console.print(grid)
        if results.experiments:
            console.print(f"\n{LEGEND}", style="dim", highlight=False)
        for line in (*describe_gaps(results), *results.notes):
            console.print(line, highlight=False)
        for advice in results.advice:
            console.print(f"Advice: {advice}", highlight=False)
        for finding in results.findings:
            console.print(Text(f"\nFinding {finding.number}: {finding.title}", "bold red"))
            for label, text in describe_finding(finding):
                heading = f"  {label}:".ljust(LABEL_WIDTH)
                lines = textwrap.wrap(text, max(console.width - LABEL_WIDTH, 20), break_on_hyphens=False)
                console.print(Text(heading + f"\n{'':{LABEL_WIDTH}}".join(lines)), soft_wrap=True)
            report = self._folder / RUNS_FOLDER / finding.run / REPORT_FILE
            console.print(f"  Repeat it:  {finding.command}", soft_wrap=True, highlight=False)
            console.print(f"  Report:     {report}", soft_wrap=True, highlight=False)
            if problem := finding.missing_secrets:
                console.print(f"  Before it can run: {problem}", highlight=False)
        if results.stopped:
            console.print(Text(f"\nStopped early: {results.stopped}", "yellow"))
        console.print(
            f"\nReport of the search: {self._folder / REPORT_FILE}", soft_wrap=True, highlight=False
        )
        style = ("yellow" if any(describe_caveats(results)) else "green", "red", "yellow")[results.exit_code]
        console.print(Text(describe_totals(results), f"bold {style}"), soft_wrap=True)


def _build_tables(experiments: Sequence[ExperimentResult]) -> Iterator[Table]:
    """Yields the grids as tables that fit a terminal."""
    for grid in list_grids(experiments, MAX_GRID_COLUMNS):
        table = Table("", *grid.targets, box=None)
        for shape, row in grid.rows.items():
            table.add_row(shape, *map(_style_mark, row))
        yield table


def _style_mark(result: ExperimentResult | None) -> Text:
    """Returns the mark for an experiment's outcome. It is empty if the shape does not apply to the target."""
    if result is None:
        return Text()
    return Text(format_mark(result), _OUTCOME_STYLES[result.outcome])


def render_junit(results: Results) -> bytes:
    """Returns a JUnit report that is red exactly if the command's exit code is not 0."""
    cases = []
    for finding in results.findings:
        messages = [finding.message, *finding.other_messages]
        details = "\n".join(
            [*messages, finding.rule, describe_confirmation(finding), f"Scenario: {finding.scenario}"]
        )
        name = f"finding {finding.number}: {finding.title}"
        cases.append(junit.TestCase(name, "failure", "; ".join(messages), details))
    for experiment in results.experiments:
        if experiment.suspicion:
            cases.append(junit.TestCase(experiment.title, "error", experiment.suspicion))
        elif experiment.outcome == "survived":
            cases.append(junit.TestCase(experiment.title))
        elif experiment.outcome == "failed":
            cases.append(junit.TestCase(experiment.title, "failure", f"see finding {experiment.finding}"))
        else:
            cases.append(junit.TestCase(experiment.title, "skipped", experiment.reason or "no time was left"))
    if results.doubt == "unfinished" or (results.doubt is not None and not results.findings):
        cases.append(junit.TestCase("the search counts", "error", results.stopped or DOUBTS[results.doubt]))
    return junit.render_cases(
        f"find-{results.name}",
        cases,
        began=datetime.fromtimestamp(datetime.now(UTC).timestamp() - results.elapsed_s, UTC),
        duration_s=results.elapsed_s,
        facts={"seed": str(results.seed)},
    )
