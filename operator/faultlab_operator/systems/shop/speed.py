"""How fast a shop answered and finished its orders, before the faults and during them. Pure."""

from collections.abc import Iterator, Sequence
from statistics import median
from typing import Final, NamedTuple

from faultlab.contract.run import TableRecord
from faultlab.contract.shop import FINAL
from faultlab.contract.summary import Figure
from faultlab_operator.common.formatting import format_duration
from faultlab_operator.common.times import NS_PER_MS, NS_PER_S
from faultlab_operator.systems.shop.history import ShopRun

_BASELINE_NS: Final = 5 * NS_PER_S


class PeriodSpeed(NamedTuple):
    """The orders of one period. Latencies are medians, counted from when the customer was due to order."""

    period: str
    offered_per_s: float
    finished_per_s: float
    """The rate of the period's own orders that finished in it. A backlog cannot raise it above the offer."""
    answer_ns: int | None
    finish_ns: int | None
    """The median time until an order was confirmed."""
    throughput_per_s: float
    """The rate of all orders that finished in the period, whenever they had been placed."""


def measure_speeds(shop: ShopRun) -> list[PeriodSpeed]:
    """Returns the speed before the faults and during them; without faults, that of the whole run."""
    placed = list(shop.placements.values())
    faults = shop.run.faults
    start_ns = placed[0].start + NS_PER_S  # Connections are opened in the first second.
    periods = {"no fault": (start_ns, placed[-1].start)}
    if faults:
        onset_ns = faults[0][0]
        periods = {
            "before the fault": (max(start_ns, onset_ns - _BASELINE_NS), onset_ns),
            "during the fault": (onset_ns, max(end for _, end in faults)),
        }
    return [_measure_period(shop, name, *span) for name, span in periods.items() if span[1] > span[0]]


def _measure_period(shop: ShopRun, period: str, start_ns: int, end_ns: int) -> PeriodSpeed:
    """Returns a period's rates of orders offered and finished, and the median times to answer and confirm."""
    offered = finished = all_finished = 0
    answer_times = []
    confirm_times = []
    for order, placed in shop.placements.items():
        finished_ns = _find_finish_time(shop, order)
        in_time = finished_ns is not None and start_ns <= finished_ns < end_ns
        all_finished += in_time
        if not start_ns <= placed.due < end_ns:
            continue
        offered += 1
        finished += in_time
        if placed.outcome == "ok":
            answer_times.append(placed.latency or 0)
        if finished_ns is not None and shop.get_state(order) == "confirmed":
            confirm_times.append(finished_ns - placed.due)
    length_s = (end_ns - start_ns) / NS_PER_S
    latencies = _median(answer_times), _median(confirm_times)
    return PeriodSpeed(period, offered / length_s, finished / length_s, *latencies, all_finished / length_s)


def _find_finish_time(shop: ShopRun, order: str) -> int | None:
    """Returns when an order was first confirmed or rejected, by its reply or else by the books; or None."""
    placed = shop.placements[order]
    row = shop.orders.get(order)
    if placed.result in FINAL:
        return placed.completed
    if row is None:
        return None
    if row.state in ("cancelling", "cancelled"):  # The row no longer says when it was confirmed.
        shipped = [entry.at_us for entry in shop.ledger.get(order, ()) if entry.effect == "shipped"]
        return shop.to_history_ns(shipped[0]) if shipped else None
    return shop.to_history_ns(row.changed_us) if row.state in FINAL else None


def _median(values: Sequence[int]) -> int | None:
    """Returns the median rounded to an integer, or None if there are no values."""
    return round(median(values)) if values else None


def build_speed_table(periods: Sequence[PeriodSpeed]) -> TableRecord:
    """Returns a table of each period's orders placed and finished per second, and their median latencies."""
    rows: list[tuple[str, ...]] = []
    for speed in periods:
        latencies = ["-" if ns is None else format_duration(ns) for ns in (speed.answer_ns, speed.finish_ns)]
        rows.append((speed.period, f"{speed.offered_per_s:.1f}", f"{speed.finished_per_s:.1f}", *latencies))
    heads = ("", "placed/s", "of these, finished in the period", "answered after", "confirmed after")
    return TableRecord("Orders a second, with median latencies", heads, tuple(rows))


def iter_speed_figures(periods: Sequence[PeriodSpeed]) -> Iterator[Figure]:
    """Yields the rate of finished orders and the median times to answer and to finish, for the last period.

    That period is the one of the faults, if there were any.
    """
    for speed in periods[-1:]:
        when = "" if speed.period == "no fault" else f" {speed.period}"
        yield Figure("ordersFinishedPerSecond", f"Orders finished{when}", speed.finished_per_s, "perSecond")
        if speed.answer_ns is not None:
            yield Figure("orderAnswerMs", f"Median time to answer{when}", speed.answer_ns / NS_PER_MS, "ms")
        if speed.finish_ns is not None:
            label = f"Median time to finish an order{when and ' placed'}{when}"
            yield Figure("orderConfirmMs", label, speed.finish_ns / NS_PER_MS, "ms")
