"""`faultlab explain`: what a kind, a field or a check means. Needs no cluster."""

# Imports inside functions are deferred to keep start-up fast.

import json
import textwrap
from collections.abc import Iterator
from typing import Annotated, Final

import typer

from faultlab_cli.errors import CliError
from faultlab_cli.reference import paths
from faultlab_cli.reference.fields import Field, kinds
from faultlab_cli.reference.schemas import json_schema

_WIDTH: Final = 100
_LISTS_OF_CHECKS: Final = ("checks", "check", "anomalies", "anomaly")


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
        typer.echo(_schema(name))
    elif name is None:
        typer.echo("\n".join(_kinds()))
    elif name.lower() in _LISTS_OF_CHECKS:
        typer.echo("\n".join(_checks()))
    elif not paths.kind_named(name.partition(".")[0]) and (check := paths.check_named(name)):
        typer.echo("\n".join(_check(check)))
    else:
        typer.echo("\n".join(_field(paths.resolve(name), recursive=recursive)))


def _schema(name: str | None) -> str:
    if name is None:
        return json.dumps(json_schema(list(kinds().values())), indent=1)
    if paths.check_named(name) or (field := paths.resolve(name)).path:
        raise CliError("a schema describes whole manifests: write a kind, such as Scenario, or no name")
    return json.dumps(json_schema([field.kind]), indent=1)


def _wrapped(text: str, indent: int, label: str = "") -> str:
    first = label.ljust(indent)
    return textwrap.fill(
        text, _WIDTH, initial_indent=first, subsequent_indent=" " * indent, break_on_hyphens=False
    )


def _kinds() -> Iterator[str]:
    yield f"{'KIND':20}{'SHORT':10}DESCRIPTION"
    for kind in kinds().values():
        yield _wrapped(kind.root.description, 30, f"{kind.name:20}{','.join(kind.short_names)} ")
    yield "\n`faultlab explain Scenario.spec` shows fields, and `faultlab explain checks` the checks."


def _checks() -> Iterator[str]:
    from faultlab_cli.reference.checks import GROUPS, explained

    width = max(map(len, explained())) + 4
    for group in GROUPS:
        yield group
        for name, explanation in explained().items():
            if explanation.group == group:
                anomaly = f" Anomaly: {explanation.check.anomaly}." if explanation.check.anomaly else ""
                yield _wrapped(explanation.check.question + anomaly, width, f"  {name}")
        yield ""
    yield "`faultlab explain NAME` says more about one."


def _check(name: str) -> Iterator[str]:
    from faultlab_cli.reference.checks import by_name

    explanation = by_name(name)
    if name != explanation.check.name:
        yield f"ANOMALY: {name}"
        yield _wrapped(
            f"A scenario that expects it passes only if the check {explanation.check.name} fails.", 4
        )
        yield ""
    yield f"CHECK: {explanation.check.name}"
    yield _wrapped(f"{explanation.check.question} {explanation.check.details}", 4)
    yield ""
    for label, text in explanation.facts():
        yield _wrapped(text.replace("`", ""), 19, f"{label}:")


def _field(field: Field, *, recursive: bool) -> Iterator[str]:
    yield f"KIND:     {field.kind.name}"
    yield f"VERSION:  {field.kind.api_version}"
    if field.path:
        yield f"FIELD:    {'.'.join(field.path)} {_signature(field)}"
    yield "\nDESCRIPTION:"
    yield from _about(field)
    if field.nested_kinds:
        yield "\nKINDS:"
        yield _wrapped(", ".join(kind.name for kind in field.nested_kinds), 4)
        yield f"    For the fields of one: faultlab explain {field.nested_kinds[0].name}.spec"
    if field.children:
        yield "\nFIELDS:"
    if recursive:
        for descendant in field.walk():
            indent = "  " * (len(descendant.path) - len(field.path))
            yield f"{indent}{descendant.name} {_signature(descendant)}"
        return
    for child in field.children.values():
        yield f"  {child.name} {_signature(child)}"
        yield from _about(child)
        yield ""
    if field.rules:
        yield ("" if field.children else "\n") + "RULES (a manifest that breaks one gets this message):"
        yield from (_wrapped(rule, 4, "  - ") for rule in field.rules)


def _signature(field: Field) -> str:
    return f"<{field.type}>" + (" -required-" if field.required else "")


def _about(field: Field) -> Iterator[str]:
    """Yields the lines with a field's description, default, allowed values and limits."""
    yield _wrapped(field.description, 4)
    facts = {"Default": field.default, "One of": ", ".join(field.values), "Limits": "; ".join(field.limits)}
    yield from (_wrapped(f"{label}: {text}", 4) for label, text in facts.items() if text)
