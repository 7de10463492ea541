"""`--output json|yaml`: prints a command's result for other programs."""

# Imports inside functions are deferred to keep start-up fast.

from enum import StrEnum
from typing import Any


class Output(StrEnum):
    """The values of `--output`."""

    table = "table"
    json = "json"
    yaml = "yaml"


def print_document(document: Any, output: Output) -> None:
    """Prints plain data or msgspec Structs on standard output, as YAML or else as JSON."""
    import msgspec
    import typer

    from faultlab_cli.terminal.escaping import escape_json

    if output is Output.yaml:
        typer.echo(to_yaml(msgspec.to_builtins(document)), nl=False)
    else:
        typer.echo(escape_json(msgspec.json.format(msgspec.json.encode(document), indent=2).decode()))


def to_yaml(document: Any) -> str:
    """Returns the document as YAML, keeping the order of keys and any non-ASCII characters."""
    import yaml

    return yaml.safe_dump(document, sort_keys=False, allow_unicode=True)
