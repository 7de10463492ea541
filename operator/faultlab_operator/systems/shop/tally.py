"""Adds up the summaries of a shop's members, for the live page and for replays. Pure.

No member has these totals, since its counts end with its process. The broker is not queried: a backlog is
estimated from what the publishers report as sent, and corrected whenever a consumer has caught up.
"""

from collections import Counter, defaultdict
from typing import Any, Final

import msgspec

from faultlab.contract.facts.shop import Work
from faultlab.contract.web_ui import Mark

MAX_ORDERS: Final = 5000
"""How many orders are remembered. The oldest are dropped."""
_STAGES: Final = {"pending": 1, "confirmed": 2, "rejected": 2, "cancelling": 3, "cancelled": 4}
"""An order only advances, in whichever order its reports arrive. It is open at an odd stage."""


class ShopTally:
    """The totals of one shop; `Totals` in web/src/systems/shop/work.ts explains their fields."""

    def __init__(self) -> None:
        self._ends = Counter[str]()
        self._consumers = defaultdict[str, dict[str, dict[str, Any]]](dict)
        self._orders: dict[str, tuple[int, int]] = {}
        """Each order's stage, and the time of its latest report."""

    def __call__(self, mark: Mark) -> dict[str, Any] | None:
        """Counts a member's event. Returns the new totals, or None for an event of another type."""
        if mark.event not in ("Started", *Work.EVENTS) or not mark.member:
            return None
        role = mark.member.split("-")[-2]
        try:
            work = msgspec.convert(mark.facts or {}, Work)
        except msgspec.ValidationError:
            return None
        consumers = self._consumers[role]
        # The other consumers store their offsets.
        if mark.event == "Started" and role == "projector" and consumers.get(mark.member, {}).get("onLog"):
            consumers[mark.member] = {"position": 0, "onLog": True, "rereads": True}
        self._count_messages(role, mark.member, work, mark.at_ms)
        self._count_orders(work, mark.at_ms)
        # An order's end may now never be reported, and the order would seem stuck for ever.
        if role == "orders" and (mark.event == "Started" or work.skipped):
            self._orders.clear()
        open_since = Counter(at_ms for stage, at_ms in self._orders.values() if stage % 2)
        sources = {
            name: {"end": self._ends[name], "consumers": dict(self._consumers[name])} for name in self._ends
        }
        return {"sources": sources, "openOrders": list(open_since.items())}

    def _count_messages(self, role: str, member: str, work: Work, at_ms: int) -> None:
        self._ends.update(work.published)
        if not (work.taken or work.keeps_up):
            return
        consumers = self._consumers[role]
        before = consumers.get(member, {"position": 0})
        on_log = work.offset is not None
        position: int = before["position"] + work.taken if work.offset is None else work.offset
        kept_up_ms = at_ms if work.keeps_up else 0
        consumers[member] = before | {"position": position, "onLog": on_log, "keptUpMs": kept_up_ms}
        read = position if on_log else sum(consumer["position"] for consumer in consumers.values())
        self._ends[role] = read if work.keeps_up else self._ends[role]

    def _count_orders(self, work: Work, at_ms: int) -> None:
        for step in work.steps:
            stage, _ = self._orders.get(step.order, (0, 0))
            self._orders[step.order] = max(stage, _STAGES.get(step.result, 0)), at_ms
            if len(self._orders) > MAX_ORDERS:
                del self._orders[next(iter(self._orders))]
