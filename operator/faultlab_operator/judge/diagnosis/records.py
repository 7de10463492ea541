"""Groups the lines of a container's log into records, so that a stack trace counts once."""

import re
from collections.abc import Iterator, Sequence
from typing import Final, NamedTuple

from faultlab_operator.common.times import NS_PER_S
from faultlab_operator.judge.diagnosis.messages import (
    Message,
    Severity,
    has_log_prefix,
    is_access_log,
    normalize,
    parse_message,
)
from faultlab_operator.judge.diagnosis.stack_traces import (
    EXCEPTION_HEADER,
    PYTHON_EXCEPTION,
    PYTHON_HEADER,
    RUST_PANIC,
)
from faultlab_operator.runs.diagnostics import ContainerLog, LogLine

MAX_PAUSE_NS: Final = 2 * NS_PER_S
"""The longest pause between two lines of one record."""
MAX_EXCEPTION_LINES: Final = 8
"""The longest message of an exception in the middle of a Python chain."""

_COLOR: Final = re.compile(r"\x1b\[[\d;]*m")
_CHAIN: Final = ("During handling of the above exception", "The above exception was the direct cause")
_CONTINUATIONS: Final = (
    *_CHAIN, "Caused by: ", "goroutine ", "[signal ", "}", "[SQL: ", "(Background on ",
    "Emitted 'error' event", "--- End of ", "Stack trace:", "[stacktrace]", "stack backtrace:",
)  # fmt: skip
_FRAME_STARTS: Final = ("\tat ", "    at ", "   at ")
_NUMBERED_FRAME: Final = re.compile(r"#\d++ [/{\[]")
_POSTGRES_DETAIL: Final = re.compile(r"(?:DETAIL|HINT|STATEMENT|CONTEXT):  ")
_STATUS_OR_LEVEL: Final = re.compile(r'[ :=][45]\d\d\b|"level": ?\d+')


class LogRecord(NamedTuple):
    """One message of a container, with all its lines."""

    time_ns: int
    log: ContainerLog
    text: str
    message: Message
    pattern: str
    """Equal for the repetitions of a message."""


def read_records(log: ContainerLog) -> list[LogRecord]:
    """Groups a log's lines into records and parses their messages, in the order of their first lines."""
    records: list[LogRecord] = []
    ordinary_patterns: dict[object, str] = {}
    for time_ns, lines in sorted(_group_lines(log.lines), key=lambda group: group[0]):
        # Most lines repeat an ordinary message with other numbers, so only the first is parsed.
        shape = lines[0].encode().translate(None, b"0123456789abcdef"), *_STATUS_OR_LEVEL.findall(lines[0])
        if len(lines) == 1 and (pattern := ordinary_patterns.get(shape)):
            records.append(LogRecord(time_ns, log, lines[0], Message(Severity.INFO, lines[0]), pattern))
            continue
        message = parse_message(lines)
        text = "\n".join([*lines, message.embedded_trace]).rstrip()
        records.append(LogRecord(time_ns, log, text, message, normalize(message.text)))
        if message.severity is Severity.INFO:
            ordinary_patterns[shape] = records[-1].pattern
    return records


def _group_lines(lines: Sequence[LogLine]) -> Iterator[tuple[int, list[str]]]:
    """Yields the time and the lines of each record, such as a whole stack trace, without color codes.

    The lines of an access log come first, each by itself, so the records are not in order of time.
    """
    remaining: list[tuple[int, bool]] = []
    texts: list[str] = []
    is_cut = False
    for line in lines:
        text = _COLOR.sub("", line.text) + (" …" if line.truncated else "")
        is_cut |= line.cut_before
        if is_access_log(text):
            # Another thread or stream may write this in the middle of a stack trace.
            yield line.time_ns, [text]
        else:
            remaining.append((line.time_ns, is_cut))
            texts.append(text)
            is_cut = False

    record: list[str] = []
    start_ns = last_ns = 0
    for index, (time_ns, is_cut) in enumerate(remaining):
        if record and (is_cut or time_ns - last_ns > MAX_PAUSE_NS):
            yield start_ns, record
            record = []
        text = texts[index]
        last_ns = time_ns
        if record and _is_continuation(record, text, texts[index + 1 : index + 1 + MAX_EXCEPTION_LINES]):
            record.append(text)
        elif text.strip():
            if record:
                yield start_ns, record
            start_ns = time_ns
            record = [text]
    if record:
        yield start_ns, record


def _is_continuation(record: Sequence[str], line: str, following: Sequence[str]) -> bool:
    """Returns whether a log line continues the multi-line entry before it, as a stack trace's lines do.

    `record` has the entry's lines so far, and `following` are the next few lines.
    """
    if line.endswith(PYTHON_HEADER) and not line.lstrip().startswith("|"):
        return any(previous.startswith(_CHAIN) for previous in record[-2:]) or _announces_trace(record)
    if _looks_like_continuation(line) or RUST_PANIC.match(record[-1]):
        return True
    return not has_log_prefix(line) and _lies_within_trace(record, line, following)


def _looks_like_continuation(line: str) -> bool:
    """Returns whether the line cannot begin an entry: it is empty, indented, or a known part of a trace."""
    if not line or line.startswith((" ", "\t", *_CONTINUATIONS)):
        return True
    return bool(_POSTGRES_DETAIL.search(line) or _NUMBERED_FRAME.match(line))


def _lies_within_trace(record: Sequence[str], line: str, following: Sequence[str]) -> bool:
    """Returns whether the lines around an unmarked line show that it belongs to the record's stack trace."""
    if _leads_to_frame(following):
        if EXCEPTION_HEADER.match(line):
            return _announces_trace(record)
        if _ends_within_message(record):
            return True
    next_line = following[0] if following else ""
    if next_line.startswith(_FRAME_STARTS):
        return _announces_trace(record)
    if next_line.startswith("\t") and ".go:" in next_line:
        return True
    if record[-1].startswith("  ") and PYTHON_EXCEPTION.match(line):
        return any(previous.startswith('  File "') for previous in record[-2 * MAX_EXCEPTION_LINES :])
    for later in following:
        if later.endswith(PYTHON_HEADER) or later.startswith(_CHAIN):
            return later.startswith(_CHAIN)
    return False


def _leads_to_frame(lines: Sequence[str]) -> bool:
    """Returns whether a stack frame comes before any line that begins another record or exception."""
    for index, line in enumerate(lines):
        if line.startswith(_FRAME_STARTS):
            return not any(has_log_prefix(text) or EXCEPTION_HEADER.match(text) for text in lines[:index])
    return False


def _ends_within_message(record: Sequence[str]) -> bool:
    """Returns whether the record ends with an exception that has no frame yet."""
    for line in reversed(record[-MAX_EXCEPTION_LINES:]):
        if line.startswith(_FRAME_STARTS):
            break
        if EXCEPTION_HEADER.match(line.removeprefix("Caused by: ")):
            return True
    return False


def _announces_trace(record: Sequence[str]) -> bool:
    """Returns whether the record is a message such as `ERROR Exception on /`, without a trace yet."""
    return len(record) <= 2 and parse_message(record).severity in (Severity.WARNING, Severity.ERROR)
