"""The result of one part of benchmarks/sharding.py: figures by row and column, and their targets."""

from collections.abc import Callable, Sequence

import msgspec
from rich import box
from rich.console import Console
from rich.table import Table
from side_by_side.targets import Verdict, show_verdicts

type Figures = dict[str, dict[str, float]]
"""A table of figures, by row and then by column."""


class Findings(msgspec.Struct, frozen=True):
    """The results of one part of the benchmark."""

    tables: dict[str, Figures]
    """The tables of figures, by title."""
    verdicts: Sequence[Verdict] = ()


type Part = Callable[[int], Findings]
"""Takes the seed."""


def show(console: Console, findings: Findings) -> None:
    """Prints the findings as text that is also valid Markdown."""
    for title, figures in findings.tables.items():
        console.print(f"\n{title}\n")
        table = Table(box=box.MARKDOWN)
        table.add_column("")
        for heading in next(iter(figures.values())):
            table.add_column(heading, justify="right")
        for row, columns in figures.items():
            table.add_row(row, *(f"{figure:.4g}" for figure in columns.values()))
        console.print(table)
    if findings.verdicts:
        show_verdicts(console, findings.verdicts)
