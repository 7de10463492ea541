"""A mistake in a manifest, and the error that lists all of them."""

from collections.abc import Sequence
from dataclasses import dataclass
from enum import Enum, auto
from typing import Final

from faultlab.text import format_count
from faultlab_cli.errors import CliError
from faultlab_cli.terminal.escaping import escape_to_one_line

FieldPath = tuple[str | int, ...]

MAX_MISTAKES: Final = 50
MAX_NAME_LENGTH: Final = 64
"""A longer key is shortened in messages."""


class Cause(Enum):
    UNKNOWN_FIELD = auto()
    MISSING_FIELD = auto()
    WRONG_VALUE = auto()
    BROKEN_RULE = auto()


@dataclass(frozen=True)
class Mistake:
    """Something in a manifest that the API server or the operator would refuse."""

    path: FieldPath
    message: str
    cause: Cause = Cause.WRONG_VALUE
    intended_path: FieldPath | None = None
    """The field that was probably meant, if the mistake is an unknown field."""
    inputs: tuple[FieldPath, ...] = ()
    """The fields that the rule reads, if the mistake is a broken rule."""

    def __str__(self) -> str:
        return f"{format_path(self.path)}: {self.message}" if self.path else self.message


@dataclass(frozen=True)
class Diagnostic:
    """One line of the report: a mistake or a warning, with its location."""

    source: str
    """A file, or an option such as `--set replicas`. Empty if `message` names it."""
    line: int | None
    message: str
    is_warning: bool = False

    def __str__(self) -> str:
        location = self.source if self.line is None else f"{self.source}:{self.line}"
        parts = (location, "warning" if self.is_warning else "", self.message)
        return escape_to_one_line(": ".join(part for part in parts if part))


def format_path(path: FieldPath) -> str:
    """Formats a path as Kubernetes does: `spec.timeline[0].at`."""
    steps = (f"[{step}]" if isinstance(step, int) else f".{step[:MAX_NAME_LENGTH]}" for step in path)
    return "".join(steps).removeprefix(".")


def starts_with(path: FieldPath, prefix: FieldPath) -> bool:
    return path[: len(prefix)] == prefix


def raise_for_mistakes(diagnostics: Sequence[Diagnostic], consequence: str) -> None:
    """Raises a CliError that lists the diagnostics, unless all of them are warnings."""
    diagnostics = list(dict.fromkeys(diagnostics))
    count = sum(not diagnostic.is_warning for diagnostic in diagnostics)
    if not count:
        return
    if len(diagnostics) > MAX_MISTAKES:
        diagnostics = [diagnostic for diagnostic in diagnostics if not diagnostic.is_warning]
    if count > MAX_MISTAKES:
        heading = f"found more than {MAX_MISTAKES} mistakes, so {consequence}. The first {MAX_MISTAKES}:"
    else:
        heading = f"found {format_count(count, 'mistake')}, so {consequence}:"
    raise CliError("\n".join([heading, *map(str, diagnostics[:MAX_MISTAKES])]))
