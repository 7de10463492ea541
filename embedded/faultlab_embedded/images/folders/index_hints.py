"""Detects hints that a skipped part of a build chooses a package index.

One rule covers all cases: text that is not interpreted is searched for the words with which Python's tools
are given an index. A match becomes an index hint of every later install, and an install with such a hint is
refused.
"""

import posixpath
import re
from collections.abc import Iterator, Sequence
from contextlib import suppress

from faultlab_embedded.images.folders import dockerfile, indexes, requirements
from faultlab_embedded.images.folders.files import File, Tree, read_text
from faultlab_embedded.images.folders.shell import Shell
from faultlab_embedded.images.folders.stage import Stage

UV_DIFFERS_MESSAGE = "uv prefers its extra index, but pip would take a newer version from the main one"
_INDEX_WORDS = re.compile(
    r"index-url|extra-index|default-index|pypi-mirror|tool\.uv\.index"
    r"|pip\.conf\b(?!\.)|uv\.toml|/\.pip\b|config/(?:pip|uv)\b"
    r"|\bPIP_(?:(?:EXTRA_)?INDEX_URL|PYPI_URL|CONFIG_FILE)|\bUV_(?:\w{0,20}INDEX(?!_STRATEGY)|CONFIG_FILE)"
    r"|PIPENV_PYPI_MIRROR|PDM_PYPI_|POETRY_(?:REPOSITORIES|PYPI_MIRROR)"
    r"|\bconfig\s.{0,40}index_url|poetry\s+(?:source\s+add|config\s.{0,20}\brepo)|pdm\s+config\s.{0,20}\bpypi"
    r"|codeartifact\s+login"
)
_WHEEL_FOLDER_WORDS = re.compile(r"find-links|(?<!diff )--no-index|\b(?:PIP|UV)_(?:FIND_LINKS|NO_INDEX)")
_SETUPTOOLS_WORDS = re.compile(r"index[_-]url|(?:find|dependency)[_-]links(?!\s*=\s*\[\s*\])")
_INSTALL = re.compile(
    r"\b(?:pip[\d.]*|uv)\s[^|(\n]{0,200}?\b(?:install|wheel|download|sync|compile|export)\b([^|(\n]*)"
)
_MAKES_WHEELS = re.compile(r"\bpip[\d.]*\s+(?:-\S+\s+){0,9}(?:wheel|download)\b")
_PROJECT_TOOLS = re.compile(r"(?<![\w.-])(?:uv|poetry|pdm|pipenv|micropipenv|rye)\s")
_PIP = re.compile(r"(?<![\w.-])pip(?:[\d.]*|-sync|-compile)\s")
_PATH = re.compile(r"[\w./~+-]+")
_LOADS_VARIABLES = re.compile(r"""(?:\.|source|eval)\s|(?:export|env)\s+"?[$`]""")
_HARMLESS_COMMANDS = ("rm", "apt", "apt-get", "apk", "dnf", "yum")
"""Commands that may mention pip or its files, but neither run nor configure it."""
_MAX_FILES_SEARCHED = 50
_MAX_SCRIPT_BYTES = 1 << 20


def mentions_index(text: str, stage: Stage) -> bool:
    """Returns whether a command, a script or a path contains words that choose an index other than PyPI."""
    text = re.sub(r"(?m)^[ \t]*#.*", "", text).replace("\\\n", " ")
    text = re.sub(rf"""(?:-i|(?:extra-)?index-url)[ =]{{1,9}}["']?{indexes.PYPI.pattern}""", "", text)
    arguments = " ".join(_INSTALL.findall(text))
    if _INDEX_WORDS.search(text) or re.search(r"\s(?:-[Uqv]*i|--index(?!-strategy))", arguments):
        return True
    if stage.makes_wheels and "://" not in text:
        return False  # The folder holds the stage's own wheels, whose indexes are known.
    return bool(_WHEEL_FOLDER_WORDS.search(text) or re.search(r"\s-[Uqv]*f", arguments))


def record_skipped_command(shell: Shell, command: str, summary: str) -> None:
    """Searches a skipped command and the files that it names for index choices, and records them in the
    stage. Also notes whether the command uninstalls packages or makes wheels. Raises OSError and ValueError.
    """
    if posixpath.basename(command.split()[0]) in _HARMLESS_COMMANDS and "|" not in command:
        return
    stage = shell.stage
    text = f"{command}\n{shell.heredoc}"
    with suppress(ValueError):
        text += "\n" + dockerfile.expand_word(command, shell.variables)
    for path, content in _iter_referenced_files(shell, text):
        if path.endswith((".txt", ".in")):
            _record_requirements(stage, path, content)
        else:
            text += f"\n{content}"
    uses_project = _PROJECT_TOOLS.search(text)
    uses_pip = _PIP.search(text)
    reads_secret = any(path in text for path in shell.secret_files) or any(
        re.search(rf"\$\{{?{re.escape(name)}\b", command) for name in shell.unknown_variables
    )
    if mentions_index(text, stage):
        shell.add_index_hint(f"RUN {summary}, which is left out")
    elif reads_secret and (uses_project or uses_pip or _LOADS_VARIABLES.match(command)):
        shell.add_index_hint(f"RUN {summary}, which uses a secret or a computed value")
    if uses_project:
        named_paths = [
            shell.resolve_path(word) for word in _PATH.findall(command)
        ]  # As in `pdm install --project api`.
        record_project_indexes(shell, shell.files, [shell.directory, *named_paths])
        if indexes.may_uv_differ(
            indexes.read_uv_options(shell.variables), shell.variables.get("UV_INDEX_STRATEGY")
        ):
            shell.add_index_hint(UV_DIFFERS_MESSAGE)
    if uses_project or uses_pip:
        options, hints = shell.read_index_options(for_uv=bool(uses_project))
        stage.record_sources(options)
        stage.index_hints += hints
    if uses_pip and re.search(r"\suninstall\s", text):
        stage.skipped_uninstall = shell.location
    stage.makes_wheels |= bool(_MAKES_WHEELS.search(text))


def record_project_indexes(shell: Shell, files: Tree, directories: Sequence[str]) -> None:
    """Records the indexes that uv, Poetry, PDM or Pipenv would use in these directories."""
    stage = shell.stage
    for address, variable in indexes.find_in_other_variables(shell.variables).items():
        stage.require_index(address, variable)
    if shell.variables.get("UV_CONFIG_FILE"):
        shell.add_index_hint("UV_CONFIG_FILE, which is not read")
    for path, file in files.items():
        parent, name = posixpath.split(path)
        if not file or name not in indexes.PROJECT_FILES:
            continue
        # The tools search upwards from their directory; uv also reads /etc/uv and ~/.config/uv.
        if any(_is_within(directory, parent) for directory in directories) or path.endswith("/uv/uv.toml"):
            _record_project_file(stage, path, file)


def record_setuptools_indexes(shell: Shell) -> None:
    """Adds a hint for each file that gives `setup.py install` an index. pip does not read those settings."""
    for name in ("setup.py", "setup.cfg", "~/.pydistutils.cfg"):
        if _SETUPTOOLS_WORDS.search(shell.read(shell.resolve_path(name)) or ""):
            shell.add_index_hint(f"{name} names an index that pip would not use")


def _record_project_file(stage: Stage, path: str, file: File) -> None:
    """Marks the indexes that a project file names as required by the stage.

    A file that cannot be parsed becomes an index hint if it mentions an index or a source.
    """
    name = posixpath.basename(path)
    text = read_text(file.source, errors="replace")
    try:
        addresses = indexes.find_in_project_file(name, text)
    except ValueError:
        if re.search("index|source", text):
            stage.index_hints.append(f"{path}, which cannot be parsed")
        return
    for address in addresses:
        stage.require_index(address, path)


def _record_requirements(stage: Stage, path: str, text: str) -> None:
    """Marks the indexes and link pages that a requirements file names as required by the stage."""
    for option, value in requirements.parse_entries(text):
        if indexes.get_canonical_option(option) in (indexes.MAIN, indexes.EXTRA, indexes.LINKS):
            stage.require_index(value, path)


def _is_within(path: str, directory: str) -> bool:
    """Returns whether the path is the directory itself or lies below the directory."""
    return f"{path}/".startswith(directory.rstrip("/") + "/")


def _iter_referenced_files(shell: Shell, command: str) -> Iterator[tuple[str, str]]:
    """Yields the path and the text of the files that a command names, and of those that they name in turn."""
    files = shell.files
    seen: set[str] = set()
    on_path = shell.variables.get("PATH", "").split(":")
    pending = [(shell.directory, command)]
    while pending and len(seen) < _MAX_FILES_SEARCHED:
        parent, text = pending.pop()
        for word in dict.fromkeys(_PATH.findall(text)):
            name = "Makefile" if word == "make" else word
            for start in (shell.directory, parent, *on_path):
                path = shell.resolve_path(name if name.startswith("~") else posixpath.join(start, name))
                file = files.get(path)
                if not file or path in seen or posixpath.basename(path) in indexes.PROJECT_FILES:
                    continue
                seen.add(path)
                if file.source.stat().st_size > _MAX_SCRIPT_BYTES:
                    continue
                try:
                    content = read_text(file.source, errors="replace")
                except ValueError:
                    continue  # A program or an archive.
                yield path, content
                if path.endswith((".txt", ".in", ".sh", "/Makefile")):
                    pending.append((posixpath.dirname(path), content))
