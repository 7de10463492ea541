"""Tells from the reads of a new object which states its job goes through without faults. Does no I/O."""

import re
from collections.abc import Mapping, Sequence
from typing import Any

from faultlab.load.api_audit import extract_state


def _is_word(value: Any) -> bool:
    return isinstance(value, str) and bool(re.fullmatch("[A-Za-z_-]{1,40}", value))


def can_show_progress(values: Mapping[str, Any]) -> bool:
    """Returns whether an object has a field that work may yet change: a word, null or false."""
    return any(value is None or value is False or _is_word(value) for value in values.values())


def list_states(readings: Sequence[Mapping[str, Any]]) -> list[dict[str, Any]]:
    """Returns the states in an object's successive values, of which the last is the end of its job.

    The list is empty if the object shows no job. A status is best. Without one, a job ends by setting a
    field. Counters and times mark nothing.
    """
    if not readings:
        return []
    first = readings[0]
    last = readings[-1]
    statuses = [
        name
        for name, value in last.items()
        if _is_word(value) and _is_word(first.get(name)) and first[name] != value
    ]
    end = extract_state(last, statuses)
    states = []
    for values in readings:
        state = extract_state(values, statuses)
        if state not in states and not end.items() <= state.items():
            states.append(state)
    return [*states, end] if states else []
