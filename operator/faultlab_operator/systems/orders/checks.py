"""The checks of a shop: its books at the end, and what customers saw on the way. Pure."""

from collections.abc import Iterable, Iterator, Sequence
from functools import partial
from typing import Final

from faultlab.checker.books import BOOKS, READ_MODELS, AuditRule
from faultlab.contract.shop import LOCKED, short
from faultlab.history.operations import Operation
from faultlab_operator.common.formatting import counted, duration, seconds
from faultlab_operator.common.times import NS_PER_S
from faultlab_operator.systems.contract import HistoryCheck, SystemRun
from faultlab_operator.systems.orders.history import Report, ShopRun

Result = tuple[int, tuple[str, Sequence[Operation]] | None]

HALF_DONE: Final = ("reserved", "charged")
_NEWS_NS: Final = 2 * NS_PER_S
"""The time that news of a step may take to reach the orders service."""


def _audit(rules: Iterable[AuditRule], run: SystemRun) -> Result:
    """One customer's books prove a violation. A pass needs everybody's."""
    shop = ShopRun(run)
    for rule in rules:
        found = [(audit, problem) for audit in shop.audits for problem in rule(audit)]
        if found:
            audit, problem = min(found, key=lambda pair: pair[1].order is None)
            others = len({each.order for _, each in found} - {None, problem.order})
            text = problem.text + (f"; likewise {counted(others, 'other order')}" if others else "")
            placed = [shop.placements[problem.order]] if problem.order in shop.placements else []
            return len(shop.placements), (text, [*placed, shop.audit_reads[audit.customer]])
    return len(shop.placements) * shop.is_audited, None


def _read_models(rule: AuditRule, run: SystemRun) -> Result:
    return (0, None) if run.settings.get("readModel") is None else _audit([rule], run)


def half_done_reads(shop: ShopRun) -> Iterator[tuple[Operation, str]]:
    """Each read with each order that it showed between two steps."""
    return (
        (read, order) for read in shop.reads for order, state in read.result.items() if state in HALF_DONE
    )


def _orders_isolated(run: SystemRun) -> Result:
    shop = ShopRun(run)
    for read, order in half_done_reads(shop):
        text = f"at {seconds(read.start)} a customer saw {short(order)} as only {read.result[order]}"
        return len(shop.reads), (text, [read])
    return len(shop.reads), None


def uninformed_reads(shop: ShopRun) -> Iterator[tuple[Operation, str, int]]:
    """Each read that showed an order as pending long after its first step, with that order and the delay."""
    for read in shop.reads:
        for order, state in read.result.items():
            if state == "pending" and order in shop.ledger:
                delay_ns = read.start - shop.time_of(shop.ledger[order][0].at_us)
                if delay_ns >= _NEWS_NS:
                    yield read, order, delay_ns


def _progress_known(run: SystemRun) -> Result:
    shop = ShopRun(run)
    worst = max(uninformed_reads(shop), key=lambda found: found[2], default=None)
    if worst is None:
        return len(shop.reads) * shop.is_audited, None
    read, order, delay_ns = worst
    text = f"{short(order)} was still shown as pending {duration(delay_ns)} after its stock had been reserved"
    return len(shop.reads), (text, [read])


def blocked(shop: ShopRun) -> list[Operation]:
    """The orders and cancellations that gave up waiting for a lock."""
    writes = (*shop.placements.values(), *shop.cancellations)
    return sorted(
        (each for each in writes if (each.error or "").startswith(LOCKED)), key=lambda each: each.start
    )


def _no_lock_timeouts(run: SystemRun) -> Result:
    shop = ShopRun(run)
    waited, count = blocked(shop), len(shop.placements) + len(shop.cancellations)
    if not waited:
        return count, None
    span = f"from {seconds(waited[0].start)} to {seconds(waited[-1].start)}"
    return count, (f"{counted(len(waited), 'request')} gave up waiting for a locked row, {span}", waited)


def forgetful_reads(shop: ShopRun) -> Iterator[tuple[Operation, Operation]]:
    """Each read that lacks an order of its customer which had been accepted before, with that order."""
    for read in shop.reads:
        missing = (shop.placements[order] for order in read.value if order not in read.result)
        if placed := next(
            (each for each in missing if each.end is not None and each.end <= read.start), None
        ):
            yield read, placed


def _own_orders_seen(run: SystemRun) -> Result:
    shop = ShopRun(run)
    count = sum(bool(read.value) for read in shop.reads)
    worst = max(forgetful_reads(shop), key=lambda pair: pair[0].start - (pair[1].end or 0), default=None)
    if worst is None:
        return count, None
    read, placed = worst
    after = duration(read.start - (placed.end or 0))
    text = f"{after} after {short(placed.value['order'])} was accepted, its customer's read did not show it"
    return count, (text, [placed, read])


def replayed(shop: ShopRun) -> Iterator[tuple[Report, Report]]:
    """Pairs each checkpoint of a rebuilt read model with the first one at its position, by the same code."""
    first: dict[tuple[str, int, str], Report] = {}
    for report in shop.reports("ModelAt"):
        original = first.setdefault(
            (report.member, report.facts["position"], report.facts["projection"]), report
        )
        if original.incarnation != report.incarnation:
            yield original, report


def _replays_agree(run: SystemRun) -> Result:
    pairs = list(replayed(ShopRun(run)))
    for original, replay in pairs:
        if original.facts["digest"] != replay.facts["digest"]:
            text = (
                f"at position {replay.facts['position']} the rebuilt model of {replay.member} differs from "
                f"the one that it had at {seconds(original.time_ns)}"
            )
            return len(pairs), (text, ())
    return len(pairs), None


_AUDITS: Final = {
    "moneyConserved": ("Did each customer pay exactly for what was shipped to her?", "moneyMismatch"),
    "stockConserved": ("Is everything that left the shelves in a parcel?", "stockMismatch"),
    "shippedIfPaid": ("Was each order shipped if and only if it was paid?", "onlyPaidOrShipped"),
    "ordersFinished": ("Did every order end with all of its effects, or with none?", "orderStuck"),
    "effectsOnce": ("Did each step of an order happen at most once?", "effectRepeated"),
    "effectsHaveOrders": ("Does every effect belong to an order that exists?", "effectWithoutOrder"),
    "answersKept": ("Is what customers were told about their orders true?", "answerBroken"),
}
JUDGES: Final = {
    "booksBalance": HistoryCheck(
        "Do the four databases agree with each other, and with what customers were told?",
        partial(_audit, BOOKS.values()),
        "booksUnbalanced",
    ),
    **{
        name: HistoryCheck(question, partial(_audit, [BOOKS[name]]), anomaly)
        for name, (question, anomaly) in _AUDITS.items()
    },
    "ordersIsolated": HistoryCheck(
        "Was no order seen between two of its steps?", _orders_isolated, "halfDoneSeen"
    ),
    "progressKnown": HistoryCheck(
        "Could customers see how far their orders had come?", _progress_known, "progressUnknown"
    ),
    "noLockTimeouts": HistoryCheck(
        "Did every order get the locks that it needed?", _no_lock_timeouts, "blocked"
    ),
    "ownOrdersSeen": HistoryCheck(
        "Did each customer's reads show the orders that she had placed?", _own_orders_seen, "ownOrderMissing"
    ),
    "readModelsAgree": HistoryCheck(
        "Did every read model end with the orders service's states?",
        partial(_read_models, READ_MODELS["readModelsAgree"]),
        "readModelWrong",
    ),
    "mailsOnce": HistoryCheck(
        "Was each confirmation mailed at most once?",
        partial(_read_models, READ_MODELS["mailsOnce"]),
        "mailRepeated",
    ),
    "replaysAgree": HistoryCheck(
        "Was a rebuilt read model the same as the original at each earlier position?",
        _replays_agree,
        "replayDiffers",
    ),
}
