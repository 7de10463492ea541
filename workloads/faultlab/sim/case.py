"""Saves a failing run as files: the case, a readable trace and the diagram."""

from collections.abc import Sequence
from pathlib import Path
from typing import Any, ClassVar

import msgspec

from .action import Action
from .diagram import Headline, render
from .formatting import TraceFormatter, format_lines
from .outcome import SimulationOutcome
from .shrink import ShrinkResult, shrink
from .trace import Trace, TraceEvent

CASE_FILE = "case.json"
TRACE_FILE = "trace.txt"
DIAGRAM_FILE = "diagram.html"


class Case(msgspec.Struct, frozen=True, kw_only=True, rename="camel", forbid_unknown_fields=True):
    """All inputs of a reproducible run. Each system subclasses it with its own options."""

    formatter: ClassVar[TraceFormatter]
    """Formats the system's members and messages for traces."""

    seed: int
    options: Any
    plan: tuple[Action, ...]
    rule: str | None = None
    """The rule that is deliberately broken, if any."""
    violation: str | None = None
    """The violation found when the case was saved."""
    hash: str = ""
    """The run's hash when the case was saved."""

    @staticmethod
    def upgrade(document: dict[str, Any]) -> None:
        """Brings a saved case into today's form, in place."""

    def simulate(self, trace: Trace | None) -> SimulationOutcome:
        """Runs the case. `trace` is called with every event."""
        raise NotImplementedError

    def facts(self) -> dict[str, str]:
        """Returns the main options by name, for the report."""
        raise NotImplementedError

    def run(self, trace: list[TraceEvent] | None = None) -> SimulationOutcome:
        """Runs the case. All events are appended to `trace`, if given."""
        return self.simulate(None if trace is None else trace.append)


def read_case[CaseT: Case](path: Path, kind: type[CaseT]) -> CaseT:
    """Reads a saved case. Raises ValueError if the file is malformed, or OSError."""
    try:
        document = msgspec.json.decode(path.read_bytes(), type=dict[str, Any])
        kind.upgrade(document)
        return msgspec.convert(document, kind)
    except msgspec.DecodeError as error:
        raise ValueError(f"{path} is not a simulator case: {error}") from error
    except RecursionError as error:
        raise ValueError(f"{path} is not a simulator case: it is nested too deeply") from error


def shrink_case[CaseT: Case](
    case: CaseT, violation: str, max_attempts: int = 150
) -> tuple[CaseT, ShrinkResult[Any]]:
    """Returns (a smaller case that breaks the same invariant as `violation`, the shrink result)."""
    invariant = get_invariant_name(violation)

    def fails(options: Any, plan: Sequence[Action]) -> bool:
        outcome = msgspec.structs.replace(case, options=options, plan=tuple(plan)).run()
        return outcome.violation is not None and get_invariant_name(outcome.violation) == invariant

    shrunk = shrink(case.options, case.plan, fails, max_attempts)
    return msgspec.structs.replace(case, options=shrunk.options, plan=shrunk.plan), shrunk


def get_invariant_name(violation: str) -> str:
    """Returns a violation's invariant: `election safety` for `election safety: m1 and m2 both lead`."""
    return violation.partition(":")[0]


def write_case(directory: Path, case: Case) -> SimulationOutcome:
    """Runs the case again, writes the case, its trace and its diagram, and returns the outcome.

    Raises OSError.
    """
    events: list[TraceEvent] = []
    outcome = case.run(events)
    case = msgspec.structs.replace(case, violation=outcome.violation, hash=outcome.hash)
    directory.mkdir(parents=True, exist_ok=True)
    (directory / CASE_FILE).write_bytes(msgspec.json.format(msgspec.json.encode(case), indent=2))
    facts = {
        "seed": str(case.seed),
        "rule": f"{case.rule} is switched off" if case.rule else "none is switched off",
        **case.facts(),
        "operations": str(outcome.operations),
        "faults": "; ".join(action.describe() for action in case.plan) or "none",
        "hash": outcome.hash,
    }
    head = [f"{name:<12}{value}" for name, value in facts.items()]
    verdict = outcome.violation or "ok"
    text = "\n".join([*head, f"{'verdict':<12}{verdict}", "", *format_lines(events, case.formatter), ""])
    (directory / TRACE_FILE).write_text(text, encoding="utf-8")
    headline = Headline(f"Seed {case.seed}: {get_invariant_name(verdict)}", verdict, facts)
    (directory / DIAGRAM_FILE).write_text(render(headline, events, case.formatter))
    return outcome
