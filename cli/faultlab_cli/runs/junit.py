"""Renders a run as JUnit XML, which every CI system reads, with one test case for each expectation.

An undecided check is an `error` and not `skipped`, which would count as green: a run that proves nothing is
not a success.
"""

import re
from collections import Counter
from collections.abc import Iterator, Sequence
from datetime import UTC, datetime
from typing import Final, Literal, NamedTuple
from xml.etree import ElementTree

import msgspec

from faultlab.contract.run import SIMULATION, CheckRecord, VerdictDocument
from faultlab_cli.terminal.escaping import escape_controls
from faultlab_operator.common.formatting import format_quantity
from faultlab_operator.common.presentation import REMEDIES_HEADING, describe_settings, find_validity_reasons
from faultlab_operator.judge.steady.evidence import build_evidence_tables

VALIDITY_CASE: Final = "the run counts"
"""The test case for run validity: the fault took effect, and there was enough load."""

MAX_EVIDENCE_LENGTH: Final = 4000
"""The length limit of a failure's evidence. verdict.json has all of it."""

MAX_REQUESTS_SHOWN: Final = 20

_FORBIDDEN: Final = re.compile("[^\t\n\r\u0020-\ud7ff\ue000-\ufffd\U00010000-\U0010ffff]")
"""Characters that XML 1.0 forbids even when escaped."""

_OUTCOMES: Final[dict[str, Literal["failure", "error"]]] = {"fail": "failure", "unknown": "error"}

_TYPES: Final = {"failure": "Fail", "error": "Inconclusive"}
"""Type names by which some consumers group results."""


class TestCase(NamedTuple):
    """One `testcase` of a JUnit report."""

    name: str
    outcome: Literal["failure", "error", "skipped"] | None = None
    """None if the test case passed."""
    message: str = ""
    details: str = ""
    """The text of a failure or an error, if it has more than the message."""
    time_ms: float = 0.0


def render_verdict(verdict: VerdictDocument) -> bytes:
    """Renders the JUnit report of a run with a verdict. It quotes no logs, since CI systems publish it."""
    began, ended = (datetime.fromisoformat(text) for text in (verdict.started_at, verdict.ended_at))
    if verdict.world == SIMULATION:
        began = ended  # The start is in virtual time, and the end in real time.
    summary = verdict.lesson
    summary_text = "\n".join(_iter_summary_lines(verdict))
    properties = {"verdict": verdict.verdict, "world": verdict.world, "seed": str(verdict.seed)}
    properties |= {"title": summary.title, "tone": summary.tone, "happened": summary.happened}
    properties |= {f"figure.{figure.name}": f"{figure.value:.15g}" for figure in summary.figures}
    return render_cases(
        verdict.scenario,
        tuple(_build_cases(verdict, summary_text)),
        began=began,
        duration_s=(ended - began).total_seconds(),
        facts={**properties, **{f"version.{name}": version for name, version in verdict.versions.items()}},
        system_out="\n".join([summary_text, "", *verdict.story]),
    )


def render_failure(scenario: str, reason: str, now: datetime) -> bytes:
    """Renders the JUnit report of a run without a verdict."""
    return render_cases(scenario, (TestCase(VALIDITY_CASE, "error", reason),), began=now)


def merge_reports(documents: Sequence[bytes]) -> bytes:
    """Merges JUnit documents into one, with all their suites and the totals."""
    suites: list[ElementTree.Element] = []
    for document in documents:
        suites.extend(ElementTree.fromstring(document))
    root = ElementTree.Element("testsuites", name="faultlab")
    for count in ("tests", "failures", "errors"):
        root.set(count, str(sum(int(suite.attrib[count]) for suite in suites)))
    root.set("time", f"{sum(float(suite.attrib['time']) for suite in suites):.3f}")
    root.extend(suites)
    return _serialize(root)


def _iter_summary_lines(verdict: VerdictDocument) -> Iterator[str]:
    """Yields the verdict, its explanation, the remedies and the figures as lines of plain text."""
    summary = verdict.lesson
    yield f"{verdict.verdict}: {summary.title}"
    yield summary.happened
    if summary.settings:
        yield describe_settings(summary)
    yield from verdict.reasons
    yield from filter(None, (summary.cause, *summary.remarks, summary.why))
    if summary.remedies or summary.no_remedy:
        yield f"{REMEDIES_HEADING}:"
        yield from (f"  {remedy.title}: {remedy.command}" for remedy in summary.remedies)
        if summary.no_remedy:
            yield f"  {summary.no_remedy}"
    yield from (f"{figure.label}: {format_quantity(figure.value, figure.unit)}" for figure in summary.figures)


def _build_cases(verdict: VerdictDocument, summary_text: str) -> Iterator[TestCase]:
    """Yields a test case for the run's validity, and then a case for each check.

    Many CI systems show only the red ones, so those begin with the run's summary.
    """
    validity_reasons = find_validity_reasons(verdict)
    yield TestCase(
        VALIDITY_CASE, "error" if validity_reasons else None, "; ".join(validity_reasons), summary_text
    )
    name_counts: Counter[str] = Counter()
    for check in verdict.checks:
        outcome = _OUTCOMES.get(check.result)
        name_counts[check.name] += 1
        # GitLab merges cases with the same name, and a scenario may bound a measure twice.
        name = check.name if name_counts[check.name] == 1 else f"{check.name} ({name_counts[check.name]})"
        # The summary has the messages of the checks that the verdict rests on.
        is_in_summary = any(check.message in reason for reason in verdict.reasons)
        texts = (
            (summary_text, "" if is_in_summary else check.message, _format_evidence(check)) if outcome else ()
        )
        details = "\n\n".join(filter(None, texts))
        yield TestCase(name, outcome, check.message, details, check.time_ms)


def _format_evidence(check: CheckRecord) -> str:
    """Returns a check's evidence as text tables or truncated JSON, or "" if there is no evidence."""
    if check.evidence is None:
        return ""
    if tables := build_evidence_tables(check.evidence, MAX_REQUESTS_SHOWN):
        lines = ([f"{table.title}:", *map(" | ".join, (table.heads, *table.rows))] for table in tables)
        return "\n\n".join(map("\n".join, lines))
    text = msgspec.json.format(msgspec.json.encode(check.evidence), indent=2).decode()
    return (
        text
        if len(text) <= MAX_EVIDENCE_LENGTH
        else f"{text[:MAX_EVIDENCE_LENGTH]}\n... (all of it is in verdict.json)"
    )


def render_cases(
    scenario: str,
    cases: Sequence[TestCase],
    *,
    began: datetime,
    duration_s: float = 0.0,
    facts: dict[str, str] | None = None,
    system_out: str = "",
) -> bytes:
    """Returns a JUnit XML file with one test suite for the scenario, and `facts` as its properties."""
    counts = {
        "tests": str(len(cases)),
        "failures": str(sum(case.outcome == "failure" for case in cases)),
        "errors": str(sum(case.outcome == "error" for case in cases)),
        "time": f"{duration_s:.3f}",
    }
    root = ElementTree.Element("testsuites", {"name": "faultlab", **counts})
    # The schema that CI systems share knows no time zones.
    timestamp = began.astimezone(UTC).strftime("%Y-%m-%dT%H:%M:%S")
    skipped = sum(case.outcome == "skipped" for case in cases)
    attributes = {"name": scenario, **counts, "skipped": str(skipped), "timestamp": timestamp}
    suite = ElementTree.SubElement(
        root, "testsuite", {name: _sanitize(text) for name, text in attributes.items()}
    )
    if facts:
        properties = ElementTree.SubElement(suite, "properties")
        for name, value in facts.items():
            ElementTree.SubElement(properties, "property", name=_sanitize(name), value=_sanitize(value))
    for case in cases:
        case_attributes = {"classname": _sanitize(f"faultlab.{scenario}"), "name": _sanitize(case.name)}
        element = ElementTree.SubElement(
            suite, "testcase", case_attributes, time=f"{case.time_ms / 1000:.3f}"
        )
        if case.outcome == "skipped":
            ElementTree.SubElement(element, "skipped", message=_sanitize(case.message))
        elif case.outcome is not None:
            attributes = {"type": _TYPES[case.outcome], "message": _sanitize(case.message)}
            outcome_element = ElementTree.SubElement(element, case.outcome, attributes)
            outcome_element.text = _sanitize(case.details or case.message)
        elif case.message:
            ElementTree.SubElement(element, "system-out").text = _sanitize(case.message)
    if system_out:
        ElementTree.SubElement(suite, "system-out").text = _sanitize(system_out)
    return _serialize(root)


def _serialize(root: ElementTree.Element) -> bytes:
    """Indents the tree in place, and returns it as UTF-8 XML with a declaration."""
    ElementTree.indent(root)
    text: bytes = ElementTree.tostring(root, encoding="utf-8", xml_declaration=True)
    return text + b"\n"


def _sanitize(text: str) -> str:
    """Escapes control characters, and replaces the characters that XML forbids with U+FFFD."""
    return _FORBIDDEN.sub("\ufffd", escape_controls(text))
