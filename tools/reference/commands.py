"""The page of commands, from what each declares. typer's own rendering differs between its versions."""

import inspect
from collections.abc import Iterator
from enum import Enum
from typing import Any, Final

import typer
from typer.utils import get_params_from_function

from faultlab.systems.raft.simulation.rule_table import GUARDS, load_counterexamples
from faultlab_cli.main import COMMANDS, app
from reference.markdown import anchor, blocks, code, prose, slug, table, text
from reference.shared import list_shared

Row = tuple[str, str, str]
Command = Any
Parameter = Any
"""click's classes, of which newer versions of typer have private copies."""
_BOUNDS: Final = (("at least", "min"), ("at most", "max"))
_OUTPUT_FORMATS: Final = ["table", "json", "yaml"]
"""The usual values of `--output`, which the page's introduction gives once."""


def page() -> str:
    top = typer.main.get_command(app).commands
    overview = []
    sections = []
    owners: dict[Row, str] = {}
    for heading, names in COMMANDS.items():
        links = [f"[{code(name)}](#{slug('faultlab', name)})" for name in names]
        overview.append((heading, ", ".join(links)))
        sections.append(f"## {heading}")
        for name in names:
            for path, command in walk(f"faultlab {name}", top[name]):
                sections.append(_section(path, command, owners))
    return blocks(prose("commands"), table(("topic", "commands"), overview), *sections)


def walk(name: str, command: Command) -> Iterator[tuple[str, Command]]:
    """Yields the command and its subcommands, unless they are hidden, each with its full name."""
    if command.hidden:
        return
    yield name, command
    for word, below in sorted(getattr(command, "commands", {}).items()):
        yield from walk(f"{name} {word}", below)


def parameters(command: Command) -> list[Parameter]:
    return [parameter for parameter in command.params if not parameter.hidden]


def help_of(command: Command, parameter: Parameter) -> str:
    """Returns the help from the declaration, since an old typer with a new click loses that of arguments."""
    declared = get_params_from_function(inspect.unwrap(command.callback))
    return getattr(declared[parameter.name].default, "help", None) or ""


def _is_option(parameter: Parameter) -> bool:
    return bool(parameter.param_type_name == "option")


def _paragraphs(command: Command) -> list[str]:
    return inspect.cleandoc(command.help or "").split("\n\n")


def _section(name: str, command: Command, owners: dict[Row, str]) -> str:
    """The heading's own anchor is the command's. `owners` collects the first command with each option."""
    shown = parameters(command)
    usage = [name, "[OPTIONS]"] if any(map(_is_option, shown)) else [name]
    usage += [_argument(parameter) for parameter in shown if not _is_option(parameter)]
    if hasattr(command, "commands"):
        usage.append("[COMMAND]" if command.invoke_without_command else "COMMAND")
    rows = []
    shared = []
    for parameter in shown:
        row = (_format_names(parameter), _default(parameter), _describe_parameter(command, parameter))
        if not _is_option(parameter):
            rows.append(row)
            continue
        option = max(parameter.opts, key=len)
        own_anchor = anchor(name, "option", option)
        owner = owners.setdefault(row, name)
        if owner == name:
            rows.append((own_anchor + row[0], *row[1:]))
        else:
            link = f"{own_anchor}[{code(option)}](#{slug(owner, 'option', option)})"
            shared.append((owner, link + (" (**required**)" if parameter.required else "")))
    return blocks(
        f"### {name}",
        f"```text\n{' '.join(usage)}\n```",
        *map(_paragraph, _paragraphs(command)),
        table(("argument or option", "default", "description"), rows) if rows else "",
        list_shared(shared),
        *map(_paragraph, inspect.cleandoc(command.epilog or "").split("\n\n")),
        _raft_rules() if name == "faultlab sim raft" else "",
    )


def _raft_rules() -> str:
    found = load_counterexamples()
    rows = [
        (code(rule), text(guard.does), text(guard.without), found[rule].breaks, str(found[rule].seed))
        for rule, guard in GUARDS.items()
    ]
    heads = ("rule", "the guard", "what breaks without it", "found as", "seed")
    return blocks(prose("raft-rules"), table(heads, rows))


def _paragraph(lines: str) -> str:
    """click keeps the lines of a paragraph that begins with a backspace."""
    if lines.startswith("\b"):
        return "```text\n" + lines.removeprefix("\b").strip("\n") + "\n```"
    return text(lines)


def _argument(parameter: Parameter) -> str:
    word = (parameter.metavar or parameter.name.upper()).strip("[]")
    if parameter.nargs == -1 and "..." not in word:
        word = word.replace("]", "").replace("[", "") + "..."
    if word.count("[") != word.count("]"):
        return str(parameter.metavar)
    return word if parameter.required else f"[{word}]"


def _format_names(parameter: Parameter) -> str:
    if not _is_option(parameter):
        return code(_argument(parameter))
    names = sorted(parameter.opts, key=len, reverse=True)
    value = "" if parameter.is_flag or parameter.count else f" {parameter.metavar or _placeholder(parameter)}"
    spellings = [names[0] + value, *names[1:], *parameter.secondary_opts]
    return ", ".join(map(code, spellings))


def _placeholder(parameter: Parameter) -> str:
    kind = parameter.type_descriptor
    if kind.item_type in (int, float):
        return "N"
    return "PATH" if kind.is_path else max(parameter.opts, key=len).lstrip("-").upper()


def _default(parameter: Parameter) -> str:
    if parameter.required:
        return "**required**"
    if isinstance(parameter.show_default, str):
        return text(parameter.show_default)
    value = parameter.default.value if isinstance(parameter.default, Enum) else parameter.default
    if isinstance(value, bool):
        spellings = parameter.opts if value else parameter.secondary_opts
        return code(spellings[0]) if spellings else ""
    if not parameter.show_default or not isinstance(value, str | int | float) or value == "":
        return ""
    return code(f"{value:g}" if isinstance(value, float) else str(value))


def _describe_parameter(command: Command, parameter: Parameter) -> str:
    lines = [text(help_of(command, parameter))]
    choices = [getattr(choice, "value", choice) for choice in parameter.type_descriptor.choices or ()]
    if choices and choices != _OUTPUT_FORMATS:
        lines.append(f"One of {', '.join(map(code, choices))}.")
    limits = {label: getattr(parameter, bound) for label, bound in _BOUNDS}
    if stated := [f"{label} {limit:,.15g}" for label, limit in limits.items() if _is_notable(limit)]:
        lines.append(f"*Limits:* {', '.join(stated)}.")
    if parameter.multiple and "repeat" not in lines[0].lower():
        lines.append("Can be repeated.")
    if parameter.envvar:
        lines.append(f"*Environment:* {code(parameter.envvar)}.")
    return "<br>".join(lines)


def _is_notable(limit: float | None) -> bool:
    """Returns whether there is a limit, other than the largest integer that JSON can carry."""
    return limit is not None and limit < 2**53 - 1
