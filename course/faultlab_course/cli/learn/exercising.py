"""An exercise in the terminal: the student edits a file, and each saved version is checked."""

import select
import sys
import time
from importlib.util import decode_source
from pathlib import Path
from typing import Final

from rich.text import Text

from faultlab_cli.errors import CliError
from faultlab_cli.terminal.escaping import escape_controls
from faultlab_course.cli.learn import progress, submission
from faultlab_course.cli.learn.dialogue import Dialogue, StudentQuit
from faultlab_course.cli.learn.stepper import print_steps, step_through
from faultlab_course.exercises import Exercise, list_exercises
from faultlab_course.exercises.checking import Result

_POLL_S: Final = 0.2


class ExerciseSession:
    """One exercise and the student's file, which the session creates and reads but never changes."""

    def __init__(self, exercise: Exercise, path: Path) -> None:
        self._exercise = exercise
        self._path = path
        self._dialogue = Dialogue()
        self._hints_shown = 0
        self._checked_source: bytes | None = None
        self._result: Result | None = None

    def run(self, *, once: bool) -> bool:
        """Checks the file. At a terminal, and unless `once` is set, checks it again on each change.

        Returns False only if the file was checked just once and did not pass.
        """
        dialogue = self._dialogue
        watches = dialogue.is_interactive and not once
        created = self._create_file()
        if created or watches:
            dialogue.print_heading(self._exercise.title)
            dialogue.print_paragraphs(*self._exercise.task.split("\n\n"))
            dialogue.suggest_command(
                "Open this new file in your editor:" if created else "Your code is in:", str(self._path)
            )
        self._check(submission.read(self._path))
        if not watches:
            return self._has_passed
        try:
            while True:
                self._handle_next_event()
        except StudentQuit:
            return True

    def print_hint(self) -> None:
        """Prints the next hint, or all hints once each has been shown."""
        hints = self._exercise.hints
        numbers = [self._hints_shown] if self._hints_shown < len(hints) else range(len(hints))
        self._dialogue.print_paragraphs(
            *(f"Hint {number + 1} of {len(hints)}: {hints[number]}" for number in numbers)
        )
        self._hints_shown += 1

    def print_solution(self) -> None:
        """Prints the lab's own code for the exercise, with its source and the afterword."""
        self._dialogue.print_paragraphs(f"The lab's own code, from {self._exercise.source}:")
        self._dialogue.console.print(Text(self._exercise.solution), soft_wrap=True)
        self._dialogue.print_paragraphs(self._exercise.afterword)

    @property
    def _has_passed(self) -> bool:
        """Whether the latest check of the student's file has passed."""
        return self._result is not None and self._result.outcome == "passed"

    def _create_file(self) -> bool:
        """Creates the student's file from the exercise's stub.

        Returns False if the file exists already, and raises CliError if it cannot be created.
        """
        if self._path.exists() and not self._path.is_file():
            raise CliError(f"{self._path} is not a file; name another with --file")
        try:
            with self._path.open("x", encoding="utf-8") as file:
                file.write(self._exercise.stub)
        except FileExistsError:
            return False
        except OSError as error:
            raise CliError(
                f"cannot create {self._path}: {error.strerror}; name another with --file"
            ) from error
        return True

    def _handle_next_event(self) -> None:
        """Waits until the student saves the file or types a line, and acts on that.

        A changed file is checked, and a letter shows a hint, the run's steps or the solution. Raises
        StudentQuit if the student leaves.
        """
        run = self._result.run if self._result else None
        keys = f"h: hint, {'w: walk through the steps, ' if run else ''}s: solution, q: leave"
        self._dialogue.print_paragraphs(
            f"Save {self._path} to run it again, or type a letter and Enter. {keys}", style="dim"
        )
        previous = self._checked_source
        while not _is_typed_within(_POLL_S):
            try:
                latest = submission.read(self._path)
            except OSError:
                continue  # Many editors save by replacing the file.
            if (
                latest == previous != self._checked_source
            ):  # Twice the same, so the editor has finished writing.
                self._check(latest)
                return
            previous = latest
        match self._dialogue.read():
            case "h" | "hint":
                self.print_hint()
            case "w" | "walk" if run:
                step_through(run, self._dialogue)
            case "s" | "solution":
                if self._has_passed or self._dialogue.read("Yours does not pass yet. Show it (y/n)?") in (
                    "y",
                    "yes",
                ):
                    self.print_solution()

    def _check(self, source: bytes) -> None:
        """Checks this version of the student's code in a subprocess, and stores and prints the result."""
        dialogue = self._dialogue
        dialogue.print_paragraphs(f"Running {self._path} ...", style="dim")
        try:
            code = decode_source(source)
        except SyntaxError, UnicodeError, LookupError:
            code = ""
            result = Result(outcome="error", message="Python cannot read this file. Save it as UTF-8.")
        else:
            result = submission.check_in_subprocess(self._exercise.name, code)
        self._checked_source = source
        self._result = result
        if result.run:
            dialogue.print_paragraphs(
                f"This is the smallest failing run that the simulator found. {self._exercise.legend}"
            )
            print_steps(result.run, dialogue.console)
        if result.output:
            dialogue.print_paragraphs("The last lines that your code printed:", style="dim")
            dialogue.print_paragraphs(result.output)
        if result.outcome == "passed":
            self._congratulate(result)
        elif result.outcome == "disaster":
            dialogue.print_paragraphs(
                f"Broken: {result.invariant}. {result.rule}\n{result.message}", style="bold red"
            )
        else:
            self._print_error(result, code)

    def _print_error(self, result: Result, code: str) -> None:
        """Prints the result's message with its location, and the offending line of the student's code."""
        location = f"{self._path}, line {result.line}" if result.line else str(self._path)
        self._dialogue.print_paragraphs(f"{location}: {result.message}", style="bold yellow")
        lines = code.split("\n")
        if result.line and result.line <= len(lines):
            self._dialogue.print_paragraphs(f"    {escape_controls(lines[result.line - 1].strip()[:200])}")

    def _congratulate(self, result: Result) -> None:
        """Marks the exercise as done, prints the success, and suggests the solution and the next exercise."""
        name = self._exercise.name
        progress.mark_done("exercises", name)
        self._dialogue.print_paragraphs(f"Passed. {result.message}", style="bold green")
        self._dialogue.suggest_command(
            "To compare it with the lab's own code:", f"faultlab exercise {name} --solution"
        )
        names = [exercise.name for exercise in list_exercises()]
        done = progress.read_done("exercises")
        if remaining := [
            later_name for later_name in names[names.index(name) + 1 :] if later_name not in done
        ]:
            self._dialogue.suggest_command("Next:", f"faultlab exercise {remaining[0]}")


def _is_typed_within(seconds: float) -> bool:
    """Waits up to `seconds`, and returns whether there is input to read."""
    if sys.platform == "win32":
        import msvcrt

        time.sleep(seconds)
        return msvcrt.kbhit()
    return bool(select.select([sys.stdin], [], [], seconds)[0])
