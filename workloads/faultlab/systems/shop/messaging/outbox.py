"""The transactional outbox: a message is a row, written in one transaction with the change that it reports.

A relay publishes the rows and then marks them as sent. A crash between the two publishes them again.
"""

from collections.abc import Sequence
from typing import Final

import msgspec

from faultlab.contract.facts.shop import LateRow
from faultlab.contract.shop import strip_load_prefix

from ..member import Member, Unavailable
from ..rules import BrokenRule
from ..servers.commands import Envelope, Sql, Transaction
from ..services.database import Database
from .publisher import Publisher

_BATCH_ROWS: Final = 50
_ENQUEUE: Final = "INSERT INTO outbox (number, envelope) VALUES (nextval('outbox_numbers'), :envelope)"
_LAST_SENT: Final = "(SELECT coalesce(max(number), 0) FROM outbox WHERE sent)"
_SELECT: Final = (
    f"SELECT number, envelope, {_LAST_SENT} FROM outbox WHERE {{}} ORDER BY number LIMIT {_BATCH_ROWS}"
)
_UNSENT: Final = Sql(_SELECT.format("NOT sent"))
_ABOVE_LAST: Final = Sql(_SELECT.format(f"number > {_LAST_SENT}"))
"""A deliberately wrong query: a row gets its number at the insert, but becomes visible at the commit, perhaps
after higher ones.
"""


def enqueue(envelope: Envelope) -> Sql:
    """Returns a statement that has a message published if its transaction commits."""
    return Sql(_ENQUEUE, values={"envelope": msgspec.json.encode(envelope).decode()})


class Relay:
    """Moves messages from the outbox to the broker."""

    def __init__(self, member: Member, database: Database, publisher: Publisher) -> None:
        self._member = member
        self._database = database
        self._publisher = publisher
        self._query = _ABOVE_LAST if member.rule == BrokenRule.RELAY_ABOVE_LAST else _UNSENT
        self._notified = False
        member.tasks.spawn(self._run())

    def notify(self, statements: Sequence[Sql]) -> None:
        """Wakes the relay if a finished transaction's statements enqueued a message, to save waiting for a
        poll.
        """
        if all(statement.text != _ENQUEUE for statement in statements):
            return
        self._notified = True
        self._member.record_poll("relay", idle=False)
        self._member.tasks.wake(self)

    async def _run(self) -> None:
        """Publishes the outbox's rows forever, and waits for a notification or the next poll when idle."""
        member = self._member
        while True:
            self._notified = False
            try:
                published = await self._relay()
            except Unavailable:
                member.record_poll("relay", idle=False)
                await member.tasks.sleep(member.settings.poll_ms // 2)
                continue
            member.record_poll("relay", idle=not published)
            if not self._notified and published < _BATCH_ROWS:
                await member.tasks.wait(self, member.settings.poll_ms)

    async def _relay(self) -> int:
        """Publishes one batch of outbox rows, marks them as sent, and returns their number, which may be 0.

        Rows are marked last, so a crash loses none. Reports a row that was committed after a later row had
        been sent.
        """
        rows = await self._database.query(self._query)
        if not rows:
            return 0
        envelopes = [msgspec.json.decode(row[1], type=Envelope) for row in rows]
        await self._publisher.publish(envelopes)
        numbers = {f"n{index}": row[0] for index, row in enumerate(rows)}
        mark = f"UPDATE outbox SET sent = TRUE WHERE number IN ({', '.join(f':{name}' for name in numbers)})"
        await self._database.run(Transaction([Sql(mark)], numbers))
        number, _, last_sent = rows[0]
        if number < last_sent:
            order = envelopes[0].order.id
            text = (
                f"published row {number} ({strip_load_prefix(order)}) after row {last_sent}: "
                "it was committed later"
            )
            self._member.report("CommittedLate", text, LateRow(order, number, last_sent), "detail")
        return len(rows)
