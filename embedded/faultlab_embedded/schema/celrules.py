"""Validates a CRD's CEL rules before they are applied to any object.

Types are not inferred, so a rule that adds a number to a string fails only when it is evaluated. Fields of
`self` that the schema does not have are found here.
"""

import re
from collections.abc import Iterable
from typing import Any

from faultlab_embedded.schema.cel import RULES
from faultlab_embedded.schema.celexpressions import compile_expression, escape
from faultlab_embedded.schema.structural import EMBEDDED, PRESERVE, Schema
from faultlab_embedded.store.errors import FieldError

_REASONS = ("FieldValueDuplicate", "FieldValueForbidden", "FieldValueInvalid", "FieldValueRequired")
_ANY_SELF = re.compile(r"\b(?:self|oldSelf)\b")
_FIELD_OF_SELF = re.compile(r"\b(?:self|oldSelf)\.([A-Za-z_][A-Za-z0-9_]*)\b(?!\s*\()")
_STRING_LITERAL = re.compile(r"""'(?:[^'\\]|\\.)*'|"(?:[^"\\]|\\.)*\"""")


def check_rules(schema: Schema, path: str) -> Iterable[FieldError]:
    """Yields the errors in the rules of a schema and of all schemas below it."""
    for index, rule in enumerate(schema.get(RULES) or ()):
        yield from _check(rule, schema, f"{path}.{RULES}[{index}]")
    for name, child in (schema.get("properties") or {}).items():
        yield from check_rules(child, f"{path}.properties[{name}]")
    for name in ("items", "additionalProperties"):
        if isinstance(schema.get(name), dict):
            yield from check_rules(schema[name], f"{path}.{name}")


def _check(rule: dict[str, Any], schema: Schema, where: str) -> Iterable[FieldError]:
    """Yields the errors in the definition of one CEL validation rule."""
    text = rule.get("rule") or ""
    message = rule.get("message") or ""
    if not text.strip():
        yield FieldError.required(f"{where}.rule", "rule is not specified")
    if "\n" in message.strip():
        yield FieldError.invalid(f"{where}.message", message, "must not contain line breaks")
    if rule.get("reason") and rule["reason"] not in _REASONS:
        yield FieldError.not_supported(f"{where}.reason", rule["reason"], _REASONS)
    if not text.strip():
        return
    for field in ("rule", "messageExpression"):
        problem = _find_compile_error(rule.get(field) or "", schema)
        if problem is not None:
            yield FieldError.invalid(f"{where}.{field}", _to_go_struct(rule), problem)
            return


def _find_compile_error(text: str, schema: Schema) -> str | None:
    """Returns the message for a rule's syntax error or undefined field, or None if there is neither."""
    if not text:
        return None
    try:
        compile_expression(text)
    except ValueError as error:
        return f"compilation failed: ERROR: <input>: Syntax error: {error}"
    return _find_undefined_field(text, schema)


def _find_undefined_field(text: str, schema: Schema) -> str | None:
    """Returns Kubernetes' error for a field of `self` that the schema cannot have, or None."""
    open_ended = schema.get(PRESERVE) or schema.get(EMBEDDED) or "additionalProperties" in schema
    if schema.get("type") != "object" or open_ended:
        return None
    field_names = {escape(name) for name in schema.get("properties") or ()}
    blanked = _STRING_LITERAL.sub(lambda literal: " " * len(literal.group()), text)
    if not _ANY_SELF.search(blanked):
        return None
    for match in _FIELD_OF_SELF.finditer(blanked):
        name = match.group(1)
        if name not in field_names and name not in ("apiVersion", "kind", "metadata"):
            column = match.start(1)
            dots = "." * (column - 1)
            compiler_error = f"ERROR: <input>:1:{column}: undefined field '{name}'"
            return f"compilation failed: {compiler_error}\n | {text}\n | {dots}^"
    return None


def _to_go_struct(rule: dict[str, Any]) -> dict[str, Any]:
    """Returns a rule as Go prints its ValidationRule struct."""
    return {
        "Rule": rule.get("rule") or "",
        "Message": rule.get("message") or "",
        "MessageExpression": rule.get("messageExpression") or "",
        "Reason": rule.get("reason"),
        "FieldPath": rule.get("fieldPath") or "",
        "OptionalOldSelf": rule.get("optionalOldSelf"),
    }
