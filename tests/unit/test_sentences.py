"""The helper with which other tests find facts in a message."""

import pytest

from tests.support.sentences import Fact, assert_mentions, find_mention, mentions


@pytest.mark.parametrize(
    ("text", "fact"),
    [
        *((text, 3) for text in ("13", "31", "3.5", "0.3", "3,000", "demo-3")),
        ("demo-10", "demo-1"),
        ("1 writes", "1 write"),
    ],
)
def test_a_part_of_a_number_or_name_is_no_mention(text: str, fact: Fact) -> None:
    assert not mentions(text, fact)


def test_facts_are_found_beside_punctuation_and_in_any_case() -> None:
    assert_mentions("Lost: 3, on demo-0.", "lost", 3, "demo-0", absent=["demo-1", 0])


def test_a_missing_a_misplaced_and_an_unwanted_fact_each_fail() -> None:
    text = "demo-0 replaced demo-1"
    with pytest.raises(AssertionError, match="missing"):
        assert_mentions(text, "demo-2")
    with pytest.raises(AssertionError, match="does not follow"):
        assert_mentions(text, "demo-1", "demo-0")
    with pytest.raises(AssertionError, match="absent"):
        assert_mentions(text, absent="replaced")
    with pytest.raises(AssertionError, match="none of these"):
        find_mention([text], "demo-2")
