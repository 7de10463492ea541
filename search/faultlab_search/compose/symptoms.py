"""Recognizes in a service's log why it does not start, or why a request has failed. Pure."""

import re
from collections import Counter
from collections.abc import Sequence
from itertools import takewhile
from typing import Final

TAIL_LINES: Final = 15
"""The lines at the end of a log that may tell why a program has ended."""
MIN_REPEATS: Final = 5
MISSING_PROGRAM: Final = re.compile(
    r"\S: (command )?not found$|executable file not found|^(/usr/bin/)?env: .*No such file"
    r"|\.so[.\d]*: cannot open shared object"
)
MISSING_MODULE: Final = re.compile(r"No module named|^ImportError|Cannot find module")
MISSING_FILE: Final = re.compile(r"No such file|can(not|'t) open|ENOENT")
MISSING_TABLE: Final = re.compile(
    r"(relation|column) \S+ does not exist|no such (table|column)|[Tt]able \S+ do(esn't|es not) exist"
    r"|unapplied migration"
)
_INVALID_CODE: Final = re.compile(r"^(Syntax|Indentation|Name)Error|exec format error|: Permission denied$")
_CONNECTION: Final = re.compile(
    r"connect|refused|unreachable|unavailable|timed? ?out|resol(ve|ution)|not known|ENOTFOUND|EAI_AGAIN"
    r"|starting up|not ready|waiting for",
    re.I,
)
_RELOADER: Final = re.compile(r"Started reloader|with StatReloader|Restarting with (stat|watchdog)")
_RELOADER_WAITS: Final = re.compile(r"app crashed - waiting|Waiting for file changes before restarting")
_WORKER_DIED: Final = re.compile(r"Child process \[\d*\] died")
_FRAME: Final = re.compile(r'\s+File ".*", line \d')
_LATE_FRAME: Final = re.compile(r"\s+at .*(:\d+|\))( \{)?$")
PROMPT: Final = re.compile(r'Type "\.?help".* for more information')
"""The greeting of Node or Python without a program."""
_GOES_ON: Final = re.compile(r"\b(INFO|DEBUG)\b|[Rr]etry")
_ERROR: Final = re.compile(r"(?i:error|exception|fatal|panic)\w*\]?:")


def drop_noise(log: list[str]) -> list[str]:
    """Returns a log without what follows an error and would hide it.

    That is the stack of Node or Java, and the traceback of Gunicorn's master after its first worker's.
    """
    if any("Worker failed to boot" in line for line in log):
        return list(takewhile(lambda line: "Worker exiting" not in line, log))
    return [line for line in log if not _LATE_FRAME.match(line)]


def lacks_code(log: Sequence[str]) -> bool:
    """Returns whether a run has ended for a reason that no waiting removes, such as a missing program."""
    # A script may survive a missing program, and end much later because its database is not up.
    for line in reversed(log[-TAIL_LINES:]):
        if _is_code_error(line):
            return True
        if _CONNECTION.search(line):
            break
    return False


def lacks_connection(log: Sequence[str]) -> bool:
    """Returns whether a run may have ended only because another service was not up."""
    # The indented lines of a traceback are code, which may mention connections whatever has failed.
    return has_symptom([line for line in log[-TAIL_LINES:] if not line[:1].isspace()], _CONNECTION)


def has_symptom(log: Sequence[str], symptom: re.Pattern[str]) -> bool:
    """Returns whether one of the log's last lines has the symptom."""
    return any(map(symptom.search, log[-TAIL_LINES:]))


def is_looping(log: Sequence[str]) -> bool:
    """Returns whether a running container repeats something that fails, such as `until nc -z db 5432`."""
    counts = Counter(re.sub(r"\d", "", line) for line in log)
    return any(
        counts[re.sub(r"\d", "", line)] >= MIN_REPEATS and (_is_code_error(line) or _WORKER_DIED.search(line))
        for line in log[-MIN_REPEATS:]
    )


def has_crashed(log: Sequence[str]) -> bool:
    """Returns whether an application has ended under a reloader, which keeps its container running."""
    if has_symptom(log[-2:], _RELOADER_WAITS):
        return True
    for line in reversed(log):
        if _FRAME.match(line):
            return any(map(_RELOADER.search, log))
        if _GOES_ON.search(line):
            break
    return False


def find_error(log: Sequence[str]) -> str | None:
    """Returns the line that best explains a failed request: the last on a missing table, or on any error."""
    for symptom in (MISSING_TABLE, _ERROR):
        for line in reversed(log):
            if symptom.search(line) and not _FRAME.match(line):
                return line.strip()
    return None


def _is_code_error(line: str) -> bool:
    return any(symptom.search(line) for symptom in (MISSING_PROGRAM, MISSING_MODULE, _INVALID_CODE))
