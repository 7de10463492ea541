"""A table that keeps words whole in a narrow terminal.

rich narrows the widest columns equally, whatever they contain, and so cuts `replication` in two beside
columns of short numbers.
"""

import re
from collections.abc import Callable, Sequence
from itertools import chain, zip_longest
from typing import Final

from rich.box import SIMPLE_HEAD
from rich.cells import cell_len
from rich.table import Table
from rich.text import Text

MAX_UNBROKEN_LENGTH: Final = 32
"""A word or path longer than this is broken at a dot rather than given most of the table."""
_GAP: Final = 3
"""The padding on both sides of a cell, and the rule between two."""
_WORD_PIECE: Final = re.compile(r"[^\s.=]+[.=]*|[.=]+")

Cells = Sequence[Text]


def build_fitted_table(heads: Cells, sections: Sequence[Sequence[Cells]], width: int) -> Table:
    """Builds a table at most `width` characters wide. A word that cannot fit is broken after `.` or `=`."""
    rows = [heads, *chain.from_iterable(sections)]
    columns: list[list[str]] = []
    for column in zip_longest(*rows, fillvalue=Text()):
        texts = [cell.plain for cell in column]
        columns.append(texts)
    widths = _allocate_widths(columns, width - _GAP * len(columns) - 1)
    table = Table(box=SIMPLE_HEAD, padding=(0, 1))
    for index, room in enumerate(widths):
        head = heads[index] if index < len(heads) else Text()
        table.add_column(_break_words(head, room), width=room, overflow="fold")
    for section in sections:
        for row in section:
            table.add_row(*map(_break_words, row, widths, strict=False))
        table.add_section()
    return table


def _allocate_widths(columns: Sequence[Sequence[str]], room: int) -> list[int]:
    """Distributes `room` among the columns: first for pieces of words, then words, then whole lines."""
    widths = [1] * len(columns)
    divisions: tuple[Callable[[str], list[str]], ...] = (
        _WORD_PIECE.findall,
        _list_unbreakable_words,
        str.splitlines,
    )
    for divide in divisions:
        desired: list[int] = []
        for column in columns:
            pieces = chain.from_iterable(map(divide, column))
            desired.append(max(map(cell_len, pieces), default=0))
        for _ in range(room - sum(widths)):
            too_narrow = [index for index, width in enumerate(widths) if width < desired[index]]
            if not too_narrow:
                break
            widths[min(too_narrow, key=lambda index: widths[index])] += 1
    return widths


def _list_unbreakable_words(text: str) -> list[str]:
    """Returns the words of the text that are short enough to be kept on one line."""
    return [word for word in text.split() if cell_len(word) <= MAX_UNBROKEN_LENGTH]


def _break_words(cell: Text, width: int) -> Text:
    """Returns a copy of the cell in which words wider than `width` are broken between their pieces."""

    def break_word(word: re.Match[str]) -> str:
        first, *rest = _WORD_PIECE.findall(word[0])
        lines = [first]
        for piece in rest:
            if cell_len(lines[-1] + piece) <= width:
                lines[-1] += piece
            else:
                lines.append(piece)
        return "\n".join(lines)

    broken = cell.copy()
    broken.plain = re.sub(r"\S+", break_word, cell.plain)
    return broken
