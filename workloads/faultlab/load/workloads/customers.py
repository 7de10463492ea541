"""A shop's customers, one for each key: they order, cancel, and read their orders.

| operation | its value | command | `ok` |
|---|---|---|---|
| order | `{order, item, units}` | ORDER customer order item units | the order's state |
| cancel | `{order}` | CANCEL customer order | its state, or `declined` if it cannot be cancelled now |
| read | her orders that she has not seen yet | ORDERS customer order... | her latest orders' states |
| read, the final one | null | AUDIT customer | `contract.shop.Books` |
"""

import zlib
from collections import defaultdict, deque
from contextlib import suppress
from typing import Final

import msgspec

from faultlab.contract.shop import PRICES, SOLD_OUT
from faultlab.load.workloads.contract import (
    READ,
    Answer,
    Channel,
    Invocation,
    Keyspace,
    Workload,
    classify_unexpected,
)

_ITEMS: Final = tuple(product for product in PRICES if product != SOLD_OUT)
"""An order that inventory refuses has no effects, so a fault that hits it would show nothing."""
_MAX_REMEMBERED_ORDERS: Final = 5
"""The number of orders that a customer remembers; a read shows more than these."""


class Customers(Workload):
    """A shop's customers.

    Each cancels the oldest order that she remembers, which is most likely confirmed by then.
    """

    type = "customer"
    changes = ("order", "cancel")
    model = None

    def __init__(self, keyspace: Keyspace) -> None:
        self._keyspace = keyspace
        self._items = _ITEMS[: keyspace.hot_items]
        self._placed: dict[str, deque[str]] = defaultdict(lambda: deque(maxlen=_MAX_REMEMBERED_ORDERS))
        self._unseen: dict[str, deque[str]] = defaultdict(lambda: deque(maxlen=_MAX_REMEMBERED_ORDERS))

    def draw(self, f: str, number: int) -> Invocation:
        """Returns an operation of customer `number`: a read of the orders not seen yet, a cancellation of the
        oldest order, which is then forgotten, or a new order. A customer who has nothing to cancel orders
        instead.
        """
        customer = self._keyspace.format_numbered_key("c", number)
        if f == READ:
            return Invocation(READ, customer, list(self._unseen[customer]), self.type)
        if f == "cancel" and self._placed[customer]:
            return Invocation("cancel", customer, {"order": self._placed[customer].popleft()}, self.type)
        name = f"o{self._keyspace.value()}"
        # A function of the seeded key and the count, so that a seed always orders the same goods.
        items = self._items
        units, item = divmod(zlib.crc32(f"{number}/{name}".encode()) % (3 * len(items)), len(items))
        order = {"order": self._keyspace.key(name), "item": items[item], "units": units + 1}
        return Invocation("order", customer, order, self.type)

    def list_final_reads(self) -> list[Invocation]:
        """Returns an audit of every customer."""
        customers = (
            self._keyspace.format_numbered_key("c", number) for number in range(self._keyspace.count)
        )
        return [Invocation(READ, customer, None, self.type) for customer in customers]

    def perform(self, channel: Channel, operation: Invocation, timeout_s: float) -> Answer:
        """Sends the operation, and remembers the orders that the shop accepted."""
        f, customer, value, _ = operation
        if f == READ:
            return self._read(channel, operation, timeout_s)
        reply = channel.request((f.upper(), customer, *map(str, value.values())), timeout_s)
        if not isinstance(reply, bytes):
            return classify_unexpected(operation, reply)
        if f == "order" and reply != b"rejected":
            self._placed[customer].append(value["order"])
            self._unseen[customer].append(value["order"])
        return Answer("ok", reply.decode(errors="replace"))

    def _read(self, channel: Channel, operation: Invocation, timeout_s: float) -> Answer:
        """Reads the states of a customer's unseen orders, or of all orders, and marks those as seen."""
        customer = operation.key
        unseen = operation.value
        command = ("AUDIT", customer) if unseen is None else ("ORDERS", customer, *unseen)
        reply = channel.request(command, timeout_s)
        with suppress(TypeError, msgspec.DecodeError):
            states = msgspec.json.decode(reply, type=dict)
            for order in states.keys() & self._unseen[customer]:
                self._unseen[customer].remove(order)
            return Answer("ok", states)
        return classify_unexpected(operation, reply)
