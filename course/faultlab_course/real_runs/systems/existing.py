"""What the course takes from a run of the workload `queue`: which consumer got which messages. Pure.

In a lesson's terms each message is an order, and each client is a projector that wants all of them.
"""

from collections import defaultdict
from collections.abc import Iterator
from typing import NamedTuple

from faultlab.history.operations import Operation
from faultlab.text import format_count
from faultlab_course.real_runs.teaching import CLIENTS, Cue, FinishedRun, Teaching
from faultlab_course.run import Message, Value


class _Consumer(NamedTuple):
    """One client's reads, up to the last time that it found the queue empty."""

    first: Operation
    """The client's first dequeue."""
    caught_up: Operation
    """The client's last dequeue that found nothing."""
    expected: set[int]
    """The orders that had been accepted before `caught_up`. Later ones may still have been on their way."""
    missed: set[int]
    """The expected orders that it never got."""


def _find_accepted_orders(run: FinishedRun) -> list[Operation]:
    """Returns the successful `enqueue` operations, which the lesson presents as orders."""
    return [
        operation for operation in run.operations if operation.f == "enqueue" and operation.outcome == "ok"
    ]


def _find_consumers(run: FinishedRun) -> list[_Consumer]:
    """Returns the consumers that have caught up, in the order in which they started.

    A consumer has caught up once a dequeue found nothing. Each comes with the orders that it should have got,
    and those it missed.
    """
    dequeues: defaultdict[int | str, list[Operation]] = defaultdict(list)
    for operation in run.operations:
        if operation.f == "dequeue" and operation.outcome == "ok":
            dequeues[operation.process].append(operation)
    consumers: list[_Consumer] = []
    for client_dequeues in dequeues.values():
        if empty := [dequeue for dequeue in client_dequeues if dequeue.result is None]:
            expected = {
                order.value for order in _find_accepted_orders(run) if (order.end or 0) < empty[-1].start
            }
            received = {dequeue.result for dequeue in client_dequeues}
            consumers.append(_Consumer(client_dequeues[0], empty[-1], expected, expected - received))
    return consumers


def _compute_facts(run: FinishedRun) -> dict[str, Value]:
    """Returns how many orders were accepted, and how many any consumer missed; empty without consumers."""
    consumers = _find_consumers(run)
    if not consumers:
        return {}
    missed = set[int]().union(*(consumer.missed for consumer in consumers))
    return {"orders_accepted": len(_find_accepted_orders(run)), "orders_misread": len(missed)}


def _iter_cues(run: FinishedRun) -> Iterator[Cue]:
    """Yields cues for when each consumer has caught up, and for the start of one that joins after the last
    order.
    """
    last_order_ns = max((order.start for order in _find_accepted_orders(run)), default=0)
    for number, consumer in enumerate(_find_consumers(run), 1):
        name = f"Projector {number}"
        got = len(consumer.expected - consumer.missed)
        if consumer.first.start > last_order_ns:
            yield Cue(consumer.first.start, f"{name} is new, and starts with an empty table.")
        yield Cue(
            consumer.caught_up.completed or consumer.caught_up.start,
            f"{name} has read all that the broker has for it. "
            f"It got {got:,} of {format_count(len(consumer.expected), 'order')}.",
            (
                Message(
                    source=consumer.caught_up.last_member or "",
                    target=CLIENTS,
                    label=format_count(got, "order"),
                ),
            ),
        )


TEACHING = Teaching(facts=_compute_facts, moments=_iter_cues)
