"""The reader of `verdict.json`. It is beside the judge, whose words the oldest verdicts lack."""

from pathlib import Path
from typing import Any

import msgspec

from faultlab.contract.run import RUN_FORMAT, VerdictDocument
from faultlab.contract.run_files import VERDICT_FILE
from faultlab_operator.runs.decoding import decode_stored, read_numbered
from faultlab_operator.runs.errors import RecordError


def read_verdict(directory: Path) -> VerdictDocument | None:
    """Reads `verdict.json` in today's form, or returns None if there is none.

    Raises RecordError if it is damaged or from a later release.
    """
    path = directory / VERDICT_FILE
    try:
        content, number = read_numbered(path)
        if number == RUN_FORMAT:
            return decode_stored(content, VerdictDocument)
        # Imported late, because it loads the declarations of all checks.
        from faultlab_operator.judge.verdict_upgrade import upgrade_verdict

        return upgrade_verdict(decode_stored(content, dict[str, Any]))
    except FileNotFoundError, NotADirectoryError:
        return None
    except (OSError, msgspec.DecodeError) as error:
        raise RecordError(f"{path} is not a verdict that Faultlab can read: {error}") from error


def find_verdict(directory: Path) -> VerdictDocument | None:
    """Returns the run's verdict, or None if it has none that can be read."""
    try:
        return read_verdict(directory)
    except RecordError:
        return None
