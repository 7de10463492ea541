"""Reads the files of a project before Compose does, which follows any path and has no limits of its own."""

import os
import re
from collections.abc import Iterable, Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import Any, Final

from faultlab_cli.errors import CliError
from faultlab_kube import parsing
from faultlab_kube.errors import InputError
from faultlab_search.compose.interpolation import Interpolator, Variables

MAX_NESTING: Final = 20
"""The longest chain of `include` and `extends`."""
MAX_READ_BYTES: Final = 16 * 2**20
"""A file counts each time that it is used."""
_PROJECT_NAME: Final = "COMPOSE_PROJECT_NAME"


class Sources:
    """Finds the files that Compose would read.

    Raises CliError if they exceed a limit, or if one that is not a service's own is outside `root`.
    """

    def __init__(self, root: Path) -> None:
        self._root = root
        self._interpolator = Interpolator()
        self._bytes_read = 0
        self.name = ""
        """The project's name. Compose must be given it, because a path may depend on it."""
        self.texts: dict[Path, str] = {}
        """The text of each Compose file."""
        self.env_files: dict[str, list[str]] = {}
        """The env files and label files of each service. They may be outside `root`."""
        self.variable_files: set[Path] = set()
        """Every env file and label file that was read, including `.env`."""

    def read(self, files: Sequence[Path]) -> None:
        """Reads a Compose file with its overrides, and all files that they name."""
        folder = files[0].parent
        if chosen := os.environ.get("COMPOSE_ENV_FILES"):
            env_files = list(map(Path, chosen.split(",")))
        else:
            env_files = [self.confine(folder / ".env")]
        variables = self._read_variables(env_files, os.environ)
        self.name = self._find_name(files, variables)
        variables[_PROJECT_NAME] = self.name
        self._read_project(files, folder, folder, variables, 0)
        for paths in self.env_files.values():
            self._read_variables(map(Path, paths), variables)

    def confine(self, path: Path) -> Path:
        """Returns the path, unless Compose would read a file outside the project by it."""
        if _has_content(path) and not (real := path.resolve()).is_relative_to(self._root):
            raise CliError(f"{path} leads outside the project, to {real}: copy the file into {self._root}")
        return path

    def _find_name(self, files: Sequence[Path], variables: Variables) -> str:
        """Returns the project's name, which Compose makes a variable before it reads any path."""
        name = ""
        for file in files:
            for document in map(_as_dict, self._parse(file)):
                if document.get("name") and isinstance(document["name"], str):
                    with _report_errors(file):
                        name = self._interpolator.expand(document["name"], variables)
        folder = os.path.basename(os.path.abspath(files[0].parent))
        names = [variables.get(_PROJECT_NAME, ""), name, folder]
        normalized = [re.sub("[^a-z0-9_-]", "", name.lower()).lstrip("_-") for name in names]
        return next(filter(None, normalized), "")

    def _read_project(
        self, files: Sequence[Path], folder: Path, old_folder: Path, variables: Variables, depth: int
    ) -> None:
        """Reads files whose paths are relative to `folder`, and those that they include and extend.

        `old_folder` is where older versions of Compose look for an include's own files instead.
        """
        for file in files:
            for document in self._load(file, variables):
                _check_nesting(depth, file)
                for entry in _as_list(document.get("include")):
                    paths = list(map(self.confine, _list_paths(entry, folder)))
                    options = _as_dict(entry)
                    folders = _list_paths(options.get("project_directory"), folder)
                    inner = [*folders, *(path.parent for path in paths), folder][0]
                    env_files = _list_paths(options.get("env_file"), folder) or [inner / ".env"]
                    _check_include(options, file, folder, old_folder)
                    included = self._read_variables(map(self.confine, env_files), variables)
                    # They make it relative to the including folder, but resolve it in the current one.
                    is_absolute = os.path.isabs(str(options.get("project_directory")))
                    old_inner = inner if is_absolute else Path(os.path.relpath(inner, folder))
                    self._read_project(paths, inner, old_inner, included, depth + 1)
                services = _as_dict(document.get("services"))
                for name in services:
                    paths = self._list_env_files(name, services, file, folder, variables, depth)
                    self.env_files.setdefault(name, []).extend(map(str, filter(_has_content, paths)))

    def _list_env_files(
        self, name: str, services: dict[str, Any], file: Path, folder: Path, variables: Variables, depth: int
    ) -> list[Path]:
        """Returns the env files and label files of a service, after those of the service that it extends."""
        _check_nesting(depth, file)
        service = _as_dict(services.get(name))
        paths = []
        match service.get("extends"):
            case {"service": str(base), "file": str(reference)}:
                (other,) = map(self.confine, _list_paths(reference, folder))
                for document in self._load(other, variables):
                    bases = _as_dict(document.get("services"))
                    paths += self._list_env_files(base, bases, other, other.parent, variables, depth + 1)
            case {"service": str(base)} | str(base):
                with _report_errors(file):
                    self._interpolator.expand(
                        services.get(base), {}
                    )  # Compose copies it, so it counts again.
                paths = self._list_env_files(base, services, file, folder, variables, depth + 1)
        own = [*_as_list(service.get("env_file")), *_as_list(service.get("label_file"))]
        return paths + _list_paths(own, folder)

    def _load(self, file: Path, variables: Variables) -> list[dict[str, Any]]:
        """Returns the documents of a Compose file, with their variables replaced."""
        documents = self._parse(file)
        with _report_errors(file):
            return list(map(_as_dict, self._interpolator.expand(documents, variables)))

    def _parse(self, file: Path) -> list[Any]:
        self._admit(file)
        try:
            self.texts[file] = parsing.read_text(file)
            return parsing.parse(self.texts[file], str(file), as_text=True)
        except InputError as error:
            raise CliError(str(error)) from error

    def _read_variables(self, env_files: Iterable[Path], fixed: Variables) -> dict[str, str]:
        """Returns the variables in `fixed`, and the others that the files set."""
        variables = dict(fixed)
        for file in filter(_has_content, env_files):
            with _report_errors(file):
                self._admit(file)
                self.variable_files.add(file)
                self._interpolator.add_env_file(file.read_text("utf-8", "replace"), variables, fixed)
        return variables

    def _admit(self, file: Path) -> None:
        """Counts a file that is about to be read. Raises CliError for a URL, a device or a pipe."""
        if not os.path.isfile(file):
            raise CliError(f"{file}: No such file on this machine, or it is not a regular file")
        self._bytes_read += file.stat().st_size
        if self._bytes_read > MAX_READ_BYTES:
            raise CliError(f"{file}: the project's files have more than {MAX_READ_BYTES >> 20} MiB")


@contextmanager
def _report_errors(file: Path) -> Iterator[None]:
    """Turns an error in reading or expanding the file into a CliError that names it."""
    try:
        yield
    except (InputError, OSError) as error:
        raise CliError(f"{file}: {getattr(error, 'strerror', error)}") from error
    except RecursionError as error:
        raise CliError(f"{file}: its variables are nested too deeply") from error


def _check_include(options: dict[str, Any], file: Path, folder: Path, old_folder: Path) -> None:
    """Raises CliError if Compose may take an include's `env_file` or `project_directory` for another path."""
    for path in _list_paths(options.get("project_directory"), folder):
        if not os.path.isdir(path):  # Compose would use its parent.
            raise CliError(f"{file}: the project_directory {path} is no folder")
    for key in ("env_file", "project_directory"):
        for path, other in zip(
            *(_list_paths(options.get(key), base) for base in (folder, old_folder)), strict=True
        ):
            # Compose reports a missing env file, but `..` leads out of a missing folder.
            is_usable = key == "project_directory" or os.path.exists(other)
            if is_usable and os.path.abspath(path) != os.path.abspath(other):
                raise CliError(
                    f"{file}: some versions of Compose take the {key} of its include for "
                    f"{os.path.abspath(other)}: write it as an absolute path"
                )


def _check_nesting(depth: int, file: Path) -> None:
    if depth > MAX_NESTING:
        raise CliError(f"{file}: `include` and `extends` form a cycle, or are more than {MAX_NESTING} deep")


def _has_content(path: Path) -> bool:
    """Returns whether there is something to read. Compose reports a missing file, unless it is optional."""
    return os.path.exists(path) and not os.path.isdir(path) and str(path) != os.devnull


def _list_paths(value: Any, folder: Path) -> list[Path]:
    """Returns the paths in a string, in a mapping's `path`, or in a list of those."""
    paths = []
    for entry in _as_list(value):
        if isinstance(entry, dict):
            paths += _list_paths(entry.get("path"), folder)
        elif isinstance(entry, str):
            path = f"{Path.home()}/{entry[1:]}" if entry.startswith("~") else entry
            # Compose removes `..` from a relative path before it follows links.
            paths.append(Path(path if os.path.isabs(path) else os.path.normpath(folder / path)))
    return paths


def _as_list(value: Any) -> list[Any]:
    if value is None:
        return []
    return value if isinstance(value, list) else [value]


def _as_dict(value: Any) -> dict[str, Any]:
    """Returns an empty mapping for a value of another type, which Compose will report."""
    return value if isinstance(value, dict) else {}
