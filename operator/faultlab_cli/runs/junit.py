"""A run as JUnit XML, which every CI system reads: one test case for each thing that was expected.

What could not be decided is an `error` and no `skipped`, which counts as green: a run that proves nothing is
no success.
"""

import re
from collections import Counter
from collections.abc import Iterator, Sequence
from datetime import UTC, datetime
from pathlib import Path
from typing import Final, Literal, NamedTuple
from xml.etree import ElementTree

import msgspec

from faultlab.contract.lesson import Lesson
from faultlab.contract.run import SIMULATION, CheckRecord, VerdictDocument
from faultlab_cli.terminal.escaping import escape_controls
from faultlab_operator.common.formatting import quantity
from faultlab_operator.common.presentation import REMEDIES_HEADING
from faultlab_operator.judge.lesson.stored import lesson_of
from faultlab_operator.judge.steady.evidence import evidence_tables
from faultlab_operator.runs.lead import format_quotes, read_quotes

COUNTS: Final = "the run counts"
"""The test case for run validity: the fault took effect, and there was enough load."""

MAX_EVIDENCE: Final = 4000
"""Characters of what proves a failure; verdict.json has it whole."""

REQUESTS_SHOWN: Final = 20

_FORBIDDEN: Final = re.compile("[^\t\n\r\u0020-\ud7ff\ue000-\ufffd\U00010000-\U0010ffff]")
"""Characters that XML 1.0 forbids even when escaped."""

_OUTCOMES: Final[dict[str, Literal["failure", "error"]]] = {"fail": "failure", "unknown": "error"}

_TYPES: Final = {"failure": "Fail", "error": "Inconclusive"}
"""Type names by which some consumers group results."""


class _Case(NamedTuple):
    name: str
    outcome: Literal["failure", "error"] | None = None
    """None: passed."""
    message: str = ""
    details: str = ""
    """The text of a failure or an error, if it has more than the message."""
    time_ms: float = 0.0


def of_verdict(verdict: VerdictDocument, folder: Path | None = None) -> bytes:
    """The whole document. It quotes the lead in the run's `folder`, if there is one."""
    began, ended = (datetime.fromisoformat(text) for text in (verdict.started_at, verdict.ended_at))
    if verdict.world == SIMULATION:
        began = ended  # It began in virtual time, and was judged in ours.
    lesson = lesson_of(verdict)
    lead = format_quotes(read_quotes(folder, verdict)) if folder else []
    top = "\n".join([*_lesson_lines(verdict, lesson), *lead])
    facts = {"verdict": verdict.verdict, "world": verdict.world, "seed": str(verdict.seed)}
    facts |= {"title": lesson.title, "tone": lesson.tone, "happened": lesson.happened}
    facts |= {f"figure.{figure.name}": f"{figure.value:.15g}" for figure in lesson.figures}
    return _document(
        verdict.scenario,
        tuple(_cases(verdict, top)),
        began=began,
        lasted_s=(ended - began).total_seconds(),
        facts={**facts, **{f"version.{name}": each for name, each in verdict.versions.items()}},
        system_out="\n".join([top, "", *verdict.story]),
    )


def of_failure(scenario: str, reason: str, now: datetime) -> bytes:
    """Renders the JUnit report of a run without a verdict."""
    return _document(scenario, (_Case(COUNTS, "error", reason),), began=now)


def joined(documents: Sequence[bytes]) -> bytes:
    """One document with the suites of all of these, and their totals."""
    suites = [suite for document in documents for suite in ElementTree.fromstring(document)]
    root = ElementTree.Element("testsuites", name="faultlab")
    for count in ("tests", "failures", "errors"):
        root.set(count, str(sum(int(suite.attrib[count]) for suite in suites)))
    root.set("time", f"{sum(float(suite.attrib['time']) for suite in suites):.3f}")
    root.extend(suites)
    return _serialized(root)


def reasons_not_to_count(verdict: VerdictDocument) -> list[str]:
    """Those of the verdict's reasons that are not about one of its checks."""
    of_checks = {
        sentence
        for check in verdict.checks
        for sentence in (f"{check.name}: {check.message}", f"{check.name} is unknown: {check.message}")
    }
    return [reason for reason in verdict.reasons if reason not in of_checks]


def _lesson_lines(verdict: VerdictDocument, lesson: Lesson) -> Iterator[str]:
    yield f"{verdict.verdict}: {lesson.title}"
    yield lesson.happened
    yield from verdict.reasons
    yield from filter(None, (lesson.cause, *lesson.remarks, lesson.why))
    if lesson.remedies or lesson.no_remedy:
        yield f"{REMEDIES_HEADING}:"
        yield from (f"  {remedy.title}: {remedy.command}" for remedy in lesson.remedies)
        if lesson.no_remedy:
            yield f"  {lesson.no_remedy}"
    yield from (f"{figure.label}: {quantity(figure.value, figure.unit)}" for figure in lesson.figures)


def _cases(verdict: VerdictDocument, top: str) -> Iterator[_Case]:
    """Many CI systems show only the cases that are red, so these begin with `top`, the lesson."""
    missing = reasons_not_to_count(verdict)
    yield _Case(COUNTS, "error" if missing else None, "; ".join(missing), top)
    named: Counter[str] = Counter()
    for check in verdict.checks:
        outcome = _OUTCOMES.get(check.result)
        named[check.name] += 1
        # GitLab takes cases of one name for one case: a scenario may bound a measure twice.
        name = check.name if named[check.name] == 1 else f"{check.name} ({named[check.name]})"
        # The lesson has the messages of the checks that the verdict rests on.
        is_in_top = any(check.message in reason for reason in verdict.reasons)
        texts = (top, "" if is_in_top else check.message, _evidence(check)) if outcome else ()
        details = "\n\n".join(filter(None, texts))
        yield _Case(name, outcome, check.message, details, check.time_ms)


def _evidence(check: CheckRecord) -> str:
    if check.evidence is None:
        return ""
    if tables := evidence_tables(check.evidence, REQUESTS_SHOWN):
        lines = ([f"{each.title}:", *map(" | ".join, (each.heads, *each.rows))] for each in tables)
        return "\n\n".join(map("\n".join, lines))
    text = msgspec.json.format(msgspec.json.encode(check.evidence), indent=2).decode()
    return text if len(text) <= MAX_EVIDENCE else f"{text[:MAX_EVIDENCE]}\n... (all of it is in verdict.json)"


def _document(
    scenario: str,
    cases: Sequence[_Case],
    *,
    began: datetime,
    lasted_s: float = 0.0,
    facts: dict[str, str] | None = None,
    system_out: str = "",
) -> bytes:
    counts = {
        "tests": str(len(cases)),
        "failures": str(sum(case.outcome == "failure" for case in cases)),
        "errors": str(sum(case.outcome == "error" for case in cases)),
        "time": f"{lasted_s:.3f}",
    }
    root = ElementTree.Element("testsuites", {"name": "faultlab", **counts})
    # The schema that CI systems share knows no time zones.
    moment = began.astimezone(UTC).strftime("%Y-%m-%dT%H:%M:%S")
    about = {"name": scenario, **counts, "skipped": "0", "timestamp": moment}
    suite = ElementTree.SubElement(root, "testsuite", {name: _clean(text) for name, text in about.items()})
    if facts:
        properties = ElementTree.SubElement(suite, "properties")
        for name, value in facts.items():
            ElementTree.SubElement(properties, "property", name=_clean(name), value=_clean(value))
    for case in cases:
        named = {"classname": _clean(f"faultlab.{scenario}"), "name": _clean(case.name)}
        element = ElementTree.SubElement(suite, "testcase", named, time=f"{case.time_ms / 1000:.3f}")
        if case.outcome is not None:
            about = {"type": _TYPES[case.outcome], "message": _clean(case.message)}
            found = ElementTree.SubElement(element, case.outcome, about)
            found.text = _clean(case.details or case.message)
        elif case.message:
            ElementTree.SubElement(element, "system-out").text = _clean(case.message)
    if system_out:
        ElementTree.SubElement(suite, "system-out").text = _clean(system_out)
    return _serialized(root)


def _serialized(root: ElementTree.Element) -> bytes:
    ElementTree.indent(root)
    text: bytes = ElementTree.tostring(root, encoding="utf-8", xml_declaration=True)
    return text + b"\n"


def _clean(text: str) -> str:
    return _FORBIDDEN.sub("\ufffd", escape_controls(text))
