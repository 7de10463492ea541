"""Follows one key of a store through a run: its last acknowledged write and each server's last answer."""

from collections.abc import Iterator, Sequence
from typing import Final

from faultlab.course.mechanism import Cell, Panel, Row, Table, make_row
from faultlab.course.run import Message
from faultlab.course.texts import format_duration
from faultlab.history.operations import Operation
from faultlab_operator.common.times import NS_PER_MS, NS_PER_S
from faultlab_operator.judge.lost_writes import stale_reads
from faultlab_operator.replay.values import in_words
from faultlab_operator.systems.course import CLIENTS, FinishedRun, Moment

_OF_A_STORE: Final = frozenset({"read", "write", "cas", "append", "delete"})
_STORING: Final = ("write", "append")
_WITH_A_VALUE: Final = (*_STORING, "cas")
_LAST_ITEMS: Final = 2


def is_of_a_store(run: FinishedRun) -> bool:
    """Returns whether the history has only the reads and writes that consistency models cover."""
    return all(operation.f in _OF_A_STORE for operation in run.operations)


class FollowedKey:
    """Shows one key through a run: that of the clearest stale read, or of the fault's first write."""

    def __init__(self, run: FinishedRun) -> None:
        since_ns = run.fault[0] if run.fault else 0
        succeeded = (
            [operation for operation in run.operations if operation.outcome == "ok"]
            if is_of_a_store(run)
            else []
        )
        stale = stale_reads(run.operations)[1] if succeeded else []
        self._missed = {read.index: write for read, write in stale}
        writes = [
            operation for operation in succeeded if operation.f in _STORING and operation.start > since_ns
        ]
        pairs = [(write, read) for read, write in stale if write.f in _STORING and write.start > since_ns]
        self._pair = max((pair for pair in pairs if pair[0].completed), key=_clarity, default=None)
        key = self._pair[0].key if self._pair else next((write.key for write in writes), None)
        self._operations = sorted((operation for operation in succeeded if operation.key == key), key=_ended)
        values = [
            _written(operation)
            for operation in run.operations
            if operation.key == key and operation.f in _WITH_A_VALUE
        ]
        # The load's own values, such as 0-201, mean nothing to a student. A number needs a unique value.
        is_unique = len(set(values)) == len(values)
        self._numbers = {value: number for number, value in enumerate(values, 1)} if is_unique else {}

    def moments(self) -> Iterator[Moment]:
        """Yields a cue for a write, and one for the stale read that missed it, if the run has such a read."""
        if self._pair is None:
            return
        write, read = self._pair
        value, writer, reader = self._label(_written(write)), _server(write), _server(read)
        yield Moment(
            _ended(write),
            f"Follow one key: {writer} says OK to write {value}.",
            (Message(source=writer, target=CLIENTS, label=f"OK: {value}"),),
        )
        client = "The same client" if write.process == read.process else "A client"
        yield Moment(
            _ended(read),
            f"{client} reads the same key at {reader}, {_length(_ended(read) - _ended(write))} after the OK, "
            f"and write {value} is missing.",
            (Message(source=reader, target=CLIENTS, label=f"without {value}"),),
        )

    def state(self, at_ns: int) -> list[Panel]:
        """Returns a table of the key's last write and reads up to this time; empty unless the system is a
        store.
        """
        if not self._operations:
            return []
        past = [operation for operation in self._operations if _ended(operation) <= at_ns]
        writes = [operation for operation in past if operation.is_write]
        reads = {_server(operation): operation for operation in past if not operation.is_write}
        rows = [self._write_row(writes, at_ns)] if writes else []
        rows += [self._read_row(read, at_ns) for _, read in sorted(reads.items())]
        note = "A read is stale if it lacks a write that had been acknowledged before the read began."
        if self._numbers:
            note = f"#1 is the first write to this key. {note}"
        return [
            Table(title="One key, as clients see it", note=note, columns=("", "value", ""), rows=tuple(rows))
        ]

    def _read_row(self, read: Operation, at_ns: int) -> Row:
        missed = self._missed.get(read.index)
        if self._pair and read.index == self._pair[1].index:
            missed = self._pair[0]
        if missed is None:
            verdict = Cell(text="not stale", tone="good")
        else:
            earlier = _length(read.start - _ended(missed))
            lacked = self._label(_written(missed))
            verdict = Cell(
                text=f"stale: lacks {lacked}", detail=f"acknowledged {earlier} earlier", tone="bad"
            )
        value = _last_items([self._label(element) for element in _items(read.result)])
        return make_row(
            f"read at {_server(read)}", Cell(text=value, detail=_format_age(read, at_ns)), verdict
        )

    def _write_row(self, writes: Sequence[Operation], at_ns: int) -> Row:
        last = writes[-1]
        labels = [self._label(_written(write)) for write in writes]
        value = _last_items(labels) if last.f == "append" else labels[-1]
        return make_row(
            "written", Cell(text=value, detail=_format_age(last, at_ns)), f"OK from {_server(last)}"
        )

    def _label(self, value: str) -> str:
        return f"#{self._numbers[value]}" if value in self._numbers else value


def _clarity(pair: tuple[Operation, Operation]) -> tuple[bool, int, int]:
    """Returns a sort key by which the most convincing (write, stale read) pair is the greatest.

    A read by the writer itself is best. Next is the first read that came too late to be called a race.
    """
    write, read = pair
    return write.process == read.process, min(_ended(read) - _ended(write), NS_PER_S), -_ended(read)


def _written(write: Operation) -> str:
    return in_words(write.value[-1] if write.f == "cas" else write.value).rstrip(",")


def _items(value: object) -> list[str]:
    """Returns the formatted items of a read's result.

    A list is one text in which each item ends with a comma.
    """
    if isinstance(value, str) and value.endswith(","):
        return [in_words(element) for element in value.split(",")[:-1]]
    return [in_words(None if value == "" else value)]


def _last_items(items: Sequence[str]) -> str:
    return ", ".join(["…", *items[-_LAST_ITEMS:]] if len(items) > _LAST_ITEMS else items)


def _server(operation: Operation) -> str:
    return operation.last_member or "the system"


def _ended(operation: Operation) -> int:
    return operation.completed or operation.start


def _format_age(operation: Operation, at_ns: int) -> str:
    return (
        "just now" if at_ns - _ended(operation) < NS_PER_MS else f"{_length(at_ns - _ended(operation))} ago"
    )


def _length(length_ns: int) -> str:
    return format_duration(max(length_ns, 0) / NS_PER_MS)
