"""Finds the builds of a program that the user has installed, and the version that wrote its data."""

import glob
import mmap
import os
import re
import subprocess
import tempfile
from collections.abc import Iterable, Iterator, Sequence
from pathlib import Path

from faultlab_embedded.images.build import Build
from faultlab_embedded.images.catalog import Program
from faultlab_embedded.images.image import STANDARD_PATH
from faultlab_embedded.images.versions import Version, parse

_VERSION_TIMEOUT_S = 30.0
_MAX_DATA_DEPTH = 4
"""Data directories are searched for down to this many levels below a volume's root."""


def find_on_path(program: Program, search_path: str) -> list[Build]:
    """Returns the builds in the distribution's directories and on the PATH, in that order.

    A build whose version probe fails is left out.
    """
    directories: list[str] = []
    for pattern in program.installed_in:
        directories += sorted(glob.glob(pattern))
    # The version behind a shim (pyenv, asdf) depends on the caller's home and working directory.
    directories += [
        directory
        for directory in search_path.split(os.pathsep)
        if directory and not directory.endswith("/shims")
    ]
    executables = [Path(directory, program.command[0]) for directory in directories]
    homes = dict.fromkeys(_find_tools_directory(path) for path in executables if os.access(path, os.X_OK))
    if not program.reports_version:
        return [Build(program.name, (), "PATH", home) for home in homes]
    builds = (Build(program.name, _probe_version(program, home), "PATH", home) for home in homes)
    return [build for build in builds if build.version]


def read_data_version(program: Program, volumes: Iterable[str]) -> Version:
    """Returns the newest version that wrote data in `volumes`; empty if none did. Raises OSError."""
    marker = program.data_version
    if marker is None:
        return ()
    patterns = ["*/" * depth + marker.file for depth in range(_MAX_DATA_DEPTH + 1)]
    versions: set[bytes] = set()
    for file in _glob_volumes(volumes, patterns):
        if file.is_file() and file.stat().st_size:
            with file.open("rb") as source, mmap.mmap(source.fileno(), 0, access=mmap.ACCESS_READ) as data:
                versions.update(re.findall(marker.pattern.encode(), data))
    return max((parse(version.decode(errors="replace")) for version in versions), default=())


def _glob_volumes(volumes: Iterable[str], patterns: Sequence[str]) -> Iterator[Path]:
    """Yields the paths inside the volumes' directories that match any of the glob patterns."""
    for volume in volumes:
        for pattern in patterns:
            yield from Path(volume).glob(pattern)


def _find_tools_directory(executable: Path) -> Path:
    """Returns the directory with the program's other tools, following a symbolic link to the executable."""
    target = executable.resolve().with_name(executable.name)
    return (target if target.exists() and target.samefile(executable) else executable).parent


def _probe_version(program: Program, directory: Path) -> Version:
    """Runs the program in an environment as bare as a container's to get its version; () if that fails."""
    name, *arguments = program.version_command or (program.command[0], "--version")
    try:
        with tempfile.TemporaryDirectory() as home:
            output = subprocess.check_output(
                [directory / name, *arguments],
                stdin=subprocess.DEVNULL,
                stderr=subprocess.STDOUT,
                cwd=home,
                env={"PATH": f"{directory}:{STANDARD_PATH}", "HOME": home, "LANG": "C.UTF-8"},
                timeout=_VERSION_TIMEOUT_S,
            )
    except OSError, subprocess.SubprocessError:
        return ()
    match = re.search(program.version_pattern, output.decode(errors="replace"))
    return parse(match[1] or "") if match else ()
