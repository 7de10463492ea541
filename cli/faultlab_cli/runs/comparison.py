"""Compares runs in the terminal and on a page, for `compare`, `run --compare` and `run --alternatives`."""

import os
import webbrowser
from collections.abc import Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Final
from urllib.parse import quote

from rich.console import Console
from rich.padding import Padding
from rich.text import Text

from faultlab.text import format_count
from faultlab_cli.errors import CliError
from faultlab_cli.files.outputs import check_replaceable
from faultlab_cli.runs.artifacts import REPORT_FILE, VERDICT_FILE, read_verdict
from faultlab_cli.runs.summary import HARM_STYLES, render_badge
from faultlab_cli.terminal.browser import can_open_browser
from faultlab_cli.terminal.documents import Output, print_document
from faultlab_cli.terminal.fitted_table import Cells, build_fitted_table

if TYPE_CHECKING:
    from faultlab_operator.report.comparison import JudgedRun
    from faultlab_operator.report.side_by_side import Row

LAST: Final = "last"
RESULTS: Final = Path("results")
PAGE_FILE: Final = "comparison.html"
MIN_COLUMN_WIDTH: Final = 18
"""The width, in characters, that a column needs for sentences. Otherwise they are printed below the table."""


def find_earlier_run(reference: str, name: str, out: Path | None = None) -> Path:
    """Returns the folder of the run to compare with. Raises CliError if there is none.

    `reference` is a folder, or `last` for the latest run of the scenario `name` in `results/` or beside
    `out`.
    """
    if reference != LAST:
        folder = Path(reference)
        if not (folder / VERDICT_FILE).is_file():
            raise CliError(
                f"{folder} has no {VERDICT_FILE}: name the folder of a run, or write --compare {LAST}"
            )
        return folder
    results_folder = RESULTS if out is None else out.parent
    runs = [file.parent for file in results_folder.glob(f"*/{VERDICT_FILE}") if file.parent != out]
    same_scenario = [folder for folder in runs if _read_scenario_name(folder) == name]
    if not same_scenario:
        raise CliError(
            f"there is no earlier run of {name} in {results_folder}/: run it once without --compare, "
            "or name the folder of a run"
        )
    return max(same_scenario, key=lambda folder: (folder / VERDICT_FILE).stat().st_mtime)


def _read_scenario_name(folder: Path) -> str | None:
    """Returns the name of the run's scenario, or None if its verdict is damaged or from another version."""
    try:
        verdict = read_verdict(folder)
    except CliError:
        return None
    return None if verdict is None else verdict.scenario


def compare(
    before: Path,
    after: Path,
    console: Console,
    *,
    open_page: bool | None = None,
    output: Output = Output.table,
) -> Path:
    """Prints the summaries of two runs and the other numbers that differ, and returns the comparison page.

    The page is written into the folder `after`. It is opened if `open_page` is True, or if it is None and
    there is a browser.
    """
    from faultlab_operator.report import comparison, side_by_side

    page = after / PAGE_FILE
    old, new = runs = _load_runs(list(zip(comparison.DEFAULT_LABELS, (before, after), strict=True)), page)
    _write(page, comparison.render_runs(runs))
    if output is not Output.table:
        differences = {
            "about": comparison.compare_surroundings(old.verdict, new.verdict),
            "settings": comparison.compare_settings(
                *(side_by_side.get_settings(run.verdict) for run in runs)
            ),
            "numbers": [
                number for number in comparison.compare_numbers(old, new) if number.before != number.after
            ],
        }
        document: dict[str, object] = {}
        for name, changes in differences.items():
            document[name] = [change._asdict() for change in changes]
        print_document({"runs": _describe_runs(runs, (before, after)), **document, "page": str(page)}, output)
        return page
    _print_summaries(console, runs)
    if differing_rows := [row for row in comparison.build_further_rows(runs) if row.differs]:
        console.print(
            build_fitted_table(
                _build_header_cells("also different", runs), [_to_cells(differing_rows)], console.width
            )
        )
    console.print(Text(f"  compared with {before}"), soft_wrap=True)
    _offer_page(console, "both on one axis", page, open_page)
    return page


def compare_summaries(
    runs: Sequence[tuple[str, Path]],
    page: Path,
    console: Console,
    *,
    without_verdict: Sequence[tuple[str, str]] = (),
    open_page: bool | None = None,
    output: Output = Output.table,
) -> Path:
    """Prints one table with a column for each run, writes the same to `page`, and returns `page`.

    `runs` has each run's label and folder. `without_verdict` has the label of each run that gets no column,
    and the reason. `open_page` is as for `compare`. Raises CliError if a folder has no verdict.
    """
    from faultlab_operator.report import comparison, side_by_side

    if not runs:
        raise CliError("there is no run to compare")
    judged = _load_runs(runs, page)
    warnings = [f"{label} came to no verdict: {reason}" for label, reason in without_verdict]
    _write(page, comparison.render_runs(judged, warnings))
    if output is not Output.table:
        differing, _ = side_by_side.find_differences([run.verdict for run in judged])
        settings = [{"name": row.name, "values": row.texts} for row in differing]
        described = _describe_runs(judged, [folder for _, folder in runs])
        missing = [{"label": label, "reason": reason} for label, reason in without_verdict]
        print_document(
            {"runs": described, "withoutVerdict": missing, "settings": settings, "page": str(page)}, output
        )
    else:
        _print_summaries(console, judged)
        _offer_page(console, "comparison", page, open_page)
    for warning in warnings:
        console.print(Text(warning, style="yellow"), soft_wrap=True)
    return page


def _load_runs(runs: Sequence[tuple[str, Path]], page: Path) -> list[JudgedRun]:
    """Loads each labeled folder's run and verdict, with a link from `page` to its report.

    Raises CliError for a folder without a finished, readable run.
    """
    # Imported late: these modules load slowly, and are only needed after a run has ended.
    from faultlab_operator.judge.loaded_run import load_run
    from faultlab_operator.replay.playback import build_replay
    from faultlab_operator.report.comparison import JudgedRun
    from faultlab_operator.runs.errors import ScenarioError

    judged = []
    for label, folder in runs:
        verdict = read_verdict(folder)
        if verdict is None:
            raise CliError(f"{folder} has no {VERDICT_FILE}: it is not the folder of a run that has ended")
        report = folder / REPORT_FILE
        link = quote(Path(os.path.relpath(report, page.parent)).as_posix()) if report.is_file() else ""
        try:
            run = load_run(folder)
            changes = (
                build_replay(folder).changes if len(runs) == 2 else ()
            )  # Only a pair is played together.
        except ScenarioError as error:
            raise CliError(str(error)) from error
        judged.append(JudgedRun(run, verdict, changes, label, link))
    return judged


def _write(page: Path, text: str) -> None:
    """Writes the comparison page, creating its folder. Raises CliError if the write fails."""
    try:
        check_replaceable(page)
        page.parent.mkdir(parents=True, exist_ok=True)
        page.write_text(text, encoding="utf-8", errors="replace")
    except OSError as error:
        raise CliError(f"{page} cannot be written: {error.strerror}") from error


def _describe_runs(runs: Sequence[JudgedRun], folders: Sequence[Path]) -> list[dict[str, object]]:
    """Returns each run's label, folder, verdict and summary, for JSON or YAML output."""
    return [
        {"label": run.label, "folder": str(folder), "verdict": run.verdict.verdict, "lesson": run.lesson}
        for run, folder in zip(runs, folders, strict=True)
    ]


def _print_summaries(console: Console, runs: Sequence[JudgedRun]) -> None:
    """Prints a table with a column for each run: its verdict, figures and differing settings."""
    from faultlab_operator.report import side_by_side

    has_room = console.width // (len(runs) + 1) >= MIN_COLUMN_WIDTH
    differing, brief = side_by_side.find_differences([run.verdict for run in runs])
    outcomes = [[Text("Verdict"), *(render_badge(run.verdict) for run in runs)]]
    if has_room:
        outcomes.append([Text("What happened"), *(Text(run.lesson.happened) for run in runs)])
    figures = _to_cells(side_by_side.build_figure_rows([run.lesson for run in runs]))
    console.print(
        build_fitted_table(
            _build_header_cells("", runs), [outcomes, figures, _to_cells(brief, "dim")], console.width
        )
    )
    if not has_room:
        for run in runs:
            console.print(Padding.indent(Text.assemble((f"{run.label}: ", "bold"), run.lesson.happened), 2))
        console.print()
    if len(runs) > 1 and (chance := side_by_side.describe_chance(differing)):
        console.print(f"  {chance}")
    elif more := len(differing) - len(brief):
        console.print(
            f"  The page lists {format_count(more, 'more difference')} in their settings.", style="dim"
        )


def _build_header_cells(title: str, runs: Sequence[JudgedRun]) -> Cells:
    """Returns a header row of the title, followed by each run's label."""
    return [Text(title), *(Text(run.label) for run in runs)]


def _to_cells(rows: Sequence[Row], style: str = "") -> list[Cells]:
    """Converts comparison rows into terminal cells, styled by their harm or else with `style`."""
    table_rows: list[Cells] = []
    for row in rows:
        values = [Text(cell.text, HARM_STYLES[cell.harm] or style) for cell in row.cells]
        table_rows.append([Text(row.name, style), *values])
    return table_rows


def _offer_page(console: Console, title: str, page: Path, open_page: bool | None) -> None:
    """Prints the page's path, and opens the page as `open_page` demands (None: if there is a browser)."""
    console.print(Text.assemble(f"  {title}  ", (str(page), "bold")), soft_wrap=True)
    if can_open_browser() if open_page is None else open_page:
        webbrowser.open(page.absolute().as_uri())
