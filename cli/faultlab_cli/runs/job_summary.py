"""A run's Markdown summary for a CI job's page. It quotes no logs, since masking is never complete."""

import re
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Final
from urllib.parse import quote, urlsplit

from faultlab.contract.run import TableRecord, VerdictDocument
from faultlab.contract.summary import Summary, Tone
from faultlab_cli.runs.artifacts import REPORT_FILE
from faultlab_cli.terminal.escaping import escape_controls, escape_to_one_line
from faultlab_operator.common.formatting import format_quantity
from faultlab_operator.common.presentation import (
    MAX_TILES,
    REMEDIES_HEADING,
    CheckState,
    classify_harm,
    describe_settings,
    get_check_state,
)

MARKS: Final[dict[Tone, str]] = {
    "held": "✅",
    "prevented": "✅",
    "shown": "🟠",
    "broken": "❌",
    "unproven": "⚠️",
}
RESULTS: Final[dict[CheckState, str]] = {
    "pass": "✅ holds",
    "prevented": "✅ prevented",
    "shown": "🟠 shown",
    "fail": "❌ broken",
    "unknown": "⚠️ unknown",
}
MAX_CELL_LENGTH: Final = 300
"""The length limit of a check's message or a reason. The report has the full text."""

_LOCAL_HOSTS: Final = frozenset({"localhost", "127.0.0.1", "::1"})
_SPECIAL: Final = re.compile(r"([\\`*_\[\]<>|#~&$])")
_LIST_MARKER: Final = re.compile(r"^(\d+(?=[.)])|(?=[-+]))(.)(?= )")
"""Matches text that Markdown would take for a list item, so that it can be escaped.

Below a list item, an indented command would be a paragraph instead of code.
"""


def render_verdict(
    verdict: VerdictDocument, folder: Path, page: str | None, environ: Mapping[str, str]
) -> str:
    """Renders the job summary of a run with a verdict.

    `folder` has the run's files. `page` is the report's URL in the cluster, if it has one.
    """
    return "\n".join(
        [
            *_iter_verdict_lines(verdict),
            "",
            f"Report: {_format_report_link(folder / REPORT_FILE, page, environ)}",
            "",
            "",
        ]
    )


def render_failure(scenario: str, reason: str) -> str:
    """Renders the job summary of a run without a verdict."""
    return f"## {MARKS['unproven']} No verdict: {_escape(scenario)}\n\n{_escape(reason)}\n\n"


def render_overview(verdicts: Mapping[str, VerdictDocument | None]) -> str:
    """Renders the table that precedes the summaries of several scenarios."""
    lines = ["| scenario | verdict | what happened |", "|---|---|---|"]
    for name, verdict in verdicts.items():
        if verdict is None:
            lines.append(f"| {_escape(name)} | {MARKS['unproven']} No verdict | |")
            continue
        summary = verdict.lesson
        happened = _escape(_shorten(summary.happened))
        lines.append(f"| {_escape(name)} | {MARKS[summary.tone]} {verdict.verdict} | {happened} |")
    return "\n".join([*lines, "", ""])


def _iter_verdict_lines(verdict: VerdictDocument) -> Iterator[str]:
    """Yields the Markdown lines of a verdict: its summary, remedies, figures and checks."""
    summary = verdict.lesson
    yield f"## {MARKS[summary.tone]} {verdict.verdict}: {_escape(summary.title)}"
    yield from ("", f"**{_escape(summary.happened)}**")
    if summary.settings:
        yield from ("", _escape(_shorten(describe_settings(summary))))
    if reasons := [*verdict.reasons, *verdict.substitutions]:
        yield ""
        yield from (f"- {_escape(_shorten(reason))}" for reason in reasons)
    if explanation := _escape(" ".join([summary.cause, *summary.remarks])):
        yield from ("", explanation)
    if summary.why:
        yield from ("", _escape(summary.why))
    yield from _iter_remedy_lines(summary)
    yield from _iter_figure_lines(summary)
    for table in verdict.tables:
        if table.is_main:
            yield from _iter_table_lines(table)
    tested = f" Tested: {'; '.join(verdict.programs.values())}" if verdict.programs else ""
    yield from ("", _escape(f"Scenario: {verdict.scenario}.{tested}"))
    if verdict.checks:
        yield from ("", "| check | result | what was found |", "|---|---|---|")
    for check in verdict.checks:
        yield (
            f"| {_escape(check.name)} | {RESULTS[get_check_state(check)]} | "
            f"{_escape(_shorten(check.message))} |"
        )


def _iter_remedy_lines(summary: Summary) -> Iterator[str]:
    """Yields the Markdown section with each remedy and its command, or the reason why there is none."""
    if summary.remedies or summary.no_remedy:
        yield from ("", f"### {REMEDIES_HEADING}")
    for remedy in summary.remedies:
        # An indented block, which nothing in the command can close.
        yield from ("", f"{_escape(remedy.title)}:", "", f"    {escape_to_one_line(remedy.command)}")
    if summary.no_remedy:
        yield from ("", _escape(summary.no_remedy))


def _iter_figure_lines(summary: Summary) -> Iterator[str]:
    """Yields a Markdown table of the summary's first figures, with the harmful values highlighted."""
    figures = summary.figures[:MAX_TILES]
    if not figures:
        return
    values = []
    for figure in figures:
        harm = classify_harm(figure, summary)
        value = _escape(format_quantity(figure.value, figure.unit))
        values.append(f"{MARKS[harm]} **{value}**" if harm else value)
    yield ""
    yield f"| {' | '.join(_escape(figure.label) for figure in figures)} |"
    yield f"|{'---|' * len(figures)}"
    yield f"| {' | '.join(values)} |"


def _shorten(text: str) -> str:
    """Truncates text to `MAX_CELL_LENGTH` characters, and appends an ellipsis if any were cut."""
    return text if len(text) <= MAX_CELL_LENGTH else f"{text[:MAX_CELL_LENGTH]} …"


def _format_report_link(file: Path, page: str | None, environ: Mapping[str, str]) -> str:
    """Returns a Markdown link to the report that others can follow, or else its file's path in Markdown.

    The link leads to `page` unless that is missing or on localhost, and otherwise to the CI job's artifacts.
    """
    address = (
        page if page and urlsplit(page).hostname not in _LOCAL_HOSTS else _find_artifact_url(file, environ)
    )
    if address:
        return f"[{REPORT_FILE}]({quote(address, safe=':/?#[]@&=+%,;')})"
    return _escape(str(file)) if "`" in str(file) else f"`{escape_to_one_line(str(file))}`"


def _find_artifact_url(file: Path, environ: Mapping[str, str]) -> str | None:
    """Returns the URL that the file will have as an artifact on GitHub, GitLab or Jenkins, or else None.

    On GitHub, the URL is that of the job's list of artifacts.
    """
    if environ.get("GITHUB_RUN_ID"):
        project = f"{environ.get('GITHUB_SERVER_URL')}/{environ.get('GITHUB_REPOSITORY')}"
        return f"{project}/actions/runs/{environ['GITHUB_RUN_ID']}#artifacts"
    if file.is_absolute():
        return None
    path = quote(file.as_posix())
    if environ.get("CI_JOB_URL"):  # GitLab
        return f"{environ['CI_JOB_URL']}/artifacts/file/{path}"
    if environ.get("JENKINS_URL") and environ.get("BUILD_URL"):
        return f"{environ['BUILD_URL']}artifact/{path}"
    return None


def _iter_table_lines(table: TableRecord) -> Iterator[str]:
    """Yields the Markdown lines of a table with its title and its notes."""
    heads, *rows = (f"| {' | '.join(map(_escape, cells))} |" for cells in (table.heads, *table.rows))
    yield from ("", f"### {table.title}", "", heads, "| --- " * len(table.heads) + "|", *rows)
    for note in table.notes:
        yield from ("", _escape(note))


def _escape(text: str) -> str:
    """Flattens text to one line and escapes Markdown."""
    escaped = _SPECIAL.sub(r"\\\1", escape_controls(" ".join(text.split())))
    return _LIST_MARKER.sub(r"\1\\\2", escaped)
