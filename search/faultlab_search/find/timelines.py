"""Builds, combines and shortens the timelines of Scenarios. Pure."""

import copy
from collections.abc import Iterator, Sequence
from typing import Any, Final

from faultlab_operator.faults.shapes import CATCH_UP_S, Step
from faultlab_operator.resources.duration import Duration

Entry = dict[str, Any]
"""An entry of a Scenario's `timeline`."""

START_S: Final = 1.0
"""The time between the warm-up and the first fault."""


def build_timeline(steps: Sequence[Step]) -> list[Entry]:
    """Returns the timeline of a shape's faults."""
    timeline = []
    for step in steps:
        fault = step.to_manifest()
        if step.follows_first:
            fault["spec"]["target"] = {"hitBy": "timeline.0"}
        timeline.append({"at": _format_seconds(START_S + step.at_s), "fault": fault})
    return timeline


def append_timeline(first: Sequence[Entry], second: Sequence[Entry], delay_s: float) -> list[Entry]:
    """Returns both timelines as one, in which the second begins `delay_s` after the first has begun."""
    appended = copy.deepcopy(list(second))
    for entry in appended:
        entry["at"] = _format_seconds(_get_start_s(entry) + delay_s)
        for side in _find_references(entry):
            side["hitBy"] = f"timeline.{_get_referenced_index(side) + len(first)}"
    return [*first, *appended]


def select_entries(timeline: Sequence[Entry], kept: Sequence[int]) -> list[Entry]:
    """Returns the entries with these indexes as a timeline of their own.

    The time in which only dropped faults were active is cut short. A target that refers to a dropped fault
    becomes that fault's own target.
    """
    selected = {index: copy.deepcopy(timeline[index]) for index in kept}
    for entry in selected.values():
        for side in _find_references(entry):
            while "hitBy" in side and _get_referenced_index(side) not in kept:
                replacement = _get_target(timeline[_get_referenced_index(side)])
                del side["hitBy"]
                side.update(replacement | side)
            if "hitBy" in side:
                side["hitBy"] = f"timeline.{kept.index(_get_referenced_index(side))}"
    cut_s = 0.0
    busy_until_s = None
    follows_dropped = False
    for index in sorted(range(len(timeline)), key=lambda index: _get_start_s(timeline[index])):
        if index not in selected:
            follows_dropped = True
            continue
        start_s = _get_start_s(timeline[index])
        if follows_dropped:
            earliest_s = START_S if busy_until_s is None else busy_until_s + CATCH_UP_S
            cut_s += max(0.0, start_s - earliest_s)
        selected[index]["at"] = _format_seconds(start_s - cut_s)
        busy_until_s = max(busy_until_s or 0.0, _get_end_s(timeline[index]))
        follows_dropped = False
    return list(selected.values())


def get_length_s(timeline: Sequence[Entry]) -> float:
    """Returns the time from the end of the warm-up to the planned end of the last fault."""
    return max(map(_get_end_s, timeline), default=0.0)


def contains_faults(timeline: Sequence[Entry], others: Sequence[Entry]) -> bool:
    """Returns whether the timeline has all the other faults, at any time and for at least as long."""
    return all(any(_covers(entry, other) for entry in timeline) for other in others)


def have_same_faults(first: Sequence[Entry], second: Sequence[Entry]) -> bool:
    """Returns whether the timelines differ at most in the times and lengths of their faults."""
    return list(map(_strip_duration, first)) == list(map(_strip_duration, second))


def _covers(entry: Entry, other: Entry) -> bool:
    """Returns whether the entry has the other entry's fault, for at least as long."""
    is_as_long = _get_end_s(entry) - _get_start_s(entry) >= _get_end_s(other) - _get_start_s(other)
    return is_as_long and _strip_duration(entry) == _strip_duration(other)


def _strip_duration(entry: Entry) -> Entry:
    """Returns the entry's fault without its duration."""
    return {**entry["fault"], "spec": {**entry["fault"]["spec"], "duration": None}}


def _get_start_s(entry: Entry) -> float:
    return Duration(entry["at"]).seconds


def _get_end_s(entry: Entry) -> float:
    """Returns when the last round of the entry's fault is planned to end."""
    spec = entry["fault"]["spec"]
    repeat = spec.get("repeat") or {}
    rounds = int(repeat.get("times", 1))
    gap_s = Duration(repeat.get("gap", "0s")).seconds
    return _get_start_s(entry) + rounds * Duration(spec["duration"]).seconds + (rounds - 1) * gap_s


def _get_target(entry: Entry) -> Entry:
    """Returns a target for the members that the entry's fault hits."""
    spec = entry["fault"]["spec"]
    sides = (spec.get("target"), (spec.get("topology") or {}).get("with"), spec.get("of"))
    by_mode = {"role": "any", "mode": "one"} | {key: spec[key] for key in ("mode", "value") if key in spec}
    return copy.deepcopy(next(filter(None, sides), by_mode))


def _find_references(node: Any) -> Iterator[Entry]:
    """Yields each target below the node that has `hitBy`."""
    if isinstance(node, dict) and "hitBy" in node:
        yield node
    elif isinstance(node, dict | list):
        for child in node.values() if isinstance(node, dict) else node:
            yield from _find_references(child)


def _get_referenced_index(side: Entry) -> int:
    """Returns the N of a target's `hitBy: timeline.N`."""
    return int(side["hitBy"].removeprefix("timeline."))


def _format_seconds(seconds: float) -> str:
    return f"{round(seconds, 3):g}s"
