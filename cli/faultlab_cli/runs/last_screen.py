"""The last screen of a run: what happened, the checks, what to do next, the report, and the verdict.

It has at most `MAX_LINES` lines, and the verdict is on the last. Callers must print nothing after it. To add
advice, pass `next_steps` to `print_last_screen`.

What does not fit whole is left out and counted. Only quotes from logs, responses and exceptions may be cut,
and a verdict's main reason if it would fill the screen.
"""

import shlex
from collections import Counter
from collections.abc import Iterator, Sequence
from enum import IntEnum, auto
from itertools import chain
from typing import Final

from msgspec import UNSET
from rich.console import Console
from rich.text import Text

from faultlab.contract.run import CheckRecord, LockResult, PartRecord, VerdictDocument
from faultlab.text import format_count, join_names
from faultlab_cli.runs.artifacts import REPORT_FILE
from faultlab_cli.runs.causes import format_load_exception
from faultlab_cli.runs.outcome import NextStep, Outcome
from faultlab_cli.runs.summary import MARKS, print_table, print_verdict, render_badge
from faultlab_cli.terminal.escaping import escape_to_one_line
from faultlab_cli.terminal.line_budget import Paragraph, fit_paragraphs
from faultlab_operator.common.formatting import format_quantity, format_times
from faultlab_operator.common.presentation import (
    CheckState,
    describe_settings,
    find_validity_reasons,
    get_check_state,
)
from faultlab_operator.judge.check_registry import get_declaration
from faultlab_operator.judge.doubt_registry import DOUBTS
from faultlab_operator.judge.doubts import (
    ABORTED,
    CLIENT_MISTAKE,
    INTERRUPTED,
    NO_EFFECT,
    NOT_INJECTED,
    NOT_STARTED,
)
from faultlab_operator.judge.expectations import ANOMALY_OCCURRED
from faultlab_operator.judge.retry_advice import format_retry_remedy, make_retry_reason
from faultlab_operator.judge.steady.catalog import AUDIT
from faultlab_operator.judge.summary.outcome import is_demonstrated_anomaly, select_failures
from faultlab_operator.runs.lead import Quote, read_quotes

MAX_LINES: Final = 20
MAX_COLUMNS: Final = 100
MAX_LEADING_CHECKS: Final = 3
"""How many failed or undecided checks, or anomalies, get room before the story does."""
MAX_REASON_LINES: Final = 8
"""The verdict's main reason is never left out, so it may be cut if it has more lines than this."""
LABEL_WIDTH: Final = 10
CHECK_KINDS: Final[dict[CheckState, str]] = {
    "fail": "failed check",
    "unknown": "undecided check",
    "shown": "other check",
    "prevented": "passed check",
    "pass": "passed check",
}
"""The noun for each state of a check, in the order in which checks are listed."""
_HEADINGS: Final = ("lock", "fencing token", "late writes", "two holders", "acquired", "longest wait")
_GAP: Final = "  "


class _Priority(IntEnum):
    """The order in which paragraphs get room on the screen, the most important first."""

    REPORT = auto()
    FIRST_REASON = auto()
    LOCK = auto()
    FIRST_STEP = auto()
    LEAD = auto()
    LEADING_CHECK = auto()
    CAUSE = auto()
    WARNING = auto()
    FURTHER_LEAD = auto()
    FURTHER_PROBLEM = auto()
    FURTHER_STEP = auto()
    PASSED_CHECK = auto()
    REMARK = auto()
    INVARIANT = auto()
    TITLE = auto()


def print_last_screen(
    console: Console, outcome: Outcome, *, next_steps: Sequence[NextStep] = (), verbose: bool = False
) -> None:
    """Prints the end of a run. `next_steps` come before the advice that follows from the verdict.

    With `verbose`, the whole story, the tables and the evidence replace the short version.
    """
    verdict = outcome.verdict
    # A pipe has no width of its own.
    width = min(console.width, MAX_COLUMNS) if console.is_terminal else MAX_COLUMNS
    lead = list(_format_lead(read_quotes(outcome.folder, verdict)))
    if exception := format_load_exception(verdict):
        lead.append(Paragraph(_label("Raised"), exception, _Priority.LEAD, "exception", 2))
    if verbose:
        print_verdict(console, verdict, outcome.folder, outcome.page)
        sections = [lead, [*_iter_remedy_paragraphs(verdict, width), *_step_paragraphs(next_steps)]]
    else:
        for table in verdict.tables:
            if table.is_main:  # It may be longer than the screen, so it comes before it.
                print_table(console, table)
        sections = [
            list(_iter_story_paragraphs(verdict)),
            list(_check_paragraphs(verdict, width)),
            lead,
        ]
        sections.append(_build_closing_paragraphs(outcome, next_steps, width))
    for line in (*_lay_out(sections, console, width), _format_verdict_line(verdict, width)):
        console.print(line, soft_wrap=True)


def _lay_out(sections: Sequence[Sequence[Paragraph]], console: Console, width: int) -> list[Text]:
    """Returns the lines above the verdict, with the paragraphs fitted into MAX_LINES.

    A blank line precedes each section, and one line counts what was left out.
    """
    sections = [section for section in sections if section]
    paragraphs = list(chain.from_iterable(sections))
    height = MAX_LINES - 1 - len(sections)
    fitted = fit_paragraphs(paragraphs, console, width, height)
    # If something is left out, one line is needed to say so.
    if any(paragraph.kind and paragraph not in fitted for paragraph in paragraphs):
        fitted = fit_paragraphs(paragraphs, console, width, height - 1)
    left_out = Counter(
        paragraph.kind for paragraph in paragraphs if paragraph.kind and paragraph not in fitted
    )

    lines = []
    for section in sections:
        if section is sections[-1] and left_out:
            lines.append(_describe_left_out(left_out, width))
        section_lines: list[Text] = []
        for paragraph in section:
            section_lines.extend(fitted.get(paragraph, ()))
        if section_lines:
            lines += [Text(), *section_lines]
    return lines


def _describe_left_out(kinds: Counter[str], width: int) -> Text:
    """Returns a line that counts what the screen omits, in shorter wording if `width` requires it."""
    listed = join_names([format_count(count, kind) for kind, count in kinds.items()])
    line = f"  Not shown: {listed}. See the report, or add --verbose."
    if len(line) > width:
        line = f"  In the report: {listed}."
    if len(line) > width:
        line = f"  {kinds.total()} more checks and remarks are in the report."
    return Text(line, "dim")


def _iter_story_paragraphs(verdict: VerdictDocument) -> Iterator[Paragraph]:
    """Yields the summary's title, cause and remarks, and then the verdict's warnings."""
    summary = verdict.lesson
    indent = Text("  ")
    yield Paragraph(Text(), summary.title, _Priority.TITLE, style="bold")
    if summary.settings:
        yield Paragraph(indent, describe_settings(summary), _Priority.REMARK, "remark", style="dim")
    if summary.cause:
        yield Paragraph(indent, summary.cause, _Priority.CAUSE, "remark")
    for remark in summary.remarks:
        if remark not in (*verdict.notes, *summary.remarks_in_checks):
            yield Paragraph(indent, remark, _Priority.REMARK, "remark")
    for warning in (*verdict.substitutions, *verdict.notes):
        yield Paragraph(indent, warning, _Priority.WARNING, "note", style="yellow")


def _check_paragraphs(verdict: VerdictDocument, width: int) -> Iterator[Paragraph]:
    """Yields the checks as aligned rows, the failed ones first.

    A lock comparison begins with a row for each lock, which replaces the passed checks that it shows.
    Yields nothing for an Inconclusive run that ended before its faults.
    """
    if verdict.verdict == "Inconclusive" and verdict.timed_out_before_faults is not UNSET:
        return  # The run never started, so there was nothing to check.
    states = list(CHECK_KINDS)
    others = [check for check in verdict.checks if check.result != "fail"]
    if table := _format_lock_table(verdict.parts, width):
        for position, line in enumerate(table):
            yield Paragraph(line, "", _Priority.LOCK, "lock" if position else "")
        others = [check for check in others if check.result != "pass" or check.check not in LockResult.CHECKS]
    checks = [
        *select_failures(verdict.checks),
        *sorted(others, key=lambda check: states.index(get_check_state(check))),
    ]
    check_names = [_shorten(check.name, width * 9 // 20) for check in checks]
    name_width = max((name.cell_len for name in check_names), default=0)
    has_other_reason = verdict.verdict == "Inconclusive" and bool(_list_reasons_beyond_checks(verdict))
    for position, (check, name) in enumerate(zip(checks, check_names, strict=True)):
        state = get_check_state(check)
        name.align("left", name_width)
        label = Text.assemble("  ", MARKS[state], " ", name, "  ")
        priority = _check_priority(check, position)
        excerpt_lines = None
        if position == 0 and state in ("fail", "unknown") and not has_other_reason:
            priority = _Priority.FIRST_REASON
            excerpt_lines = MAX_REASON_LINES
        message = check.message.removeprefix(ANOMALY_OCCURRED)  # The check's name and mark say that.
        yield Paragraph(label, message, priority, CHECK_KINDS[state], excerpt_lines)


def _shorten(check_name: str, width: int) -> Text:
    """Cuts a long name in the middle, because its end says which component or endpoint was checked."""
    name = Text(escape_to_one_line(check_name), "bold")
    if name.cell_len <= width:
        return name
    end = name[-(width // 3 + 1) :]
    name.truncate(width - end.cell_len, overflow="ellipsis")
    return name.append_text(end)


def _check_priority(check: CheckRecord, position: int) -> _Priority:
    """Returns a check's priority for room on the screen, from its result and its position."""
    if get_check_state(check) != "pass":
        return _Priority.LEADING_CHECK if position < MAX_LEADING_CHECKS else _Priority.FURTHER_PROBLEM
    return _Priority.INVARIANT if get_declaration(check.check).invariant else _Priority.PASSED_CHECK


def _format_lead(quotes: Sequence[Quote]) -> Iterator[Paragraph]:
    """Yields the first quote with each detail below it, and then one paragraph for each further quote."""
    for position, quote in enumerate(quotes):
        label = _label(quote.label)
        if position == 0:
            lead = Paragraph(label, quote.text, _Priority.LEAD, "lead", excerpt_lines=2)
            yield lead
            for detail in quote.details:
                yield Paragraph(_label(""), detail, _Priority.LEAD, parent=lead)
        elif quote.label == "Body":  # It may be a whole error page.
            yield Paragraph(label, quote.text, _Priority.FURTHER_LEAD, "lead", excerpt_lines=1)
        else:
            yield Paragraph(label, "; ".join([quote.text, *quote.details]), _Priority.FURTHER_LEAD, "lead")


def _build_closing_paragraphs(
    outcome: Outcome, next_steps: Sequence[NextStep], width: int
) -> list[Paragraph]:
    """Returns the paragraphs with the reasons, the advice and the links.

    The links are last, or first if Inconclusive.
    """
    verdict = outcome.verdict
    links = [Paragraph(_label("Report"), "", _Priority.REPORT, verbatim=str(outcome.folder / REPORT_FILE))]
    if outcome.page:
        links.insert(0, Paragraph(_label("Page"), "", _Priority.FURTHER_STEP, verbatim=outcome.page))
    steps = _step_paragraphs(next_steps, list(_suggest_next_steps(outcome)))
    if verdict.verdict == "Inconclusive":
        return [*links, *_iter_reason_paragraphs(verdict), *_iter_remedy_paragraphs(verdict, width), *steps]
    return [*_iter_reason_paragraphs(verdict), *steps, *links]


def _iter_reason_paragraphs(verdict: VerdictDocument) -> Iterator[Paragraph]:
    """Yields the doubts about the run. In a Fail they did not decide the verdict."""
    reasons = _list_reasons_beyond_checks(verdict)
    if verdict.verdict == "Inconclusive" and not reasons:
        reasons = [DOUBTS[name].condition for name in verdict.doubts if name in DOUBTS]
    for position, reason in enumerate(reasons):
        if verdict.verdict != "Inconclusive":
            yield Paragraph(_label("Also"), reason, _Priority.FURTHER_STEP, "remark")
        elif position == 0:
            yield Paragraph(_label("Reason"), reason, _Priority.FIRST_REASON, "reason", MAX_REASON_LINES)
        else:
            yield Paragraph(_label("Reason"), reason, _Priority.FURTHER_PROBLEM, "reason")


def _list_reasons_beyond_checks(verdict: VerdictDocument) -> list[str]:
    """Returns the verdict's reasons without those that only repeat a check or say how to try again."""
    retry = None
    if (timed_out := verdict.timed_out_before_faults) is not UNSET:
        retry = make_retry_reason(verdict.scenario, verdict.namespace, timed_out=timed_out).text
    return [reason for reason in dict.fromkeys(find_validity_reasons(verdict)) if reason != retry]


def _iter_remedy_paragraphs(verdict: VerdictDocument, width: int) -> Iterator[Paragraph]:
    """Yields what to change about an Inconclusive run, the most important first."""
    if verdict.verdict != "Inconclusive":
        return
    doubts = [DOUBTS[name] for name in verdict.doubts if name in DOUBTS]
    if (timed_out := verdict.timed_out_before_faults) is not UNSET and CLIENT_MISTAKE not in doubts:
        remedy = format_retry_remedy(timed_out=timed_out)
        yield Paragraph(_label("Remedy"), remedy, _Priority.FIRST_REASON, "suggestion")
        doubts = [doubt for doubt in doubts if doubt not in (NOT_STARTED, INTERRUPTED)]
        if not doubts:
            return
    if NOT_INJECTED in doubts and INTERRUPTED in doubts:
        doubts.remove(INTERRUPTED)  # The other remedy includes this one.
    # The remedy for an interruption is the least specific, so it comes last.
    doubts.sort(key=lambda doubt: (doubt is not ABORTED, doubt is INTERRUPTED, not doubt.invalidates))
    if NO_EFFECT in doubts and INTERRUPTED in doubts:
        # The interruption, such as a lease that ran out, is the likely reason why no effect was seen.
        doubts.sort(key=lambda doubt: doubt is NO_EFFECT)
    remedies = [doubt.remedy for doubt in doubts]
    undecided = [check.check for check in verdict.checks if check.result == "unknown"]
    if undecided and not doubts:
        command = f"faultlab explain {undecided[0]}"
        remedies.append(f"supply what the check marked ? lacked; `{command}` describes it")
    # Many reasons end with their remedy. One line is allowed for what wrapping wastes.
    max_length = (MAX_REASON_LINES - 1) * (width - LABEL_WIDTH)
    uncut_reasons = [reason for reason in verdict.reasons if len(reason) <= max_length]
    for position, remedy in enumerate(dict.fromkeys(remedies)):
        if any(remedy in reason for reason in uncut_reasons):
            continue
        priority = _Priority.FURTHER_STEP if position else _Priority.FIRST_REASON
        yield Paragraph(_label("Remedy"), remedy, priority, "suggestion")


def _suggest_next_steps(outcome: Outcome) -> Iterator[NextStep]:
    """Yields the next steps to suggest after a Pass or a Fail, such as a replay or a remedy.

    Yields nothing for an Inconclusive run.
    """
    verdict = outcome.verdict
    summary = verdict.lesson
    if verdict.verdict == "Inconclusive":
        return
    if verdict.verdict == "Fail" and (verdict.settings or {}).get("nemesis"):
        replay = shlex.quote(str(outcome.folder / "replay.yaml"))
        yield NextStep("Run the same faults again, and shrink them if they fail:", f"faultlab find {replay}")
    elif verdict.verdict == "Fail":
        yield NextStep("Open the report for the evidence and the timeline, or add --verbose.")
    for remedy in summary.remedies:
        yield NextStep(f"{remedy.title}:", remedy.command)
    if summary.no_remedy:
        yield NextStep(summary.no_remedy)
    if verdict.verdict == "Pass" and not (summary.remedies or summary.no_remedy):
        yield NextStep("Open the report for the whole story, or pick another scenario:", "faultlab scenarios")


def _step_paragraphs(caller_steps: Sequence[NextStep], advice: Sequence[NextStep] = ()) -> list[Paragraph]:
    """Returns a "Next" paragraph for each step. Advice after the first has a lower priority."""
    paragraphs = []
    for position, step in enumerate((*caller_steps, *advice)):
        priority = _Priority.FIRST_STEP if position <= len(caller_steps) else _Priority.FURTHER_STEP
        paragraphs.append(Paragraph(_label("Next"), step.text, priority, "suggestion", verbatim=step.command))
    return paragraphs


def _label(word: str) -> Text:
    """Returns a word as a paragraph's bold label, indented and padded to `LABEL_WIDTH`."""
    return Text(f"  {word}".ljust(LABEL_WIDTH), "bold")


def _format_verdict_line(verdict: VerdictDocument, width: int) -> Text:
    """Returns the verdict as one line of at most `width` columns.

    Numbers are left to the checks' own rows.
    """
    start = render_badge(verdict)
    start.append(" (simulated) " if verdict.world == "simulation" else " ")
    meaning, details = _explain_verdict(verdict)
    line = Text.assemble(start, (f"{meaning}.", "bold"))
    if details:
        listed = escape_to_one_line("; ".join(dict.fromkeys(details)))
        detailed = Text.assemble(start, (f"{meaning}: {listed}.", "bold"))
        if detailed.cell_len <= width:
            return detailed
    line.truncate(width, overflow="ellipsis")
    return line


def _explain_verdict(verdict: VerdictDocument) -> tuple[str, list[str]]:
    """Returns what the verdict means, as a sentence without its full stop.

    The second result has clauses that may follow if there is room, such as the failed checks.
    """
    checks = verdict.checks
    match verdict.lesson.tone:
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


def _format_lock_table(parts: Sequence[PartRecord], width: int) -> list[Text]:
    """Returns the headings and a line for each lock, or nothing if no lock was ever acquired.

    Columns that do not fit into `width` are left out, from the right.
    """
    locks = [(part.name, part.lock) for part in parts if part.lock is not None]
    if not any(result.holds for _, result in locks):
        return []
    rows = [[Text(heading, "dim") for heading in _HEADINGS]]
    rows += [[Text(name, "bold"), *_format_cells(result)] for name, result in locks]
    lines = [Text() for _ in rows]
    for column in zip(*rows, strict=True):
        column_width = max(cell.cell_len for cell in column)
        if lines[0].cell_len + len(_GAP) + column_width > width:
            break
        for line, cell in zip(lines, column, strict=True):
            cell.align("left", column_width)
            line.append(_GAP).append_text(cell)
    for line in lines:
        line.rstrip()
    return lines


def _format_cells(result: LockResult) -> list[Text]:
    """Returns a lock's cells after its name."""
    late_writes = []
    if result.late_writes_accepted:
        late_writes.append(Text(f"✘ {result.late_writes_accepted:,} accepted", "red"))
    if result.late_writes_refused:
        late_writes.append(Text(f"✔ {result.late_writes_refused:,} refused", "green"))
    return [
        Text({True: "yes", False: "no", None: "-"}[result.has_tokens]),
        Text(", ").join(late_writes) or Text("none"),
        Text(f"✘ {format_times(result.overlaps)}", "red") if result.overlaps else Text("never"),
        Text(format_times(result.holds) if result.holds else "never"),
        Text(format_quantity(result.longest_wait_ms, "ms")),
    ]
