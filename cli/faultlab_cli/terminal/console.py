"""The console that commands print to: rich's, made safe for pipes and for users' text."""

import errno
import os
from collections.abc import Iterable
from typing import Any

from rich.console import Console, ConsoleOptions, RenderableType
from rich.segment import Segment
from rich.text import Text

from faultlab_cli.terminal.escaping import CONTROL, escape_controls


class PipedConsole(Console):
    """A rich console that prints strings literally.

    `[/data]` is not markup, `:key:` is not an emoji, and control characters are spelled out. Use `Text` for
    styles, and for a Panel's title, where rich always parses a string.
    """

    def __init__(self, *, markup: bool = False, **options: Any) -> None:
        super().__init__(markup=markup, emoji=False, **options)

    def render_str(self, text: str, **options: Any) -> Text:
        """Converts a string into rich text, after escaping its control characters."""
        return super().render_str(escape_controls(text), **options)

    def render(self, renderable: RenderableType, options: ConsoleOptions | None = None) -> Iterable[Segment]:
        """Renders as rich does, but first escapes the control characters in a Text."""
        if isinstance(renderable, Text) and CONTROL.search(renderable.plain):
            renderable = _escape_text(renderable)
        return super().render(renderable, options)

    def on_broken_pipe(self) -> None:
        """Raises like any other write to the pipe. rich would exit with 1, which means the verdict Fail."""
        raise BrokenPipeError(errno.EPIPE, os.strerror(errno.EPIPE))


def _escape_text(text: Text) -> Text:
    """Returns the text with its control characters spelled out, and its styles kept in place.

    The text is divided after each control character, so spelling that out shifts none of a piece's styles.
    """
    escaped = text.blank_copy()
    for piece in text.divide(match.end() for match in CONTROL.finditer(text.plain)):
        piece.plain = escape_controls(piece.plain)
        escaped.append_text(piece)
    return escaped
