"""The shell state that the commands of one RUN line see."""

import posixpath
from dataclasses import dataclass, field

from faultlab_embedded.images.folders import indexes, missing_arguments
from faultlab_embedded.images.folders.files import Tree, read_text, to_absolute
from faultlab_embedded.images.folders.indexes import Option
from faultlab_embedded.images.folders.missing_arguments import Missing
from faultlab_embedded.images.folders.stage import Stage


@dataclass
class Shell:
    """The directory, variables and files that are visible while one RUN line is interpreted."""

    stage: Stage
    line: int
    """The line in the Dockerfile, or 0 for an install that no line asks for."""
    directory: str
    variables: dict[str, str]
    missing: Missing
    mounted: Tree = field(default_factory=dict)
    """Files that exist only during this line."""
    heredoc: str = ""
    secret_files: list[str] = field(default_factory=list)
    unknown_variables: set[str] = field(default_factory=set)
    """The variables that get their value from a secret, or from a skipped command."""

    @property
    def location(self) -> str:
        """The location for messages, such as `line 4`."""
        return f"line {self.line}" if self.line else "the folder's packages"

    @property
    def files(self) -> Tree:
        """The stage's files, overlaid with those that are mounted for this RUN line."""
        return self.stage.files | self.mounted

    @property
    def home(self) -> str:
        """The value of HOME, or else the home directory of the stage's user."""
        return self.variables.get("HOME") or self.stage.home

    def resolve_path(self, word: str) -> str:
        """Returns the absolute path that a word of a command names."""
        return to_absolute(self.directory, self.home + word[1:] if word.partition("/")[0] == "~" else word)

    def read(self, path: str) -> str | None:
        """Returns a file's text; None if there is no such file. Raises OSError and ValueError."""
        if path in self.stage.written_configs and path not in self.mounted:
            return self.stage.written_configs[path]
        file = self.mounted.get(path) or self.stage.files.get(path)
        return read_text(file.source) if file else None

    def add_index_hint(self, description: str) -> None:
        """Records something on this line that may choose an index for later installs."""
        self.stage.index_hints.append(f"{description} ({self.location})")

    def read_index_options(self, *, for_uv: bool) -> tuple[list[Option], list[str]]:
        """Returns the (index options, index hints) that pip.conf files and variables now give an install.

        uv gets pip's settings too, since they show which index the author wants.
        """
        prefixes = ["/usr", "/usr/local", *self.stage.environments]
        paths = [
            self.resolve_path(candidate)
            for candidate in indexes.list_configuration_paths(self.variables, self.home, prefixes)
        ]
        texts = {path: text for path in paths if (text := self.read(path)) is not None}
        hints = [f"{path}, which is not a valid pip.conf" for path in texts if _is_invalid(texts[path])]
        options = indexes.read_pip_options([] if hints else texts.values(), self.variables)
        if for_uv:
            options += indexes.read_uv_options(self.variables)
        for name, argument in self.missing.items():
            if indexes.is_index_variable(name, of_any_tool=for_uv) and not self.variables.get(name):
                hints.append(missing_arguments.describe(name, argument))
        if paths and self.variables.get("PIP_CONFIG_FILE") and paths[-1] not in texts:
            hints.append(f"PIP_CONFIG_FILE names {paths[-1]}, which is not among the image's files")
        if all(option == indexes.TRUSTED for option, _ in options):
            hints += [
                f"{path}, which may be meant for this user" for path in self._find_other_configurations(paths)
            ]
        return options, hints

    def _find_other_configurations(self, known: list[str]) -> list[str]:
        """Returns the pip.conf files that name an index but lie in an unexpected home or environment.

        `known` are the expected paths. A copy of the whole folder may also bring along a file that nothing
        reads.
        """
        found: list[str] = []
        for path in {**self.files, **self.stage.written_configs}:
            if not path.endswith("/pip.conf") or path in known:
                continue
            parent = posixpath.basename(posixpath.dirname(path))
            if parent in ("pip", ".pip") or "env" in parent or path in self.stage.written_configs:
                text = self.read(path) or ""
                if _is_invalid(text) or indexes.read_pip_options([text], {}):
                    found.append(path)
        return found


def _is_invalid(configuration: str) -> bool:
    """Returns whether the text of a pip configuration file cannot be parsed."""
    try:
        indexes.parse_configuration(configuration)
    except ValueError:
        return True
    return False
