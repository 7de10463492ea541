"""Draws heat maps in a terminal, one line of block characters per row."""

from collections.abc import Iterator, Sequence
from itertools import pairwise
from math import ceil
from typing import Final

from rich.console import Console
from rich.text import Text

from faultlab.contract.heat import LEVELS, MAX_LOAD_RATIO, compute_node_levels
from faultlab.contract.run import HeatMap, HeatMark

BLOCKS: Final = "▁▂▃▄▅▆▇█"
ZERO_BLOCK: Final = "·"
UNKNOWN_BLOCK: Final = " "
MARK: Final = "▲"
MIN_WIDTH: Final = 20
"""The number of columns below which a heat map is unreadable."""


def print_heat(console: Console, heat: HeatMap) -> None:
    """Prints the rows of the heat map's first group; the report has all.

    Prints nothing in a narrow terminal.
    """
    rows = [row for row in heat.rows if row.group == heat.rows[0].group]
    name_width = max((len(row.name) for row in rows), default=0)
    levels = compute_node_levels(heat)
    unit = (
        f"{MAX_LOAD_RATIO} times the mean or more, {BLOCKS[0]} is even"
        if levels
        else f"{heat.greatest:,.0f} {heat.unit}"
    )
    columns = len(rows[0].values) if rows else 0
    width = min(columns, console.width - name_width - 6)
    if width < min(MIN_WIDTH, columns) or not rows:
        return
    boundaries = [columns * position // width for position in range(width + 1)]
    console.print(Text(f"  {heat.title}: {rows[0].group}, {BLOCKS[-1]} is {unit}", style="dim"))
    for row in rows:
        values, top = (levels[row.name], LEVELS) if row.name in levels else (row.values, heat.greatest)
        blocks = "".join(_draw_blocks(values, boundaries, top))
        console.print(Text.assemble((f"  {row.name:>{name_width}}  ", "bold"), blocks), no_wrap=True)
    marks = "".join(_draw_marks(heat, boundaries)).rstrip()
    if marks:
        console.print(Text(f"  {'':{name_width}}  {marks}"), no_wrap=True)
        console.print(Text(f"  {MARK} the report lists the mitigator's decisions", style="dim"))
    console.print()


def _draw_blocks(values: Sequence[float | None], boundaries: Sequence[int], top: float) -> Iterator[str]:
    """Yields one block for each range of columns between two boundaries, as high as its greatest value."""
    for begin, end in pairwise(boundaries):
        known = [value for value in values[begin:end] if value is not None]
        if not known:
            yield UNKNOWN_BLOCK
        elif max(known) <= 0:
            yield ZERO_BLOCK
        else:
            yield BLOCKS[ceil(max(known) / top * len(BLOCKS)) - 1]


def _draw_marks(heat: HeatMap, boundaries: Sequence[int]) -> Iterator[str]:
    """Yields a character for each range of columns: `MARK` if a mark falls in the range, else a space."""
    for begin, end in pairwise(boundaries):
        yield MARK if any(begin <= _compute_mark_column(heat, mark) < end for mark in heat.marks) else " "


def _compute_mark_column(heat: HeatMap, mark: HeatMark) -> int:
    """Returns the index of the heat map's column that contains the mark's time."""
    return (mark.time_ns - heat.start_ns) // heat.column_ns
