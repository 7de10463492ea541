"""The remarks in a shop's summary, which say how the damage came about or was averted. Pure.

They neither state the damage nor name the fault, which the summary does before them.
"""

from collections.abc import Iterator
from typing import NamedTuple

from faultlab.checker.shop_audit import BOOKS
from faultlab.contract.facts.shop import OffsetJump, ResumedSagas, SagaAction
from faultlab.contract.shop import FINAL, SERVICES, strip_load_prefix
from faultlab.text import format_count, join_names
from faultlab_operator.common.formatting import format_duration
from faultlab_operator.systems.shop import observations, timeline
from faultlab_operator.systems.shop.history import ShopRun, has_role
from faultlab_operator.systems.shop.onsets import find_order_onsets
from faultlab_operator.systems.shop.speed import measure_speeds
from faultlab_operator.systems.shop.weaknesses import find_culprit


class Remark(NamedTuple):
    text: str
    order: str | None = None
    """The order that illustrates the remark best."""


def build_remarks(shop: ShopRun) -> list[Remark]:
    """Returns the remarks in order of importance: what broke, what is expected, what the members had to do.

    If nothing of that kind happened, the remarks are about what the fault cost in time.
    """
    if not shop.books_balance:
        return list(_explain_damage(shop))
    notable = [
        *_explain_in_doubt(shop),
        *_explain_isolation(shop),
        *_explain_read_models(shop),
        *_explain_recoveries(shop),
    ]
    return notable or [*_describe_latencies(shop), *_describe_compensations(shop)]


def _explain_damage(shop: ShopRun) -> Iterator[Remark]:
    """Yields the weakness to blame, if known, and what happened to the first broken order.

    The books must have a problem.
    """
    weakness = find_culprit(shop)
    if weakness is not None:
        yield Remark(weakness.explanation)
    # The first victim of the most specific rule, which is also the order that the checks give as evidence.
    name = next(name for name in BOOKS if shop.problems[name])
    if order := next(iter(find_order_onsets(shop, shop.find_broken_orders(name))), None):
        yield Remark(_describe_order(shop, order), order)


def _describe_order(shop: ShopRun, order: str) -> str:
    """Describes what became of an order: `Order o0-31 was reserved and charged, and is still pending.`"""
    effects = [entry.effect for entry in shop.ledger.get(order, ())]
    steps = [
        f"{effect} again" if effect in effects[:index] else effect for index, effect in enumerate(effects)
    ]
    state = shop.get_state(order)
    text = (
        f"Order {strip_load_prefix(order)} was {join_names(steps)}"
        if steps
        else f"Order {strip_load_prefix(order)} had no effect"
    )
    if state is None:
        text += ", and the orders service has no trace of it"
    else:
        text += f", and is {state}" if state in FINAL else f", and is still {state}"
    if shop.placements[order].outcome == "info":
        text += "; its customer never got a definite answer"
    return f"{text}."


def _explain_in_doubt(shop: ShopRun) -> Iterator[Remark]:
    """Yields remarks on the longest transaction in doubt, and on how the coordinator's log decided the
    doubts.
    """
    doubts = observations.find_in_doubt_transactions(shop)
    if not doubts:
        return
    longest = doubts[0]
    text = timeline.describe_doubt(shop, doubts[0])
    if longest.resolution is not None:
        text += f". The decision took more than {format_duration(round(longest.length_ns))}"
    yield Remark(f"{text}.", longest.order)
    if shop.is_expected("noLockTimeouts", "blocked"):
        yield from _explain_other_failures(shop)
    endings: dict[bool, str] = {}
    for doubt in doubts:
        if doubt.resolution is not None:
            endings.setdefault(doubt.resolution.facts.committed, timeline.name_transaction(shop, doubt))
    clauses = [
        f"{name} was committed, as the log had its commit"
        if committed
        else f"{name} was aborted, as the log had nothing on it"
        for committed, name in endings.items()
    ]
    if clauses:
        yield Remark(f"The coordinator's log decided, not the votes: {'; '.join(clauses)}.")


def _explain_other_failures(shop: ShopRun) -> Iterator[Remark]:
    """Yields a remark if most failures were not caused by locks, since the chart shows all failures alike."""
    failed = [
        request for request in (*shop.placements.values(), *shop.cancellations) if request.outcome != "ok"
    ]
    blocked = {request.index for request in observations.find_blocked_requests(shop)}
    others = [request for request in failed if request.index not in blocked]
    if not blocked or len(others) <= len(blocked):
        return
    text = (
        f"The other {len(others):,} of the {len(failed):,} failed orders and cancellations had other causes"
    )
    outages: list[int] = []
    for service in SERVICES:
        outages += [start for start, _ in shop.find_fault_windows(f"{service}-db")]
    ends_ns = [request.completed or request.start for request in others]
    if outages and 2 * sum(end_ns >= min(outages) for end_ns in ends_ns) > len(others):
        text += "; most came after a database had gone down, and every order needs all four"
    yield Remark(f"{text}.")


def _explain_isolation(shop: ShopRun) -> Iterator[Remark]:
    """Yields remarks on the read anomalies that the scenario asks about. Every saga shows them a little."""
    if shop.is_expected("ordersIsolated", "halfDoneSeen"):
        half_done_orders = dict.fromkeys(order for _, order in observations.find_half_done_reads(shop))
        if undone := [order for order in half_done_orders if shop.get_state(order) == "rejected"]:
            text = f"No lock hides the time between two steps: {len(undone):,} of the orders seen half done"
            yield Remark(f"{text} failed later and had to be compensated.", undone[0])
        if half_done_orders:
            yield from _describe_compensations(shop)
    worst = max(
        observations.find_lagging_reads(shop), key=lambda read_order_delay: read_order_delay[2], default=None
    )
    if worst and shop.is_expected("progressKnown", "progressUnknown") and not shop.settings.has_coordinator:
        text = "In a choreography nobody keeps an order's state: only the services' databases together could"
        yield Remark(f"{text} tell where {strip_load_prefix(worst[1])} was.", worst[1])


def _explain_read_models(shop: ShopRun) -> Iterator[Remark]:
    """Yields remarks on whether and why the read models, if any, were wrong, behind or rebuilt."""
    if not shop.settings.read_model:
        return
    wrong = shop.problems["readModelsAgree"]
    if wrong and shop.settings.messages == "queue":
        yield from _explain_queue_losses(shop, wrong[0].order)
    for gap in shop.list_reports("MessagesMissed", OffsetJump)[:1]:
        yield Remark(timeline.describe_gap(gap), wrong[0].order if wrong else None)
    if fixed := [
        new for _, new in timeline.find_projection_changes(shop) if new.facts.projection == "correct"
    ]:
        cancelled = next((order for order in shop.orders if shop.get_state(order) == "cancelled"), None)
        text = (
            f"{join_names(sorted({report.member for report in fixed}))} had a bug that ignored "
            "cancellations. After the fix, each new projector read the whole log again from its start."
        )
        yield Remark(text, cancelled)
    pairs = list(observations.pair_replayed_checkpoints(shop))
    if pairs and all(original.facts.digest == replay.facts.digest for original, replay in pairs):
        text = "A new projector read the log again from its start, and had the same read model as its"
        yield Remark(f"{text} predecessor at {format_count(len(pairs), 'earlier position')}.")
    if not wrong:
        missing = next(observations.find_reads_missing_own_order(shop), None)
        is_relevant = missing is not None and shop.is_expected("ownOrdersSeen", "ownOrderMissing")
        order = missing[1].value["order"] if missing and is_relevant else None
        yield Remark(
            ("The read model was only behind. " if is_relevant else "") + describe_correct_read_models(shop),
            order,
        )


def describe_correct_read_models(shop: ShopRun) -> str:
    """Returns the sentence that every read model was right about all orders in the end."""
    owner = "each projector's" if len(shop.audits[0].books.read_models) > 1 else "the projector's"
    return f"In the end {owner} read model was right about all {len(shop.orders):,} orders."


def _explain_queue_losses(shop: ShopRun, order: str | None) -> Iterator[Remark]:
    """Yields a remark on why projectors miss events with a queue, if there were several or one restarted."""
    starts = [event.subject or "" for event in shop.run.events if event.type == "Started"]
    projectors = [member for member in starts if has_role(member, "projector")]
    consequences = []
    if len(set(projectors)) > 1:
        consequences.append("each projector gets only a part of the events")
    if len(projectors) > len(set(projectors)):
        consequences.append("a new projector cannot read the past again")
    if consequences:
        text = "A queue hands each message to one consumer and then drops it"
        yield Remark(f"{text}, so {' and '.join(consequences)}.", order)


def _explain_recoveries(shop: ShopRun) -> Iterator[Remark]:
    """Yields a remark for each safeguard that acted: an early compensation's note, the outbox relay, resumed
    sagas, and inboxes.
    """
    for late in shop.list_reports("LateStepIgnored", SagaAction)[:1]:
        order = late.facts.order
        action = late.facts.action
        text = (
            f"The compensation of {strip_load_prefix(order)} overtook its step, "
            "and left a note in the database"
        )
        yield Remark(
            f"{text}. When {late.member} came to {action}, it found the note and did nothing.", order
        )
    if row := timeline.find_most_overtaken_row(shop):
        yield Remark(timeline.describe_late_row(row.facts), row.facts.order)
    duplicates = shop.list_reports("DuplicateIgnored", SagaAction)
    if resumed := shop.list_reports("SagasResumed", ResumedSagas):
        orders: set[str] = set()
        for report in resumed:
            orders.update(report.facts.commands)
        repeated = [duplicate.facts.order for duplicate in duplicates if duplicate.facts.order in orders]
        text = (
            f"The orchestrator found {format_count(len(orders), 'unfinished order')} in its log, "
            "and sent the last"
        )
        yield Remark(f"{text} command of each again.", repeated[-1] if repeated else min(orders))
    if duplicates:
        text = (
            f"Inboxes recognized {format_count(len(duplicates), 'repeated message')}, "
            "so no step happened twice."
        )
        yield Remark(text, duplicates[-1].facts.order)


def _describe_latencies(shop: ShopRun) -> Iterator[Remark]:
    """Yields a remark on the customers' median waits in the last period, if the run had faults."""
    for speed in measure_speeds(shop)[-1:]:
        if not shop.run.faults or speed.answer_ns is None or speed.finish_ns is None:
            return
        when = speed.period.capitalize()
        if shop.settings.transactions == "saga":
            text = f"{when} a customer had her answer after {format_duration(speed.answer_ns)}, and the saga"
            yield Remark(f"{text} confirmed her order after {format_duration(speed.finish_ns)} (medians).")
        else:
            text = (
                f"{when} a customer waited {format_duration(speed.answer_ns)} (the median), "
                "because her answer"
            )
            yield Remark(f"{text} comes only once the whole order is done.")


def _describe_compensations(shop: ShopRun) -> Iterator[Remark]:
    """Yields a remark on how many orders failed after their first step and were undone, if any."""
    if undone := [order for order in shop.ledger if shop.get_state(order) == "rejected"]:
        text = f"{format_count(len(undone), 'order')} failed after the first step"
        yield Remark(f"{text}; compensations undid every step that had been done.", undone[0])
