"""Turns what a shop's members reported into sentences, each with its time. Pure."""

from collections.abc import Iterator
from typing import Final

from faultlab.contract.facts.shop import (
    InDoubt,
    LateRow,
    ModelCheckpoint,
    OffsetJump,
    ResumedSagas,
    SagaAction,
)
from faultlab.contract.shop import SERVICES, strip_load_prefix
from faultlab.text import format_count, join_names
from faultlab_operator.common.formatting import format_history_time
from faultlab_operator.systems.contract import Sentence
from faultlab_operator.systems.shop.history import MemberReport, ShopRun, has_role
from faultlab_operator.systems.shop.observations import InDoubtTransaction, find_in_doubt_transactions

_MAX_NAMED: Final = 3


def narrate_events(shop: ShopRun) -> tuple[Sentence, ...]:
    """Returns sentences on doubts, sagas, messages and changed projections, not sorted by time."""
    return (
        *_narrate_in_doubt(shop),
        *_narrate_sagas(shop),
        *_narrate_messages(shop),
        *_narrate_projection_changes(shop),
    )


def _format_step(report: MemberReport[SagaAction]) -> str:
    """Returns a saga step as its action followed by the order's short name."""
    return f"{report.facts.action} {strip_load_prefix(report.facts.order)}"


def name_transaction(shop: ShopRun, doubt: InDoubtTransaction) -> str:
    """Returns the name of an in-doubt transaction: its order, or the cancellation of that order.

    A customer only cancels an order that has been committed, so any doubt after that concerns the
    cancellation.
    """
    cancelled = any(
        cancellation.start < doubt.began_ns for cancellation in shop.list_cancellations(doubt.order)
    )
    return (
        f"the cancellation of {strip_load_prefix(doubt.order)}"
        if cancelled
        else strip_load_prefix(doubt.order)
    )


def describe_doubt(shop: ShopRun, doubt: InDoubtTransaction) -> str:
    """Returns a sentence, without a full stop, on who could not decide and what stayed locked."""
    members = sorted({report.member for report in doubt.reports})
    participants = "All four services" if len(members) == len(SERVICES) else join_names(members)
    name = name_transaction(shop, doubt)
    text = f"{participants} had voted yes on {name} and heard no decision, so could neither commit nor abort"
    placed = shop.placements.get(doubt.order)
    item = f' for the item "{placed.value["item"]}"' if placed else ""
    rows = {"stock": f"the stock row{item}", "accounts": "the customer's account"}
    tables: set[str] = set()
    for report in doubt.reports:
        tables.update(report.facts.tables)
    locked = " and ".join(row for table, row in rows.items() if table in tables)
    return f"{text}; {locked} stayed locked" if locked else text


def _narrate_in_doubt(shop: ShopRun) -> Iterator[Sentence]:
    """Yields when the longest transactions in doubt began, were found still prepared, and were decided."""
    survived = {
        prepared.facts.order: prepared for prepared in reversed(shop.list_reports("StillPrepared", InDoubt))
    }
    for doubt in find_in_doubt_transactions(shop)[:_MAX_NAMED]:
        name = name_transaction(shop, doubt)
        yield Sentence(doubt.began_ns, f"{describe_doubt(shop, doubt)}.")
        if report := survived.get(doubt.order):
            text = f"When {report.member} reached its database again, {name} was still prepared there."
            yield Sentence(report.time_ns, text)
        if end := doubt.resolution:
            logged, result = ("a commit", "committed") if end.facts.committed else ("nothing", "aborted")
            text = (
                f"At {format_history_time(end.time_ns)} {name} was {result}: "
                f"its coordinator had logged {logged}."
            )
            yield Sentence(end.time_ns, text)


def _narrate_sagas(shop: ShopRun) -> Iterator[Sentence]:
    """Yields sentences on resumed sagas, steps that timed out, and compensations that overtook their step."""
    for resumed in shop.list_reports("SagasResumed", ResumedSagas):
        steps = [f"{action} {strip_load_prefix(order)}" for order, action in resumed.facts.commands.items()]
        listed = join_names(steps if len(steps) <= _MAX_NAMED else [*steps[:_MAX_NAMED], "others"])
        text = f"{resumed.member} read its log, and sent each unfinished saga's last command again: {listed}."
        yield Sentence(resumed.time_ns, text)
    if timeouts := shop.list_reports("StepTimedOut", SagaAction):
        first = timeouts[0]
        text = f"{first.member} gave up waiting for {format_count(len(timeouts), 'step')} and compensated"
        yield Sentence(first.time_ns, f"{text}, beginning with {_format_step(first)}.")
    for report in shop.list_reports("CompensatedEarly", SagaAction)[:1]:
        text = f"{report.member} was asked to {_format_step(report)} before the step that this undoes"
        yield Sentence(report.time_ns, f"{text}, and left a note for that step.")
    for report in shop.list_reports("LateStepIgnored", SagaAction)[:1]:
        text = (
            f"{report.member} was about to {_format_step(report)}, saw that it had been compensated already"
        )
        yield Sentence(report.time_ns, f"{text}, and did nothing.")


def find_most_overtaken_row(shop: ShopRun) -> MemberReport[LateRow] | None:
    """Returns the outbox row that was overtaken by the most others, or None.

    Neighbouring rows swap all the time, and so do the steps that a worker does at once. Neither counts.
    """
    rows = []
    for row in shop.list_reports("CommittedLate", LateRow):
        usual = 1 if has_role(row.member, "orders") else shop.settings.concurrency
        if _count_overtakers(row) > usual:
            rows.append(row)
    return max(rows, key=_count_overtakers, default=None)


def _count_overtakers(late: MemberReport[LateRow]) -> int:
    """Returns by how many row numbers the outbox relay had passed the late row."""
    return late.facts.after - late.facts.number


def describe_late_row(row: LateRow) -> str:
    """Returns a sentence on an outbox row sent after later rows, and why the relay still found it."""
    return (
        f"Outbox row {row.number:,} ({strip_load_prefix(row.order)}) was still unsent after row "
        f"{row.after:,} had been sent; the relay found it because it asks for all unsent rows."
    )


def describe_gap(report: MemberReport[OffsetJump]) -> str:
    """Returns a sentence that a member missed messages because its log had already dropped them."""
    offsets = f"offset {report.facts.wanted:,} and got {report.facts.got:,}"
    return f"{report.member} asked its log for {offsets}: the log had dropped the messages in between."


def _narrate_messages(shop: ShopRun) -> Iterator[Sentence]:
    """Yields sentences on ignored duplicates, the most overtaken outbox row, missed messages and truncated
    logs.
    """
    duplicates = shop.list_reports("DuplicateIgnored", SagaAction)
    first = {(duplicate.member, duplicate.facts.action): duplicate for duplicate in reversed(duplicates)}
    for report in first.values():
        text = f"{report.member} was asked again to {_format_step(report)}, found the message in its inbox"
        yield Sentence(report.time_ns, f"{text}, and did nothing.")
    if late := find_most_overtaken_row(shop):
        yield Sentence(late.time_ns, describe_late_row(late.facts))
    for jump in shop.list_reports("MessagesMissed", OffsetJump)[:_MAX_NAMED]:
        yield Sentence(jump.time_ns, describe_gap(jump))
    for jump in shop.list_reports("LogTruncated", OffsetJump)[:_MAX_NAMED]:
        offsets = f"offset {jump.facts.wanted:,}, and found a new message at {jump.facts.got:,}"
        text = f"{jump.member} had read its log up to {offsets}: the log had lost its tail"
        yield Sentence(jump.time_ns, f"{text}, so the reader went on from there.")


def find_projection_changes(
    shop: ShopRun,
) -> list[tuple[MemberReport[ModelCheckpoint], MemberReport[ModelCheckpoint]]]:
    """Returns (last old checkpoint, first new checkpoint) for each projector whose code was replaced."""
    latest: dict[str, MemberReport[ModelCheckpoint]] = {}
    changes = []
    for report in shop.list_reports("ModelAt", ModelCheckpoint):
        before = latest.get(report.member)
        if before is not None and before.facts.projection != report.facts.projection:
            changes.append((before, report))
        latest[report.member] = report
    return changes


def _narrate_projection_changes(shop: ShopRun) -> Iterator[Sentence]:
    """Yields a sentence for each projector whose replacement reread the log with another projection."""
    for old, new in find_projection_changes(shop):
        text = (
            f"{old.member} had applied at least {format_count(old.facts.position, 'event')} with the "
            "projection "
            f"{old.facts.projection}. Its replacement read the log again from the start, with the projection "
            f"{new.facts.projection}."
        )
        yield Sentence(new.time_ns, text)
