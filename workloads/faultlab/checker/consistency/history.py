"""Resolves a history: which transactions took effect, in which sessions, and whose writes each read observed.

A write with an unknown outcome counts only if somebody read it. It follows its session's earlier operations,
but may take effect at any later time, so the session's later operations do not follow it.

Sets of writes are integers with one bit per write. Each key numbers its own writes from 0, and owns a
contiguous range of the bits in a set that spans all keys.
"""

from collections.abc import Collection, Container, Hashable, Iterator, Sequence
from dataclasses import dataclass, field
from typing import Any

from faultlab.checker.consistency.result import Budget, Violation
from faultlab.checker.consistency.steps import (
    Step,
    abbreviate_value,
    describe_operation,
    get_session,
    is_transaction,
    list_steps,
)
from faultlab.checker.models.base import build_operation_error
from faultlab.checker.values import freeze
from faultlab.history.operations import Operation

BYTES_PER_STEP = 1500


@dataclass(slots=True, eq=False)
class Node:
    """One transaction, or one plain operation."""

    operation: Operation
    session: Hashable = None
    previous: Node | None = None
    """The session's last acknowledged operation before this one."""
    reads: list[Read] = field(default_factory=list)
    """The reads of other transactions' writes, in order."""
    writes: dict[Key, int] = field(default_factory=dict)
    """This transaction's number among the writers of each key."""
    sources: tuple[Node, ...] = ()
    """The writers that it read from, except for list elements that its session had already read."""

    def written(self) -> int:
        """Returns this node's writes as a bit set over all keys."""
        return sum(1 << key.offset + number for key, number in self.writes.items())


@dataclass(slots=True, eq=False)
class Key:
    """One register or list."""

    name: str
    functions: set[str] = field(default_factory=set)
    writers: list[Node] = field(default_factory=list)
    values: list[list[Hashable]] = field(default_factory=list)
    """The values of each writer, in order."""
    numbers: dict[Hashable, list[int]] = field(default_factory=dict)
    """The writers of each value."""
    reads: list[Read] = field(default_factory=list)
    offset: int = 0

    @property
    def is_list(self) -> bool:
        """Whether the key is a list, because some operation appends to it."""
        return "append" in self.functions

    def select(self, writes: int) -> int:
        """Extracts this key's bits from a set of writes that spans all keys."""
        return writes >> self.offset & (1 << len(self.writers)) - 1


@dataclass(slots=True, eq=False)
class Read:
    """A read and the writers that it observed: none for the initial state, one for a register."""

    node: Node
    key: Key
    observed: tuple[int, ...]
    elements: int = 0
    """`observed` as a bit set, if the key is a list."""
    shows_own: bool = False
    """Whether a read of a list ends with appends of its own transaction, which `observed` leaves out."""

    @property
    def listed(self) -> tuple[int, ...]:
        """The writers of all elements of a list, in order."""
        return (*self.observed, self.node.writes[self.key]) if self.shows_own else self.observed


def iter_set_bits(writes: int) -> Iterator[int]:
    """Yields the numbers of the writes in a bit set, highest first."""
    while writes:
        number = writes.bit_length() - 1
        yield number
        writes ^= 1 << number


class _Ambiguous(Exception):
    """The writer of a value cannot be identified."""


class ResolvedHistory:
    """A history in which each read is matched with the writes that it observed.

    The constructor raises Violation for a read that no model allows, and HistoryError for a malformed
    operation.
    """

    def __init__(
        self, operations: Sequence[Operation], budget: Budget, whole: ResolvedHistory | None = None
    ) -> None:
        """The operations of each session must be in order.

        Only `split_transactions` passes `whole`, the unsplit history.
        """
        self._operations = operations
        self.budget = budget
        self.keys: dict[str, Key] = {}
        self.transactional = False
        self.doubt = ""
        """Why some reads were left out. A violation among the rest is still proof."""
        self._failed: dict[tuple[str, Hashable], Operation] = {}
        self._failed_registers: set[str] = set()
        """The keys that a failed write shows to be registers. A delete does not: lists have it too."""
        self._lists: dict[tuple[Key, Hashable], tuple[tuple[int, ...], int]] = {}
        self._separators: dict[Key, str | int] = {}
        pending: dict[Node, list[Step]] = {}
        size = 0
        for operation in operations:
            operation_steps = list_steps(operation)
            size += len(operation_steps) * BYTES_PER_STEP
            budget.check(size)
            if whole and is_transaction(operation) and operation.outcome != "fail":
                size += len(operation_steps) * BYTES_PER_STEP  # the whole transactions stay in memory
                pending |= {self._add(operation, [step]): [step] for step in operation_steps}
                continue
            self.transactional |= not whole and is_transaction(operation)
            if operation.outcome == "fail":
                self._failed.update(
                    {(key, freeze(value)): operation for f, key, value in operation_steps if f != "r"}
                )
                self._failed_registers.update(
                    key for f, key, value in operation_steps if f == "w" and value is not None
                )
            elif operation_steps:
                pending[self._add(operation, operation_steps)] = operation_steps
        self.width = 0
        """The number of bits in a set over all keys."""
        for key in self.keys.values():
            key.offset = self.width
            self.width = self.width + len(key.writers)
        budget.check(size + sum(len(key.writers) ** 2 // 8 for key in self.keys.values()))
        known = {node.operation.index for node in whole.nodes} if whole else set()
        self.nodes: list[Node] = self._resolve_effective_nodes(pending, known)
        self._link_nodes()

    def split_transactions(self) -> ResolvedHistory:
        """Returns the history in which the steps of a transaction are consecutive nodes of its session."""
        return ResolvedHistory(self._operations, self.budget, self)

    def _add(self, operation: Operation, operation_steps: list[Step]) -> Node:
        """Creates and returns the node of an operation, and registers it as a writer of each key that it
        writes. Sets `doubt` if a step is no read, write or append.
        """
        node = Node(operation)
        for f, name, value in operation_steps:
            key = self.keys.get(name) or self.keys.setdefault(name, Key(name))
            if f == "r":
                continue
            if f not in ("w", "append"):
                self.doubt = f"this model checks registers and lists, and #{operation.index} is {f}"
            if key not in node.writes:
                node.writes[key] = len(key.writers)
                key.writers.append(node)
                key.values.append([])
            key.functions.add(f)
            key.values[-1].append(freeze(value))
            key.numbers.setdefault(freeze(value), []).append(node.writes[key])
        return node

    def _resolve_effective_nodes(self, pending: dict[Node, list[Step]], known: Container[int]) -> list[Node]:
        """Returns the transactions that were acknowledged, `known`, or observed by another of these, and
        resolves their reads.
        """
        queue = [node for node in pending if node.operation.outcome == "ok" or node.operation.index in known]
        unobserved = pending.keys() - queue
        for node in queue:
            self.budget.check()
            self._resolve_reads(node, pending[node])
            if unobserved:
                for read in node.reads:
                    if newly_observed := unobserved.intersection(
                        map(read.key.writers.__getitem__, read.observed)
                    ):
                        unobserved -= newly_observed
                        queue.extend(sorted(newly_observed, key=lambda writer: writer.operation.index))
        return [node for node in pending if node not in unobserved]

    def _link_nodes(self) -> None:
        """Sets each node's session, its predecessor in the session, and the writers that it read from, and
        lists each read with its key. An unacknowledged operation gets a session of its own, so nothing later
        must follow it.
        """
        last: dict[Hashable, Node] = {}
        known: dict[tuple[Hashable, Key], tuple[int, ...]] = {}
        for node in self.nodes:
            operation = node.operation
            session = get_session(node.operation)
            node.previous = last.get(session)
            _require_sequential(node)
            if operation.outcome == "ok":
                node.session = session
            else:
                node.session = (session, operation.index)
                node.previous = last.get(node.session, node.previous)  # its own step before this one
            last[node.session] = node
            sources: list[Node] = []
            for read in node.reads:
                read.key.reads.append(read)
                fresh = read.observed
                if read.elements:
                    before = known.get((node.session, read.key), ())
                    known[node.session, read.key] = fresh
                    fresh = (
                        fresh[len(before) :]
                        if fresh[: len(before)] == before
                        else tuple({*fresh} - {*before})
                    )
                sources += map(read.key.writers.__getitem__, fresh)
            node.sources = tuple(sources)

    def _resolve_reads(self, node: Node, operation_steps: list[Step]) -> None:
        """Matches each read step of a transaction with the writes that it saw, and adds it to `node.reads`.

        An ambiguous read sets `doubt`; an impossible read raises Violation.
        """
        written: dict[str, list[Hashable]] = {}
        for f, name, value in operation_steps:
            key = self.keys[name]
            try:
                if f != "r":
                    written.setdefault(name, []).append(freeze(value))
                elif key.functions == {"append"}:
                    node.reads.append(self._read_list(node, key, value, written.get(name, [])))
                elif key.functions - {"w"}:
                    raise _Ambiguous(f"{name} is neither a register nor a list that is only appended to")
                elif name not in written:
                    node.reads.append(self._read_register(node, key, value))
                elif written[name][-1] != freeze(value):
                    raise _build_read_violation(
                        "internal inconsistency", node, f"misses its own latest write to {name}"
                    )
            except _Ambiguous as error:
                self.doubt = self.doubt or str(error)

    def _read_register(self, node: Node, key: Key, value: Any) -> Read:
        """Returns a register's read with the write that it saw, or with no write for the initial value.

        Raises Violation if the writer overwrote that value before committing.
        """
        may_be_list = not key.writers and key.name not in self._failed_registers
        if (value is None and None not in key.numbers) or (may_be_list and value in ("", [])):
            return Read(node, key, ())
        if may_be_list and isinstance(value, list) and (key.name, freeze(value)) not in self._failed:
            value = value[0]  # a list to which no append took effect
        number = self._find_writer(node, key, freeze(value))
        if key.values[number][-1] != freeze(value):
            why = f"saw a value of {key.name} that its writer overwrote before committing"
            raise _build_read_violation("intermediate read", node, why, key.writers[number].operation)
        return Read(node, key, (number,))

    def _read_list(self, node: Node, key: Key, value: Any, own_appends: list[Hashable]) -> Read:
        """Returns a list's read with the appends of others that it saw.

        Raises Violation if it misses its own appends, has an element twice, or shows a transaction's appends
        in part.
        """
        cached = (key, freeze(value))
        if not own_appends and cached in self._lists:
            return Read(node, key, *self._lists[cached])
        elements = self._split_elements(node, key, value)
        if own_appends:
            if elements[-len(own_appends) :] != own_appends:
                raise _build_read_violation(
                    "internal inconsistency", node, f"misses its own appends to {key.name}"
                )
            del elements[-len(own_appends) :]
        observed = tuple(dict.fromkeys([self._find_writer(node, key, element) for element in elements]))
        if len({*elements, *own_appends}) < len(elements) + len(set(own_appends)):
            raise _build_read_violation("duplicate element", node, f"saw an element of {key.name} twice")
        if self.transactional:
            expected: list[Hashable] = []
            for number in observed:
                expected += key.values[number]
            if elements != expected:
                why = f"saw a transaction's appends to {key.name} in part or out of order"
                raise _build_read_violation("intermediate read", node, why)
        resolved = observed, sum([1 << number for number in observed])
        if not own_appends:
            self._lists[cached] = resolved
        return Read(node, key, *resolved, shows_own=bool(own_appends))

    def _split_elements(self, node: Node, key: Key, value: Any) -> list[Hashable]:
        """Splits the result of a read into elements: a JSON list, None, or the appended strings joined
        together. Raises HistoryError for another type, and _Ambiguous if the strings have no separator.
        """
        if value is None or isinstance(value, list):
            return [freeze(element) for element in value or ()]
        if not isinstance(value, str):
            raise build_operation_error(
                node.operation, f"a read of a list returns a list or a string, not {value!r}"
            )
        delimiter = self._separators.get(key) or find_separator(key.numbers)
        if delimiter is None:
            raise _Ambiguous(
                f"reads of {key.name} cannot be split into elements; end each value with a comma"
            )
        self._separators[key] = delimiter
        return split_joined(value, delimiter)

    def _find_writer(self, node: Node, key: Key, value: Hashable) -> int:
        """Returns the number of the write that produced a value which `node` read.

        Raises Violation if that write failed or nobody wrote the value, and _Ambiguous if the write cannot be
        told.
        """
        numbers = key.numbers.get(value)
        if numbers is None:
            if failed := self._failed.get((key.name, value)):
                raise _build_read_violation(
                    "aborted read", node, f"saw the write #{failed.index}, which failed", failed
                )
            if "(no key)" in self.keys and self.doubt:
                raise _Ambiguous(self.doubt)  # a command on several keys may have written it
            raise _build_read_violation("thin-air read", node, f"saw a value of {key.name} that nobody wrote")
        if len(numbers) == 1 and (value is not None or key.is_list):
            return numbers[0]
        if (version := node.operation.version) and not key.is_list and not node.writes:
            numbers = [number for number in numbers if key.writers[number].operation.version == version]
            if len(numbers) == 1:
                return numbers[0]
        what = (
            "is both deleted and initially empty"
            if value is None
            else f"got the value {abbreviate_value(value)} twice"
        )
        raise _Ambiguous(
            f"{key.name} {what}, so nobody knows which write #{node.operation.index} read; "
            "write unique values"
        )


def find_separator(appended: Collection[Hashable]) -> str | int | None:
    """Returns the character that ends each appended string, or else their common length, or else None."""
    texts = [value for value in appended if isinstance(value, str) and value]
    if len(texts) == len(appended):
        if all(text.find(texts[0][-1]) == len(text) - 1 for text in texts):
            return texts[0][-1]
        if len(set(map(len, texts))) == 1:
            return len(texts[0])
    return None


def split_joined(text: str, delimiter: str | int) -> list[Hashable]:
    """Splits joined strings after each `delimiter`, or into pieces of that length if it is a number."""
    if isinstance(delimiter, int):
        return [text[start : start + delimiter] for start in range(0, len(text), delimiter)]
    *whole, rest = text.split(delimiter)
    return [*[element + delimiter for element in whole], *([rest] if rest else [])]


def overlaps(before: Operation, operation: Operation) -> bool:
    """Whether the operation began before another process had completed `before`."""
    return (
        before.process != operation.process
        and (before.completed or 0) > operation.start + operation.widened[0]
    )


def _require_sequential(node: Node) -> None:
    """Raises HistoryError if the operation overlaps the previous operation of its session."""
    if node.previous is not None:
        before = node.previous.operation
        operation = node.operation
        if overlaps(before, operation):
            why = f"overlaps event {before.index} of the same session; give each client its own session"
            raise build_operation_error(operation, why)


def _build_read_violation(anomaly: str, node: Node, why: str, *others: Operation) -> Violation:
    """Returns a violation by a read, with the message "OPERATION: it `why`" and the operations involved."""
    return Violation(anomaly, f"{describe_operation(node.operation)}: it {why}", [*others, node.operation])
