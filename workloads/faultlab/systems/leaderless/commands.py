"""Parses the clients' commands and formats their replies."""

from typing import Annotated, NamedTuple

import msgspec

from faultlab.runtime.hosted.protocol import Request
from faultlab.runtime.resp.encoder import Result

from .versions import Clock, Record

MAX_ARGUMENT_BYTES = 64 * 1024
_CONTEXT = msgspec.json.Decoder(dict[str, Annotated[int, msgspec.Meta(ge=0, le=2**53)]])


class Command(NamedTuple):
    """A client's request. `value` is None for reads and deletes, and only MVSET has a `context`."""

    name: str
    key: bytes
    value: bytes | None = None
    context: Clock | None = None

    @property
    def reads(self) -> bool:
        """Whether the command only reads."""
        return self.name in ("GET", "MVGET")

    def build_reply(self, record: Record) -> tuple[Result, int | None]:
        """Returns the command's reply for this record, and the record's timestamp as its version.

        The version is None for an empty record, and with vector clocks, which have no total order.
        """
        result: Result = 1 if self.name == "DEL" else "+OK"
        if self.name == "GET":
            result = record.versions[-1].value if record.versions else None
        elif self.name == "MVGET":
            result = [msgspec.json.encode(record.clock) if record.clock else b"", [*record.values]]
        if record.clock or not record.versions:
            return result, None
        return result, record.timestamp


def parse(request: Request) -> Command:
    """Returns the request's command. Raises ValueError for an oversized argument or a malformed context."""
    if max(map(len, request.args)) > MAX_ARGUMENT_BYTES:
        raise ValueError(f"an argument may have at most {MAX_ARGUMENT_BYTES} bytes")
    key, *rest = request.args
    if request.command != "MVSET":
        return Command(request.command, key, rest[0] if rest else None)
    try:
        return Command(request.command, key, rest[1], _CONTEXT.decode(rest[0] or b"{}"))
    except (msgspec.MsgspecError, UnicodeError) as error:
        raise ValueError("the context must be empty or one that MVGET returned") from error
