"""Finds the assertions in a Locust file and its modules, and tells their failures from those of libraries.

The process of a user's client uses this module too, so it imports only the standard library.
"""

import ast
import traceback
from collections import defaultdict
from collections.abc import Callable
from functools import cache
from pathlib import Path
from types import CodeType, TracebackType
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from faultlab.load.service.errors import UserCode

HELPER_PREFIX: Final = "assert"
"""A library's function with such a name asserts for its caller: `assertEqual`, `assert_allclose`."""


@cache
def parse_nodes(file: str) -> tuple[ast.AST, ...]:
    """Returns all nodes of the file's syntax tree; none if it cannot be parsed."""
    try:
        return tuple(ast.walk(ast.parse(Path(file).read_bytes())))
    except OSError, SyntaxError, ValueError, RecursionError:
        return ()


@cache
def find_assertions(file: str) -> dict[int, str]:
    """Maps each line of each assertion in the file to that assertion's code."""
    code_by_line: dict[int, str] = {}
    for node in parse_nodes(file):
        if isinstance(node, ast.If) and any(map(_always_fails, node.body)):
            # `if lost: raise AssertionError` passes without getting to its second line.
            code_by_line[node.test.lineno] = f"if {ast.unparse(node.test)}"
        elif isinstance(node, ast.stmt) and _is_assertion(node):
            for line in range(node.lineno, (node.end_lineno or node.lineno) + 1):
                code_by_line[line] = ast.unparse(node)
    return code_by_line


@cache
def find_assertion_start(file: str, line: int) -> int:
    """Returns the first line of the assertion that has this line, or else the line itself."""
    for node in parse_nodes(file):  # An `if` comes before the statements in it.
        if isinstance(node, ast.If) and any(
            _always_fails(statement) and _has_line(statement, line) for statement in node.body
        ):
            return node.test.lineno
        if isinstance(node, ast.stmt) and _is_assertion(node) and _has_line(node, line):
            return node.lineno
    return line


@cache
def find_tuple_assertions(file: str) -> frozenset[int]:
    """Returns the lines of assertions like `assert (total == 3, "lost")`, which cannot fail."""
    lines: set[int] = set()
    for node in parse_nodes(file):
        if isinstance(node, ast.Assert) and isinstance(node.test, ast.Tuple) and node.test.elts:
            lines.update(range(node.lineno, (node.end_lineno or node.lineno) + 1))
    return frozenset(lines)


@cache
def has_assertion(code: CodeType) -> bool:
    """Whether this function has an assertion of its own."""
    lines = find_assertions(code.co_filename)
    return any(line in lines for _, _, line in code.co_lines())


def has_any_assertion(source: UserCode) -> bool:
    """Returns whether the Locust file or any Python file sent with it contains an assertion."""
    return any(map(find_assertions, _list_python_files(source)))


@cache
def may_assert(code: CodeType, source: UserCode) -> bool:
    """Whether this is a function of the user's that has an assertion, or names one that may assert."""
    if not source.contains(code.co_filename):
        return False
    if has_assertion(code) or not _find_asserting_functions(source).isdisjoint(
        (*code.co_names, *code.co_freevars)
    ):
        return True
    return any(may_assert(inner, source) for inner in code.co_consts if isinstance(inner, CodeType))


def find_failed_assertion(
    error: BaseException, is_own_file: Callable[[str], bool], partial_traceback: TracebackType | None = None
) -> str | None:
    """Returns the code of the user's assertion that raised this error; None for any other error.

    An AssertionError from within a library is about that library, and says nothing about the service.
    `partial_traceback` is for an error that is still propagating, and has no traceback of its own yet.
    """
    if not isinstance(error, AssertionError):
        return None
    callee = None
    for frame, line in reversed(list(traceback.walk_tb(partial_traceback or error.__traceback__))):
        file = frame.f_code.co_filename
        if is_own_file(file):
            is_own = callee is None or callee.startswith(HELPER_PREFIX)
            return find_assertions(file).get(line, "an assertion") if is_own else None
        callee = frame.f_code.co_name
    return None


def _list_python_files(source: UserCode) -> list[str]:
    """Returns the paths of the Locust file and of all Python files below the root of the user's code."""
    return [str(file) for file in (source.file, *source.root.rglob("*.py"))]


@cache
def _find_asserting_functions(source: UserCode) -> frozenset[str]:
    """Returns the names of the functions that have an assertion, and of those that directly or indirectly
    call them.
    """
    callers: defaultdict[str, set[str]] = defaultdict(set)
    asserting: set[str] = set()
    for file in _list_python_files(source):
        for function in parse_nodes(file):
            if not isinstance(function, ast.FunctionDef | ast.AsyncFunctionDef):
                continue
            for node in ast.walk(function):
                match node:
                    case ast.Name(name) | ast.Attribute(attr=name):
                        callers[name].add(function.name)
                    case ast.stmt() if _is_assertion(node):
                        asserting.add(function.name)
    pending = list(asserting)
    while pending:
        new = callers[pending.pop()] - asserting
        asserting |= new
        pending += new
    return frozenset(asserting)


def _has_line(statement: ast.stmt, line: int) -> bool:
    """Returns whether the line number lies within the statement's lines."""
    return statement.lineno <= line <= (statement.end_lineno or statement.lineno)


def _is_assertion(statement: ast.stmt) -> bool:
    """Returns whether a statement is an `assert`, calls an assertion helper or raises AssertionError."""
    match statement:
        case ast.Assert():
            return True
        case ast.Expr(ast.Call(ast.Name(name) | ast.Attribute(attr=name))):
            return name.startswith(HELPER_PREFIX)
    return _always_fails(statement)


def _always_fails(statement: ast.stmt) -> bool:
    """Returns whether a statement raises AssertionError, or asserts a false constant."""
    match statement:
        case ast.Raise(ast.Name("AssertionError") | ast.Call(ast.Name("AssertionError"))):
            return True
        case ast.Assert(ast.Constant(value)):
            return not value
    return False
