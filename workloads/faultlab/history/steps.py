"""Recognizes transactions by their value, a list of steps, since Jepsen's workloads give them any `f`.

| workload | `f` | value |
|---|---|---|
| Elle, Maelstrom | `txn`, or none | `[[r, x, null], [append, y, 1]]` |
| long fork | `read`, `write` | `[[r, x, null], [r, y, null]]` |
| Knossos' multi-register | `txn` | `[[read, x, null], [write, y, 1]]` |
| any of them under `jepsen.independent` | | `[group, steps]`; each group has keys of its own |
"""

from typing import Any

_FUNCTIONS = {"r": "r", "read": "r", "w": "w", "write": "w", "append": "append"}


def has_steps(value: Any) -> bool:
    """Whether the value begins as a transaction does. Its model refuses a later step that is malformed."""
    if type(value) is not list or not value:
        return False
    match value[1] if _is_grouped(value) else value:
        case [[str(f), _, _], *_]:
            return f in _FUNCTIONS
    return False


def list_keys(value: Any) -> list[tuple[str, Any]]:
    """Returns a transaction's group and keys as written, as `("group", x)` and `("step", x)`; empty for other
    values.
    """
    if not has_steps(value):
        return []
    groups, steps = ([("group", value[0])], value[1]) if _is_grouped(value) else ([], value)
    return groups + [("step", step[1]) for step in steps if type(step) is list and len(step) == 3]


def to_elle_format(value: Any) -> Any:
    """Returns the steps with the functions `r`, `w` and `append`. Keys of a group become `group.key`."""
    if type(value) is not list:
        return value
    group, steps = value if _is_grouped(value) else (None, value)
    return [_normalize_step(step, group) for step in steps]


def _is_grouped(value: list[Any]) -> bool:
    """Returns whether a transaction's value has the form `[group, steps]`."""
    return len(value) == 2 and isinstance(value[0], int | str) and type(value[1]) is list


def _normalize_step(step: Any, group: int | str | None) -> Any:
    """Returns a step with Elle's name for its function, and with any group as a prefix of its key."""
    match step:
        case [str(f), key, value] if group is not None or f in ("read", "write"):
            return [_FUNCTIONS.get(f, f), key if group is None else f"{group}.{key}", value]
    return step
