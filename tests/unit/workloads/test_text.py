import pytest

from faultlab.text import format_count, join_names


@pytest.mark.parametrize(
    ("count", "forms", "expected"),
    [
        (0, ["write"], "0 writes"),
        (1, ["write"], "1 write"),
        (1200, ["write"], "1,200 writes"),
        (1, ["entry", "entries"], "1 entry"),
        (2, ["entry", "entries"], "2 entries"),
    ],
)
def test_a_noun_agrees_with_its_count(count, forms, expected):
    assert format_count(count, *forms) == expected


@pytest.mark.parametrize(
    ("names", "limit", "expected"),
    [
        ([], None, ""),
        (["a"], None, "a"),
        ([1, 2], None, "1 and 2"),
        (["a", "b", "c"], 3, "a, b and c"),
        (["a", "b", "c"], 1, "a and 2 more"),
        (range(1202), 2, "0, 1 and 1,200 more"),
    ],
)
def test_names_are_joined_and_those_beyond_the_limit_are_counted(names, limit, expected):
    assert join_names(names, limit=limit) == expected
