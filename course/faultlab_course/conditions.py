"""A lesson's `when`: a small expression over facts and settings, such as `write_gap_ms < fault_ms / 2`.

It has names, numbers, quoted text, `true` and `false`; `+ - * /`; `< <= == != >= >`, also chained;
`in (a, b)` and `not in`; `and`, `or`, `not`; `abs`, `min`, `max`; and `has(name)`, whether the run has that
fact. Python's parser reads it, and Python never runs it.

Students choose settings and seeds, so a fixed answer key would sooner or later contradict the run.
"""

import ast
import functools
import operator
from collections.abc import Callable, Mapping
from typing import Any, Final

from faultlab_course.errors import CourseError, MissingFact
from faultlab_course.run import Value

MAX_LENGTH: Final = 300

_CONSTANTS: Final = {"true": True, "false": False}
_FUNCTIONS: Final[dict[str, Callable[..., Any]]] = {"abs": abs, "min": min, "max": max}
_OPERATORS: Final[dict[type[ast.AST], Callable[..., Any]]] = {
    ast.Add: operator.add,
    ast.Sub: operator.sub,
    ast.Mult: operator.mul,
    ast.Div: operator.truediv,
    ast.USub: operator.neg,
    ast.Not: operator.not_,
    ast.Lt: operator.lt,
    ast.LtE: operator.le,
    ast.Eq: operator.eq,
    ast.NotEq: operator.ne,
    ast.GtE: operator.ge,
    ast.Gt: operator.gt,
    ast.In: lambda value, values: value in values,
    ast.NotIn: lambda value, values: value not in values,
}
_STRUCTURE: Final = (ast.BoolOp, ast.And, ast.Or, ast.BinOp, ast.UnaryOp, ast.Compare, ast.Tuple, ast.Load)


def find_names(condition: str) -> set[str]:
    """Returns the facts and settings that a condition reads. Raises CourseError if it is invalid."""
    return _collect_names(_parse(condition)) - _CONSTANTS.keys() if condition else set()


def is_true(condition: str, values: Mapping[str, Value]) -> bool:
    """Evaluates a condition. An empty condition is true, and one that divides by zero is false.

    Raises MissingFact if it reads a name without a value, and CourseError if it mixes text and numbers.
    """
    try:
        return not condition or bool(_evaluate(_parse(condition), {**values, **_CONSTANTS}))
    except ZeroDivisionError:
        return False
    except TypeError as error:
        raise CourseError(f"cannot evaluate `{condition}`: {error}") from error


@functools.lru_cache(maxsize=4096)
def _parse(condition: str) -> ast.expr:
    """Returns a condition's syntax tree. Raises CourseError if it is too long, invalid or not allowed."""
    if len(condition) > MAX_LENGTH:
        raise CourseError(f"a condition has at most {MAX_LENGTH} characters")
    try:
        tree = ast.parse(" ".join(condition.split()), mode="eval").body
    except (SyntaxError, ValueError) as error:
        raise CourseError(f"`{condition}` is not a condition, such as `lost_writes > 0`") from error
    for node in ast.walk(tree):
        if not _is_allowed(node):
            fragment = ast.unparse(node) or type(node).__name__
            raise CourseError(f"`{condition}`: a condition cannot contain `{fragment}`")
    return tree


def _is_allowed(node: ast.AST) -> bool:
    """Returns whether a condition may contain this kind of syntax node, ignoring its children."""
    match node:
        case ast.Constant(value):
            return isinstance(value, bool | int | float | str)
        case (
            ast.Name() | ast.Attribute(ast.Name()) | ast.Call(ast.Name("has"), [ast.Name() | ast.Attribute()])
        ):
            return True
        case ast.Call(ast.Name(function)):
            return function in _FUNCTIONS
    return isinstance(node, _STRUCTURE) or type(node) in _OPERATORS


def _collect_names(node: ast.AST) -> set[str]:
    """Returns the facts and settings that an expression names, without the functions that it calls."""
    if isinstance(node, ast.Name | ast.Attribute):
        return {ast.unparse(node)}
    children = node.args if isinstance(node, ast.Call) else ast.iter_child_nodes(node)
    names: set[str] = set()
    for child in children:
        names |= _collect_names(child)
    return names


def _evaluate(node: ast.expr, values: Mapping[str, Value]) -> Any:
    """Returns the value of a condition's expression. Raises MissingFact for a name that `values` lacks."""
    match node:
        case ast.Constant(value):
            return value
        case ast.Tuple(elements):
            return [_evaluate(element, values) for element in elements]
        case ast.BoolOp(kind, operands):
            combine = all if isinstance(kind, ast.And) else any
            return combine(_evaluate(term, values) for term in operands)
        case ast.UnaryOp(sign, operand):
            return _OPERATORS[type(sign)](_evaluate(operand, values))
        case ast.BinOp(left, arithmetic, right):
            terms = [_evaluate(left, values), _evaluate(right, values)]
            if not all(isinstance(term, int | float) for term in terms):
                raise TypeError("arithmetic needs numbers")
            return _OPERATORS[type(arithmetic)](*terms)
        case ast.Compare(first, relations, others):
            terms = [_evaluate(side, values) for side in (first, *others)]
            return all(
                _OPERATORS[type(relation)](terms[i], terms[i + 1]) for i, relation in enumerate(relations)
            )
        case ast.Call(ast.Name("has"), [fact]):
            return ast.unparse(fact) in values
        case ast.Call(ast.Name(function), arguments):
            return _FUNCTIONS[function](*(_evaluate(argument, values) for argument in arguments))
    name = ast.unparse(node)
    if name not in values:
        raise MissingFact(name)
    return values[name]
