"""Assertions on the facts that a message carries, so that its wording can change.

Prefer a typed result where there is one. Whole sentences belong in golden files only.

A fact is a name, a number with its unit, or a key word. It matches whatever its case, but only as a whole:
"3" is not found in "13", "3.5", "3,000" or "demo-3", nor "demo-1" in "demo-10", nor "write" in "writes".
"""

import re
from collections.abc import Iterable

Fact = str | int


def _compile(fact: Fact) -> re.Pattern[str]:
    text = str(fact)
    assert text.strip(), "an empty fact is found everywhere"
    pattern = r"\s+".join(re.escape(word) for word in text.split())
    if text[0].isdigit():
        pattern = r"(?<!\d[.,])(?<![^\W\d]-)" + pattern
    if text[0].isalnum():
        pattern = r"(?<!\w)" + pattern
    if text[-1].isdigit():
        pattern += r"(?![.,]\d)"
    if text[-1].isalnum():
        pattern += r"(?!\w)"
    return re.compile(pattern, re.IGNORECASE)


def mentions(text: str, *facts: Fact) -> bool:
    """Returns whether the text has all the facts, in this order."""
    position = 0
    for fact in facts:
        match = _compile(fact).search(text, position)
        if match is None:
            return False
        position = match.end()
    return True


def assert_mentions(text: str | None, *facts: Fact, absent: Fact | Iterable[Fact] = ()) -> None:
    """Asserts that the text has the facts in this order, and none of the absent ones anywhere."""
    __tracebackhide__ = True
    assert text is not None, f"expected a text that mentions {facts}, got None"
    for count, fact in enumerate(facts, start=1):
        assert mentions(text, fact), f"{fact!r} is missing from: {text}"
        assert mentions(text, *facts[:count]), f"{fact!r} does not follow {facts[: count - 1]} in: {text}"
    for fact in [absent] if isinstance(absent, str | int) else absent:
        assert not mentions(text, fact), f"{fact!r} should be absent from: {text}"


def find_mention(texts: Iterable[str], *facts: Fact) -> str:
    """Returns the first of the texts that has the facts in this order, and fails if none does."""
    __tracebackhide__ = True
    candidates = list(texts)
    for text in candidates:
        if mentions(text, *facts):
            return text
    raise AssertionError(f"none of these mentions {facts}:\n" + "\n".join(candidates))


class Mentioning:
    """Equals any text that `assert_mentions` accepts. Use it for a message inside a list, tuple or record."""

    def __init__(self, *facts: Fact, absent: Fact | Iterable[Fact] = ()) -> None:
        self.facts = facts
        self.absent = (absent,) if isinstance(absent, str | int) else tuple(absent)

    def __eq__(self, text: object) -> bool:
        if not isinstance(text, str):
            return NotImplemented
        return mentions(text, *self.facts) and not any(mentions(text, fact) for fact in self.absent)

    def __repr__(self) -> str:
        without = f" and none of {self.absent}" if self.absent else ""
        return f"<a text with {self.facts}{without}>"
