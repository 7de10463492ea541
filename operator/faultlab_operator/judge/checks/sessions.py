"""Counts the reads that plainly break read-your-writes or monotonic reads. Pure.

The checker stops at its first proof. These counts size the damage once it has found one. They take only what
a read shows by itself, a lower version or a missing element of a list, so they are lower bounds.
"""

from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field

from faultlab.checker.consistency.steps import get_session, is_transaction
from faultlab.history.operations import Operation


@dataclass
class _RequiredState:
    """What one session must see of one key from now on."""

    version: int | None = None
    elements: set[str] = field(default_factory=set)

    def is_missed_by(self, read: Operation) -> bool:
        """Returns whether the read lacks a required element or, if none is required, has an older version."""
        if self.elements:
            return not self.elements <= _parse_elements(read.result)
        return self.version is not None and read.version is not None and read.version < self.version

    def require(self, operation: Operation, *, is_list: bool) -> None:
        """Makes later reads show what the operation wrote or read: a list's elements, or its version."""
        if is_list:
            self.elements |= _parse_elements(operation.value if operation.is_write else operation.result)
        elif operation.version is not None:
            self.version = max(operation.version, self.version or 0)


def find_reads_missing_own_writes(operations: Iterable[Operation]) -> list[Operation]:
    """Returns the reads that lack a write which had been acknowledged to their own session."""
    return list(_find_violating_reads(operations, of_writes=True))


def find_non_monotonic_reads(operations: Iterable[Operation]) -> list[Operation]:
    """Returns the reads that lack something that their session had read before."""
    return list(_find_violating_reads(operations, of_writes=False))


def _find_violating_reads(operations: Iterable[Operation], *, of_writes: bool) -> Iterator[Operation]:
    """Yields the reads that miss their session's earlier writes if `of_writes`, or else its earlier reads."""
    lists: set[str | None] = set()
    required_by_session: dict[tuple[int | str, str | None], _RequiredState] = {}
    for operation in operations:
        if operation.f == "append":
            lists.add(operation.key)
        if operation.outcome != "ok" or is_transaction(operation):
            continue
        required = required_by_session.setdefault((get_session(operation), operation.key), _RequiredState())
        if not operation.is_write and required.is_missed_by(operation):
            yield operation
        if operation.is_write == of_writes:
            required.require(operation, is_list=operation.key in lists)


def _parse_elements(value: object) -> set[str]:
    """Returns the elements of a list, given as a real list or as text with a comma after each."""
    if value is None:
        return set()
    elements = value if isinstance(value, list) else str(value).split(",")
    return {str(element).removesuffix(",") for element in elements} - {""}
