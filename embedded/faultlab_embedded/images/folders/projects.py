"""Turns `uv sync`, `poetry install` and the two tools' exports into an install by pip.

The tools never contact an index. They only export their lock file, so the rules in `installs` decide where
each package comes from. What is understood is listed here, and everything else raises NotUnderstood.
"""

import posixpath
import re
import sys
import tomllib
from collections.abc import Sequence
from pathlib import Path
from typing import Any, NamedTuple

from faultlab_embedded.images.folders import indexes, installs
from faultlab_embedded.images.folders.files import get_subtree, to_absolute
from faultlab_embedded.images.folders.indexes import Option
from faultlab_embedded.images.folders.requirements import parse_package_name
from faultlab_embedded.images.folders.shell import Shell
from faultlab_embedded.images.folders.stage import EXPORTED, Export, Stage
from faultlab_embedded.images.versions import format_version, matches_prefix, parse

_TOOLS = frozenset(("pip", "uv", "poetry", "poetry-plugin-export"))
_FLAGS = {
    "uv": r"-[qvnV]+|--(quiet|verbose|version|frozen|locked|offline|inexact|active|native-tls"
    r"|compile-bytecode|no-(cache|sync|progress|hashes|header|annotate|python-downloads|editable)"
    r"|no-default-groups|(no-|only-)?dev|all-(extras|groups|packages)|no-emit-(project|workspace|local))",
    "poetry": r"-[qvnV]+|--(quiet|verbose|version|sync|compile|no-(ansi|interaction|cache|root|directory)"
    r"|(no-)?dev|all-extras|without-(hashes|urls)|with-credentials)",
}
_OPTIONS_WITH_VALUE = {
    "uv": r"-o|--(output-file|format|link-mode|cache-dir|color|(no-)?extra|(no-|only-)?group"
    r"|(no-emit-)?package|(default-)?index|(extra-)?index-url|index-strategy)",
    "poetry": r"-[ofE]|--(output|format|extras|with|without|only)",
}
_UV_SELECTION = re.compile(
    r"--((no-)?extra|(no-|only-)?(dev|group)|all-(extras|groups|packages)|package|no-default-groups"
    r"|no-editable|no-emit-(project|workspace|local|package))"
)
"""The options of `uv export` that choose what is installed."""
_UV_VARIABLES = Path(__file__).parent.parent / "scripts" / "folder" / "uv-variables"
"""Patterns of the variables that are understood, one to a line. The stand-in for uv reads them too."""
_PATH_DEPENDENCY = re.compile(r"\{[^}\n]*\bpath\s*=|@\s*file:")


class NotUnderstood(ValueError):
    """The embedded world cannot tell what uv or Poetry would do. The message names the cause."""


class Command(NamedTuple):
    """A command of uv or Poetry."""

    tool: str
    action: str
    """The subcommand; empty if there is none."""
    options: list[Option]

    def get_option(self, *names: str) -> list[str]:
        """Returns all values of an option. A flag that is given has the one value ""."""
        return [value for option, value in self.options if option in names]


class _Project(NamedTuple):
    directory: str
    document: dict[str, Any]
    """The content of pyproject.toml."""

    def get(self, key: str) -> list[Any]:
        """Returns the values at a dotted key of pyproject.toml, with lists flattened."""
        return list(indexes.iter_values_at(self.document, key.split(".")))

    def get_text(self, key: str) -> str:
        """Returns the string at a dotted key of pyproject.toml, or ""."""
        return "".join(map(str, self.get(key)))


def parse_command(words: Sequence[str], actions: Sequence[str]) -> Command | None:
    """Parses a command that begins with `uv` or `poetry`; None if its subcommand is not among `actions`.

    Raises NotUnderstood, also for an unknown option that precedes any other subcommand.
    """
    tool = words[0]
    action = ""
    options: list[Option] = []
    rest = iter(words[1:])
    for word in rest:
        # `uv export` has --no-emit-X for the --no-install-X of `uv sync`.
        option, _, value = word.replace("--no-install-", "--no-emit-").partition("=")
        if action == "run" and (not word.startswith("-") or word in ("--", "-m", "--module")):
            break
        if re.fullmatch(_OPTIONS_WITH_VALUE[tool], option):
            options += [(option, element) for element in re.split(r"[ ,]+", value or next(rest, ""))]
        elif re.fullmatch(_FLAGS[tool], option):
            options.append((option, ""))
        elif word.startswith("-") or action:
            # Any other word may be a password.
            raise NotUnderstood(
                f"{option if re.fullmatch(r'[a-zA-Z-]+', option) else 'an argument'} of {tool}"
            )
        elif word in actions:
            action = word
        else:
            return None
    return Command(tool, action, options) if action else None


def add_install(shell: Shell, command: Command) -> None:
    """Adds the install for a `sync`, an `install` or an `export`. Raises OSError and ValueError.

    An export counts as the install, so a later install of its output adds nothing.
    """
    lock_name = f"{command.tool}.lock"
    directory = find_upwards(shell, shell.directory, "pyproject.toml")
    root = directory and find_upwards(shell, directory, lock_name)
    if not directory or not root:
        raise NotUnderstood(
            f"a project without pyproject.toml and {lock_name} (`{command.tool} lock` writes it)"
        )
    text = shell.read(to_absolute(directory, "pyproject.toml")) or ""
    try:
        project = _Project(directory, tomllib.loads(text))
    except ValueError as error:
        raise ValueError(f"pyproject.toml is not valid TOML: {error}") from error
    requirements: list[Option] = []
    if command.tool == "uv":
        check_uv_variables(shell)
        _choose_python(shell, project)
        export = _plan_uv_export(shell, command, posixpath.relpath(directory, root))
    else:
        export = _plan_poetry_export(command, project)
        requirements = [("-e", ".")] if _installs_poetry_root(shell, command, project) else []
    is_editable = not command.get_option("--no-editable") and not _PATH_DEPENDENCY.search(text)
    installs.add_project_install(shell, root, requirements, export, lock_name, is_editable=is_editable)
    # Poetry has several ways to ask for `.venv`, and one that nobody asked for does no harm.
    environment = to_absolute(root, shell.variables.get("UV_PROJECT_ENVIRONMENT", ".venv"))
    if command.action == "export":
        shell.stage.exports_requirements = True
    elif environment not in ("/usr", "/usr/local"):
        shell.stage.add_environment(environment)


def check_uv_variables(shell: Shell) -> None:
    """Raises NotUnderstood if a variable of uv is set whose effect is unknown."""
    understood = "|".join(_UV_VARIABLES.read_text().split())
    for name, value in shell.variables.items():
        if name.startswith("UV_") and value and not re.fullmatch(understood, name):
            raise NotUnderstood(f"the variable {name}")


def drop_installs_of_tools(stage: Stage) -> None:
    """Removes `pip install uv` and `pip install poetry`, if pip does the work of those tools."""
    if any(install.export for install in stage.installs):
        stage.installs = [
            install
            for install in stage.installs
            if not _TOOLS.issuperset(map(parse_package_name, install.arguments))
        ]


def find_upwards(shell: Shell, directory: str, name: str) -> str | None:
    """Returns the nearest directory at or above `directory` that has the file."""
    files = shell.files
    while not files.get(to_absolute(directory, name)):
        if directory == "/":
            return None
        directory = posixpath.dirname(directory)
    return directory


def _choose_python(shell: Shell, project: _Project) -> None:
    """Gives a stage without a Python the one that uv would download. Raises NotUnderstood."""
    stage = shell.stage
    pin_directory = find_upwards(shell, project.directory, ".python-version")
    pin = shell.read(to_absolute(pin_directory, ".python-version")) if pin_directory else ""
    pinned = parse((pin or "").strip())[:2]
    oldest = re.match(r"[>=~^]+\s*3\.(\d+)", project.get_text("project.requires-python"))
    if pinned and not matches_prefix(pinned, parse(stage.python)[: len(pinned)]):
        raise NotUnderstood("a .python-version that differs from the base image's Python")
    if pinned:
        stage.python = stage.python if len(parse(stage.python)) > 1 else format_version(pinned)
    elif oldest and not stage.python and int(oldest[1]) > sys.version_info.minor:
        stage.python = f"3.{oldest[1]}"


def _plan_uv_export(shell: Shell, command: Command, project_path: str) -> Export:
    """Returns the export of a uv.lock for the project at the relative path, with the project itself."""
    options = list(command.options)
    if shell.variables.get("UV_NO_DEV") in ("1", "true"):
        options.append(("--no-dev", ""))
    selection = [
        f"{option}={value}" if value else option
        for option, value in dict.fromkeys(options)
        if _UV_SELECTION.fullmatch(option)
    ]
    if sum(path.endswith("/pyproject.toml") for path in shell.files) == 1:
        # Unlike `uv sync`, the export cannot select a member of a workspace before its files are there.
        selection = [word for word in selection if not word.startswith("--package=")]
    offline = ("--frozen", "--offline", "--no-config", "--no-cache", "--no-python-downloads")
    location = f"--project={project_path}"
    return Export(
        ("uv>=0.9,<1",), ("uv", "export", *offline, "--no-hashes", location, "-o", EXPORTED, *selection)
    )


def _plan_poetry_export(command: Command, project: _Project) -> Export:
    """Returns the export of a poetry.lock, with the groups and extras that the command selects."""
    groups = ["main", *command.get_option("--with")]
    if command.action != "export" or command.get_option("--dev"):
        if project.get("tool.poetry.dev-dependencies"):
            groups.append("dev")
        for table in project.get("tool.poetry.group") + project.get("dependency-groups"):
            names = table if isinstance(table, dict) else ()
            groups += [name for name in names if project.get(f"tool.poetry.group.{name}.optional") != [True]]
    omitted = command.get_option("--without") + (["dev"] if command.get_option("--no-dev") else [])
    chosen = ",".join(command.get_option("--only") or [name for name in groups if name not in omitted])
    extras = [f"--extras={extra}" for extra in command.get_option("-E", "--extras")]
    selection = (f"--only={chosen}", *(["--all-extras"] if command.get_option("--all-extras") else extras))
    return Export(
        ("poetry>=1.8,<3", "poetry-plugin-export<2"),
        ("poetry", "export", "--without-hashes", "--without-urls", "-o", EXPORTED, *selection),
    )


def _installs_poetry_root(shell: Shell, command: Command, project: _Project) -> bool:
    """Returns whether Poetry installs the project itself, besides its dependencies."""
    if command.action == "export" or command.get_option("--no-root"):
        return False
    if project.get("tool.poetry.package-mode") == [False]:
        return False
    # Poetry 1 passes over a project whose code is not there, and many Dockerfiles copy the code later.
    name = parse_package_name(project.get_text("project.name") or project.get_text("tool.poetry.name"))
    module = r".*" if project.get("tool.poetry.packages") else rf"(/src)?/{name.replace('-', '_')}(/.*)?"
    return any(re.fullmatch(rf"{module}\.py", path) for path in get_subtree(shell.files, project.directory))
