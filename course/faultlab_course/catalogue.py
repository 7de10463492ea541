"""Finds and reads lessons."""

import difflib
import functools
import tomllib
from pathlib import Path
from typing import Final

import msgspec

from faultlab_course import validation
from faultlab_course.errors import CourseError
from faultlab_course.lesson import MAX_FILE_BYTES, Lesson

FOLDER: Final = Path(__file__).with_name("lessons")


def list_lesson_names() -> list[str]:
    """Returns the names of all lessons, sorted."""
    return sorted(path.stem for path in FOLDER.glob("*.toml"))


def decode_all() -> list[Lesson]:
    """Reads all lessons as `decode` does, and sorts them by their order within a chapter."""
    lessons = [decode(FOLDER / f"{name}.toml") for name in list_lesson_names()]
    return sorted(lessons, key=lambda lesson: lesson.order)


@functools.cache
def load(name: str) -> Lesson:
    """Reads the built-in lesson of this name, and caches it.

    Raises CourseError if the lesson is unknown or invalid.
    """
    if name not in list_lesson_names():
        raise make_unknown_lesson_error(name)
    return read(FOLDER / f"{name}.toml")


def make_unknown_lesson_error(name: str) -> CourseError:
    """Builds the error for a name that no lesson has, which suggests similar names."""
    close = difflib.get_close_matches(name, list_lesson_names(), n=3)
    hint = f"did you mean {' or '.join(close)}?" if close else "`faultlab learn` lists them"
    return CourseError(f"there is no lesson {name!r}; {hint}")


def read(path: Path) -> Lesson:
    """Reads and validates a lesson file. Raises CourseError, which names the file and each wrong field."""
    lesson = decode(path)
    if mistakes := validation.find_mistakes(lesson):
        raise CourseError("\n".join(f"{path.name}: {mistake}" for mistake in mistakes))
    return lesson


def decode(path: Path) -> Lesson:
    """Reads a lesson file and checks only its types, which is enough for a list of lessons.

    Raises CourseError if the file is too large, is not TOML in UTF-8, or has wrong fields.
    """
    if path.stat().st_size > MAX_FILE_BYTES:
        raise CourseError(f"{path.name}: a lesson has at most {MAX_FILE_BYTES:,} bytes")
    try:
        text = path.read_text(encoding="utf-8-sig")  # Some editors on Windows write a byte order mark.
        return msgspec.convert(tomllib.loads(text) | {"name": path.stem}, Lesson)
    except UnicodeDecodeError as error:
        raise CourseError(f"{path.name}: this is not UTF-8; save it in that encoding") from error
    except RecursionError as error:
        raise CourseError(f"{path.name}: it is nested too deeply") from error
    except (tomllib.TOMLDecodeError, msgspec.ValidationError) as error:
        raise CourseError(f"{path.name}: {error}") from error
