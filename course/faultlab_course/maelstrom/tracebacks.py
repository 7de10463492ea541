"""Finds the errors in a node's log: the tracebacks of Python, JavaScript, Java, Go, Rust and Ruby.

The line that names the error is the last of a traceback in Python, the first in Java, and somewhere in the
middle in Node.js. It is seldom the last line of the log.
"""

import re
from collections.abc import Iterator, Sequence
from typing import Final, NamedTuple

from faultlab_course.maelstrom.formatting import excerpt
from faultlab_course.maelstrom.router.journal import Log, LogLine

LINES_SEARCHED: Final = 50_000
"""Only this many of the last lines in a period are searched."""
_MAX_LINE_BYTES: Final = 400
_MAX_ERROR_BYTES: Final = 200
_MAX_MESSAGE_LINES: Final = 8
"""The lines that an exception's message may take before its first frame."""
_MAX_INTERLEAVED_LINES: Final = 20
"""The most lines of other threads that may lie within a traceback of Python."""

_PYTHON_START: Final = re.compile(
    r'( +\| )?Traceback \(most recent call last\):$|Exception in thread [^"].*:$'
)
_PYTHON_CHAIN: Final = ("During handling of the above exception", "The above exception was the direct cause")
_PYTHON_SOURCE: Final = re.compile(r'  File ".*", line \d+$')
_PYTHON_ERROR: Final = re.compile(r"([A-Z]\w*|\w+(\.[\w<>]+)+)(: .*)?$")
_PYTHON_GROUP_MARGIN: Final = re.compile(r"^ +\| ")
_GO_START: Final = re.compile(r"panic: |fatal error: ")
_GO_FRAME: Final = re.compile(r"\s|goroutine \d+|\[signal |created by |runtime stack:|\S+\(.*\)$|\.\.\.")
_RUST_START: Final = re.compile(r"thread '.*'( \(\d+\))? (?P<error>panicked at .*|has overflowed its stack)")
_RUST_FRAME: Final = re.compile(r"\s|stack backtrace:|note: |fatal runtime error: ")
_RUBY_START: Final = re.compile(r"\S+:\d+:in [`'].*?': (?P<error>.*\([A-Z][\w:]*\))$")
_EXCEPTION: Final = re.compile(
    r'(Exception in thread ".*?" )?(?P<error>[\w.$]*(Error|Exception)( \[\w+\])?(: .*)?)$'
)
_AT_FRAME: Final = re.compile(r"\s+at \S")
_CAUSE: Final = "Caused by: "
_NODE_CARET: Final = re.compile(r"\s*\^+$")
_NODE_SOURCE: Final = re.compile(r"\S.*:\d+$")


class LoggedError(NamedTuple):
    """One error in a node's log."""

    node: str
    text: str
    """The line that names the error, such as `KeyError: 'x'`."""
    lines: Sequence[LogLine]
    """The whole traceback."""

    @property
    def at_ns(self) -> int:
        """When the error's first line was logged."""
        return self.lines[0].at_ns


class _Match(NamedTuple):
    text: str
    end: int
    """The index of the first line after the traceback."""


def find_logged_errors(node: str, log: Log, from_ns: int, to_ns: int) -> Iterator[LoggedError]:
    """Yields the errors that the node logged between two times, oldest first."""
    lines = log.lines(from_ns, to_ns, LINES_SEARCHED)
    texts = [line.text[:_MAX_LINE_BYTES].decode(errors="replace").rstrip() for line in lines]
    start = 0
    while start < len(texts):
        for matcher in (
            _match_python,
            _match_python_syntax_error,
            _match_go,
            _match_rust,
            _match_ruby,
            _match_node_js,
            _match_exception,
        ):
            if found := matcher(texts, start):
                yield LoggedError(
                    node, excerpt(found.text.encode(), _MAX_ERROR_BYTES), lines[start : found.end]
                )
                start = found.end
                break
        else:
            start += 1


def _skip_frames(texts: Sequence[str], start: int, frame: re.Pattern[str]) -> int:
    """Returns the index of the first line from `start` on that is no frame."""
    while start < len(texts) and frame.match(texts[start]):
        start += 1
    return start


def _match_python(texts: Sequence[str], start: int) -> _Match | None:
    """Matches a Python traceback that begins at `start`.

    For an exception group it returns a member's error, since the group's own says only that it is a group.
    """
    if not _PYTHON_START.match(texts[start]):
        return None
    found = None
    others = 0
    for index in range(start + 1, len(texts)):
        text = _PYTHON_GROUP_MARGIN.sub("", texts[index])
        if text.startswith(" "):
            continue
        after_frame = texts[index - 1].startswith(" ")
        if _PYTHON_ERROR.match(text) and (after_frame or _EXCEPTION.match(text)):
            found = _Match(text, index + 1)
            if found.end == len(texts) or not texts[found.end].startswith(_PYTHON_CHAIN):
                break
        elif (others := others + 1) > _MAX_INTERLEAVED_LINES:
            break
    return found


def _match_python_syntax_error(texts: Sequence[str], start: int) -> _Match | None:
    """Matches a script's syntax error, which has no traceback: only a location, a line and a caret."""
    if _PYTHON_SOURCE.match(texts[start]):
        for index in range(start + 1, min(len(texts), start + 4)):
            if _EXCEPTION.match(texts[index]):
                return _Match(texts[index], index + 1)
    return None


def _match_go(texts: Sequence[str], start: int) -> _Match | None:
    """Returns the text and end of a Go panic that begins at line `start`, or None."""
    if not _GO_START.match(texts[start]):
        return None
    return _Match(texts[start], _skip_frames(texts, start + 1, _GO_FRAME))


def _match_rust(texts: Sequence[str], start: int) -> _Match | None:
    """Returns the message and end of a Rust panic that begins at line `start`, or None."""
    if not (found := _RUST_START.match(texts[start])):
        return None
    text = found["error"]
    end = start + 1
    if text.endswith(":") and end < len(texts):  # Since Rust 1.73 the message has a line of its own.
        text = f"{text} {texts[end]}"
        end = end + 1
    return _Match(text, _skip_frames(texts, end, _RUST_FRAME))


def _match_ruby(texts: Sequence[str], start: int) -> _Match | None:
    """Returns the message and end of a Ruby backtrace that begins at line `start`, or None."""
    if not (found := _RUBY_START.match(texts[start])):
        return None
    return _Match(found["error"], _skip_frames(texts, start + 1, re.compile(r"\s")))


def _match_node_js(texts: Sequence[str], start: int) -> _Match | None:
    """Matches an uncaught error of Node.js, which may be any value and follows its location, line and a
    caret.
    """
    if start + 3 >= len(texts):
        return None
    if not (_NODE_CARET.match(texts[start + 2]) and _NODE_SOURCE.match(texts[start])):
        return None
    return _Match(texts[start + 3], _find_end_of_stack(texts, start + 4))


def _match_exception(texts: Sequence[str], start: int) -> _Match | None:
    """Matches a stack trace of Java or JavaScript, or the `Error: ...` that a Rust `main` ends with, at line
    `start`. Returns the innermost cause and the index after the trace, or None.
    """
    text = texts[start]
    if found := _EXCEPTION.match(text):
        text = found["error"]
    elif text[:1].isspace() or start + 1 == len(texts) or not _AT_FRAME.match(texts[start + 1]):
        return None
    end = _find_end_of_stack(texts, start + 1)
    # Java wraps exceptions, and the innermost says what went wrong.
    causes = [line.removeprefix(_CAUSE) for line in texts[start:end] if line.startswith(_CAUSE)]
    return _Match(causes[-1] if causes else text, end)


def _find_end_of_stack(texts: Sequence[str], start: int) -> int:
    """Returns the index of the first line after a stack trace, which a long message may precede."""
    for index in range(start, min(len(texts), start + _MAX_MESSAGE_LINES)):
        if _AT_FRAME.match(texts[index]):
            start = index
            break
        if _EXCEPTION.match(texts[index]):
            break
    return _skip_frames(texts, start, re.compile(r"\s|Caused by:|}$"))
