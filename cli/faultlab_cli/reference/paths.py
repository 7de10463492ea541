"""Resolves and completes paths such as `Scenario.spec.timeline.fault.NetworkFault.spec.delay`."""

import difflib
from collections.abc import Iterable, Sequence
from typing import Final

from faultlab_cli.errors import CliError
from faultlab_cli.reference.fields import SCENARIO, Field, Kind, load_kinds

MAX_STEPS: Final = 32


def find_kind(word: str) -> Kind | None:
    """Returns the kind with this name, plural or short name, in any case; or None."""
    return next((kind for kind in load_kinds().values() if kind.has_name(word)), None)


def find_check_name(word: str) -> str | None:
    """Returns the correct spelling of the check or anomaly that matches the word in any case; or None."""
    return next((name for name in list_check_names() if name.lower() == word.lower()), None)


def list_check_names() -> list[str]:
    """Returns the names of all checks and anomalies from the CRD, as importing their code takes a second."""
    entry = load_kinds()[SCENARIO].root.children["spec"].children["expect"].children
    return [*entry["check"].values, *entry["anomaly"].values]


def resolve(path: str) -> Field:
    """Returns the field at a dotted path. Raises CliError, with suggestions, if there is none."""
    first, *steps = _split_path(path)
    kind = find_kind(first)
    if kind is None:
        suggestion = _suggest(first, [*load_kinds(), *list_check_names()])
        raise CliError(f"there is no kind or check {first!r}; {suggestion}`faultlab explain` lists them")
    if len(steps) > MAX_STEPS:
        raise CliError(f"a path has at most {MAX_STEPS} fields")
    return _descend(kind.root, steps[len(_group_prefix(steps, kind)) :])


def complete(incomplete: str) -> list[str]:
    """Returns the shell completions for a kind, a check or a path of fields."""
    before, dot, last = incomplete.rpartition(".")
    if dot:
        try:
            field = resolve(before)
        except CliError:
            return []
        names = [*field.children, *(kind.name for kind in field.nested_kinds)]
    else:
        names = [*load_kinds(), "checks", *(list_check_names() if last else ())]
    return [f"{before}{dot}{name}" for name in names if name.lower().startswith(last.lower())]


def _split_path(path: str) -> list[str]:
    """Splits a path and drops its indexes, so that one from an error message works: `spec.timeline[0].at`."""
    steps = (step.partition("[")[0] for step in path.strip().split("."))
    return [step for step in steps if step and not step.isdigit()] or [path]


def _group_prefix(steps: Sequence[str], kind: Kind) -> list[str]:
    """Returns the leading steps that only spell the API group, as in `scenarios.faultlab.dev`."""
    group = kind.group.split(".")
    return group if list(steps[: len(group)]) == group else []


def _descend(field: Field, steps: Sequence[str]) -> Field:
    """Returns the field that the steps lead to from `field`. Raises CliError with suggestions."""
    if not steps:
        return field
    step, *rest = steps
    for kind in field.nested_kinds:
        if kind.has_name(step):
            return _resolve_in_spec(kind, rest) if rest else kind.root
    if field.nested_kinds and step.lower() == "spec" and rest:
        return _resolve_in_nested_spec(field, rest)
    for name, child in field.children.items():
        if name.lower() == step.lower():
            return _descend(child, rest)
    if not field.children:
        raise CliError(f"{field.full_name} has no fields to explain: its type is {field.type}")
    suggestion = _suggest(step, [*field.children, *(kind.name for kind in field.nested_kinds)])
    if not suggestion and (
        matches := [descendant for descendant in field.walk() if descendant.name.lower() == step.lower()]
    ):
        suggestion = f"did you mean {min(matches, key=lambda descendant: len(descendant.path)).full_name}? "
    raise CliError(f"{field.full_name} has no field {step!r}; {suggestion}it has {', '.join(field.children)}")


def _resolve_in_spec(kind: Kind, steps: Sequence[str]) -> Field:
    """Resolves the steps within the kind's `spec`. They may begin with `spec`, or leave it out."""
    return _descend(kind.root.children["spec"], steps[1:] if steps and steps[0].lower() == "spec" else steps)


def _resolve_in_nested_spec(manifest: Field, steps: Sequence[str]) -> Field:
    """Returns the field that the steps lead to in the `spec` of a manifest that may have several kinds.

    The first step may name the kind. Raises CliError if no kind has the field, or if its schema depends on
    the kind.
    """
    step, *rest = steps
    for kind in manifest.nested_kinds:
        if kind.has_name(step):
            return _resolve_in_spec(kind, rest)
    specs = [kind.root.children["spec"] for kind in manifest.nested_kinds]
    matches: list[Field] = []
    for spec in specs:
        matches += [child for name, child in spec.children.items() if name.lower() == step.lower()]
    if not matches and step in manifest.children["spec"].children:  # Only a nested manifest has this field.
        return _descend(manifest.children["spec"], steps)
    if not matches:
        field_names: set[str] = set()
        for spec in specs:
            field_names.update(spec.children)
        suggestion = _suggest(step, field_names)
        names = ", ".join(kind.name for kind in manifest.nested_kinds)
        raise CliError(
            f"{manifest.full_name}.spec has no field {step!r} in any kind; {suggestion}its kinds: {names}"
        )
    if all(match.schema == matches[0].schema for match in matches):
        return _descend(matches[0], rest)
    choices = ", ".join(".".join([match.full_name, *rest]) for match in matches)
    raise CliError(f"the meaning of {matches[0].name} depends on the kind: ask for one of {choices}")


def _suggest(word: str, names: Iterable[str]) -> str:
    """Returns a `did you mean` question with the names closest to the word, or an empty string."""
    spellings = {name.lower(): name for name in names}
    similar = difflib.get_close_matches(word.lower()[:100], sorted(spellings), n=2, cutoff=0.7)
    return f"did you mean {' or '.join(spellings[name] for name in similar)}? " if similar else ""
