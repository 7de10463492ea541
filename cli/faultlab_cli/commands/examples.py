"""`faultlab examples`: the files that the manual's commands name."""

from pathlib import Path
from typing import Annotated

import typer

from faultlab_cli.bundled.examples import FOLDER_NAME, copy_missing, list_files


def examples(
    folder: Annotated[Path, typer.Argument(metavar="[FOLDER]", help="The destination folder.")] = Path(
        FOLDER_NAME
    ),
) -> None:
    """Copy the manual's examples into the folder `examples`.

    Existing files are not overwritten.
    """
    copied = copy_missing(folder)
    kept = len(list_files()) - len(copied)
    typer.echo(f"Example files copied to {folder}: {len(copied)}.")
    if kept:
        typer.echo(f"Already there, and left as they are: {kept}.")
