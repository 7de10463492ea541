"""Handles a closed output pipe, as in `faultlab ... | head`, which is neither a verdict nor an error."""

import os
import sys
from collections.abc import Iterator
from contextlib import contextmanager

EXIT_CLOSED = 141
"""128 plus SIGPIPE, the exit code that a shell reports for a program ended by that signal."""


class OutputClosed(Exception):
    """The reader of standard output has closed it."""


@contextmanager
def detect_broken_pipe() -> Iterator[None]:
    """Raises OutputClosed if the output pipe closes in the block, where typer would exit with 1.

    Buffered output is then discarded, because the interpreter's final flush would fail and complain.
    """
    try:
        try:
            yield
        finally:
            sys.stdout.flush()
    except BrokenPipeError as error:
        os.dup2(os.open(os.devnull, os.O_WRONLY), sys.stdout.fileno())
        raise OutputClosed from error
