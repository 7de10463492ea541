"""`faultlab exercise`: the course's exercises."""

# Imports inside functions are deferred to keep start-up fast.

import difflib
from pathlib import Path
from typing import Annotated

import typer

from faultlab_cli.errors import CliError


def _complete(incomplete: str) -> list[str]:
    """Returns the exercise names that begin with the typed text, for shell completion."""
    from faultlab_course.exercises import list_exercises

    return [exercise.name for exercise in list_exercises() if exercise.name.startswith(incomplete)]


def exercise(
    name: Annotated[
        str | None, typer.Argument(metavar="[EXERCISE]", help="An exercise's name.", autocompletion=_complete)
    ] = None,
    file: Annotated[
        Path | None,
        typer.Option(help="Your code, by default in EXERCISE.py. It is created if it does not exist."),
    ] = None,
    once: Annotated[
        bool, typer.Option("--once", help="Check it once, and exit 1 unless it passes. A pipe implies this.")
    ] = False,
    hint: Annotated[
        int | None, typer.Option(metavar="N", min=1, help="Print the hints up to this one, and exit.")
    ] = None,
    solution: Annotated[bool, typer.Option("--solution", help="Print the solution, and exit.")] = False,
) -> None:
    """Write the missing lines of a real protocol, and get a minimal failing run if they are wrong.

    Checks your file again whenever you save it. Without an exercise, lists them.
    """
    from faultlab_course.cli.learn import exercising, listing, progress
    from faultlab_course.exercises import list_exercises

    exercises = {exercise.name: exercise for exercise in list_exercises()}
    if name is None:
        if file or once or hint or solution:
            raise CliError("these options apply to one exercise: name it; `faultlab exercise` lists them")
        listing.print_exercises(list_exercises(), progress.read_done("exercises"))
        return
    if name not in exercises:
        similar = difflib.get_close_matches(name, exercises, n=2)
        advice = f"did you mean {' or '.join(similar)}?" if similar else "`faultlab exercise` lists them"
        raise CliError(f"there is no exercise {name!r}; {advice}")
    session = exercising.ExerciseSession(exercises[name], file or Path(f"{name}.py"))
    if hint or solution:
        for _ in range(min(hint or 0, len(exercises[name].hints))):
            session.print_hint()
        if solution:
            session.print_solution()
    elif not session.run(once=once):
        raise typer.Exit(1)
