"""Follows pip's references to local files: requirements files (also nested ones), projects and wheels."""

import posixpath
import re
import shlex
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass, field

from faultlab_embedded.images.folders import indexes
from faultlab_embedded.images.folders.files import Tree, read_text, to_absolute
from faultlab_embedded.images.folders.indexes import Option

FILE_OPTIONS = ("-r", "--requirement", "-c", "--constraint")
PROJECT_OPTIONS = ("", "-e", "--editable")
VARIABLE = re.compile(r"\$\{([A-Z0-9_]+)\}")
"""The only form of variable that pip expands in a requirements file."""
_OPTIONS_WITH_VALUE = (*FILE_OPTIONS, "-e", "--editable", "--no-binary", "--only-binary", "--use-feature")

Find = Callable[[str], Mapping[str, Tree]]
"""Returns the subtree at each path that matches an absolute pattern."""


@dataclass
class PipInputs:
    """The local files, index options and variables that one `pip install` reads."""

    find: Find
    directory: str
    files: Tree = field(default_factory=dict)
    sources: list[Option] = field(default_factory=list)
    """The index options in its requirements files, except for folders of wheels that are in `files`."""
    variables: set[str] = field(default_factory=set)
    """The names of the environment variables that the requirements files use."""
    names: set[str] = field(default_factory=set)
    """The normalized names of the packages that the requirements files list."""
    _followed: set[str] = field(default_factory=set)

    def add(self, option: str, pattern: str) -> list[str]:
        """Adds the files at `pattern` and those that they refer to, and returns the paths that match.

        Raises OSError and ValueError.
        """
        found = self.find(pattern)
        for top, tree in found.items():
            self.files |= {top + path or "/": member for path, member in tree.items()}
            file = tree.get("")
            if file and option in FILE_OPTIONS and top not in self._followed:
                self._followed.add(top)
                self._follow(read_text(file.source), posixpath.dirname(top))
        return [top or "/" for top in found]

    def _follow(self, text: str, parent: str) -> None:
        """Records a requirements file's packages and indexes, and adds the local files that it refers to."""
        for option, value in parse_entries(text):
            self.variables.update(VARIABLE.findall(value))
            source = indexes.get_canonical_option(option)
            is_folder = source == indexes.LINKS and "://" not in value and not value.startswith("/")
            if is_folder and any(
                self.add(option, to_absolute(base, value)) for base in (parent, self.directory)
            ):
                continue
            if source:
                self.sources.append((source, value))
            elif option in (*FILE_OPTIONS, *PROJECT_OPTIONS) and is_local(option, value):
                # pip resolves a project against its working directory, and a file against the referring file.
                start = self.directory if option in PROJECT_OPTIONS else parent
                self.add(option, to_absolute(start, value.partition("[")[0]))
            elif not option:
                self.names.add(parse_package_name(value))


def parse_entries(text: str) -> Iterator[Option]:
    """Yields the options of a requirements file, and its requirements without their markers and hashes."""
    without_comments = re.sub(r"(?m)(?<!\S)#.*", "", "\n".join(text.splitlines()))
    for line in map(str.strip, without_comments.replace("\\\n", "").splitlines()):
        if line.startswith("-"):
            yield from _parse_options(line)
        elif line:
            line = re.sub(r"^(?:[^\s@]+\s*@\s*)?file:(?!//)", "./", line)
            yield "", re.split(r";|\s--", line)[0].strip()


def _parse_options(line: str) -> Iterator[Option]:
    """Yields each option of a requirements line with its value, or nothing if its quoting is invalid."""
    try:
        words = iter(shlex.split(line))
    except ValueError:
        return  # pip reports the line.
    for word in words:
        option, value = word.partition("=")[::2] if word.startswith("--") else (word[:2], word[2:])
        needs_value = option in _OPTIONS_WITH_VALUE or indexes.get_canonical_option(option) not in (
            "",
            indexes.NO_INDEX,
        )
        if needs_value and not value:
            value = next(words, "")
        yield option, re.sub(r"^file:(?!//)", "./", value)


def parse_package_name(requirement: str) -> str:
    """Returns the normalised name with which a requirement begins."""
    return re.sub(r"[-_.]+", "-", re.split(r"[^\w.-]", requirement)[0]).lower()


def is_local(option: str, value: str) -> bool:
    """Returns whether the value is a path, rather than a package name or a URL.

    The value of an option, such as `-r`, is a path unless it is a URL.
    """
    if "://" in value:
        return False
    return (
        bool(option) or "/" in value or value.startswith(".") or value.endswith((".whl", ".tar.gz", ".zip"))
    )
