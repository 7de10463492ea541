"""Judges the sends and polls of the workload `kafka`."""

from bisect import bisect_left, insort
from collections.abc import Iterator
from typing import Final, NamedTuple

from faultlab.contract.lesson import Figure
from faultlab.history import Operation
from faultlab.maelstrom.findings import Check, Finding
from faultlab.maelstrom.record import Record
from faultlab.maelstrom.words import counted, seconds

ONE_LOG: Final = Check(
    "oneLog", "Does each offset hold one message that was sent, and each message one offset?"
)
IN_ORDER: Final = Check(
    "inOrder",
    "Did polls return messages in order without skipping one, and did each client's sends go forward?",
)
DELIVERED: Final = Check("delivered", "Did every node deliver every acknowledged message in the end?")
CHECKS: Final = (ONE_LOG, IN_ORDER, DELIVERED)


class _Sighting(NamedTuple):
    """A send or a poll that shows a message at an offset."""

    key: str
    offset: int
    message: int
    operation: Operation

    def __str__(self) -> str:
        by = f"{self.operation.member}'s {self.operation.f} at {seconds(self.operation.start, 3)}"
        return f"{by} has message {self.message} at offset {self.offset}"


def judge(record: Record) -> Iterator[Finding]:
    sightings = list(_sightings(record))
    yield _one_log(record, sightings)
    yield _in_order(record, sightings)
    yield _delivered(record, sightings)


def _sightings(record: Record) -> Iterator[_Sighting]:
    for operation in record.operations:
        if operation.outcome == "ok" and operation.f == "send":
            yield _Sighting(str(operation.key), operation.result, operation.value, operation)
        elif operation.outcome == "ok" and operation.f == "poll":
            for key, pairs in operation.result.items():
                yield from (_Sighting(key, offset, message, operation) for offset, message in pairs)


def _one_log(record: Record, sightings: list[_Sighting]) -> Finding:
    sends = {(send.key, send.value): send for send in record.named("send")}
    by_offset: dict[tuple[str, int], _Sighting] = {}
    by_message: dict[tuple[str, int], _Sighting] = {}
    for seen in sightings:
        key, operation = seen.key, seen.operation
        send = sends.get((key, seen.message))
        if send is None or send.start > (operation.end or 0):
            return ONE_LOG.failed(f"in the log of key {key}, {seen}, but nobody had sent that", operation)
        if send.outcome == "fail":
            sentence = f"in the log of key {key}, {seen}, but its send had ended in {send.error}"
            advice = "That code promises that nothing happened. When in doubt, answer with code 13."
            return ONE_LOG.failed(sentence, send, operation, advice=advice)
        for first in (
            by_offset.setdefault((key, seen.offset), seen),
            by_message.setdefault((key, seen.message), seen),
        ):
            if (first.offset, first.message) != (seen.offset, seen.message):
                return ONE_LOG.failed(
                    f"in the log of key {key}, {first}, but {seen}", first.operation, operation
                )
    return ONE_LOG.passed(f"{counted(len(by_offset), 'message')}, each at an offset of its own")


def _in_order(record: Record, sightings: list[_Sighting]) -> Finding:
    first: dict[str, dict[int, _Sighting]] = {}
    latest_send: dict[tuple[int | str, str], _Sighting] = {}
    for seen in sightings:
        first.setdefault(seen.key, {}).setdefault(seen.offset, seen)
        if seen.operation.f == "send":
            before = latest_send.get((seen.operation.process, seen.key))
            if before and before.offset > seen.offset:
                sentence = f"one client's sends to key {seen.key} went back: {before}, and then {seen}"
                return IN_ORDER.failed(sentence, before.operation, seen.operation)
            latest_send[seen.operation.process, seen.key] = seen
    known = {key: sorted(offsets) for key, offsets in first.items()}
    sends = {(send.key, send.value): send for send in record.named("send")}
    polls = [poll for poll in record.named("poll") if poll.outcome == "ok"]
    for poll in polls:
        for key, pairs in poll.result.items():
            wanted = poll.value[key]
            at = f"{poll.member}'s poll of key {key} from offset {wanted}, at {seconds(poll.start, 3)},"
            for offset, _ in pairs:
                if offset < wanted:
                    return IN_ORDER.failed(f"{at} went back to offset {offset}", poll)
                if (due := known[key][bisect_left(known[key], wanted)]) < offset:
                    seen = first[key][due]
                    return _skipped(poll, offset, seen, sends.get((key, seen.message)))
                wanted = offset + 1
    return IN_ORDER.passed(f"{counted(len(polls), 'poll')} skipped nothing")


def _skipped(poll: Operation, returned: int, seen: _Sighting, send: Operation | None) -> Finding:
    """A poll cannot be blamed for a message that was sent after it had ended."""
    key, polled_at = seen.key, seconds(poll.start, 3)
    if send and send.start > (poll.end or 0):
        sentence = (
            f"{send.member}'s send to key {key} at {seconds(send.start, 3)} got offset {seen.offset}, "
            f"although {poll.member}'s poll at {polled_at} had already returned offset {returned}"
        )
        advice = "A new message needs a higher offset than all that were polled, or consumers never see it."
        return IN_ORDER.failed(sentence, poll, send, advice=advice)
    sentence = (
        f"{poll.member}'s poll of key {key} from offset {poll.value[key]}, at {polled_at}, skipped offset "
        f"{seen.offset} and returned {returned}, although {seen}"
    )
    return IN_ORDER.failed(sentence, seen.operation, poll)


def _delivered(record: Record, sightings: list[_Sighting]) -> Finding:
    sent = [seen for seen in sightings if seen.operation.f == "send"]
    doubt = ""
    losses: list[tuple[_Sighting, Operation]] = []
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


def _proves_loss(poll: Operation, missing: _Sighting) -> bool:
    """A poll may stop early, so only one that had nothing more, or went past the message, proves its loss."""
    offsets = [offset for offset, _ in poll.result.get(missing.key, ())]
    stopped_early = bool(offsets) and poll.value[missing.key] <= max(offsets) < missing.offset
    return not stopped_early


def _undelivered(losses: list[tuple[_Sighting, Operation]]) -> Finding:
    """Each loss is a send, and the final poll that should have returned its message."""
    lost: dict[str, dict[str, list[int]]] = {}
    for seen, poll in losses:
        insort(lost.setdefault(str(poll.member), {}).setdefault(seen.key, []), seen.offset)
    count = len({(seen.key, seen.message) for seen, _ in losses})
    seen, poll = losses[0]
    sentence = f"in the log of key {seen.key}, {seen}, but {poll.member}'s final polls never returned it"
    figures = [Figure("messagesLost", "Messages missing on some node", count, harm=True)]
    return DELIVERED.failed(sentence, seen.operation, poll)._replace(lost=lost, figures=figures)
