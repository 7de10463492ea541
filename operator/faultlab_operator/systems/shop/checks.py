"""The checks of a shop: its books at the end, and what customers saw on the way. Pure."""

from collections.abc import Callable, Sequence
from functools import partial
from typing import Final

from faultlab.checker.books import BOOKS, AuditProblem
from faultlab.contract.shop import strip_load_prefix
from faultlab.history.operations import Operation
from faultlab_operator.common.formatting import format_count, format_duration, seconds
from faultlab_operator.systems.checks import Check, CheckOutcome, OfHistory, Violation
from faultlab_operator.systems.contract import SystemRun
from faultlab_operator.systems.shop import damage, sightings
from faultlab_operator.systems.shop.damage import Cost
from faultlab_operator.systems.shop.history import RULES, ShopRun
from faultlab_operator.systems.shop.onsets import onsets


def _violated(checked: int, message: str, proof: Sequence[Operation], cost: Cost) -> CheckOutcome:
    return CheckOutcome(checked, Violation(message, proof, cost.damage), cost.figures)


def _held(checked: int, cost: Cost) -> CheckOutcome:
    """Returns the outcome of a passed check. Its figures are included only if anything was checked."""
    return CheckOutcome(checked, figures=cost.figures if checked else ())


def _not_audited(shop: ShopRun) -> CheckOutcome:
    return CheckOutcome(0, undecided=shop.why_not_audited() if shop.placements else "")


def _audit(rules: Sequence[str], measure: Callable[[ShopRun], Cost], run: SystemRun) -> CheckOutcome:
    """Checks the books against these rules.

    One customer's books prove a violation; a pass needs everybody's.
    """
    shop = ShopRun(run)
    broken = next((name for name in rules if shop.problems[name]), None)
    if broken is None:
        return _held(len(shop.placements), measure(shop)) if shop.is_audited else _not_audited(shop)
    problems = shop.problems[broken]
    first = _first_victim(shop, problems)
    if broken == "moneyConserved":  # The only rule about a customer's orders together.
        others, noun = len(problems) - 1, "other customer"
    else:
        others, noun = len({problem.order for problem in problems} - {None, first.order}), "other order"
    message = first.text + (f"; likewise {format_count(others, noun)}" if others else "")
    placed = [shop.placements[first.order]] if first.order in shop.placements else []
    audit = next(candidate for candidate in shop.audits if first in RULES[broken](candidate))
    proof = [*placed, shop.audit_reads[audit.customer]]
    return _violated(len(shop.placements), message, proof, measure(shop))


def _first_victim(shop: ShopRun, problems: Sequence[AuditProblem]) -> AuditProblem:
    """Returns the problem of the order that broke first, or else the first problem."""
    by_order = {problem.order: problem for problem in problems if problem.order is not None}
    for order in (*onsets(shop, by_order), *by_order):
        return by_order[order]
    return problems[0]


def _one_rule(name: str) -> OfHistory:
    return OfHistory(partial(_audit, [name], damage.OF_BOOKS[name]))


def _read_models(rule: str, measure: Callable[[ShopRun], Cost], run: SystemRun) -> CheckOutcome:
    if run.settings.get("readModel") is None:
        return CheckOutcome(0, undecided="the shop has no readModel")
    return _audit([rule], measure, run)


def _orders_isolated(run: SystemRun) -> CheckOutcome:
    shop = ShopRun(run)
    for read, order in sightings.half_done_reads(shop):
        text = (
            f"at {seconds(read.start)} a customer saw {strip_load_prefix(order)} as only {read.result[order]}"
        )
        return _violated(len(shop.reads), text, [read], damage.half_done(shop))
    return _held(len(shop.reads), damage.half_done(shop))


def _progress_known(run: SystemRun) -> CheckOutcome:
    shop = ShopRun(run)
    cost = damage.progress_unknown(shop)
    worst = max(
        sightings.uninformed_reads(shop), key=lambda read_order_delay: read_order_delay[2], default=None
    )
    if worst is None:
        return _held(len(shop.reads), cost) if shop.is_audited else _not_audited(shop)
    read, order, delay_ns = worst
    text = f"{strip_load_prefix(order)} was still shown as pending {format_duration(delay_ns)} after its stock had been reserved"
    return _violated(len(shop.reads), text, [read], cost)


def _no_lock_timeouts(run: SystemRun) -> CheckOutcome:
    shop = ShopRun(run)
    waited, count = sightings.blocked(shop), len(shop.placements) + len(shop.cancellations)
    if not waited:
        return _held(count, damage.blocked(shop))
    span = f"from {seconds(waited[0].start)} to {seconds(waited[-1].start)}"
    text = f"{format_count(len(waited), 'request')} gave up waiting for a locked row, {span}"
    return _violated(count, text, waited, damage.blocked(shop))


def _own_orders_seen(run: SystemRun) -> CheckOutcome:
    shop = ShopRun(run)
    count, cost = sum(bool(read.value) for read in shop.reads), damage.own_order_missing(shop)
    missing = sightings.forgetful_reads(shop)
    worst = max(missing, key=lambda pair: pair[0].start - (pair[1].end or 0), default=None)
    if worst is None:
        return _held(count, cost)
    read, placed = worst
    after = format_duration(read.start - (placed.end or 0))
    text = f"{after} after {strip_load_prefix(placed.value['order'])} was accepted, its customer's read did not show it"
    return _violated(count, text, [placed, read], cost)


def _replays_agree(run: SystemRun) -> CheckOutcome:
    shop = ShopRun(run)
    pairs, cost = list(sightings.replayed(shop)), damage.differing_replays(shop)
    for original, replay in pairs:
        if original.facts.digest != replay.facts.digest:
            text = (
                f"at position {replay.facts.position} the rebuilt model of {replay.member} differs from "
                f"the one that it had at {seconds(original.time_ns)}"
            )
            return _violated(len(pairs), text, (), cost)
    return _held(len(pairs), cost)


CHECKS: Final = (
    Check(
        name="booksBalance",
        question="Do the four databases agree with each other, and with what customers were told?",
        details="It combines the seven checks from `moneyConserved` to `answersKept`.",
        held="the books balance",
        violated="the books do not balance",
        anomaly="booksUnbalanced",
        by=OfHistory(partial(_audit, list(BOOKS), damage.books)),
    ),
    Check(
        name="moneyConserved",
        question="Did each customer pay exactly for what was shipped to her?",
        held="no money was made or lost",
        violated="customers paid more or less than they got",
        anomaly="moneyMismatch",
        by=_one_rule("moneyConserved"),
    ),
    Check(
        name="stockConserved",
        question="Is everything that left the shelves in a parcel?",
        held="no stock was made or lost",
        violated="stock was made or lost",
        anomaly="stockMismatch",
        by=_one_rule("stockConserved"),
    ),
    Check(
        name="shippedIfPaid",
        question="Was each order shipped if and only if it was paid?",
        held="what was paid was shipped",
        violated="an order was only paid or only shipped",
        anomaly="onlyPaidOrShipped",
        by=_one_rule("shippedIfPaid"),
    ),
    Check(
        name="ordersFinished",
        question="Did every order end with all of its effects, or with none?",
        held="every order was finished",
        violated="an order was left half done",
        anomaly="orderStuck",
        by=_one_rule("ordersFinished"),
    ),
    Check(
        name="effectsOnce",
        question="Did each step of an order happen at most once?",
        held="nothing happened twice",
        violated="a step happened twice",
        anomaly="effectRepeated",
        by=_one_rule("effectsOnce"),
    ),
    Check(
        name="effectsHaveOrders",
        question="Does every effect belong to an order that exists?",
        held="every effect has its order",
        violated="services acted on an order that does not exist",
        anomaly="effectWithoutOrder",
        by=_one_rule("effectsHaveOrders"),
    ),
    Check(
        name="answersKept",
        question="Is what customers were told about their orders true?",
        held="what customers were told was true",
        violated="a customer was told something untrue",
        anomaly="answerBroken",
        by=_one_rule("answersKept"),
    ),
    Check(
        name="ordersIsolated",
        question="Was no order seen between two of its steps?",
        details="No read may show an order as reserved or charged.",
        held="no customer saw an order half done",
        violated="customers saw orders half done",
        anomaly="halfDoneSeen",
        by=OfHistory(_orders_isolated),
    ),
    Check(
        name="progressKnown",
        question="Could customers see how far their orders had come?",
        details="No read may show an order as pending 2 s after its reservation.",
        held="customers could follow their orders",
        violated="nobody could say where an order was",
        anomaly="progressUnknown",
        by=OfHistory(_progress_known),
    ),
    Check(
        name="noLockTimeouts",
        question="Did every order get the locks that it needed?",
        held="no order was blocked by a lock",
        violated="orders were blocked by locks",
        anomaly="blocked",
        by=OfHistory(_no_lock_timeouts),
    ),
    Check(
        name="ownOrdersSeen",
        question="Did each customer's reads show the orders that she had placed?",
        held="customers saw their own orders",
        violated="a customer missed her own order",
        anomaly="ownOrderMissing",
        by=OfHistory(_own_orders_seen),
    ),
    Check(
        name="readModelsAgree",
        question="Did every read model end with the orders service's states?",
        held="the read models caught up",
        violated="a read model is wrong",
        anomaly="readModelWrong",
        by=OfHistory(partial(_read_models, "readModelsAgree", damage.wrong_read_model)),
    ),
    Check(
        name="mailsOnce",
        question="Was each confirmation mailed at most once?",
        held="no mail was sent twice",
        violated="a mail was sent twice",
        anomaly="mailRepeated",
        by=OfHistory(partial(_read_models, "mailsOnce", damage.repeated_mails)),
    ),
    Check(
        name="replaysAgree",
        question="Was a rebuilt read model the same as the original at each earlier position?",
        held="the replay gave the same read model",
        violated="a replay gave another read model",
        anomaly="replayDiffers",
        by=OfHistory(_replays_agree),
    ),
)
