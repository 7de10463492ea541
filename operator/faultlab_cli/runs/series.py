"""A file with several Scenarios: they run one after the other, and the worst verdict is the exit code."""

from collections.abc import Callable, Collection
from pathlib import Path

from faultlab_cli.runs.artifacts import EXIT_CODES
from faultlab_cli.runs.ci import SeriesPapers
from faultlab_cli.terminal.plain import Printer


def run_series(
    papers: SeriesPapers, run_one: Callable[[str, Path | None], int], out: Path | None, console: Printer
) -> int:
    """Runs each scenario by its name into its folder, and returns the exit code.

    A scenario that cannot run ends the series. Raises CliError.
    """
    names = papers.scenarios
    codes: dict[str, int] = {}
    try:
        with papers.of_all():
            for number, name in enumerate(names, 1):
                console.print(f"\nScenario {number} of {len(names)}: {name}", highlight=False)
                with papers.of(name):
                    codes[name] = run_one(name, out and out / name)
    finally:
        verdicts = {code: verdict for verdict, code in EXIT_CODES.items()}
        lines = (f"  {verdicts.get(codes.get(name, -1), 'no verdict'):12}  {name}" for name in names)
        if codes:
            console.print("\n".join(["\nAll scenarios:", *lines]), highlight=False)
    return worst(codes.values())


def worst(codes: Collection[int]) -> int:
    """The exit code of several runs: Fail if any failed, else Inconclusive if any was."""
    return EXIT_CODES["Fail"] if EXIT_CODES["Fail"] in codes else max(codes)
