"""Finds the heads and bodies of HTTP/1 messages (RFC 9112), however the bytes are split.

llhttp parses and validates the heads. It does not say where in the bytes it is, and the relay passes on the
original bytes, so the ends of heads and bodies are found here.
"""

import re
from http import HTTPStatus
from typing import Final

import httptools

from faultlab_chaos.relay.link import MAX_HEAD_BYTES
from faultlab_chaos.relay.matching import Fields, Headers, to_fields

_END_OF_HEAD: Final = re.compile(rb"\n\r?\n")
_NOT_ASCII: Final = re.compile(rb"[\x80-\xff]")
_CHUNK_SIZE: Final = re.compile(rb"([0-9A-Fa-f]{1,16})[ \t]*(?:;[^\r\n]*)?\r\n")
_REASONS: Final = {status.value: status.phrase.encode() for status in HTTPStatus}


class NotHttp(Exception):
    """The bytes are not HTTP/1, or a head is too long."""


class Head:
    """The start line and the headers of a request or a response."""

    def __init__(self) -> None:
        self.raw = bytearray()
        self.method = b""
        self.target = b""
        self.status = 0
        self.is_http_10 = False
        self.headers: Headers = []
        self.fields: Fields = {}
        self.complete = False

    def on_header(self, name: bytes, value: bytes) -> None:
        """Appends a header to `headers`; called by the HTTP parser."""
        self.headers.append((name, value))

    def on_headers_complete(self) -> None:
        """Marks the head as complete; called by the HTTP parser after the last header."""
        self.complete = True

    @property
    def keeps_alive(self) -> bool:
        """Whether the connection stays open after this message, by its version and Connection header."""
        options = self.fields.get(b"connection", b"").lower()
        return b"keep-alive" in options if self.is_http_10 else b"close" not in options

    @property
    def expects_continue(self) -> bool:
        """Whether this HTTP/1.1 request has the header `Expect: 100-continue`."""
        return not self.is_http_10 and self.fields.get(b"expect", b"").lower() == b"100-continue"

    def with_headers(self, headers: Headers) -> bytearray:
        """Returns the original start line, followed by these headers."""
        return self.raw[: self.raw.index(b"\n") + 1] + _format_headers(headers)


def format_response_head(status: int, headers: Headers) -> bytes:
    """Returns an HTTP/1.1 status line and the headers, including the final empty line."""
    return b"HTTP/1.1 %d %s\r\n%s" % (status, _REASONS.get(status, b"Unknown"), _format_headers(headers))


def _format_headers(headers: Headers) -> bytes:
    """Returns the headers as CRLF-terminated lines, followed by the empty line that ends a head."""
    return b"".join(b"%s: %s\r\n" % header for header in headers) + b"\r\n"


class HeadReader:
    """Reads one head."""

    def __init__(self, *, is_request: bool) -> None:
        self.head = Head()
        self._parser: httptools.HttpRequestParser | httptools.HttpResponseParser
        if is_request:
            self._parser = httptools.HttpRequestParser(self.head)
        else:
            self._parser = httptools.HttpResponseParser(self.head)
        self._parser.set_dangerous_leniencies(lenient_optional_cr_before_lf=True)
        self._start_line = b""

    def feed(self, data: bytes) -> int:
        """Parses more bytes into `head`, and returns how many belong to the head.

        Raises NotHttp, having consumed none, if the head is invalid or too long.
        """
        head = self.head
        overlap = bytes(head.raw[-2:]) if head.raw else b""
        end = _END_OF_HEAD.search(overlap + data)
        if end:
            data = data[: end.end() - len(overlap)]
        if len(head.raw) + len(data) > MAX_HEAD_BYTES:
            raise NotHttp
        try:
            self._parser.feed_data(data if self._start_line else self._read_start_line(data))
        except httptools.HttpParserUpgrade:
            pass
        except httptools.HttpParserError:
            raise NotHttp from None
        if head.complete != bool(end):
            raise NotHttp
        head.raw += data
        if end:
            head.fields = to_fields(head.headers)
            head.is_http_10 = self._parser.get_http_version() == "1.0"
            if isinstance(self._parser, httptools.HttpRequestParser):
                head.method = self._parser.get_method()
                head.target = self._start_line.split()[1]
            else:
                head.status = self._parser.get_status_code()
        return len(data)

    def _read_start_line(self, data: bytes) -> bytes:
        """Returns the bytes with `_` for each non-ASCII byte of the start line, because llhttp rejects the
        UTF-8 that some clients leave in a query.

        Stores the line once it is complete, and raises NotHttp if it does not name HTTP/1.
        """
        line, newline, rest = data.partition(b"\n")
        if newline:
            self._start_line = bytes(self.head.raw) + line
            # llhttp takes Redis's "GET /key" for HTTP/0.9, and would wait for headers.
            if b"HTTP/1." not in self._start_line:
                raise NotHttp
        return data if line.isascii() else _NOT_ASCII.sub(b"_", line) + newline + rest


class Body:
    """A body of known length. Without a length, it ends with the connection."""

    def __init__(self, length: int | None) -> None:
        self.done = length == 0
        self.until_close = length is None
        self._left = length or 0

    def feed(self, data: bytes, content: bytearray | None = None) -> int:
        """Returns how many of the bytes belong to the body, and adds them to `content` without framing.

        Sets `done` once the known length is reached.
        """
        count = len(data)
        if not self.until_close:
            count = min(count, self._left)
            self._left -= count
            self.done = self._left == 0
        if content is not None:
            content += data[:count]
        return count


class ChunkedBody(Body):
    """A body with `Transfer-Encoding: chunked`, including its trailers."""

    def __init__(self) -> None:
        super().__init__(None)
        self.until_close = False
        self._line = bytearray()
        self._after_chunk = False
        self._in_trailers = False

    def feed(self, data: bytes, content: bytearray | None = None) -> int:
        """Consumes bytes up to the end of the body and returns their count, adding chunk data to `content`.

        Raises NotHttp for invalid chunk framing.
        """
        position = 0
        while position < len(data) and not self.done:
            if self._left:
                end = min(position + self._left, len(data))
                self._left -= end - position
                if content is not None:
                    content += data[position:end]
            else:
                end = data.find(b"\n", position) + 1 or len(data)
                self._line += data[position:end]
                if len(self._line) > MAX_HEAD_BYTES:
                    raise NotHttp
                if self._line.endswith(b"\n"):
                    self._end_line()
            position = end
        return position

    def _end_line(self) -> None:
        """Interprets a complete line as a chunk's size, a chunk's end or a trailer. Raises NotHttp."""
        line = bytes(self._line)
        self._line.clear()
        if self._in_trailers:
            self.done = line in (b"\r\n", b"\n")
        elif self._after_chunk:
            if line != b"\r\n":
                raise NotHttp
            self._after_chunk = False
        elif size := _CHUNK_SIZE.fullmatch(line):
            self._left = int(size[1], 16)
            self._after_chunk = self._left > 0
            self._in_trailers = self._left == 0
        else:
            raise NotHttp


def make_body(head: Head) -> Body:
    """Returns the body reader that a head's framing headers call for, given that the message may have a body.

    llhttp has already rejected lengths that are invalid or in conflict.
    """
    if codings := head.fields.get(b"transfer-encoding"):
        if codings.lower().rpartition(b",")[2].strip() == b"chunked":
            return ChunkedBody()
        return Body(None)
    if length := head.fields.get(b"content-length"):
        if not length.isdigit() or len(length) > 20:
            raise NotHttp
        return Body(int(length))
    return Body(0 if head.method else None)
