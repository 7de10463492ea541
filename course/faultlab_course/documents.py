"""The documents that a player shows. Their texts are final, so a player has nothing left to decide.

`msgspec.json.encode` gives the JSON, in which names are camelCase and every field is present.
"""

from typing import Literal

import msgspec

from faultlab_course.run import Member, Value

Source = Literal["simulated", "recorded"]
"""Where a lesson's runs come from, unless they are live."""


class _Document(msgspec.Struct, frozen=True, kw_only=True, rename="camel"):
    pass


class Entry(_Document, frozen=True, kw_only=True):
    """A lesson in a list."""

    name: str
    title: str
    minutes: int
    source: Source
    live: bool
    """Whether it can run on real processes."""


class Section(_Document, frozen=True, kw_only=True):
    """A chapter's lessons."""

    name: str
    title: str
    lessons: tuple[Entry, ...]


class Contents(_Document, frozen=True, kw_only=True):
    """The whole course."""

    first_path: tuple[str, ...]
    chapters: tuple[Section, ...]


class Match(_Document, frozen=True, kw_only=True):
    """A lesson or an exercise that a search has found."""

    name: str
    title: str


class Matches(_Document, frozen=True, kw_only=True):
    """What the course has on a topic, the best match first."""

    lessons: tuple[Match, ...]
    exercises: tuple[Match, ...]


class Option(_Document, frozen=True, kw_only=True):
    """A value that a setting offers."""

    value: Value
    spelled: str
    """The value as it is written in a link and on a command line."""
    label: str


class Control(_Document, frozen=True, kw_only=True):
    """A setting that a student may change."""

    name: str
    title: str
    options: tuple[Option, ...]


class Suggestion(_Document, frozen=True, kw_only=True):
    """Something to do after a lesson."""

    kind: Literal["task", "exercise", "sandbox", "scenario", "reading"]
    heading: str
    text: str
    target: str
    """The exercise's or scenario's name, the sandbox's fragment, or the reading's address if it has one."""
    command: str = ""
    answer: str = ""
    """Only a task has one. Players show it when the student asks."""


class Opening(_Document, frozen=True, kw_only=True):
    """Steps 1 and 2, and whatever else is known before a run."""

    name: str
    title: str
    chapter: str
    """The chapter's title."""
    minutes: int
    source: Source
    situation: tuple[str, ...]
    members: tuple[Member, ...]
    cut: tuple[tuple[str, str], ...]
    question: str
    answers: tuple[str, ...]
    controls: tuple[Control, ...]
    """The first control is the one that step 6 changes."""
    settings: dict[str, Value]
    seed: int
    """The default seed."""
    invitation: str
    """The text that opens step 6."""
    other_settings: dict[str, Value]
    """The settings of step 6's run."""
    command: str
    """The command that runs this lesson on real processes. If it is empty, `not_live` says why."""
    not_live: str
    ending: tuple[Suggestion, ...]
    """Shown after step 7."""


class Reply(_Document, frozen=True, kw_only=True):
    """An answer, and what to say to the student who chose it."""

    text: str
    right: bool
    paragraphs: tuple[str, ...]


class LessonOutcome(_Document, frozen=True, kw_only=True):
    """Steps 4, 5 and 7, for every choice that a student can make."""

    question: str
    observations: tuple[Reply, ...]
    """The answers to `question`."""
    predictions: tuple[Reply, ...]
    """The replies in the order of the opening's answers. The chosen one's paragraphs are all of step 5."""
    interview: tuple[str, ...]
    too_simple: str
    problems: tuple[str, ...]
    """Empty, unless the run does not fit the lesson. The paragraphs then say so; this has the details."""


class Row(_Document, frozen=True, kw_only=True):
    """One fact, compared between two runs."""

    title: str
    first: str
    second: str
    differs: bool


class SideBySide(_Document, frozen=True, kw_only=True):
    """Step 6, which compares two runs that differ in one setting."""

    heading: Row
    """The setting's title, and the label of its value in each run."""
    swapped: bool
    """Whether the first column is the run that was passed second: columns follow the order of the values."""
    rows: tuple[Row, ...]
    paragraphs: tuple[str, ...]
    problems: tuple[str, ...]
