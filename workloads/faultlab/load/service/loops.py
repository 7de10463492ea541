"""Tells a loop that retries from one that goes through items, by the code of a Locust file."""

import ast
from functools import cache

from faultlab.load.service.assertions import parse_nodes


@cache
def classify_enclosing_loops(file: str, line: int) -> tuple[bool, ...]:
    """Returns, for each loop around this line, whether it can end because an attempt has succeeded."""
    are_retries: list[bool] = []
    for node in parse_nodes(file):
        if not isinstance(node, ast.While | ast.For | ast.ListComp | ast.SetComp | ast.DictComp):
            continue
        if node.lineno <= line <= (node.end_lineno or node.lineno):
            are_retries.append(
                isinstance(node, ast.While) or (isinstance(node, ast.For) and _ends_early(node))
            )
    return tuple(are_retries)


def _ends_early(loop: ast.For) -> bool:
    """Returns whether a `for` loop has a `break` or `return`, or is a retry library's loop of attempts."""
    for node in ast.walk(loop):
        if isinstance(node, ast.Break | ast.Return):
            return True
        # `for attempt in Retrying(): with attempt:`, as tenacity and stamina have it.
        if isinstance(node, ast.withitem) and ast.unparse(node.context_expr) == ast.unparse(loop.target):
            return True
    return False
