"""Turns a pip or uv command into an `Install`: what to install, from where, and with which files."""

import posixpath
import re
from collections.abc import Sequence
from dataclasses import replace
from functools import partial

from faultlab_embedded.images.folders import index_hints, indexes
from faultlab_embedded.images.folders.files import find_matching, get_subtree, read_text
from faultlab_embedded.images.folders.indexes import EXTRA, LINKS, MAIN, NO_INDEX, TRUSTED, Option
from faultlab_embedded.images.folders.requirements import (
    FILE_OPTIONS,
    PROJECT_OPTIONS,
    Find,
    PipInputs,
    is_local,
    parse_package_name,
)
from faultlab_embedded.images.folders.shell import Shell
from faultlab_embedded.images.folders.stage import EXPORTED, Export, Install

_INDEX_OPTIONS = ("-i", "-f", MAIN, EXTRA, LINKS, TRUSTED, "--default-index")
_KEPT_OPTIONS = ("--no-binary", "--only-binary")
_KEPT_FLAGS = ("--no-deps", "--pre", "--require-hashes", "--prefer-binary")
_DROPPED_OPTIONS = (
    *("-t", "--target", "--prefix", "--root", "-w", "--wheel-dir", "-d", "--dest", "--cache-dir", "--python"),
    *("--retries", "--timeout", "--default-timeout", "--progress-bar", "--root-user-action"),
    *("--upgrade-strategy", "--index-strategy"),
)
_DROPPED_FLAGS = re.compile(
    r"-[Uqv]+|-I|--(upgrade|user|system|quiet|verbose|no-cache(-dir)?|(no-)?compile(-bytecode)?|no-input|no-color"
    r"|break-system-packages|disable-pip-version-check|no-warn-[a-z-]+|force-reinstall|ignore-installed)"
)
"""Flags that, like `_DROPPED_OPTIONS`, say where and how to install rather than what."""
_REPLACING_FLAGS = re.compile(r"-[qv]*U[qv]*|-I|--(upgrade|force-reinstall|ignore-installed)")


def add_install(shell: Shell, arguments: Sequence[str], *, by_uv: bool, only_builds: bool) -> bool:
    """Adds a command's install to the stage, and returns whether the command was understood.

    `pip wheel` and `pip download` count as the install, and a later install of their wheels adds nothing.
    Raises OSError and ValueError.
    """
    command = _InstallCommand(shell, partial(find_matching, shell.files), _pair_options(arguments))
    settings, command.index_hints = shell.read_index_options(for_uv=by_uv)
    if not command.read(settings):
        return False
    if command.uses_own_wheels:
        command.use_earlier_sources()
    if by_uv:
        command.check_uv_files()
        command.adapt_uv_options()
    if only_builds or command.uses_own_wheels:
        command.options = [pair for pair in command.options if pair[0] != "--no-deps"]
    if only_builds:
        shell.stage.makes_wheels = True
        shell.stage.record_sources(command.sources)
    command.replace_earlier_packages()
    command.add_to_stage()
    return True


def add_uninstall(shell: Shell, arguments: Sequence[str]) -> bool:
    """Notes the packages of a `pip uninstall`, and returns whether the command was understood."""
    names = [
        argument
        for argument in arguments
        if argument and not re.fullmatch(r"-[yqv]+|--(yes|quiet|system)", argument)
    ]
    if "pip" in names or not all(re.fullmatch(r"\w[\w.-]*", name) for name in names):
        return False
    shell.stage.uninstalls |= dict.fromkeys(names, shell.line)
    return True


def add_fallback_install(shell: Shell, find: Find, name: str) -> None:
    """Adds an install of the requirements file `name`, in place of skipped commands and from their indexes.

    `find` searches the user's folder. Raises OSError and ValueError.
    """
    for project_file in indexes.PROJECT_FILES:
        found = {path: tree.get("") for path, tree in find(f"/{project_file}").items()}
        index_hints.record_project_indexes(shell, found, ["/"])
    command = _InstallCommand(shell, find, [("-r", name)])
    settings, command.index_hints = shell.read_index_options(for_uv=True)
    command.read([] if shell.stage.earlier_sources else settings)
    command.use_earlier_sources()
    command.check_earlier_installs()
    command.add_to_stage()


def add_project_install(
    shell: Shell,
    directory: str,
    requirements: Sequence[Option],
    export: Export,
    lock_name: str,
    *,
    is_editable: bool,
) -> None:
    """Adds an install of `requirements` and the output of `export`, for the project in `directory`.

    `lock_name` is its lock file. Raises OSError and ValueError.
    """
    shell = replace(shell, directory=directory)
    command = _InstallCommand(shell, partial(find_matching, shell.files), [])
    settings, command.index_hints = shell.read_index_options(for_uv=True)
    index_hints.record_project_indexes(shell, shell.files, [directory])
    main = [value for option, value in settings if option == MAIN][-1:]  # The last one replaces the others.
    if shell.stage.required_indexes and any(option == EXTRA for option, _ in settings):
        command.index_hints.append(
            "an extra index, which pip would also ask for the project's private packages"
        )
    only_index = indexes.find_only_private_index(lock_name, shell.read(shell.resolve_path(lock_name)) or "")
    # A setting for the same index may have its login.
    if only_index and not indexes.is_among(indexes.normalize_address(only_index), main):
        main = [only_index]
    command.options.append(("--no-deps", ""))
    command.read([*((MAIN, url) for url in main), *(pair for pair in settings if pair[0] != MAIN)])
    command.adapt_uv_options()
    # A workspace or a path dependency may need any of the files.
    command.inputs.files = shell.files
    command.requirements += [("-r", EXPORTED), *requirements]
    command.add_to_stage(export, is_editable=is_editable)


class _InstallCommand:
    """One pip or uv install command, while it is being turned into an `Install`."""

    def __init__(self, shell: Shell, find: Find, pairs: Sequence[Option]) -> None:
        self._shell = shell
        self._pairs = pairs
        self.inputs = PipInputs(find, shell.directory)
        self.requirements: list[Option] = []
        self.sources: list[Option] = []
        """The index options; a later --index-url overrides an earlier one."""
        self.options: list[Option] = []
        self.index_hints: list[str] = []
        self.uses_own_wheels = False
        """Whether the command installs wheels that an earlier command built, and that do not exist here."""

    def read(self, settings: Sequence[Option]) -> bool:
        """Classifies the options and finds the files. Returns whether all options were understood."""
        for option, value in (*settings, *self._pairs):
            if option in _DROPPED_OPTIONS or _DROPPED_FLAGS.fullmatch(option):
                continue
            if option in (*_INDEX_OPTIONS, NO_INDEX):
                self._add_source(option, value)
            elif option in (*_KEPT_FLAGS, *_KEPT_OPTIONS):
                self.options.append((option, value))
            elif option not in (*FILE_OPTIONS, *PROJECT_OPTIONS) or not self._add_requirement(option, value):
                return False
        return True

    def _add_source(self, option: str, value: str) -> None:
        """Records an index or links option: a URL as a source, and a local links folder as an option.

        A value that cannot be used adds an index hint.
        """
        name = indexes.get_canonical_option(option)
        if name in (NO_INDEX, TRUSTED) or indexes.is_remote(value):
            self.sources.append((MAIN if option == "--default-index" else option, value))
        elif name != LINKS:
            self._add_index_hint(f"{name} is not given an http or https URL; it may need a --build-arg")
        else:
            found = self._find_local_paths(option, value.removeprefix("file://")) if value else []
            self.options += [(option, path) for path in found]
            has_files = any(
                any(get_subtree(self.inputs.files, self._shell.resolve_path(path)).values()) for path in found
            )
            if self._shell.stage.makes_wheels and not has_files:
                self.uses_own_wheels = True
            elif not found:
                self._add_index_hint(f"{name} names a folder that is not among the image's files")

    def _add_requirement(self, option: str, value: str) -> bool:
        """Adds a requirement, a requirements file or a constraints file.

        Returns False if it cannot be found.
        """
        values = self._find_local_paths(option, value) if is_local(option, value) else [value]
        if not values and (option in FILE_OPTIONS or not self._shell.stage.installs):
            return self._shell.stage.exports_requirements  # The export stands for this install.
        self.uses_own_wheels |= not values and self._shell.stage.makes_wheels
        destination = self.options if option in ("-c", "--constraint") else self.requirements
        destination += [(option, requirement) for requirement in values]
        return True

    def _find_local_paths(self, option: str, value: str) -> list[str]:
        """Returns the paths that match, relative to the working directory."""
        path, bracket, extras = value.partition("[")
        found = self.inputs.add(option, self._shell.resolve_path(path))
        return [f"./{posixpath.relpath(match, self._shell.directory)}{bracket}{extras}" for match in found]

    def use_earlier_sources(self) -> None:
        """Drops `--no-index` and adds the package sources that the stage's earlier commands used.

        If those commands differed, takes the first one's sources and adds an index hint.
        """
        earlier = self._shell.stage.earlier_sources
        self.sources = [source for source in self.sources if source[0] != NO_INDEX]
        if len(earlier) > 1:
            self.index_hints.append("earlier commands use several different indexes")
        if earlier:
            for option, value in earlier[0]:
                self._add_source(option, value)

    def check_earlier_installs(self) -> None:
        """Records the indexes from which earlier installs took any of this command's packages.

        A package that the Dockerfile takes from one index must not be replaced by one from another.
        """
        for install in self._shell.stage.installs:
            if self.inputs.names & set(map(parse_package_name, install.arguments)):
                for option, address in install.sources:
                    if option in (MAIN, EXTRA, LINKS):
                        self._shell.stage.require_index(address, "an earlier pip install")

    def replace_earlier_packages(self) -> None:
        """Keeps flags such as `--upgrade` if this command has its own index and follows other installs.

        Without them, pip keeps an installed package, even one from another index.
        """
        stage = self._shell.stage
        if not stage.installs or all(option == TRUSTED for option, _ in self._all_sources()):
            return
        self.options += [pair for pair in self._pairs if _REPLACING_FLAGS.fullmatch(pair[0])]
        if stage.skipped_uninstall:
            self.index_hints.append(f"a pip uninstall that is left out ({stage.skipped_uninstall})")

    def check_uv_files(self) -> None:
        """Records the indexes in uv's project files, and any `[tool.uv.sources]`, which pip does not read."""
        projects = [path for path in self.inputs.files if path.endswith("/pyproject.toml")]
        index_hints.record_project_indexes(self._shell, self._shell.files, [self._shell.directory, *projects])
        for path, file in self.inputs.files.items():
            if file and path.endswith("/pyproject.toml") and _has_uv_sources(read_text(file.source)):
                self.index_hints.append(f"[tool.uv.sources] in {path}, which pip does not read")

    def adapt_uv_options(self) -> None:
        """Adapts uv's index options to pip.

        uv needs no --trusted-host for plain HTTP, and prefers an extra index to the main one.
        """
        sources = self._all_sources()
        self.sources += indexes.build_trusted_host_options(value for _, value in sources)
        strategy = dict(self._pairs).get("--index-strategy", self._shell.variables.get("UV_INDEX_STRATEGY"))
        if indexes.may_uv_differ(sources, strategy):
            self._add_index_hint(index_hints.UV_DIFFERS_MESSAGE)

    def add_to_stage(self, export: Export | None = None, *, is_editable: bool = False) -> None:
        """Appends the command to the stage's installs, unless it is a duplicate or installs only pip."""
        stage = self._shell.stage
        variables = self._shell.variables
        sources = self._all_sources()
        if self.requirements in ([], [("", "pip")]):
            return
        for name, value in self.inputs.sources:
            if name in (MAIN, EXTRA, LINKS) and not indexes.is_remote(value) and not value.startswith("${"):
                self._add_index_hint(f"{name} in a requirements file names a path that pip cannot reach here")
        used = [value for _, value in sources]
        unused = [
            origin
            for address, origin in stage.required_indexes.items()
            if not indexes.is_among(address, used)
        ]
        self.index_hints += [f"{origin} names an index that pip would not use" for origin in unused]
        arguments: list[str] = []
        for pair in (*self.sources, *self.options, *self.requirements):
            arguments += [word for word in pair if word]
        install = Install(
            arguments=tuple(arguments),
            directory=self._shell.directory,
            files=self.inputs.files,
            sources=tuple(sources),
            variables={name: variables[name] for name in sorted(self.inputs.variables & variables.keys())},
            index_hints=tuple(dict.fromkeys([*stage.index_hints, *self.index_hints])),
            uninstalls=tuple(stage.uninstalls),
            export=export,
            is_editable=is_editable,
        )
        stage.uninstalls = {}
        if install not in stage.installs:
            stage.installs.append(install)

    def _all_sources(self) -> list[Option]:
        """Returns the index options of the command and of its input files, under their canonical names."""
        return [
            (indexes.get_canonical_option(option), value)
            for option, value in (*self.sources, *self.inputs.sources)
        ]

    def _add_index_hint(self, description: str) -> None:
        """Records a sign that the build chooses a package index, with the location of the command."""
        self.index_hints.append(f"{description} ({self._shell.location})")


def _has_uv_sources(pyproject: str) -> bool:
    """Returns whether the text of a pyproject.toml sets sources for uv, or False if it is invalid."""
    try:
        return indexes.has_uv_sources(pyproject)
    except ValueError:
        return False  # pip reports the file.


def _pair_options(arguments: Sequence[str]) -> list[Option]:
    """Returns pip's arguments as (option, value) pairs, with "" as the option of a positional argument.

    An empty word is a variable without a value, and is skipped.
    """
    with_value = (*FILE_OPTIONS, "-e", "--editable", *_INDEX_OPTIONS, *_KEPT_OPTIONS, *_DROPPED_OPTIONS)
    pairs: list[Option] = []
    rest = iter(arguments)
    for argument in filter(None, rest):
        if not argument.startswith("-"):
            pairs.append(("", argument))
        elif short := re.fullmatch(r"-[Uqv]*([rcefitwd])\s*(.*)", argument):
            pairs.append((f"-{short[1]}", short[2] or next(rest, "")))
        elif argument in with_value:
            pairs.append((argument, next(rest, "")))
        else:
            option, _, value = argument.partition("=")
            pairs.append((option, value))
    return pairs
