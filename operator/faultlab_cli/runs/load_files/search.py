"""Follows a Locust file's imports, and finds the files and folders whose names are strings in that code."""

import ast
import itertools
import os
import re
import sys
import warnings
from collections.abc import Callable, Collection, Iterable, Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import Final

from faultlab.contract.locustfile.files import MOST_FILES
from faultlab_cli.runs.load_files.far_paths import FarPaths, far_paths
from faultlab_cli.runs.load_files.folders import (
    TooMany,
    is_general,
    is_pattern,
    matches,
    normal,
    project_of,
    start_of,
)
from faultlab_cli.runs.load_files.mentions import UNKNOWN, Mentions, mentions_in
from faultlab_cli.runs.load_files.withheld import OF_NO_LOAD, Request, why_not_by_name

LARGEST_READ: Final = 1024**2
"""Larger files are sent, but not searched for further names."""
MOST_FOLDERS: Final = 64
MOST_NAMES_IN_DATA: Final = 2000
_CONFIGURATIONS: Final = (".yaml", ".yml", ".json", ".toml", ".ini", ".cfg", ".conf")
_TABLES: Final = (".txt", ".csv")
_VALUE: Final = re.compile(r"""([\w./-]+)(["']?[ \t]*[:=])?""")
"""A word in a data file, and the sign that makes it a key."""
_READS_PACKAGES: Final = frozenset({
    "importlib.resources", "importlib_resources", "resources.files", "resources.read_text", "pkgutil",
    "pkg_resources",
})  # fmt: skip
_IMPORTS_BY_NAME: Final = _READS_PACKAGES | {
    "import_module", "__import__", "spec_from_file_location", "runpy", "exec",
}  # fmt: skip
_CHANGES_IMPORT_PATH: Final = frozenset({"sys.path", "addsitedir"})
_LISTS: Final = frozenset({"listdir", "scandir", "iterdir", "walk"})
_READS_DOTENV: Final = frozenset({"load_dotenv", "dotenv_values", "find_dotenv"})
_HIDDEN_MARKERS: Final = frozenset({".git", ".hg", ".svn", ".project-root", ".projectroot", ".root", ".here"})
_MARKERS: Final = _HIDDEN_MARKERS | {"pyproject.toml", "setup.py", "setup.cfg"}
"""Code finds its project's root by looking upwards for one of these."""


@dataclass
class Found:
    """All paths are absolute."""

    project: Path
    """The folder in which files are looked for."""
    named: set[Path] = field(default_factory=set)
    """Imported, or named in full by the code."""
    matched: set[Path] = field(default_factory=set)
    """By a pattern that the code spells out, such as `orders/*.json`."""
    likely: dict[Path, list[Path] | None] = field(default_factory=dict)
    """The files of each computed name, and those named in data; None if there are too many to list."""
    folders: dict[Path, list[Path] | None] = field(default_factory=dict)
    """Likewise, those of each folder that is named."""
    outside: set[Path] = field(default_factory=set)
    """Named by a relative path that leaves the project."""
    far: FarPaths = field(default_factory=FarPaths)
    markers: set[Path] = field(default_factory=set)
    """The hidden files and folders that the code knows its root by. Only their names matter."""
    passed: set[Path] = field(default_factory=set)
    """The folders that the code's paths lead through, whose names must be kept."""
    import_folders: list[Path] = field(default_factory=list)
    """Where modules were found."""
    runs_beside: bool = False
    """Whether relative paths start at the Locust file's folder, and not at the command's."""
    variables: set[str] = field(default_factory=set)
    """The environment variables that the code reads."""


class Search:
    """`may_read` says whether a file may be sent, and so whether what it names matters."""

    def __init__(
        self, file: Path, cwd: Path, env: Mapping[str, str], may_read: Callable[[Path, Request], bool]
    ) -> None:
        self._file, self._cwd, self._env, self._may_read = file, cwd, env, may_read
        folder, project = file.parent, project_of(file.parent)
        self._top = Path(os.path.commonpath([folder, project or folder]))
        if not is_general(folder.parent) and folder.parent != Path(folder.anchor):
            self._top = Path(os.path.commonpath([self._top, folder.parent]))
        if file.is_relative_to(cwd):
            self._top = Path(os.path.commonpath([self._top, cwd]))
        self._starts = [folder, *([cwd] if cwd.is_relative_to(self._top) and cwd != folder else [])]
        self._search_path = list(self._starts)
        for entry in filter(None, f"{env.get('PYTHONPATH', '')}:{os.getenv('PYTHONPATH', '')}".split(":")):
            self._search_path += self._folders_called(entry, self._starts)
        # Where an installed project's own packages are.
        self._last_resorts = [project, project / "src"] if project else []
        self._modules: dict[Path, Mentions] = {}
        self._folders: dict[Path, set[str]] = {}
        """Those that are named, each with the texts that name it."""
        self._packages: set[Path] = set()
        """The folders of those that are imported."""
        self._only_at: dict[Path, set[str]] = {start: set() for start in self._starts}
        self._found = Found(self._top)

    def run(self, names: Iterable[str], included: Collection[Path]) -> Found:
        """`names` are further texts that may name files, such as the values of settings."""
        found, given = self._found, [(name, self._file.parent) for name in names]
        found.named.update([self._file, *included])
        while len(found.named | found.matched) <= MOST_FILES:
            known = self._progress()
            self._read_new_modules()
            texts = [(text, file.parent) for file, each in self._modules.items() for text in each.texts]
            self._find_files([*given, *texts])
            self._find_modules([text for text, _ in (*given, *texts)])
            if known == self._progress():
                break
        self._find_far_paths([text for text, _ in given], included)
        for module, mentions in self._modules.items():
            found.variables.update(mentions.variables)
            if mentions.identifiers & _READS_DOTENV:
                self._find_dotenv(module)
        for file in sorted(found.named | found.matched):
            self._find_files_named_in(file)
        for folder in self._whole_folders():
            self._find_whole(folder)
        beside, *here = (len(self._only_at[start]) for start in self._starts)
        found.runs_beside = not here or beside > here[0] or (not here[0] and not self._is_below_cwd)
        return found

    def _progress(self) -> int:
        return sum(map(len, (self._found.named, self._found.matched, self._folders, self._packages)))

    @property
    def _is_below_cwd(self) -> bool:
        return self._file.is_relative_to(self._cwd) and not is_general(self._cwd)

    def _uses(self, identifiers: Iterable[str]) -> bool:
        return any(not each.identifiers.isdisjoint(identifiers) for each in self._modules.values())

    def _read_new_modules(self) -> None:
        for file in sorted((self._found.named | self._found.matched) - self._modules.keys()):
            if file.suffix != ".py" and file != self._file:
                continue
            try:
                with warnings.catch_warnings(action="ignore"):
                    self._modules[file] = mentions_in(ast.parse(self._content(file)), str(file), self._env)
            except (SyntaxError, ValueError, RecursionError, MemoryError):
                self._modules[file] = Mentions()  # If it is ever imported, the load names the line.

    def _content(self, file: Path) -> bytes:
        request = Request.NAMED if file in self._found.named else Request.BROUGHT
        try:
            is_searched = file.stat().st_size <= LARGEST_READ and self._may_read(file, request)
            return file.read_bytes() if is_searched else b""
        except OSError:
            return b""  # Packing it reports the error.

    def _find_modules(self, texts: list[str]) -> None:
        for module, mentions in self._modules.items():
            names = list(mentions.imports)
            if mentions.identifiers & _IMPORTS_BY_NAME:
                # Then any string may be a module's name, and `flows.UNKNOWN` is each module of `flows`.
                patterns = (text.replace(UNKNOWN, "*") for text in texts)
                names += [each for each in patterns if re.fullmatch(r"\.*\w[\w.*]*", each)]
            if mentions.identifiers & {"iter_modules", "walk_packages"}:
                names += [".*", *(f"{name}.*" for name in names if not is_pattern(name))]
            for name in names:
                self._import(name, module)

    def _import(self, name: str, importer: Path) -> None:
        dots = len(name) - len(name.lstrip("."))
        parts = [part for part in name[dots:].split(".") if part]
        if dots:
            package = normal(importer.joinpath(*[".."] * dots))
            if package.is_relative_to(self._top):
                self._add_modules(package, parts)
            return
        if parts[:1] == ["locust"]:  # Many keep their load in a locust.py, or in a folder of this name.
            return
        # Code that changes `sys.path` may add any of the folders that it names.
        named = self._folders if self._uses(_CHANGES_IMPORT_PATH) else ()
        added = [folder for folder in named if self._add_modules(folder, parts)]
        self._found.passed.update(added)
        if not sys.stdlib_module_names.isdisjoint(parts[:1]):
            further = []
        elif len(added) == 1 and not os.path.exists(added[0] / "__init__.py"):
            further = added  # The code's own path to it may lead nowhere in the pod, as an absolute one does.
        else:
            further = [each for each in self._last_resorts if each in added or not added]
        for folder in (*self._search_path, *further):
            if self._add_modules(folder, parts):
                if folder not in self._found.import_folders:
                    self._found.import_folders.append(folder)
                return

    def _add_modules(self, folder: Path, parts: list[str]) -> bool:
        files = _module_files(folder, parts)
        if parts and os.path.isdir(package := folder.joinpath(*parts)):
            self._packages.add(package)
        (self._found.matched if any(map(is_pattern, parts)) else self._found.named).update(files)
        return bool(files)

    def _find_files(self, texts: list[tuple[str, Path]]) -> None:
        """Finds the files and folders that these texts name. Each text comes with its module's folder."""
        names = []
        for text, at in dict.fromkeys(texts):
            if not _may_be_a_path(text):
                continue
            name = _without_unknown_start(text)
            if name in _MARKERS:
                self._find_marker(name, at)
            if name not in _HIDDEN_MARKERS:
                names.append((name, text, at))
        for name, text, at in names:
            self._note_folders(name, text, at)
        # The code may join any name to any folder that it names, or to that of one of its modules.
        places = [*self._folders, *sorted(self._packages | {module.parent for module in self._modules})]
        unknown_starts = [*self._folders, *self._packages_with_data()]
        for name, text, at in names:
            has_unknown_start = name != text
            if UNKNOWN not in name and (
                self._find_file(name, self._starts, counts=not has_unknown_start)
                or self._find_file(name, [at, *places], counts=False)
            ):
                continue
            if pattern := self._as_pattern(name):
                further = unknown_starts if has_unknown_start else []
                self._find_pattern(pattern, [*self._starts, at, *further])

    def _as_pattern(self, name: str) -> str | None:
        """Returns the pattern of the files that a name stands for; None if it names a single file."""
        if re.fullmatch(r"\.\w+", name) and self._uses(_LISTS):
            # Code that lists its own folder picks its files by their ending.
            return f"**/{UNKNOWN}{name}" if self._uses({"walk"}) else UNKNOWN + name
        return name if UNKNOWN in name or is_pattern(name) else None

    def _find_marker(self, name: str, at: Path) -> None:
        """Finds the nearest one above a module. The code may join any name to that folder."""
        for folder in (at, *at.parents):
            if folder.is_relative_to(self._top) and os.path.exists(folder / name):
                self._folders.setdefault(folder, set())
                if name in _HIDDEN_MARKERS:
                    self._found.markers.add(folder / name)
                return

    def _find_far_paths(self, given: list[str], included: Collection[Path]) -> None:
        own_paths = set(map(str, self._modules))  # The values of `__file__`, which are right in the pod too.
        texts = [text for each in self._modules.values() for text in each.texts if text not in own_paths]
        self._found.far = far_paths([*given, *texts], self._starts)
        folders = {folder for file in included for folder in file.parents}
        for way in self._found.far.ways:
            # An included file outside the project is of use only if the code's path still leads to it.
            if normal(way) in folders and not normal(way).is_relative_to(self._top):
                self._found.passed.update(normal(each) for each in (way, *way.parents) if each.name == "..")

    def _packages_with_data(self) -> list[Path]:
        return sorted(self._packages) if self._uses(_READS_PACKAGES) else []

    def _note_folders(self, name: str, text: str, at: Path) -> None:
        if UNKNOWN in name:
            return
        near = self._folders_called(name, [*self._starts, at])
        for folder in near or self._folders_called(name, [*self._folders, *self._packages_with_data()]):
            if folder in self._folders or len(self._folders) < MOST_FOLDERS:
                self._folders.setdefault(folder, set()).add(text)
        if len(near) == 1 and not name.startswith(("/", ".")):
            for start in self._starts:
                if normal(start / name) == near[0] and not os.path.exists(near[0] / "__init__.py"):
                    self._only_at[start].add(name)

    def _folders_called(self, name: str, starts: Iterable[Path]) -> list[Path]:
        folders = dict.fromkeys(normal(start / name) for start in starts)
        return [each for each in folders if each.is_relative_to(self._top) and os.path.isdir(each)]

    def _find_file(self, text: str, starts: list[Path], *, counts: bool) -> bool:
        """Looks for the file in each of `starts`, and returns whether any has it.

        With `counts`, a file that only one of them has is evidence for the code's working directory.
        """
        is_relative = not text.startswith("/")
        hits = [start for start in starts if os.path.isfile(normal(start / text))]
        for start in hits:
            file = normal(start / text)
            if file.is_relative_to(self._top):
                self._found.named.add(file)
                self._keep_way(start / text)
            elif is_relative or "/../" in text:
                self._found.outside.add(file)
        if counts and is_relative and len(hits) == 1:
            self._only_at[hits[0]].add(text)
        return bool(hits)

    def _find_dotenv(self, module: Path) -> None:
        for folder in (*module.parents, *self._starts):
            if folder.is_relative_to(self._top) and os.path.isfile(folder / ".env"):
                self._found.named.add(folder / ".env")
                return

    def _find_pattern(self, text: str, starts: list[Path]) -> None:
        pattern = re.sub(f"{UNKNOWN}+", "*", text)
        has_suffix = re.search(r"\.\w+$", pattern) is not None
        hits = []
        for start in dict.fromkeys(starts):
            whole = normal(start / pattern)
            fixed = start_of(whole)
            parts = whole.relative_to(fixed).parts
            # Next to the code, only `*.csv` says anything; `*` is any text at all.
            is_vague = not has_suffix and self._holds_the_code(fixed)
            if is_vague or not parts or not fixed.is_relative_to(self._top) or not os.path.isdir(fixed):
                continue
            try:
                files = matches(fixed, parts) if has_suffix else self._data(matches(fixed, parts))
            except TooMany:
                self._found.likely[whole] = None
                continue
            if not files:
                continue
            hits.append(start)
            self._keep_way(start / pattern)
            if UNKNOWN not in text and has_suffix:
                self._found.matched.update(files)
            else:
                self._found.likely[whole] = files
        if len(hits) == 1 and hits[0] in self._only_at and not text.startswith("/"):
            self._only_at[hits[0]].add(text)

    def _whole_folders(self) -> list[Path]:
        """Returns the named folders, except the mere starts of longer paths and names of packages."""
        modules = self._modules.values()
        only_joined = {name for each in modules for name in each.joined}
        only_joined -= {name for each in modules for name in each.passed_on}
        starts = {text for each in modules for text, name in each.definitions.items() if name in only_joined}
        starts -= {text for each in modules for text in each.texts if text not in each.definitions}
        named = [folder for folder, texts in self._folders.items() if texts - starts]
        packages = self._packages_with_data()
        return [*named, *packages] if self._uses(_LISTS) else [each for each in named if each not in packages]

    def _find_whole(self, folder: Path) -> None:
        if self._holds_the_code(folder) or why_not_by_name(folder, self._file.parent) in OF_NO_LOAD:
            return
        try:
            files = matches(folder, ["**"])
        except TooMany:
            self._found.folders[folder] = None
            return
        self._found.folders[folder] = self._data(files)
        for start, text in itertools.product(self._starts, self._folders.get(folder, ())):
            if files and normal(start / text) == folder:
                self._keep_way(start / text / "*")

    def _data(self, files: list[Path]) -> list[Path]:
        """Leaves out modules, which are found by their imports, unless the code computes those."""
        return files if self._uses(_IMPORTS_BY_NAME) else [file for file in files if file.suffix != ".py"]

    def _holds_the_code(self, folder: Path) -> bool:
        """Whether imports start there or below. Such a folder has a whole project, and not a load's data."""
        return any(each.is_relative_to(folder) for each in (*self._search_path, *self._found.import_folders))

    def _keep_way(self, path: Path) -> None:
        """`../load/users.csv` finds its file only if the folder is still called `load`."""
        for each in path.parents:
            if each.name == ".." and normal(each).is_relative_to(self._top):
                self._found.passed.add(normal(each))

    def _find_files_named_in(self, file: Path) -> None:
        """A configuration often names the data or its folder, and a table the files to upload."""
        if file.suffix not in (*_CONFIGURATIONS, *_TABLES):
            return
        text = self._content(file).decode(errors="replace")
        words = dict.fromkeys(word for word, sign in _VALUE.findall(text) if "." in word or not sign)
        values = [word for word in words if word[0] != "/"]
        if file in self._found.named and file.suffix in _CONFIGURATIONS:
            for value in values[:MOST_NAMES_IN_DATA]:
                self._note_folders(value, value, file.parent)
        for word in [each for each in values if "." in each][:MOST_NAMES_IN_DATA]:
            for start in (*self._starts, file.parent, *self._folders):
                if not os.path.isfile(f"{start}/{word}"):
                    continue
                if (named := normal(start / word)).is_relative_to(self._top):
                    self._found.likely[named] = [named]
                    if start in self._only_at and start != file.parent:
                        self._only_at[start].add(word)


def _may_be_a_path(text: str) -> bool:
    return bool(text.strip()) and "\n" not in text and "://" not in text


def _without_unknown_start(text: str) -> str:
    """`UNKNOWN/../data/a.csv` is a `data/a.csv` in some folder."""
    return re.sub(f"^(?:{UNKNOWN}+/+(?:\\.\\./+)*)+", "", text)


def _module_files(folder: Path, parts: list[str]) -> list[Path]:
    """The files that importing this name from this folder runs. `*` is each module of a package."""
    files: list[Path] = []
    for part in parts:
        if is_pattern(part):
            try:
                return [*files, *matches(folder, [f"{part}.py"]), *matches(folder, [part, "__init__.py"])]
            except TooMany:
                return files
        if os.path.isfile(folder / part / "__init__.py"):
            files.append(folder / part / "__init__.py")
        elif os.path.isfile(folder / f"{part}.py"):
            return [*files, folder / f"{part}.py"]
        folder /= part
    return files
