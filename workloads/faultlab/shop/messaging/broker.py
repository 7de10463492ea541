"""A member's access to the broker: it publishes, and consumes from its role's queue or log."""

from collections.abc import Awaitable, Callable, Sequence

from ..member import Kept, Member, Unavailable
from ..servers.commands import Acknowledge, Delivery, Envelope, Fetch, Publish
from .routes import topology

Handler = Callable[[Delivery], Awaitable[None]]


class Broker:
    """Consuming has two halves, handling a message and acknowledging it, and a crash can come between them.

    Acknowledged first, the message is then lost (at most once). Acknowledged last, it comes again (at least
    once). On a log, to acknowledge is to store the next offset.
    """

    def __init__(self, member: Member, role: str, handle: Handler, *, replays: bool = False) -> None:
        """`replays`: the member does not store its offset, so it reads a log from the start in each life."""
        self._member, self._role, self._handle, self._replays = member, role, handle, replays
        self._server = member.group["broker"][0]
        self._offset = member.kept.offset if member.settings.messages == "log" else None
        member.tasks.spawn(self._consume())

    async def publish(self, envelopes: Sequence[Envelope]) -> None:
        """Publishes once. Raises Unavailable."""
        if self._server in self._member.waits_for:
            raise Unavailable(f"{self._server}: the queues are not declared yet")
        await self._member.execute(self._server, Publish(envelopes, self._member.settings.confirms))

    async def _consume(self) -> None:
        member, poll_ms = self._member, self._member.settings.poll_ms
        member.polled("consumer", idle=False)
        await member.set_up(self._server, topology(member.settings))
        while True:
            began_ms = member.tasks.now_ms
            try:
                delivery = await member.execute(self._server, Fetch(self._role, self._offset, poll_ms))
                member.polled("consumer", idle=delivery is None)
                if delivery is not None:
                    await self._process(delivery)
                    continue
            except Unavailable:
                member.polled("consumer", idle=False)
            # A real broker has used this time waiting for a message, unless it is down.
            if (left_ms := began_ms + poll_ms // 2 - member.tasks.now_ms) > 0:
                await member.tasks.sleep(left_ms)

    async def _process(self, delivery: Delivery) -> None:
        # RabbitMQ takes one offset for itself at the start of each segment.
        if self._offset is not None and delivery.number > self._offset + 1:
            text = (
                f"skips from offset {self._offset} to {delivery.number}: its log has dropped what was between"
            )
            self._member.report("MessagesMissed", text, wanted=self._offset, got=delivery.number)
        halves = (self._acknowledge, self._handle)
        first, second = halves if self._member.settings.acknowledge == "first" else halves[::-1]
        await first(delivery)
        await self._member.reach("received")
        await second(delivery)

    async def _acknowledge(self, delivery: Delivery) -> None:
        if self._offset is None:
            await self._member.execute(self._server, Acknowledge(delivery.number))
            return
        self._offset = delivery.number + 1
        if not self._replays:
            self._member.kept = Kept(self._offset)
