"""The list of jars that a version of a Java program consists of.

It has the format of `sha256sum`, with paths as in a Maven repository. The lab resolves no dependencies: the
list names every jar, so the same bytes run everywhere.
"""

import re
from pathlib import Path, PurePosixPath
from typing import NamedTuple

from faultlab_embedded.images.errors import ImageError

LIBS = "libs"
"""The directory of the jars in an installation prefix."""
_RECORD = "jars.sha256"
_LINE = re.compile(r"([0-9a-f]{64}) [ *]((?:\w[\w.+-]*/)+\w[\w.+-]*\.jar)")


class Jar(NamedTuple):
    sha256: str
    path: str
    """The jar's path below the repository's root."""

    @property
    def name(self) -> str:
        """The jar's file name, without its directories."""
        return PurePosixPath(self.path).name


def read_jars(file: Path) -> list[Jar]:
    """Returns the SHA-256 hash and the repository path of each jar that the file lists.

    Raises ImageError if the file is unreadable, malformed or empty, or if two different jars have the same
    name.
    """
    try:
        lines = file.read_text(errors="replace").splitlines()
    except OSError as error:
        raise ImageError(f"cannot read the list of jars {file}: {error.strerror}") from error
    jars: dict[str, Jar] = {}
    for number, line in enumerate(map(str.strip, lines), 1):
        if not line or line.startswith("#"):
            continue
        match = _LINE.fullmatch(line)
        if not match:
            raise ImageError(
                f"{file}, line {number}: expected a SHA-256 hash, two spaces and a jar's path in the "
                "repository, such as org/slf4j/slf4j-api/2.0.13/slf4j-api-2.0.13.jar"
            )
        jar = Jar(match[1], match[2])
        if jars.setdefault(jar.name, jar) != jar:
            raise ImageError(f"{file}, line {number}: another jar is also called {jar.name}")
    if not jars:
        raise ImageError(f"{file} lists no jars")
    return list(jars.values())


def record_jars(jars: list[Jar], prefix: Path) -> None:
    """Writes the list of installed jars into an installation prefix. Raises OSError."""
    (prefix / _RECORD).write_text("".join(f"{jar.sha256}  {jar.path}\n" for jar in jars))


def is_outdated(prefix: Path, listing: Path) -> bool:
    """Returns whether the list has changed since its jars were installed in `prefix`.

    The result is False if nothing is installed, and True if either list is unreadable.
    """
    try:
        return prefix.exists() and read_jars(prefix / _RECORD) != read_jars(listing)
    except ImageError:
        return True  # Fetching it again reports what is wrong.
