"""`faultlab test --init`: writes a first node, which passes challenge 1."""

import os
from importlib.resources import files
from pathlib import Path
from typing import Final

import typer

from faultlab_cli.errors import CliError

NEXT_STEPS: Final = {
    "python": ["faultlab test --challenge 1 --bin ./node.py"],
    "go": ["go build -o node .", "faultlab test --challenge 1 --bin ./node"],
}


def write_starter(language: str, folder: Path) -> None:
    """Writes a starter node into the folder, and prints the next steps. Raises CliError if a file exists."""
    # The suffix keeps linters and Go's tools from taking the package's copies for source.
    sources = {
        source.name.removesuffix(".txt"): source.read_bytes()
        for source in files("faultlab_course.maelstrom").joinpath("starters", language).iterdir()
    }
    if existing := [name for name in sorted(sources) if os.path.lexists(folder / name)]:
        raise CliError(f"{existing[0]} exists already, and nothing was written: run this in an empty folder")
    for name, text in sources.items():
        (folder / name).write_bytes(text)
        if text.startswith(b"#!"):
            (folder / name).chmod(0o755)
    typer.echo(f"Wrote {' and '.join(sorted(sources))}. Now:\n")
    for step in NEXT_STEPS[language]:
        typer.echo(f"    {step}")
    typer.echo("\n`faultlab docs your-own-node` leads through the challenges.")
