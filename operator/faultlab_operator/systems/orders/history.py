"""Reads a shop's run: the audits at its end, what customers did and were told, and the members' reports."""

from collections import defaultdict
from collections.abc import Iterator
from functools import cached_property
from typing import Any, NamedTuple

import msgspec

from faultlab.checker.books import Audit, Told
from faultlab.contract.shop import Books, Entry, OrderRow
from faultlab.history.operations import Operation
from faultlab_operator.common.times import wall_ns
from faultlab_operator.systems.contract import SystemRun


class Report(NamedTuple):
    """A member's event with its facts."""

    time_ns: int
    member: str
    incarnation: str | None
    facts: dict[str, Any]


class ShopRun:
    """All times are nanoseconds on the history's clock."""

    def __init__(self, run: SystemRun) -> None:
        self.run = run
        self.placements: dict[str, Operation] = {}
        """The operation that placed each order, or tried to."""
        self.cancellations: list[Operation] = []
        self.reads: list[Operation] = []
        """Those that were answered."""
        self.audit_reads: dict[str, Operation] = {}
        """By customer."""
        for each in run.operations:
            if each.f == "order":
                self.placements[each.value["order"]] = each
            elif each.f == "cancel":
                self.cancellations.append(each)
            elif each.outcome == "ok" and isinstance(each.result, dict):
                if each.value is None:
                    self.audit_reads[str(each.key)] = each
                else:
                    self.reads.append(each)

    @cached_property
    def audits(self) -> list[Audit]:
        told: dict[str | None, list[Told]] = defaultdict(list)
        for customer, each in self._answers():
            told[customer].append(each)
        return [
            Audit(customer, msgspec.convert(read.result, Books), told[customer])
            for customer, read in self.audit_reads.items()
        ]

    @property
    def is_audited(self) -> bool:
        """Whether there are books for every customer who ordered."""
        return bool(self.placements) and all(
            each.key in self.audit_reads for each in self.placements.values()
        )

    @cached_property
    def orders(self) -> dict[str, OrderRow]:
        return {row.id: row for audit in self.audits for row in audit.books.orders}

    @cached_property
    def ledger(self) -> dict[str, list[Entry]]:
        """Each order's effects, in the order of time."""
        entries: dict[str, list[Entry]] = {}
        for entry in sorted((e for audit in self.audits for e in audit.books.ledger), key=lambda e: e.at_us):
            entries.setdefault(entry.order, []).append(entry)
        return entries

    def state_of(self, order: str) -> str | None:
        """An order's state in the books; None if they do not have it."""
        return self.orders[order].state if order in self.orders else None

    def asks_about(self, check: str, anomaly: str) -> bool:
        """Whether the scenario expects this check or its anomaly."""
        return any(each.get("check") == check or each.get("anomaly") == anomaly for each in self.run.expect)

    def time_of(self, wall_us: int) -> int:
        """Converts a time in the books."""
        return wall_us * 1000 - self._epoch_ns

    def reports(self, event_type: str) -> list[Report]:
        """The members' events of a type, in the order of time."""
        events = (each for each in self.run.events if each.type == event_type and each.time_ns is not None)
        found = (
            Report(
                each.time_ns or 0,
                str(each.subject),
                each.incarnation,
                msgspec.json.decode(each.detail or "{}"),
            )
            for each in events
        )
        return sorted(found, key=lambda report: report.time_ns)

    @cached_property
    def _epoch_ns(self) -> int:
        dated = (each for each in self.run.events if each.time_ns is not None)
        return next((wall_ns(each.wall_time) - (each.time_ns or 0) for each in dated), 0)

    def _answers(self) -> Iterator[tuple[str | None, Told]]:
        for order, each in self.placements.items():
            if each.outcome != "info":
                yield each.key, Told(order, each.result if each.outcome == "ok" else "refused")
        for each in self.cancellations:
            if each.outcome == "ok" and each.result != "declined":
                yield each.key, Told(each.value["order"], each.result)
        for each in self.reads:
            yield from ((each.key, Told(*state)) for state in each.result.items())
