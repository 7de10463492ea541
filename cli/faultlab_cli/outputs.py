"""Checks that output paths are writable before the work starts."""

import contextlib
import errno
import os
import tempfile
from pathlib import Path

from faultlab_cli.errors import CliError


def check_folder(folder: Path) -> None:
    """Raises CliError unless the folder exists or can be created, and is writable. Leaves nothing behind."""
    try:
        _try_writing(folder)
    except OSError as error:
        raise CliError(
            f"nothing can be written to {folder}: {error.strerror}; choose another folder with --out"
        ) from error


def check_file(path: Path) -> None:
    """Raises CliError unless the file and its folder can be written or created. Leaves nothing behind."""
    try:
        if path.is_dir():
            raise CliError(f"{path} is a folder: name a file in it")
        if not path.exists():
            _try_writing(path.parent)
        elif not os.access(path, os.W_OK):
            raise PermissionError(errno.EACCES, os.strerror(errno.EACCES))
    except OSError as error:
        raise CliError(f"{path} cannot be written: {error.strerror}") from error


def _try_writing(folder: Path) -> None:
    """Writes a temporary file into the folder, and removes the folders created for that. Raises OSError."""
    missing = [path for path in (folder, *folder.parents) if not path.exists()]
    try:
        folder.mkdir(parents=True, exist_ok=True)
        with tempfile.TemporaryFile(dir=folder):
            pass
    finally:
        for path in missing:
            with contextlib.suppress(OSError):
                path.rmdir()
