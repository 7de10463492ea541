"""Stores on the student's machine which lessons and exercises they have done.

Each lesson or exercise that is done is an empty file. So there is nothing to parse, a damaged file cannot
lose other progress, and two terminals need no lock.
"""

import shutil
import sys
from pathlib import Path
from typing import Literal

from faultlab_cli.lab import get_home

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
        # The embedded world keeps its keys in the same home.
        get_home().mkdir(mode=0o700, parents=True, exist_ok=True)
        (get_progress_folder() / kind).mkdir(parents=True, exist_ok=True)
        (get_progress_folder() / kind / name).touch()
    except OSError as error:
        print(f"faultlab: your progress was not saved: {error.filename}: {error.strerror}", file=sys.stderr)


def reset() -> None:
    """Deletes the folder that records which lessons and exercises the student has done.

    If it is a symbolic link, only the link is removed. Raises OSError.
    """
    if get_progress_folder().is_dir() and not get_progress_folder().is_symlink():
        shutil.rmtree(get_progress_folder())
    else:
        get_progress_folder().unlink(missing_ok=True)
