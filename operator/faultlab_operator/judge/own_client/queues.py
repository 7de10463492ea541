"""Measures the workload `queue`. Pure.

A message is kept if any dequeue returned it. A dequeue with an unknown outcome may have taken one, and so
excuses one that is missing. But a client that connects lazily has hundreds of those while its member is down,
which would excuse any loss. If it takes such dequeues to explain what is missing, nothing is proven.
"""

import math
from collections.abc import Iterable, Mapping, Sequence
from typing import Final

from faultlab.checker.sets import find_unexpected_values
from faultlab.contract.own_client import FinalReads
from faultlab.history.operations import Operation
from faultlab.intervals import Intervals
from faultlab.text import format_count
from faultlab_operator.common.formatting import format_history_time
from faultlab_operator.judge.lost_writes import LossPoint
from faultlab_operator.judge.lost_writes.key_types import get_end_ns
from faultlab_operator.judge.own_client.contents import DUPLICATES, UNEXPECTED, StoreContents, Violations
from faultlab_operator.judge.own_client.ending import FinalState, judge_final_state, select_last_reads

_BRIEF_NS: Final = 250_000_000


def _get_dequeued_values(dequeue: Operation) -> Intervals:
    """Returns a set with the dequeue's value, or an empty set if the dequeue returned nothing."""
    return Intervals.from_values(() if dequeue.result is None else (dequeue.result,))


def analyze_contents(
    operations: Sequence[Operation], final_reads: FinalReads | None, loss_points: Mapping[str, LossPoint]
) -> StoreContents:
    """Finds lost, repeated and unexpected values by comparing a `queue` workload's dequeues and enqueues.

    Each dequeue whose outcome is unknown may excuse one missing message.
    """
    # The start of the first dequeue of each value.
    delivered_ns: dict[int, int] = {}
    redelivered: dict[int, Operation] = {}
    refused: dict[int, Operation] = {}
    unknown = 0
    for operation in operations:
        if operation.f == "enqueue" and operation.outcome == "fail":
            refused[operation.value] = operation
        elif operation.f == "dequeue" and operation.outcome == "info":
            unknown += 1
        elif operation.f == "dequeue" and operation.result in delivered_ns:
            redelivered.setdefault(operation.result, operation)
        elif operation.f == "dequeue" and operation.result is not None:
            delivered_ns[operation.result] = operation.start

    violations: dict[str, Violations] = {}
    unexpected = [
        dequeue for dequeue, _ in find_unexpected_values(operations, "enqueue", _get_dequeued_values)
    ]
    if invented := [dequeue for dequeue in unexpected if dequeue.result not in refused]:
        message = f"{_describe_dequeue(invented[0])}, which no client had enqueued"
        violations[UNEXPECTED] = Violations(
            len({dequeue.result for dequeue in invented}), message, (invented[0],)
        )
    if second := next(iter(redelivered.values()), None):
        message = (
            f"{_describe_dequeue(second)}, as did one at {format_history_time(delivered_ns[second.result])}"
        )
        violations[DUPLICATES] = Violations(len(redelivered), message, (second,))
    refuted = next((refused[dequeue.result] for dequeue in unexpected if dequeue.result in refused), None)

    ending, tested = _build_final_state(operations, delivered_ns, final_reads, loss_points)
    durability = judge_final_state(ending._replace(excusable=unknown), final_reads, tested)
    if durability.excused and not durability.undecided:
        durability = durability._replace(undecided=_doubt_excuses(operations, durability.excused, unknown))
    return StoreContents(durability, len(delivered_ns), violations, refuted)


def _doubt_excuses(operations: Sequence[Operation], excused: int, unknown: int) -> str:
    """Returns why `unknown` dequeues do not explain the `excused` missing messages, or "" if they do."""
    during_outages = _count_dequeues_during_outages(operations)
    if excused <= unknown - during_outages:
        return ""
    return (
        f"the queue lacks {format_count(excused, 'acknowledged message')}, and nobody can tell "
        f"whether the {format_count(during_outages, 'dequeue')} that raised an error during an outage "
        "took any: let the client's `open` connect, or `failed` recognise a refused connection"
    )


def _count_dequeues_during_outages(operations: Iterable[Operation]) -> int:
    """Counts the dequeues with an unknown outcome that probably never reached a member.

    Such a dequeue was a new client's first call, went to a member that had stopped responding, and ended at
    once.
    """
    count = 0
    working: set[int | str] = set()
    answered_ns: dict[str | None, int] = {}
    for op in operations:
        if op.outcome == "ok":
            working.add(op.process)
            answered_ns[op.last_member] = op.start
        elif op.f == "dequeue" and op.outcome == "info" and op.process not in working:
            is_silent = op.start - answered_ns.get(op.last_member, 0) > _BRIEF_NS
            count += is_silent and op.given_up is not None and op.given_up - op.start < _BRIEF_NS
    return count


def _describe_dequeue(dequeue: Operation) -> str:
    """Returns a clause with the dequeue's member, time and result."""
    return (
        f"a dequeue from {dequeue.last_member} at {format_history_time(dequeue.start)} returned "
        f"{dequeue.result}"
    )


def _build_final_state(
    operations: Sequence[Operation],
    delivered_ns: Mapping[int, int],
    final_reads: FinalReads | None,
    loss_points: Mapping[str, LossPoint],
) -> tuple[FinalState, set[LossPoint]]:
    """Returns what the final reads show, and the loss points at which a message was waiting in the queue."""
    if final_reads is None:
        return FinalState(0, ()), set()
    missing: list[Operation] = []
    tested: set[LossPoint] = set()
    acknowledged = 0
    latest_kept_ns = -math.inf
    is_catching_up = False
    for enqueue in operations:
        if enqueue.f != "enqueue" or enqueue.outcome != "ok" or get_end_ns(enqueue) >= final_reads.began_ns:
            continue
        acknowledged += 1
        taken_ns = delivered_ns.get(enqueue.value, math.inf)
        tested.update(
            point
            for point in loss_points.values()
            if get_end_ns(enqueue) < point.written_ns and taken_ns > point.read_ns
        )
        if enqueue.value not in delivered_ns:
            missing.append(enqueue)
            continue
        latest_kept_ns = enqueue.start
        is_catching_up |= taken_ns >= final_reads.last_part_ns
    last_reads = select_last_reads(operations, final_reads)
    # Only an empty queue shows that a message is not there. If none is missing, any response will do.
    answering = {read.last_member for read in last_reads if read.result is None or not missing}
    ending = FinalState(
        acknowledged, answering, missing, is_catching_up=is_catching_up, latest_kept_ns=latest_kept_ns
    )
    return ending, tested
