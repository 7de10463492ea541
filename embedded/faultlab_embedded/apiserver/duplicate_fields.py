"""Finds duplicate fields in a JSON body. Decoders keep the last value, so users should be warned."""

import json
from collections import Counter
from collections.abc import Iterator
from typing import Any

from faultlab_kube.objects import join_path


class _Fields(dict[str, Any]):
    """A decoded JSON object that remembers which of its keys occurred more than once."""

    duplicates: tuple[str, ...] = ()


def find_duplicate_fields(raw: bytes) -> tuple[str, ...]:
    """Returns the paths of duplicate fields, such as `spec.containers[0].name`; none if the JSON is
    malformed.
    """
    has_duplicates = False

    def build_object(pairs: list[tuple[str, Any]]) -> _Fields:
        nonlocal has_duplicates
        obj = _Fields(pairs)
        if len(obj) < len(pairs):
            has_duplicates = True
            counts = Counter(name for name, _ in pairs)
            obj.duplicates = tuple(name for name, count in counts.items() if count > 1)
        return obj

    try:
        value = json.loads(raw, object_pairs_hook=build_object)
    except ValueError, RecursionError:
        return ()
    return tuple(_iter_duplicate_paths(value, "")) if has_duplicates else ()


def _iter_duplicate_paths(value: Any, path: str) -> Iterator[str]:
    """Yields the path of each duplicate field in a decoded value, such as "spec.ports[0].name"."""
    if isinstance(value, _Fields):
        for name in value.duplicates:
            yield join_path(path, name)
        for name, inner in value.items():
            yield from _iter_duplicate_paths(inner, join_path(path, name))
    elif isinstance(value, list):
        for index, inner in enumerate(value):
            yield from _iter_duplicate_paths(inner, f"{path}[{index}]")
