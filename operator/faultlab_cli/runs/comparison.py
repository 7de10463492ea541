"""`faultlab compare`, and `run --compare`: two runs side by side, in short here and whole on a page."""

import webbrowser
from collections.abc import Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Final

from rich.box import SIMPLE_HEAD
from rich.console import Console
from rich.table import Table
from rich.text import Text

from faultlab_cli.errors import CliError
from faultlab_cli.runs.artifacts import VERDICT_FILE, verdict_in
from faultlab_cli.terminal.browser import browser_at_hand
from faultlab_cli.terminal.documents import Output, show

if TYPE_CHECKING:
    from faultlab_operator.report.comparison import Difference

LAST: Final = "last"
RESULTS: Final = Path("results")
PAGE: Final = "comparison.html"
MOST_CHANGES: Final = 20
"""Printed; two scenarios have hardly a setting in common."""


def earlier_run(wanted: str, name: str, out: Path | None = None) -> Path:
    """The folder of the run to compare with: as given, or for `last` the latest of this scenario in
    `results/`, or beside `out`. Raises CliError where there is none."""
    if wanted != LAST:
        folder = Path(wanted)
        if not (folder / VERDICT_FILE).is_file():
            raise CliError(
                f"{folder} has no {VERDICT_FILE}: name the folder of a run, or write --compare {LAST}"
            )
        return folder
    home = RESULTS if out is None else out.parent
    runs = [file.parent for file in home.glob(f"*/{VERDICT_FILE}") if file.parent != out]
    own = [folder for folder in runs if _scenario(folder) == name]
    if not own:
        raise CliError(
            f"there is no earlier run of {name} in {home}/: run it once without --compare, or name the "
            "folder of a run"
        )
    return max(own, key=lambda folder: (folder / VERDICT_FILE).stat().st_mtime)


def _scenario(folder: Path) -> str | None:
    """Identifies the run's scenario; None for a folder that another version wrote or somebody spoilt."""
    try:
        verdict = verdict_in(folder)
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
    """Prints what was changed and what came of it, writes the page into the folder of the later run, and
    opens it where there is a browser (`open_page` None) or in any case (True)."""
    # Both load slowly, and a run is waited for before.
    from faultlab_operator.judge.loaded_run import load_run
    from faultlab_operator.replay.playback import replay
    from faultlab_operator.report import comparison
    from faultlab_operator.runs.errors import ScenarioError

    judged = []
    for folder in (before, after):
        verdict = verdict_in(folder)
        if verdict is None:
            raise CliError(f"{folder} has no {VERDICT_FILE}: it is not the folder of a run that has ended")
        try:
            judged.append(comparison.Judged(load_run(folder), verdict, replay(folder).changes))
        except ScenarioError as error:
            raise CliError(str(error)) from error
    old, new = judged
    page = after / PAGE
    page.write_text(comparison.render_comparison(old, new), encoding="utf-8")
    around = comparison.changed_surroundings(old.verdict, new.verdict)
    changed = comparison.changed_settings(old.verdict.settings, new.verdict.settings)
    numbers = [each for each in comparison.numbers(old, new) if each.before != each.after]
    if output is not Output.table:
        named = {"about": around, "settings": changed, "numbers": numbers}
        document = {name: [each._asdict() for each in found] for name, found in named.items()}
        show({**document, "page": str(page)}, output)
        return page
    console.print()
    changes = [*around, *changed]
    if changes:
        _print(console, "changed", changes[:MOST_CHANGES])
    else:
        console.print("  Both ran with the same settings: any difference is due to chance.")
    if len(changes) > MOST_CHANGES:
        console.print(f"  and {len(changes) - MOST_CHANGES} more settings, listed on the page")
    _print(console, "result", numbers)
    console.print(f"\n  compared with {before}", soft_wrap=True)
    console.print(Text.assemble("  both on one axis  ", (str(page), "bold")), soft_wrap=True)
    if browser_at_hand() if open_page is None else open_page:
        webbrowser.open(page.absolute().as_uri())
    return page


def _print(console: Console, title: str, differences: "Sequence[Difference]") -> None:
    if not differences:
        return
    table = Table(box=SIMPLE_HEAD, padding=(0, 1))
    for head in (title, "before", "after"):
        table.add_column(head, overflow="fold")
    for each in differences:
        table.add_row(*(Text(cell) for cell in each))
    console.print(table)
