"""Measures the workload `queue`. Pure.

A message is kept if any dequeue returned it. A dequeue with an unknown outcome may have taken one, and so
excuses one that is missing. But a client that connects lazily has hundreds of those while its member is down,
which would excuse any loss. If it takes such dequeues to explain what is missing, nothing is proven.
"""

import math
from collections.abc import Iterable, Mapping, Sequence
from typing import Final

from faultlab.checker.sets import unexpected_values
from faultlab.contract.own_client import FinalReads
from faultlab.history.operations import Operation
from faultlab.intervals import Intervals
from faultlab_operator.common.formatting import counted, seconds
from faultlab_operator.judge.lost_writes import Moment
from faultlab_operator.judge.lost_writes.key_types import end_of
from faultlab_operator.judge.own_client.contents import DUPLICATES, UNEXPECTED, Contents, Found
from faultlab_operator.judge.own_client.ending import Ending, kept_by, last_answers

_MOMENT_NS: Final = 250_000_000


def _taken(dequeue: Operation) -> Intervals:
    return Intervals.of(() if dequeue.result is None else (dequeue.result,))


def contents_of(
    operations: Sequence[Operation], final_reads: FinalReads | None, moments: Mapping[str, Moment]
) -> Contents:
    delivered_ns: dict[int, int] = {}
    """By value: when the first dequeue of it began."""
    again: dict[int, Operation] = {}
    refused: dict[int, Operation] = {}
    unknown = 0
    for each in operations:
        if each.f == "enqueue" and each.outcome == "fail":
            refused[each.value] = each
        elif each.f == "dequeue" and each.outcome == "info":
            unknown += 1
        elif each.f == "dequeue" and each.result in delivered_ns:
            again.setdefault(each.result, each)
        elif each.f == "dequeue" and each.result is not None:
            delivered_ns[each.result] = each.start

    violations = {}
    strange = [dequeue for dequeue, _ in unexpected_values(operations, "enqueue", _taken)]
    if invented := [dequeue for dequeue in strange if dequeue.result not in refused]:
        message = f"{_said(invented[0])}, which no client had enqueued"
        violations[UNEXPECTED] = Found(len({each.result for each in invented}), message, (invented[0],))
    if second := next(iter(again.values()), None):
        message = f"{_said(second)}, as did one at {seconds(delivered_ns[second.result])}"
        violations[DUPLICATES] = Found(len(again), message, (second,))
    refuted = next((refused[each.result] for each in strange if each.result in refused), None)

    ending, tested = _ending(operations, delivered_ns, final_reads, moments)
    kept = kept_by(ending._replace(excuses=unknown), final_reads, tested)
    during = _during_outages(operations) if kept.excused and not kept.undecided else 0
    if kept.excused > unknown - during:
        undecided = (
            f"the queue lacks {counted(kept.excused, 'acknowledged message')}, and nobody can tell whether "
            f"the {counted(during, 'dequeue')} that raised an error during an outage took any: let the "
            "client's `open` connect, or `failed` recognise a refused connection"
        )
        kept = kept._replace(undecided=undecided)
    return Contents(kept, len(delivered_ns), violations, refuted)


def _during_outages(operations: Iterable[Operation]) -> int:
    """Counts the unknown dequeues that were a new client's first call, and ended at once, at a member that
    had stopped answering."""
    count = 0
    working: set[int | str] = set()
    answered_ns: dict[str | None, int] = {}
    for each in operations:
        if each.outcome == "ok":
            working.add(each.process)
            answered_ns[each.last_member] = each.start
        elif each.f == "dequeue" and each.outcome == "info" and each.process not in working:
            is_silent = each.start - answered_ns.get(each.last_member, 0) > _MOMENT_NS
            count += is_silent and each.given_up is not None and each.given_up - each.start < _MOMENT_NS
    return count


def _said(dequeue: Operation) -> str:
    return f"a dequeue from {dequeue.last_member} at {seconds(dequeue.start)} returned {dequeue.result}"


def _ending(
    operations: Sequence[Operation],
    delivered_ns: Mapping[int, int],
    final_reads: FinalReads | None,
    moments: Mapping[str, Moment],
) -> tuple[Ending, set[Moment]]:
    """Also returns the moments at which a message was waiting in the queue."""
    if final_reads is None:
        return Ending(0, ()), set()
    missing, tested = [], set[Moment]()
    acknowledged, latest_kept_ns, is_catching_up = 0, -math.inf, False
    for enqueue in operations:
        if enqueue.f != "enqueue" or enqueue.outcome != "ok" or end_of(enqueue) >= final_reads.began_ns:
            continue
        acknowledged += 1
        taken_ns = delivered_ns.get(enqueue.value, math.inf)
        tested.update(
            at for at in moments.values() if end_of(enqueue) < at.written_ns and taken_ns > at.read_ns
        )
        if enqueue.value not in delivered_ns:
            missing.append(enqueue)
            continue
        latest_kept_ns = enqueue.start
        is_catching_up |= taken_ns >= final_reads.last_part_ns
    answers = last_answers(operations, final_reads)
    # Only an empty queue shows that a message is not there. If none is missing, any answer will do.
    answering = {each.last_member for each in answers if each.result is None or not missing}
    ending = Ending(
        acknowledged, answering, missing, is_catching_up=is_catching_up, latest_kept_ns=latest_kept_ns
    )
    return ending, tested
