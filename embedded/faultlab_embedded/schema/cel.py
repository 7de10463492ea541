"""Applies the CEL rules of a schema (`x-kubernetes-validations`) to objects, as kube-apiserver does."""

import hashlib
import re
from collections.abc import Iterable
from typing import Any

from faultlab_embedded.schema.celexpressions import CelOptional, evaluate, to_cel
from faultlab_embedded.schema.celreads import select_fields_read_by
from faultlab_embedded.schema.structural import Schema
from faultlab_embedded.schema.validation import NO_FIELD
from faultlab_embedded.store.errors import FieldError
from faultlab_kube.objects import join_path

RULES = "x-kubernetes-validations"
MAX_ERRORS = 100
"""An object that breaks more rules than this is refused with the first ones."""
MAX_CACHED_INPUTS = 128
"""The size of a rule's cache of inputs that passed. The cache is cleared when it is full."""
_OLD_SELF = re.compile(r"\boldSelf\b")
_MISSING = object()


class CelRules:
    """All the CEL rules of one schema. False if there are none."""

    def __init__(self, schema: Schema) -> None:
        self._root = _RuleNode(schema)

    def __bool__(self) -> bool:
        return self._root.has_rules

    def check(self, obj: Any, old: Any = None) -> list[FieldError]:
        """Returns the rule violations of an object, at most MAX_ERRORS.

        `old` is the object that it replaces, or None on create.
        """
        errors: list[FieldError] = []
        before = _MISSING if old is None else _restrict_metadata(old)
        for error in self._root.iter_errors(_restrict_metadata(obj), before, ""):
            errors.append(error)
            if len(errors) >= MAX_ERRORS:
                break
        return errors


def _restrict_metadata(obj: dict[str, Any]) -> dict[str, Any]:
    """Returns the object as rules see it: as in Kubernetes, its metadata has only the name."""
    meta = obj.get("metadata") or {}
    visible = {key: meta[key] for key in ("name", "generateName") if key in meta}
    return {**obj, "metadata": visible}


class _RuleNode:
    """One level of a schema, with its rules and the levels below it."""

    def __init__(self, schema: Schema) -> None:
        self._schema = schema
        self._rules = [_Rule(rule, schema) for rule in schema.get(RULES) or ()]
        self._properties = {
            name: _build_node(child) for name, child in (schema.get("properties") or {}).items()
        }
        self._additional = _build_node(schema.get("additionalProperties"))
        self._items = _build_node(schema.get("items"))
        children = [child for child in (*self._properties.values(), self._additional, self._items) if child]
        self.has_rules = bool(self._rules or children)
        self.has_transition_rules: bool = any(rule.is_transition for rule in self._rules) or any(
            child.has_transition_rules for child in children
        )

    def iter_errors(self, value: Any, old: Any, path: str) -> Iterable[FieldError]:
        """Yields the errors of a value and of everything in it.

        Only transition rules apply to an unchanged field. So a write need not repair what an older schema
        accepted (Kubernetes calls it ratcheting), and a change of the status evaluates few rules of the spec.
        """
        if value is None:
            return
        unchanged = old is not _MISSING and value == old
        if unchanged and not self.has_transition_rules:
            return
        for rule in self._rules:
            if unchanged and not rule.is_transition:
                continue
            error = rule.check(value, old, path)
            if error is not None:
                yield error
        if isinstance(value, dict):
            yield from self._iter_field_errors(value, old, path)
        elif isinstance(value, list) and self._items is not None:
            for index, element in enumerate(value):
                yield from self._items.iter_errors(
                    element, _find_correlated_item(element, old, self._schema), f"{path}[{index}]"
                )

    def _iter_field_errors(self, value: dict[str, Any], old: Any, path: str) -> Iterable[FieldError]:
        """Yields the rule violations in each field of an object, comparing with the field's old value."""
        for key, inner in value.items():
            child = self._properties.get(key, self._additional)
            if child is None:
                continue
            old_inner = old.get(key, _MISSING) if isinstance(old, dict) else _MISSING
            if key in self._properties:
                yield from child.iter_errors(inner, old_inner, join_path(path, key))
            else:
                yield from child.iter_errors(inner, old_inner, f"{path}[{key}]")


def _build_node(schema: object) -> _RuleNode | None:
    """Returns the level for a schema, or None if there is no rule in it or below it."""
    if not isinstance(schema, dict):
        return None
    field = _RuleNode(schema)
    return field if field.has_rules else None


def _find_correlated_item(item: Any, old: Any, schema: Schema) -> Any:
    """Returns the item of the old list that has the same keys, or _MISSING. Only keyed lists correlate."""
    if (
        schema.get("x-kubernetes-list-type") != "map"
        or not isinstance(old, list)
        or not isinstance(item, dict)
    ):
        return _MISSING
    keys = schema.get("x-kubernetes-list-map-keys") or []
    item_keys = [item.get(key) for key in keys]
    for old_item in old:
        if [old_item.get(key) for key in keys] == item_keys:
            return old_item
    return _MISSING


class _Rule:
    """One CEL rule, together with the schema that it is attached to.

    An evaluation takes about a millisecond, and most objects agree in most of the fields that a rule reads.
    So the rule caches a hash of each input that passed.
    """

    def __init__(self, rule: dict[str, Any], schema: Schema) -> None:
        self._rule = rule
        self._schema = schema
        self._text: str = rule["rule"]
        self._passed: set[bytes] = set()
        self.is_transition = _OLD_SELF.search(self._text) is not None

    def check(self, value: Any, old: Any, path: str) -> FieldError | None:
        """Returns why the value breaks the rule, or None.

        A rule that cannot be evaluated is broken. Skips a transition rule that lacks its old value, and any
        other rule whose inputs have not changed.
        """
        inputs = select_fields_read_by(self._text, value)
        old_inputs = None if old is _MISSING else select_fields_read_by(self._text, old)
        if old_inputs is None and self.is_transition and not self._rule.get("optionalOldSelf"):
            return None
        if not self.is_transition and inputs == old_inputs:
            return None
        # repr() tells 1, 1.0 and True apart, as CEL does and == does not.
        digest = hashlib.sha256(repr((inputs, old_inputs)).encode()).digest()
        if digest in self._passed:
            return None
        result, problem = evaluate(self._text, self._build_activation(inputs, old_inputs))
        if result is not True:
            # The message may read fields that the rule does not.
            return self._build_error(
                self._build_activation(value, None if old is _MISSING else old), problem, path
            )
        if len(self._passed) >= MAX_CACHED_INPUTS:
            self._passed.clear()
        self._passed.add(digest)
        return None

    def _build_activation(self, value: Any, old: Any) -> dict[str, Any]:
        """Returns the variables of the expression. `old` is None if there was no value before."""
        activation = {"self": to_cel(value, self._schema)}
        if self._rule.get("optionalOldSelf"):
            activation["oldSelf"] = CelOptional(to_cel(old, self._schema))
        elif old is not None:
            activation["oldSelf"] = to_cel(old, self._schema)
        return activation

    def _build_error(self, activation: dict[str, Any], problem: str | None, path: str) -> FieldError:
        """Returns the field error for a rule that failed, or that `problem` kept from being evaluated."""
        rule = self._rule
        where = path + _to_path_suffix(rule.get("fieldPath", "")) or NO_FIELD
        schema_type = self._schema.get("type", "")
        if problem:
            failure_text = f"{problem} evaluating rule: {rule.get('message') or self._text}"
            return FieldError.invalid(where, schema_type, failure_text)
        reason = rule.get("reason")
        message = _build_message(rule, activation)
        if reason == "FieldValueForbidden":
            return FieldError.forbidden(where, message)
        if reason == "FieldValueRequired":
            return FieldError.required(where, message)
        if reason == "FieldValueDuplicate":
            return FieldError.duplicate(where, schema_type)
        return FieldError.invalid(where, schema_type, message)


def _to_path_suffix(field_path: str) -> str:
    """Returns a rule's `fieldPath` ready to append to a path, with a leading dot if one is needed."""
    if not field_path or field_path.startswith((".", "[")):
        return field_path
    return f".{field_path}"


def _build_message(rule: dict[str, Any], activation: dict[str, Any]) -> str:
    """Returns a failed rule's text: its `messageExpression`, else its `message`, else the rule itself."""
    if rule.get("messageExpression"):
        text, problem = evaluate(rule["messageExpression"], activation)
        if problem is None and isinstance(text, str) and text.strip() and "\n" not in text:
            return str(text)
    return str(rule.get("message") or f"failed rule: {rule['rule']}").strip()
