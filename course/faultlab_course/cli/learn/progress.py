"""Stores on the student's machine which lessons and exercises they have done.

Each lesson or exercise that is done is an empty file. So there is nothing to parse, a damaged file cannot
lose other progress, and two terminals need no lock.
"""

import shutil
import sys
from pathlib import Path
from typing import Literal, get_args

from faultlab_cli.errors import CliError
from faultlab_cli.world.lab import get_home, make_home

Kind = Literal["lessons", "exercises"]


def get_progress_folder() -> Path:
    return get_home() / "progress"


def read_done(kind: Kind) -> set[str]:
    """Returns the names of the lessons or exercises that the student has done."""
    try:
        return {path.name for path in (get_progress_folder() / kind).iterdir()}
    except OSError:
        return set()


def mark_done(kind: Kind, name: str) -> None:
    """Records a lesson or exercise as done. If that cannot be saved, only prints a warning."""
    try:
        make_home()
        (get_progress_folder() / kind).mkdir(parents=True, exist_ok=True)
        (get_progress_folder() / kind / name).touch()
    except (OSError, CliError) as error:
        print(f"faultlab: your progress was not saved: {error}", file=sys.stderr)


def reset() -> None:
    """Forgets which lessons and exercises the student has done. Raises OSError or CliError."""
    make_home()
    for kind in get_args(Kind):
        folder = get_progress_folder() / kind
        if folder.is_dir() and not folder.is_symlink():
            shutil.rmtree(folder)
        else:
            folder.unlink(missing_ok=True)
