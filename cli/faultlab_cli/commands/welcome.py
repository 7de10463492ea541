"""The text that `faultlab` prints when it is called without arguments."""

import shutil
import sys
import textwrap
from collections.abc import Iterable

import typer

from faultlab_cli.commands.ways_in import WAYS_IN


def print_welcome(commands: Iterable[str]) -> None:
    """Prints the three ways to start and the commands' names, on standard error like any usage message."""
    typer.echo(_fill("Faultlab breaks distributed systems on purpose, and proves what happened."), err=True)
    for way in WAYS_IN:
        # Only Linux has the embedded world.
        simulated = " --world simulation" if way.name == "see" and sys.platform != "linux" else ""
        typer.secho(f"\n{way.title} ({way.takes})", bold=True, err=True)
        typer.echo(_fill(way.text, indent="  "), err=True)
        typer.secho(f"    {way.command}{simulated}", fg=typer.colors.CYAN, err=True)
    typer.echo("\nAll commands, which `faultlab --help` explains:", err=True)
    typer.echo(_fill(", ".join(commands), indent="  "), err=True)


def _fill(text: str, indent: str = "") -> str:
    """Wraps text to the terminal's width, and indents every line."""
    width = max(20, shutil.get_terminal_size((100, 24)).columns)
    return textwrap.fill(text, width, initial_indent=indent, subsequent_indent=indent, break_on_hyphens=False)
