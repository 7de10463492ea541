"""Reads a shop's run: the audits at its end, what customers did and were told, and the members' reports."""

from collections import defaultdict
from collections.abc import Iterator
from functools import cached_property
from typing import Final, Generic, NamedTuple, TypeVar

import msgspec

from faultlab.checker.books import BOOKS, READ_MODELS, Audit, Problem, Told
from faultlab.contract.facts import Facts, with_facts
from faultlab.contract.shop import Books, Entry, OrderRow, Settings
from faultlab.history.operations import Operation
from faultlab_operator.common.times import wall_ns
from faultlab_operator.systems.contract import SystemRun
from faultlab_operator.systems.shop.plan import settings_of
from faultlab_operator.systems.shop.resource import OrderProcessingSpec

FactsT = TypeVar("FactsT", bound=Facts)
RULES: Final = {**BOOKS, **READ_MODELS}


class Report(NamedTuple, Generic[FactsT]):
    """A member's event with its facts."""

    time_ns: int
    member: str
    incarnation: str | None
    facts: FactsT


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
        self.failed_audits: list[Operation] = []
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
            elif each.value is None:
                self.failed_audits.append(each)

    @cached_property
    def settings(self) -> Settings:
        return settings_of(OrderProcessingSpec.model_validate(self.run.settings))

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

    def why_not_audited(self) -> str:
        """A clause with the shop's last answer to an audit, in its own words."""
        errors = [each.error for each in self.failed_audits if each.error]
        reason = (
            f'the last attempt ended with "{errors[-1]}"' if errors else "the load ended without an audit"
        )
        return f"the books could not be audited, which needs every part of the shop up and idle: {reason}"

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

    @cached_property
    def problems(self) -> dict[str, list[Problem]]:
        """What is wrong with all customers' books, by the name of the check."""
        return {
            name: [problem for audit in self.audits for problem in rule(audit)]
            for name, rule in RULES.items()
        }

    def orders_that_break(self, *checks: str) -> set[str]:
        return {problem.order for name in checks for problem in self.problems[name] if problem.order}

    @property
    def books_balance(self) -> bool:
        """Whether the books that could be read break no rule."""
        return not any(self.problems[name] for name in BOOKS)

    def cancellations_of(self, order: str) -> list[Operation]:
        return [each for each in self.cancellations if each.value["order"] == order]

    def faults_on(self, role: str) -> list[tuple[int, int]]:
        """The windows of the faults that cut off, paused or killed a member of this role."""
        return [
            window
            for window, members in zip(self.run.faults, self.run.targets, strict=False)
            if any(has_role(member, role) for member in members)
        ]

    def state_of(self, order: str) -> str | None:
        """An order's state in the books; None if they do not have it."""
        return self.orders[order].state if order in self.orders else None

    def asks_about(self, check: str, anomaly: str) -> bool:
        """Whether the scenario expects this check or its anomaly."""
        return any(each.get("check") == check or each.get("anomaly") == anomaly for each in self.run.expect)

    def time_of(self, wall_us: int) -> int:
        """Converts a time in the books."""
        return wall_us * 1000 - self._epoch_ns

    def reports(self, event_type: str, kind: type[FactsT]) -> list[Report[FactsT]]:
        """The members' events of a type, with their facts, in the order of time."""
        found = [
            Report(event.time_ns, str(event.subject), event.incarnation, facts)
            for event, facts in with_facts(self.run.events, kind)
            if event.type == event_type and event.time_ns is not None
        ]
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


def has_role(member: str, role: str) -> bool:
    """Members are named `SYSTEM-ROLE-NUMBER`."""
    return member.rpartition("-")[0].endswith(f"-{role}")
