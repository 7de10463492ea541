"""Reads the severity and the message of a log record in plain text, JSON or logfmt."""

import re
from collections.abc import Mapping, Sequence
from enum import IntEnum
from typing import Any, Final, NamedTuple

import msgspec

from faultlab_operator.judge.diagnosis.stack_traces import parse_stack_trace
from faultlab_operator.runs.decoding import decode_stored
from faultlab_operator.runs.lead import Frame

MAX_MESSAGE_LENGTH: Final = 500
MAX_PREFIX_LENGTH: Final = 120
"""How far into a line its level may be."""

_REQUEST_LINE: Final = re.compile(r' HTTP/[\d.]++" \d{3}\b')
_ERRORS: Final = (
    "error",
    "err",
    "fatal",
    "critical",
    "crit",
    "panic",
    "severe",
    "emerg",
    "emergency",
    "alert",
    "erro",
    "ftl",
)
_WARNINGS: Final = ("warning", "warn", "wrn")
_LEVELS: Final = "|".join((*_ERRORS, *_WARNINGS, "info", "inf", "debug", "trace", "notice", "log"))
_LEVEL: Final = re.compile(rf"\b({_LEVELS.upper()})\b|[\[\t]({_LEVELS}) *+[\]\t]|^({_LEVELS})(?: error)?:")
_SHORT_LEVEL: Final = re.compile(
    r"([IWEF])\d{4} [^\]]++\] "  # klog
    r"|\d++:[MSCX] \d++ \w++ \d++ [\d:.]++ ([#*.-]) "  # Redis
    r"|[\d/]++ [\d:.]++ (?:\S++ )?\[([TDIWEF])\] "  # Gitea and Beego
)
_SHORT_LEVELS: Final = {"E": "error", "F": "fatal", "W": "warning", "#": "warning"}
_DOTNET_HEADER: Final = re.compile(
    r"(?:\[?\d[\d :./TZ+\]-]*+)?(trce|dbug|info|warn|fail|crit): [^\s\[]++\[\d++\]"
)
_LEVEL_ALIASES: Final = {"40": "warning", "50": "error", "60": "fatal", "fail": "error"}
"""The levels of pino, bunyan and .NET."""
_TIMESTAMP: Final = re.compile(r"^\[?\d{4}[-/]\d\d[-/]\d\d[T ][\d:.,+Z-]++\]? *")
_EXCEPTION_NAME: Final = re.compile(r"(?:Error|Exception)[:(]|[a-z](?:Error|Exception|Timeout)\b(?![=\"])")
_FAILURE_WORDS: Final = re.compile(
    r"\b(?:error|exception|fail(?:ed|ure)|fatal|panic|refused|timed out|timeout|cannot|could not|unable to"
    r"|deadline exceeded|context canceled|connection reset|bad connection|broken pipe|no such host|eof"
    r"|no route to host|unreachable|panicked|econn[a-z]++|etimedout|socket hang up|php warning"
    r"|exhausted|unavailable|deadlock|leak(?:ed)?|out of memory|too many|giving up|retrying)\b(?![=/\"])"
)
_LOGFMT_FIELD: Final = re.compile(r'(?<!\S)([\w.]++)=(?:"((?:[^"\\]|\\.)*)"|(\S*))')
_LEVEL_KEYS: Final = ("level_name", "level", "levelname", "severity", "lvl", "log.level", "loglevel", "@l")
_MESSAGE_KEYS: Final = ("msg", "message", "event", "@m", "@mt", "messagetemplate")
_ERROR_KEYS: Final = ("error", "err", "error.message", "exception", "exc_info", "@x")
_STACK_KEYS: Final = ("stack", "stacktrace", "stack_trace", "error.stack_trace", "traceback")
_WRAPPER_KEYS: Final = ("record", "fields", "context", "log")
"""Loguru, Rust's tracing, Monolog and ECS nest a record's fields under these keys."""
_STATUS: Final = re.compile(r'(?:status|code|HTTP|Error|returned|\d")\W{1,3}([1-5]\d\d)\b')
_VARIABLE: Final = re.compile(r"""(?<![\w-])[A-Za-z_-]*+\d[\w.-]*|'[^\s']*+'|"[^\s"]*+"(?!:)""")


class Severity(IntEnum):
    """How likely a record is to explain a failure."""

    INFO = 0
    WARNING = 1
    ERROR = 2
    STACK_TRACE = 3
    APPLICATION_TRACE = 4


class Message(NamedTuple):
    """What a log record says, in one line."""

    severity: Severity
    text: str
    frame: Frame | None = None
    embedded_trace: str = ""
    """The stack trace in a field of a structured record, unescaped."""


def parse_message(lines: Sequence[str]) -> Message:
    """Returns the severity, the shortened text and the application's frame of a record of at least one line.

    If the record has a stack trace, the exception is the text.
    """
    fields = _parse_fields(lines[0])
    severity, text, embedded = _read_fields(fields) if fields else (*_read_plain(lines[0]), "")
    if header := _DOTNET_HEADER.match(lines[0]):
        # .NET's console logger puts the message on the line after the level and the category.
        text = " ".join([lines[0][header.end() :], *lines[1:2]]).strip()
        severity = _rate_severity(header[1], text)
    text = text or lines[0]
    frame = None
    if trace := parse_stack_trace(embedded.splitlines() or lines):
        text = _TIMESTAMP.sub("", trace.exception) or text
        frame = trace.frame
        is_complete = bool(trace.exception) or severity > Severity.INFO
        severity = Severity.APPLICATION_TRACE if frame and is_complete else Severity.STACK_TRACE
    return Message(severity, text[:MAX_MESSAGE_LENGTH], frame, embedded)


def normalize(text: str) -> str:
    """Returns a key that is equal for messages which differ only in ids, numbers, times or quoted words.

    HTTP statuses are kept, because a 503 is significant in a log that has always had 404s.
    """
    return " ".join([_VARIABLE.sub("#", text), *_STATUS.findall(text)])


def is_access_log(line: str) -> bool:
    """Returns whether the line reports a request and its status, without a complaint before them."""
    if not _REQUEST_LINE.search(line):
        return False
    prefix = line.partition('"')[0]
    return not _FAILURE_WORDS.search(_LEVEL.sub("", prefix).lower())


def has_log_prefix(line: str) -> bool:
    """Returns whether a logger wrote this line as the start of a record."""
    return bool(line.startswith("{") or _TIMESTAMP.match(line) or _LEVEL.match(line))


def _read_plain(line: str) -> tuple[Severity, str]:
    """Returns the severity of a plain-text log line, and its text without the timestamp."""
    if is_access_log(line):
        return Severity.INFO, line  # The history already has the statuses.
    if match := _SHORT_LEVEL.match(line):
        level = _SHORT_LEVELS.get(match[match.lastindex or 0], "info")
        text = line[match.end() :]
    elif match := _LEVEL.search(line, 0, MAX_PREFIX_LENGTH):
        level = match[match.lastindex or 0].lower()
        text = _TIMESTAMP.sub("", line)
        if not any(map(str.islower, line[: match.start()])):
            text = line[match.start() :]  # Only times and process ids precede the level.
            if line.count("[", 0, match.start()) > line.count("]", 0, match.start()):
                text = f"[{text}"
    else:
        level = ""
        text = _TIMESTAMP.sub("", line)
    return _rate_severity(level, text), text


def _rate_severity(level: str, text: str) -> Severity:
    """Returns a record's severity from its log level, and from exception names or failure words."""
    level = _LEVEL_ALIASES.get(level, level)
    if level in _ERRORS:
        return Severity.ERROR
    if _EXCEPTION_NAME.search(text):
        # Celery, for one, logs the exception behind a retry at INFO.
        return Severity.WARNING if level else Severity.ERROR
    if level in _WARNINGS or (not level and _FAILURE_WORDS.search(text.lower())):
        return Severity.WARNING
    return Severity.INFO


def _parse_fields(line: str) -> dict[str, Any]:
    """Returns the fields of a JSON or logfmt line, even a truncated one. Other lines have no fields."""
    if line.startswith("{"):
        try:
            return decode_stored(line.encode(), dict[str, Any])
        except msgspec.DecodeError:
            # A long record is truncated, usually within its stack trace.
            pairs = re.findall(r'"([\w.@]++)": ?(?:"((?:[^"\\]|\\.)*)|(\d++))', line)
    elif "level=" in line or "lvl=" in line:
        pairs = _LOGFMT_FIELD.findall(line) if _LOGFMT_FIELD.match(line) else []
    else:
        return {}
    return {
        name: bare or quoted.replace("\\n", "\n").replace("\\t", "\t").replace('\\"', '"')
        for name, quoted, bare in pairs
    }


def _read_fields(fields: Mapping[str, Any]) -> tuple[Severity, str, str]:
    """Returns the severity, the message and the stack trace of a structured record."""
    fields = {key.lower(): value for key, value in fields.items()}
    for key in _WRAPPER_KEYS:
        if isinstance(fields.get(key), dict):
            fields = {**fields[key], **fields}
    level = next((fields[key] for key in _LEVEL_KEYS if key in fields), "")
    if isinstance(level, dict):
        level = level.get("name", "")
    first_lines: list[str] = []
    traces: list[str] = []
    for key in (*_MESSAGE_KEYS, *_ERROR_KEYS, *_STACK_KEYS):
        value = fields.get(key)
        if isinstance(value, dict):
            value = next((value[name] for name in (*_STACK_KEYS, "message") if name in value), None)
        if isinstance(value, str) and value:
            if key not in _STACK_KEYS:
                first_lines.append(value.partition("\n")[0])
            if "\n" in value:
                traces.append(value)
    text = ": ".join(first_lines)
    return _rate_severity(str(level).lower(), text), text, "\n".join(traces)
