"""Provides the packages that a locustfile or a client imports.

The pod's root is read-only, so what its image lacks is installed into the load's data volume. Pods of the
embedded world reach no index, so their node runs this module beforehand, outside the world.
"""

import importlib.metadata
import importlib.util
import os
import subprocess
import sys
from collections.abc import Sequence
from pathlib import Path
from typing import Final
from urllib.parse import urlsplit

from packaging.requirements import InvalidRequirement, Requirement

from faultlab.contract.locustfile.variables import INDEX_VARIABLE, INSTALLED_VARIABLE, NOT_INSTALLED_VARIABLE
from faultlab.load.service.errors import LocustfileError

INSTALL_TIMEOUT_S: Final = 300
PINNED: Final = ("locust", "gevent", "geventhttpclient", "greenlet", "msgspec")
"""The recording depends on these, so no requirement may bring another version."""


def make_importable(requirements: Sequence[str], index_url: str | None, folder: Path) -> None:
    """Makes a locustfile's requirements importable in this process. Raises `LocustfileError`."""
    sys.path[:0] = install_missing(requirements, index_url, folder, "locustfile")


def install_missing(
    requirements: Sequence[str], index_url: str | None, folder: Path, field: str
) -> list[str]:
    """Installs the requirements that are missing, and returns the folders that must precede `sys.path`.

    It contacts no index if all are installed. `field` names the load's field that has the requirements, for
    messages. Raises `LocustfileError`.
    """
    if not _find_missing(requirements, sys.path, field):
        return []
    installed_dir = os.environ.get(INSTALLED_VARIABLE)
    preinstalled = [str(Path(installed_dir) / "site")] if installed_dir else []
    missing = _find_missing(requirements, [*preinstalled, *sys.path], field)
    if not missing:
        return preinstalled
    # A container that was killed has installed them before.
    is_installed = not _find_missing(requirements, [str(folder / "site")], field)
    if not is_installed and (problem := _install(requirements, index_url, folder)):
        names = " ".join(f"'{text}'" for text in missing)
        # A node that has tried reaches more than the pod does, so its reason says more.
        problem = os.environ.get(NOT_INSTALLED_VARIABLE) or problem
        raise LocustfileError(
            f"{field}.requirements: pip could not install {names}: {problem}. Check the names and versions. "
            f"If the index is another, or none can be reached, write {field}.indexUrl or {field}.image"
        )
    return [str(folder / "site")]


def _find_missing(requirements: Sequence[str], path: list[str], field: str) -> list[str]:
    """Returns the requirements that are not installed on `path`. Raises LocustfileError for bad syntax."""
    try:
        return [text for text in requirements if not _is_installed(Requirement(text), path)]
    except InvalidRequirement as error:
        reason = " ".join(str(error).splitlines()[:2])
        raise LocustfileError(
            f"{field}.requirements: write each as NAME or NAME==VERSION: {reason}"
        ) from error


def _is_installed(requirement: Requirement, path: list[str], depth: int = 0) -> bool:
    """Whether a fitting version is on `path`, with the packages of the extras that are asked for.

    A requirement whose marker excludes this environment counts as installed.
    """
    if depth == 0 and requirement.marker is not None and not requirement.marker.evaluate({"extra": ""}):
        return True
    distribution = next(iter(importlib.metadata.distributions(name=requirement.name, path=path)), None)
    if distribution is None or not requirement.specifier.contains(distribution.version, prereleases=True):
        return False
    if depth > 0:
        return True
    for extra in requirement.extras:
        for needed in map(Requirement, distribution.requires or ()):
            is_of_extra = needed.marker is not None and needed.marker.evaluate({"extra": extra})
            if is_of_extra and not _is_installed(needed, path, depth + 1):
                return False
    return True


def build_index_options(index_url: str | None) -> list[str]:
    """Returns pip's options for the index. pip ignores one over plain HTTP, such as a local mirror, unless it
    is trusted.

    Without `index_url`, pip reads its own variable, whose login then stays out of the list of processes.
    """
    try:
        url = urlsplit(index_url or os.environ.get(INDEX_VARIABLE, ""))
    except ValueError as error:
        raise LocustfileError(
            f"the package index in locustfile.indexUrl or {INDEX_VARIABLE} is not a URL"
        ) from error
    trusted = ["--trusted-host", url.netloc.rpartition("@")[2]] if url.scheme == "http" else []
    return ["--index-url", index_url, *trusted] if index_url else trusted


def _install(requirements: Sequence[str], index_url: str | None, folder: Path) -> str:
    """Installs the requirements with pip into `folder / "site"`, keeping the versions of `PINNED`.

    Returns pip's error message; empty if it succeeded.
    """
    folder.mkdir(parents=True, exist_ok=True)
    constraints = folder / "constraints.txt"
    constraints.write_text("".join(f"{name}=={importlib.metadata.version(name)}\n" for name in PINNED))
    # The environment in the lab's image has no pip; the Python that it was made from has.
    python = sys.executable if importlib.util.find_spec("pip") else f"{sys.base_prefix}/bin/python3"
    command = [python, "-m", "pip", "install", "--target", str(folder / "site"), "-c", str(constraints)]
    command += ["--no-cache-dir", "--no-input", "--no-compile", "--disable-pip-version-check"]
    command += ["--retries", "1", "--timeout", "10", *build_index_options(index_url)]
    try:
        done = subprocess.run(
            [*command, "--", *requirements],
            env=os.environ | {"TMPDIR": str(folder)},
            capture_output=True,
            text=True,
            timeout=INSTALL_TIMEOUT_S,
            check=False,
        )
    except subprocess.TimeoutExpired:
        return f"it did not finish within {INSTALL_TIMEOUT_S} s"
    except OSError as error:
        return str(error)
    if done.returncode == 0:
        return ""
    if "Retrying (Retry(" in done.stderr:
        return "the package index cannot be reached"
    lines = done.stderr.strip().splitlines() or [f"exit code {done.returncode}"]
    first = next((line for line in lines if line.startswith("ERROR: ")), lines[-1])
    return first.removeprefix("ERROR: ").rstrip(".")[:300]


def main() -> None:
    """`python -m faultlab.load.service.packages FOLDER REQUIREMENT...` installs them beforehand.

    It leaves the folder empty if the lab's own environment has them all. Exits 1 with pip's error.
    """
    folder = Path(sys.argv[1])
    requirements = sys.argv[2:]
    folder.mkdir(parents=True, exist_ok=True)
    try:
        problem = _find_missing(requirements, sys.path, "load") and _install(requirements, None, folder)
    except LocustfileError as error:
        problem = str(error)
    sys.exit(str(problem) if problem else 0)


if __name__ == "__main__":
    main()
