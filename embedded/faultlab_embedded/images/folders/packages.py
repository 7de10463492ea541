"""Makes a virtual environment with an image's packages.

pip comes from the interpreter's own `ensurepip`, so the lab's environment needs none and lends nothing.
"""

import os
import re
import shutil
import subprocess
import textwrap
from collections.abc import Mapping, Sequence
from pathlib import Path

from faultlab_embedded.images.build import Progress
from faultlab_embedded.images.errors import USE_KIND, ImageError
from faultlab_embedded.images.folders import files, indexes
from faultlab_embedded.images.folders.indexes import EXTRA, MAIN, NO_INDEX
from faultlab_embedded.images.folders.stage import Export, Install

_TIMEOUT_S = 1800
_IN_PLACE = "-in-place"
"""Marks the copy of a project that containers run from its path in the image."""
_MAX_ERROR_LINES = 6
_MAX_LINE_CHARACTERS = 240


def can_install(python: str) -> bool:
    """Returns whether the interpreter has `ensurepip`, which Debian and Ubuntu ship in a separate package."""
    return not _run([python, "-I", "-c", "import ensurepip"], Path("/"))


def install(python: str, installs: Sequence[Install], progress: Progress, staging: Path, final: Path) -> None:
    """Makes a virtual environment in `staging` and runs each pip install in it, to be run from `final`.

    Raises ImageError and OSError.
    """
    if installs:
        progress("making a virtual environment", 0, 0)
    without_pip = () if installs else ("--without-pip",)
    if problem := _run([python, "-I", "-m", "venv", *without_pip, str(staging)], staging.parent):
        raise ImageError(f"{python} cannot make a virtual environment: {problem}")
    # The user's configuration says where packages come from. It must not say where they go.
    destination = ("--no-user", "--target=", "--root=/", f"--prefix={staging}")
    program = (str(staging / "bin" / "python"), "-I", "-m", "pip")
    pip = (*program, "install", "--no-input", *destination)
    for number, pip_install in enumerate(installs):
        # A copy, because building a project writes into it. It stays, because `pip install -e` runs from it.
        root = staging / "sources" / f"{number}{_IN_PLACE if pip_install.is_editable else ''}"
        files.write({pip_install.directory: None, **pip_install.files}, root)
        directory = Path(f"{root}{pip_install.directory}")
        if pip_install.export:
            _export(pip_install.export, directory, progress)
        command = " ".join(
            ["pip install", *("URL" if "://" in word else word for word in pip_install.arguments)]
        )
        progress(command, 0, 0)
        if pip_install.uninstalls and (
            problem := _run([*program, "uninstall", "--yes", *pip_install.uninstalls], root)
        ):
            raise ImageError(f"`pip uninstall {' '.join(pip_install.uninstalls)}` failed: {problem}")
        if problem := _run([*pip, *pip_install.arguments], directory, build_pip_variables(pip_install)):
            raise ImageError(f"`{command}` failed: {problem}")
        if pip_install.is_editable:
            shutil.rmtree(root)
    _relocate(staging, final)


def _export(export: Export, directory: Path, progress: Progress) -> None:
    """Runs an export, whose program is given by its path. Raises ImageError."""
    progress("reading the project's requirements", 0, 0)
    if problem := _run(export.command, directory, {"POETRY_VIRTUALENVS_CREATE": "false"}):
        raise ImageError(f"cannot export the project's requirements: {problem}. {USE_KIND}")


def build_pip_variables(install: Install) -> dict[str, str]:
    """Returns the variables that keep the user's own settings from overriding the install's indexes.

    pip combines all configured indexes, and takes the newest version. It ignores an empty variable, but a
    blank one is an empty list, which overrides pip.conf. The user's proxies and certificates still apply.
    """
    variables = dict(install.variables)
    options = {option for option, _ in install.sources}
    if options & {MAIN, EXTRA}:
        variables["PIP_NO_INDEX"] = "0"
    if options & {MAIN, NO_INDEX}:
        variables |= {"PIP_EXTRA_INDEX_URL": " ", "PIP_FIND_LINKS": " "}
    return variables


def _relocate(staging: Path, final: Path) -> None:
    """Replaces the staging path with the final one in scripts and editable installs, which contain it."""
    old, new = os.fsencode(staging), os.fsencode(final)
    in_place = re.escape(old) + rf"/sources/\d+{_IN_PLACE}/?".encode()
    for pattern in ("bin/*", "lib/*/site-packages/*.pth", "lib/*/site-packages/__editable__*.py"):
        for file in staging.glob(pattern):
            if file.is_file() and not file.is_symlink():
                content = file.read_bytes()
                if old in content and b"\0" not in content:
                    file.write_bytes(re.sub(in_place, b"/", content).replace(old, new))


def _run(command: Sequence[str], directory: Path, variables: Mapping[str, str] | None = None) -> str:
    """Runs a command with the added variables. Returns a short description of its failure, or "" if it
    succeeded. Raises ImageError on timeout.
    """
    variables = variables or {}
    unset = {
        "PYTHONPATH",
        "PYTHONHOME",
        *(name for name in os.environ if name.startswith("UV_")),  # They would change what uv exports.
        *(name for name in indexes.PIP_VARIABLES if variables.get(name) == ""),
    }
    env = {name: value for name, value in {**os.environ, **variables}.items() if name not in unset}
    try:
        result = subprocess.run(
            command, cwd=directory, env=env, stdin=subprocess.DEVNULL, capture_output=True, timeout=_TIMEOUT_S
        )
    except subprocess.TimeoutExpired as error:
        raise ImageError(f"pip took more than {_TIMEOUT_S // 60} minutes") from error
    if result.returncode == 0:
        return ""
    lines = map(str.strip, (result.stderr or result.stdout).decode(errors="replace").splitlines())
    relevant_lines = [line for line in lines if line and not line.startswith(("[notice]", "note:", "hint:"))]
    # The cause of a failed build is in the middle of its output.
    errors = [line for line in relevant_lines if "error" in line.lower()] or relevant_lines
    # Lines are cut between words: in half a URL, nobody could recognise and mask the password.
    last = list(dict.fromkeys(errors))[-_MAX_ERROR_LINES:]
    shortened = [
        textwrap.shorten(line, _MAX_LINE_CHARACTERS, break_long_words=False, break_on_hyphens=False)
        for line in last
    ]
    return " ".join(shortened) or f"exit status {result.returncode}"
