"""Says in one line what may have caused a run's verdict. A run's files are masked when they are written."""

from collections.abc import Collection
from pathlib import Path

from faultlab.contract.run import VerdictDocument
from faultlab.contract.users import describe_exception
from faultlab.text import format_count
from faultlab_cli.runs.artifacts import read_verdict
from faultlab_cli.terminal.escaping import escape_to_one_line
from faultlab_operator.common.formatting import format_times
from faultlab_operator.runs.lead import read_quotes


def describe_lead(folder: Path, routine_lines: Collection[str] = ()) -> str | None:
    """Returns a stored run's best lead and its origin as a terminal-safe line, or None if it has none.

    Without a logged error, that is a crash or an error response. Raises CliError for a damaged verdict.
    """
    verdict = read_verdict(folder)
    if verdict is None or not (quotes := read_quotes(folder, verdict, routine_lines)):
        return None
    label, text, details = quotes[0]
    return escape_to_one_line(f"logs {text}" if label == "Logs" else "; ".join([text, *details]))


def describe_load_exception(folder: Path) -> str | None:
    """Returns `format_load_exception` of a stored run. Raises CliError for a damaged verdict."""
    verdict = read_verdict(folder)
    return None if verdict is None else format_load_exception(verdict)


def format_load_exception(verdict: VerdictDocument) -> str | None:
    """Returns the Locust file's most frequent exception as a terminal-safe line, or None if it has none."""
    if not verdict.service or not verdict.service.exceptions:
        return None
    raised, *others = verdict.service.exceptions
    text = describe_exception(raised.type, raised.file, raised.line, raised.message)
    more = f"; the report has {format_count(len(others), 'other exception')}" if others else ""
    return escape_to_one_line(f"{text} ({format_times(raised.count)}{more})")
