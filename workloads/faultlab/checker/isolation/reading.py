"""Indexes a file of transactions without making events and operations of it, which is several times faster.

It takes only the regular case: JSON lines with whole numbers or strings as keys and values. For anything
else, malformed histories included, it gives up, and the general reader starts again and decides.
"""

from functools import cache
from itertools import islice
from pathlib import Path
from typing import Any, Literal

import msgspec

from faultlab.checker.isolation.transactions import Transactions
from faultlab.history import limits
from faultlab.history.events import Event, EventType, HistoryError
from faultlab.history.formats import iter_numbered_lines
from faultlab.history.gaps import GAP
from faultlab.history.operations import NEMESIS, Operation, pair_events
from faultlab.history.source import DECOMPRESSION_ERRORS, open_plain


class _Line(msgspec.Struct, rename="camel", gc=False):
    process: int
    type: EventType
    f: Literal["txn"]
    value: list[tuple[Literal["r", "w", "append"], int | str, int | str | list[int | str] | None]]
    time: int
    session: int | str | None = None
    key: None = None
    uncertainty_ns: Literal[0] = 0


class _Process(msgspec.Struct):
    process: int | str
    f: Any = None


def is_too_long(path: Path) -> bool:
    """Whether a file begins with more JSON lines of events than the limit. Raises OSError.

    This takes a fraction of the time of reading them, and no memory. False leaves the question open.
    """
    if not path.is_file():
        return False
    max_events = limits.MAX_EVENTS_IN_MEMORY
    try:
        with open_plain(path) as stream:
            if next(islice(iter_numbered_lines(stream), max_events, None), None) is None:
                return False
        decode = msgspec.json.Decoder(_Process).decode
        with open_plain(path) as stream:
            for _, text in islice(iter_numbered_lines(stream), max_events + 1):
                decode(text)
    except (msgspec.DecodeError, HistoryError, ValueError, RecursionError, *DECOMPRESSION_ERRORS):
        return False
    return True


def read_regular_file(path: Path) -> Transactions | None:
    """Returns the transactions of a file, or None if it needs the general reader, as a pipe or a malformed or
    unusual history does. Raises OSError.
    """
    if not path.is_file():
        return None  # a pipe cannot be read twice
    try:
        transactions = _read_transactions(path)
    except (
        msgspec.DecodeError,
        HistoryError,
        LookupError,
        TypeError,
        ValueError,
        RecursionError,
        *DECOMPRESSION_ERRORS,
    ):
        return None
    keys = transactions.keys
    has_list_in_register = any(key.function == "w" and (key.readers or key.strays) for key in keys)
    two_spellings = len({key.name for key in keys}) < len(keys)
    return None if has_list_in_register or two_spellings else transactions


def _read_transactions(path: Path) -> Transactions:
    """Indexes a file of JSON lines, and decodes an `Operation` only on demand.

    Raises HistoryError if a process's events are out of turn.
    """
    texts: list[tuple[bytes, bytes | None]] = []

    @cache
    def decode_operation(number: int) -> Operation:
        events = [_decode_event(text) for text in texts[number] if text]
        index = transactions.invocations[number]
        completion = transactions.completions[number]
        return msgspec.structs.replace(
            pair_events(events)[0], index=index, completion=completion if len(events) > 1 else None
        )

    def add(index: int, invoke: _Line, number: int, completion_line: _Line) -> None:
        outcome = "info" if completion_line is invoke else completion_line.type
        transactions.add(outcome, completion_line.value if outcome == "ok" else invoke.value)
        transactions.sessions.append(invoke.process if invoke.session is None else invoke.session)
        transactions.starts.append(invoke.time)
        transactions.ends.append(invoke.time if outcome == "info" else completion_line.time)
        transactions.invocations.append(index)
        transactions.completions.append(number)

    transactions = Transactions(decode_operation)
    decode = msgspec.json.Decoder(_Line).decode
    opened: dict[int, tuple[int, _Line, bytes]] = {}
    earliest: dict[int, int] = {}
    with open_plain(path) as stream:
        for number, text in iter_numbered_lines(stream):
            try:
                line = decode(text)
            except msgspec.ValidationError:
                other = msgspec.json.decode(text, type=_Process)
                if other.process != NEMESIS or other.f == GAP:
                    raise
                continue
            process = line.process
            if not earliest.get(process, 0) <= line.time <= limits.MAX_TIME_NS:
                raise HistoryError("out of turn")
            earliest[process] = limits.MAX_TIME_NS + 1 if line.type == "info" else line.time
            if line.type != "invoke":
                index, invoke, first = opened.pop(process)
                texts.append((first, text))
                add(index, invoke, number, line)
            elif process in opened:
                raise HistoryError("out of turn")
            else:
                opened[process] = number, line, text
    for index, invoke, first in opened.values():
        texts.append((first, None))
        add(index, invoke, index, invoke)
    return transactions


def _decode_event(text: bytes) -> Event:
    """Decodes a JSON line into an event with only the basic fields, the session, member and error."""
    record: dict[str, Any] = msgspec.json.decode(text)
    notes = {name: record[name] for name in ("member", "error") if isinstance(record.get(name), str)}
    fields = [record.get(name) for name in ("process", "type", "f", "key", "value", "time")]
    return msgspec.convert(
        dict(zip(Event.__struct_fields__, fields, strict=False), session=record.get("session"), **notes),
        Event,
    )
