"""Makes a virtual environment with an image's packages.

pip comes from the interpreter's own `ensurepip`, so the lab's environment needs none and lends nothing.
"""

import os
import re
import subprocess
import textwrap
from collections.abc import Mapping, Sequence
from pathlib import Path

from faultlab_embedded.images.build import Progress
from faultlab_embedded.images.errors import ImageError
from faultlab_embedded.images.folders import files, indexes
from faultlab_embedded.images.folders.indexes import EXTRA, LINKS, MAIN, NO_INDEX, TRUSTED, Option
from faultlab_embedded.images.folders.requirements import VARIABLE
from faultlab_embedded.images.folders.stage import Install

_TIMEOUT_S = 1800
_MAX_ERROR_LINES = 6
_MAX_LINE_CHARACTERS = 240
_PASSED_OVER = re.compile(r"Could not fetch URL \S+ (.*) - skipping|(is (?:being )?ignored)")
"""What `pip install -vv` prints about an index that it does without."""


def can_install(python: str) -> bool:
    """Debian and Ubuntu ship `ensurepip` in a package of its own."""
    return not _run([python, "-I", "-c", "import ensurepip"], Path("/"))


def install(python: str, installs: Sequence[Install], progress: Progress, staging: Path, final: Path) -> None:
    """Makes the environment in `staging`, to be run from `final`. Raises ImageError and OSError."""
    if installs:
        progress("making a virtual environment", 0, 0)
    without_pip = () if installs else ("--without-pip",)
    if problem := _run([python, "-I", "-m", "venv", *without_pip, str(staging)], staging.parent):
        raise ImageError(f"{python} cannot make a virtual environment: {problem}")
    # The user's configuration says where packages come from. It must not say where they go.
    destination = ("--no-user", "--target=", "--root=/", f"--prefix={staging}")
    program = (str(staging / "bin" / "python"), "-I", "-m", "pip")
    pip = (*program, "install", "--no-input", *destination)
    for number, each in enumerate(installs):
        # A copy, because building a project writes into it. It stays, because an editable one runs from it.
        root = staging / "sources" / str(number)
        files.write({each.directory: None, **each.files}, root)
        command = " ".join(["pip install", *("URL" if "://" in word else word for word in each.arguments)])
        progress(command, 0, 0)
        variables = _variables(each)
        _check_extra_sources(pip, each, variables, root)
        if each.uninstalls and (problem := _run([*program, "uninstall", "--yes", *each.uninstalls], root)):
            raise ImageError(f"`pip uninstall {' '.join(each.uninstalls)}` failed: {problem}")
        if problem := _run([*pip, *each.arguments], Path(f"{root}{each.directory}"), variables):
            raise ImageError(f"`{command}` failed: {problem}")
    _relocate(staging, final)


def _variables(install: Install) -> dict[str, str]:
    """Returns the variables that keep the user's own settings from overriding the install's indexes.

    pip adds up all indexes that it is told of, and takes the newest version. It ignores an empty variable,
    but a blank one is an empty list, which overrides pip.conf. Proxies and certificates stay the user's.
    """
    variables = dict(install.variables)
    named = {option for option, _ in install.sources}
    if named & {MAIN, EXTRA}:
        variables["PIP_NO_INDEX"] = "0"
    if named & {MAIN, NO_INDEX}:
        variables |= {"PIP_EXTRA_INDEX_URL": " ", "PIP_FIND_LINKS": " "}
    return variables


def _check_extra_sources(
    pip: Sequence[str], install: Install, variables: Mapping[str, str], root: Path
) -> None:
    """Raises ImageError unless each of several indexes answers.

    pip passes over one that is down or wants a login, and takes the package from another. So each is asked
    first for a version that cannot exist.
    """
    sources = _with_variables_expanded(install.sources, os.environ | dict(variables))
    trusted = [word for each in sources if each[0] == TRUSTED for word in each]
    alone = {
        **variables,
        "PIP_NO_INDEX": "0",
        "PIP_EXTRA_INDEX_URL": " ",
        "PIP_FIND_LINKS": " ",
        "PIP_QUIET": "0",
    }
    for option, address in _sources_to_check(sources):
        source = (NO_INDEX, LINKS, address) if option == LINKS else (MAIN, address)
        ended = _execute([*pip, "-vv", "--retries=1", *trusted, *source, "pip<0"], root, alone)
        output = (ended.stdout + ended.stderr).decode(errors="replace")
        if reason := _why_passed_over(output, is_index=option != LINKS):
            host = re.sub(r"^(\w+://[^/?]*).*", r"\1", re.sub(r"(?<=://).*@", "", address))
            raise ImageError(
                f"the package index at {host} {reason}, and pip would take its packages from another index. "
                "Check its address, and give its login in ~/.netrc or with --build-arg"
            )


def _with_variables_expanded(sources: Sequence[Option], variables: Mapping[str, str]) -> list[Option]:
    """Replaces each `${NAME}` whose variable has a value, as pip does in a requirements file."""
    return [
        (option, VARIABLE.sub(lambda name: variables.get(name[1]) or name[0], value))
        for option, value in sources
    ]


def _sources_to_check(sources: Sequence[Option]) -> list[Option]:
    """Returns the indexes and pages of links except PyPI; none if pip has only the main index to ask."""
    others = [each for each in sources if each[0] in (EXTRA, LINKS)]
    if any(option == NO_INDEX for option, _ in sources) or not others:
        return []
    main = [each for each in sources if each[0] == MAIN][-1:]  # The last one given replaces the others.
    return [each for each in dict.fromkeys([*main, *others]) if not indexes.PYPI.match(each[1])]


def _why_passed_over(output: str, *, is_index: bool) -> str:
    """Returns why pip did without a source, from the output of `pip install -vv`; empty if it answered."""
    passed_over = _PASSED_OVER.search(output)
    if not passed_over:
        return ""
    status = re.match(r"\d{3}\b", passed_over[1] or "")
    if not status:
        return "is not a URL that pip trusts" if passed_over[2] else "cannot be reached"
    # That is how an index says that it lacks a package; one on S3 says 403.
    if is_index and status[0] in ("403", "404"):
        return ""
    return f"answers with status {status[0]}"


def _relocate(staging: Path, final: Path) -> None:
    """Scripts and editable installs contain the environment's path."""
    old, new = os.fsencode(staging), os.fsencode(final)
    for pattern in ("bin/*", "lib/*/site-packages/*.pth", "lib/*/site-packages/__editable__*.py"):
        for file in staging.glob(pattern):
            if file.is_file() and not file.is_symlink():
                content = file.read_bytes()
                if old in content and b"\0" not in content:
                    file.write_bytes(content.replace(old, new))


def _execute(
    command: Sequence[str], directory: Path, variables: Mapping[str, str]
) -> subprocess.CompletedProcess[bytes]:
    unset = {
        "PYTHONPATH",
        "PYTHONHOME",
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
    """Returns why the command failed; empty if it succeeded."""
    ended = _execute(command, directory, variables or {})
    if ended.returncode == 0:
        return ""
    lines = map(str.strip, (ended.stderr or ended.stdout).decode(errors="replace").splitlines())
    lines_said = [line for line in lines if line and not line.startswith(("[notice]", "note:", "hint:"))]
    # The cause of a failed build is in the middle of its output.
    errors = [line for line in lines_said if "error" in line.lower()] or lines_said
    # Lines are cut between words: in half a URL, nobody could recognise and mask the password.
    last = list(dict.fromkeys(errors))[-_MAX_ERROR_LINES:]
    shown = [
        textwrap.shorten(line, _MAX_LINE_CHARACTERS, break_long_words=False, break_on_hyphens=False)
        for line in last
    ]
    return " ".join(shown) or f"exit status {ended.returncode}"
