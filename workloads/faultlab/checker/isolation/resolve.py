"""Matches reads with writes, key by key.

A transaction with an unknown outcome counts as committed if somebody read one of its writes. Otherwise it is
left out, which can only remove dependencies. Its own reads say nothing.
"""

from collections.abc import Mapping

from faultlab.checker.isolation.lists import iter_observed_writers, resolve_list
from faultlab.checker.isolation.registers import INITIAL, Read, find_possible_sources, resolve_register
from faultlab.checker.isolation.transactions import Key, Transactions
from faultlab.checker.isolation.versions import Resolved
from faultlab.checker.models.base import build_operation_error
from faultlab.checker.values import format_json, thaw


class Resolver:
    """Matches the reads of a history with its writes.

    The constructor raises HistoryError for a read of a list that returned no list, and for an element that
    was appended twice.
    """

    def __init__(self, transactions: Transactions) -> None:
        self._transactions = transactions
        self._lists: list[Key] = []
        self._registers: list[Key] = []
        self._source_of: dict[Read, int] = {}
        self.ambiguous: dict[Read, list[int]] = {}
        """The reads of a register's value that was written more than once, with the possible sources."""
        for key in transactions.keys:
            if key.function == "append" or (not key.function and all(v is None for _, v in key.scalars)):
                self._require_lists(key)
                self._lists.append(key)
                continue
            self._registers.append(key)
            if not key.function:  # nobody wrote it, so a list that was read is made up as well
                key.scalars += [(key.longest_reader, element) for element in key.longest[:1]]
            for read, writers in find_possible_sources(key):
                if len(writers) == 1:
                    self._source_of[read] = writers[0]
                elif writers:
                    self.ambiguous[read] = writers

    def _require_lists(self, key: Key) -> None:
        """Raises HistoryError if an element is appended to the key twice, or a read of it returns no list."""
        for element, (number, *_) in key.repeated.items():
            first = self._transactions.operation(key.writer[element])
            why = (
                f"appends {format_json(thaw(element)):.80} to {key.name}, "
                f"as event {first.index} already did, so "
                "no read could tell whose element it saw; append unique elements, as Elle requires too"
            )
            raise build_operation_error(self._transactions.operation(number), why)
        for number, value in key.scalars:
            if value is not None:
                why = f"a read of the list {key.name} returns a JSON list, not {format_json(thaw(value)):.80}"
                raise build_operation_error(self._transactions.operation(number), why)

    def resolve(self, chosen: Mapping[Read, int]) -> Resolved:
        """Returns the versions and findings of all keys, with the reads matched; a transaction of unknown
        outcome counts as committed if it was observed. `chosen` gives sources for ambiguous reads; the others
        are left out.
        """
        outcomes = self._transactions.outcomes
        source_of = {**self._source_of, **chosen} if chosen else self._source_of
        resolved = Resolved([outcome == "ok" for outcome in outcomes])
        if "info" in outcomes:
            observed: set[int | None] = set(source_of.values())
            for key in self._lists:
                observed.update(iter_observed_writers(key))
            for number in observed:
                if number is not None and number != INITIAL:
                    resolved.committed[number] = True
        if internal := self._transactions.internal:
            resolved.findings[internal.name] = internal
        for key in self._lists:
            resolve_list(key, resolved)
        for key in self._registers:
            resolve_register(key, resolved, source_of)
        return resolved
