"""The checks of a shop: its books at the end, and what customers saw on the way. Pure."""

from collections.abc import Callable, Sequence
from functools import partial
from typing import Final

from faultlab.checker.shop_audit import BOOKS, AuditProblem
from faultlab.contract.shop import strip_load_prefix
from faultlab.history.operations import Operation
from faultlab.text import format_count
from faultlab_operator.common.formatting import format_duration, format_history_time
from faultlab_operator.systems.checks import Check, CheckOutcome, OfHistory, Violation
from faultlab_operator.systems.contract import SystemRun
from faultlab_operator.systems.shop import damage, observations
from faultlab_operator.systems.shop.damage import Cost
from faultlab_operator.systems.shop.history import RULES, ShopRun
from faultlab_operator.systems.shop.onsets import find_order_onsets


def _make_violation(checked: int, message: str, proof: Sequence[Operation], cost: Cost) -> CheckOutcome:
    """Returns the outcome of a violated check, with its proof, and the damage and figures of `cost`."""
    return CheckOutcome(checked, Violation(message, proof, cost.damage), cost.figures)


def _make_pass(checked: int, cost: Cost) -> CheckOutcome:
    """Returns the outcome of a passed check. Its figures are included only if anything was checked."""
    return CheckOutcome(checked, figures=cost.figures if checked else ())


def _make_undecided(shop: ShopRun) -> CheckOutcome:
    """Returns the outcome of a check that lacks the audit, which says why if any order was placed."""
    return CheckOutcome(0, undecided=shop.explain_missing_audit() if shop.placements else "")


def _check_audit_rules(
    rules: Sequence[str], measure: Callable[[ShopRun], Cost], run: SystemRun
) -> CheckOutcome:
    """Checks the books against these rules, and reports the first broken one with `measure`'s cost.

    One customer's books prove a violation; a pass needs everybody's, and without them the check is undecided.
    """
    shop = ShopRun(run)
    broken = next((name for name in rules if shop.problems[name]), None)
    if broken is None:
        return _make_pass(len(shop.placements), measure(shop)) if shop.is_audited else _make_undecided(shop)
    problems = shop.problems[broken]
    first = _find_first_problem(shop, problems)
    if broken == "moneyConserved":  # The only rule about a customer's orders together.
        others = len(problems) - 1
        noun = "other customer"
    else:
        others = len({problem.order for problem in problems} - {None, first.order})
        noun = "other order"
    message = first.text + (f"; likewise {format_count(others, noun)}" if others else "")
    placed = [shop.placements[first.order]] if first.order in shop.placements else []
    audit = next(candidate for candidate in shop.audits if first in RULES[broken](candidate))
    proof = [*placed, shop.audit_reads[audit.customer]]
    return _make_violation(len(shop.placements), message, proof, measure(shop))


def _find_first_problem(shop: ShopRun, problems: Sequence[AuditProblem]) -> AuditProblem:
    """Returns the problem of the order that broke first, or else the first problem."""
    by_order = {problem.order: problem for problem in problems if problem.order is not None}
    for order in (*find_order_onsets(shop, by_order), *by_order):
        return by_order[order]
    return problems[0]


def _decide_by_rule(name: str) -> OfHistory:
    """Returns a check that applies the audit's rule of this name, and measures that rule's damage."""
    return OfHistory(partial(_check_audit_rules, [name], damage.MEASURE_BY_CHECK[name]))


def _check_read_model_rule(rule: str, measure: Callable[[ShopRun], Cost], run: SystemRun) -> CheckOutcome:
    """Checks one of the audit's rules about read models; undecided if the shop has no read model."""
    if run.settings.get("readModel") is None:
        return CheckOutcome(0, undecided="the shop has no readModel")
    return _check_audit_rules([rule], measure, run)


def _check_orders_isolated(run: SystemRun) -> CheckOutcome:
    """Checks that no customer saw an order half done, and reports the first read that did."""
    shop = ShopRun(run)
    for read, order in observations.find_half_done_reads(shop):
        text = (
            f"at {format_history_time(read.start)} a customer saw {strip_load_prefix(order)} as only "
            f"{read.result[order]}"
        )
        return _make_violation(len(shop.reads), text, [read], damage.measure_half_done_reads(shop))
    return _make_pass(len(shop.reads), damage.measure_half_done_reads(shop))


def _check_progress_known(run: SystemRun) -> CheckOutcome:
    """Checks that no read showed an order as pending long after its stock was reserved."""
    shop = ShopRun(run)
    cost = damage.measure_unknown_progress(shop)
    worst = max(
        observations.find_lagging_reads(shop), key=lambda read_order_delay: read_order_delay[2], default=None
    )
    if worst is None:
        return _make_pass(len(shop.reads), cost) if shop.is_audited else _make_undecided(shop)
    read, order, delay_ns = worst
    text = (
        f"{strip_load_prefix(order)} was still shown as pending {format_duration(delay_ns)} after its "
        "stock had been reserved"
    )
    return _make_violation(len(shop.reads), text, [read], cost)


def _check_no_lock_timeouts(run: SystemRun) -> CheckOutcome:
    """Checks that no order or cancellation gave up waiting for a locked row."""
    shop = ShopRun(run)
    waited = observations.find_blocked_requests(shop)
    count = len(shop.placements) + len(shop.cancellations)
    if not waited:
        return _make_pass(count, damage.measure_blocked_requests(shop))
    span = f"from {format_history_time(waited[0].start)} to {format_history_time(waited[-1].start)}"
    text = f"{format_count(len(waited), 'request')} gave up waiting for a locked row, {span}"
    return _make_violation(count, text, waited, damage.measure_blocked_requests(shop))


def _check_own_orders_seen(run: SystemRun) -> CheckOutcome:
    """Checks that customers' reads showed their own accepted orders, and reports the longest delay."""
    shop = ShopRun(run)
    count = sum(bool(read.value) for read in shop.reads)
    cost = damage.measure_missing_own_orders(shop)
    missing = observations.find_reads_missing_own_order(shop)
    worst = max(missing, key=lambda pair: pair[0].start - (pair[1].end or 0), default=None)
    if worst is None:
        return _make_pass(count, cost)
    read, placed = worst
    after = format_duration(read.start - (placed.end or 0))
    text = (
        f"{after} after {strip_load_prefix(placed.value['order'])} was accepted, "
        "its customer's read did not show it"
    )
    return _make_violation(count, text, [placed, read], cost)


def _check_replays_agree(run: SystemRun) -> CheckOutcome:
    """Checks that each rebuilt read model has the same digest as the original at the same position."""
    shop = ShopRun(run)
    pairs = list(observations.pair_replayed_checkpoints(shop))
    cost = damage.measure_differing_replays(shop)
    for original, replay in pairs:
        if original.facts.digest != replay.facts.digest:
            text = (
                f"at position {replay.facts.position} the rebuilt model of {replay.member} differs from "
                f"the one that it had at {format_history_time(original.time_ns)}"
            )
            return _make_violation(len(pairs), text, (), cost)
    return _make_pass(len(pairs), cost)


CHECKS: Final = (
    Check(
        name="booksBalance",
        question="Do the four databases agree with each other, and with what customers were told?",
        details="It combines the seven checks from `moneyConserved` to `answersKept`.",
        held="the books balance",
        violated="the books do not balance",
        anomaly="booksUnbalanced",
        by=OfHistory(partial(_check_audit_rules, list(BOOKS), damage.measure_books)),
    ),
    Check(
        name="moneyConserved",
        question="Did each customer pay exactly for what was shipped to them?",
        held="no money was made or lost",
        violated="customers paid more or less than they got",
        anomaly="moneyMismatch",
        by=_decide_by_rule("moneyConserved"),
    ),
    Check(
        name="stockConserved",
        question="Is everything that left the shelves in a parcel?",
        held="no stock was made or lost",
        violated="stock was made or lost",
        anomaly="stockMismatch",
        by=_decide_by_rule("stockConserved"),
    ),
    Check(
        name="shippedIfPaid",
        question="Was each order shipped if and only if it was paid?",
        held="what was paid was shipped",
        violated="an order was only paid or only shipped",
        anomaly="onlyPaidOrShipped",
        by=_decide_by_rule("shippedIfPaid"),
    ),
    Check(
        name="ordersFinished",
        question="Did every order end with all of its effects, or with none?",
        held="every order was finished",
        violated="an order was left half done",
        anomaly="orderStuck",
        by=_decide_by_rule("ordersFinished"),
    ),
    Check(
        name="effectsOnce",
        question="Did each step of an order happen at most once?",
        held="nothing happened twice",
        violated="a step happened twice",
        anomaly="effectRepeated",
        by=_decide_by_rule("effectsOnce"),
    ),
    Check(
        name="effectsHaveOrders",
        question="Does every effect belong to an order that exists?",
        held="every effect has its order",
        violated="services acted on an order that does not exist",
        anomaly="effectWithoutOrder",
        by=_decide_by_rule("effectsHaveOrders"),
    ),
    Check(
        name="answersKept",
        question="Is what customers were told about their orders true?",
        held="what customers were told was true",
        violated="a customer was told something untrue",
        anomaly="answerBroken",
        by=_decide_by_rule("answersKept"),
    ),
    Check(
        name="ordersIsolated",
        question="Was no order seen between two of its steps?",
        details="No read may show an order as reserved or charged.",
        held="no customer saw an order half done",
        violated="customers saw orders half done",
        anomaly="halfDoneSeen",
        despite_gap="anyViolation",
        by=OfHistory(_check_orders_isolated),
    ),
    Check(
        name="progressKnown",
        question="Could customers see how far their orders had come?",
        details="No read may show an order as pending 2 s after its reservation.",
        held="customers could follow their orders",
        violated="nobody could say where an order was",
        anomaly="progressUnknown",
        by=OfHistory(_check_progress_known),
    ),
    Check(
        name="noLockTimeouts",
        question="Did every order get the locks that it needed?",
        held="no order was blocked by a lock",
        violated="orders were blocked by locks",
        anomaly="blocked",
        despite_gap="anyViolation",
        by=OfHistory(_check_no_lock_timeouts),
    ),
    Check(
        name="ownOrdersSeen",
        question="Did each customer's reads show the orders that they had placed?",
        held="customers saw their own orders",
        violated="a customer did not see their own order",
        anomaly="ownOrderMissing",
        despite_gap="anyViolation",
        by=OfHistory(_check_own_orders_seen),
    ),
    Check(
        name="readModelsAgree",
        question="Did every read model end with the orders service's states?",
        held="the read models caught up",
        violated="a read model is wrong",
        anomaly="readModelWrong",
        by=OfHistory(partial(_check_read_model_rule, "readModelsAgree", damage.measure_wrong_read_model)),
    ),
    Check(
        name="mailsOnce",
        question="Was each confirmation mailed at most once?",
        held="no mail was sent twice",
        violated="a mail was sent twice",
        anomaly="mailRepeated",
        by=OfHistory(partial(_check_read_model_rule, "mailsOnce", damage.measure_repeated_mails)),
    ),
    Check(
        name="replaysAgree",
        question="Was a rebuilt read model the same as the original at each earlier position?",
        held="the replay gave the same read model",
        violated="a replay gave a different read model",
        anomaly="replayDiffers",
        by=OfHistory(_check_replays_agree),
    ),
)
