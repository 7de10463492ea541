"""The scale of the node rows of a heat map, shared by report and terminal.

A hot spot is a node that carries more than the others. On a scale of absolute load, a store that serves more
after mitigation would look hotter than before it.
"""

from statistics import fmean
from typing import Final

from .run import HeatMap

NODES: Final = "nodes"
"""The group of rows that is drawn on this scale."""
LEVELS: Final = 8
EVEN_LOAD_RATIO: Final = 1.25
"""Below this multiple of the mean a node is at level 1."""
MAX_LOAD_RATIO: Final = 2.75
"""The multiple of the mean from which a node is at the highest level."""
_NOISE: Final = 0.1
"""A share of the highest load of any node. Below it, differences are chance."""


def compute_node_levels(heat: HeatMap) -> dict[str, list[int | None]]:
    """Returns each node's level for each column, from its load relative to the column's mean: None for an
    unknown load, 0 for none.
    """
    rows = [row for row in heat.rows if row.group == NODES]
    columns: list[list[float]] = []
    for column in zip(*(row.values for row in rows), strict=True):
        known = [value for value in column if value is not None]
        columns.append(known or [0.0])
    noise = _NOISE * max(map(max, columns), default=0.0)
    means = [fmean(column) for column in columns]
    levels: dict[str, list[int | None]] = {}
    for row in rows:
        levels[row.name] = [
            _compute_level(value, mean, noise) for value, mean in zip(row.values, means, strict=True)
        ]
    return levels


def _compute_level(value: float | None, mean: float, noise: float) -> int | None:
    """Returns a load's level on the heat scale: None if unknown, 0 for no load, 1 for an even share or noise,
    and up to `LEVELS` by its ratio to the mean.
    """
    if value is None:
        return None
    if value <= 0:
        return 0
    if value < max(EVEN_LOAD_RATIO * mean, noise):
        return 1
    return min(
        LEVELS, 2 + int((value / mean - EVEN_LOAD_RATIO) / (MAX_LOAD_RATIO - EVEN_LOAD_RATIO) * (LEVELS - 2))
    )
