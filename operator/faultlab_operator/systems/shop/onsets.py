"""Finds the time at which an order broke, by which a fault is blamed for it. Pure.

The books do not record a step that never came. They do show where an order stood still, so it broke at the
last sign of progress before that.
"""

from collections.abc import Iterable
from itertools import pairwise
from typing import Final

from faultlab_operator.common.times import NS_PER_S
from faultlab_operator.systems.shop.history import ShopRun
from faultlab_operator.systems.shop.weaknesses import BROKER, find_culprit

_STANDSTILL_NS: Final = NS_PER_S
"""A step takes milliseconds, so a longer wait for the next one is a standstill."""
_IN_FLIGHT_NS: Final = 2 * NS_PER_S
"""An order can still have been under way for this long after its last sign of progress."""


def find_order_onsets(shop: ShopRun, orders: Iterable[str]) -> dict[str, int]:
    """Returns when each of these orders broke, the earliest first. Orders of an earlier load are left out."""
    crashes = (
        [start for start, _ in shop.find_fault_windows("broker")] if find_culprit(shop) is BROKER else []
    )
    onset_by_order: dict[str, int] = {}
    for order in orders:
        if order in shop.placements:
            onset_ns = _find_break_time(shop, order)
            # While its message waited in the log, the order was only late. It broke when that was lost.
            onset_by_order[order] = next((start for start in crashes if start >= onset_ns), onset_ns)
    return dict(sorted(onset_by_order.items(), key=lambda pair: (pair[1], pair[0])))


def _find_break_time(shop: ShopRun, order: str) -> int:
    """Returns when the order last made normal progress or, if no fault had touched it by then, the start of a
    fault that followed closely.
    """
    began_ns, stopped_ns = _find_last_progress(shop, order)
    faults = shop.run.faults
    if any(start <= stopped_ns and began_ns <= end for start, end in faults):
        return stopped_ns
    # No fault had touched it so far, so it was between two steps when the next one struck.
    return min((start for start, _ in faults if 0 < start - stopped_ns <= _IN_FLIGHT_NS), default=stopped_ns)


def _find_last_progress(shop: ShopRun, order: str) -> tuple[int, int]:
    """Returns (when the customer's request that went wrong began, when it last made normal progress).

    Progress ends at a step that was later repeated, or else before the first standstill.
    """
    entries = shop.ledger.get(order, [])
    requests = [shop.placements[order].start]
    if shop.get_state(order) in ("cancelling", "cancelled"):
        requests += [
            cancellation.start
            for cancellation in shop.list_cancellations(order)
            if cancellation.outcome != "fail"
        ]

    # A step comes twice if its worker or its sender dies right after the first time.
    first_ns: dict[str, int] = {}
    for entry in entries:
        if entry.effect in first_ns:
            stopped_ns = first_ns[entry.effect]
            return max(
                (start_ns for start_ns in requests if start_ns <= stopped_ns), default=requests[0]
            ), stopped_ns
        first_ns[entry.effect] = shop.to_history_ns(entry.at_us)

    began_ns = requests[-1]
    signs = list(first_ns.values())
    if (row := shop.orders.get(order)) is not None:
        signs += [shop.to_history_ns(row.placed_us), shop.to_history_ns(row.changed_us)]
    signs = [began_ns, *sorted(sign_ns for sign_ns in signs if sign_ns >= began_ns)]
    for earlier, later in pairwise(signs):
        if later - earlier > _STANDSTILL_NS:
            return began_ns, earlier
    return began_ns, signs[-1]
