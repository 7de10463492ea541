"""Shows in a participant's status what it is in doubt about, and who waits for that. No protocol reads it."""

from collections.abc import Collection, Iterator
from contextlib import contextmanager
from typing import Final, NamedTuple

import msgspec

from faultlab.contract.shop import Order, ParticipantSnapshot, PreparedOrder, WaitingOrder, strip_load_prefix

from ..member import Member
from ..servers.commands import LOCKED

_REFRESH_MS: Final = 100
_OVERDUE_MS: Final = 400
"""A participant is in doubt after every yes vote, but normally only for milliseconds."""
_MAX_SHOWN: Final = 4


class _Vote(NamedTuple):
    order: str
    coordinator: str
    row: str
    at_ms: int


class LockView:
    """Tracks a participant's prepared and waiting transactions by name, and publishes them in its status."""

    def __init__(self, member: Member, service: str) -> None:
        self._member = member
        self._service = service
        self._preparing: list[WaitingOrder] = []
        self._votes: dict[str, _Vote] = {}
        self._gave_up = 0
        member.tasks.spawn(self._refresh())

    @contextmanager
    def track_preparing(self, order: Order) -> Iterator[None]:
        """Lists an order as preparing within the block, while the database works or waits for a lock."""
        entry = WaitingOrder(order.id, self._describe_row(order))
        self._preparing.append(entry)
        try:
            yield
        finally:
            self._preparing.remove(entry)

    def on_voted(self, name: str, coordinator: str, order: Order, refusal: str | None) -> None:
        """Records a yes vote with its row and time, or counts a no that a locked row has caused."""
        if refusal is None:
            self._votes[name] = _Vote(
                order.id, coordinator, self._describe_row(order), self._member.tasks.now_ms
            )
        elif refusal == LOCKED:
            self._gave_up += 1

    def on_found(self, name: str, coordinator: str, order: str) -> None:
        """Notes a prepared transaction in the database, which may be from before this process."""
        self._votes.setdefault(name, _Vote(order, coordinator, "", self._member.tasks.now_ms))

    def on_finished(self, name: str) -> None:
        """Forgets the vote on a transaction that has been committed or aborted."""
        self._votes.pop(name, None)

    def keep_only(self, prepared: Collection[str], asked_ms: int) -> None:
        """Forgets the votes on transactions that are not in `prepared`, except those cast since `asked_ms`.

        `prepared` is what the database had when it was asked at that time.
        """
        self._votes = {
            name: vote for name, vote in self._votes.items() if name in prepared or vote.at_ms >= asked_ms
        }

    def _describe_row(self, order: Order) -> str:
        """Names the one row, if any, that this service's step updates and that other orders need too."""
        rows = {
            "inventory": f"stock: {order.item}",
            "payments": f"account: {strip_load_prefix(order.customer)}",
        }
        return rows.get(self._service, "")

    async def _refresh(self) -> None:
        """Writes a new snapshot to the member's status at a fixed interval, forever."""
        while True:
            self._member.status_fields["picture"] = msgspec.to_builtins(self._take_snapshot())
            await self._member.tasks.sleep(_REFRESH_MS)

    def _take_snapshot(self) -> ParticipantSnapshot:
        """Returns the overdue prepared orders, those waiting for their rows, and how many gave up.

        Resets that count if no order is overdue.
        """
        now_ms = self._member.tasks.now_ms
        in_doubt = [
            PreparedOrder(vote.order, vote.coordinator, (now_ms - vote.at_ms) // 1000, vote.row)
            for vote in self._votes.values()
            if now_ms - vote.at_ms >= _OVERDUE_MS
        ]
        if not in_doubt:
            self._gave_up = 0
        locked = {prepared.row for prepared in in_doubt if prepared.row}
        waiting = [preparing for preparing in self._preparing if preparing.row in locked]
        return ParticipantSnapshot(tuple(in_doubt[:_MAX_SHOWN]), tuple(waiting[:_MAX_SHOWN]), self._gave_up)
