"""The checks of every workload."""

from collections import Counter
from collections.abc import Iterator, Sequence
from typing import Final

from faultlab.history import Operation
from faultlab.text import format_count
from faultlab_course.maelstrom.errors import NodeError
from faultlab_course.maelstrom.findings import Check, Finding
from faultlab_course.maelstrom.formatting import format_list, format_seconds
from faultlab_course.maelstrom.protocol import Rpc
from faultlab_course.maelstrom.record import Record
from faultlab_course.maelstrom.router.journal import ARRIVED
from faultlab_course.maelstrom.router.nemesis import NODE_FAULTS

PROTOCOL: Final = Check("protocol", "Did the nodes keep running, and send only valid messages?")
ANSWERS: Final = Check(
    "answers", "Did each kind of request succeed, and did every node still answer after the last fault?"
)
AVAILABLE: Final = Check("available", "Did the share of operations that --availability asks for succeed?")
FAULTS_HIT: Final = Check("faultsHit", "Did each kind of fault hit a message or a node?")
CHECKS: Final = (PROTOCOL, ANSWERS, AVAILABLE, FAULTS_HIT)

_REFUSALS: Final = frozenset({14, 20, 21, 22, 30})
"""The error codes that a correct node returns when a request comes at the wrong time."""
_MIN_OPERATIONS_FOR_REMARK: Final = 50
"""The minimum sample for a remark. In a smaller one, chance alone may leave out half of the operations."""
_MAX_LAST_RECEIVED: Final = 3
_EFFECTS: Final = {"duplicate": "duplicated", "reorder": "reordered"}


def check_protocol(record: Record) -> Finding:
    """Returns the passed protocol check of a complete run, with a remark if the nodes sent very many
    messages.
    """
    nodes = len(record.options.nodes)
    finding = PROTOCOL.passed(f"no protocol errors on {format_count(nodes, 'node')}")
    # Even if each node tells every other about each operation, and is answered, there are fewer messages.
    if record.operation_count < _MIN_OPERATIONS_FOR_REMARK or record.messages_per_operation < max(
        200, 2 * nodes**2
    ):
        return finding
    remark = (
        f"The nodes sent {record.messages_per_operation:,.0f} messages for each operation: look for a loop, "
        "as when a node forwards what it already has."
    )
    return finding._replace(remarks=[remark])


def report_broken_protocol(record: Record, error: NodeError) -> Finding:
    """Returns the failed protocol check of a run that a node's error ended.

    If the error names no messages, the finding shows the last ones that the node received.
    """
    messages = error.messages
    if not messages and record.journal.full_at_ns is None:
        received = [
            message
            for message in record.journal.messages
            if message.dest == error.node and message.fate == ARRIVED
        ]
        messages = received[-_MAX_LAST_RECEIVED:]
    message_ids = {message.id for message in messages}
    requests = {index for index, exchange in record.history.messages.items() if exchange[0].id in message_ids}
    operations = [operation for operation in record.operations if operation.index in requests]
    finding = PROTOCOL.failed(str(error), *operations, advice=error.advice)
    return finding._replace(messages=messages, logged=error.logged)


def check_answers(record: Record, rpcs: Sequence[Rpc]) -> Finding:
    """Checks that each kind of request succeeded, and that no node was silent at the end.

    Without it a run in which nothing succeeds would pass, because it breaks no other check.
    """
    doubt = ""
    for rpc in rpcs:
        attempts = record.get_operations(rpc.type)
        if any(operation.outcome == "ok" for operation in attempts):
            continue
        if blamed := [operation for operation in attempts if not _is_excused(record, operation)]:
            sentence = f"no {rpc.type} succeeded: of {len(attempts):,}, the first ended in {blamed[0].error}"
            return record.explain_failure(ANSWERS.failed(sentence, blamed[0]))
        doubt = (
            f"no {rpc.type} succeeded in {format_count(len(attempts), 'attempt')}: "
            "raise --time-limit or --rate"
        )
    for node in record.options.nodes:
        unanswered = _find_trailing_unanswered(record, node)
        if unanswered and unanswered[-1].start >= record.final_ns:
            sentence = (
                f"{node} answered nothing from {format_seconds(unanswered[0].start)} on, "
                "even with no fault active"
            )
            return record.explain_failure(ANSWERS.failed(sentence, unanswered[0]))
    if doubt:
        return ANSWERS.unknown(doubt)
    return _pass_answers(record, rpcs)


def _is_excused(record: Record, operation: Operation) -> bool:
    """Returns whether a correct node could have refused the operation, or a fault had stopped its node."""
    return record.history.codes.get(operation.index) in _REFUSALS or record.was_node_stopped(operation)


def _find_trailing_unanswered(record: Record, node: str) -> list[Operation]:
    """Returns the requests to a node after the last one that it answered.

    Leading requests that a fault kept it from answering are left out, but the last request always stays.
    """
    requests = [operation for operation in record.operations if operation.member == node]
    unanswered: list[Operation] = []
    while requests and not record.was_answered(requests[-1]):
        unanswered.insert(0, requests.pop())
    # Requests that a fault kept the node from answering do not count as its silence.
    while unanswered[1:] and record.was_node_stopped(unanswered[0]):
        unanswered.pop(0)
    return unanswered


def _pass_answers(record: Record, rpcs: Sequence[Rpc]) -> Finding:
    """Returns the passed `ANSWERS` finding with a tally for each kind of request, and a remark if slow
    replies held the clients back to half of the rate or less.
    """
    finding = ANSWERS.passed(
        "; ".join(_format_tally(rpc.type, record.get_operations(rpc.type)) for rpc in rpcs)
    )
    offered = int(record.options.rate * record.options.time_limit)
    if offered < _MIN_OPERATIONS_FOR_REMARK or record.operation_count > offered / 2:
        return finding
    remark = (
        f"Clients had to wait for replies, and sent only {record.operation_count:,} of about {offered:,} "
        "operations, so a race had fewer chances."
    )
    return finding._replace(remarks=[remark])


def _format_tally(kind: str, operations: Sequence[Operation]) -> str:
    """Returns how many operations of a kind succeeded and how many did not, with the first error."""
    unsuccessful = [operation for operation in operations if operation.outcome != "ok"]
    text = f"{kind} {len(operations) - len(unsuccessful):,} ok"
    return (
        f"{text} and {len(unsuccessful):,} not, first with {unsuccessful[0].error}" if unsuccessful else text
    )


def check_availability(record: Record) -> Iterator[Finding]:
    """Yields a passed or failed finding for whether the share of successful operations reaches
    `--availability`. Yields nothing without that option, or without operations.
    """
    required_share = record.options.availability
    operations = record.operations
    if required_share is None or not operations:
        return
    failed = [operation for operation in operations if operation.outcome != "ok"]
    succeeded = len(operations) - len(failed)
    text = f"{succeeded:,} of {format_count(len(operations), 'operation')} succeeded"
    if succeeded / len(operations) >= required_share:
        yield AVAILABLE.passed(text)
        return
    first = failed[0]
    text += (
        f", where {'all' if required_share == 1 else f'{required_share * 100:g} %'} must; "
        f"the first that did not went to {first.member} at {format_seconds(first.start)} and ended in "
        f"{first.error}"
    )
    yield record.explain_failure(AVAILABLE.failed(text, first))


def check_faults_hit(record: Record, kinds: Sequence[str]) -> Iterator[Finding]:
    """Yields a finding for each of the requested fault `kinds`: passed if it hit a message or a node, and
    otherwise unknown. A network fault also passes if the nodes never sent each other a message.
    """
    hits: Counter[str] = Counter()
    for injection in record.injections:
        hits[injection.kind] += 1 if injection.node else injection.hits
    for kind in kinds:
        effect = _EFFECTS.get(kind, "dropped")
        if kind in NODE_FAULTS and hits[kind]:
            targets = [injection.node for injection in record.injections if injection.kind == kind]
            yield FAULTS_HIT.passed(f"{kind}: {format_list(targets)}")
        elif kind in NODE_FAULTS:
            yield FAULTS_HIT.unknown(f"{kind} found no node that was running: use more nodes")
        elif hits[kind]:
            yield FAULTS_HIT.passed(f"{kind} {effect} {format_count(hits[kind], 'message')}")
        elif record.peer_messages:
            advice = "try it without other faults" if len(kinds) > 1 else "try -w with a higher --rate"
            yield FAULTS_HIT.unknown(
                f"the nodes talk to each other, but {kind} {effect} none of their messages, so the run "
                f"proves nothing about it: {advice}"
            )
        else:
            remark = "The nodes never sent each other a message, so no network fault could affect them."
            yield FAULTS_HIT.passed(f"{kind} had no message to hit")._replace(remarks=[remark])
