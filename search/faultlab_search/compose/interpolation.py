"""Expands variables as Compose does, and stops once a project grows beyond the limits of a manifest. Pure."""

import re
from collections.abc import Iterator, Mapping
from typing import Any, Final

from faultlab_kube.errors import InputError
from faultlab_kube.parsing import MAX_BYTES, MAX_VALUES

Variables = Mapping[str, str]

_ASSIGNMENT: Final = re.compile(
    r"""#.*|([-\w.\[\]]+)[^\S\n]*(?:[=:][^\S\n]*(?:(["'])((?:\\[\s\S]|[^\\])*?)\2|(.*)))?"""
)
"""A comment of an env file, or a name with a quoted value, a plain value or none."""
_TOKEN: Final = re.compile(r"\$(\w+)|\$\{(\w+)(:?)([-+?]?)|\$\$?|\}|[^$}]+", re.ASCII)
"""`$NAME`, the beginning of `${NAME:-default}`, or other text."""


class Interpolator:
    """Expands the files of one project. Raises InputError if they are too large together."""

    def __init__(self) -> None:
        self._values = 0
        self._characters = 0

    def expand(self, value: Any, variables: Variables) -> Any:
        """Returns a copy of a parsed value, with the variables in its strings replaced."""
        self._values += 1
        if self._values > MAX_VALUES:
            raise InputError(f"the project has more than {MAX_VALUES:,} values")
        if isinstance(value, dict):
            return {key: self.expand(inner, variables) for key, inner in value.items()}
        if isinstance(value, list):
            return [self.expand(inner, variables) for inner in value]
        return self._substitute(_TOKEN.finditer(value), variables) if isinstance(value, str) else value

    def add_env_file(self, text: str, variables: dict[str, str], fixed: Variables) -> None:
        """Adds the assignments of an env file to `variables`, except those to names in `fixed`."""
        for assignment in _ASSIGNMENT.finditer(text):
            name, quote, value, plain = assignment.groups()
            if plain is not None:
                value = plain.partition(" #")[0].strip()
            elif quote == "'":
                value = value.replace("$", "$$")
            if value is not None:
                variables[name] = fixed.get(name, self.expand(value, variables))

    def _substitute(self, tokens: Iterator[re.Match[str]], variables: Variables, end: str = "") -> str:
        """Returns the text of the tokens up to `end`. Each part is counted before they are joined."""
        parts = []
        for token in tokens:
            if token[0] == end:
                break
            bare, braced, colon, operator = token.groups()
            part = token[0].replace("$$", "$")
            if bare or braced:
                part = variables.get(bare or braced, "")
            if braced:
                alternative = self._substitute(tokens, variables, "}")
                is_set = bool(part) if colon else braced in variables
                if operator == ("+" if is_set else "-"):
                    part = alternative
            self._characters += len(part)
            if self._characters > MAX_BYTES:
                raise InputError(f"the project has more than {MAX_BYTES >> 20} MiB once it is expanded")
            parts.append(part)
        return "".join(parts)
