"""`faultlab explain`: what a kind, a field or a check means. Needs no cluster."""

# Imports inside functions are deferred to keep start-up fast.

import json
import textwrap
from collections.abc import Iterator
from typing import Annotated, Final

import typer

from faultlab_cli.errors import CliError
from faultlab_cli.reference import paths
from faultlab_cli.reference.fields import Field, load_kinds
from faultlab_cli.reference.schemas import build_json_schema

_WIDTH: Final = 100
_CHECK_LIST_NAMES: Final = ("checks", "check", "anomalies", "anomaly")


def explain(
    name: Annotated[
        str | None,
        typer.Argument(
            metavar="[NAME]",
            help="A kind (Scenario, scenarios, scn), a field (Scenario.spec.timeline), a check or anomaly "
            "(p99, staleRead), or `checks` for all of those. Without it, the kinds are listed.",
            autocompletion=paths.complete,
        ),
    ] = None,
    recursive: Annotated[
        bool, typer.Option("--recursive", help="Show the names and types of all fields below, as a tree.")
    ] = False,
    schema: Annotated[
        bool,
        typer.Option("--schema", help="Print a JSON Schema for editors: of the kind NAME, or of all kinds."),
    ] = False,
) -> None:
    """Explain a kind, a field or a check; needs no cluster.

    To reach the fields of a fault or system inside a Scenario, name its kind:
    Scenario.spec.timeline.fault.NetworkFault.spec.delay, or just NetworkFault.spec.delay.
    """
    if schema:
        typer.echo(_format_schema(name))
    elif name is None:
        typer.echo("\n".join(_describe_kinds()))
    elif name.lower() in _CHECK_LIST_NAMES:
        typer.echo("\n".join(_describe_checks()))
    elif not paths.find_kind(name.partition(".")[0]) and (check := paths.find_check_name(name)):
        typer.echo("\n".join(_describe_check(check)))
    else:
        typer.echo("\n".join(_describe_field(paths.resolve(name), recursive=recursive)))


def _format_schema(name: str | None) -> str:
    """Returns the JSON Schema of one kind, or of all kinds without a name.

    Raises CliError for the name of a field or a check.
    """
    if name is None:
        return json.dumps(build_json_schema(list(load_kinds().values())), indent=1)
    if paths.find_check_name(name) or (field := paths.resolve(name)).path:
        raise CliError("a schema describes whole manifests: write a kind, such as Scenario, or no name")
    return json.dumps(build_json_schema([field.kind]), indent=1)


def _wrap(text: str, indent: int, label: str = "") -> str:
    """Wraps text at an indentation, with `label` in the margin of the first line."""
    first = label.ljust(indent)
    return textwrap.fill(
        text, _WIDTH, initial_indent=first, subsequent_indent=" " * indent, break_on_hyphens=False
    )


def _describe_kinds() -> Iterator[str]:
    """Yields the lines of a table of all kinds, with their short names and descriptions."""
    yield f"{'KIND':20}{'SHORT':10}DESCRIPTION"
    for kind in load_kinds().values():
        yield _wrap(kind.root.description, 30, f"{kind.name:20}{','.join(kind.short_names)} ")
    yield "\n`faultlab explain Scenario.spec` shows fields, and `faultlab explain checks` the checks."


def _describe_checks() -> Iterator[str]:
    """Yields the lines of a list of all checks by group, each with its question and anomaly."""
    from faultlab_cli.reference.checks import GROUPS, explain_checks

    width = max(map(len, explain_checks())) + 4
    for group in GROUPS:
        yield group
        for name, explanation in explain_checks().items():
            if explanation.group == group:
                anomaly = f" Anomaly: {explanation.check.anomaly}." if explanation.check.anomaly else ""
                yield _wrap(explanation.check.question + anomaly, width, f"  {name}")
        yield ""
    yield "`faultlab explain NAME` says more about one."


def _describe_check(name: str) -> Iterator[str]:
    """Yields the lines that explain one check, given its name or the name of its anomaly."""
    from faultlab_cli.reference.checks import find_check

    explanation = find_check(name)
    if name != explanation.check.name:
        yield f"ANOMALY: {name}"
        yield _wrap(f"A scenario that expects it passes only if the check {explanation.check.name} fails.", 4)
        yield ""
    yield f"CHECK: {explanation.check.name}"
    yield _wrap(f"{explanation.check.question} {explanation.check.details}", 4)
    yield ""
    for label, text in explanation.list_facts():
        yield _wrap(text.replace("`", ""), 19, f"{label}:")


def _describe_field(field: Field, *, recursive: bool) -> Iterator[str]:
    """Yields the lines that explain a field, its children and its rules.

    With `recursive`, a tree of names and types replaces the children and rules.
    """
    yield f"KIND:     {field.kind.name}"
    yield f"VERSION:  {field.kind.api_version}"
    if field.path:
        yield f"FIELD:    {'.'.join(field.path)} {_format_type(field)}"
    yield "\nDESCRIPTION:"
    yield from _describe_values(field)
    if field.nested_kinds:
        yield "\nKINDS:"
        yield _wrap(", ".join(kind.name for kind in field.nested_kinds), 4)
        yield f"    For the fields of one: faultlab explain {field.nested_kinds[0].name}.spec"
    if field.children:
        yield "\nFIELDS:"
    if recursive:
        for descendant in field.walk():
            indent = "  " * (len(descendant.path) - len(field.path))
            yield f"{indent}{descendant.name} {_format_type(descendant)}"
        return
    for child in field.children.values():
        yield f"  {child.name} {_format_type(child)}"
        yield from _describe_values(child)
        yield ""
    if field.rules:
        yield ("" if field.children else "\n") + "RULES (a manifest that breaks one gets this message):"
        yield from (_wrap(rule, 4, "  - ") for rule in field.rules)


def _format_type(field: Field) -> str:
    """Returns the field's type in angle brackets, followed by `-required-` if the field is."""
    return f"<{field.type}>" + (" -required-" if field.required else "")


def _describe_values(field: Field) -> Iterator[str]:
    """Yields the lines with a field's description, default, allowed values and limits."""
    yield _wrap(field.description, 4)
    facts = {"Default": field.default, "One of": ", ".join(field.values), "Limits": "; ".join(field.limits)}
    yield from (_wrap(f"{label}: {text}", 4) for label, text in facts.items() if text)
