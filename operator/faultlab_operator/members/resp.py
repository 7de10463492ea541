"""A minimal asynchronous client of the Redis protocol (RESP2), with a limit on the size of replies.

The server may be any pod of a user. So hiredis does not parse its replies: it allocates as many elements as
an array claims to have.
"""

import asyncio
import re
from dataclasses import dataclass
from typing import Any, Final

MAX_REPLY_BYTES: Final = 64 * 1024
_MAX_NESTING: Final = 8
"""How deeply a reply's arrays may be nested."""
_HEADER: Final = re.compile(r"([:$*])(-?[0-9]{1,19})")
"""An integer, or the length of a bulk string or an array."""

_CLOSED: Final = "the connection was closed"
_TOO_LONG: Final = "the answer is too long"
_NOT_RESP: Final = "it does not speak the Redis protocol"


@dataclass(frozen=True)
class ErrorReply:
    """An error that the server replied, such as `NOAUTH Authentication required.`."""

    message: str


Reply = str | int | ErrorReply | list["Reply"] | None
"""A reply. In a string, bytes that are not UTF-8 are escaped with backslashes."""


class InvalidReply(Exception):
    """No complete reply arrived. The message says why."""

    def __init__(self, message: str, last_line: str) -> None:
        super().__init__(message)
        self.last_line = last_line[:80]
        """The beginning of the last line that arrived; empty if there was none."""


async def send_commands(
    host: str, port: int, *commands: tuple[str, ...], **connect_options: Any
) -> list[Reply]:
    """Pipelines the commands on a new connection, and returns their replies. Raises OSError or InvalidReply.

    `connect_options`, such as `ssl`, go to `asyncio.open_connection`.
    """
    reader, writer = await asyncio.open_connection(host, port, limit=MAX_REPLY_BYTES, **connect_options)
    try:
        writer.write(b"".join(_encode_command(command) for command in commands))
        return [await _ReplyParser(reader).read_value() for _ in commands]
    finally:
        writer.close()


def _encode_command(command: tuple[str, ...]) -> bytes:
    """Encodes the command's words as a RESP array of bulk strings."""
    words = [word.encode() for word in command]
    return b"*%d\r\n" % len(words) + b"".join(b"$%d\r\n%b\r\n" % (len(word), word) for word in words)


class _ReplyParser:
    """Reads one reply, of at most MAX_REPLY_BYTES. Its methods raise OSError or InvalidReply."""

    def __init__(self, reader: asyncio.StreamReader) -> None:
        self._reader = reader
        self._size = 0
        self._line = ""

    async def read_value(self, nesting: int = 0) -> Reply:
        """Reads the next value: a string, integer, list or ErrorReply, or None for nil."""
        await self._read_line()
        if self._line.startswith("+"):
            return self._line[1:]
        if self._line.startswith("-"):
            return ErrorReply(self._line[1:])
        header = _HEADER.fullmatch(self._line)
        if header is None or nesting > _MAX_NESTING:
            raise InvalidReply(_NOT_RESP, self._line)
        kind = header[1]
        number = int(header[2])
        if kind == ":":
            return number
        if number < 0:
            return None
        if kind == "$":
            return await self._read_bulk_string(number)
        return [await self.read_value(nesting + 1) for _ in range(number)]

    async def _read_line(self) -> None:
        """Reads the next line into `_line`, without its line ending, and counts it toward the size limit."""
        try:
            line = await self._reader.readline()
        except ValueError as error:  # The line is longer than the reader's limit.
            raise InvalidReply(_TOO_LONG, self._line) from error
        self._line = _decode(line.rstrip(b"\r\n"))
        if not line.endswith(b"\n"):
            raise InvalidReply(_CLOSED, self._line)
        self._add_to_size(len(line))

    async def _read_bulk_string(self, length: int) -> str:
        """Reads `length` bytes and the line ending after them, and returns the bytes as text."""
        self._add_to_size(length)
        try:
            data = await self._reader.readexactly(length + len(b"\r\n"))
        except asyncio.IncompleteReadError as error:
            raise InvalidReply(_CLOSED, self._line) from error
        return _decode(data[:length])

    def _add_to_size(self, byte_count: int) -> None:
        """Adds to the reply's size, and raises InvalidReply once it exceeds MAX_REPLY_BYTES."""
        self._size += byte_count
        if self._size > MAX_REPLY_BYTES:
            raise InvalidReply(_TOO_LONG, self._line)


def _decode(data: bytes) -> str:
    """Decodes UTF-8, with backslash escapes for invalid bytes."""
    return data.decode("utf-8", "backslashreplace")
