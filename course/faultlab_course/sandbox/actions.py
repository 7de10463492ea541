"""What a student can do, and how a link spells it: `crash node-0`, `cut node-0 node-1`, `wait 300`."""

import re
from collections.abc import Collection
from typing import Final, NamedTuple

from faultlab_course.errors import CourseError

TICK_MS: Final = 10
"""Waiting goes in multiples of this."""
MAX_TIME_MS: Final = 120_000
"""The virtual time at which a sandbox stops."""
_MAX_QUOTE_LENGTH: Final = 40


class Action(NamedTuple):
    """One thing that a student did."""

    verb: str
    members: tuple[str, ...] = ()
    number: int | None = None

    def __str__(self) -> str:
        number = [] if self.number is None else [str(self.number)]
        return " ".join([self.verb, *self.members, *number])


class _ActionSyntax(NamedTuple):
    """How many members a verb names, and the number that may or must follow them."""

    members: int
    numbers: range | None = None
    needs_number: bool = False


_LINK_POSITIONS: Final = range(1, 1000)
_SYNTAX: Final = {
    "wait": _ActionSyntax(0, range(TICK_MS, MAX_TIME_MS + 1, TICK_MS), needs_number=True),
    "step": _ActionSyntax(0),
    "write": _ActionSyntax(1),
    "read": _ActionSyntax(1),
    "crash": _ActionSyntax(1),
    "restart": _ActionSyntax(1),
    "pause": _ActionSyntax(1),
    "resume": _ActionSyntax(1),
    "isolate": _ActionSyntax(1),
    "reconnect": _ActionSyntax(1),
    "cut": _ActionSyntax(2),
    "mend": _ActionSyntax(2),
    "heal": _ActionSyntax(0),
    # The number says which of the messages in flight on that link, from the oldest on. By default it is 1.
    "drop": _ActionSyntax(2, _LINK_POSITIONS),
    "delay": _ActionSyntax(2, _LINK_POSITIONS),
    "timeout": _ActionSyntax(1),
    "add": _ActionSyntax(1),
    "remove": _ActionSyntax(1),
    "clock": _ActionSyntax(1, range(-10_000, 10_001), needs_number=True),
}
VERBS: Final = tuple(_SYNTAX)
MEMBER_VERBS: Final = tuple(verb for verb, form in _SYNTAX.items() if form.members == 1)


def parse_action(text: str, verbs: Collection[str], members: Collection[str]) -> Action:
    """Reads an action that has one of these verbs and names only these members. Raises CourseError."""
    verb, *words = text.split(" ")
    if verb not in verbs:
        raise CourseError(f"there is no action {quote(verb)} here; choose from {', '.join(verbs)}")
    form = _SYNTAX[verb]
    named = words[: form.members]
    rest = words[form.members :]
    has_too_many = len(rest) > (0 if form.numbers is None else 1)
    if len(named) < form.members or has_too_many or (form.needs_number and not rest):
        raise CourseError(f"the action {quote(text)} should have the form “{_format_usage(verb)}”")
    for name in named:
        if name not in members:
            raise CourseError(f"there is no member {quote(name)}; choose from {', '.join(members)}")
    if len(set(named)) < len(named):
        raise CourseError(f"the action {quote(text)} needs two different members")
    if form.numbers is None or not rest:
        return Action(verb, tuple(named))
    return Action(verb, tuple(named), parse_number(rest[0], form.numbers, f"the number in {quote(text)}"))


def parse_number(text: str, allowed: range, subject: str) -> int:
    """Parses an integer within `allowed`. Raises CourseError, whose message begins with `subject`."""
    if re.fullmatch(r"-?[0-9]{1,9}", text) and int(text) in allowed:
        return int(text)
    kind = "a whole number" if allowed.step == 1 else f"a multiple of {allowed.step}"
    raise CourseError(f"{subject} must be {kind} from {allowed[0]} to {allowed[-1]}")


def quote(text: str) -> str:
    """Quotes text from a link for an error message: shortened, and without unprintable characters."""
    printable = "".join(letter if letter.isprintable() else "?" for letter in text[:_MAX_QUOTE_LENGTH])
    return f"“{printable}{'…' if len(text) > _MAX_QUOTE_LENGTH else ''}”"


def _format_usage(verb: str) -> str:
    """Returns the syntax of an action, such as `cut MEMBER MEMBER`."""
    form = _SYNTAX[verb]
    words = [verb, *["MEMBER"] * form.members]
    if form.numbers is not None:
        words.append("NUMBER" if form.needs_number else "[NUMBER]")
    return " ".join(words)
