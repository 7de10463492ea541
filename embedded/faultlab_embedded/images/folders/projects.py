"""Turns `uv sync`, `poetry install` and the two tools' exports into an install by pip.

The tools never contact an index. They only export their lock file, or else pyproject.toml is read, so the
rules in `installs` decide where each package comes from.
"""

import posixpath
import re
import sys
import tomllib
from collections.abc import Sequence
from typing import Any, NamedTuple

from faultlab_embedded.images.folders import indexes, installs
from faultlab_embedded.images.folders.files import get_subtree, to_absolute
from faultlab_embedded.images.folders.indexes import Option
from faultlab_embedded.images.folders.requirements import parse_package_name
from faultlab_embedded.images.folders.shell import Shell
from faultlab_embedded.images.folders.stage import EXPORTED, Export, Stage

COMMAND = re.compile(
    r"(?P<tool>uv|poetry)(?: -\S+)* (?P<action>sync|install|export|pip(?= .* (?:\./)?pyproject\.toml))(?!\S)"
)
"""Matches the commands that `add_install` applies."""
IN_PROJECT = "POETRY_VIRTUALENVS_IN_PROJECT"
_TOOLS = frozenset(("pip", "uv", "poetry", "poetry-plugin-export"))
_UV_SELECTION = re.compile(
    r"--((no-)?extra|(no-|only-)?(dev|group)|all-(extras|groups|packages)|package|no-default-groups"
    r"|no-editable|no-emit-(project|workspace|local|package))"
)
"""The options of `uv export` that choose what is installed."""
_WITH_VALUE = re.compile(
    r"--((no-)?extras?|[a-z-]*(group|package)|with|without|only|project|directory)|-[ECP]"
)
_ALIASES = {
    "--without": "--no-group",
    "-E": "--extra",
    "--extras": "--extra",
    "-C": "--project",
    "-P": "--project",
    "--directory": "--project",
}
_PATH_DEPENDENCY = re.compile(r"\{[^}\n]*\bpath\s*=|@\s*file:")
_LIST_POETRY_DEPENDENCIES = """
import sys
from poetry.core.factory import Factory
output, groups, *extras = sys.argv[1:]
package = Factory().create_poetry().package
with open(output, "w") as file:
    for group in filter(package.has_dependency_group, groups.split(",")):
        for dependency in package.dependency_group(group).dependencies:
            if not dependency.is_optional() or set(extras) & {"*", *dependency.in_extras}:
                print(dependency.to_pep_508(with_extras=False), file=file)
"""
"""Translates Poetry's own syntax, such as `^1.2`, for a project without a lock file."""


class _Project(NamedTuple):
    directory: str
    document: dict[str, Any]
    """The content of pyproject.toml."""
    options: list[Option]
    """The options of the tool's command."""

    def get(self, key: str) -> list[Any]:
        """Returns the values at a dotted key of pyproject.toml, with lists flattened."""
        return list(indexes.iter_values_at(self.document, key.split(".")))

    def get_text(self, key: str) -> str:
        """Returns the string at a dotted key of pyproject.toml, or ""."""
        return "".join(map(str, self.get(key)))

    def get_option(self, name: str) -> list[str]:
        """Returns all values of an option. A flag that is given has the one value ""."""
        return [value for option, value in self.options if option == name]

    @property
    def name(self) -> str:
        """The normalized name of the project's package."""
        return parse_package_name(self.get_text("project.name") or self.get_text("tool.poetry.name"))


def add_install(shell: Shell, command: re.Match[str], arguments: Sequence[str]) -> bool:
    """Adds the install for a match of COMMAND. Returns False if there is no project.

    An export counts as the install, so a later install of its output adds nothing. Raises OSError and
    ValueError.
    """
    tool = command["tool"]
    action = command["action"]
    options = _pair_options(arguments)
    start = shell.resolve_path(dict(options).get("--project", "."))
    directory = _find_upwards(shell, start, "pyproject.toml")
    if not directory:
        return False
    text = shell.read(to_absolute(directory, "pyproject.toml")) or ""
    try:
        project = _Project(directory, tomllib.loads(text), options)
    except ValueError as error:
        raise ValueError(f"pyproject.toml is not valid TOML: {error}") from error
    root = None if action == "pip" else _find_upwards(shell, directory, f"{tool}.lock")
    if action == "pip":
        options += [("--no-group", "dev"), ("--no-emit-project", "")]
    elif tool == "uv" and shell.variables.get("UV_NO_DEV") in ("1", "true"):
        options.append(("--no-dev", ""))
    if project.get_option("--no-dev") and (tool == "poetry" or not root):
        options.append(("--no-group", "dev"))
    if tool == "poetry":
        export, requirements = _plan_poetry(
            shell, project, is_locked=bool(root), is_export=action == "export"
        )
    elif root:
        export = _plan_uv_export(shell, project, root)
        requirements = []
    else:
        export = None
        requirements = _read_requirements(project)
    installs.add_project_install(
        shell,
        root or directory,
        requirements,
        export,
        lock_name=f"{tool}.lock" if root else None,
        is_editable=not project.get_option("--no-editable") and not _PATH_DEPENDENCY.search(text),
    )
    if action in ("export", "pip"):
        shell.stage.exports_requirements = True
    elif tool == "uv" or shell.variables.get(IN_PROJECT, "").lower() in ("1", "true"):
        path = to_absolute(root or directory, shell.variables.get("UV_PROJECT_ENVIRONMENT", ".venv"))
        if path not in ("/usr", "/usr/local"):
            shell.stage.add_environment(path)
    oldest = re.match(r"[>=~^]+\s*3\.(\d+)", project.get_text("project.requires-python"))
    if oldest and not shell.stage.python and int(oldest[1]) > sys.version_info.minor:
        shell.stage.python = f"3.{oldest[1]}"  # uv would download it.
    return True


def drop_installs_of_tools(stage: Stage) -> None:
    """Removes `pip install uv` and `pip install poetry`, if pip does the work of those tools."""
    if any(install.replaces_tool for install in stage.installs):
        stage.installs = [
            install
            for install in stage.installs
            if not _TOOLS.issuperset(map(parse_package_name, install.arguments))
        ]


def _pair_options(arguments: Sequence[str]) -> list[Option]:
    """Returns (option, value) for each word, and for each element of a value that is a list.

    `--no-install-X` is renamed to `--no-emit-X`, its equivalent in `uv export`.
    """
    options: list[Option] = []
    words: list[str] = []
    for argument in arguments:  # A variable may hold several options.
        words += re.split(r"\s+", argument) if argument.startswith("-") else [argument]
    rest = iter(words)
    for argument in rest:
        option, _, value = argument.replace("--no-install-", "--no-emit-").partition("=")
        if _WITH_VALUE.fullmatch(option) and not value:
            value = next(rest, "")
        options += [(_ALIASES.get(option, option), element) for element in re.split(r"[ ,]+", value)]
    return options


def _find_upwards(shell: Shell, directory: str, name: str) -> str | None:
    """Returns the nearest directory at or above `directory` that has the file."""
    files = shell.files
    while not files.get(to_absolute(directory, name)):
        if directory == "/":
            return None
        directory = posixpath.dirname(directory)
    return directory


def _plan_uv_export(shell: Shell, project: _Project, root: str) -> Export:
    """Returns the export of the uv.lock in `root`. Its output includes the project itself."""
    selection = [
        f"{option}={value}" if value else option
        for option, value in dict.fromkeys(project.options)
        if _UV_SELECTION.fullmatch(option)
    ]
    if sum(path.endswith("/pyproject.toml") for path in shell.files) == 1:
        # Unlike `uv sync`, the export cannot select a member of a workspace before its files are there.
        selection = [word for word in selection if not word.startswith("--package=")]
    offline = ("--frozen", "--offline", "--no-config", "--no-cache", "--no-python-downloads")
    location = f"--project={posixpath.relpath(project.directory, root)}"
    return Export(
        ("uv>=0.9,<1",), ("uv", "export", *offline, "--no-hashes", location, "-o", EXPORTED, *selection)
    )


def _read_requirements(project: _Project) -> list[Option]:
    """Returns what `uv sync` installs for a project without a lock file. Raises ValueError."""
    extras = ["*"] if project.get_option("--all-extras") else project.get_option("--extra")
    groups = project.get_option("--group") + project.get_option("--only-group")
    if not project.get_option("--no-default-groups"):
        groups += project.get("tool.uv.default-groups") or ["dev"]
    if project.get_option("--all-groups") or "all" in groups:
        groups = ["*"]
    keys = ["project.dependencies", *(f"project.optional-dependencies.{extra}" for extra in extras)]
    for group in groups:
        if group in project.get_option("--no-group"):
            continue
        keys.append(f"dependency-groups.{group}")
        if group == "dev":
            keys.append("tool.uv.dev-dependencies")
    requirements: list[Option] = []
    for key in keys:  # The list grows while it is read.
        for entry in project.get(key):
            if isinstance(entry, dict):
                more = [f"dependency-groups.{entry.get('include-group')}"]
            elif not re.match(r"\w", str(entry)):
                raise ValueError(f"{key} in pyproject.toml has an entry that is not a requirement")
            elif parse_package_name(str(entry)) == project.name:  # No index may be asked for this name.
                more = [
                    f"project.optional-dependencies.{extra}" for extra in re.findall(r"[\w-]+", entry)[1:]
                ]
            else:
                more = []
                requirements.append(("", str(entry)))
            keys += [other for other in more if other not in keys]
    is_package = (project.get("tool.uv.package") or project.get("build-system") or [False])[0]
    if is_package and not project.get_option("--no-emit-project") + project.get_option("--no-emit-workspace"):
        requirements.append(("" if project.get_option("--no-editable") else "-e", "."))
    return requirements


def _plan_poetry(
    shell: Shell, project: _Project, *, is_locked: bool, is_export: bool
) -> tuple[Export, list[Option]]:
    """Returns the export of a Poetry project's dependencies, and the project itself if Poetry installs it."""
    groups = ["main", *project.get_option("--with")]
    if not is_export or project.get_option("--dev"):
        if project.get("tool.poetry.dev-dependencies"):
            groups.append("dev")
        for table in project.get("tool.poetry.group") + project.get("dependency-groups"):
            names = table if isinstance(table, dict) else ()
            groups += [name for name in names if project.get(f"tool.poetry.group.{name}.optional") != [True]]
    omitted = project.get_option("--no-group")
    chosen = ",".join(project.get_option("--only") or [name for name in groups if name not in omitted])
    extras = project.get_option("--extra")
    has_all_extras = bool(project.get_option("--all-extras"))
    if is_locked:
        selection = ["--all-extras"] if has_all_extras else [f"--extras={extra}" for extra in extras]
        export = Export(
            ("poetry>=1.8,<3", "poetry-plugin-export<2"),
            (
                "poetry",
                "export",
                "--without-hashes",
                "--without-urls",
                "-o",
                EXPORTED,
                f"--only={chosen}",
                *selection,
            ),
        )
    else:
        arguments = (EXPORTED, chosen, *(["*"] if has_all_extras else extras))
        export = Export(("poetry-core<3",), ("python", "-I", "-c", _LIST_POETRY_DEPENDENCIES, *arguments))
    if is_export or project.get_option("--no-root") or project.get("tool.poetry.package-mode") == [False]:
        return export, []
    # Poetry 1 passes over a project whose code is not there, and many Dockerfiles copy the code later.
    module = (
        r".*" if project.get("tool.poetry.packages") else rf"(/src)?/{project.name.replace('-', '_')}(/.*)?"
    )
    has_code = any(
        re.fullmatch(rf"{module}\.py", path) for path in get_subtree(shell.files, project.directory)
    )
    return export, [("-e", ".")] if has_code else []
