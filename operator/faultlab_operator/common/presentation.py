"""What the terminal, the report and the CI files all show below a verdict's summary."""

import shlex
from typing import Final, Literal

from faultlab.contract.run import CheckRecord, ServiceRecord, VerdictDocument
from faultlab.contract.summary import Figure, Summary
from faultlab_operator.common.formatting import (
    format_milliseconds,
    format_number,
    format_percent,
    format_quantity,
)

MAX_TILES: Final = 6
"""How many of a summary's figures are shown at the top."""
REMEDIES_HEADING: Final = "What prevents it"

CheckState = Literal["pass", "shown", "prevented", "fail", "unknown"]
Harm = Literal["", "shown", "broken"]


def describe_settings(summary: Summary) -> str:
    """Returns a line that names the run's `--set` values; empty if it had none."""
    options = [f"--set {shlex.quote(setting)}" for setting in summary.settings]
    return f"Run with {' '.join(options)}" if options else ""


def get_check_state(check: CheckRecord) -> CheckState:
    """Returns the word to display for a check: its result, `pass`, `fail` or `unknown`.

    A passed check of an expected anomaly is `shown` instead, or `prevented` if it names the
    settings that prevented the anomaly.
    """
    if check.result != "pass" or check.anomaly is None:
        return check.result
    return "prevented" if check.prevented_by else "shown"


def classify_harm(figure: Figure, summary: Summary) -> Harm:
    """Returns how to colour a figure: `broken` (red) for damage in a Fail, `shown` (amber) for other damage.

    Returns "" for a figure that shows no damage.
    """
    if not (figure.harm and figure.value > 0):
        return ""
    return "broken" if summary.tone == "broken" else "shown"


def format_recovery(service: ServiceRecord) -> str:
    """Formats how long a service took to return to normal. Call it only if the run measured that."""
    if service.recovery_ms is None:
        return "not recovered"
    return format_quantity(service.recovery_ms, "ms") if service.recovery_ms else "at once"


def list_statistics(verdict: VerdictDocument) -> list[tuple[str, str]]:
    """Returns the run's general numbers as (label, text), without unknown ones and those in the summary."""
    if verdict.service is not None:
        return [] if verdict.service.recovered is None else [("recovery", format_recovery(verdict.service))]
    counts = verdict.operations
    rows = [("operations", f"{counts.ok:,} ok, {counts.fail:,} failed, {counts.info:,} unknown")]
    if verdict.served is not None:
        rows.append(
            ("load served", f"{format_percent(verdict.served)}; the rest was refused for lack of capacity")
        )
    if verdict.leader_before or verdict.leader_after:
        rows.append((verdict.leader_title, f"{verdict.leader_before or '-'} → {verdict.leader_after or '-'}"))
    if verdict.terms:
        rows.append(("terms", ", ".join(map(str, verdict.terms))))
    summary_figures = {figure.name for figure in verdict.lesson.figures}
    if verdict.failover_ms is not None and "failover" not in summary_figures:
        rows.append(("failover", format_milliseconds(verdict.failover_ms)))
    if verdict.unavailability_ms is not None and "longestOutage" not in summary_figures:
        rows.append(("unavailability", format_milliseconds(verdict.unavailability_ms)))
    if verdict.lost_writes and "writesLost" not in summary_figures:
        rows.append(("lost writes", format_number(verdict.lost_writes)))
    return rows


def find_validity_reasons(verdict: VerdictDocument) -> list[str]:
    """Returns the verdict's reasons that are not about one of its checks."""
    check_reasons: set[str] = set()
    for check in verdict.checks:
        check_reasons |= {f"{check.name}: {check.message}", f"{check.name} is unknown: {check.message}"}
    return [reason for reason in verdict.reasons if reason not in check_reasons]
