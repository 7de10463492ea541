"""`faultlab judge FOLDER`: judges a run on this machine."""

from pathlib import Path

import msgspec

from faultlab.contract.run_files import VERDICT_FILE
from faultlab.history.progress import show_progress
from faultlab_cli.errors import CliError
from faultlab_cli.runs.artifacts import EXIT_CODES
from faultlab_cli.runs.last_screen import print_last_screen
from faultlab_cli.runs.outcome import Outcome
from faultlab_cli.terminal.console import PipedConsole
from faultlab_cli.terminal.documents import Output, print_document
from faultlab_operator.judge_run import judge_directory
from faultlab_operator.runs.errors import LaterFormatError, ScenarioError
from faultlab_operator.runs.limits import check_timeout_s


def judge_folder(folder: Path, time_limit_s: float | None, output: Output, *, verbose: bool = False) -> int:
    """Judges the run in the folder, prints the verdict and returns its exit code.

    Ignores `checkTimeout`, which may have been too short; a `time_limit_s` of None means the default limit.
    Raises CliError if the run cannot be judged.
    """
    errors = PipedConsole(stderr=True)
    try:
        limit_s = check_timeout_s({}, folder) if time_limit_s is None else time_limit_s
        with show_progress(errors.print):
            verdict = judge_directory(folder, limit_s)
    except LaterFormatError as error:
        raise CliError(str(error)) from error
    except ScenarioError as error:
        stale = f"\n{VERDICT_FILE} is still the earlier verdict" if (folder / VERDICT_FILE).exists() else ""
        raise CliError(f"{error}{stale}") from error
    except OSError as error:
        raise CliError(f"{error.filename or folder}: {error.strerror or error}") from error
    if output is Output.table:
        print_last_screen(PipedConsole(), Outcome(verdict, folder), verbose=verbose)
    else:
        print_document(msgspec.json.decode(msgspec.json.encode(verdict)), output)
    return EXIT_CODES[verdict.verdict]
