"""Applies JSON merge patches (RFC 7396), so that reading a run needs no Kubernetes client."""

from collections.abc import Mapping
from typing import Any


def apply_merge_patch(document: Mapping[str, Any], patch: Mapping[str, Any]) -> dict[str, Any]:
    """Returns a copy of the document with the patch merged in recursively. A None removes its field."""
    result = {**document, **patch}
    for field, value in patch.items():
        if isinstance(value, Mapping):
            before = document.get(field)
            result[field] = apply_merge_patch(before if isinstance(before, Mapping) else {}, value)
    return {field: value for field, value in result.items() if value is not None}
