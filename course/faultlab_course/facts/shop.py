"""The facts of a shop's run, from its customers' requests, its books at the end, and its members' reports."""

from collections.abc import Iterable, Sequence
from statistics import median
from typing import Final, NamedTuple

from faultlab.checker.shop_audit import BOOKS, Audit, check_mails_once
from faultlab.contract.facts import Facts
from faultlab.contract.facts.shop import InDoubt, Resolution
from faultlab.contract.shop import LOCKED, UNDONE_BY, OrderRow
from faultlab.history.operations import Operation
from faultlab_course.facts import Fact
from faultlab_course.run import Value

FACTS: Final = (
    Fact("orders_blocked", "count", "Requests that failed on a locked row"),
    Fact("orders_confirmed_in_fault", "count", "Orders answered as confirmed during the fault"),
    Fact("order_answer_ms", "ms", "Time until the first answer, before the fault"),
    Fact("order_answer_ms_in_fault", "ms", "Time until the first answer, during the fault"),
    Fact("order_confirm_ms_in_fault", "ms", "Time until an order is confirmed, during the fault"),
    Fact("order_outcome_ms_in_fault", "ms", "Time until an order is confirmed or rejected, during the fault"),
    Fact("half_done_seen", "count", "Orders seen between two steps"),
    Fact("own_orders_missed", "count", "Reads that lacked the customer's own order"),
    Fact("slowest_order_read_ms", "ms", "Slowest read"),
    Fact("orders_half_done", "count", "Orders left unfinished"),
    Fact("orders_invented", "count", "Orders with effects that the orders service does not know"),
    Fact("paid_not_shipped", "count", "Orders paid and not shipped"),
    Fact("steps_repeated", "count", "Shipments, charges or other effects that happened twice"),
    Fact("compensations", "count", "Steps of failed orders that were compensated"),
    Fact("mails_repeated", "count", "Confirmations mailed twice"),
    Fact("duplicates_ignored", "count", "Repeated messages that were ignored"),
    Fact("steps_timed_out", "count", "Steps that the orchestrator gave up on"),
    Fact("in_doubt_s", "s", "Longest reported wait for a decision"),
    Fact("doubt_outcome", "text", "What became of the order in doubt"),
    Fact("earlier_states_compared", "count", "Earlier states that were rebuilt"),
    Fact("earlier_states_differing", "count", "Rebuilt states that differ from the original"),
)


class Report(NamedTuple):
    """A member's event."""

    time_ns: int
    type: str
    facts: Facts


class ModelState(NamedTuple):
    """A projector's read model after a number of events. `life` tells its processes apart."""

    life: object
    position: int
    model: object


def compute_request_facts(operations: Sequence[Operation], fault: tuple[int, int] | None) -> dict[str, Value]:
    """Returns the facts about what customers saw, such as blocked, half-done and missed orders.

    The operations are those of the workload `customer`. With a fault, also returns the median answer times
    before and during the fault.
    """
    orders = find_placements(operations)
    reads = find_customer_reads(operations)
    half_done: set[str] = set()
    for customer_read in reads:
        half_done.update(find_half_done_orders(customer_read))
    facts: dict[str, Value] = {
        "orders_blocked": sum(LOCKED in (operation.error or "") for operation in operations),
        "half_done_seen": len(half_done),
        "own_orders_missed": sum(bool(find_missing_own_orders(read, orders)) for read in reads),
        "slowest_order_read_ms": max(map(_measure_duration_ms, reads), default=0),
    }
    if fault is None:
        return facts
    answered = [order for order in orders.values() if order.outcome == "ok"]
    before = [order for order in answered if (order.end or 0) < fault[0]]
    during = [order for order in answered if fault[0] <= order.start < fault[1]]
    facts["orders_confirmed_in_fault"] = sum(order.result == "confirmed" for order in during)
    if before:
        facts["order_answer_ms"] = median(map(_measure_duration_ms, before))
    if during:
        facts["order_answer_ms_in_fault"] = median(map(_measure_duration_ms, during))
    return facts


def compute_book_facts(
    audits: Sequence[Audit], operations: Sequence[Operation], fault: tuple[int, int] | None
) -> dict[str, Value]:
    """Returns the facts about what the four databases contain once the shop is idle.

    They count violations and compensations. With a fault, they also give the median times until an order's
    confirmation and outcome.
    """

    def count_violations(rule: str) -> int:
        return sum(len(list(BOOKS[rule](audit))) for audit in audits)

    paid_not_shipped = compensations = 0
    for audit in audits:
        for order in audit.prices:
            paid_not_shipped += audit.net_count(order, "charged") > 0 >= audit.net_count(order, "shipped")
            if order in audit.orders and audit.orders[order].state == "rejected":
                compensations += sum(audit.counts[order, effect] for effect in UNDONE_BY.values())
    facts: dict[str, Value] = {
        "orders_half_done": count_violations("ordersFinished"),
        "orders_invented": count_violations("effectsHaveOrders"),
        "steps_repeated": count_violations("effectsOnce"),
        "paid_not_shipped": paid_not_shipped,
        "compensations": compensations,
        "mails_repeated": sum(len(list(check_mails_once(audit))) for audit in audits),
    }
    if fault is None:
        return facts
    if times_ms := _measure_times_until_ms({"confirmed"}, audits, operations, fault):
        facts["order_confirm_ms_in_fault"] = median(times_ms)
    if times_ms := _measure_times_until_ms({"confirmed", "rejected"}, audits, operations, fault):
        facts["order_outcome_ms_in_fault"] = median(times_ms)
    return facts


def compute_report_facts(reports: Sequence[Report]) -> dict[str, Value]:
    """Counts ignored duplicates and timed-out steps, and reports on the order that was in doubt longest.

    If an order is still in doubt, the outcome is `never decided`. `reports` must be in order of time.
    """
    facts: dict[str, Value] = {
        "duplicates_ignored": sum(report.type == "DuplicateIgnored" for report in reports),
        "steps_timed_out": sum(report.type == "StepTimedOut" for report in reports),
    }
    began_ns: dict[str, int] = {}
    ended_ns: dict[str, int] = {}
    outcomes: dict[str, set[str]] = {}
    for report in reports:
        if isinstance(report.facts, InDoubt):
            began_ns.setdefault(report.facts.order, report.time_ns)
        elif isinstance(report.facts, Resolution):
            order = report.facts.order
            ended_ns[order] = report.time_ns
            outcomes.setdefault(order, set()).add("committed" if report.facts.committed else "aborted")
    if not began_ns:
        return facts
    if began_ns.keys() - ended_ns.keys():
        return facts | {"doubt_outcome": "never decided"}
    # On a busy machine a slow vote also leaves an order in doubt for a short time, so the longest wait
    # counts.
    longest = max(began_ns, key=lambda order: ended_ns[order] - began_ns[order])
    facts["in_doubt_s"] = (ended_ns[longest] - began_ns[longest]) / 1e9
    facts["doubt_outcome"] = min(outcomes[longest]) if len(outcomes[longest]) == 1 else "split"
    return facts


def compute_replay_facts(states: Iterable[ModelState]) -> dict[str, Value]:
    """Counts the states of a rebuilt read model that could be compared, and those that differ.

    Each is compared with the state that an earlier process had at the same position.
    """
    originals: dict[int, ModelState] = {}
    compared = differing = 0
    for state in states:
        original = originals.setdefault(state.position, state)
        if original.life != state.life:
            compared += 1
            differing += original.model != state.model
    return {"earlier_states_compared": compared, "earlier_states_differing": differing}


def find_placements(operations: Sequence[Operation]) -> dict[str, Operation]:
    """Returns the request that placed each order, by the order's id."""
    return {operation.value["order"]: operation for operation in operations if operation.f == "order"}


def find_customer_reads(operations: Sequence[Operation]) -> list[Operation]:
    """Returns the answered reads, without the audits, which have no value."""
    return [
        operation
        for operation in operations
        if operation.f == "read" and operation.outcome == "ok" and operation.value is not None
    ]


def find_half_done_orders(read: Operation) -> list[str]:
    """Returns the orders that a read showed between two steps."""
    return [order for order, state in read.result.items() if state in ("reserved", "charged")]


def find_missing_own_orders(read: Operation, orders: dict[str, Operation]) -> list[str]:
    """Returns the customer's orders that were acknowledged before a read began, but are missing from its
    result.

    A read's value lists the orders that its customer has placed and not yet seen.
    """
    ends = {order: orders[order].end for order in read.value if order in orders and order not in read.result}
    return [order for order, end in ends.items() if end is not None and end <= read.start]


def _measure_duration_ms(operation: Operation) -> float:
    """Returns how long an operation took, or 0 if it has no end."""
    return ((operation.end or operation.start) - operation.start) / 1e6


def _measure_times_until_ms(
    states: set[str], audits: Sequence[Audit], operations: Sequence[Operation], fault: tuple[int, int]
) -> list[float]:
    """Returns how long each order that was placed during the fault took to reach one of these states.

    Two-phase commit answers with the final state. A saga answers "pending", and the order's row has the time.
    """
    rows: dict[str, OrderRow] = {}
    for audit in audits:
        rows.update({stored.id: stored for stored in audit.books.orders if stored.state in states})
    times_ms: list[float] = []
    for operation in operations:
        if operation.f != "order" or operation.outcome != "ok" or not fault[0] <= operation.start < fault[1]:
            continue
        if operation.result in states:
            times_ms.append(_measure_duration_ms(operation))
        elif row := rows.get(operation.value["order"]):
            times_ms.append((row.changed_us - row.placed_us) / 1000)
    return times_ms
