"""A reader's position in a log: what it has taken, and how far a restart may skip.

Messages finish in any order, but a reader stores one offset, which says that everything before it is done.
So that offset never passes an unfinished message. After a crash the finished ones behind it come again.

A log can also lose its tail, because a stream confirms a message before it is on disk. After a power failure
new messages get offsets that the reader has passed. The log may even have grown beyond the reader's offset
before the reader is back, so an offset alone cannot tell what is new.

Each message therefore has an origin: the connection that published it. While a connection lasts the broker
has not restarted, and the log has only grown. So a message has been read exactly if the reader has read one
of the same origin at that offset or a later one. Kafka's consumers use leader epochs in the same way.
"""

from collections import deque
from dataclasses import dataclass
from typing import Final

from ..member import DurableState
from ..servers.commands import Delivery, Fetch

_MAX_ORIGINS: Final = 64
"""Older origins are forgotten.

After a rewind their messages are handled again, and the inbox ignores them.
"""
_MAX_AHEAD: Final = 1000
"""A reader takes no more than this many messages beyond its stored offset, so a crash repeats no more."""


@dataclass
class _Taken:
    delivery: Delivery
    position: DurableState
    """What to store once this message and all earlier ones are acknowledged."""
    acknowledged: bool = False


class LogPosition:
    """Tracks what a reader has taken from its log and acknowledged. Only `durable` survives a crash."""

    def __init__(self, durable: DurableState, *, skips_unfinished: bool = False) -> None:
        """`skips_unfinished` is the mistake of storing the offset after whichever message has finished."""
        # Earlier releases stored only the offset, and their messages have no origin.
        origins = durable.origins
        if durable.offset and not origins:
            origins = (("", durable.offset - 1),)
        self.durable = DurableState(durable.offset, origins)
        """The position before the oldest message that is not acknowledged."""
        self.read = self.durable
        """The position after the latest message that was taken."""
        self._taken: deque[_Taken] = deque()
        """The messages between those two positions."""
        self._skips_unfinished = skips_unfinished
        self._offset = durable.offset
        self._follows = origins[-1][0] if origins else None

    @property
    def is_far_ahead(self) -> bool:
        """Whether the reader is `_MAX_AHEAD` messages past its oldest unfinished message, and must wait."""
        return len(self._taken) >= _MAX_AHEAD

    def locate(self, fetch: Fetch) -> Fetch:
        """Returns the fetch with the position in the log at which to continue."""
        return fetch._replace(offset=self._offset, follows=self._follows)

    def rewind(self) -> None:
        """Goes back to the log's first message, to look for the first one that has not been read."""
        self._offset = 0
        self._follows = None

    def has_read(self, delivery: Delivery) -> bool:
        """Returns whether a message was taken before a rewind."""
        return delivery.number <= dict(self.read.origins).get(delivery.origin, -1)

    def skip(self, delivery: Delivery) -> None:
        """Makes the next fetch begin after this message."""
        self._offset = delivery.number + 1
        self._follows = delivery.origin

    def take(self, delivery: Delivery) -> None:
        """Notes the log's next message as read and unfinished, and makes the next fetch begin after it."""
        self.skip(delivery)
        others = [(origin, last) for origin, last in self.read.origins if origin != delivery.origin]
        origins = (*others, (delivery.origin, delivery.number))
        self.read = DurableState(delivery.number + 1, origins[-_MAX_ORIGINS:])
        self._taken.append(_Taken(delivery, self.read))

    def acknowledge(self, delivery: Delivery) -> None:
        """Marks a delivery as acknowledged, and moves `durable` forward.

        `durable` moves only up to the oldest message that is not acknowledged.
        """
        for taken in self._taken:
            if taken.delivery is delivery:
                taken.acknowledged = True
        while self._may_pass_oldest():
            self.durable = self._taken.popleft().position

    def _may_pass_oldest(self) -> bool:
        """Returns whether the durable position may move past the oldest message taken.

        That message must be acknowledged or, if unfinished messages are skipped, any message taken.
        """
        if self._skips_unfinished:
            return any(taken.acknowledged for taken in self._taken)
        return bool(self._taken) and self._taken[0].acknowledged
