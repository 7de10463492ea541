"""Printer columns are written in kubectl's dialect of JSONPath, which is not that of RFC 9535."""

from typing import Any

import pytest

from faultlab_embedded.schema.jsonpath import find_all

WIDGET = {
    "labels": {"example.com/part-of": "shop", "8080": "web"},
    "items": [{"type": "a.b", "load": 1.5, "name": "first"}, {"type": "Ready", "load": 2, "name": "last"}],
}


@pytest.mark.parametrize(
    ("path", "expected"),
    [
        (r".labels.example\.com/part-of", ["shop"]),
        (".labels['example.com/part-of']", ["shop"]),
        (".labels.8080", ["web"]),
        (".labels.missing.name", []),
        (".items[-1].name", ["last"]),
        (".items[*].name", ["first", "last"]),
        ('.items[?(@.type=="a.b")].name', ["first"]),
        (".items[?(@.load == 1.5)].name", ["first"]),
    ],
)
def test_a_path_finds_what_kubectl_finds(path: str, expected: list[Any]) -> None:
    assert find_all(path, WIDGET) == expected


def test_a_malformed_path_is_named() -> None:
    with pytest.raises(ValueError, match=r"\.items\["):
        find_all(".items[", WIDGET)
