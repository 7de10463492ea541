"""Fits labelled paragraphs into a fixed number of terminal lines, the most important first."""

import re
from collections.abc import Sequence
from dataclasses import dataclass
from math import ceil

from rich.console import Console
from rich.text import Text

from faultlab_cli.terminal.escaping import escape_controls

_SPACE_BEFORE_UNIT = re.compile(r"(?<=\d) (?=m?s\b)")
_GLUE = "\ue000"
"""Stands for a space at which no line may break. rich would break at a no-break space."""


@dataclass(frozen=True, eq=False)
class Paragraph:
    """A labelled text that competes with others for the lines of a screen."""

    label: Text
    """The text that starts the first line. Further lines are indented by its width."""
    text: str
    priority: int
    """Paragraphs with a lower number get their lines first."""
    kind: str = ""
    """A noun to count the paragraph by if it is left out, such as `passed check`."""
    excerpt_lines: int | None = None
    """The number of lines to which the text may be cut if room is short, as for a quote from a log.

    By default, a paragraph is shown whole or not at all.
    """
    verbatim: str = ""
    """A path or a command that follows the text. It is never broken or cut, so that it can be copied."""
    style: str = ""
    parent: Paragraph | None = None
    """The earlier paragraph without which this paragraph makes no sense."""


def fit_paragraphs(
    paragraphs: Sequence[Paragraph], console: Console, width: int, height: int
) -> dict[Paragraph, list[Text]]:
    """Returns the lines of each paragraph that fits. An excerpt ends with an ellipsis.

    Print the lines with `soft_wrap`. Only verbatim text can be wider than `width`; it counts as the number
    of lines into which a terminal folds it.
    """
    by_priority = sorted(paragraphs, key=lambda paragraph: paragraph.priority)
    wrapped = {paragraph: _wrap_paragraph(paragraph, console, width) for paragraph in by_priority}
    shares: dict[Paragraph, int] = {}
    free = height
    for paragraph, lines in wrapped.items():
        if paragraph.verbatim:
            share = len(lines)
            cost = sum(ceil(line.cell_len / width) for line in lines)
        else:
            share = cost = min(len(lines), paragraph.excerpt_lines or len(lines))
        if cost <= free and (paragraph.parent is None or paragraph.parent in shares):
            shares[paragraph] = share
            free -= cost

    fitted = {}
    for paragraph, share in shares.items():
        lines = wrapped[paragraph]
        extra = min(len(lines) - share, free)
        free -= extra
        fitted[paragraph] = lines[: share + extra]
        if share + extra < len(lines):
            _add_ellipsis(fitted[paragraph][-1], paragraph.label.cell_len, width)
    return fitted


def _add_ellipsis(line: Text, indent: int, width: int) -> None:
    """Ends the line with an ellipsis. In a full line, the ellipsis replaces the last word."""
    if line.cell_len > width - 2:
        last_space = line.plain.rfind(" ", indent)
        if last_space > 0:
            line.right_crop(len(line) - last_space)
        line.truncate(width - 2)
    line.append(" …")


def _wrap_paragraph(paragraph: Paragraph, console: Console, width: int) -> list[Text]:
    """Returns the paragraph's lines, indented behind its label. Its `verbatim` text is never broken."""
    indent = paragraph.label.cell_len
    room = max(width - indent, 1)
    words = escape_controls(" ".join(paragraph.text.split()))
    text = Text(_SPACE_BEFORE_UNIT.sub(_GLUE, words), paragraph.style)
    lines = list(text.wrap(console, room, overflow="fold")) if text else []
    for line in lines:
        line.plain = line.plain.replace(_GLUE, " ").rstrip()
    if paragraph.verbatim:
        verbatim = Text(escape_controls(paragraph.verbatim), "cyan")
        if lines and lines[-1].cell_len + 1 + verbatim.cell_len <= room:
            verbatim = Text(" ").join([lines.pop(), verbatim])
        lines.append(verbatim)
    first, *rest = lines or [Text()]
    return [Text.assemble(paragraph.label, first), *(Text.assemble(" " * indent, line) for line in rest)]
