"""The result of interpreting one stage of a Dockerfile."""

import posixpath
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import NamedTuple

from faultlab_embedded.images.folders import base_image, indexes
from faultlab_embedded.images.folders.files import Tree, get_subtree, to_absolute
from faultlab_embedded.images.folders.indexes import Option
from faultlab_embedded.images.folders.missing_arguments import Missing
from faultlab_embedded.images.image import STANDARD_PATH

FIRST_UID = 1000
EXPORTED = "faultlab-exported.txt"


class Export(NamedTuple):
    """A command that writes a project's requirements to the file EXPORTED, without using the network."""

    packages: tuple[str, ...]
    """The packages that provide the command."""
    command: tuple[str, ...]


class Install(NamedTuple):
    """One `pip install`."""

    arguments: tuple[str, ...]
    """pip's arguments. Paths are relative to `directory`."""
    directory: str
    files: Tree
    """Only the files that pip will read, so that changing any other file causes no reinstall."""
    sources: tuple[Option, ...]
    """The index options among the arguments and in the requirements files, by their long names."""
    variables: Mapping[str, str]
    """The variables to add to pip's environment."""
    index_hints: tuple[str, ...]
    """Hints that a real build may have chosen another index. An install with any hint is refused."""
    uninstalls: tuple[str, ...] = ()
    """The packages to remove first."""
    export: Export | None = None
    """Runs in `directory` before pip, if the install stands for a command of uv or Poetry."""
    is_editable: bool = False
    """Whether all local code runs from the image's own files, so that editing it needs no reinstall."""


class SkippedStep(NamedTuple):
    """A part of a Dockerfile that a real build would execute, and the embedded world does not."""

    description: str
    """Such as `RUN apt-get update, apt-get install`. It has no arguments, which may be passwords."""
    line: int = 0
    """The line in the Dockerfile, or 0 if the step has none."""

    def __str__(self) -> str:
        return f"{self.description} (line {self.line})" if self.line else self.description


@dataclass
class Stage:
    """The files, installs and settings that a Dockerfile's stage has accumulated."""

    python: str = ""
    """The tag of the `python` base image; empty if the stage names none."""
    base: str = "python"
    """The name of the base image."""
    files: Tree = field(default_factory=dict)
    installs: list[Install] = field(default_factory=list)
    environments: list[str] = field(default_factory=list)
    """The paths at which the image expects a virtual environment with its packages."""
    env: dict[str, str] = field(default_factory=lambda: {"PATH": STANDARD_PATH})
    args: dict[str, str] = field(default_factory=dict)
    missing: Missing = field(default_factory=dict)
    working_dir: str = "/"
    entrypoint: tuple[str, ...] = ()
    command: tuple[str, ...] = ("python3",)
    sets_command: bool = False
    shell: tuple[str, ...] = ("/bin/sh", "-c")
    user: str = "root"
    uids: dict[str, int] = field(default_factory=lambda: {"root": 0, "nobody": 65534})
    stop_signal: str = "SIGTERM"
    volumes: list[str] = field(default_factory=list)
    skipped: list[SkippedStep] = field(default_factory=list)
    directories: set[str] = field(default_factory=set)
    """Directories that a real build has besides `files`, such as /opt.

    They only decide where COPY puts a file.
    """
    written_configs: dict[str, str] = field(default_factory=dict)
    """The text of the pip.conf files that the Dockerfile itself writes, by path."""
    index_hints: list[str] = field(default_factory=list)
    """Descriptions of the skipped steps that may choose the index of later installs."""
    required_indexes: dict[str, str] = field(default_factory=dict)
    """Indexes that later installs must use, each with the file or variable that names it."""
    earlier_sources: list[tuple[Option, ...]] = field(default_factory=list)
    """The index options of commands that built wheels or were skipped, for the installs that replace them."""
    not_understood: list[str] = field(default_factory=list)
    """Uses of uv and Poetry for which an image is refused, if it needs this stage."""
    makes_wheels: bool = False
    exports_requirements: bool = False
    uninstalls: dict[str, int] = field(default_factory=dict)
    """The packages to remove before the next install, each with the line that says so."""
    skipped_uninstall: str = ""
    """The line of a `pip uninstall` that was skipped."""

    @property
    def variables(self) -> dict[str, str]:
        """The stage's ARG and ENV values together. ENV takes precedence."""
        return self.args | self.env

    @property
    def user_name_and_uid(self) -> tuple[str, int]:
        """The user's (name, uid). The name is empty for root, and if the Dockerfile gives a number."""
        if self.user.isdecimal() and len(self.user) < 10:
            return "", int(self.user)
        uid = self.uids.get(self.user, FIRST_UID)
        return self.user if uid else "", uid

    @property
    def home(self) -> str:
        """The user's home directory: /home/NAME, or without a name /root for uid 0 and / for other uids."""
        name, uid = self.user_name_and_uid
        if name:
            return to_absolute("/home", posixpath.basename(name))
        return "/" if uid else "/root"

    def add_directory(self, path: str) -> None:
        """Records that the absolute path and all of its parents exist as directories."""
        while path != "/":
            self.directories.add(path)
            path = posixpath.dirname(path)

    def add_environment(self, path: str) -> bool:
        """Adds a virtual environment. Returns False if it would hide files of the image."""
        if any(get_subtree(self.files, path).values()):
            return False
        self.environments.append(path)
        for directory in base_image.list_python_directories(path, self.python):
            self.add_directory(directory)
        return True

    def is_directory(self, path: str) -> bool:
        if path in self.files:
            return self.files[path] is None
        return path == "/" or path in self.directories

    def has_written(self, path: str) -> bool:
        """Returns whether the Dockerfile wrote a pip.conf at or below this path."""
        return bool(get_subtree(dict.fromkeys(self.written_configs), path))

    def record_sources(self, options: Sequence[Option]) -> None:
        """Adds the options to `earlier_sources`, if they choose an index and are new."""
        chooses = any(option != indexes.TRUSTED for option, _ in options)
        if chooses and tuple(options) not in self.earlier_sources:
            self.earlier_sources.append(tuple(options))

    def require_index(self, address: str, origin: str) -> None:
        """Records that later installs must use this index, unless it is PyPI. `origin` names it."""
        if not indexes.PYPI.match(address):
            self.required_indexes.setdefault(indexes.normalize_address(address), origin)

    def inherit_packages(self, origin: Stage) -> None:
        """Inherits another stage's installs, and all that is known about its indexes."""
        self.installs += [install for install in origin.installs if install not in self.installs]
        self.skipped = list(dict.fromkeys([*origin.skipped, *self.skipped]))
        self.index_hints = list(dict.fromkeys([*origin.index_hints, *self.index_hints]))
        self.not_understood += origin.not_understood
        self.required_indexes |= origin.required_indexes
        self.earlier_sources = list(dict.fromkeys([*origin.earlier_sources, *self.earlier_sources]))
        self.makes_wheels |= origin.makes_wheels
        self.exports_requirements |= origin.exports_requirements
