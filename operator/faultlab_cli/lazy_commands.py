"""A group whose commands are imported when they are asked for, so that each start pays for one of them."""

from collections.abc import Iterator, Mapping
from importlib import import_module
from typing import Any

import typer
from typer.core import TyperGroup

from faultlab_cli.terminal.broken_pipe import detect_broken_pipe

Sections = Mapping[str, Mapping[str, str]]
"""Headings of the help page, each with its commands by name: `module:attribute` within this package, which is
a function with typer's annotations or a Typer with commands of its own."""

SETTINGS: dict[str, Any] = {"help_option_names": ["-h", "--help"], "max_content_width": 110}
PLAIN: dict[str, Any] = {
    "add_completion": False,
    "pretty_exceptions_enable": False,
    "rich_markup_mode": None,
    "context_settings": SETTINGS,
}
"""Settings shared by every Typer. Boxes around the help would take more time to import than all else
together."""

COMPLETED: dict[str, Any] = {**PLAIN, "add_completion": True}
"""Settings of the top-level Typer: with the options that tell a shell how to complete commands."""

MAX_LINE = 200
"""Characters of a command's first sentence on the help page, where it may take two lines."""


class Commands(Mapping[str, Any]):
    """click's commands by name, each made at its first use."""

    def __init__(self, sections: Sections) -> None:
        self._targets = {name: target for section in sections.values() for name, target in section.items()}
        self._made: dict[str, Any] = {}

    def __getitem__(self, name: str) -> Any:
        if name not in self._made:
            self._made[name] = _command(name, self._targets[name])
        return self._made[name]

    def __iter__(self) -> Iterator[str]:
        return iter(self._targets)

    def __len__(self) -> int:
        return len(self._targets)


def _command(name: str, target: str) -> Any:
    module, _, attribute = target.partition(":")
    found = getattr(import_module(f"{__package__}.{module}"), attribute)
    if not isinstance(found, typer.Typer):
        alone = typer.Typer(**PLAIN)
        alone.command(name)(found)
        found = alone
    command = typer.main.get_command(found)
    command.name = name
    return command


def group(sections: Sections) -> type[TyperGroup]:
    """A typer group of these commands, with what they share at their end."""

    class Lazy(TyperGroup):
        def __init__(self, **settings: Any) -> None:
            super().__init__(**settings)
            self.commands = Commands(sections)  # type: ignore[assignment]

        def list_commands(self, _ctx: Any) -> list[str]:
            """Lists the commands in help page order."""
            return list(self.commands)

        def format_commands(self, _ctx: Any, formatter: Any) -> None:
            """Each section under its heading."""
            column = max(map(len, self.commands))
            for heading, names in sections.items():
                with formatter.section(heading):
                    lines = [self.commands[name].get_short_help_str(MAX_LINE) for name in names]
                    formatter.write_dl(
                        [(name.ljust(column), line) for name, line in zip(names, lines, strict=True)]
                    )

        def invoke(self, ctx: Any) -> Any:
            """Runs the command that was asked for."""
            with detect_broken_pipe():
                return super().invoke(ctx)

    return Lazy
