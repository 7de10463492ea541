"""Targets of the form `{hitBy: timeline.0}`: the members that an earlier fault of the timeline hit. Pure.

Only a Scenario knows them. It creates the fault with `members` in their place.
"""

import copy
import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any, Final

SidePath = tuple[str | int, ...]

_REFERENCE: Final = re.compile(r"timeline\.(0|[1-9][0-9]{0,3})")
_SIDE_FIELDS: Final = ("target", "of", "towards", "with", "sharedWith")
_OTHER_CHOICES: Final = ("role", "part", "members", "labels", "follow")


def list_references(spec: Mapping[str, Any]) -> list[int]:
    """Returns the indexes of the timeline entries that a fault's spec names with `hitBy`."""
    indexes = (_parse_reference(side["hitBy"]) for _, side in _iter_sides(spec))
    return sorted({index for index in indexes if index is not None})


def replace_references(spec: Mapping[str, Any], choose: Callable[[int], Mapping[str, Any]]) -> dict[str, Any]:
    """Returns a copy of a fault's spec in which each `hitBy` is replaced.

    `choose` gets the index of the named entry, and returns the fields that select its members.
    """
    replaced = copy.deepcopy(dict(spec))
    for _, side in list(_iter_sides(replaced)):
        if "hitBy" not in side:  # YAML aliases make two sides one object.
            continue
        for field in _OTHER_CHOICES:
            side.pop(field, None)
        side.update(choose(_parse_reference(side.pop("hitBy")) or 0))
    return replaced


def choose_placeholder(index: int) -> dict[str, Any]:
    """Returns a stand-in for an entry's members, with which a fault can be validated before the run."""
    return {"members": [f"hit-by-{index}"]}


def find_reference_errors(timeline: Sequence[Any], index: int) -> Iterator[tuple[SidePath, str]]:
    """Yields each wrong `hitBy` of entry `index`, as its path in the fault's spec and a message.

    The timeline is given as it was written, and may be malformed.
    """
    for path, side in _iter_sides(_get_fault_spec(timeline[index])):
        if others := [field for field in _OTHER_CHOICES if side.get(field)]:
            yield (*path, "hitBy"), f"hitBy chooses the members: leave {' and '.join(others)} out"
        elif problem := _describe_wrong_reference(timeline, index, _parse_reference(side["hitBy"])):
            yield (*path, "hitBy"), problem


def _describe_wrong_reference(timeline: Sequence[Any], index: int, named: int | None) -> str:
    """Returns why entry `index` cannot target the members of entry `named`, or an empty string if it can."""
    advice = "name an earlier entry, such as timeline.0" if index else "the first entry needs another target"
    if named is None:
        return f"not an entry of the timeline: {advice}"
    if named >= len(timeline):
        return f"there is no timeline.{named}, since entries count from 0: {advice}"
    if named == index:
        return f"timeline.{named} is this entry itself: {advice}"
    if named > index:
        return f"timeline.{named} is a later entry: {advice}"
    if _begins_later(timeline[named], timeline[index]):
        return f"timeline.{named} begins later than this entry: write an `at` that is not before its own"
    topology = _get_fault_spec(timeline[named]).get("topology")
    if isinstance(topology, dict) and topology.get("type") == "majoritiesRing":
        return f"timeline.{named} is a majoritiesRing, which has no cut-off side: write members or a role"
    return ""


def _begins_later(entry: Any, other: Any) -> bool:
    """Returns whether the entry's `at` is after the other's. False if either is malformed."""
    # Imported late, because the CLI validates manifests before it loads pydantic.
    from faultlab_operator.resources.duration import Duration

    try:
        return Duration(entry["at"]).ms > Duration(other["at"]).ms
    except KeyError, TypeError, ValueError:
        return False


def _get_fault_spec(entry: Any) -> Mapping[str, Any]:
    """Returns the spec of a timeline entry's fault, which is empty if the entry is malformed."""
    fault = entry.get("fault") if isinstance(entry, dict) else None
    spec = fault.get("spec") if isinstance(fault, dict) else None
    return spec if isinstance(spec, dict) else {}


def _parse_reference(value: Any) -> int | None:
    """Returns the index in `timeline.N`, or None for any other value."""
    match = _REFERENCE.fullmatch(value) if isinstance(value, str) else None
    return None if match is None else int(match[1])


def _iter_sides(spec: Mapping[str, Any]) -> Iterator[tuple[SidePath, dict[str, Any]]]:
    """Yields the sides of a fault's spec that have `hitBy`, with their paths.

    Other fields are not searched, because a label or an HTTP header may have the same name.
    """
    sides: list[tuple[SidePath, Any]] = [((field,), spec.get(field)) for field in _SIDE_FIELDS]
    if isinstance(topology := spec.get("topology"), dict):
        sides += [(("topology", field), topology.get(field)) for field in _SIDE_FIELDS]
    if isinstance(between := spec.get("between"), list):
        sides += [(("between", position), side) for position, side in enumerate(between)]
    for path, side in sides:
        if isinstance(side, dict) and side.get("hitBy") is not None:
            yield path, side
