"""Finds the lessons and exercises on a topic."""

from faultlab_cli.bundled.concepts import normalize_term, split_words
from faultlab_course import catalogue, exercises, play
from faultlab_course.cli.learn.listing import ListEntry
from faultlab_course.lesson import Lesson

MIN_PREFIX_LENGTH = 4
"""A shorter word must match a whole word, so that `CAP` does not find `capacity`."""


def find_lessons(topic: str) -> list[ListEntry]:
    """Returns the lessons whose name, title, chapter, situation or system mention the topic.

    Those that teach the topic come before those that only mention it.
    """
    teaching: list[ListEntry] = []
    matches: list[ListEntry] = []
    for chapter in play.build_contents().chapters:
        for entry in chapter.lessons:
            lesson = catalogue.decode(catalogue.FOLDER / f"{entry.name}.toml")
            texts = [entry.name, entry.title, chapter.title, *lesson.covers]
            texts += [passage if isinstance(passage, str) else passage.text for passage in lesson.situation]
            if lesson.simulated is not None:
                texts.append(str(lesson.simulated.get("system")))
            if _teaches(lesson, entry.name, topic):
                teaching.append(entry)
            elif _mentions(" ".join(texts), topic):
                matches.append(entry)
    return [*teaching, *matches]


def find_exercises(topic: str) -> list[ListEntry]:
    """Returns the exercises whose name or title mentions the topic, or that end a lesson which teaches it."""
    suggested: set[str | None] = set()
    for name in catalogue.list_lesson_names():
        lesson = catalogue.decode(catalogue.FOLDER / f"{name}.toml")
        if lesson.ending is not None and _teaches(lesson, name, topic):
            suggested.add(lesson.ending.exercise)
    return [
        exercise
        for exercise in exercises.list_exercises()
        if exercise.name in suggested or _mentions(f"{exercise.name} {exercise.title}", topic)
    ]


def _teaches(lesson: Lesson, name: str, topic: str) -> bool:
    """Returns whether the topic is in the lesson's name, its title, or the headings that it covers."""
    return _mentions(" ".join([name, lesson.title, *lesson.covers]), topic)


def _mentions(text: str, topic: str) -> bool:
    """Returns whether each word of the topic is a word of the text, or begins one.

    A prefix needs MIN_PREFIX_LENGTH letters, and a topic without words matches nothing.
    """
    words = set(split_words(text))
    topic_words = normalize_term(topic)
    for prefix in topic_words:
        begins_word = len(prefix) >= MIN_PREFIX_LENGTH and any(word.startswith(prefix) for word in words)
        if prefix not in words and not begins_word:
            return False
    return bool(topic_words)
