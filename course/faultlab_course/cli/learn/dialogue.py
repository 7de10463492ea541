"""Prints paragraphs and reads answers, from a person or from a pipe."""

import select
import string
import sys
import time
from collections.abc import Sequence
from typing import Final

from rich.console import Console
from rich.table import Table
from rich.text import Text

from faultlab_cli.errors import CliError
from faultlab_cli.terminal.console import PipedConsole

MAX_WIDTH: Final = 100
MAX_ANSWER_LENGTH: Final = 200


class StudentQuit(Exception):
    """The student has typed q, or the input has ended."""


def create_reading_console() -> Console:
    """Creates a console whose lines are short enough to read comfortably."""
    console = PipedConsole(highlight=False)
    console.width = min(console.width, MAX_WIDTH)
    return console


class Dialogue:
    """Prints a lesson's text and reads the student's answers.

    At a terminal, the student sets the pace. A pipe only supplies the answers to questions, one on each line.
    """

    def __init__(self) -> None:
        self.console = create_reading_console()
        self.is_interactive = sys.stdin is not None and sys.stdin.isatty()

    def print_heading(self, text: str) -> None:
        self.console.print(Text(text, style="bold cyan"), end="\n\n")

    def print_paragraphs(self, *paragraphs: str, style: str = "") -> None:
        """Prints each paragraph as plain text, followed by a blank line."""
        for paragraph in paragraphs:
            self.console.print(Text(paragraph, style=style), end="\n\n")

    def suggest_command(self, text: str, command: str) -> None:
        """Prints a text and a command below it. The command is never wrapped, so that it can be copied."""
        self.console.print(Text(text))
        self.console.print(Text(f"  {command}", style="bold"), soft_wrap=True, end="\n\n")

    def read(self, prompt: str = "") -> str:
        """Prompts for a line, and returns it stripped and in lower case.

        Raises StudentQuit at the end of the input, or for `q`, `quit` or `exit`.
        """
        if prompt:
            self.console.print(Text(prompt, style="dim"), end=" ", soft_wrap=True)
        line = self._read_line()
        answer = line.strip().lower()
        if not self.is_interactive or not line:
            self.console.print(answer[:MAX_ANSWER_LENGTH])
        self.console.print()
        if not line or answer in ("q", "quit", "exit"):
            raise StudentQuit
        return answer

    def wait(self) -> None:
        """Waits for Enter, if the input is a terminal. Raises StudentQuit."""
        if self.is_interactive:
            self.read("Press Enter to go on.")

    def choose(self, answers: Sequence[str]) -> int:
        """Offers the answers as multiple choice, and returns the index of the chosen one.

        Raises StudentQuit. Raises CliError if a pipe supplies anything but an offered letter or number.
        """
        letters = string.ascii_lowercase[: len(answers)]
        grid = Table.grid(padding=(0, 1))
        grid.add_column(style="bold", no_wrap=True)
        grid.add_column(overflow="fold")
        for letter, answer in zip(letters, answers, strict=True):
            grid.add_row(f"  {letter})", answer)
        self.console.print(grid)
        self.console.print()
        letters_text = f"{', '.join(letters[:-1])} or {letters[-1]}"
        while True:
            typed = self.read(f"Your answer ({letters_text}):").removesuffix(")")
            for index, letter in enumerate(letters):
                if typed in (letter, str(index + 1)):
                    return index
            if not self.is_interactive:
                raise CliError(
                    f"{typed[:MAX_ANSWER_LENGTH]!r} is not an answer: give {letters_text}, one on each line"
                )
            self.print_paragraphs(f"Type {letters_text} and press Enter, or q to leave.")

    def is_interrupted_within(self, seconds: float) -> bool:
        """Waits up to `seconds`, and returns whether the student pressed Enter.

        The typed line is discarded.
        """
        if sys.platform == "win32":
            import msvcrt

            time.sleep(seconds)
            pressed = msvcrt.kbhit()
        else:
            pressed = bool(select.select([sys.stdin], [], [], seconds)[0])
        if pressed:
            self._read_line()
        return pressed

    def _read_line(self) -> str:
        """Reads a line of bounded length from stdin, or returns "" at the end of the input.

        Raises CliError if the input is not text.
        """
        if sys.stdin is None:
            return ""
        try:
            return sys.stdin.readline(MAX_ANSWER_LENGTH * 100)
        except UnicodeDecodeError as error:
            raise CliError("the input is not text") from error
