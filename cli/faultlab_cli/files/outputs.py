"""Checks before the work starts that output paths are writable, and hold none of the user's files."""

import contextlib
import errno
import os
import re
import tempfile
from pathlib import Path

from faultlab_cli.errors import CliError

_RESULTS = (
    *("*.json", "*.ndjson", "*.html", "*.csv", "*.log", "trace.txt", "runs", "logs"),
    *("found-*.yaml", "repeat.yaml", "replay.yaml", "compose-manifests.yaml"),
)
"""What a command may write into its output folder."""
_MAIN_RESULTS = ("verdict.json", "run.json", "find.json", "diagram.html", "comparison.html")
"""The files by which the folder of an earlier command is recognized."""
_SIGNATURE = re.compile(
    r"""\{\s*"(verdict":\s*"\w+",\s*"reasons|scenario":\s*"[^"]*",\s*"namespace|firstSeed)"  # a run, or seeds
    | \{\s*"name":\s*"[^"]*",\s*"seed":[^,]*,\s*"budgetS"  # a search
    | .*<testsuites[^>]*\ name="faultlab"
    | .*(<title>Faultlab:|style-src\ &\#39;unsafe-inline&\#39;;\ img-src\ data:;\ base-uri)  # a page
    | \#\ Written\ by\ `faultlab
    | \#\#\ [✅🟠❌⚠] | \|\ scenario\ \|\ verdict\ \|  # a summary
    """,
    re.VERBOSE | re.DOTALL,
)
"""How the lab's own files begin."""


def check_folder(folder: Path) -> None:
    """Raises CliError if results cannot be written into the folder, or could replace files of the user's.

    The results of an earlier command may be replaced. Leaves nothing behind.
    """
    try:
        for name in _MAIN_RESULTS:
            check_replaceable(folder / name)
        if not any(_is_from_lab(folder / name) for name in _MAIN_RESULTS):
            for pattern in _RESULTS:
                if foreign := [path for path in folder.glob(pattern) if not _is_from_lab(path)]:
                    raise CliError(
                        f"{folder} holds files that results could replace, such as {foreign[0].name}: "
                        "choose a new or empty folder with --out"
                    )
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


def check_replaceable(path: Path) -> None:
    """Raises CliError if the path is a file with content that the lab did not write."""
    if path.is_file() and path.stat().st_size and not _is_from_lab(path):
        raise CliError(f"{path} exists, and Faultlab did not write it: remove it, or name another place")


def _is_from_lab(path: Path) -> bool:
    """Returns whether the path is a file that begins like one of the lab's results."""
    if not path.is_file() or not os.access(path, os.R_OK):
        return False
    with path.open(encoding="utf-8", errors="replace") as file:
        return _SIGNATURE.match(file.read(1024)) is not None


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
