"""Parses client requests, and checks every declared length against a limit.

A request is an array of bulk strings or, where it begins with anything but `*`, an inline command: words on a
line, as people and scripts type them (`inline`). The form is detected at each request's first byte, so
nothing depends on how the stream was cut.

hiredis is not used: it parses replies, knows no inline commands, and does not report where an item ended. The
usual chunk contains whole requests whose arguments have no line ends in them. Such a chunk is split at its
line ends at once, and the declared lengths are checked in one comparison for each request, or for a whole
pipeline (`_take_uniform_requests`). `_parse_slowly` handles all other input.
"""

import re
from collections.abc import Iterator

from ..errors import ProtocolError
from .inline import split_words

MAX_REQUEST_BYTES = 4 * 1024 * 1024
"""One request with its framing: a few values of the largest size."""

MAX_INLINE_BYTES = 64 * 1024
"""One inline command; as in Redis."""

MAX_ELEMENTS = 99_999
"""The most elements of one request: 49,999 pairs of an MSET."""

_END = b"\r\n"
_MAX_HEADER_BYTES = 24
"""A type byte, a 64-bit integer and a line end."""

_MIN_PIPELINE_REQUESTS = 4
"""The minimum number of requests for trying the fast path for uniform pipelines."""

_COUNTS = {b"*%d" % count: count for count in range(1, 1025)}
_HEADERS = {length: b"$%d" % length for length in range(1025)}
_header_of = _HEADERS.get

_EMPTY_LINES = re.compile(rb"\s*\n")
_NO_INLINE = frozenset(b"$+-:%~>|") | (frozenset(range(32)) - frozenset(b"\t\n\v\f\r"))
"""The bytes that begin a reply, the middle of a request, or TLS.

Their sender is out of step, and what follows must not be run as commands.
"""


class RequestParser:
    """Parses one connection's incoming bytes. Call `feed`, and then `next` until it returns None."""

    def __init__(self, max_request_bytes: int = MAX_REQUEST_BYTES) -> None:
        self.max_request_bytes = max_request_bytes
        """May be changed between two requests."""
        self._uniform_requests: Iterator[list[bytes]] = iter(())
        """Requests that came before `_lines`."""
        self._lines: list[bytes] = []
        """The input received between two requests, split; empty while `_buffer` is read instead."""
        self._line = 0
        self._buffer = b""
        self._offset = 0
        self._more = bytearray()
        """The input received after `_lines` or `_buffer`."""
        self._needed = 1
        """How many bytes after `_offset` are needed before parsing again."""
        self._may_split = False
        self._arguments: list[bytes] = []
        self._missing = 0
        """The number of arguments that the current request still lacks."""
        self._length = -1
        """The length of the next argument; -1 if its header comes next."""
        self._taken_bytes = 0
        """The bytes of the request that has begun."""

    @property
    def buffered_bytes(self) -> int:
        """Returns the buffered bytes, excluding complete requests that were not fetched yet."""
        lines = sum(map(len, self._lines[self._line :]))
        return lines + len(self._buffer) - self._offset + len(self._more) + self._taken_bytes

    def feed(self, data: bytes) -> None:
        """Adds received bytes to the input."""
        if self._lines or self._buffer or self._missing or self._more or len(data) > self.max_request_bytes:
            self._more += data
        else:
            self._split(data)

    def next(self) -> list[bytes] | None:
        """Returns the next complete request, or None. After garbage, every call raises ProtocolError."""
        for request in self._uniform_requests:
            return request
        lines = self._lines
        if lines:
            index = self._line
            count = _COUNTS.get(lines[index])
            if count is not None:
                end = index + 1 + 2 * count
                if end < len(lines):
                    arguments = lines[index + 2 : end : 2]
                    headers = lines[index + 1 : end : 2]
                    if headers == [*map(_header_of, map(len, arguments))] or headers == [
                        b"$%d" % len(argument) for argument in arguments
                    ]:
                        self._line = end
                        return arguments
            self._lines = []
            self._offset = 0
            if index == len(lines) - 1:
                self._buffer = lines[index]
            else:
                self._buffer = _END.join(lines[index:])
            self._may_split = False
        if not self._buffer and not self._more:
            return None
        return self._parse_slowly()

    def _split(self, data: bytes) -> None:
        """Splits data that starts at a request boundary into lines, and keeps them for the fast path."""
        lines = data.split(_END)
        if len(lines) > 3 * _MIN_PIPELINE_REQUESTS:
            lines = self._take_uniform_requests(lines)
        self._lines = lines
        self._line = 0

    def _take_uniform_requests(self, lines: list[bytes]) -> list[bytes]:
        """Takes a pipeline of requests that all have the same number of arguments, and returns the remaining
        lines.

        Returns all lines if the requests differ. Checking column by column costs half as much as request by
        request.
        """
        step = 1 + 2 * _COUNTS.get(lines[0], len(lines))
        requests = (len(lines) - 1) // step
        end = requests * step
        if requests < _MIN_PIPELINE_REQUESTS or lines[:end:step] != [lines[0]] * requests:
            return lines
        columns = []
        for column in range(1, step, 2):
            arguments = lines[column + 1 : end : step]
            if lines[column:end:step] != [*map(_header_of, map(len, arguments))]:
                return lines
            columns.append(arguments)
        self._uniform_requests = map(list, zip(*columns, strict=True))
        return lines[end:]

    def _parse_slowly(self) -> list[bytes] | None:
        """Parses the next request header by header, for input that the fast path cannot handle.

        Returns None while the request is incomplete. Raises ProtocolError for bad input.
        """
        while self._refill_buffer():
            if self._missing:
                if self._read_arguments():
                    arguments = self._arguments
                    self._arguments = []
                    self._taken_bytes = 0
                    return arguments
            elif self._may_split and len(self._buffer) - self._offset <= self.max_request_bytes:
                # At most once for each chunk, or a client that mixes all kinds would have it copied for each.
                self._split(self._buffer[self._offset :])
                self._buffer = b""
                self._offset = 0
                return self.next()
            elif self._buffer[self._offset] == b"*"[0]:
                self._read_count()
            elif words := self._read_inline():
                return words
        return None

    def _refill_buffer(self) -> bool:
        """Moves newly received bytes into the buffer, and returns whether there are enough to continue
        parsing.
        """
        remaining = len(self._buffer) - self._offset
        if self._more and remaining + len(self._more) >= self._needed:
            self._buffer = self._buffer[self._offset :] + self._more
            self._offset = 0
            self._more.clear()
            self._may_split = True
            remaining = len(self._buffer)
        if remaining >= self._needed:
            self._needed = 1
            return True
        if not remaining:
            self._buffer = b""
            self._offset = 0
        return False

    def _read_number(self, header_kind: str) -> int | None:
        """Consumes the header at the current offset, and returns the integer after its type byte.

        Returns None while the header is incomplete. Raises ProtocolError if it is too long or not a number.
        """
        end = self._buffer.find(_END, self._offset, self._offset + _MAX_HEADER_BYTES)
        if end < 0:
            remaining = len(self._buffer) - self._offset
            if remaining >= _MAX_HEADER_BYTES:
                raise ProtocolError(f"invalid {header_kind} length: a number and a line end are expected")
            self._needed = remaining + 1
            return None
        text = self._buffer[self._offset + 1 : end]
        digits = text.removeprefix(b"-")
        if not digits.isdigit() or (digits[:1] == b"0" and text != b"0"):
            raise ProtocolError(
                f"invalid {header_kind} length: '{text.decode('ascii', 'replace')}' is not a number"
            )
        self._taken_bytes += end + 2 - self._offset
        self._offset = end + 2
        return int(text)

    def _read_count(self) -> None:
        """Reads the header of an array, if it is complete, and notes how many arguments are to come.

        An array without elements is skipped. Raises ProtocolError for more than `MAX_ELEMENTS`.
        """
        count = self._read_number("multibulk")
        if count is None:
            return
        if count > MAX_ELEMENTS:
            raise ProtocolError(f"invalid multibulk length: more than {MAX_ELEMENTS} elements in a request")
        self._missing = max(count, 0)
        if not self._missing:
            self._taken_bytes = 0

    def _read_arguments(self) -> bool:
        """Reads the available arguments and returns whether they are complete."""
        while self._missing:
            if self._length < 0 and not self._read_header():
                return False
            end = self._offset + self._length
            if len(self._buffer) < end + 2:
                self._needed = self._length + 2
                return False
            self._arguments.append(self._buffer[self._offset : end])
            self._offset = end + 2
            self._taken_bytes += self._length + 2
            self._length = -1
            self._missing -= 1
        return True

    def _read_header(self) -> bool:
        """Reads the header of an argument, keeps its length, and returns whether the header was complete.

        Raises ProtocolError if the argument is not a bulk string, or makes the request too large.
        """
        kind = self._buffer[self._offset : self._offset + 1]
        if not kind:
            return False
        if kind != b"$":
            raise ProtocolError(
                f"expected '$', got {_format_byte(kind)}; the elements of a request are bulk strings"
            )
        length = self._read_number("bulk")
        if length is None:
            return False
        if length < 0:
            raise ProtocolError("invalid bulk length: a request has no null among its arguments")
        if self._taken_bytes + length + 2 > self.max_request_bytes:
            raise ProtocolError(f"request over {self.max_request_bytes} bytes")
        self._length = length
        return True

    def _read_inline(self) -> list[bytes]:
        """Reads an inline command and returns its words.

        The list is empty if the line is empty or incomplete. Raises ProtocolError if the line is too long, or
        begins with a byte that no inline command has.
        """
        start = self._offset
        if empty := _EMPTY_LINES.match(self._buffer, start):
            self._offset = empty.end()
            return []
        first = self._buffer[start : start + 1]
        if first[0] in _NO_INLINE:
            raise ProtocolError(
                f"expected '*', got {_format_byte(first)}; send an array of bulk strings with its number of"
                " elements, or an inline command"
            )
        end = self._buffer.find(b"\n", start, start + MAX_INLINE_BYTES + 2)
        if end < 0:
            remaining = len(self._buffer) - start
            if remaining > MAX_INLINE_BYTES:
                raise ProtocolError(f"too big inline request: inline command over {MAX_INLINE_BYTES} bytes")
            self._needed = remaining + 1
            return []
        self._offset = end + 1
        return split_words(self._buffer[start:end])


def _format_byte(byte: bytes) -> str:
    """Formats a byte for an error message: as a quoted character if it is printable, or else in hex."""
    return f"'{byte.decode()}'" if 32 <= byte[0] < 127 else f"byte 0x{byte[0]:02x}"
