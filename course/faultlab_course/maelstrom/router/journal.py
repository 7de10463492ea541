"""Keeps the messages and the nodes' logs of a run in memory, up to a bound, for explanations."""

from collections import deque
from collections.abc import Iterator
from typing import Final, NamedTuple

import msgspec

MAX_MESSAGES: Final = 1_000_000
MAX_BODY_BYTES: Final = 128 << 20
MAX_LOG_BYTES: Final = 128 << 20
"""Shared evenly among the nodes."""
ARRIVED = "arrived"
UNDER_WAY = "under way"
_CHUNK_OVERHEAD: Final = 128


class Message(msgspec.Struct, gc=False):
    """One message and what became of it."""

    id: int
    sent_ns: int
    origin: str
    """Who really sent it. A proxy may put its client's name into `src`."""
    src: str
    dest: str
    body: bytes
    fate: str = UNDER_WAY
    """ARRIVED, UNDER_WAY, or the kind of fault that dropped it."""
    ended_ns: int = 0
    note: str = ""
    """A remark on the message, such as from which state a service's stale reply came."""

    @property
    def dropped(self) -> bool:
        """Whether the message was lost: it has not arrived, and is no longer under way."""
        return self.fate not in (ARRIVED, UNDER_WAY)


class Journal:
    """The first messages of a run, up to a limit. A message's id is its index."""

    def __init__(self) -> None:
        self.messages: list[Message] = []
        self.full_at_ns: int | None = None
        """When the journal became full, or None. No message sent later was kept."""
        self._bytes_left = MAX_BODY_BYTES

    def add(self, message: Message) -> None:
        """Keeps the message if the limits allow, and otherwise notes when the journal first was full."""
        self._bytes_left -= len(message.body)
        if self._bytes_left >= 0 and message.id < MAX_MESSAGES:
            self.messages.append(message)
        elif self.full_at_ns is None:
            self.full_at_ns = message.sent_ns


class LogLine(NamedTuple):
    at_ns: int
    text: bytes


class Log:
    """The latest output that one node wrote to stderr, up to a limit in bytes."""

    def __init__(self, limit: int) -> None:
        self.truncated = False
        self._chunks: deque[tuple[int, bytes]] = deque()
        self._bytes_left = limit

    def add(self, at_ns: int, data: bytes) -> None:
        """Appends output, and drops the oldest chunks while the log exceeds its limit."""
        self._chunks.append((at_ns, data))
        self._bytes_left -= len(data) + _CHUNK_OVERHEAD
        while self._bytes_left < 0:
            self._bytes_left += len(self._chunks.popleft()[1]) + _CHUNK_OVERHEAD
            self.truncated = True

    def chunks(self) -> Iterator[bytes]:
        """Returns the retained output, oldest first, without the times."""
        return (data for _, data in self._chunks)

    def lines(self, from_ns: int, to_ns: int, limit: int = 10_000) -> list[LogLine]:
        """Returns the last `limit` non-empty lines written between two times, oldest first.

        A line that was written in pieces is joined, and a very long one is cut.
        """
        found: deque[LogLine] = deque(maxlen=limit)
        partial_line = b""
        latest_ns: int | None = None
        for at_ns, data in self._chunks:
            if at_ns < from_ns:
                partial_line = (partial_line[:4096] + data).rpartition(b"\n")[2]
            elif at_ns <= to_ns:
                *complete, partial_line = (partial_line[:4096] + data).split(b"\n")
                found.extend(LogLine(at_ns, line) for line in complete[-limit:] if line.strip())
                latest_ns = at_ns
            elif partial_line:
                rest, newline, _ = data.partition(b"\n")
                partial_line = partial_line[:4096] + rest
                if newline:
                    break
            else:
                break
        if latest_ns is not None and partial_line.strip():
            found.append(LogLine(latest_ns, partial_line))
        return list(found)
