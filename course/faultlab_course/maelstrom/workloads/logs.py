"""Judges the sends and polls of the workload `kafka`."""

from bisect import insort
from collections.abc import Iterator
from typing import Final

from faultlab.checker.logs import LogHistory, LogViolation, Observation
from faultlab.contract.summary import Figure
from faultlab.history import Operation
from faultlab.text import format_count
from faultlab_course.maelstrom.findings import Check, Finding
from faultlab_course.maelstrom.record import Record

ONE_LOG: Final = Check(
    "oneLog", "Does each offset hold one message that was sent, and each message one offset?"
)
IN_ORDER: Final = Check(
    "inOrder",
    "Did polls return messages in order without skipping one, and did each client's offsets increase?",
)
DELIVERED: Final = Check("delivered", "Did every node deliver every acknowledged message in the end?")
CHECKS: Final = (ONE_LOG, IN_ORDER, DELIVERED)
_ADVICE: Final = {
    "refused": "That code promises that nothing happened. When in doubt, answer with code 13.",
    "sentBelow": "A new message needs a higher offset than all that were polled, or consumers never see it.",
}


def judge(record: Record) -> Iterator[Finding]:
    """Yields three findings: one offset for each message, polls that skip nothing, and no lost message."""
    logs = LogHistory(record.operations)
    messages = format_count(
        len({(sighting.key, sighting.offset) for sighting in logs.observations}), "message"
    )
    yield _report_first_violation(ONE_LOG, logs.find_misplaced(), f"{messages}, each at an offset of its own")
    yield _report_first_violation(
        IN_ORDER, logs.find_out_of_order(), f"{format_count(len(logs.polls), 'poll')} skipped nothing"
    )
    yield _check_delivered(record, logs.observations)


def _report_first_violation(check: Check, violations: Iterator[LogViolation], pass_message: str) -> Finding:
    """Returns a failed finding for the first violation, or a passed finding if there is no violation."""
    if violation := next(violations, None):
        return check.failed(violation.message, *violation.operations, advice=_ADVICE.get(violation.kind, ""))
    return check.passed(pass_message)


def _check_delivered(record: Record, sightings: list[Observation]) -> Finding:
    """Returns the finding on whether every node's final polls delivered all acknowledged messages."""
    sent = [sighting for sighting in sightings if sighting.operation.f == "send"]
    doubt = ""
    losses: list[tuple[Observation, Operation]] = []
    for node, polls in record.get_final_operations("poll").items():
        last_poll_by_key: dict[str, Operation] = {}
        delivered: set[tuple[str, int]] = set()
        for final_poll in polls:
            last_poll_by_key.update(dict.fromkeys(final_poll.value, final_poll))
            for key, pairs in final_poll.result.items():
                delivered.update((key, message) for _, message in pairs)
        for send in sent:
            if (send.key, send.message) in delivered:
                continue
            poll = last_poll_by_key.get(send.key)
            if poll and _proves_loss(poll, send):
                losses.append((send, poll))
            else:
                doubt = f"{node}'s final polls failed, or were too slow to reach the end of every log"
    if losses:
        return _report_losses(losses)
    if doubt or not sent:
        return DELIVERED.unknown(doubt or "no message was acknowledged, so none could be lost")
    return DELIVERED.passed(f"every node delivered all {format_count(len(sent), 'message')}")


def _proves_loss(poll: Operation, missing: Observation) -> bool:
    """Returns whether a poll proves a message lost: it had nothing more, or went past the message.

    A poll that merely stopped early proves nothing.
    """
    offsets = [offset for offset, _ in poll.result.get(missing.key, ())]
    stopped_early = bool(offsets) and poll.value[missing.key] <= max(offsets) < missing.offset
    return not stopped_early


def _report_losses(losses: list[tuple[Observation, Operation]]) -> Finding:
    """Returns the failed finding, which describes the first loss and lists all lost offsets by node and key.

    Each loss is a send, and the final poll that should have returned it.
    """
    lost: dict[str, dict[str, list[int]]] = {}
    for send, poll in losses:
        insort(lost.setdefault(str(poll.member), {}).setdefault(send.key, []), send.offset)
    count = len({(lost_send.key, lost_send.message) for lost_send, _ in losses})
    send, poll = losses[0]
    sentence = f"in the log of key {send.key}, {send}, but {poll.member}'s final polls never returned it"
    figures = [Figure("messagesLost", "Messages missing on some node", count, harm=True)]
    return DELIVERED.failed(sentence, send.operation, poll)._replace(lost=lost, figures=figures)
