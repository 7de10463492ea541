"""Finds the strings that Python code assigns to a secret's name, also inside a list, a call or an `or`."""

import ast
import re
from collections.abc import Iterator
from itertools import accumulate
from typing import Final

from faultlab.masking.masker import Masker, Span, is_secret_metadata_name

MAX_SOURCE_LENGTH: Final = 262_144
"""The limit in characters.

Parsing holds Python's global lock, and the operator has leases to renew meanwhile.
"""
_LOGINS: Final = frozenset({"BasicAuth", "DigestAuth", "HTTPBasicAuth", "HTTPDigestAuth", "HTTPProxyAuth"})
"""Classes that take a user and a password."""
_WRAPPERS: Final = frozenset({"Field", "SecretBytes", "SecretStr", "cycle", "deque", "iter"})
"""Calls whose result holds their first argument."""
_SETTERS: Final = frozenset({"add_header", "putenv", "putheader", "setdefault"})
"""Calls that take a name and its value."""
_NAME_OR_URL: Final = re.compile(r"[A-Za-z_]*|\w+://.*")


def find_secret_literals(masker: Masker, source: str) -> list[Span]:
    """Returns the spans of the secret strings in the source as UTF-8, without their quotes.

    It finds none in code that is too long or does not parse.
    """
    if len(source) > MAX_SOURCE_LENGTH:
        return []
    try:
        code = source.encode()
        literals: list[ast.Constant] = []
        for node in ast.walk(ast.parse(source)):
            for value in _iter_secret_expressions(masker, node):
                literals += _iter_string_literals(value)
    except SyntaxError, ValueError, RecursionError, MemoryError:
        return []
    line_starts = [0, *accumulate(map(len, code.splitlines(keepends=True)))]
    spans: set[Span] = set()
    for literal in literals:
        start = line_starts[literal.lineno - 1] + literal.col_offset
        end = line_starts[(literal.end_lineno or literal.lineno) - 1] + (literal.end_col_offset or 0)
        quoted = code[start:end].lstrip(b"bBrRuU")
        quote = quoted[:3] if quoted.startswith((b'"""', b"'''")) else quoted[:1]
        if quote[:1] in (b'"', b"'") and quoted.endswith(quote):
            spans.add((end - len(quoted) + len(quote), end - len(quote)))
    return sorted(spans)


def _iter_secret_expressions(masker: Masker, node: ast.AST) -> Iterator[ast.expr]:
    """Yields the expressions that this statement or call treats as secrets: a value assigned to a secret's
    name, paired with one or given as its default, or the second argument of a login.
    """
    if isinstance(node, ast.BoolOp | ast.IfExp):
        choices = node.values if isinstance(node, ast.BoolOp) else [node.body, node.orelse]
        if any(masker.is_secret(_get_name_or_key(choice)) for choice in choices):
            yield node
    elif isinstance(node, ast.List | ast.Tuple):
        yield from _iter_paired_secret(masker, node.elts, is_certain=False)
        for element in node.elts:
            if isinstance(element, ast.List | ast.Tuple):
                yield from _iter_paired_secret(masker, element.elts, is_certain=True)
    elif isinstance(node, ast.Call) and _get_name(node.func) in _SETTERS:
        yield from _iter_paired_secret(masker, node.args, is_certain=True)
    elif isinstance(node, ast.Call) and _get_name(node.func) in _LOGINS:
        yield from node.args[1:2]
    elif isinstance(node, ast.Assign | ast.AnnAssign) and node.value is not None:
        for target in node.targets if isinstance(node, ast.Assign) else [node.target]:
            pairs = [(target, node.value)]
            if isinstance(target, ast.Tuple) and isinstance(node.value, ast.Tuple):
                pairs = list(zip(target.elts, node.value.elts, strict=False))
            for name, value in pairs:
                is_collection = isinstance(value, ast.List | ast.Tuple | ast.Set | ast.Dict)
                if (masker.is_list_of_secrets if is_collection else masker.is_secret)(_get_name(name)):
                    yield value


def _iter_paired_secret(masker: Masker, pair: list[ast.expr], *, is_certain: bool) -> Iterator[ast.expr]:
    """Yields the value of a pair such as `("x-api-key", "a1")`.

    Unless it `is_certain` to be a name and a value, it may be two names, as in `("password", "email")`.
    """
    if len(pair) == 2 and masker.is_secret(_get_text(pair[0])):
        text = _get_text(pair[1])
        if is_certain or not text or not _NAME_OR_URL.fullmatch(text):
            yield pair[1]


def _iter_string_literals(node: ast.expr) -> Iterator[ast.Constant]:
    """Yields the string and bytes literals that may become the expression's value or a part of it.

    Of a pair, which is taken for a user and a password, only the second counts.
    """
    parts: list[ast.expr] = []
    if isinstance(node, ast.Constant) and isinstance(node.value, str | bytes):
        yield node
    elif isinstance(node, ast.Tuple) and len(node.elts) == 2:
        parts = node.elts[1:]  # A user and a password.
    elif isinstance(node, ast.List | ast.Tuple | ast.Set):
        parts = node.elts
    elif isinstance(node, ast.BoolOp):
        parts = node.values
    elif isinstance(node, ast.Dict):
        parts = [value for key, value in zip(node.keys, node.values, strict=True) if not _is_ordinary(key)]
    elif isinstance(node, ast.IfExp):
        parts = [node.body, node.orelse]
    elif isinstance(node, ast.Call) and _get_name(node.func) in _WRAPPERS:
        parts = [*node.args[:1], *(keyword.value for keyword in node.keywords if keyword.arg == "default")]
    for part in parts:
        yield from _iter_string_literals(part)


def _is_ordinary(key: ast.expr | None) -> bool:
    """Whether this key among credentials is that of a user, an address or the like."""
    return isinstance(key, ast.Constant) and is_secret_metadata_name(str(key.value))


def _get_text(node: ast.expr) -> str:
    """Returns the value of a string literal, or an empty string for any other expression."""
    return node.value if isinstance(node, ast.Constant) and isinstance(node.value, str) else ""


def _get_name_or_key(node: ast.expr) -> str:
    """Returns the name of a variable, or the key in a lookup such as `os.getenv("A")` or `settings["a"]`."""
    if isinstance(node, ast.Call) and node.args and _get_name(node.func) in ("get", "getenv"):
        return _get_text(node.args[0])
    return _get_text(node.slice) if isinstance(node, ast.Subscript) else _get_name(node)


def _get_name(node: ast.expr) -> str:
    """Returns the name of a variable or attribute, or an empty string for any other expression."""
    if isinstance(node, ast.Attribute):
        return node.attr
    if isinstance(node, ast.Name):
        return "pwd" if node.id == "PWD" else node.id  # Only a shell's PWD is the working directory.
    return ""
