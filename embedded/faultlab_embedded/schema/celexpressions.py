"""Compiles and evaluates CEL expressions with cel-python, and converts JSON values for them.

cel-python is slow to import and to set up, so both wait for the first expression.
"""

import re
from functools import lru_cache
from typing import Any

from faultlab_embedded.schema.structural import INT_OR_STRING, Schema

_NO_FIELD = re.compile(r"no such member in mapping: '(.*)'")
_PRECEDENCE_LEVELS = frozenset(
    ("expr", "conditionalor", "conditionaland", "relation", "addition", "multiplication", "unary", "member")
)
"""The rules of cel-python's grammar whose value is that of their child, if they have only one."""


def evaluate(text: str, activation: dict[str, Any]) -> tuple[Any, str | None]:
    """Evaluates a CEL expression with the variables in `activation`.

    Returns (value, None), or (None, error text) if the evaluation fails. Raises ValueError for a syntax
    error.
    """
    import celpy

    try:
        result = compile_expression(text).evaluate(activation)
    except celpy.CELEvalError as error:
        return None, _describe_error(error)
    if isinstance(result, celpy.celtypes.BoolType):
        return bool(result), None
    return result, None


def _describe_error(error: Exception) -> str:
    """Describes an evaluation error, in Kubernetes' wording where that is known."""
    cause = error.__cause__
    while cause is not None and cause.__cause__ is not None:
        cause = cause.__cause__
    if isinstance(cause, IndexError) and cause.args:
        return f"index out of bounds: {cause.args[0]}"
    if isinstance(cause, KeyError) and cause.args:
        return f"no such key: {cause.args[0]}"
    if isinstance(cause, ZeroDivisionError):
        return "division by zero"
    text = str(error.args[0] if error.args else error).partition(" (in activation")[0]
    return _NO_FIELD.sub(r"no such key: \1", text)


class CelOptional:
    """The `oldSelf` of a rule with optionalOldSelf, which supports hasValue(), value() and orValue(other)."""

    def __init__(self, held: Any) -> None:
        self.held = held
        """The wrapped value; None for an empty optional."""


@lru_cache(maxsize=512)
def compile_expression(text: str) -> Any:
    """Returns the compiled expression. Raises ValueError for a syntax error."""
    import celpy

    environment = _get_environment()
    try:
        return environment.program(_collapse_tree(environment.compile(text)), functions=_FUNCTIONS)
    except celpy.CELParseError as error:
        raise ValueError(str(error.args[0] if error.args else error)) from error


def _collapse_tree(tree: Any) -> Any:
    """Returns a parse tree without the nodes that only pass on their child's value. Changes it in place.

    The parser puts a node for each level of precedence above every operand. Four nodes in five are of that
    kind, and the interpreter would visit them all.
    """
    while tree.data in _PRECEDENCE_LEVELS and len(tree.children) == 1:
        tree = tree.children[0]
    if tree.data != "member_object":  # For `Type{field: 1}` the interpreter relies on the full tree.
        tree.children = [
            child if isinstance(child, str) else _collapse_tree(child) for child in tree.children
        ]
    return tree


@lru_cache(maxsize=1)
def _get_environment() -> Any:
    """Returns the shared cel-python environment, which is imported and created on first use."""
    import celpy

    # The interpreted runner: the compiled one of 0.5 gets `!has(...)` wrong.
    return celpy.Environment()


def _has_value(optional: Any) -> Any:
    """Implements CEL's `hasValue()`: returns whether the optional holds a value."""
    from celpy import celtypes

    return celtypes.BoolType(optional.held is not None)


def _get_value(optional: Any) -> Any:
    """Implements CEL's `value()`: returns the optional's value, or raises CELEvalError if it is empty."""
    from celpy import CELEvalError

    if optional.held is None:
        raise CELEvalError("optional.none() dereference")
    return optional.held


_FUNCTIONS = {
    "hasValue": _has_value,
    "value": _get_value,
    "orValue": lambda optional, other: other if optional.held is None else optional.held,
}


def to_cel(value: Any, schema: Schema | None) -> Any:
    """Converts a JSON value to CEL's types. The schema decides the types of numbers and strings."""
    from celpy import celtypes

    schema = schema or {}
    if value is None:
        return None
    if isinstance(value, bool):
        return celtypes.BoolType(value)
    if isinstance(value, int | float):
        return _number_to_cel(value, schema)
    if isinstance(value, str):
        return _text_to_cel(value, schema.get("format"))
    if isinstance(value, list):
        items = schema.get("items")
        return _get_list_type()(
            [to_cel(element, items if isinstance(items, dict) else None) for element in value]
        )
    return _object_to_cel(value, schema)


def _number_to_cel(value: float, schema: Schema) -> Any:
    """Returns a CEL int or double as the schema declares. A number beyond int64 is always a double."""
    from celpy import celtypes

    if not -(2**63) <= value < 2**63:
        return celtypes.DoubleType(str(value))  # Go also decodes a number beyond int64 as a float.
    if schema.get(INT_OR_STRING):
        return celtypes.IntType(value)
    declared = schema.get("type")
    if declared == "integer" or (declared != "number" and isinstance(value, int)):
        return celtypes.IntType(int(value))
    return celtypes.DoubleType(value)


def _object_to_cel(value: dict[str, Any], schema: Schema) -> Any:
    """Returns the object as a CEL map, in which the names of declared properties are escaped."""
    from celpy import celtypes

    properties = schema.get("properties") or {}
    additional = schema.get("additionalProperties")
    additional_schema = additional if isinstance(additional, dict) else None
    fields: dict[Any, Any] = {}
    for key, inner in value.items():
        if key in properties:
            fields[celtypes.StringType(escape(key))] = to_cel(inner, properties[key])
        else:
            fields[celtypes.StringType(key)] = to_cel(inner, additional_schema)
    return celtypes.MapType(fields)


@lru_cache(maxsize=1)
def _get_list_type() -> Any:
    """Returns a CEL list class that checks its index. Python's lists would accept -1 for the last item."""
    from celpy import celtypes

    class List(celtypes.ListType):  # type: ignore[misc]
        def __getitem__(self, index: Any) -> Any:
            if isinstance(index, int) and not 0 <= index < len(self):
                raise IndexError(int(index))
            return super().__getitem__(index)

    return List


def _text_to_cel(value: str, string_format: str | None) -> Any:
    """Returns a CEL timestamp, duration or string, depending on the schema's string format."""
    from celpy import celtypes

    if string_format == "date-time":
        return celtypes.TimestampType(value)
    if string_format == "duration":
        return celtypes.DurationType(value)
    return celtypes.StringType(value)


_KEYWORDS = frozenset(
    [
        "true",
        "false",
        "null",
        "in",
        "as",
        "break",
        "const",
        "continue",
        "else",
        "for",
        "function",
        "if",
        "import",
        "let",
        "loop",
        "package",
        "namespace",
        "return",
        "var",
        "void",
        "while",
    ]
)


@lru_cache(maxsize=1024)
def escape(name: str) -> str:
    """Escapes a property name as a CEL identifier, by Kubernetes' rules."""
    if name in _KEYWORDS:
        return f"__{name}__"
    for plain, escaped in (
        ("__", "__underscores__"),
        (".", "__dot__"),
        ("-", "__dash__"),
        ("/", "__slash__"),
    ):
        name = name.replace(plain, escaped)
    return name
