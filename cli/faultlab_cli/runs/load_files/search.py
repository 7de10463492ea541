"""Follows a Locust file's imports, and finds the files and folders whose names are strings in that code.

Programs read files in too many ways to recognize the calls, and users can predict this rule. Sending the
whole folder would often be too much, and would put the application's source into every copy of the run.
"""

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

from faultlab.contract.locustfile.files import MAX_FILES
from faultlab_cli.runs.load_files.far_paths import FarPaths, find_far_paths
from faultlab_cli.runs.load_files.folders import (
    TooManyEntries,
    find_fixed_prefix,
    find_project_root,
    is_home_or_above,
    is_pattern,
    match_files,
    normalize_path,
)
from faultlab_cli.runs.load_files.mentions import UNKNOWN, Mentions, find_mentions
from faultlab_cli.runs.load_files.withheld import UNLISTED_REASONS, Explicitness, find_reason_by_name

MAX_SEARCHED_BYTES: Final = 1024**2
"""Larger files are sent, but not searched for further names."""
MAX_FOLDERS: Final = 64
MAX_NAMES_IN_DATA: Final = 2000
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
_LISTING_FUNCTIONS: Final = frozenset({"listdir", "scandir", "iterdir", "walk"})
_READS_DOTENV: Final = frozenset({"load_dotenv", "dotenv_values", "find_dotenv"})
_HIDDEN_MARKERS: Final = frozenset({".git", ".hg", ".svn", ".project-root", ".projectroot", ".root", ".here"})
_MARKERS: Final = _HIDDEN_MARKERS | {"pyproject.toml", "setup.py", "setup.cfg"}
"""Code finds its project's root by looking upwards for one of these."""


@dataclass
class SearchResult:
    """The files and folders that a Locust file refers to. All paths are absolute."""

    project: Path
    """The folder below which files are searched."""
    named: set[Path] = field(default_factory=set)
    """The files that the code imports or names in full."""
    matched: set[Path] = field(default_factory=set)
    """The files matched by a pattern that the code spells out, such as `orders/*.json`."""
    likely: dict[Path, list[Path] | None] = field(default_factory=dict)
    """The files that match each computed name, and those named in data files; None if there are too many."""
    folders: dict[Path, list[Path] | None] = field(default_factory=dict)
    """The files of each folder that the code names; None if there are too many."""
    outside: set[Path] = field(default_factory=set)
    """The files named by a relative path that leaves the project."""
    far: FarPaths = field(default_factory=FarPaths)
    markers: set[Path] = field(default_factory=set)
    """The hidden files and folders by which the code finds its project's root. Only their names matter."""
    traversed_folders: set[Path] = field(default_factory=set)
    """The folders that the code's paths lead through, whose names must be kept."""
    import_folders: list[Path] = field(default_factory=list)
    """The folders in which modules were found."""
    runs_in_own_folder: bool = False
    """Whether relative paths start at the Locust file's folder, and not at the command's."""
    variables: set[str] = field(default_factory=set)
    """The environment variables that the code reads."""


class FileSearch:
    """Finds the files that a Locust file needs.

    `may_read` says whether a file may be sent, and so whether the names in it matter. `import_folders`
    are those of further Locust files.
    """

    def __init__(
        self,
        file: Path,
        cwd: Path,
        env: Mapping[str, str],
        may_read: Callable[[Path, Explicitness], bool],
        import_folders: Iterable[Path] = (),
    ) -> None:
        self._file = file
        self._cwd = cwd
        self._env = env
        self._may_read = may_read
        folder = file.parent
        project = find_project_root(file.parent)
        self._root = Path(os.path.commonpath([folder, project or folder]))
        if not is_home_or_above(folder.parent) and folder.parent != Path(folder.anchor):
            self._root = Path(os.path.commonpath([self._root, folder.parent]))
        if file.is_relative_to(cwd):
            self._root = Path(os.path.commonpath([self._root, cwd]))
        self._starts = [folder, *([cwd] if cwd.is_relative_to(self._root) and cwd != folder else [])]
        self._search_path = [*self._starts, *import_folders]
        for entry in filter(None, f"{env.get('PYTHONPATH', '')}:{os.getenv('PYTHONPATH', '')}".split(":")):
            self._search_path += self._find_folders(entry, self._starts)
        # Where an installed project's own packages are.
        self._last_resorts = [project, project / "src"] if project else []
        self._modules: dict[Path, Mentions] = {}
        self._folders: dict[Path, set[str]] = {}
        """The folders that the code names, each with the texts that name it."""
        self._packages: set[Path] = set()
        """The folders of the imported packages."""
        self._only_at: dict[Path, set[str]] = {start: set() for start in self._starts}
        """Maps each folder where relative paths may start to the names that exist only there."""
        self._found = SearchResult(self._root)

    def run(self, names: Iterable[str], included: Collection[Path]) -> SearchResult:
        """Searches until no new file turns up, and returns the result.

        `names` are further texts that may name files, such as the values of settings. `included` are the
        files that the user added.
        """
        found = self._found
        given_texts = [(name, self._file.parent) for name in names]
        found.named.update([self._file, *included])
        while len(found.named | found.matched) <= MAX_FILES:
            count_before = self._count_found()
            self._read_new_modules()
            texts: list[tuple[str, Path]] = []
            for module, mentions in self._modules.items():
                texts += [(text, module.parent) for text in mentions.texts]
            self._find_files([*given_texts, *texts])
            self._find_modules([text for text, _ in (*given_texts, *texts)])
            if count_before == self._count_found():
                break
        self._find_far_paths([text for text, _ in given_texts], included)
        for module, mentions in self._modules.items():
            found.variables.update(mentions.variables)
            if mentions.identifiers & _READS_DOTENV:
                self._find_dotenv(module)
        for file in sorted(found.named | found.matched):
            self._find_files_named_in(file)
        for folder in self._list_whole_folders():
            self._add_whole_folder(folder)
        # Guess the working directory that the code expects, from where more of its relative paths exist.
        hits_beside_file, *hits_in_cwd = (len(self._only_at[start]) for start in self._starts)
        found.runs_in_own_folder = (
            not hits_in_cwd
            or hits_beside_file > hits_in_cwd[0]
            or (not hits_in_cwd[0] and not self._is_below_cwd)
        )
        return found

    def _count_found(self) -> int:
        """Returns the total number of files, folders and packages found so far."""
        return sum(map(len, (self._found.named, self._found.matched, self._folders, self._packages)))

    @property
    def _is_below_cwd(self) -> bool:
        """Whether the Locust file is below the working directory, and that is not home or above home."""
        return self._file.is_relative_to(self._cwd) and not is_home_or_above(self._cwd)

    def _uses(self, identifiers: Iterable[str]) -> bool:
        """Returns whether any module found so far uses one of these identifiers."""
        return any(not mentions.identifiers.isdisjoint(identifiers) for mentions in self._modules.values())

    def _read_new_modules(self) -> None:
        """Parses the newly found Python files and stores their mentions. An invalid file gets none."""
        for file in sorted((self._found.named | self._found.matched) - self._modules.keys()):
            if file.suffix != ".py" and file != self._file:
                continue
            try:
                with warnings.catch_warnings(action="ignore"):
                    self._modules[file] = find_mentions(
                        ast.parse(self._read_content(file)), str(file), self._env
                    )
            except SyntaxError, ValueError, RecursionError, MemoryError:
                self._modules[file] = Mentions()  # If it is ever imported, the load names the line.

    def _read_content(self, file: Path) -> bytes:
        """Returns a file's bytes, or no bytes if the file is too large, unreadable or may not be read."""
        request = Explicitness.NAMED if file in self._found.named else Explicitness.BROUGHT
        try:
            is_searched = file.stat().st_size <= MAX_SEARCHED_BYTES and self._may_read(file, request)
            return file.read_bytes() if is_searched else b""
        except OSError:
            return b""  # Packing it reports the error.

    def _find_modules(self, texts: list[str]) -> None:
        """Resolves the imports of all parsed modules.

        If a module imports by name, `texts` are tried as module names too.
        """
        for module, mentions in self._modules.items():
            names = list(mentions.imports)
            if mentions.identifiers & _IMPORTS_BY_NAME:
                # Then any string may be a module's name, and `flows.UNKNOWN` is each module of `flows`.
                patterns = (text.replace(UNKNOWN, "*") for text in texts)
                names += [pattern for pattern in patterns if re.fullmatch(r"\.*\w[\w.*]*", pattern)]
            if mentions.identifiers & {"iter_modules", "walk_packages"}:
                names += [".*", *(f"{name}.*" for name in names if not is_pattern(name))]
            for name in names:
                self._resolve_import(name, module)

    def _resolve_import(self, name: str, importer: Path) -> None:
        """Adds the files that an import of this dotted name in the module `importer` would run.

        Records the folder from which an absolute import resolves. Imports of `locust` are ignored.
        """
        dots = len(name) - len(name.lstrip("."))
        parts = [part for part in name[dots:].split(".") if part]
        if dots:
            package = normalize_path(importer.joinpath(*[".."] * dots))
            if package.is_relative_to(self._root):
                self._add_modules(package, parts)
            return
        if parts[:1] == ["locust"]:  # Many projects have a locust.py, or a folder of this name.
            return
        # Code that changes `sys.path` may add any of the folders that it names.
        named_folders = self._folders if self._uses(_CHANGES_IMPORT_PATH) else ()
        added = [folder for folder in named_folders if self._add_modules(folder, parts)]
        self._found.traversed_folders.update(added)
        if not sys.stdlib_module_names.isdisjoint(parts[:1]):
            fallbacks = []
        elif len(added) == 1 and not os.path.exists(added[0] / "__init__.py"):
            fallbacks = added  # The code's own path to it, if absolute, leads nowhere in the pod.
        else:
            fallbacks = [candidate for candidate in self._last_resorts if candidate in added or not added]
        for folder in (*self._search_path, *fallbacks):
            if self._add_modules(folder, parts):
                if folder not in self._found.import_folders:
                    self._found.import_folders.append(folder)
                return

    def _add_modules(self, folder: Path, parts: list[str]) -> bool:
        """Records the files that importing the dotted name from this folder runs.

        Returns whether there are any.
        """
        files = _find_module_files(folder, parts)
        if parts and os.path.isdir(package := folder.joinpath(*parts)):
            self._packages.add(package)
        destination = self._found.matched if any(map(is_pattern, parts)) else self._found.named
        destination.update(files)
        return bool(files)

    def _find_files(self, texts: list[tuple[str, Path]]) -> None:
        """Records the files, folders, markers and patterns that these texts name.

        Each text comes with its module's folder.
        """
        names = []
        for text, module_folder in dict.fromkeys(texts):
            if not _may_be_a_path(text):
                continue
            name = _strip_unknown_start(text)
            if name in _MARKERS:
                self._find_marker(name, module_folder)
            if name not in _HIDDEN_MARKERS:
                names.append((name, text, module_folder))
        for name, text, module_folder in names:
            self._note_folders(name, text, module_folder)
        # The code may join any name to any folder that it names, or to that of one of its modules.
        known_folders = [
            *self._folders,
            *sorted(self._packages | {module.parent for module in self._modules}),
        ]
        unknown_starts = [*self._folders, *self._list_packages_with_data()]
        for name, text, module_folder in names:
            has_unknown_start = name != text
            if UNKNOWN not in name and (
                self._find_file(name, self._starts, is_evidence=not has_unknown_start)
                or self._find_file(name, [module_folder, *known_folders], is_evidence=False)
            ):
                continue
            if pattern := self._as_pattern(name):
                further_starts = unknown_starts if has_unknown_start else []
                self._find_pattern(pattern, [*self._starts, module_folder, *further_starts])

    def _as_pattern(self, name: str) -> str | None:
        """Returns the pattern of the files that a name stands for; None if it names a single file."""
        if re.fullmatch(r"\.\w+", name) and self._uses(_LISTING_FUNCTIONS):
            # Code that lists its own folder picks its files by their ending.
            return f"**/{UNKNOWN}{name}" if self._uses({"walk"}) else UNKNOWN + name
        return name if UNKNOWN in name or is_pattern(name) else None

    def _find_marker(self, name: str, module_folder: Path) -> None:
        """Finds the nearest root marker of this name above a module.

        The code may join any name to its folder.
        """
        for folder in (module_folder, *module_folder.parents):
            if folder.is_relative_to(self._root) and os.path.exists(folder / name):
                self._folders.setdefault(folder, set())
                if name in _HIDDEN_MARKERS:
                    self._found.markers.add(folder / name)
                return

    def _find_far_paths(self, given_texts: list[str], included: Collection[Path]) -> None:
        """Records the far paths in the given texts and the code, and the folders through which such paths
        climb to included files outside the project.
        """
        own_paths = set(map(str, self._modules))  # The values of `__file__`, which are right in the pod too.
        texts: list[str] = []
        for mentions in self._modules.values():
            texts += [text for text in mentions.texts if text not in own_paths]
        self._found.far = find_far_paths([*given_texts, *texts], self._starts)
        included_folders: set[Path] = set()
        for file in included:
            included_folders.update(file.parents)
        for path in self._found.far.climbing_paths:
            # An included file outside the project is of use only if the code's path still leads to it.
            if normalize_path(path) in included_folders and not normalize_path(path).is_relative_to(
                self._root
            ):
                prefixes = (path, *path.parents)
                self._found.traversed_folders.update(
                    normalize_path(prefix) for prefix in prefixes if prefix.name == ".."
                )

    def _list_packages_with_data(self) -> list[Path]:
        """Returns the packages found if the code reads package data, and otherwise none."""
        return sorted(self._packages) if self._uses(_READS_PACKAGES) else []

    def _note_folders(self, name: str, text: str, module_folder: Path) -> None:
        """Records the project's existing folders that the path `name` may refer to.

        A relative path that exists below only one possible working directory also counts as evidence for that
        directory. A path with an unknown part is ignored. `text` is the string in the code that `name` came
        from.
        """
        if UNKNOWN in name:
            return
        nearby = self._find_folders(name, [*self._starts, module_folder])
        for folder in nearby or self._find_folders(name, [*self._folders, *self._list_packages_with_data()]):
            if folder in self._folders or len(self._folders) < MAX_FOLDERS:
                self._folders.setdefault(folder, set()).add(text)
        if len(nearby) == 1 and not name.startswith(("/", ".")):
            for start in self._starts:
                if normalize_path(start / name) == nearby[0] and not os.path.exists(
                    nearby[0] / "__init__.py"
                ):
                    self._only_at[start].add(name)

    def _find_folders(self, name: str, starts: Iterable[Path]) -> list[Path]:
        """Returns the existing folders inside the project that `name` leads to from any of `starts`."""
        folders = dict.fromkeys(normalize_path(start / name) for start in starts)
        return [folder for folder in folders if folder.is_relative_to(self._root) and os.path.isdir(folder)]

    def _find_file(self, text: str, starts: list[Path], *, is_evidence: bool) -> bool:
        """Looks for the file in each of `starts`, and returns whether any has it.

        With `is_evidence`, a file that only one of them has is evidence for the code's working directory.
        """
        is_relative = not text.startswith("/")
        hits = [start for start in starts if os.path.isfile(normalize_path(start / text))]
        for start in hits:
            file = normalize_path(start / text)
            if file.is_relative_to(self._root):
                self._found.named.add(file)
                self._keep_traversed_folders(start / text)
            elif is_relative or "/../" in text:
                self._found.outside.add(file)
        if is_evidence and is_relative and len(hits) == 1:
            self._only_at[hits[0]].add(text)
        return bool(hits)

    def _find_dotenv(self, module: Path) -> None:
        """Adds the first `.env` file in the project that is above the module or in a start folder."""
        for folder in (*module.parents, *self._starts):
            if folder.is_relative_to(self._root) and os.path.isfile(folder / ".env"):
                self._found.named.add(folder / ".env")
                return

    def _find_pattern(self, text: str, starts: list[Path]) -> None:
        """Records the files that a pattern matches, looked up from each of `starts`.

        Matches of a fully known pattern with a suffix count as needed, and others as a likely group. Patterns
        outside the root, and those without a suffix in a folder with code, are skipped.
        """
        pattern = re.sub(f"{UNKNOWN}+", "*", text)
        has_suffix = re.search(r"\.\w+$", pattern) is not None
        hits = []
        for start in dict.fromkeys(starts):
            full_pattern = normalize_path(start / pattern)
            prefix = find_fixed_prefix(full_pattern)
            parts = full_pattern.relative_to(prefix).parts
            # Next to the code, only a pattern with a suffix, such as `*.csv`, is meaningful; `*` could be any
            # text.
            is_vague = not has_suffix and self._contains_code(prefix)
            if is_vague or not parts or not prefix.is_relative_to(self._root) or not os.path.isdir(prefix):
                continue
            try:
                files = (
                    match_files(prefix, parts)
                    if has_suffix
                    else self._keep_data_files(match_files(prefix, parts))
                )
            except TooManyEntries:
                self._found.likely[full_pattern] = None
                continue
            if not files:
                continue
            hits.append(start)
            self._keep_traversed_folders(start / pattern)
            if UNKNOWN not in text and has_suffix:
                self._found.matched.update(files)
            else:
                self._found.likely[full_pattern] = files
        if len(hits) == 1 and hits[0] in self._only_at and not text.startswith("/"):
            self._only_at[hits[0]].add(text)

    def _list_whole_folders(self) -> list[Path]:
        """Returns the named folders that are to be sent whole, except the mere starts of longer paths.

        Packages with data count only if the code lists folders.
        """
        modules = self._modules.values()
        only_joined: set[str] = set()
        for mentions in modules:
            only_joined |= mentions.joined
        for mentions in modules:
            only_joined -= mentions.passed_on
        # A text is a mere start if it is only assigned to a variable that is only used within longer texts.
        starts: set[str] = set()
        for mentions in modules:
            starts.update(text for text, name in mentions.definitions.items() if name in only_joined)
        for mentions in modules:
            starts.difference_update(text for text in mentions.texts if text not in mentions.definitions)
        named = [folder for folder, texts in self._folders.items() if texts - starts]
        packages = self._list_packages_with_data()
        if self._uses(_LISTING_FUNCTIONS):
            return [*named, *packages]
        return [folder for folder in named if folder not in packages]

    def _add_whole_folder(self, folder: Path) -> None:
        """Records all data files below a folder, or None if there are too many entries.

        Skips a folder that contains code or is never listed.
        """
        if self._contains_code(folder) or find_reason_by_name(folder, self._file.parent) in UNLISTED_REASONS:
            return
        try:
            files = match_files(folder, ["**"])
        except TooManyEntries:
            self._found.folders[folder] = None
            return
        self._found.folders[folder] = self._keep_data_files(files)
        for start, text in itertools.product(self._starts, self._folders.get(folder, ())):
            if files and normalize_path(start / text) == folder:
                self._keep_traversed_folders(start / text / "*")

    def _keep_data_files(self, files: list[Path]) -> list[Path]:
        """Drops modules from the files, since imports find them, unless the code computes its imports."""
        return files if self._uses(_IMPORTS_BY_NAME) else [file for file in files if file.suffix != ".py"]

    def _contains_code(self, folder: Path) -> bool:
        """Returns whether imports start in or below the folder, which then has a whole project and not just
        data.
        """
        import_roots = (*self._search_path, *self._found.import_folders)
        return any(root.is_relative_to(folder) for root in import_roots)

    def _keep_traversed_folders(self, path: Path) -> None:
        """Records the folders to which the path climbs, because their layout must be kept.

        `../load/users.csv` finds its file only if the folder is still called `load`.
        """
        for prefix in path.parents:
            if prefix.name == ".." and normalize_path(prefix).is_relative_to(self._root):
                self._found.traversed_folders.add(normalize_path(prefix))

    def _find_files_named_in(self, file: Path) -> None:
        """Finds the files and folders that a data file names.

        A configuration often names the data or its folder, and a table names the files to upload.
        """
        if file.suffix not in (*_CONFIGURATIONS, *_TABLES):
            return
        text = self._read_content(file).decode(errors="replace")
        words = dict.fromkeys(word for word, sign in _VALUE.findall(text) if "." in word or not sign)
        values = [word for word in words if word[0] != "/"]
        if file in self._found.named and file.suffix in _CONFIGURATIONS:
            for value in values[:MAX_NAMES_IN_DATA]:
                self._note_folders(value, value, file.parent)
        for word in [candidate for candidate in values if "." in candidate][:MAX_NAMES_IN_DATA]:
            for start in (*self._starts, file.parent, *self._folders):
                if not os.path.isfile(f"{start}/{word}"):
                    continue
                if (named_file := normalize_path(start / word)).is_relative_to(self._root):
                    self._found.likely[named_file] = [named_file]
                    if start in self._only_at and start != file.parent:
                        self._only_at[start].add(word)


def _may_be_a_path(text: str) -> bool:
    """Returns whether a string is a single line that is neither blank nor a URL."""
    return bool(text.strip()) and "\n" not in text and "://" not in text


def _strip_unknown_start(text: str) -> str:
    """Removes an unknown start: `UNKNOWN/../data/a.csv` is a `data/a.csv` in some folder."""
    return re.sub(f"^(?:{UNKNOWN}+/+(?:\\.\\./+)*)+", "", text)


def _find_module_files(folder: Path, parts: list[str]) -> list[Path]:
    """Returns the files that importing the dotted name from this folder runs. `*` means all modules."""
    files: list[Path] = []
    for part in parts:
        if is_pattern(part):
            try:
                return [
                    *files,
                    *match_files(folder, [f"{part}.py"]),
                    *match_files(folder, [part, "__init__.py"]),
                ]
            except TooManyEntries:
                return files
        if os.path.isfile(folder / part / "__init__.py"):
            files.append(folder / part / "__init__.py")
        elif os.path.isfile(folder / f"{part}.py"):
            return [*files, folder / f"{part}.py"]
        folder /= part
    return files
