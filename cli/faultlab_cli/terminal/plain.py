"""Plain output in kubectl's style, which avoids rich's import time."""

import json
from typing import Any, Protocol

import typer

from faultlab_cli.terminal.escaping import escape_controls, escape_json


class Printer(Protocol):
    """The subset of rich's Console that the kubectl-style commands use."""

    def print(
        self,
        *objects: Any,
        soft_wrap: bool | None = None,
        highlight: bool | None = None,
        markup: bool | None = None,
    ) -> None:
        """Prints the objects on one line. An implementation may ignore the formatting options."""

    def print_json(self, *, data: Any = None) -> None:
        """Prints `data` as indented JSON."""


class PlainPrinter:
    """Prints text without formatting. `stderr` selects standard error, if standard output is for programs."""

    def __init__(self, *, stderr: bool = False) -> None:
        self._stderr = stderr

    def print(self, *objects: Any, **_: bool | None) -> None:
        """Prints the objects with control characters escaped, and ignores rich's formatting options."""
        typer.echo(escape_controls(" ".join(map(str, objects))), err=self._stderr)

    def print_json(self, *, data: Any = None) -> None:
        """Prints `data` as indented JSON without color, escaped for a terminal."""
        typer.echo(escape_json(json.dumps(data, indent=2, ensure_ascii=False)), err=self._stderr)
