"""Finds what customers and members saw while the load ran, as opposed to the books at its end. Pure."""

import math
from collections.abc import Iterator
from typing import Final, NamedTuple

from faultlab.contract.facts.shop import InDoubt, ModelCheckpoint, Resolution
from faultlab.contract.shop import LOCKED
from faultlab.history.operations import Operation
from faultlab_operator.common.times import NS_PER_S
from faultlab_operator.systems.shop.history import MemberReport, ShopRun

_HALF_DONE: Final = ("reserved", "charged")
_MAX_PROPAGATION_NS: Final = 2 * NS_PER_S
"""How long the event of a step may take to reach the orders service."""
_MIN_IN_DOUBT_NS: Final = 3 * NS_PER_S // 2
"""How long a transaction must be in doubt to count. A slow vote leaves it in doubt too, but more briefly."""


def find_half_done_reads(shop: ShopRun) -> Iterator[tuple[Operation, str]]:
    """Yields (read, order) for each order that a read showed between two steps."""
    for read in shop.reads:
        for order, state in read.result.items():
            if state in _HALF_DONE:
                yield read, order


def find_lagging_reads(shop: ShopRun) -> Iterator[tuple[Operation, str, int]]:
    """Yields (read, order, delay in ns) for each order that a read showed as pending long after its first
    step.
    """
    for read in shop.reads:
        for order, state in read.result.items():
            if state == "pending" and order in shop.ledger:
                delay_ns = read.start - shop.to_history_ns(shop.ledger[order][0].at_us)
                if delay_ns >= _MAX_PROPAGATION_NS:
                    yield read, order, delay_ns


def find_blocked_requests(shop: ShopRun) -> list[Operation]:
    """Returns the orders and cancellations that gave up waiting for a lock, ordered by start."""
    writes = (*shop.placements.values(), *shop.cancellations)
    locked_out = [write for write in writes if (write.error or "").startswith(LOCKED)]
    return sorted(locked_out, key=lambda write: write.start)


def find_reads_missing_own_order(shop: ShopRun) -> Iterator[tuple[Operation, Operation]]:
    """Yields (read, placement) for each read that lacks its customer's own, already accepted order."""
    for read in shop.reads:
        missing = (shop.placements[order] for order in read.value if order not in read.result)
        accepted = (request for request in missing if request.end is not None and request.end <= read.start)
        if placed := next(accepted, None):
            yield read, placed


def pair_replayed_checkpoints(
    shop: ShopRun,
) -> Iterator[tuple[MemberReport[ModelCheckpoint], MemberReport[ModelCheckpoint]]]:
    """Yields (original, replay) for each checkpoint of a read model that was rebuilt by the same code."""
    first: dict[tuple[str, int, str], MemberReport[ModelCheckpoint]] = {}
    for report in shop.list_reports("ModelAt", ModelCheckpoint):
        original = first.setdefault((report.member, report.facts.position, report.facts.projection), report)
        if original.incarnation != report.incarnation:
            yield original, report


class InDoubtTransaction(NamedTuple):
    """A transaction whose participants had to wait for its decision."""

    order: str
    reports: list[MemberReport[InDoubt]]
    """The participants' reports of being in doubt, in order of time."""
    resolution: MemberReport[Resolution] | None
    """The report of the last participant to learn the decision; None if none did."""

    @property
    def began_ns(self) -> int:
        """When a participant first reported being in doubt, which is about a second after its vote."""
        return self.reports[0].time_ns

    @property
    def length_ns(self) -> float:
        """How long the transaction was in doubt; infinite if it was never resolved."""
        return math.inf if self.resolution is None else self.resolution.time_ns - self.began_ns

    def is_open_at(self, time_ns: int) -> bool:
        """Returns whether the transaction was in doubt at that time: the doubt had begun, and was not yet
        resolved.
        """
        return self.began_ns <= time_ns and (self.resolution is None or time_ns <= self.resolution.time_ns)


def find_in_doubt_transactions(shop: ShopRun) -> list[InDoubtTransaction]:
    """Returns the transactions that were in doubt for long, the longest first.

    On an overloaded machine, slow votes cause some even without a fault.
    """
    resolutions = {
        resolution.facts.order: resolution for resolution in shop.list_reports("DoubtResolved", Resolution)
    }
    by_order: dict[str, list[MemberReport[InDoubt]]] = {}
    for report in shop.list_reports("InDoubt", InDoubt):
        by_order.setdefault(report.facts.order, []).append(report)
    doubts = (
        InDoubtTransaction(order, reports, resolutions.get(order)) for order, reports in by_order.items()
    )
    lasting = [doubt for doubt in doubts if doubt.length_ns >= _MIN_IN_DOUBT_NS]
    return sorted(lasting, key=lambda doubt: doubt.length_ns, reverse=True)
