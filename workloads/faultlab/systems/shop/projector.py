"""The read side of CQRS: a projector folds the orders service's events into a read model, and answers reads.

The model lives in memory, so a new process builds it again from its log. Mail cannot be taken back, so what
has been mailed is durable, and a replay mails nothing.
"""

import zlib
from typing import Final

from faultlab.contract.facts.shop import ModelCheckpoint
from faultlab.contract.shop import PROGRESS

from .member import Member, Unavailable
from .messaging.consumer import Consumer
from .rules import BrokenRule
from .servers.commands import Delivery

_CHECKPOINT_EVERY: Final = 25
_WAIT_MS: Final = 5000


class Projector:
    """Keeps the read model, and mails confirmations.

    Its table is the mail server's record: the number of confirmations sent for each order.
    """

    def __init__(self, member: Member) -> None:
        self._member = member
        self.model: dict[str, dict[str, str]] = {}
        """The read model: by customer, the state of each order."""
        self._digest = 0
        self._sends_mail = member.name == member.group["projector"][0]
        Consumer(member, "projector", self.handle, replays=True)
        member.register_procedure("orders", self._read)
        member.register_procedure("books", self._read_books)

    async def handle(self, delivery: Delivery) -> None:
        """Applies one event to the read model, and mails a confirmation once for a confirmed order.

        The model depends on nothing but the events, so a replay rebuilds it. With a log, also reports the
        model's digest at intervals.
        """
        member = self._member
        order = delivery.envelope.order
        state = delivery.envelope.kind.removeprefix("order.")
        if member.settings.projection == "correct" or state not in ("cancelling", "cancelled"):
            self._apply(order.customer, order.id, state)
        mails = member.table.get(order.id, 0)
        if (
            state == "confirmed"
            and self._sends_mail
            and (not mails or member.rule == BrokenRule.MAIL_ON_REPLAY)
        ):
            member.table[order.id] = mails + 1
        position = delivery.number + 1
        if member.settings.messages == "log" and not position % _CHECKPOINT_EVERY:
            text = f"has applied its log up to position {position}"
            facts = ModelCheckpoint(position, self._digest, member.settings.projection)
            member.report("ModelAt", text, facts, "checkpoint")

    def _apply(self, customer: str, order: str, state: str) -> None:
        """Moves an order to a later state, updates the digest, and wakes the customer's waiting reads.

        Earlier states are ignored, as events may repeat or be reordered.
        """
        states = self.model.setdefault(customer, {})
        before = states.get(order)
        if before is None or PROGRESS[state] > PROGRESS[before]:
            states[order] = state
            # The digest is the XOR of all entries' checksums: the old entry goes out, and the new one in.
            if before is not None:
                self._digest ^= zlib.crc32(f"{order} {before}".encode())
            self._digest ^= zlib.crc32(f"{order} {state}".encode())
            self._member.tasks.wake(("customer", customer))

    async def _read(self, customer: str, unseen: list[str], limit: int) -> dict[str, str]:
        """Returns the states of a customer's latest `limit` orders, and of the `unseen` ones.

        The orders that a customer has placed and not yet seen are her position in the stream of events. With
        `wait_for_position` the read waits for them, and raises Unavailable if they do not arrive in time.
        """
        tasks = self._member.tasks
        position = set(unseen) if self._member.settings.wait_for_position else set()
        deadline_ms = tasks.now_ms + _WAIT_MS
        while not self.model.get(customer, {}).keys() >= position:
            if not await tasks.wait(("customer", customer), deadline_ms - tasks.now_ms):
                raise Unavailable("the read model is behind")
        states = self.model.get(customer, {})
        latest = list(states)[-limit:]
        return {order: states[order] for order in (*latest, *unseen) if order in states}

    async def _read_books(self, customer: str) -> tuple[dict[str, str], dict[str, int]]:
        """Returns the state of each of a customer's orders, and the number of mails sent for each."""
        states = self.model.get(customer, {})
        table = self._member.table
        return states, {order: table[order] for order in states if order in table}
