"""Defines the events of a history and writes them, one per line.

The format is Jepsen's operation: `{"process": 3, "type": "invoke", "f": "read", "key": "k1",
"value": null, "time": 123456789}`. A process has at most one open operation; after `info` it
never appears again. `fail` means that it certainly did not happen, `info` that the outcome is unknown.
"""

from collections.abc import Iterable
from pathlib import Path
from typing import Any, Literal

import msgspec

EventType = Literal["invoke", "ok", "fail", "info"]


class HistoryError(ValueError):
    """A history cannot be read or checked. The message gives the location and what was expected."""

    def __init__(self, message: str, event: int | None = None) -> None:
        super().__init__(message)
        self.event = event
        """The number of the offending event, from 1; None if the event could not be read at all."""


class Event(msgspec.Struct, omit_defaults=True, rename="camel", gc=False):
    """An operation's invocation or its completion.

    `time` is in nanoseconds since the start of the run, on the clock named by `clock`. When times of
    different clocks are compared, `uncertainty_ns` widens both ends of the operation.

        from faultlab.history import Event, encode_event

        event = Event(process=0, type="invoke", f="write", key="x", value=1, time=100)
        print(encode_event(event))
    """

    process: int | str
    type: EventType
    f: str
    key: str | None
    value: Any
    time: int
    clock: str | None = None
    uncertainty_ns: int = 0
    term: int | None = None
    """On a completion: the term in which the answering leader proposed or served it."""
    member: str | None = None
    """The member that the client was connected to; on a completion, the member that it contacted last."""
    intended: int | None = None
    """On an invocation at a constant rate: when it should have started. Latency counts from here."""
    error: str | None = None
    """On fail and info: what the client saw."""
    attempts: int = 1
    """On a completion: how many times the operation was sent, as one and the same request."""
    session: int | str | None = None
    """On an invocation: the client, which outlives its process numbers. Defaults to the process."""
    version: int | None = None
    """On an ok completion: the version of the key that was read or written, if the store reports one."""
    model: str | None = None
    """On an invocation: the checker's model for this key, if `mixed` cannot infer it from `f`."""


class ImpliedInvocation(Event, gc=False):
    """An invocation that the file leaves out. It shares the number of its completion, which comes next."""


_encoder = msgspec.json.Encoder()


def encode_event(event: Event) -> bytes:
    """Encodes an event as one line, without the newline."""
    return _encoder.encode(event)


def write_events(path: Path, events: Iterable[Event]) -> int:
    """Writes one event per line, replacing the file if it exists, and returns the count."""
    count = 0
    with path.open("wb") as out:
        for event in events:
            out.write(_encoder.encode(event))
            out.write(b"\n")
            count += 1
    return count
