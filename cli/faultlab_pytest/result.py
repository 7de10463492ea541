"""The outcome of a run, and how it appears in a failed test's message."""

import json
from collections.abc import Generator, Iterator, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest

from faultlab.contract.run import CheckRecord, Verdict, VerdictDocument
from faultlab_cli.runs.artifacts import REPORT_FILE
from faultlab_cli.terminal.escaping import escape_controls

MAX_LINES = 12
"""How many entries of each list in a check's evidence are shown. The report has all of them."""
MAX_REQUESTS = 5
MAX_WIDTH = 200


@dataclass(frozen=True, repr=False)
class Result:
    """A finished run. It is true only if it passed, so an assertion that forgets `.passed` still can fail."""

    document: VerdictDocument
    """verdict.json, with names in snake case: `document.failover_ms`."""
    folder: Path
    """The run's files: report, history, events."""

    @property
    def verdict(self) -> Verdict:
        """The run's verdict: "Pass", "Fail" or "Inconclusive"."""
        return self.document.verdict

    @property
    def passed(self) -> bool:
        """Whether the verdict is Pass. An inconclusive run has not passed."""
        return self.verdict == "Pass"

    @property
    def failed(self) -> bool:
        """Whether an expectation was proven wrong. An inconclusive run has neither passed nor failed."""
        return self.verdict == "Fail"

    @property
    def inconclusive(self) -> bool:
        """Whether the run proved too little to pass or to fail."""
        return self.verdict == "Inconclusive"

    @property
    def report(self) -> Path:
        """The path of the report in the run's folder."""
        return self.folder / REPORT_FILE

    def check(self, name: str) -> CheckRecord:
        """Returns the first check of this name, with its `result`, `message` and `evidence`.

        Raises LookupError.
        """
        __tracebackhide__ = True
        for check in self.document.checks:
            if check.name == name:
                return check
        names = ", ".join(check.name for check in self.document.checks) or "none"
        raise LookupError(f"the run has no check {name!r}; its checks: {names}")

    def __bool__(self) -> bool:
        return self.passed

    def __repr__(self) -> str:
        return f"<{self.verdict}: {self.document.scenario}>"

    def __str__(self) -> str:
        """Returns the verdict with its reasons, the proof, and the report's path."""
        return "\n".join(map(escape_controls, self._iter_lines()))

    def _iter_lines(self) -> Iterator[str]:
        """Yields the lines for a failed test's message: verdict, reasons, proofs and the report's path.

        They quote no logs, because pytest copies them into its JUnit file.
        """
        from faultlab_operator.judge.steady.catalog import AUDIT  # Slow to import.

        document = self.document
        meaning = " (the run proves nothing, so it has not passed)" if self.inconclusive else ""
        yield f"{self.verdict}: {document.scenario}{meaning}"
        for sentence in (*document.reasons, *document.headline, *document.notes, *document.substitutions):
            yield f"  {sentence}"
        for check in document.checks:
            if check.check == AUDIT.name and check.result == "pass":
                yield f"  {check.name}: {check.message}"
        shown_proofs = []
        for check in document.checks:
            if (
                check.result == "fail"
                and (proof := list(_format_proof(check.evidence)))
                and proof not in shown_proofs
            ):
                shown_proofs.append(proof)
                yield f"Proof of {check.name}:"
                yield from (f"  {line[:MAX_WIDTH]}" for line in proof)
        yield f"Report: {self.report}"


def _format_proof(evidence: Any) -> Iterator[str]:
    """Yields a line for each request, operation or event in a check's evidence."""
    from faultlab_operator.judge.steady.evidence import build_evidence_tables  # Slow to import.

    if tables := build_evidence_tables(evidence, MAX_REQUESTS):
        for table in tables:
            yield f"{table.title}:"
            yield from (f"  {' | '.join(row)}" for row in (table.heads, *table.rows))
        return
    if isinstance(evidence, Mapping):
        for entries in evidence.values():
            if isinstance(entries, list) and all(isinstance(entry, Mapping) for entry in entries):
                shown = entries
                # A window of operations ends with the one that cannot be ordered.
                if len(entries) > MAX_LINES:
                    shown = [*entries[: MAX_LINES // 2], None, *entries[-MAX_LINES // 2 :]]
                for entry in shown:
                    yield (
                        _format_entry(entry)
                        if entry
                        else f"... {len(entries) - MAX_LINES} more in the report"
                    )


def _format_entry(entry: Mapping[str, Any]) -> str:
    """Returns one entry of a check's evidence as a line: an operation, an event, or else raw JSON."""
    from faultlab_operator.report.evidence import (
        describe_operation,  # Slow to import, and only a failure needs it.
    )

    if {"f", "outcome", "startNs", "process"} <= entry.keys():
        end = "never answered" if entry.get("endNs") is None else f"{entry['endNs'] / 1e9:.3f} s"
        member = f" at {entry['member']}" if entry.get("member") else ""
        key = "" if entry.get("key") is None else f"{entry['key']}: "
        line = f"{entry['startNs'] / 1e9:.3f} s to {end}  client {entry['process']}{member}  "
        line += key + describe_operation(entry)
        if newer := entry.get("newer"):
            line += f", after {describe_operation(newer)} had succeeded"
        return f"{line}  {entry['error']}" if entry.get("error") else line
    if {"wallTime", "message"} <= entry.keys():
        return f"{entry['wallTime']}  {entry.get('subject') or ''}  {entry['message']}"
    return json.dumps(entry, ensure_ascii=False)


class FailureExplainer:
    """A pytest plugin that lives for one test, and adds the test's runs to the exception that fails it.

    A note on the exception reaches the terminal, JUnit files and xdist's controller alike, and lets `passed`
    be a plain bool.
    """

    def __init__(self, results: Sequence[Result]) -> None:
        self._results = results

    @pytest.hookimpl(hookwrapper=True)
    def pytest_runtest_call(self) -> Generator[None, Any]:
        """Adds each run's result as a note to the test's AssertionError, unless the message quotes it."""
        outcome = yield
        error = outcome.excinfo[1] if outcome.excinfo else None
        if isinstance(error, AssertionError):
            for text in map(str, self._results):
                if text.splitlines()[-1] not in str(error):  # The test may have quoted it.
                    error.add_note(f"\n{text}")
