"""Checks a student's file in a separate process, which can be killed whatever the code does."""

import contextlib
import os
import subprocess
import sys
from pathlib import Path
from typing import Final

import msgspec

from faultlab_course.exercises.checking import Result, check
from faultlab_course.exercises.student import MAX_CODE_CHARACTERS

TIMEOUT_S: Final = 60.0
"""A check takes about a second. Loops are stopped much earlier; this is for a call that never returns."""
_MAX_BYTES: Final = 4 * MAX_CODE_CHARACTERS + 4
_MAX_MEMORY_BYTES: Final = 2 * 2**30


def read(path: Path) -> bytes:
    """Returns the file's content, or enough of a huge file for the check to refuse it. Raises OSError."""
    with path.open("rb") as file:
        return file.read(_MAX_BYTES)


def check_in_subprocess(name: str, code: str, timeout_s: float = TIMEOUT_S) -> Result:
    """Checks the code for the exercise `name` in a subprocess. A timeout or a crash gives an error result."""
    # -P: a file in the student's folder, such as random.py, must not stand in for a module.
    command = [sys.executable, "-P", "-m", __name__, name]
    try:
        process = subprocess.run(
            command, input=code.encode(), stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, timeout=timeout_s
        )
    except subprocess.TimeoutExpired:
        return make_timeout_result(timeout_s)
    return decode_result(process.stdout, process.returncode)


def decode_result(output: bytes, exit_code: int | None) -> Result:
    """Returns the result that the subprocess printed, or an error result if it crashed."""
    try:
        return msgspec.json.decode(output, type=Result)
    except msgspec.DecodeError:
        message = f"Python ended with the exit code {exit_code} while it ran your code."
        return Result(outcome="error", message=message)


def make_timeout_result(timeout_s: float) -> Result:
    """Returns the result for code that was stopped because it took too long."""
    message = f"Your code was stopped after {timeout_s:g} s. Does it sleep, or compute something huge?"
    return Result(outcome="error", message=message)


def _main() -> None:
    """Checks the code on stdin against the exercise in `argv[1]`, and writes the result to stdout as JSON.

    Runs in the child process, with limited memory on Linux.
    """
    if sys.platform == "linux":
        import resource

        # A loop that doubles a list then gets a MemoryError, and the machine stays usable.
        with contextlib.suppress(ValueError):  # A lower limit is in force.
            resource.setrlimit(resource.RLIMIT_DATA, (_MAX_MEMORY_BYTES, _MAX_MEMORY_BYTES))
    code = sys.stdin.buffer.read().decode()
    with os.fdopen(os.dup(1), "wb") as pipe:
        os.dup2(2, 1)  # Nothing that the code writes can get into the result.
        pipe.write(msgspec.json.encode(check(sys.argv[1], code)))


if __name__ == "__main__":
    _main()
