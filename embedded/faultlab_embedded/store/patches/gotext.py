"""Values as Go's `%v` prints them, which is how some errors of kube-apiserver show them."""

from typing import Any


def format_go_value(value: Any) -> str:
    """Formats a value like Go's `%v`: `map[a:1 b:[x y]]`, with sorted keys and no quotes."""
    if isinstance(value, dict):
        return "map[" + " ".join(f"{key}:{format_go_value(value[key])}" for key in sorted(value)) + "]"
    if isinstance(value, list):
        return "[" + " ".join(map(format_go_value, value)) + "]"
    if isinstance(value, bool):
        return "true" if value else "false"
    return "<nil>" if value is None else str(value)
