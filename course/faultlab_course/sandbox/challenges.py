"""The sandbox's challenges, as `challenges.toml` has them."""

import tomllib
from functools import cache
from itertools import chain
from pathlib import Path

import msgspec

from faultlab_course.errors import CourseError
from faultlab_course.run import Value

from .actions import quote


class _Table(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    pass


class Goal(_Table, frozen=True, kw_only=True):
    """One thing that a student must bring about."""

    outcome: str
    """One of the outcomes that the system's playground notices in a run."""
    text: str


class Move(_Table, frozen=True, kw_only=True):
    """One stage of a solution, with a note that explains its actions."""

    note: str
    actions: tuple[str, ...]


class Challenge(_Table, frozen=True, kw_only=True):
    """A system with a weakness, and goals that only this weakness lets a student reach."""

    name: str
    system: str
    title: str
    short_title: str
    """The title for a menu."""
    text: str
    settings: dict[str, Value]
    safe_settings: dict[str, Value]
    """The changes that take the weakness away."""
    safe_title: str
    """Completes "Run the same actions …"."""
    safe_text: str
    """Replaces `text` in a run without the weakness, and says how the system behaves then."""
    setup: tuple[str, ...] = ()
    """The actions that lead to the state in which the student begins."""
    without: tuple[str, ...] = ()
    """The verbs that would make it trivial."""
    goals: tuple[Goal, ...]
    hint: str
    solution: tuple[Move, ...]
    lesson: str
    """What to remember, shown once it is solved."""

    @property
    def solution_actions(self) -> tuple[str, ...]:
        """All actions of the solution."""
        return tuple(chain.from_iterable(move.actions for move in self.solution))


@cache
def load_challenges() -> tuple[Challenge, ...]:
    """Returns all challenges, the easiest of each system first."""
    tables = tomllib.loads(Path(__file__).with_name("challenges.toml").read_text(encoding="utf-8"))
    return msgspec.convert(tables["challenges"], tuple[Challenge, ...])


def get_challenge(name: str, system: str) -> Challenge:
    """Returns the named challenge of a system: a task in which a student exploits a weakness to reach given
    goals. Raises CourseError if there is none.
    """
    known = {challenge.name: challenge for challenge in load_challenges() if challenge.system == system}
    if name not in known:
        raise CourseError(f"{system} has no challenge {quote(name)}; choose from {', '.join(known)}")
    return known[name]
