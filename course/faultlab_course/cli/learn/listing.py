"""Lists the lessons and exercises, and marks those that the student has done."""

import shutil
import textwrap
from collections.abc import Collection, Iterable, Sequence
from typing import Final, Protocol

import typer

from faultlab_course.documents import Contents

_MIN_TITLE_WIDTH: Final = 30
"""The room that titles need beside the names. If there is less, each title gets a line of its own."""


class ListEntry(Protocol):
    """A lesson or an exercise."""

    @property
    def name(self) -> str: ...

    @property
    def title(self) -> str: ...


def print_course(
    contents: Contents, done: Collection[str], exercises: Sequence[ListEntry], solved: Collection[str]
) -> None:
    """Prints the course's chapters and exercises, and marks what the student has done.

    The first path and the next lesson come last, so that they stay on the screen.
    """
    lessons: dict[str, ListEntry] = {}
    for chapter in contents.chapters:
        lessons.update({entry.name: entry for entry in chapter.lessons})
    column = max(len(entry.name) for entry in (*lessons.values(), *exercises))
    for number, chapter in enumerate(contents.chapters, start=1):
        _print_section(f"{number}. {chapter.title}", chapter.lessons, done, column)
    if exercises:
        _print_section("Exercises: faultlab exercise NAME", exercises, solved, column)
    _print_wrapped("In a browser: faultlab learn --web, faultlab sandbox", bold=True)
    _print_wrapped("Take the lessons with moving pictures, or cause the faults yourself.")
    typer.echo()
    _print_wrapped("Build your own: faultlab docs your-own-node", bold=True)
    _print_wrapped("Write a node in any language, and take it from echo to a replicated log.")
    typer.echo()
    first_path = [lessons[name] for name in contents.first_path]
    _print_section("The first path: start here, for about an hour", first_path, done, column)
    _print_wrapped(f"You have done {len(lessons.keys() & done)} of {len(lessons)} lessons. Start anywhere.")
    if next_name := find_next_lesson(contents, done):
        typer.echo(f"Next: faultlab learn {next_name}")


def print_exercises(exercises: Sequence[ListEntry], solved: Collection[str]) -> None:
    """Prints the list of exercises, with a mark on each solved one."""
    column = max(len(exercise.name) for exercise in exercises)
    _print_section("Exercises: faultlab exercise NAME", exercises, solved, column)


def print_matches(
    lessons: Sequence[ListEntry],
    done: Collection[str],
    exercises: Sequence[ListEntry],
    solved: Collection[str],
) -> None:
    """Prints the lessons and exercises that a search found, and suggests the first lesson not yet done.

    There must be at least one lesson.
    """
    column = max(len(entry.name) for entry in (*lessons, *exercises))
    _print_section("Lessons: faultlab learn NAME", lessons, done, column)
    if exercises:
        _print_section("Exercises: faultlab exercise NAME", exercises, solved, column)
    if next_name := next((lesson.name for lesson in lessons if lesson.name not in done), None):
        typer.echo(f"Next: faultlab learn {next_name}")


def find_next_lesson(contents: Contents, done: Collection[str], after: str = "") -> str | None:
    """Returns the name of the first lesson that is not done: on the first path, then in the course's order.

    The search starts behind the lesson `after`. If that lesson is not on the first path, it continues from
    there in the course's order.
    """
    in_order: list[str] = []
    for chapter in contents.chapters:
        in_order += [entry.name for entry in chapter.lessons]
    path = list(contents.first_path) if after in ("", *contents.first_path) else in_order
    later = path[path.index(after) + 1 :] if after in path else []
    return next((name for name in (*later, *contents.first_path, *in_order) if name not in done), None)


def _print_section(title: str, entries: Iterable[ListEntry], done: Collection[str], name_width: int) -> None:
    """Prints a title, and then each entry's name and title behind a box that is ticked if it is done."""
    _print_wrapped(title, bold=True)
    for entry in entries:
        prefix = f"  [{'x' if entry.name in done else ' '}] {entry.name:{name_width}}  "
        if _get_terminal_width() - len(prefix) < _MIN_TITLE_WIDTH:
            typer.echo(prefix.rstrip())
            prefix = " " * 8
        typer.echo(
            textwrap.fill(
                entry.title, _get_terminal_width(), initial_indent=prefix, subsequent_indent=" " * len(prefix)
            )
        )
    typer.echo()


def _print_wrapped(text: str, *, bold: bool = False) -> None:
    """Prints text wrapped to the terminal's width."""
    typer.secho(textwrap.fill(text, _get_terminal_width()), bold=bold or None)


def _get_terminal_width() -> int:
    """Returns the terminal's number of columns, at least 20, or 110 if it is unknown."""
    return max(20, shutil.get_terminal_size((110, 24)).columns)
