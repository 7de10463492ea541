"""Finds the lessons and exercises on a topic, for `faultlab learn TOPIC` and for the page's filter."""

import functools
from collections.abc import Iterable, Sequence
from typing import Final, NamedTuple

from faultlab.terms import normalize_term, split_words
from faultlab_course import catalogue
from faultlab_course.documents import Match, Matches
from faultlab_course.errors import CourseError
from faultlab_course.exercises.exercise import load_definitions
from faultlab_course.lesson import Lesson, Passage
from faultlab_course.outline import load_outline

MAX_TOPIC_LENGTH: Final = 100
MIN_PREFIX_LENGTH: Final = 4
"""A shorter word must match a whole word, so that `CAP` does not find `capacity`."""


class _IndexEntry(NamedTuple):
    """A lesson and its words. Each text is as `_join_words` returns it."""

    lesson: Lesson
    subject: str
    """The name, the title, the guide's headings that it covers, and its terms."""
    opening: str
    """The subject, the chapter, the situation and the system."""
    prose: str
    """The situation, the explanation and the answer for an interview."""


def find_matches(topic: str) -> Matches:
    """Returns the lessons and exercises on a topic. Raises CourseError if the topic is too long.

    Lessons that teach it come first, then those that open with its words, and last those that only use the
    term somewhere. An exercise matches by its name or title, or if it ends a lesson that teaches the topic.
    """
    if len(topic) > MAX_TOPIC_LENGTH:
        raise CourseError(f"a topic has at most {MAX_TOPIC_LENGTH} characters")
    words = normalize_term(topic)
    if not words:
        return Matches(lessons=(), exercises=())
    index = build_index()
    phrase = _format_pattern(words)
    teaching = [entry.lesson for entry in index if _has_words(entry.subject, words)]
    opening = [entry.lesson for entry in index if _has_words(entry.opening, words)]
    most_uses_first = sorted(index, key=lambda entry: -entry.prose.count(phrase))
    using = [entry.lesson for entry in most_uses_first if phrase in entry.prose]
    titles = {lesson.name: lesson.title for lesson in (*teaching, *opening, *using)}
    suggested = {lesson.ending.exercise for lesson in teaching}
    return Matches(
        lessons=tuple(Match(name=name, title=title) for name, title in titles.items()),
        exercises=tuple(
            Match(name=name, title=exercise.title)
            for name, exercise in load_definitions().items()
            if name in suggested or _has_words(_join_words([name, exercise.title]), words)
        ),
    )


@functools.cache
def build_index() -> list[_IndexEntry]:
    """Reads all lessons once, and returns them in the course's order."""
    chapters = {chapter.name: chapter.title for chapter in load_outline().chapters}
    index = []
    for lesson in catalogue.decode_all():
        subject = [lesson.name, lesson.title, *lesson.covers, *lesson.terms]
        system = str((lesson.simulated or {}).get("system", ""))
        opening = [*subject, chapters[lesson.chapter], *lesson.situation, system]
        prose = [
            *lesson.situation,
            *lesson.explanation.why,
            *lesson.comparison.texts,
            *lesson.interview.say,
            lesson.interview.too_simple,
        ]
        index.append(_IndexEntry(lesson, _join_words(subject), _join_words(opening), _join_words(prose)))
    return sorted(index, key=lambda entry: list(chapters).index(entry.lesson.chapter))


def _join_words(passages: Iterable[Passage]) -> str:
    """Returns the passages' words in lower case and in the singular, with a space before and after each."""
    text = " ".join(passage if isinstance(passage, str) else passage.text for passage in passages)
    return f" {' '.join(split_words(text))} "


def _format_pattern(words: Sequence[str]) -> str:
    """Returns what a text contains if it has these words in a row. The last may be the start of a word."""
    return f" {' '.join(words)}" + ("" if len(words[-1]) >= MIN_PREFIX_LENGTH else " ")


def _has_words(text: str, words: Sequence[str]) -> bool:
    """Returns whether the text has each of the words, in any order."""
    return all(_format_pattern([word]) in text for word in words)
