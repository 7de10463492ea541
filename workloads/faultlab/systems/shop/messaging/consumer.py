"""Takes messages from a role's queue or log: different orders at once, each order's messages in sequence.

Consuming has two halves, handling a message and acknowledging it, and a crash can come between them.
Acknowledged first, the message is then lost (at most once). Acknowledged last, it comes again (at least
once). A queue takes an acknowledgement for each message. A log has only an offset; see `LogPosition`.

With one message at a time, a comparison with two-phase commit would measure the workers, not the protocol.
"""

from collections.abc import Awaitable, Callable
from contextlib import suppress

from faultlab.contract.facts.shop import OffsetJump

from ..member import Member, Unavailable
from ..rules import BrokenRule
from ..servers.commands import Acknowledge, Delivery, Diverged, Fetch
from .position import LogPosition
from .routes import build_topology

Handler = Callable[[Delivery], Awaitable[None]]


class Consumer:
    """Runs `handle` for each message, as a task of its own. A handler need not know about the others."""

    def __init__(self, member: Member, role: str, handle: Handler, *, replays: bool = False) -> None:
        """Starts consuming. A member that `replays` stores no offset, and reads its whole log at each start.

        It then takes one message at a time, so that every replay passes through the same states.
        """
        self._member = member
        self._role = role
        self._handle = handle
        self._replays = replays
        self._server = member.group["broker"][0]
        self._limit = 1 if replays else member.settings.concurrency
        self._position = None
        if member.settings.messages == "log":
            self._position = LogPosition(
                member.durable, skips_unfinished=member.rule == BrokenRule.SKIP_UNFINISHED
            )
        self._unfinished: list[Delivery] = []
        """The messages that have been taken and not finished, the oldest first."""
        member.tasks.spawn(self._run())

    async def _run(self) -> None:
        """Declares the topology, and then for ever fetches messages whenever there is room for more.

        Pauses after an empty or failed fetch, and records whether the consumer is idle.
        """
        member = self._member
        member.record_poll("consumer", idle=False)
        await member.set_up(self._server, build_topology(member.settings))
        while True:
            while not self._has_room():
                await member.tasks.wait(self)
            began_ms = member.tasks.now_ms
            try:
                fetched = await self._fetch()
            except Unavailable:
                member.record_poll("consumer", idle=False)
            else:
                member.record_poll("consumer", idle=not fetched and not self._unfinished)
                if fetched:
                    continue
            # A real broker has used this time waiting for a message, unless it is down.
            left_ms = began_ms + member.settings.poll_ms // 2 - member.tasks.now_ms
            if left_ms > 0:
                await member.tasks.sleep(left_ms)

    def _has_room(self) -> bool:
        """Returns whether the consumer is below its limit of messages, and not too far ahead in its log."""
        if self._position is not None and self._position.is_far_ahead:
            return False
        return len(self._unfinished) < self._limit

    async def _fetch(self) -> bool:
        """Fetches the next messages, and takes those not read before; False means that there were none.

        If the log has diverged, rewinds the position and returns True. Raises Unavailable if the broker does
        not answer.
        """
        member = self._member
        position = self._position
        unfinished = tuple(taken.number for taken in self._unfinished)
        fetch = Fetch(self._role, member.settings.poll_ms, self._limit, unfinished)
        if position is not None:
            fetch = position.locate(fetch)
        with member.work.track_waiting():
            found: list[Delivery] | Diverged = await member.execute(self._server, fetch)
        if isinstance(found, Diverged):
            assert position is not None, "only a log diverges"
            position.rewind()
            return True
        for delivery in found:
            if position is not None and position.has_read(delivery):
                position.skip(delivery)
            else:
                self._take(delivery)
        return bool(found)

    def _take(self, delivery: Delivery) -> None:
        """Records a delivery as taken and unfinished, and starts a task that processes it."""
        if self._position is not None:
            self._report_jump(self._position.read.offset, delivery.number)
            self._position.take(delivery)
        self._member.work.record_taken(None if self._position is None else delivery.number + 1)
        self._unfinished.append(delivery)
        self._member.tasks.spawn(self._process(delivery))

    async def _process(self, delivery: Delivery) -> None:
        """Handles a delivery, and acknowledges it before or afterwards, as the settings say.

        An unavailable server ends the attempt silently. Either way, the delivery then makes room for the next
        fetch.
        """
        # If the broker does not get an acknowledgement, it delivers the message again.
        with suppress(Unavailable):
            if self._member.settings.acknowledge == "first":
                await self._acknowledge(delivery)
                await self._member.reach_failpoints("received")
                await self._handle_in_order(delivery)
            else:
                await self._handle_in_order(delivery)
                await self._member.reach_failpoints("received")
                await self._acknowledge(delivery)
        if delivery != self._unfinished[0]:
            self._member.moment("overtaken")
        self._unfinished.remove(delivery)
        self._member.tasks.wake(self)

    async def _handle_in_order(self, delivery: Delivery) -> None:
        """Waits for the order's earlier messages, so that a refund does not overtake its charge here."""
        while self._find_oldest_unfinished(delivery.envelope.order.id) != delivery:
            await self._member.tasks.wait(self)
        await self._handle(delivery)

    def _find_oldest_unfinished(self, order: str) -> Delivery:
        """Returns the earliest delivery about the order that is not finished. There must be one."""
        return next(taken for taken in self._unfinished if taken.envelope.order.id == order)

    async def _acknowledge(self, delivery: Delivery) -> None:
        """Acknowledges a queue's message to the broker, or a log's message in the reader's position.

        The position is made durable unless the consumer replays its log.
        """
        if self._position is None:
            await self._member.execute(self._server, Acknowledge(delivery.number))
            return
        self._position.acknowledge(delivery)
        if not self._replays:
            self._member.durable = self._position.durable

    def _report_jump(self, expected: int, actual: int) -> None:
        """Emits LogTruncated if the log's offset went back, or MessagesMissed if it skipped messages."""
        if actual < expected:
            text = (
                f"goes back from offset {expected} to {actual}: "
                "the broker has lost its log's tail, and reuses offsets"
            )
            self._member.report("LogTruncated", text, OffsetJump(expected, actual))
        elif actual > expected + 1:  # RabbitMQ takes one offset for itself at the start of each segment.
            text = f"skips from offset {expected} to {actual}: the broker has deleted what was between"
            self._member.report("MessagesMissed", text, OffsetJump(expected, actual))
