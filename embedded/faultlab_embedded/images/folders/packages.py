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
from faultlab_embedded.images.errors import ImageError
from faultlab_embedded.images.folders import files, indexes
from faultlab_embedded.images.folders.indexes import EXTRA, LINKS, MAIN, NO_INDEX, TRUSTED, Option
from faultlab_embedded.images.folders.requirements import VARIABLE
from faultlab_embedded.images.folders.stage import Export, Install

_TIMEOUT_S = 1800
_IN_PLACE = "-in-place"
"""Marks the copy of a project that containers run from its path in the image."""
_MAX_ERROR_LINES = 6
_MAX_LINE_CHARACTERS = 240
_SKIPPED_INDEX = re.compile(r"Could not fetch URL \S+ (.*) - skipping|(is (?:being )?ignored)")
"""Matches what `pip install -vv` prints about an index that it skips."""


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
        variables = _build_pip_variables(pip_install)
        _check_extra_sources(pip, pip_install, variables, root)
        if pip_install.uninstalls and (
            problem := _run([*program, "uninstall", "--yes", *pip_install.uninstalls], root)
        ):
            raise ImageError(f"`pip uninstall {' '.join(pip_install.uninstalls)}` failed: {problem}")
        if problem := _run([*pip, *pip_install.arguments], directory, variables):
            raise ImageError(f"`{command}` failed: {problem}")
        if pip_install.is_editable:
            shutil.rmtree(root)
    _relocate(staging, final)


def _export(export: Export, directory: Path, progress: Progress) -> None:
    """Runs an export, whose program is given by its path. Raises ImageError."""
    progress("reading the project's requirements", 0, 0)
    if problem := _run(export.command, directory, {"POETRY_VIRTUALENVS_CREATE": "false"}):
        raise ImageError(f"cannot export the project's requirements: {problem}")


def _build_pip_variables(install: Install) -> dict[str, str]:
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


def _check_extra_sources(
    pip: Sequence[str], install: Install, variables: Mapping[str, str], root: Path
) -> None:
    """Raises ImageError unless each of several indexes responds.

    pip skips an index that is down or needs a login, and takes the package from another. So each index is
    first probed with a request for a version that cannot exist.
    """
    sources = _expand_variables(install.sources, os.environ | dict(variables))
    trusted: list[str] = []
    for option, host in sources:
        if option == TRUSTED:
            trusted += (option, host)
    single_source_variables = {
        **variables,
        "PIP_NO_INDEX": "0",
        "PIP_EXTRA_INDEX_URL": " ",
        "PIP_FIND_LINKS": " ",
        "PIP_QUIET": "0",
    }
    for option, address in _select_sources_to_check(sources):
        source = (NO_INDEX, LINKS, address) if option == LINKS else (MAIN, address)
        result = _execute(
            [*pip, "-vv", "--retries=1", *trusted, *source, "pip<0"], root, single_source_variables
        )
        output = (result.stdout + result.stderr).decode(errors="replace")
        if reason := _explain_skipped_source(output, is_index=option != LINKS):
            host = re.sub(r"^(\w+://[^/?]*).*", r"\1", re.sub(r"(?<=://).*@", "", address))
            raise ImageError(
                f"the package index at {host} {reason}, and pip would take its packages from another index. "
                "Check its address, and give its login in ~/.netrc or with --build-arg"
            )


def _expand_variables(sources: Sequence[Option], variables: Mapping[str, str]) -> list[Option]:
    """Replaces each `${NAME}` whose variable has a value, as pip does in a requirements file."""
    return [
        (option, VARIABLE.sub(lambda name: variables.get(name[1]) or name[0], value))
        for option, value in sources
    ]


def _select_sources_to_check(sources: Sequence[Option]) -> list[Option]:
    """Returns the indexes and link pages to probe, except PyPI; none if pip uses only the main index."""
    others = [source for source in sources if source[0] in (EXTRA, LINKS)]
    if any(option == NO_INDEX for option, _ in sources) or not others:
        return []
    main = [source for source in sources if source[0] == MAIN][-1:]  # The last one given replaces the others.
    return [source for source in dict.fromkeys([*main, *others]) if not indexes.PYPI.match(source[1])]


def _explain_skipped_source(output: str, *, is_index: bool) -> str:
    """Returns why pip skipped a source, given the output of `pip install -vv`; "" if the source responded."""
    skipped = _SKIPPED_INDEX.search(output)
    if not skipped:
        return ""
    status = re.match(r"\d{3}\b", skipped[1] or "")
    if not status:
        return "is not a URL that pip trusts" if skipped[2] else "cannot be reached"
    # An index that lacks the package responds with 404, or with 403 if it is on S3.
    if is_index and status[0] in ("403", "404"):
        return ""
    return f"answers with status {status[0]}"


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


def _execute(
    command: Sequence[str], directory: Path, variables: Mapping[str, str]
) -> subprocess.CompletedProcess[bytes]:
    """Runs a command with the added variables and captures its output. Raises ImageError on timeout."""
    unset = {
        "PYTHONPATH",
        "PYTHONHOME",
        *(name for name in os.environ if name.startswith("UV_")),  # They would change what uv exports.
        *(name for name in indexes.PIP_VARIABLES if variables.get(name) == ""),
    }
    env = {name: value for name, value in {**os.environ, **variables}.items() if name not in unset}
    try:
        return subprocess.run(
            command, cwd=directory, env=env, stdin=subprocess.DEVNULL, capture_output=True, timeout=_TIMEOUT_S
        )
    except subprocess.TimeoutExpired as error:
        raise ImageError(f"pip took more than {_TIMEOUT_S // 60} minutes") from error


def _run(command: Sequence[str], directory: Path, variables: Mapping[str, str] | None = None) -> str:
    """Runs a command. Returns a short description of its failure, or "" if it succeeded."""
    result = _execute(command, directory, variables or {})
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
