"""Finds the exception and the innermost application frame in a stack trace.

It reads those of Python, the JVM, Node.js, .NET, Go, PHP and Rust.
"""

import re
from collections.abc import Sequence
from functools import lru_cache
from itertools import pairwise
from typing import Final, NamedTuple

from faultlab_operator.runs.lead import Frame

PYTHON_HEADER: Final = "Traceback (most recent call last):"
PYTHON_EXCEPTION: Final = re.compile(r"[A-Za-z_][\w.<>]*+(?::|$)")
EXCEPTION_HEADER: Final = re.compile(
    r'\s*+(?:Exception in thread "[^"]*+" |Unhandled exception\. )?'
    r"[\w.$+]*(?:Error|Exception)(?: [(\[]\w++[)\]])?(?::|$)"
)
"""The first line of an exception of the JVM, Node.js or .NET."""
RUST_PANIC: Final = re.compile(r"thread '[^']*+' (?:\(\d++\) )?panicked at ([^\s:]++):(\d{1,9}):\d++:$")

_GROUP_MARGIN: Final = re.compile(r"^ ++\| ?")
_PYTHON_FRAME: Final = re.compile(r' ++File "([^"]++)", line (\d{1,9})(?:, in (.+))?')
_JVM_FRAME: Final = re.compile(r"\s++at (?:[^\s/(]*+/){0,2}([\w.$<>]++)\(([\w$.-]++):(\d{1,9})\)")
_NODE_FRAME: Final = re.compile(r"\s++at (?:async )?(?:([^()]{1,200}) \()?([^\s()]+?):(\d{1,9}):\d+")
_DOTNET_FRAME: Final = re.compile(r"\s++at ([^\s(]++)\([^)]*+\)(?: in (.+):line (\d{1,9}))?$")
_PHP_FRAME: Final = re.compile(r"(?:^#\d++| in| at) (/[^\s:(]+\.php)[:(](\d{1,9})")
_GO_FRAME: Final = re.compile(r"\s++(\S+\.go):(\d{1,9})")
_LIBRARY_PATH: Final = re.compile(
    r"(?:site|dist)-packages/|/lib(?:64)?/python\d|^<(?!string>|stdin>)|node_modules/|^node:|^internal/"
    r"|/pkg/mod/|/vendor/|@v\d|/registry/src/|^/rustc/|^/_/|/bin/[\w-]+$"
)
_JVM_LIBRARY: Final = re.compile(
    r"(?:javax?|jakarta|jdk|sun|kotlinx?|scala|akka|reactor|okhttp3|okio|feign|redis|software\.amazon"
    r"|com\.(?:sun|zaxxer|mysql|mongodb|google|fasterxml|rabbitmq|amazonaws)"
    r"|io\.(?:netty|grpc|lettuce|vertx|quarkus|micronaut|micrometer|undertow|ktor|opentelemetry)"
    r"|org\.(?:apache|springframework|hibernate|postgresql|mariadb|eclipse|jboss|glassfish|mybatis|jooq))\."
)
_GO_LIBRARY: Final = re.compile(
    r"(?:created by )?(?:panic|runtime|net|sync|internal|database|encoding|reflect|io|os|bufio|context|log"
    r"|crypto|html|text|time|strings|bytes|strconv|fmt)(?:[./]|$)"
)


class StackTrace(NamedTuple):
    """The part of a stack trace that a summary quotes."""

    exception: str
    """Empty if the log message names the error, as in Go, or if the trace is incomplete."""
    frame: Frame | None
    """None if all frames are in libraries."""


def parse_stack_trace(lines: Sequence[str]) -> StackTrace | None:
    """Returns the exception and the innermost application frame, or None if the lines have no frame."""
    if len(lines) < 2:
        return None
    if panic := RUST_PANIC.match(lines[0]):
        return StackTrace(
            f"panic: {lines[1]}", None if _is_library(panic[1]) else Frame(panic[1], int(panic[2]))
        )
    return _parse_python(lines) or _parse_at_frames(lines) or _parse_go(lines) or _parse_php(lines)


@lru_cache(maxsize=1024)
def _is_library(path: str) -> bool:
    """Returns whether a frame's source file belongs to a library and not to the application."""
    return _LIBRARY_PATH.search(path) is not None


def _parse_python(lines: Sequence[str]) -> StackTrace | None:
    """Returns the exception and innermost application frame of a Python traceback, or None if there is none.

    Of a chain or group, picks the last exception that passed through the application's code.
    """
    traces: list[StackTrace] = []
    frame = None
    in_stack = False
    unframed = [_GROUP_MARGIN.sub("", line) if "|" in line else line for line in lines]
    for line, following in pairwise([*unframed, ""]):
        if match := _PYTHON_FRAME.match(line):
            in_stack = True
            # `<string>` is the program of `python -c`, but also code that a library has generated.
            is_generated = match[1] == "<string>" and frame is not None and frame.file != "<string>"
            if not _is_library(match[1]) and not is_generated:
                code = following.strip() if following.startswith("    ") else ""
                frame = Frame(match[1], int(match[2]), match[3] or "", code)
        elif in_stack and PYTHON_EXCEPTION.match(line):
            if traces and "ExceptionGroup" in traces[-1].exception:
                # A group's own message says nothing, but its frame shows where the task was awaited.
                group = traces.pop()
                frame = frame or group.frame
            traces.append(StackTrace(line, frame))
            frame = None
            in_stack = False
    if not traces:
        return StackTrace("", frame) if in_stack else None
    return next((trace for trace in reversed(traces) if trace.frame), traces[-1])


def _parse_at_frames(lines: Sequence[str]) -> StackTrace | None:
    """Returns the root cause and application frame of a JVM, Node.js or .NET stack trace, or else None.

    The root cause is printed last. Its frames may be elided as those of its wrapper.
    """
    exception = ""
    frame = None
    has_stack = False
    needs_frame = True
    for line in lines:
        text = line.strip()
        if line.startswith("Caused by: ") or text.startswith("[cause]: "):
            exception = text.partition(": ")[2]
            needs_frame = True
        elif text.startswith("---> "):
            exception = text.removeprefix("---> ")
        elif located := _parse_at_frame(line):
            has_stack = True
            if needs_frame and located.frame:
                frame = located.frame
                needs_frame = False
        elif has_stack or EXCEPTION_HEADER.match(exception):
            continue  # The exception's message may have further lines.
        elif line[:1].strip() or EXCEPTION_HEADER.match(line):
            exception = text
    return StackTrace(exception, frame) if has_stack else None


def _parse_at_frame(line: str) -> StackTrace | None:
    """Returns a trace of one JVM, Node.js or .NET frame, or None if the line is no frame.

    The trace's `frame` is None unless it belongs to the application.
    """
    frame = None
    if match := _JVM_FRAME.match(line):
        if not _JVM_LIBRARY.match(match[1]):
            frame = Frame(match[2], int(match[3]), match[1].rpartition(".")[2])
    elif match := _NODE_FRAME.match(line):
        if not _is_library(match[2]):
            frame = Frame(match[2], int(match[3]), match[1] or "")
    elif (match := _DOTNET_FRAME.match(line)) and match[2] and not _is_library(match[2]):
        frame = Frame(match[2], int(match[3]), match[1].rpartition(".")[2])
    return StackTrace("", frame) if match else None


def _parse_php(lines: Sequence[str]) -> StackTrace | None:
    """Returns a PHP trace with its innermost application frame, if any, or None without PHP frames."""
    trace = None
    for match in filter(None, map(_PHP_FRAME.search, lines)):
        if not _is_library(match[1]):
            return StackTrace("", Frame(match[1], int(match[2])))
        trace = StackTrace("", None)
    return trace


def _parse_go(lines: Sequence[str]) -> StackTrace | None:
    """Returns a Go trace with its innermost application frame, if any, or None without Go frames."""
    trace = None
    for call, location in pairwise(lines):
        if match := _GO_FRAME.match(location):
            function = call.rpartition("(")[0] if call.endswith(")") else call
            if not _GO_LIBRARY.match(function) and not _is_library(match[1]):
                return StackTrace("", Frame(match[1], int(match[2]), function.rpartition("/")[2]))
            trace = StackTrace("", None)
    return trace
