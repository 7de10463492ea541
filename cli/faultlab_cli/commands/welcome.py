"""The text that `faultlab` prints when it is called without arguments."""

import shutil
import sys
import textwrap
from collections.abc import Iterable
from typing import Final, NamedTuple

import typer


class WayIn(NamedTuple):
    """One suggested first step for a newcomer."""

    name: str
    title: str
    takes: str
    """How long it takes, in words."""
    text: str
    command: str


WAYS_IN: Final = (
    WayIn(
        "see",
        "See one failover",
        "a minute",
        "Cut off the leader of a cluster under load, and watch another take over.",
        "faultlab run raft-leader-partition",
    ),
    WayIn(
        "learn",
        "Learn",
        "an hour",
        "A first hour of ten lessons, with many more behind it: predict what a fault will do, then watch it.",
        "faultlab learn",
    ),
    WayIn(
        "test",
        "Find failures in your own system",
        "ten minutes",
        "The lab tries faults on your service or store, and writes a scenario for each failure.",
        "faultlab find NAMESPACE",
    ),
)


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
