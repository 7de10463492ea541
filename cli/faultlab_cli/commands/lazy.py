"""A command group that imports each command on first use, so that a start only pays for one command."""

from collections.abc import Iterator, Mapping
from typing import Any

import typer
from typer.core import TyperGroup, TyperOption

from faultlab.add_ons import import_target
from faultlab_cli.terminal.broken_pipe import detect_broken_pipe

Sections = Mapping[str, Mapping[str, str]]
"""Maps each heading of the help page to its commands, and each command's name to its `module:attribute`.

The attribute is a function with typer's annotations, or a Typer with commands of its own.
"""

CONTEXT_SETTINGS: dict[str, Any] = {"help_option_names": ["-h", "--help"], "max_content_width": 110}
TYPER_SETTINGS: dict[str, Any] = {
    "add_completion": False,
    "pretty_exceptions_enable": False,
    "rich_markup_mode": None,
    "context_settings": CONTEXT_SETTINGS,
}
"""Settings shared by every Typer. They turn off rich's help boxes, whose import would dominate start-up."""

ROOT_TYPER_SETTINGS: dict[str, Any] = {**TYPER_SETTINGS, "add_completion": True}
"""Settings of the top-level Typer, which also has the options for shell completion."""

MAX_SHORT_HELP_LENGTH = 200
"""The length limit of a command's first sentence on the help page, where it may take two lines."""


class LazyCommands(Mapping[str, Any]):
    """Maps names to click commands, and loads each command on first use."""

    def __init__(self, sections: Sections) -> None:
        self._targets: dict[str, str] = {}
        for section in sections.values():
            self._targets.update(section)
        self._loaded: dict[str, Any] = {}

    def __getitem__(self, name: str) -> Any:
        if name not in self._loaded:
            self._loaded[name] = _load_command(name, self._targets[name])
        return self._loaded[name]

    def __iter__(self) -> Iterator[str]:
        return iter(self._targets)

    def __len__(self) -> int:
        return len(self._targets)


def _load_command(name: str, target: str) -> Any:
    """Imports the function or Typer app at `MODULE:ATTRIBUTE`, and returns it as the named command."""
    app = import_target(target)
    if not isinstance(app, typer.Typer):
        wrapper = typer.Typer(**TYPER_SETTINGS)
        wrapper.command(name)(app)
        app = wrapper
    command = typer.main.get_command(app)
    command.name = name
    _refuse_repeated_options(command)
    return command


class _DeferredConversion:
    """Converts a parameter's value only if it does not have the right type yet.

    typer converts with pydantic, whose import takes as long as all of a small command.
    """

    def __init__(self, parameter: Any) -> None:
        self._get_conversion = parameter.get_runtime_param

    def coerce(self, value: Any, param: Any, ctx: Any) -> Any:
        """Returns the value as the command's function takes it."""
        kind = param.type_descriptor
        if value is None:
            return None
        if not kind.is_variadic and type(value) is kind.annotation:
            return value
        if kind.is_variadic and all(type(item) is kind.item_type for item in value):
            return list(value)
        return self._get_conversion().coerce(value, param=param, ctx=ctx)


def _defer_conversion(command: Any, ctx: Any) -> None:
    """Gives each parameter of the command a `_DeferredConversion`."""
    for parameter in command.get_params(ctx):
        conversion = _DeferredConversion(parameter)
        parameter.get_runtime_param = lambda conversion=conversion: conversion


def _refuse_repeated_options(command: Any) -> None:
    """Makes a command and its subcommands refuse different values of an option that takes one.

    Click would silently drop all but the last.
    """
    parse_args = command.parse_args
    single = [
        option
        for option in command.params
        if isinstance(option, TyperOption) and not (option.multiple or option.is_flag or option.count)
    ]

    def parse_once(ctx: Any, args: list[str]) -> Any:
        for option in single:
            option.multiple = True
        parser = command.make_parser(ctx)  # This one keeps all values.
        for option in single:
            option.multiple = False
        values = parser.parse_args(list(args))[0]
        for option in single:
            if len(set(values.get(option.name, ()))) > 1 and not ctx.resilient_parsing:
                name = max(option.opts, key=len)
                ctx.fail(f"{name} takes one value, and is repeated: leave all but one out")
        _defer_conversion(command, ctx)
        return parse_args(ctx, args)

    command.parse_args = parse_once
    for subcommand in getattr(command, "commands", {}).values():
        _refuse_repeated_options(subcommand)


def build_group_class(sections: Sections) -> type[TyperGroup]:
    """Returns a typer group class that imports these commands on first use and lists them by section.

    The group also handles a closed output pipe for all of them.
    """

    class Lazy(TyperGroup):
        def __init__(self, **settings: Any) -> None:
            super().__init__(**settings)
            self.commands = LazyCommands(sections)  # type: ignore[assignment]

        def parse_args(self, ctx: Any, args: list[str]) -> list[str]:
            """Parses the group's own options."""
            _defer_conversion(self, ctx)
            return super().parse_args(ctx, args)

        def list_commands(self, _ctx: Any) -> list[str]:
            """Lists the commands in help page order."""
            return list(self.commands)

        def format_commands(self, _ctx: Any, formatter: Any) -> None:
            """Lists each section's commands under its heading."""
            column = max(map(len, self.commands))
            for heading, names in sections.items():
                with formatter.section(heading):
                    lines = [self.commands[name].get_short_help_str(MAX_SHORT_HELP_LENGTH) for name in names]
                    formatter.write_dl(
                        [(name.ljust(column), line) for name, line in zip(names, lines, strict=True)]
                    )

        def invoke(self, ctx: Any) -> Any:
            """Runs the selected command, and turns a closed output pipe into OutputClosed."""
            with detect_broken_pipe():
                return super().invoke(ctx)

    return Lazy
