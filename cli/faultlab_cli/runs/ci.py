"""A run's machine-readable output: `--junit`, `--summary` and `--output`.

The files are written even if the run ends without a verdict.
"""

# Imports inside functions are deferred to keep start-up fast.

import os
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from datetime import UTC, datetime
from pathlib import Path
from typing import Final, NamedTuple

from faultlab.contract.run import VerdictDocument
from faultlab_cli.errors import CliError
from faultlab_cli.files.outputs import check_file, check_replaceable
from faultlab_cli.terminal.documents import Output, print_document

JOB_SUMMARY_VARIABLE = "GITHUB_STEP_SUMMARY"
"""The variable that names GitHub's file for a step's summary. Runs are appended to that file."""
NOT_RUN_REASON: Final = "the command ended before this scenario had a verdict"


class _ScenarioResult(NamedTuple):
    """The result of one scenario: a verdict, or the reason why it has none."""

    name: str
    verdict: VerdictDocument | None = None
    folder: Path = Path()
    page: str | None = None
    error: str | None = None

    def render_junit(self) -> bytes:
        """Returns the scenario's JUnit report."""
        from faultlab_cli.runs import junit

        if self.verdict is None:
            return junit.render_failure(self.name, self.error or "", datetime.now(UTC))
        return junit.render_verdict(self.verdict)

    def render_summary(self) -> bytes:
        """Returns the scenario's job summary."""
        from faultlab_cli.runs import job_summary

        if self.verdict is None:
            return job_summary.render_failure(self.name, self.error or "").encode()
        return job_summary.render_verdict(self.verdict, self.folder, self.page, os.environ).encode()


@dataclass(frozen=True)
class CiReports:
    """The requested CI reports."""

    junit: Path | None = None
    summary: Path | None = None
    output: Output = Output.table
    """The format in which the verdict's document is printed on standard output, unless it is `table`."""

    def check(self) -> None:
        """Raises CliError if a report cannot be written, so that the user learns it before the run."""
        if self.junit and self.junit == self.summary:
            raise CliError(f"--junit and --summary both name {self.junit}: give each a file of its own")
        for path in (self.junit, self.summary):
            if path:
                check_file(path)
            if path and not _is_appended_to(path):
                check_replaceable(path)

    def write(self, verdict: VerdictDocument, folder: Path, page: str | None = None) -> None:
        """Writes the requested JUnit and summary files for the run in the folder.

        Prints the verdict too, if the output is JSON or YAML. `page` is the URL of the run's HTML report, if
        it has one.
        """
        self._record(_ScenarioResult(verdict.scenario, verdict, folder, page))

    def write_failure(self, scenario: str, reason: str) -> None:
        """Writes the reports of a run without a verdict."""
        self._record(_ScenarioResult(scenario, error=reason))

    def _record(self, result: _ScenarioResult) -> None:
        """Writes the requested reports of one scenario."""
        if self.junit:
            _write(self.junit, result.render_junit())
        if self.summary:
            _write(self.summary, result.render_summary())
        if result.verdict is not None and self.output is not Output.table:
            print_document(result.verdict, self.output)

    @contextmanager
    def report_errors(self, scenario: str) -> Iterator[None]:
        """Wraps a scenario's run, so that a CliError is written to the reports and raised again.

        First checks the reports' paths, and replaces an earlier job's files.
        """
        self.check()
        self._replace_stale_reports(scenario)
        try:
            yield
        except CliError as error:
            self.write_failure(scenario, str(error))
            raise

    def _replace_stale_reports(self, scenario: str) -> None:
        """Overwrites an earlier job's report files with reports that say that the scenario has not run.

        Otherwise a command that is killed would leave them green.
        """
        not_run = _ScenarioResult(scenario, error=NOT_RUN_REASON)
        # A pipe or /dev/stdout must get one document only.
        if self.junit and self.junit.is_file():
            _write(self.junit, not_run.render_junit())
        if self.summary and self.summary.is_file() and not _is_appended_to(self.summary):
            _write(self.summary, not_run.render_summary())


NO_REPORTS = CiReports()


@dataclass(frozen=True, kw_only=True)
class SeriesCiReports(CiReports):
    """The CI reports for several scenarios, combined into one file of each kind and one document."""

    scenarios: tuple[str, ...]
    _results: dict[str, _ScenarioResult] = field(default_factory=dict)

    def write(self, verdict: VerdictDocument, folder: Path, page: str | None = None) -> None:
        """Records the verdict of the next scenario in the series."""
        self._record(_ScenarioResult(self.scenarios[len(self._results)], verdict, folder, page))

    def _record(self, result: _ScenarioResult) -> None:
        """Keeps a scenario's result, and rewrites the JUnit file."""
        self._results[result.name] = result
        self._write_junit()

    @contextmanager
    def report_series(self) -> Iterator[None]:
        """Wraps the whole series, and writes the summary and the document at its end.

        The JUnit file lists every scenario from the start, so that a job which is killed leaves neither an
        earlier job's file nor one that has only the scenarios that passed.
        """
        self.check()
        self._write_junit()
        try:
            yield
        finally:
            self._write_summary()
            if self.output is not Output.table:
                entries = list(map(_to_document_entry, self._collect_results()))
                print_document({"scenarios": entries}, self.output)

    def _replace_stale_reports(self, scenario: str) -> None:
        """Does nothing, because `report_series` has already replaced the JUnit file."""

    def _collect_results(self) -> list[_ScenarioResult]:
        """Returns every scenario's result in order, with an error for those that have not run."""
        return [
            self._results.get(name, _ScenarioResult(name, error=NOT_RUN_REASON)) for name in self.scenarios
        ]

    def _write_junit(self) -> None:
        """Writes one JUnit file for all scenarios, if `--junit` was given."""
        if not self.junit:
            return
        from faultlab_cli.runs import junit

        _write(self.junit, junit.merge_reports([result.render_junit() for result in self._collect_results()]))

    def _write_summary(self) -> None:
        """Writes a Markdown overview and a section for each scenario, if `--summary` was given."""
        if not self.summary:
            return
        from faultlab_cli.runs import job_summary

        results = self._collect_results()
        overview = job_summary.render_overview({result.name: result.verdict for result in results})
        _write(self.summary, overview.encode() + b"".join(result.render_summary() for result in results))


def _to_document_entry(result: _ScenarioResult) -> dict[str, object]:
    """Returns one scenario's name, verdict, folder and error for the document of `--output`."""
    folder = None if result.verdict is None else str(result.folder)
    return {"name": result.name, "verdict": result.verdict, "folder": folder, "error": result.error}


def _is_appended_to(path: Path) -> bool:
    """Returns whether the path is the CI job's own summary file, which must not be overwritten."""
    return str(path) == os.environ.get(JOB_SUMMARY_VARIABLE)


def _write(path: Path, content: bytes) -> None:
    """Writes a report file, or appends if the file is the CI job's summary. Raises CliError on failure."""
    try:
        path.parent.mkdir(parents=True, exist_ok=True)
        with path.open("ab" if _is_appended_to(path) else "wb") as file:
            file.write(content)
    except OSError as error:
        raise CliError(f"{path} cannot be written: {error.strerror}") from error
