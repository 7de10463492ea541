"""The result of a run that came to a verdict, and advice on what to do after it."""

from dataclasses import dataclass
from pathlib import Path
from typing import NamedTuple

from faultlab.contract.run import VerdictDocument
from faultlab_cli.runs.artifacts import EXIT_CODES


class NextStep(NamedTuple):
    """One piece of advice on the last screen."""

    text: str
    command: str = ""
    """Follows the text, and is never broken across lines."""


@dataclass(frozen=True)
class Outcome:
    verdict: VerdictDocument
    folder: Path
    """The folder with the run's files."""
    page: str | None = None
    """The URL of the report, if the lab goes on serving it after this command."""

    @property
    def exit_code(self) -> int:
        """The command's exit code for the run's verdict."""
        return EXIT_CODES[self.verdict.verdict]
