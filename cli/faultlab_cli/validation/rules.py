"""Evaluates the CEL rules of a schema, as far as the manifest's other mistakes allow."""

import re
from collections.abc import Iterator, Sequence

from faultlab_cli.reference.fields import VALIDATIONS, Schema, find_pattern
from faultlab_cli.validation.mistakes import Cause, FieldPath, Mistake, starts_with
from faultlab_cli.validation.structure import Node
from faultlab_embedded.schema.celexpressions import evaluate, to_cel
from faultlab_embedded.schema.celreads import select_fields_read_by
from faultlab_embedded.schema.validation import validate


def find_broken_rules(nodes: Sequence[Node], unreliable: Sequence[FieldPath]) -> list[Mistake]:
    """Returns a mistake for each rule that a node breaks.

    A rule that reads one of the `unreliable` fields is skipped, as it would only repeat that field's mistake.
    So is a rule that cannot be evaluated here, which is left to the API server.
    """
    mistakes = []
    unreliable = list(unreliable)
    # Inner fields first: the rules around a field rely on the field's own rules.
    for node in sorted(nodes, key=lambda node: -len(node.path)):
        unreliable_below = [path[len(node.path) :] for path in unreliable if starts_with(path, node.path)]
        for rule in node.schema.get(VALIDATIONS, ()):
            expression = rule["rule"]
            names = set(re.findall(r"\.(\w+)", expression))
            if "oldSelf" in expression or any(_is_read(path, names) for path in unreliable_below):
                continue
            if _is_broken(rule, node):
                inputs = tuple((*node.path, *path) for path in _iter_read_fields(node.value, names))
                message = rule.get("message") or f"must satisfy {expression}"
                mistakes.append(Mistake(node.path, message, Cause.BROKEN_RULE, inputs=inputs))
                if not isinstance(node.value, dict | list):
                    unreliable.append(node.path)
    return mistakes


def _is_broken(rule: Schema, node: Node) -> bool:
    """Returns whether the node violates a CEL rule. A rule that cannot be evaluated counts as kept."""
    if pattern := find_pattern({VALIDATIONS: [rule]}):  # Many rules are of this form, and CEL is slow.
        return bool(validate(node.value, {"pattern": pattern[0]}))
    try:
        value = to_cel(select_fields_read_by(rule["rule"], node.value), node.schema)
        result, _ = evaluate(rule["rule"], {"self": value})
    except ValueError, TypeError:  # A newer cluster's syntax, or a value of the wrong type.
        return False
    return result is False


def _is_read(path: FieldPath, names: set[str]) -> bool:
    """Returns whether a rule that selects these field names may read the field."""
    return all(isinstance(step, int) or step in names for step in path)


def _iter_read_fields(value: object, names: set[str]) -> Iterator[FieldPath]:
    """Yields the path of each innermost field that a rule which selects these names may read."""
    children: list[tuple[str | int, object]] = []
    if isinstance(value, dict):
        children = [(name, child) for name, child in value.items() if name in names]
    elif isinstance(value, list):
        children = list(enumerate(value))
    if not children:
        yield ()
    for step, child in children:
        for path in _iter_read_fields(child, names):
            yield (step, *path)
