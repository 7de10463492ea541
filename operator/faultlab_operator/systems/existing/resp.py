"""A minimal RESP client for status queries, with a limit on the size of replies."""

import asyncio
from typing import Final

from faultlab_operator.systems.existing.tls import TlsTrust, build_connect_options

MAX_REPLY_BYTES: Final = 64 * 1024


class InvalidReply(Exception):
    """The response is not a Redis reply; `args[0]` is its beginning, empty if nothing arrived."""


async def send_commands(
    address: str, port: int, *commands: tuple[str, ...], trust: TlsTrust | None = None
) -> list[str]:
    """Pipelines the commands on a new connection, and returns each reply as text. An error keeps its `-`.

    Raises OSError or InvalidReply.
    """
    reader, writer = await asyncio.open_connection(
        address, port, limit=MAX_REPLY_BYTES, **build_connect_options(trust, address)
    )
    try:
        writer.write(b"".join(_encode_command(command) for command in commands))
        return [await _read_reply(reader) for _ in commands]
    finally:
        writer.close()


def _encode_command(command: tuple[str, ...]) -> bytes:
    words = [word.encode() for word in command]
    return b"*%d\r\n" % len(words) + b"".join(b"$%d\r\n%b\r\n" % (len(word), word) for word in words)


async def _read_reply(reader: asyncio.StreamReader) -> str:
    try:
        line = await reader.readline()
    except ValueError as error:
        raise InvalidReply("an unterminated line") from error
    text = line.rstrip(b"\r\n").decode(errors="replace")
    if line[:1] == b"$" and text[1:].isdigit() and int(text[1:]) <= MAX_REPLY_BYTES:
        try:
            return (await reader.readexactly(int(text[1:]) + 2))[:-2].decode(errors="replace")
        except asyncio.IncompleteReadError as error:
            raise InvalidReply(text) from error
    if line[:1] == b"+" and line.endswith(b"\n"):
        return text[1:]
    if line[:1] == b"-" and line.endswith(b"\n"):
        return text
    raise InvalidReply(text[:80])
