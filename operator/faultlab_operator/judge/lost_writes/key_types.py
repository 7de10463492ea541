"""What a read shows of the writes before it, for each type of key. Pure.

- A **register** shows one value. Whatever was written after every write of that value had completed is
  missing there. A later write covers a loss, so only a read in between can show it.
- A **list** shows all values that were appended: each that is not there is missing.
- A **counter** shows only a total, so lost increments can be counted but not identified.
- **Siblings** stay until a writer that has read them replaces them: any other that is not there is missing.
- A **group of keys** written by transactions is checked register by register.
- A **group of lists** shows every append of its transactions: one that lacks any is missing.
"""

import math
from bisect import bisect_left, bisect_right
from collections import defaultdict
from collections.abc import Callable, Hashable, Iterable, Mapping, Sequence
from operator import attrgetter
from typing import Final, NamedTuple, Protocol

import msgspec

from faultlab.checker.models.transactions import parse_steps
from faultlab.checker.values import freeze
from faultlab.contract.load import LIST_APPEND
from faultlab.history.operations import READS, Operation


class MissingWrites(NamedTuple):
    """The writes missing from a key's final reads."""

    writes: list[Operation]
    """The missing writes, in order of acknowledgement."""
    increments: int = 0
    """The number of missing increments, which cannot be identified individually."""
    is_complete: bool = True
    """False if later writes, or increments with an unknown outcome, may hide further losses."""


class StaleRead(NamedTuple):
    """A read that misses a write acknowledged before it began."""

    read: Operation
    newer: Operation
    """The earliest acknowledged write that the read misses."""

    @property
    def behind_ns(self) -> int:
        """How long the missed write had been acknowledged when the read began."""
        return self.read.start - (self.newer.end or self.read.start)


class KeyHistory(Protocol):
    """The acknowledged writes of one key, and what reads show of them."""

    acknowledged: list[Operation]
    """The writes in order of acknowledgement."""

    def find_missed_write(self, read: Operation) -> Operation | None:
        """Returns the earliest acknowledged write that the read misses, or None if the read is fresh."""
        ...

    def find_missing(self, writes: Sequence[Operation], reads: Sequence[Operation]) -> MissingWrites:
        """Returns the writes that none of the reads shows; all were acknowledged before the reads began."""
        ...

    def find_unrepaired_misses(self, reads: Sequence[Operation]) -> list[StaleRead]:
        """Returns the stale reads whose missed writes nobody saw later, each with the last of those writes.

        Returns an empty list for a key whose final reads show every loss.
        """
        ...

    def oldest_dependency_ns(self, read: Operation) -> float:
        """Returns when the oldest write was acknowledged whose loss would have changed the read's result."""
        ...


def iter_keys(operations: Iterable[Operation]) -> Iterable[tuple[KeyHistory, list[Operation]]]:
    """Yields the write history and the successful reads of each written key that has one known type.

    Writes that certainly failed are left out.
    """
    reads: defaultdict[str | None, list[Operation]] = defaultdict(list)
    changes: defaultdict[str | None, list[Operation]] = defaultdict(list)
    for operation in operations:
        if operation.f not in READS:
            changes[operation.key].append(operation)
        elif operation.outcome == "ok":
            reads[operation.key].append(operation)
    for name, writes in changes.items():
        signatures = {(op.f, op.model) for op in writes}
        kinds = {_get_key_type(f, model) for f, model in signatures}
        kind = kinds.pop() if len(kinds) == 1 else None
        if kind is not None:
            # What certainly failed changed nothing.
            yield kind([write for write in writes if write.outcome != "fail"]), reads.get(name, [])


def _get_key_type(f: str, model: str | None) -> Callable[[Sequence[Operation]], KeyHistory] | None:
    """Returns the `KeyHistory` class for a kind of write under a model, or None if there is none."""
    if model == LIST_APPEND:
        return _ListGroup
    return KINDS.get(f) if _MODELS.get(f) in (None, model) else None


def get_end_ns(operation: Operation) -> float:
    """Returns when the operation had certainly ended, or infinity if its outcome is unknown."""
    return math.inf if operation.end is None else operation.end


_GET_END: Final = attrgetter("end")
"""A faster `get_end_ns` for acknowledged writes, which avoids a call into Python."""


def _sort_acknowledged(writes: Iterable[Operation]) -> list[Operation]:
    """Returns only the acknowledged writes, in order of acknowledgement."""
    return sorted([write for write in writes if write.outcome == "ok"], key=_GET_END)


class _Cumulative:
    """A key on which no write hides an earlier one, so that its final reads show every loss."""

    acknowledged: list[Operation]

    def find_unrepaired_misses(self, reads: Sequence[Operation]) -> list[StaleRead]:
        """Returns an empty list, because the final reads of such a key show every loss."""
        del reads
        return []

    def oldest_dependency_ns(self, read: Operation) -> float:
        """Returns when the first write was acknowledged, because every read depends on all earlier writes."""
        del read
        return get_end_ns(self.acknowledged[0])


class _Register:
    """A key that holds the value that was written or swapped in last. It is null at first."""

    def __init__(self, writes: Sequence[Operation]) -> None:
        self.acknowledged = _sort_acknowledged(writes)
        self._ends = list(map(_GET_END, self.acknowledged))
        self._last_write_end: dict[Hashable, float] = {None: -math.inf}
        """The time at which all writes of a value had ended, by value."""
        self._last_write_end.update(zip(map(_get_written_value, self.acknowledged), self._ends, strict=True))
        self._last_write_end.update(
            (_get_written_value(write), math.inf) for write in writes if write.outcome == "info"
        )

    def find_missed_write(self, read: Operation) -> Operation | None:
        """Returns the first write that superseded the read's value before the read began, or None."""
        written_ns = self._superseded_after_ns(read)
        ends = self._ends
        index = bisect_right(self._ends, written_ns)
        while index < len(ends) and ends[index] < read.start:
            if self.acknowledged[index].start > written_ns:
                return self.acknowledged[index]
            index += 1
        return None

    def find_missing(self, writes: Sequence[Operation], reads: Sequence[Operation]) -> MissingWrites:
        """Returns the writes that began after the newest value that the reads show had been written."""
        written_ns = max(map(self._superseded_after_ns, reads))
        missing = [write for write in writes if write.start > written_ns]
        return MissingWrites(missing, is_complete=len(writes) - len(missing) <= 1)

    def find_unrepaired_misses(self, reads: Sequence[Operation]) -> list[StaleRead]:
        """Returns the stale reads whose missed values no later read or swap saw, each with its last miss."""
        # A member's last read of a value misses all that its earlier reads of that value miss.
        in_order = sorted(reads, key=lambda read: read.start)
        last = {(read.last_member, freeze(read.result)): read for read in in_order}
        stale = [read for read in last.values() if self.find_missed_write(read)]
        if not stale:
            return []
        seen_at: dict[Hashable, float] = {}
        for read in reads:
            seen_at[freeze(read.result)] = max(read.latest_start, seen_at.get(freeze(read.result), -math.inf))
        for swap in filter(_is_swap, self.acknowledged):  # It has found the value that it expected.
            expected = freeze(swap.value[0])
            seen_at[expected] = max(swap.latest_start, seen_at.get(expected, 0))
        misses: list[StaleRead] = []
        for read in stale:
            written_ns = self._superseded_after_ns(read)
            span = self.acknowledged[
                bisect_right(self._ends, written_ns) : bisect_left(self._ends, read.start)
            ]
            missed = [write for write in span if write.start > written_ns]
            if all(seen_at.get(_get_written_value(write), -math.inf) < read.start for write in missed):
                misses.append(StaleRead(read, missed[-1]))
        return misses

    def oldest_dependency_ns(self, read: Operation) -> float:
        """Returns infinity for a read of an empty register, which would look the same after a loss."""
        return math.inf if read.result is None else self._superseded_after_ns(read)

    def _superseded_after_ns(self, read: Operation) -> float:
        """Returns the time after which any new write supersedes the value that was read.

        Returns infinity for a value that nobody wrote, which proves nothing.
        """
        return self._last_write_end.get(freeze(read.result), math.inf)


def _is_swap(write: Operation) -> bool:
    """Returns whether the write is a compare-and-set with a pair of expected and new value."""
    return write.f == "cas" and isinstance(write.value, Sequence) and len(write.value) == 2


def _get_written_value(write: Operation) -> Hashable:
    """Returns the value that a write or a compare-and-set stores, in hashable form."""
    return freeze(write.value[1] if _is_swap(write) else write.value)


class _List(_Cumulative):
    """A key whose reads show all appended values in one text, with a comma after each value."""

    def __init__(self, writes: Sequence[Operation]) -> None:
        distinguishable = all(str(write.value).find(",") == len(str(write.value)) - 1 for write in writes)
        self.acknowledged = _sort_acknowledged(writes if distinguishable else ())
        self._ends = list(map(_GET_END, self.acknowledged))
        self._values = [str(write.value).removesuffix(",") for write in self.acknowledged]

    def find_missed_write(self, read: Operation) -> Operation | None:
        """Returns the first append that ended before the read and is not in its result, or None."""
        before = bisect_left(self._ends, read.start)
        read_values = _parse_list(read)
        if read_values.issuperset(self._values[:before]):
            return None
        return next(
            write
            for write, value in zip(self.acknowledged, self._values, strict=True)
            if value not in read_values
        )

    def find_missing(self, writes: Sequence[Operation], reads: Sequence[Operation]) -> MissingWrites:
        """Returns the appends whose values are in none of the reads."""
        read_values = set().union(*map(_parse_list, reads))
        pairs = zip(writes, self._values, strict=False)
        return MissingWrites([write for write, value in pairs if value not in read_values])


def _parse_list(read: Operation) -> set[str]:
    """Returns the values that a read shows, whether its result is a list or comma-separated text."""
    if isinstance(read.result, list):
        return {str(value).removesuffix(",") for value in read.result}
    return set(str(read.result or "").split(","))


class _Counter(_Cumulative):
    """A key whose reads show how often it was incremented. It is 0 at first."""

    def __init__(self, writes: Sequence[Operation]) -> None:
        self.acknowledged = _sort_acknowledged(writes)
        self._ends = list(map(_GET_END, self.acknowledged))
        self._possible = len(writes)

    def find_unrepaired_misses(self, reads: Sequence[Operation]) -> list[StaleRead]:
        """Returns the last stale read, if increments with an unknown outcome may hide a loss in the total."""
        if not len(self.acknowledged) <= max(map(_parse_counter, reads), default=0) < self._possible:
            return []
        stale = (StaleRead(read, newer) for read in reads if (newer := self.find_missed_write(read)))
        return sorted(stale, key=lambda stale_read: stale_read.read.start)[-1:]

    def find_missed_write(self, read: Operation) -> Operation | None:
        """Returns the first increment beyond the total read, if acknowledged before the read, or None."""
        before = bisect_left(self._ends, read.start)
        total = _parse_counter(read)
        return self.acknowledged[int(total)] if total < before else None

    def find_missing(self, writes: Sequence[Operation], reads: Sequence[Operation]) -> MissingWrites:
        """Counts the increments by which the highest total read falls short. They cannot be identified."""
        total = max(map(_parse_counter, reads))
        missing = len(writes) - int(total) if total < len(writes) else 0
        return MissingWrites([], missing, is_complete=len(writes) == self._possible)


def _parse_counter(read: Operation) -> float:
    """Parses a counter's value; infinity for a non-number, which proves nothing."""
    text = str(read.result or 0)
    return int(text) if text.isdecimal() else math.inf


class _Siblings(_Cumulative):
    """A key whose reads show every value that no update has replaced."""

    def __init__(self, writes: Sequence[Operation]) -> None:
        self.acknowledged = _sort_acknowledged(writes)
        self._replaced_at: dict[str, float] = {}
        for write in writes:
            for value in write.value["replaces"]:
                self._replaced_at[value] = min(write.start, self._replaced_at.get(value, math.inf))

    def find_missed_write(self, read: Operation) -> Operation | None:
        """Returns the first write that was acknowledged before the read and that the read misses, or None."""
        before = self.acknowledged[: bisect_left(self.acknowledged, float(read.start), key=get_end_ns)]
        return next((write for write in before if self._misses(read, write)), None)

    def find_missing(self, writes: Sequence[Operation], reads: Sequence[Operation]) -> MissingWrites:
        """Returns the writes whose value no read shows, although no update can have replaced it yet."""

        def is_missing(write: Operation) -> bool:
            return all(self._misses(read, write) for read in reads)

        return MissingWrites(list(filter(is_missing, writes)))

    def _misses(self, read: Operation, write: Operation) -> bool:
        """Returns whether the read lacks the write's value, although nothing can have replaced it yet."""
        value = write.value["value"]
        return self._replaced_at.get(value, math.inf) > get_end_ns(read) and value not in read.result


class _RegisterGroup:
    """Registers that are written by transactions and read all at once."""

    def __init__(self, writes: Sequence[Operation]) -> None:
        self.acknowledged = _sort_acknowledged(writes)
        self._transactions = {write.index: write for write in writes}
        by_key: dict[str, list[Operation]] = {}
        for write in writes:
            for key, value in {key: value for f, key, value in parse_steps(write) if f == "w"}.items():
                by_key.setdefault(key, []).append(msgspec.structs.replace(write, value=value))
        self._registers = {key: _Register(key_writes) for key, key_writes in by_key.items()}

    def find_missed_write(self, read: Operation) -> Operation | None:
        """Returns the earliest acknowledged transaction that the read misses in any register, or None."""
        missed = (
            register.find_missed_write(_project_read(key, read)) for key, register in self._registers.items()
        )
        return min(
            (self._transactions[write.index] for write in missed if write), key=get_end_ns, default=None
        )

    def find_missing(self, writes: Sequence[Operation], reads: Sequence[Operation]) -> MissingWrites:
        """Returns the transactions whose write to at least one register is missing from the reads."""
        lost: set[int] = set()
        for key, register in self._registers.items():
            key_reads = [_project_read(key, read) for read in reads]
            lost.update(
                write.index for write in register.find_missing(register.acknowledged, key_reads).writes
            )
        return MissingWrites(
            [write for write in writes if write.index in lost], is_complete=len(writes) - len(lost) <= 1
        )

    def find_unrepaired_misses(self, reads: Sequence[Operation]) -> list[StaleRead]:
        """Returns the unrepaired misses of all registers, each with its whole read and transaction."""
        reads_by_index = {read.index: read for read in reads}
        misses: list[StaleRead] = []
        for key, register in self._registers.items():
            key_reads = [_project_read(key, read) for read in reads]
            for key_read, write in register.find_unrepaired_misses(key_reads):
                misses.append(StaleRead(reads_by_index[key_read.index], self._transactions[write.index]))
        return misses

    def oldest_dependency_ns(self, read: Operation) -> float:
        """Returns when the oldest write was acknowledged that the read depends on in any register."""
        relied_on = (
            register.oldest_dependency_ns(_project_read(key, read))
            for key, register in self._registers.items()
        )
        return min(relied_on, default=math.inf)


def _project_read(key: str, read: Operation) -> Operation:
    """Returns a copy of a transaction that read all keys, with only this key's value (or None) as result."""
    return msgspec.structs.replace(
        read, result={name: value for _, name, value in parse_steps(read)}.get(key)
    )


class _ListGroup(_Cumulative):
    """Lists that are appended to by transactions and read all at once. No two entries are equal."""

    def __init__(self, writes: Sequence[Operation]) -> None:
        self.acknowledged = _sort_acknowledged(writes)
        self._appended: dict[int, set[Hashable]] = {}
        for write in self.acknowledged:
            self._appended[write.index] = {value for f, _, value in write.result if f == "append"}

    def find_missed_write(self, read: Operation) -> Operation | None:
        """Returns the first transaction that ended before the read and has an entry missing, or None."""
        before = self.acknowledged[: bisect_left(self.acknowledged, float(read.start), key=get_end_ns)]
        return next(iter(self.find_missing(before, [read]).writes), None)

    def find_missing(self, writes: Sequence[Operation], reads: Sequence[Operation]) -> MissingWrites:
        """Returns the transactions that appended an entry which none of the reads shows."""
        read_entries: set[Hashable] = set()
        for read in reads:
            for _, _, entries in read.result:
                read_entries.update(entries)
        return MissingWrites([write for write in writes if not self._appended[write.index] <= read_entries])


KINDS: Final[Mapping[str, Callable[[Sequence[Operation]], KeyHistory]]] = {
    "write": _Register,
    "cas": _Register,
    "delete": _Register,
    "append": _List,
    "incr": _Counter,
    "update": _Siblings,
    "txn": _RegisterGroup,
}
"""The key types, by their write operations. Other keys are not checked."""
_MODELS: Final = {"update": "siblings", "txn": "txn"}
"""The model that these operations must name; an added workload may give them values of another shape."""
