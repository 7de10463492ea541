"""Judges the sends and polls of the workload `kafka`."""

from bisect import insort
from collections.abc import Iterator
from typing import Final

from faultlab.checker.logs import Logs, Sighting, Violation
from faultlab.contract.lesson import Figure
from faultlab.history import Operation
from faultlab.maelstrom.findings import Check, Finding
from faultlab.maelstrom.record import Record
from faultlab.maelstrom.words import counted

ONE_LOG: Final = Check(
    "oneLog", "Does each offset hold one message that was sent, and each message one offset?"
)
IN_ORDER: Final = Check(
    "inOrder",
    "Did polls return messages in order without skipping one, and did each client's sends go forward?",
)
DELIVERED: Final = Check("delivered", "Did every node deliver every acknowledged message in the end?")
CHECKS: Final = (ONE_LOG, IN_ORDER, DELIVERED)
_ADVICE: Final = {
    "refused": "That code promises that nothing happened. When in doubt, answer with code 13.",
    "sentBelow": "A new message needs a higher offset than all that were polled, or consumers never see it.",
}


def judge(record: Record) -> Iterator[Finding]:
    logs = Logs(record.operations)
    messages = counted(len({(seen.key, seen.offset) for seen in logs.sightings}), "message")
    yield _first(ONE_LOG, logs.misplaced(), f"{messages}, each at an offset of its own")
    yield _first(IN_ORDER, logs.out_of_order(), f"{counted(len(logs.polls), 'poll')} skipped nothing")
    yield _delivered(record, logs.sightings)


def _first(check: Check, violations: Iterator[Violation], otherwise: str) -> Finding:
    if found := next(violations, None):
        return check.failed(found.message, *found.operations, advice=_ADVICE.get(found.kind, ""))
    return check.passed(otherwise)


def _delivered(record: Record, sightings: list[Sighting]) -> Finding:
    sent = [seen for seen in sightings if seen.operation.f == "send"]
    doubt = ""
    losses: list[tuple[Sighting, Operation]] = []
    for node, polls in record.finals("poll").items():
        last = {key: poll for poll in polls for key in poll.value}
        got = {(key, message) for poll in polls for key, pairs in poll.result.items() for _, message in pairs}
        for seen in sent:
            if (seen.key, seen.message) in got:
                continue
            poll = last.get(seen.key)
            if poll and _proves_loss(poll, seen):
                losses.append((seen, poll))
            else:
                doubt = f"{node}'s final polls failed, or were too slow to reach the end of every log"
    if losses:
        return _undelivered(losses)
    if doubt or not sent:
        return DELIVERED.unknown(doubt or "no message was acknowledged, so none could be lost")
    return DELIVERED.passed(f"every node delivered all {counted(len(sent), 'message')}")


def _proves_loss(poll: Operation, missing: Sighting) -> bool:
    """A poll may stop early, so only one that had nothing more, or went past the message, proves its loss."""
    offsets = [offset for offset, _ in poll.result.get(missing.key, ())]
    stopped_early = bool(offsets) and poll.value[missing.key] <= max(offsets) < missing.offset
    return not stopped_early


def _undelivered(losses: list[tuple[Sighting, Operation]]) -> Finding:
    """Each loss is a send, and the final poll that should have returned its message."""
    lost: dict[str, dict[str, list[int]]] = {}
    for seen, poll in losses:
        insort(lost.setdefault(str(poll.member), {}).setdefault(seen.key, []), seen.offset)
    count = len({(seen.key, seen.message) for seen, _ in losses})
    seen, poll = losses[0]
    sentence = f"in the log of key {seen.key}, {seen}, but {poll.member}'s final polls never returned it"
    figures = [Figure("messagesLost", "Messages missing on some node", count, harm=True)]
    return DELIVERED.failed(sentence, seen.operation, poll)._replace(lost=lost, figures=figures)
