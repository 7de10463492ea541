"""Parses a history's text into records with line numbers: JSON in any layout, EDN, and Jepsen's text logs."""

import codecs
import json
import re
from collections.abc import Callable, Iterator
from functools import partial
from typing import Any, BinaryIO

from faultlab.history import edn, limits, transactions
from faultlab.history.events import HistoryError
from faultlab.history.operations import NEMESIS
from faultlab.history.steps import list_keys

Record = tuple[int, dict[str, Any]]
"""A record's first line number and its fields."""

_Parser = Callable[[str, int], tuple[Any, int]]
"""Parses the element at a position of a text, and returns it with the position after it."""

_EDN = re.compile(rb"[\s,\[(]*(?:\{\s*:|#|;|\(|\{\s*\})")
_LOG_LINE = re.compile(
    r"(?:^|.*?\s)(?P<process>\d+|:[\w.-]+)\s+:(?P<type>invoke|ok|fail|info)\s+:(?P<f>[^\s,]+)(?:\s+(?P<rest>.*))?$"
)
_LOG_START = re.compile(
    rb"(?:^|\s)(?:\d+|:[\w.-]+)\s+:(?:invoke|ok|fail|info)\s+:\S|^\S*[ \t]*(?:INFO|WARN)\s+\S*jepsen", re.M
)
_WHOLE_OBJECT_LINE = re.compile(rb"[^\n]*\}[\s,]*(?:\n|$)")
"""A line that may be a whole object."""
_CHUNK_BYTES = 1 << 16
_EVENT_FIELDS = ("process", "type", "f", "key", "value", "time", "error", "index", "session")
_SEPARATORS = re.compile(r"(?:[\s,]+|;[^\r\n]*[\r\n])*")
_JEPSENS_BINARY = b"JEPSEN"


def choose_parser(head: bytes) -> Callable[[BinaryIO], Iterator[Record]] | None:
    """Picks the parser for a text from its first bytes; None for JSON lines.

    Raises HistoryError for Jepsen's binary format.
    """
    if head.startswith(_JEPSENS_BINARY):
        raise HistoryError("it is Jepsen's binary file; its history is in history.edn, in the same folder")
    if transactions.FORMAT_START.match(head):
        return lambda stream: transactions.parse_transaction_records(iter_numbered_lines(stream))
    if _EDN.match(head):
        return parse_edn_records
    text = head.lstrip()
    if b"\r" in text and b"\n" not in text:
        return parse_json_records  # the line endings of classic Mac OS
    if text[:1] == b"[" or (text[:1] == b"{" and not _WHOLE_OBJECT_LINE.match(text)):
        return parse_json_records
    if text[:1] != b"{" and _LOG_START.search(head):
        return parse_log_records
    return None


def iter_numbered_lines(stream: BinaryIO) -> Iterator[tuple[int, bytes]]:
    """Yields each line with its number.

    Raises HistoryError for a line that is too long, without reading it all.
    """
    for number, line in enumerate(iter(partial(stream.readline, limits.MAX_EVENT_BYTES + 1), b""), start=1):
        if len(line) > limits.MAX_EVENT_BYTES:
            raise build_event_error(number, limits.TOO_LARGE)
        yield number, line


def parse_json_records(stream: BinaryIO) -> Iterator[Record]:
    """Yields JSON objects that are separated by commas or spaces, or are in one array, each with its line
    number. Adds the invocations that Elle's short forms leave out. Raises HistoryError.
    """
    decoder = json.JSONDecoder(parse_constant=_refuse_constant, parse_float=limits.parse_finite_float)

    def parse(text: str, position: int) -> tuple[Any, int]:
        try:
            return decoder.raw_decode(text, position)
        except json.JSONDecodeError as error:
            raise edn.EdnError(f"JSON is malformed: {error.msg}", error.pos) from error

    return transactions.add_implied_invocations(_parse_elements(stream, parse))


def parse_edn_records(stream: BinaryIO) -> Iterator[Record]:
    """Parses EDN maps, one after the other or in one vector or list. Unknown entries of a map are ignored."""
    return transactions.add_implied_invocations(_parse_edn_elements(stream))


class _Quoted(str):
    """Text that was a quoted string in EDN, as opposed to a keyword."""


def _parse_edn_elements(stream: BinaryIO) -> Iterator[Record]:
    """Yields the records of an EDN text, with only the fields that an event can have.

    Raises HistoryError if both `:x` and `"x"` are keys, since both are read as the text x.
    """
    kinds: dict[tuple[str, str], type] = {}
    has_strings = False

    def mark_as_quoted(text: str) -> str:
        nonlocal has_strings
        has_strings = True
        return _Quoted(text)

    for line, element in _parse_elements(stream, partial(edn.parse, string=mark_as_quoted)):
        record = {name: element[name] for name in _EVENT_FIELDS if name in element}
        keys = [("key", record.get("key")), *list_keys(record.get("value"))]
        if record.get("process") != NEMESIS:
            for role, key in keys:
                if isinstance(key, str) and kinds.setdefault((role, key), type(key)) is not type(key):
                    raise build_ambiguous_key_error(line, key, f":{key}")
        if has_strings:
            # msgspec takes no subclass of str
            record = json.loads(json.dumps(record))
            has_strings = False
        yield line, record


def parse_log_records(stream: BinaryIO) -> Iterator[Record]:
    """Yields a numbered record for each line such as `INFO  jepsen.util - 0 :invoke :read nil`, and skips all
    others. Raises HistoryError for a malformed value.
    """
    for number, line in iter_numbered_lines(stream):
        match = _LOG_LINE.match(line.decode(errors="replace").rstrip())
        if match is None:
            continue
        try:
            record = {"process": _parse_process(match["process"]), "type": match["type"], "f": match["f"]}
            if match["rest"]:
                record["value"], end = edn.parse(match["rest"])
                record["error"] = match["rest"][end:].strip() or None
        except edn.EdnError as error:
            raise build_event_error(number, f"the value of the operation: {error}") from error
        except (RecursionError, ValueError) as error:
            raise _build_limit_error(number, error) from error
        yield number, record


def _parse_process(text: str) -> int | str:
    """Returns a process's number, or the name of a keyword such as `:nemesis`."""
    return text[1:] if text.startswith(":") else int(text)


class _Buffer:
    """The portion of a stream's text that is in memory, and the parser's position in it."""

    def __init__(self, stream: BinaryIO) -> None:
        self._stream = stream
        self._decoder = codecs.getincrementaldecoder("utf-8")()
        self.text = ""
        self.position = 0
        self.line = 1
        """The number of the line that `position` is in."""
        self.has_more = True
        """False once the stream has ended."""

    @property
    def remaining(self) -> int:
        """The number of characters in memory that are not parsed yet."""
        return len(self.text) - self.position

    def peek_character(self) -> str:
        """Skips spaces, commas and comments, and returns what follows; "" if nothing more is in memory."""
        text = self.text
        position = self.position
        match = _SEPARATORS.match(text, position)
        self.position = start = match.end() if match else position
        self.line += text.count("\n", position, start)
        return text[start : start + 1]

    def read(self, size_bytes: int) -> None:
        """Drops the text that is parsed, and appends more from the stream; clears `has_more` at the stream's
        end. Raises HistoryError for invalid UTF-8.
        """
        chunk = self._stream.read(size_bytes)
        self.has_more = bool(chunk)
        self.text = self.text[self.position :]
        self.position = 0
        try:
            self.text += self._decoder.decode(chunk, final=not self.has_more)
        except UnicodeDecodeError as error:
            line = self.line + self.text.count("\n") + error.object.count(b"\n", 0, error.start)
            raise build_event_error(line, describe_invalid_utf8(error.object[error.start])) from error
        if not self.has_more and self.text.startswith(";"):
            self.text += "\n"  # ends a comment on the last line

    def read_rest_of_element(self) -> None:
        """Reads more of an element that is cut off. Raises HistoryError if it is too large."""
        if self.remaining < _CHUNK_BYTES:
            self.read(_CHUNK_BYTES)
            return
        self.read(limits.MAX_EVENT_BYTES)  # all at once, or it would be parsed again for each chunk
        encoded = self.text.encode()
        if len(encoded) > limits.MAX_EVENT_BYTES and not limits.is_closed(encoded[: limits.MAX_EVENT_BYTES]):
            raise build_event_error(self.line, f"{limits.TOO_LARGE}, or lacks a closing bracket or quote")


def _parse_elements(stream: BinaryIO, parse: _Parser) -> Iterator[Record]:
    """Yields the text's elements with their line numbers, without reading all of it at once; they may be in
    one pair of brackets. Raises HistoryError for malformed text.
    """
    buffer = _Buffer(stream)
    in_brackets = False
    while True:
        character = buffer.peek_character()
        if not in_brackets and character in ("[", "("):
            in_brackets = True
            buffer.position += 1
        elif in_brackets and character in ("]", ")"):
            buffer.position += 1
        elif character not in ("", "]", ")"):
            if record := _parse_element(buffer, parse):
                yield record
            else:
                buffer.read_rest_of_element()
        elif buffer.has_more:
            buffer.read(_CHUNK_BYTES)
        elif character:
            raise build_event_error(buffer.line, f"found {character} where an operation should be")
        else:
            return


def _parse_element(buffer: _Buffer, parse: _Parser) -> Record | None:
    """Returns the element at the buffer's position with its line number, and moves past it; None if its end
    may not be read yet. Raises HistoryError if it is malformed, beyond a limit or not an object.
    """
    text = buffer.text
    start = buffer.position
    line = buffer.line
    try:
        element, end = parse(text, start)
    except edn.EdnError as error:
        if buffer.has_more and buffer.remaining <= limits.MAX_EVENT_BYTES:
            return None
        line += text.count("\n", start, min(error.position, len(text)))
        raise build_event_error(line, str(error)) from error
    except (RecursionError, ValueError) as error:
        raise _build_limit_error(line, error) from error
    if end - start > 2 * limits.MAX_DEPTH:
        _check_limits(line, text[start:end].encode())
    if not isinstance(element, dict):
        raise build_event_error(line, f"found {json.dumps(element)[:80]} where an operation should be")
    buffer.position = end
    buffer.line = line + text.count("\n", start, end)
    return line, element


def _check_limits(line: int, element: bytes) -> None:
    """Raises HistoryError if an event's text is too large or too deeply nested."""
    if len(element) > limits.MAX_EVENT_BYTES:
        raise build_event_error(line, limits.TOO_LARGE)
    if limits.is_too_deep(element):
        raise build_event_error(line, limits.TOO_DEEP)


def _build_limit_error(line: int, error: RecursionError | ValueError) -> HistoryError:
    """Returns the error for an event that is nested too deeply, or has a number with too many digits."""
    return build_event_error(
        line, limits.TOO_DEEP if isinstance(error, RecursionError) else limits.TOO_MANY_DIGITS
    )


def describe_invalid_utf8(byte: int) -> str:
    """Returns the error message for an invalid UTF-8 byte."""
    return f"byte {byte:#04x} is not UTF-8; save the file as UTF-8"


def _refuse_constant(name: str) -> Any:
    """Raises EdnError for `NaN` or `Infinity`, which Python's JSON parser would accept."""
    raise edn.EdnError(f"JSON is malformed: {name} is not allowed", 0)


def build_ambiguous_key_error(line: int, text: str | None, other: str | None) -> HistoryError:
    """Builds the error for a key that is written both as a string and in another way."""
    reason = f'both "{text}" and {other} are keys in this history; always write a key the same way'
    return build_event_error(line, reason)


def build_event_error(line: int, reason: str) -> HistoryError:
    """Builds the error for a line that is not an event."""
    return HistoryError(f"line {line}: not a history event: {reason}")
