"""The column headings of `kubectl get`."""

import pytest

from faultlab_operator.kinds import KINDS


@pytest.mark.parametrize(
    ("kind", "heading", "path"),
    [
        ("ProcessFault", "Effect", ".status.does"),
        ("ClockFault", "Effect", ".status.does"),
        ("ExistingSystem", "Protocol", ".spec.speaks"),
    ],
)
def test_a_column_shows_the_released_field_under_its_standard_name(
    kind: str, heading: str, path: str
) -> None:
    assert {column.name: column.path for column in KINDS[kind].columns}[heading] == path
