"""Finds what customers and members saw while the load ran, as opposed to the books at its end. Pure."""

import math
from collections.abc import Iterator
from typing import Final, NamedTuple

from faultlab.contract.facts.shop import Doubt, ModelCheckpoint, Resolution
from faultlab.contract.shop import LOCKED
from faultlab.history.operations import Operation
from faultlab_operator.common.times import NS_PER_S
from faultlab_operator.systems.shop.history import Report, ShopRun

_HALF_DONE: Final = ("reserved", "charged")
_NEWS_NS: Final = 2 * NS_PER_S
"""The time that news of a step may take to reach the orders service."""
_LASTING_NS: Final = 3 * NS_PER_S // 2
"""A slow vote causes a doubt too, but a shorter one."""


def half_done_reads(shop: ShopRun) -> Iterator[tuple[Operation, str]]:
    """Each read with each order that it showed between two steps."""
    return (
        (read, order) for read in shop.reads for order, state in read.result.items() if state in _HALF_DONE
    )


def uninformed_reads(shop: ShopRun) -> Iterator[tuple[Operation, str, int]]:
    """Each read that showed an order as pending long after its first step, with that order and the delay."""
    for read in shop.reads:
        for order, state in read.result.items():
            if state == "pending" and order in shop.ledger:
                delay_ns = read.start - shop.time_of(shop.ledger[order][0].at_us)
                if delay_ns >= _NEWS_NS:
                    yield read, order, delay_ns


def blocked(shop: ShopRun) -> list[Operation]:
    """The orders and cancellations that gave up waiting for a lock."""
    writes = (*shop.placements.values(), *shop.cancellations)
    return sorted(
        (each for each in writes if (each.error or "").startswith(LOCKED)), key=lambda each: each.start
    )


def forgetful_reads(shop: ShopRun) -> Iterator[tuple[Operation, Operation]]:
    """Each read that lacks an order of its customer which had been accepted before, with that order."""
    for read in shop.reads:
        missing = (shop.placements[order] for order in read.value if order not in read.result)
        if placed := next(
            (each for each in missing if each.end is not None and each.end <= read.start), None
        ):
            yield read, placed


def replayed(shop: ShopRun) -> Iterator[tuple[Report[ModelCheckpoint], Report[ModelCheckpoint]]]:
    """Pairs each checkpoint of a rebuilt read model with the first one at its position, by the same code."""
    first: dict[tuple[str, int, str], Report[ModelCheckpoint]] = {}
    for report in shop.reports("ModelAt", ModelCheckpoint):
        original = first.setdefault((report.member, report.facts.position, report.facts.projection), report)
        if original.incarnation != report.incarnation:
            yield original, report


class LastingDoubt(NamedTuple):
    """A transaction whose participants had to wait for its decision."""

    order: str
    reports: list[Report[Doubt]]
    """In the order of time."""
    resolution: Report[Resolution] | None
    """That of the last participant to learn the decision."""

    @property
    def began_ns(self) -> int:
        """When a participant first reported it, which is about a second after its vote."""
        return self.reports[0].time_ns

    @property
    def length_ns(self) -> float:
        """Infinite if it was never resolved."""
        return math.inf if self.resolution is None else self.resolution.time_ns - self.began_ns

    def is_open_at(self, time_ns: int) -> bool:
        return self.began_ns <= time_ns and (self.resolution is None or time_ns <= self.resolution.time_ns)


def lasting_doubts(shop: ShopRun) -> list[LastingDoubt]:
    """The longest first: on an overloaded machine, slow votes cause some even without a fault."""
    resolutions = {each.facts.order: each for each in shop.reports("DoubtResolved", Resolution)}
    by_order: dict[str, list[Report[Doubt]]] = {}
    for report in shop.reports("InDoubt", Doubt):
        by_order.setdefault(report.facts.order, []).append(report)
    doubts = (LastingDoubt(order, reports, resolutions.get(order)) for order, reports in by_order.items())
    lasting = [each for each in doubts if each.length_ns >= _LASTING_NS]
    return sorted(lasting, key=lambda each: each.length_ns, reverse=True)
