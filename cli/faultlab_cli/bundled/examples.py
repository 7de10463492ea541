"""Finds and copies the files of `examples/`, which the manual's commands name.

A wheel carries them in this package's folder `example_files`; in a checkout they are read from `examples`.
"""

import os
import shutil
from collections.abc import Iterable
from pathlib import Path, PurePath
from typing import Final

from faultlab_cli.errors import CliError

PACKAGE_FOLDER = Path(__file__).parents[1]
FOLDER_NAME: Final = "examples"


def find_folder() -> Path:
    """Returns the examples' folder in the installed package, or else in a source checkout."""
    installed = PACKAGE_FOLDER / "example_files"
    return installed if installed.is_dir() else PACKAGE_FOLDER.parents[1] / FOLDER_NAME


def list_files() -> list[Path]:
    """Returns the relative paths of all example files, without the byte code that installers add."""
    folder = find_folder()
    files = [path.relative_to(folder) for path in folder.rglob("*") if path.is_file()]
    return sorted(file for file in files if "__pycache__" not in file.parts)


def copy_missing(destination: Path) -> list[Path]:
    """Copies the examples that a folder does not have yet, and returns their paths. Raises CliError."""
    missing = [file for file in list_files() if not os.path.lexists(destination / file)]
    try:
        for file in missing:
            (destination / file).parent.mkdir(parents=True, exist_ok=True)
            shutil.copyfile(find_folder() / file, destination / file)
    except OSError as error:
        raise CliError(f"the examples cannot be copied to {destination}: {error.strerror}") from error
    return missing


def find_uncopied(arguments: Iterable[str]) -> str | None:
    """Returns the first argument that names an example which is not in the current folder, or None."""
    known: set[PurePath] = set()
    for file in list_files():
        known.update(PurePath(FOLDER_NAME, path) for path in (file, *file.parents[:-1]))
    for argument in arguments:
        path = argument.rpartition("=")[2]  # An option may be written as --locustfile=PATH.
        if PurePath(path) in known and not os.path.exists(path):
            return path
    return None
