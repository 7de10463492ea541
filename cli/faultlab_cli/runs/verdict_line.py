"""The last line of `faultlab run`: the verdict, and what it means."""

from rich.text import Text

from faultlab.contract.run import CheckRecord, VerdictDocument
from faultlab.contract.summary import Summary
from faultlab.text import format_count, join_names
from faultlab_cli.runs.summary import render_badge
from faultlab_cli.terminal.escaping import escape_to_one_line
from faultlab_operator.judge.check_registry import get_declaration
from faultlab_operator.judge.steady.catalog import AUDIT
from faultlab_operator.judge.summary.outcome import is_demonstrated_anomaly, select_failures


def format_verdict_line(verdict: VerdictDocument, summary: Summary, width: int) -> Text:
    """Returns the verdict as one line of at most `width` columns.

    Numbers are left to the checks' own rows.
    """
    start = render_badge(verdict, summary)
    start.append(" (simulated) " if verdict.world == "simulation" else " ")
    meaning, details = _explain_verdict(verdict, summary)
    line = Text.assemble(start, (f"{meaning}.", "bold"))
    if details:
        listed = escape_to_one_line("; ".join(dict.fromkeys(details)))
        detailed = Text.assemble(start, (f"{meaning}: {listed}.", "bold"))
        if detailed.cell_len <= width:
            return detailed
    line.truncate(width, overflow="ellipsis")
    return line


def _explain_verdict(verdict: VerdictDocument, summary: Summary) -> tuple[str, list[str]]:
    """Returns what the verdict means, as a sentence without its full stop.

    The second result has clauses that may follow if there is room, such as the failed checks.
    """
    checks = verdict.checks
    match summary.tone:
        case "shown":
            anomalies = [
                get_declaration(check.check).violated for check in checks if is_demonstrated_anomaly(check)
            ]
            return "The expected anomaly occurred", anomalies
        case "prevented":
            settings = [f"with {check.prevented_by}" for check in checks if check.prevented_by]
            return "The anomaly was prevented", settings
        case "broken":
            failed = select_failures(checks)
            return f"{len(failed)} of {format_count(len(checks), 'check')} failed", list(
                map(_describe_failure, failed)
            )
        case "unproven":
            undecided = [check.name for check in checks if check.result == "unknown"]
            details = (
                [f"{join_names(undecided)} could not be decided"] if undecided and not verdict.doubts else []
            )
            return "This run proves nothing either way", details
        case "held":
            return ("The check passed" if len(checks) == 1 else f"All {len(checks)} checks passed"), []


def _describe_failure(failed: CheckRecord) -> str:
    """Returns a clause that says what a failed check found, or that an expected anomaly did not occur."""
    if failed.anomaly:
        return "the expected anomaly did not occur"
    if failed.check == AUDIT.name and failed.damage is not None:
        return failed.damage.clause  # The message of the user's own assertion.
    return get_declaration(failed.check).violated
