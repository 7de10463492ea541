"""Follows one key of a store through a run: its last acknowledged write and each server's last answer."""

from collections.abc import Iterator, Sequence
from typing import Final

from faultlab.history.operations import Operation
from faultlab_course.mechanism import Cell, Panel, Row, Table, make_row
from faultlab_course.real_runs.teaching import CLIENTS, Cue, FinishedRun
from faultlab_course.run import Message
from faultlab_course.texts import format_duration
from faultlab_operator.common.times import NS_PER_MS, NS_PER_S
from faultlab_operator.judge.lost_writes import find_stale_reads
from faultlab_operator.replay.values import format_value

_STORE_OPERATIONS: Final = frozenset({"read", "write", "cas", "append", "delete"})
_PLAIN_WRITES: Final = ("write", "append")
_WRITES_WITH_VALUE: Final = (*_PLAIN_WRITES, "cas")
_MAX_SHOWN_ITEMS: Final = 2


def has_store_history(run: FinishedRun) -> bool:
    """Returns whether the history has only the reads and writes that consistency models cover."""
    return all(operation.f in _STORE_OPERATIONS for operation in run.operations)


class FollowedKey:
    """Shows one key through a run: that of the clearest stale read, or of the fault's first write."""

    def __init__(self, run: FinishedRun) -> None:
        since_ns = run.fault[0] if run.fault else 0
        succeeded = (
            [operation for operation in run.operations if operation.outcome == "ok"]
            if has_store_history(run)
            else []
        )
        stale = find_stale_reads(run.operations)[1] if succeeded else []
        self._missed_write_by_read = {read.index: write for read, write in stale}
        writes = [
            operation
            for operation in succeeded
            if operation.f in _PLAIN_WRITES and operation.start > since_ns
        ]
        pairs = [
            (write, read) for read, write in stale if write.f in _PLAIN_WRITES and write.start > since_ns
        ]
        self._stale_pair = max((pair for pair in pairs if pair[0].completed), key=_rate_clarity, default=None)
        key = self._stale_pair[0].key if self._stale_pair else next((write.key for write in writes), None)
        self._operations = sorted(
            (operation for operation in succeeded if operation.key == key), key=_get_end_ns
        )
        values = [
            _format_written_value(operation)
            for operation in run.operations
            if operation.key == key and operation.f in _WRITES_WITH_VALUE
        ]
        # The load's own values, such as 0-201, mean nothing to a student. A number needs a unique value.
        is_unique = len(set(values)) == len(values)
        self._numbers = {value: number for number, value in enumerate(values, 1)} if is_unique else {}

    def iter_cues(self) -> Iterator[Cue]:
        """Yields a cue for a write, and one for the stale read that missed it, if the run has such a read."""
        if self._stale_pair is None:
            return
        write, read = self._stale_pair
        writer, reader = _get_server_name(write), _get_server_name(read)
        # The write gets no number here, because the logs beside these steps count the writes of all keys.
        yield Cue(
            _get_end_ns(write),
            f"Follow one key: {writer} says OK to a write.",
            (Message(source=writer, target=CLIENTS, label="OK"),),
        )
        client = "The same client" if write.process == read.process else "A client"
        yield Cue(
            _get_end_ns(read),
            f"{client} reads the same key at {reader}, "
            f"{_format_length(_get_end_ns(read) - _get_end_ns(write))} after the OK from {writer}, "
            "and that write is missing.",
            (Message(source=reader, target=CLIENTS, label="stale value"),),
        )

    def draw_panels(self, at_ns: int) -> list[Panel]:
        """Returns a table of the key's last write and reads up to this time; empty unless the system is a
        store.
        """
        if not self._operations:
            return []
        past = [operation for operation in self._operations if _get_end_ns(operation) <= at_ns]
        writes = [operation for operation in past if operation.is_write]
        reads = {_get_server_name(operation): operation for operation in past if not operation.is_write}
        rows = [self._build_write_row(writes, at_ns)] if writes else []
        rows += [self._build_read_row(read, at_ns) for _, read in sorted(reads.items())]
        note = "A read is stale if it lacks a write that had been acknowledged before the read began."
        if self._numbers:
            note = f"#1 is the first write to this key. {note}"
        return [
            Table(title="One key, as clients see it", note=note, columns=("", "value", ""), rows=tuple(rows))
        ]

    def _build_read_row(self, read: Operation, at_ns: int) -> Row:
        """Returns a table row with a read's server, value and age, and the write that it lacks if stale."""
        missed = self._missed_write_by_read.get(read.index)
        if self._stale_pair and read.index == self._stale_pair[1].index:
            missed = self._stale_pair[0]
        if missed is None:
            verdict = Cell(text="not stale", tone="good")
        else:
            earlier = _format_length(read.start - _get_end_ns(missed))
            lacked = self._label_value(_format_written_value(missed))
            verdict = Cell(
                text=f"stale: lacks {lacked}", detail=f"acknowledged {earlier} earlier", tone="bad"
            )
        value = _join_last_items([self._label_value(element) for element in _split_items(read.result)])
        return make_row(
            f"read at {_get_server_name(read)}", Cell(text=value, detail=_format_age(read, at_ns)), verdict
        )

    def _build_write_row(self, writes: Sequence[Operation], at_ns: int) -> Row:
        """Returns a table row with the last write's value, age and server.

        Appends list earlier values too.
        """
        last = writes[-1]
        labels = [self._label_value(_format_written_value(write)) for write in writes]
        value = _join_last_items(labels) if last.f == "append" else labels[-1]
        return make_row(
            "written", Cell(text=value, detail=_format_age(last, at_ns)), f"OK from {_get_server_name(last)}"
        )

    def _label_value(self, value: str) -> str:
        """Returns `#N` for the key's Nth written value, or the value itself if it has no number."""
        return f"#{self._numbers[value]}" if value in self._numbers else value


def _rate_clarity(pair: tuple[Operation, Operation]) -> tuple[bool, int, int]:
    """Returns a sort key by which the most convincing (write, stale read) pair is the greatest.

    A read by the writer itself is best. Next is the first read that came too late to be called a race.
    """
    write, read = pair
    return (
        write.process == read.process,
        min(_get_end_ns(read) - _get_end_ns(write), NS_PER_S),
        -_get_end_ns(read),
    )


def _format_written_value(write: Operation) -> str:
    """Formats the value that a write stored, which is the new value of a compare-and-set."""
    return format_value(write.value[-1] if write.f == "cas" else write.value).rstrip(",")


def _split_items(value: object) -> list[str]:
    """Returns the formatted items of a read's result.

    A list is one text in which each item ends with a comma.
    """
    if isinstance(value, str) and value.endswith(","):
        return [format_value(element) for element in value.split(",")[:-1]]
    return [format_value(None if value == "" else value)]


def _join_last_items(items: Sequence[str]) -> str:
    """Joins the last `_MAX_SHOWN_ITEMS` items with commas, after an ellipsis if there are more."""
    return ", ".join(["…", *items[-_MAX_SHOWN_ITEMS:]] if len(items) > _MAX_SHOWN_ITEMS else items)


def _get_server_name(operation: Operation) -> str:
    """Returns the member that the operation was last sent to, or `the system` if that is unknown."""
    return operation.last_member or "the system"


def _get_end_ns(operation: Operation) -> int:
    """Returns when the operation completed, or its start if it never did."""
    return operation.completed or operation.start


def _format_age(operation: Operation, at_ns: int) -> str:
    """Returns how long before `at_ns` the operation ended, as `just now` or `DURATION ago`."""
    return (
        "just now"
        if at_ns - _get_end_ns(operation) < NS_PER_MS
        else f"{_format_length(at_ns - _get_end_ns(operation))} ago"
    )


def _format_length(length_ns: int) -> str:
    """Formats nanoseconds as a duration for readers. A negative length counts as zero."""
    return format_duration(max(length_ns, 0) / NS_PER_MS)
