"""Records a run as typed events, for the text trace, the diagram and the run's hash.

Every event goes into the hash, so two runs with the same hash did the same things at the same times. An event
object is created only if there is a sink, since most runs need only the hash.
"""

import hashlib
import struct
from collections.abc import Callable, Mapping
from typing import Any, Literal

import msgspec

from faultlab.contract.clocks import Stamp
from faultlab.runtime.logical_clocks import LogicalClocks

from .loop import Loop

EventKind = Literal[
    "sent",
    "received",
    "dropped",
    "started",
    "stopped",
    "crashed",
    "paused",
    "resumed",
    "role",
    "commit",
    "configuration",
    "snapshot",
    "installed",
    "action",
    "undone",
    "trouble",
    "disk",
    "invoke",
    "complete",
    "phase",
    "mark",
    "told",
    "violation",
]


class TraceEvent(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """One event of a run. The meaning of the fields depends on the kind:

    | kind | member | other | number | term | index | text | data |
    |---|---|---|---|---|---|---|---|
    | sent, received, dropped | sender | receiver | frame's id | | | channel | the frame's payload |
    | started | machine | its id | its life, from 1 | term | last index | | |
    | stopped, crashed | machine | | life | | | why | |
    | paused, resumed | machine | | | | | | |
    | role | machine | leader it follows | | term | | role | |
    | commit | machine | | | | commit index | | |
    | configuration | machine | | | | its index | who is in it | |
    | snapshot, installed | machine | | | | last index in it | | |
    | action, undone | target, if one | | its id | | | description | |
    | trouble | machine | | | | | what stays wrong with it to the end | |
    | disk | machine | | | | | the failure | |
    | invoke, complete | member asked | | client's process | | | description | |
    | phase | | | | | | `chaos` or `recovery` | |
    | mark | machine | | | | | the mark's name | |
    | told | machine | | | | | what the member says of itself | |
    | violation | machine | | | | | what was broken | |
    """

    at_ns: int
    kind: EventKind
    member: str = ""
    other: str = ""
    number: int = 0
    term: int = 0
    index: int = 0
    text: str = ""
    data: bytes = b""
    clocks: Stamp | None = None
    """The logical clocks of the member that took this step. Not in the hash.

    None for an event that no member caused, such as a fault.
    """


Trace = Callable[[TraceEvent], None]
"""A sink: called with every event, in the order of time."""

_FLUSH_AT = 4096
_FRAME_CODES: dict[EventKind, int] = {"sent": 1, "received": 2, "dropped": 3}
_pack_frame = struct.Struct("4q").pack
_STEPS: frozenset[EventKind] = frozenset(
    {"started", "stopped", "crashed", "role", "commit", "configuration", "snapshot", "installed", "disk",
     "mark", "told", "violation"}
)  # fmt: skip
"""The events that happen in a member, besides those of frames."""


class TraceRecorder:
    """Adds events to the run's hash, and passes them to the sink if there is one."""

    __slots__ = ("_hash", "_loop", "_numbers", "_parts", "_sink", "clocks")

    def __init__(self, loop: Loop, sink: Trace | None) -> None:
        self._loop = loop
        self._sink = sink
        self.clocks: Mapping[str, LogicalClocks] = {}
        """The logical clocks of each machine, by name."""
        self._hash = hashlib.blake2b(digest_size=16)
        self._parts: list[str] = []
        self._numbers = bytearray()
        """The time, event, number and length of each frame since the last flush."""

    @property
    def has_sink(self) -> bool:
        """Whether anybody reads the events."""
        return self._sink is not None

    def record(self, kind: EventKind, member: str = "", other: str = "", **fields: Any) -> None:
        """Adds an event at the current time to the run's hash, and passes it to the sink if there is one.

        `fields` are those of TraceEvent.
        """
        parts = self._parts
        parts.append(f"{self._loop.now} {kind} {member} {other} {fields}")
        if len(parts) >= _FLUSH_AT:
            self._flush()
        if self._sink is not None:
            clocks = self.clocks.get(member) if kind in _STEPS else None
            stamp = None if clocks is None else Stamp(member, *clocks.tick())
            self._sink(
                TraceEvent(
                    at_ns=self._loop.now, kind=kind, member=member, other=other, clocks=stamp, **fields
                )
            )

    def record_frame(
        self,
        kind: EventKind,
        sender: str,
        receiver: str,
        number: int,
        channel: int,
        data: bytes,
        clocks: LogicalClocks | None = None,
    ) -> None:
        """Adds a frame's event, the most common by far, to the run's hash and passes it to any sink.

        `clocks` have just been advanced for it.
        """
        self._numbers += _pack_frame(self._loop.now, _FRAME_CODES[kind], number, len(data))
        if self._sink is not None:
            self._sink(
                TraceEvent(
                    at_ns=self._loop.now,
                    kind=kind,
                    member=sender,
                    other=receiver,
                    number=number,
                    text=str(channel),
                    data=data,
                    clocks=None if clocks is None else clocks.now(),
                )
            )

    def digest(self) -> str:
        """Returns the hash of all events so far, in hex."""
        self._flush()
        return self._hash.hexdigest()

    def _flush(self) -> None:
        """Feeds the buffered texts and numbers into the run's hash, and empties the buffers."""
        self._hash.update("\n".join([*self._parts, ""]).encode())
        self._parts.clear()
        self._hash.update(self._numbers)
        del self._numbers[:]
