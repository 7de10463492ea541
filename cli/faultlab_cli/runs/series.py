"""Runs the Scenarios of one file one after the other. The worst verdict gives the exit code."""

from collections import Counter
from collections.abc import Callable, Collection
from pathlib import Path

from faultlab.text import format_count, join_names
from faultlab_cli.runs.artifacts import EXIT_CODES
from faultlab_cli.runs.ci import SeriesCiReports
from faultlab_cli.terminal.plain import Printer

_VERBS = {"Pass": "passed", "Fail": "failed", "Inconclusive": "proved nothing"}


def run_series(
    ci_reports: SeriesCiReports,
    run_one: Callable[[str, Path | None], int],
    out: Path | None,
    console: Printer,
    *,
    simulated: bool = False,
) -> int:
    """Runs each scenario into its own folder with `run_one`, and returns the worst exit code.

    A scenario that cannot run ends the series. Raises CliError.
    """
    scenarios = ci_reports.scenarios
    codes: dict[str, int] = {}
    try:
        with ci_reports.report_series():
            for number, name in enumerate(scenarios, 1):
                console.print(f"\nScenario {number} of {len(scenarios)}: {name}", highlight=False)
                with ci_reports.report_errors(name):
                    codes[name] = run_one(name, out and out / name)
    finally:
        verdicts = {code: verdict for verdict, code in EXIT_CODES.items()}
        lines = (f"  {verdicts.get(codes.get(name, -1), 'no verdict'):12}  {name}" for name in scenarios)
        if codes:
            console.print("\n".join(["\nAll scenarios:", *lines]), highlight=False)
    console.print(f"\n{describe_worst(codes.values(), 'scenario', simulated=simulated)}", highlight=False)
    return pick_worst_exit_code(codes.values())


def describe_worst(codes: Collection[int], noun: str, *, simulated: bool) -> str:
    """Returns the last line of several runs, such as `FAIL  Of 3 scenarios, 2 passed and 1 failed.`"""
    verdict = next(verdict for verdict, code in EXIT_CODES.items() if code == pick_worst_exit_code(codes))
    counts = Counter(codes)
    clauses = [
        f"{counts[EXIT_CODES[name]]} {verb}" for name, verb in _VERBS.items() if counts[EXIT_CODES[name]]
    ]
    suffix = " (simulated)" if simulated else ""
    return f"{verdict.upper()}{suffix}  Of {format_count(len(codes), noun)}, {join_names(clauses)}."


def pick_worst_exit_code(codes: Collection[int]) -> int:
    """Returns the exit code of several runs: Fail if any failed, else Inconclusive if any was, else Pass."""
    return EXIT_CODES["Fail"] if EXIT_CODES["Fail"] in codes else max(codes)
