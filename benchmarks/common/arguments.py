"""Types for the benchmarks' command-line arguments."""

import argparse
from pathlib import Path

from faultlab_cli.errors import CliError
from faultlab_cli.files.outputs import check_file


def file_argument(text: str) -> Path:
    """Parses an output path for argparse's `type`. Raises ArgumentTypeError if the file cannot be written."""
    path = Path(text)
    try:
        check_file(path)
    except CliError as error:
        raise argparse.ArgumentTypeError(str(error)) from error
    return path
