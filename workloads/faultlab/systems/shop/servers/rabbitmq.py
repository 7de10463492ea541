"""The driver of RabbitMQ: a quorum queue is the queue, and a stream is the log.

It does not reconnect by itself, because the protocol must see a lost connection: messages then come again.
"""

import asyncio
import logging
import secrets
from contextlib import suppress
from itertools import count
from typing import Any, Final, cast

import aio_pika
import msgspec
from aio_pika.abc import AbstractChannel, AbstractConnection, AbstractIncomingMessage
from aio_pika.exceptions import ChannelNotFoundEntity

from faultlab.contract.group import GroupMember

from .commands import Acknowledge, Declare, Delivery, Diverged, Envelope, Fetch, Publish

_EXCHANGE: Final = "amq.direct"
_ORIGIN: Final = "origin"
_MIN_LOG_PREFETCH: Final = 10
_SHORT_RETENTION_S: Final = 60
_decode = msgspec.json.Decoder(Envelope).decode

# A broker that is down is an everyday event here, and the member reports it once, without a traceback.
logging.getLogger("aiormq").setLevel(logging.CRITICAL)
logging.getLogger("aio_pika").setLevel(logging.CRITICAL)


class RabbitMQ:
    """One connection, which any error ends. The broker then delivers again what was not acknowledged."""

    def __init__(self, server: GroupMember) -> None:
        self._server = server
        self._session: _Session | None = None
        self._connecting = asyncio.Lock()
        self._tags = count(1)
        self._closing: set[asyncio.Task[None]] = set()
        self._declare: Declare | None = None
        self._lacks_queues = False

    async def execute(self, command: Declare | Publish | Fetch | Acknowledge) -> Any:
        """Runs a command and returns its result, connecting first if necessary.

        Any error drops the connection, and is raised. After a command has found a queue missing, the next one
        first repeats the Declare: the broker has lost its volume.
        """
        if isinstance(command, Declare):
            self._declare = command
        async with self._connecting:
            if self._session is None:
                connection = await aio_pika.connect(host=self._server.host, port=self._server.client_port)
                self._session = _Session(connection, self._tags)
            session = self._session
        try:
            if self._lacks_queues and self._declare is not None:
                await session.run(self._declare)
                self._lacks_queues = False
            return await session.run(command)
        except BaseException as error:
            self._lacks_queues |= isinstance(error, ChannelNotFoundEntity)
            self._drop(session)
            task = asyncio.current_task()
            if isinstance(error, asyncio.CancelledError) and task and not task.cancelling():
                # The library cancels what waits on a connection that has closed.
                raise ConnectionError("the connection was closed") from error
            raise

    async def close(self) -> None:
        """Drops the current session, and waits until all dropped sessions have closed."""
        if self._session is not None:
            self._drop(self._session)
        await asyncio.gather(*self._closing)

    def _drop(self, session: _Session) -> None:
        """Forgets a session and closes it in the background, unless it is no longer the current session."""
        if self._session is session:
            self._session = None
            task = asyncio.create_task(session.close())
            self._closing.add(task)
            task.add_done_callback(self._closing.discard)


class _Session:
    """The channels and the subscription of one connection."""

    def __init__(self, connection: AbstractConnection, tags: count[int]) -> None:
        self._connection = connection
        self._tags = tags
        self._channels: dict[bool | None, AbstractChannel] = {}
        self._opening = asyncio.Lock()
        self._origin = secrets.token_hex(6)
        self._subscription: AbstractChannel | None = None
        self._received: dict[int, AbstractIncomingMessage] = {}
        """The messages that are not acknowledged, by number, in the order of their arrival."""
        self._arrived = asyncio.Event()

    async def close(self) -> None:
        """Closes the connection, waiting at most two seconds and ignoring any error."""
        with suppress(Exception):
            await asyncio.wait_for(self._connection.close(), 2)

    async def run(self, command: Declare | Publish | Fetch | Acknowledge) -> Any:
        """Runs a Declare, Publish, Acknowledge or Fetch on the broker. Only a Fetch has a result."""
        match command:
            case Declare(subscriptions, retention_s):
                channel = await self._get_channel()
                for name, kinds in subscriptions.items():
                    queue = await channel.declare_queue(
                        name, durable=True, arguments=_build_queue_arguments(retention_s)
                    )
                    for kind in kinds:
                        await queue.bind(_EXCHANGE, kind)
            case Publish(envelopes, confirm):
                exchange = await (await self._get_channel(confirm)).get_exchange(_EXCHANGE, ensure=False)
                await asyncio.gather(
                    *(
                        exchange.publish(_encode_message(envelope, self._origin), envelope.kind)
                        for envelope in envelopes
                    )
                )
            case Acknowledge(tag) if tag in self._received:
                await self._received.pop(tag).ack()
                await self._round_trip()  # An acknowledgement has no reply of its own.
            case Fetch():
                return await self._fetch(command)
        return None

    async def _fetch(self, fetch: Fetch) -> list[Delivery] | Diverged:
        """Subscribes if necessary and waits for deliveries. Returns Diverged if the log cannot be resumed."""
        if self._subscription is None:
            if fetch.offset is None or fetch.follows is None:
                await self._subscribe(fetch)
            elif not await self._resume(fetch._replace(offset=fetch.offset - 1)):
                return Diverged()
        return await self._wait_for_deliveries(fetch)

    async def _resume(self, last_read: Fetch) -> bool:
        """Subscribes one message early, and returns whether that is still the one that the reader knows.

        The broker accepts an offset beyond the end of a log without an error.
        """
        channel = await self._subscribe(last_read)
        found = await self._wait_for_deliveries(last_read)
        if found and (found[0].number, found[0].origin) == (last_read.offset, last_read.follows):
            return True
        self._subscription = None
        await channel.close()
        return False

    async def _wait_for_deliveries(self, fetch: Fetch) -> list[Delivery]:
        """Returns new deliveries, or an empty list if none come within `wait_ms` and the broker answers."""
        while True:
            if fetch.offset is None:
                new = [tag for tag in self._received if tag not in fetch.unfinished]
            else:
                await self._acknowledge_passed(fetch.offset, _get_prefetch_count(fetch) // 2)
                new = [offset for offset in self._received if offset >= fetch.offset]
            if new:
                return [_decode_delivery(number, self._received[number]) for number in new[: fetch.room]]
            self._arrived.clear()
            try:
                await asyncio.wait_for(self._arrived.wait(), fetch.wait_ms / 1000)
            except TimeoutError:
                break
        await self._round_trip()  # A broker that died behind a partition is silent too.
        return []

    async def _acknowledge_passed(self, offset: int, batch: int) -> None:
        """Acknowledges a stream's messages before `offset`, so that the broker sends more.

        Nothing is removed.
        """
        while len(passed := [number for number in self._received if number < offset]) >= batch:
            messages = [self._received.pop(number) for number in passed]
            await messages[-1].ack(multiple=True)

    async def _subscribe(self, fetch: Fetch) -> AbstractChannel:
        """Starts consuming from a queue, or from a log at the fetch's offset, and returns the channel."""
        offset = fetch.offset
        # Late deliveries of an earlier subscription go to that one's dictionary.
        received = self._received = {}

        async def receive(message: AbstractIncomingMessage) -> None:
            number = next(self._tags) if offset is None else cast("int", message.headers["x-stream-offset"])
            received[number] = message
            self._arrived.set()

        # An acknowledgement to a queue must share its channel with the round trip that follows it.
        channel = await (self._get_channel() if offset is None else self._connection.channel())
        await channel.set_qos(prefetch_count=_get_prefetch_count(fetch))
        queue = await channel.get_queue(fetch.source, ensure=False)
        await queue.consume(receive, arguments=None if offset is None else {"x-stream-offset": offset})
        self._subscription = channel
        return channel

    async def _round_trip(self) -> None:
        """Makes a request that the broker must answer, to show that the connection still works."""
        await (await self._get_channel()).get_exchange(_EXCHANGE, ensure=True)

    async def _get_channel(self, confirms: bool | None = None) -> AbstractChannel:
        """Returns the channel for publishing with or without confirms, or with None the one for everything
        else.
        """
        async with self._opening:
            if confirms not in self._channels:
                self._channels[confirms] = await self._connection.channel(publisher_confirms=bool(confirms))
        return self._channels[confirms]


def _get_prefetch_count(fetch: Fetch) -> int:
    """Returns the number of messages that the broker sends before it waits for an acknowledgement."""
    if fetch.offset is None:
        return fetch.limit  # Any further one could go to another worker instead of waiting here.
    return max(2 * fetch.limit, _MIN_LOG_PREFETCH)


def _decode_delivery(number: int, message: AbstractIncomingMessage) -> Delivery:
    """Converts an AMQP message to a Delivery with the given number and the origin from its header."""
    return Delivery(_decode(message.body), number, str(message.headers.get(_ORIGIN, "")))


def _encode_message(envelope: Envelope, origin: str) -> aio_pika.Message:
    """Returns a persistent AMQP message with the envelope as JSON, and the origin in a header."""
    return aio_pika.Message(
        msgspec.json.encode(envelope),
        headers={_ORIGIN: origin},
        delivery_mode=aio_pika.DeliveryMode.PERSISTENT,
    )


def _build_queue_arguments(retention_s: int | None) -> dict[str, Any]:
    """Returns the arguments that declare a stream with that retention, or a quorum queue for None."""
    if retention_s is None:
        # By default RabbitMQ drops a message after its 20th delivery.
        return {"x-queue-type": "quorum", "x-delivery-limit": -1}
    # Only whole segments expire, and only when a new one begins.
    segment_bytes = 2048 if retention_s <= _SHORT_RETENTION_S else 4 * 1024 * 1024
    return {
        "x-queue-type": "stream",
        "x-max-age": f"{retention_s}s",
        "x-stream-max-segment-size-bytes": segment_bytes,
    }
