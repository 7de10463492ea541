"""The table of programs: the built-in `catalog.yaml`, and the user's file in the same format."""

import os
import re
import signal
from collections.abc import Mapping
from pathlib import Path
from typing import Annotated

import msgspec
import yaml

from faultlab_embedded.images.errors import ImageError
from faultlab_embedded.images.versions import Version, parse

_BUILT_IN = Path(__file__).with_name("catalog.yaml")
_ANY_VERSION = r"(\d+(?:\.\d+)+)"

Name = Annotated[str, msgspec.Meta(pattern=r"^\w[\w.+-]*$")]
AbsolutePath = Annotated[str, msgspec.Meta(pattern=r"^(/(?!\.\.?(/|$))[^/]+)+$")]
FullVersion = Annotated[str, msgspec.Meta(pattern=r"^\d{1,9}(\.\d{1,9}){0,5}$")]
NonEmptyStrings = Annotated[tuple[str, ...], msgspec.Meta(min_length=1)]


class Variant(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """Settings for the tags that match one of the shell patterns `tags`."""

    tags: NonEmptyStrings
    env: dict[str, str] = {}
    files: dict[AbsolutePath, str] = {}


class DataVersion(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """Where a data directory records the version that wrote it."""

    file: Annotated[str, msgspec.Meta(pattern=r"^[^/]")]
    pattern: str

    def __post_init__(self) -> None:
        _check_pattern(self.pattern)


class Maven(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """A program that consists of jars from Maven Central."""

    jars: Annotated[dict[FullVersion, str], msgspec.Meta(min_length=1)]
    """The file that lists the jars and their hashes, for each version."""
    directory: AbsolutePath
    """Where containers see the jars."""
    java: Annotated[int, msgspec.Meta(ge=9)]
    """The oldest major version of Java that can run the jars."""

    @property
    def listings(self) -> dict[Version, Path]:
        """The file that lists the program's jars, for each version."""
        return {parse(version): Path(file) for version, file in self.jars.items()}


class Program(msgspec.Struct, frozen=True, rename="camel", forbid_unknown_fields=True):
    """One entry of the table. The top of `catalog.yaml` explains the fields."""

    images: NonEmptyStrings
    command: NonEmptyStrings
    name: str = ""
    """The entry's key."""

    package: Name | None = None
    path: NonEmptyStrings = ("bin",)
    go_modules: dict[Name, str] = {}
    maven: Maven | None = None
    installed_in: tuple[AbsolutePath, ...] = ()
    version_command: tuple[str, ...] = ()
    version_pattern: str = _ANY_VERSION
    two_part_versions_since: int | None = None
    """The first major version whose patch releases change the second number, in place of the third."""
    data_version: DataVersion | None = None

    scripts: str = ""
    mounts: dict[AbsolutePath, str] = {}
    entrypoint: tuple[str, ...] = ()
    env: dict[str, str] = {}
    working_dir: str = "/"
    user: Name = ""
    uid: Annotated[int, msgspec.Meta(ge=0, lt=2**31)] = 0
    stop_signal: str = "SIGTERM"
    volumes: tuple[AbsolutePath, ...] = ()
    files: dict[AbsolutePath, str] = {}
    variants: tuple[Variant, ...] = ()

    def __post_init__(self) -> None:
        _check_pattern(self.version_pattern)
        if self.maven and (self.package or self.go_modules):
            raise ValueError("an entry with `maven` can have neither `package` nor `goModules`")
        if self.stop_signal not in signal.Signals.__members__:
            raise ValueError(f"stopSignal {self.stop_signal!r} is not a signal such as SIGINT")
        for image in self.images:
            if ":" in image.rpartition("/")[2]:
                raise ValueError(f"write the image {image!r} without a tag")
        all_files = list(self.files)
        for variant in self.variants:
            all_files += variant.files
        for file in all_files:
            if not any(file.startswith(f"{volume}/") for volume in self.volumes):
                raise ValueError(f"the file {file} is not in any of `volumes`")

    def get_series(self, version: Version) -> Version:
        """Returns the numbers that a version shares with its patch releases."""
        since = self.two_part_versions_since
        return version[:1] if since is not None and version >= (since,) else version[:2]

    @property
    def reports_version(self) -> bool:
        """Whether it may be run outside a pod to print its version. A user's server might start instead."""
        return bool(self.package or self.version_command) or self.version_pattern != _ANY_VERSION


def load(user_table: Path) -> list[Program]:
    """Returns the user's entries, then the built-in ones that they do not replace. Raises ImageError."""
    user_programs = _read(user_table) if os.path.exists(user_table) else {}
    return [
        *user_programs.values(),
        *(program for name, program in _read(_BUILT_IN).items() if name not in user_programs),
    ]


def _read(file: Path) -> Mapping[str, Program]:
    """Returns the programs of a YAML table by name. Raises ImageError if unreadable or invalid."""
    where = str(file)
    programs: dict[str, Program] = {}
    try:
        entries = msgspec.convert(yaml.safe_load(file.read_bytes()) or {}, dict[Name, object])
        for name, entry in entries.items():
            where = f"{file}, entry {name}"
            programs[name] = _resolve_paths(msgspec.convert(entry, Program), name, file.parent)
    except (OSError, ValueError, RecursionError, yaml.YAMLError, msgspec.ValidationError) as error:
        raise ImageError(f"invalid image table {where}: {' '.join(str(error).split())}") from error
    return programs


def _resolve_paths(program: Program, name: str, folder: Path) -> Program:
    """Returns the program with its name set, and with its relative paths resolved against `folder`."""
    maven = program.maven
    if maven:
        jars = {version: str(folder / file) for version, file in maven.jars.items()}
        maven = msgspec.structs.replace(maven, jars=jars)
    return msgspec.structs.replace(
        program,
        name=name,
        maven=maven,
        scripts=program.scripts and str(folder / program.scripts),
        mounts={target: str(folder / source) for target, source in program.mounts.items()},
    )


def _check_pattern(pattern: str) -> None:
    """Raises ValueError unless the pattern is a regular expression with exactly one group."""
    try:
        groups = re.compile(pattern).groups
    except re.error as error:
        raise ValueError(f"{pattern!r} is not a regular expression: {error}") from error
    if groups != 1:
        raise ValueError(f"{pattern!r} must have exactly one group, which matches the version")
