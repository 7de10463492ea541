"""Says why a node's program could not start, or why it ended."""

import errno
import re
import signal
from collections.abc import Sequence
from typing import Final

from faultlab_course.maelstrom.errors import NodeError
from faultlab_course.maelstrom.formatting import SECOND, excerpt, format_seconds
from faultlab_course.maelstrom.router.journal import Log, LogLine
from faultlab_course.maelstrom.tracebacks import LoggedError, find_logged_errors

_WINDOWS_LINES: Final = "its lines end as on Windows; save it with LF line endings"
_UTF8_MARK: Final = b"\xef\xbb\xbf"
_UTF16_SCRIPTS: Final = (b"\xff\xfe#\0!\0", b"\xfe\xff\0#\0!")
_CARRIAGE_RETURN: Final = re.compile(rb"(\\r|\^M|\r)\S{0,3}: .*(not found|No such file|bad interpreter)")
"""Matches how `env` and the shells complain about a name that ends in a carriage return."""
_RECENT_NS: Final = 2 * SECOND
"""An error that was logged longer than this before the exit, and followed by other lines, did not cause it.
"""
_SIGNALS: Final = {
    "SIGSEGV": "a crash: an invalid memory access, or a stack overflow",
    "SIGBUS": "a crash: an invalid memory access",
    "SIGILL": "a crash: an illegal instruction",
    "SIGTRAP": "a crash: a trap",
    "SIGFPE": "a crash: an arithmetic error, such as a division by zero",
    "SIGABRT": "it aborted",
    "SIGKILL": "not from this test; the system sends it when memory runs out",
}


def diagnose_script(program: str) -> str | None:
    """Describes an encoding or line ending that keeps a script from starting, with the remedy, or returns
    None.
    """
    first = _read_first_line(program)
    if first.startswith(_UTF16_SCRIPTS):
        return "it is saved as UTF-16; save it as UTF-8, with LF line endings"
    if first.startswith(_UTF8_MARK + b"#!"):
        endings = ", and with LF line endings" if first.endswith(b"\r\n") else ""
        return f"a byte order mark comes before its #!; save it as UTF-8 without BOM{endings}"
    # `env -S` splits the line itself, and takes the carriage return for a space.
    if first.startswith(b"#!") and first.endswith(b"\r\n") and b"env -S" not in first:
        return _WINDOWS_LINES
    return None


def explain_start_failure(program: str, error: OSError) -> str:
    """Returns why the program could not be executed, with advice for a missing or wrong `#!` line."""
    if error.errno not in (errno.ENOEXEC, errno.ENOENT):
        return f"{error.strerror}; use fewer nodes" if error.errno == errno.EMFILE else str(error.strerror)
    if not (first := _read_first_line(program)) and error.errno == errno.ENOENT:
        return str(error.strerror)
    if not first.startswith(b"#!"):
        return "build it for this machine, or begin a script with a line like #!/usr/bin/env python3"
    return f"its first line, `{excerpt(first.strip())}`, names an interpreter that is not installed"


def _read_first_line(program: str) -> bytes:
    """Returns at most 200 bytes of the file's first line, or no bytes if the file cannot be read."""
    try:
        with open(program, "rb") as file:
            return file.readline(200)
    except OSError:
        return b""


def explain_exit(node: str, code: int | None, log: Log, now_ns: int, *, lacks_its_folder: bool) -> NodeError:
    """Explains the end of a node's stdout, from its exit code and its log.

    `code` is negative for a signal, and None if the process still runs. With `lacks_its_folder`, the command
    names the current folder, as `go run .` does, and the node never printed anything.
    """
    last_lines = log.lines(0, now_ns, limit=8)
    error = _find_fatal_error(node, log, last_lines, now_ns)
    if code is None:
        message = f"{node} closed its stdin or stdout at {format_seconds(now_ns)}"
    elif code >= 0:
        message = f"{node} exited with code {code} at {format_seconds(now_ns)}"
    else:
        message = f"{node} was ended by {_describe_signal(-code)} at {format_seconds(now_ns)}"
    advice = ""
    if error:
        message += f", after it logged `{error.text}`"
    elif code is None:
        advice = "Keep both open until the test ends."
    elif any(_CARRIAGE_RETURN.search(line.text[:400]) for line in last_lines):
        advice = f"It ran a script that cannot work: {_WINDOWS_LINES}."
    elif code == 0:
        advice = "A node must keep reading lines from stdin until the test ends it."
    elif not last_lines:
        message += ", and logged nothing"
    elif code > 0 or code == -signal.SIGABRT:
        # Go's log.Fatal, Python's sys.exit and C's assert write a line with no form to recognize.
        message += f", and its log ends with `{excerpt(last_lines[-1].text.strip())}`"
    if code and lacks_its_folder and not advice:
        advice = "Nodes run in an empty folder, so build the program first."
    return NodeError(node, message, advice=advice, logged=error)


def _find_fatal_error(node: str, log: Log, last_lines: Sequence[LogLine], now_ns: int) -> LoggedError | None:
    """Returns the logged error that most likely ended the node, or None."""
    recent = [
        error
        for error in find_logged_errors(node, log, 0, now_ns)
        if error.lines[-1].at_ns >= now_ns - _RECENT_NS or error.lines[-1] == last_lines[-1]
    ]
    # Other threads may go on to log that something failed. A traceback is more likely the cause.
    traced = [error for error in recent if len(error.lines) > 1]
    return (traced or recent)[-1] if recent else None


def _describe_signal(number: int) -> str:
    """Returns a signal's name, with an explanation if one is known, or "signal N"."""
    try:
        name = signal.Signals(number).name
    except ValueError:
        return f"signal {number}"
    return f"{name} ({_SIGNALS[name]})" if name in _SIGNALS else name
