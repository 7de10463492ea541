"""Finds the assertions in a Locust file and its modules, and tells their failures from those of libraries."""

import ast
import traceback
from functools import cache
from pathlib import Path
from types import CodeType
from typing import Final

from faultlab.load.service.errors import Source

HELPER_PREFIX: Final = "assert"
"""A library's function with such a name asserts for its caller: `assertEqual`, `assert_allclose`."""


@cache
def assertions_in(file: str) -> dict[int, str]:
    """Returns the code of each assertion, for each of its lines. Empty if the file cannot be parsed."""
    try:
        tree = ast.parse(Path(file).read_bytes())
    except (OSError, SyntaxError, ValueError, RecursionError):
        return {}
    found: dict[int, str] = {}
    for node in ast.walk(tree):
        if isinstance(node, ast.If) and any(map(_always_fails, node.body)):
            # `if lost: raise AssertionError` passes without getting to its second line.
            found[node.test.lineno] = f"if {ast.unparse(node.test)}"
        elif isinstance(node, ast.stmt) and _is_assertion(node):
            for line in range(node.lineno, (node.end_lineno or node.lineno) + 1):
                found[line] = ast.unparse(node)
    return found


@cache
def has_assertion(code: CodeType) -> bool:
    """Whether this function has an assertion of its own."""
    lines = assertions_in(code.co_filename)
    return any(line in lines for _, _, line in code.co_lines())


def has_any_assertion(source: Source) -> bool:
    return any(assertions_in(str(file)) for file in (source.file, *source.root.rglob("*.py")))


def failed_assertion(error: BaseException, source: Source) -> str | None:
    """Returns the code of the user's assertion that raised this error; None for any other error.

    An AssertionError from within a library is about that library, and says nothing about the service.
    """
    if not isinstance(error, AssertionError):
        return None
    callee = None
    for frame, line in reversed(list(traceback.walk_tb(error.__traceback__))):
        file = frame.f_code.co_filename
        if source.has(file):
            is_own = callee is None or callee.startswith(HELPER_PREFIX)
            return assertions_in(file).get(line, "an assertion") if is_own else None
        callee = frame.f_code.co_name
    return None


def _is_assertion(statement: ast.stmt) -> bool:
    match statement:
        case ast.Assert():
            return True
        case ast.Expr(ast.Call(ast.Name(name) | ast.Attribute(attr=name))):
            return name.startswith(HELPER_PREFIX)
    return _always_fails(statement)


def _always_fails(statement: ast.stmt) -> bool:
    match statement:
        case ast.Raise(ast.Name("AssertionError") | ast.Call(ast.Name("AssertionError"))):
            return True
        case ast.Assert(ast.Constant(value)):
            return not value
    return False
