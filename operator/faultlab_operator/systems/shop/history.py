"""Reads a shop's run: the audits at its end, what customers did and were told, and the members' reports."""

from collections import defaultdict
from collections.abc import Iterator
from functools import cached_property
from typing import Final, NamedTuple

import msgspec

from faultlab.checker.shop_audit import BOOKS, READ_MODELS, Audit, AuditProblem, ReportedState
from faultlab.contract.facts import Facts, with_facts
from faultlab.contract.shop import Books, Entry, OrderRow, Settings
from faultlab.history.operations import Operation
from faultlab_operator.common.times import parse_wall_ns
from faultlab_operator.systems.contract import SystemRun
from faultlab_operator.systems.replicas import is_expected
from faultlab_operator.systems.shop.plan import flatten_settings
from faultlab_operator.systems.shop.resource import OrderProcessingSpec

RULES: Final = {**BOOKS, **READ_MODELS}


class MemberReport[FactsT: Facts](NamedTuple):
    """A member's event with its facts."""

    time_ns: int
    member: str
    incarnation: str | None
    facts: FactsT


class ShopRun:
    """A shop's run, sorted into orders, reads and audits.

    All times are nanoseconds on the history's clock.
    """

    def __init__(self, run: SystemRun) -> None:
        self.run = run
        self.placements: dict[str, Operation] = {}
        """The operation that placed each order, or tried to."""
        self.cancellations: list[Operation] = []
        self.reads: list[Operation] = []
        """The customers' reads that were answered."""
        self.audit_reads: dict[str, Operation] = {}
        """The read that returned each customer's books."""
        self.failed_audits: list[Operation] = []
        for operation in run.operations:
            if operation.f == "order":
                self.placements[operation.value["order"]] = operation
            elif operation.f == "cancel":
                self.cancellations.append(operation)
            elif operation.outcome == "ok" and isinstance(operation.result, dict):
                if operation.value is None:
                    self.audit_reads[str(operation.key)] = operation
                else:
                    self.reads.append(operation)
            elif operation.value is None:
                self.failed_audits.append(operation)

    @cached_property
    def settings(self) -> Settings:
        """The shop's spec as flat settings, with the defaults filled in."""
        return flatten_settings(OrderProcessingSpec.model_validate(self.run.settings))

    @cached_property
    def audits(self) -> list[Audit]:
        """Each customer's audit: the books as read at the end, and the replies that the customer got."""
        replies: dict[str | None, list[ReportedState]] = defaultdict(list)
        for customer, reply in self._iter_replies():
            replies[customer].append(reply)
        return [
            Audit(customer, msgspec.convert(read.result, Books), replies[customer])
            for customer, read in self.audit_reads.items()
        ]

    @property
    def is_audited(self) -> bool:
        """Whether anybody ordered, and there are books for every customer who did."""
        return bool(self.placements) and all(
            placement.key in self.audit_reads for placement in self.placements.values()
        )

    def explain_missing_audit(self) -> str:
        """Returns a clause that says why the books were not audited, with the shop's last error."""
        errors = [audit.error for audit in self.failed_audits if audit.error]
        reason = (
            f'the last attempt ended with "{errors[-1]}"' if errors else "the load ended without an audit"
        )
        return f"the books could not be audited, which needs every part of the shop up and idle: {reason}"

    @cached_property
    def orders(self) -> dict[str, OrderRow]:
        """The stored row of each order in any audit, by order id."""
        rows: dict[str, OrderRow] = {}
        for audit in self.audits:
            rows |= {row.id: row for row in audit.books.orders}
        return rows

    @cached_property
    def ledger(self) -> dict[str, list[Entry]]:
        """Each order's effects, in the order of time."""
        all_entries: list[Entry] = []
        for audit in self.audits:
            all_entries += audit.books.ledger
        entries: dict[str, list[Entry]] = {}
        for entry in sorted(all_entries, key=lambda ledger_entry: ledger_entry.at_us):
            entries.setdefault(entry.order, []).append(entry)
        return entries

    @cached_property
    def problems(self) -> dict[str, list[AuditProblem]]:
        """What is wrong with all customers' books, by the name of the check."""
        by_check: dict[str, list[AuditProblem]] = {}
        for name, rule in RULES.items():
            by_check[name] = []
            for audit in self.audits:
                by_check[name] += rule(audit)
        return by_check

    def find_broken_orders(self, *checks: str) -> set[str]:
        """Returns the orders that violate any of these checks."""
        orders: set[str] = set()
        for name in checks:
            orders.update(problem.order for problem in self.problems[name] if problem.order)
        return orders

    @property
    def books_balance(self) -> bool:
        """Whether the books that could be read break no rule."""
        return not any(self.problems[name] for name in BOOKS)

    def list_cancellations(self, order: str) -> list[Operation]:
        """Returns the customer's requests to cancel this order, whatever their outcome."""
        return [cancellation for cancellation in self.cancellations if cancellation.value["order"] == order]

    def find_fault_windows(self, role: str) -> list[tuple[int, int]]:
        """Returns the windows of the faults that cut off, paused or killed a member of this role."""
        windows: list[tuple[int, int]] = []
        for window, members in zip(self.run.faults, self.run.targets, strict=False):
            if any(has_role(member, role) for member in members):
                windows.append(window)
        return windows

    def get_state(self, order: str) -> str | None:
        """Returns an order's state in the books; None if they do not have the order."""
        return self.orders[order].state if order in self.orders else None

    def is_expected(self, check: str, anomaly: str) -> bool:
        """Returns whether the scenario expects this check or its anomaly."""
        return is_expected(self.run, check, anomaly)

    def to_history_ns(self, wall_us: int) -> int:
        """Converts a time in the books, in microseconds since the epoch, to the history's clock."""
        return wall_us * 1000 - self._epoch_ns

    def list_reports[FactsT: Facts](self, event_type: str, kind: type[FactsT]) -> list[MemberReport[FactsT]]:
        """Returns the members' events of one type, with their facts, in order of time."""
        matching = [
            MemberReport(event.time_ns, str(event.subject), event.incarnation, facts)
            for event, facts in with_facts(self.run.events, kind)
            if event.type == event_type and event.time_ns is not None
        ]
        return sorted(matching, key=lambda report: report.time_ns)

    @cached_property
    def _epoch_ns(self) -> int:
        """The Unix time in nanoseconds at which the history's clock is zero; 0 if no event has a time."""
        dated = (event for event in self.run.events if event.time_ns is not None)
        return next((parse_wall_ns(event.wall_time) - (event.time_ns or 0) for event in dated), 0)

    def _iter_replies(self) -> Iterator[tuple[str | None, ReportedState]]:
        """Yields (customer, reply) for everything that the shop told a customer about an order."""
        for order, placement in self.placements.items():
            if placement.outcome != "info":
                yield (
                    placement.key,
                    ReportedState(order, placement.result if placement.outcome == "ok" else "refused"),
                )
        for cancellation in self.cancellations:
            if cancellation.outcome == "ok" and cancellation.result != "declined":
                yield cancellation.key, ReportedState(cancellation.value["order"], cancellation.result)
        for read in self.reads:
            yield from ((read.key, ReportedState(*state)) for state in read.result.items())


def has_role(member: str, role: str) -> bool:
    """Returns whether the member has this role, going by its name: `SYSTEM-ROLE-NUMBER`."""
    return member.rpartition("-")[0].endswith(f"-{role}")
