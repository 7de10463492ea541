"""The checks of every workload."""

from collections import Counter
from collections.abc import Iterator, Sequence
from typing import Final

from faultlab.history import Operation
from faultlab.maelstrom.errors import NodeError
from faultlab.maelstrom.findings import Check, Finding
from faultlab.maelstrom.protocol import Rpc
from faultlab.maelstrom.record import Record
from faultlab.maelstrom.router.journal import ARRIVED
from faultlab.maelstrom.router.nemesis import ON_NODES
from faultlab.maelstrom.words import counted, listed, seconds

PROTOCOL: Final = Check("protocol", "Did the nodes keep running, and send only messages that fit?")
ANSWERS: Final = Check(
    "answers", "Did each kind of request succeed, and did every node still answer after the last fault?"
)
AVAILABLE: Final = Check("available", "Did the share of operations that --availability asks for succeed?")
FAULTS_HIT: Final = Check("faultsHit", "Did each kind of fault hit a message or a node?")
CHECKS: Final = (PROTOCOL, ANSWERS, AVAILABLE, FAULTS_HIT)

_REFUSALS: Final = frozenset({14, 20, 21, 22, 30})
"""The errors that a correct node gives when a request comes at the wrong moment."""
_ENOUGH_TO_TELL: Final = 50
"""Of fewer operations, chance alone may leave out half."""
_LAST_RECEIVED: Final = 3
_EFFECTS: Final = {"duplicate": "duplicated", "reorder": "reordered"}


def protocol(record: Record) -> Finding:
    """For a run that came to its end."""
    nodes = len(record.options.nodes)
    finding = PROTOCOL.passed(f"{counted(nodes, 'node')} kept to it")
    # Even if each node tells each other one of every operation, and is answered, there are fewer.
    if record.turns < _ENOUGH_TO_TELL or record.messages_per_operation < max(200, 2 * nodes**2):
        return finding
    remark = (
        f"The nodes sent {record.messages_per_operation:,.0f} messages for each operation: look for a loop, "
        "as when a node forwards what it already has."
    )
    return finding._replace(remarks=[remark])


def broken_protocol(record: Record, error: NodeError) -> Finding:
    """For a run that a node ended. Without messages of its own, it shows the last that the node got."""
    messages = error.messages
    if not messages and record.journal.full_at_ns is None:
        got = [each for each in record.journal.messages if each.dest == error.node and each.fate == ARRIVED]
        messages = got[-_LAST_RECEIVED:]
    shown = {message.id for message in messages}
    requests = {index for index, exchange in record.history.messages.items() if exchange[0].id in shown}
    operations = [operation for operation in record.operations if operation.index in requests]
    finding = PROTOCOL.failed(str(error), *operations, advice=error.advice)
    return finding._replace(messages=messages, logged=error.logged)


def answers(record: Record, rpcs: Sequence[Rpc]) -> Finding:
    """Checks that each kind of request succeeded, and that no node was silent at the end.

    Without it a run in which nothing succeeds would pass, because it breaks no other check.
    """
    doubt = ""
    for rpc in rpcs:
        asked = record.named(rpc.type)
        if any(operation.outcome == "ok" for operation in asked):
            continue
        if blamed := [operation for operation in asked if not _is_excused(record, operation)]:
            sentence = f"no {rpc.type} succeeded: of {len(asked):,}, the first ended in {blamed[0].error}"
            return record.explained(ANSWERS.failed(sentence, blamed[0]))
        doubt = f"no {rpc.type} succeeded in {counted(len(asked), 'attempt')}: raise --time-limit or --rate"
    for node in record.options.nodes:
        silent = _unanswered_at_the_end(record, node)
        if silent and silent[-1].start >= record.final_ns:
            sentence = (
                f"{node} answered nothing from {seconds(silent[0].start)} on, even with no fault active"
            )
            return record.explained(ANSWERS.failed(sentence, silent[0]))
    if doubt:
        return ANSWERS.unknown(doubt)
    return _answered(record, rpcs)


def _is_excused(record: Record, operation: Operation) -> bool:
    """Whether a correct node could have refused it, or a fault had stopped its node."""
    return record.history.codes.get(operation.index) in _REFUSALS or record.stopped(operation)


def _unanswered_at_the_end(record: Record, node: str) -> list[Operation]:
    """Returns the requests to a node after the last one that it answered."""
    asked = [operation for operation in record.operations if operation.member == node]
    silent: list[Operation] = []
    while asked and not record.was_answered(asked[-1]):
        silent.insert(0, asked.pop())
    # What a fault kept the node from answering is not part of its silence.
    while silent[1:] and record.stopped(silent[0]):
        silent.pop(0)
    return silent


def _answered(record: Record, rpcs: Sequence[Rpc]) -> Finding:
    """Returns the passed check, with a remark if slow replies held the clients back."""
    finding = ANSWERS.passed("; ".join(_tally(rpc.type, record.named(rpc.type)) for rpc in rpcs))
    offered = int(record.options.rate * record.options.time_limit)
    if offered < _ENOUGH_TO_TELL or record.turns > offered / 2:
        return finding
    remark = (
        f"Clients had to wait for replies, and sent only {record.turns:,} of about {offered:,} operations, "
        "so a race had fewer chances."
    )
    return finding._replace(remarks=[remark])


def _tally(kind: str, asked: Sequence[Operation]) -> str:
    others = [operation for operation in asked if operation.outcome != "ok"]
    text = f"{kind} {len(asked) - len(others):,} ok"
    return f"{text} and {len(others):,} not, first with {others[0].error}" if others else text


def available(record: Record) -> Iterator[Finding]:
    wanted, operations = record.options.availability, record.operations
    if wanted is None or not operations:
        return
    failed = [operation for operation in operations if operation.outcome != "ok"]
    succeeded = len(operations) - len(failed)
    text = f"{succeeded:,} of {counted(len(operations), 'operation')} succeeded"
    if succeeded / len(operations) >= wanted:
        yield AVAILABLE.passed(text)
        return
    first = failed[0]
    text += (
        f", where {'all' if wanted == 1 else f'{wanted * 100:g} %'} must; the first that did not went to "
        f"{first.member} at {seconds(first.start)} and ended in {first.error}"
    )
    yield record.explained(AVAILABLE.failed(text, first))


def faults_hit(record: Record, kinds: Sequence[str]) -> Iterator[Finding]:
    """`kinds` are those that the run was to have."""
    hits: Counter[str] = Counter()
    for injection in record.injections:
        hits[injection.kind] += 1 if injection.node else injection.hits
    for kind in kinds:
        effect = _EFFECTS.get(kind, "dropped")
        if kind in ON_NODES and hits[kind]:
            yield FAULTS_HIT.passed(
                f"{kind}: {listed([each.node for each in record.injections if each.kind == kind])}"
            )
        elif kind in ON_NODES:
            yield FAULTS_HIT.unknown(f"{kind} found no node that was running: use more nodes")
        elif hits[kind]:
            yield FAULTS_HIT.passed(f"{kind} {effect} {counted(hits[kind], 'message')}")
        elif record.peer_messages:
            advice = "try it without other faults" if len(kinds) > 1 else "try -w with a higher --rate"
            yield FAULTS_HIT.unknown(
                f"the nodes talk to each other, but {kind} {effect} none of their messages, so the run "
                f"proves nothing about it: {advice}"
            )
        else:
            remark = "The nodes never sent each other a message, so no fault of the network could touch them."
            yield FAULTS_HIT.passed(f"{kind} had no message to hit")._replace(remarks=[remark])
