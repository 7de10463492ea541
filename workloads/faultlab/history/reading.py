"""Reads histories in all supported formats; docs/histories.md has the whole format.

Lines in the form that `encode_event` writes are decoded directly. Any other line (with a key that is a number
or missing, without times, in EDN) is first parsed into a record, which is then converted to an event.
"""

import io
import json
import re
from bisect import bisect_right
from collections.abc import Iterable, Iterator
from itertools import pairwise
from pathlib import Path
from typing import Any

import msgspec

from faultlab.history import limits
from faultlab.history.events import Event, HistoryError, ImpliedInvocation
from faultlab.history.formats import (
    build_ambiguous_key_error,
    build_event_error,
    choose_parser,
    describe_invalid_utf8,
    iter_numbered_lines,
    parse_edn_records,
)
from faultlab.history.operations import NEMESIS
from faultlab.history.source import DECOMPRESSION_ERRORS, open_plain
from faultlab.history.steps import list_keys
from faultlab.history.transactions import ImpliedRecord, ShortFormExpander

_decoder = msgspec.json.Decoder(Event)
_TYPES = ("invoke", "ok", "fail", "info")
_CLOCKS = {int: "whole nanoseconds", float: "seconds with a decimal point", type(None): "missing"}
_NS = 1_000_000_000
_LAST_COMMA = re.compile(rb'("[^"\\]*(?:\\.[^"\\]*)*"?)|,(?=\s*[}\]])')


class HistoryReader:
    """Reads a file's events in order and tracks their line numbers. If `path` is None, it reads standard
    input.

        from pathlib import Path
        from faultlab.history import HistoryReader

        reader = HistoryReader(Path("history.ndjson"))
        for number, event in enumerate(reader, start=1):
            print(f"line {reader.line_of(number)}: {event.type} {event.f}")

    Iterating raises HistoryError, with file and line, for anything that is not an event, and OSError if the
    file cannot be read.
    """

    def __init__(self, path: Path | None) -> None:
        self.name = "standard input" if path is None else str(path)
        self.has_success = False
        """Whether an operation that was read so far has succeeded, and has shown something of the state."""
        self._path = path
        self._shifts = [(0, 0)]
        """Pairs of an event's number and the offset from event numbers to line numbers from that event on."""
        self._keys: set[str | None] = set()
        self._numbered_keys: set[str | None] = set()
        """Keys that are not strings in the file; none may collide with a string key."""
        self._step_keys: dict[tuple[str, str], bool] = {}
        """Maps each key in a transaction's steps to whether it is a string in the file."""
        self._clock: type | None = None
        """The type of the clients' timestamps, once one has been read."""
        self._last_time = 0

    def line_of(self, event: int) -> int:
        """Returns the line number of an event that has been read, given the event's number."""
        return event + self._shifts[bisect_right(self._shifts, event, key=lambda shift: shift[0]) - 1][1]

    def __iter__(self) -> Iterator[Event]:
        try:
            with open_plain(self._path) as stream:
                shift = 0
                count = 0
                implied = False
                for line, event in self._parse_events(stream):
                    count += not implied
                    implied = type(event) is ImpliedInvocation
                    if type(event.value) is list and event.key is None and event.process != NEMESIS:
                        self._check_steps(line, event.value)
                    if abs(event.time) + event.uncertainty_ns > limits.MAX_TIME_NS:
                        raise build_event_error(line, limits.TIME_OUT_OF_RANGE)
                    if line - count != shift:
                        shift = line - count
                        self._shifts.append((count, shift))
                    if not self.has_success:
                        self.has_success = _is_observation(event)
                    yield event
        except DECOMPRESSION_ERRORS as error:
            raise HistoryError(f"{self.name}: the compressed file is cut off or damaged: {error}") from error
        except HistoryError as error:
            separator = ", " if str(error).startswith("line ") else ": "
            raise HistoryError(f"{self.name}{separator}{error}") from error

    def _parse_events(self, stream: io.BufferedReader) -> Iterator[tuple[int, Event]]:
        """Yields each event with its line number, in whichever format the stream's beginning shows."""
        read = choose_parser(stream.peek())
        if read is None:
            yield from self._parse_json_lines(stream)
        elif read is parse_edn_records:
            yield from _sort_by_index(
                (line, self._convert_record(line, record), record.get("index"))
                for line, record in read(stream)
            )
        else:
            for line, record in read(stream):
                yield line, self._convert_record(line, record)

    def _parse_json_lines(self, stream: io.BufferedReader) -> Iterator[tuple[int, Event]]:
        """Yields each event of JSON lines with its line number.

        Lines that the fast, strict decoder refuses are parsed leniently.
        """
        decode = _decoder.decode
        keys = self._keys
        short_forms = ShortFormExpander()
        for number, line in iter_numbered_lines(stream):
            if len(line) > 2 * limits.MAX_DEPTH and limits.is_too_deep(line):
                raise build_event_error(number, limits.TOO_DEEP)
            try:
                event = decode(line)
            except (msgspec.DecodeError, UnicodeDecodeError) as error:
                if line.strip():
                    for record in short_forms.expand(_parse_lenient_line(number, line, error)):
                        yield number, self._convert_record(number, record)
                continue
            if self._clock is not int:
                self._check_clock(number, event.time)
            if event.key in self._numbered_keys:
                raise build_ambiguous_key_error(number, event.key, event.key)
            keys.add(event.key)
            short_forms.has_invocations = True
            yield number, event

    def _convert_record(self, line: int, record: dict[str, Any]) -> Event:
        """Validates a record and converts it to an event. Raises HistoryError."""
        try:
            msgspec.json.encode(record)
        except UnicodeEncodeError as invalid:
            raise build_event_error(
                line, "a string has half a surrogate pair, which is not Unicode"
            ) from invalid
        process, kind, f = (record.get(name) for name in ("process", "type", "f"))
        if isinstance(process, float) and process.is_integer():
            process = int(process)  # pandas writes floats if a column has gaps
        if isinstance(process, bool) or not isinstance(process, int | str):
            raise _build_field_error(line, record, "process", "the number or name of the client, as in 3")
        if kind not in _TYPES:
            raise _build_field_error(line, record, "type", "invoke, ok, fail or info")
        if not isinstance(f, str):
            raise _build_field_error(line, record, "f", "what the operation does, as in read")
        error = record.get("error")
        event = {
            "key": None, "value": None, **record, "process": process,
            "time": self._normalize_time(line, process, record.get("time")),
            "error": error if error is None or isinstance(error, str) else _as_json(error),
        }  # fmt: skip
        event["key"] = self._normalize_key(line, event["key"])
        try:
            return msgspec.convert(event, ImpliedInvocation if type(record) is ImpliedRecord else Event)
        except msgspec.ValidationError as refused:
            raise build_event_error(line, str(refused)) from refused

    def _normalize_key(self, line: int, key: Any) -> str | None:
        """Returns None or a string key unchanged, and any other key as its JSON text.

        Raises HistoryError if one key is written both as a string and otherwise.
        """
        if key is None or isinstance(key, str):
            if key in self._numbered_keys:
                raise build_ambiguous_key_error(line, key, key)
            self._keys.add(key)
            return key
        text = _as_json(key)
        if text in self._keys:
            raise build_ambiguous_key_error(line, text, text)
        self._numbered_keys.add(text)
        return text

    def _check_steps(self, line: int, value: list[Any]) -> None:
        """Raises HistoryError if the steps of transactions spell a key both as text and as a number."""
        for role, key in list_keys(value):
            is_text = type(key) is str
            if self._step_keys.setdefault((role, str(key)), is_text) != is_text:
                raise build_ambiguous_key_error(line, str(key), str(key))

    def _normalize_time(self, line: int, process: int | str, time: Any) -> int:
        """Returns a record's time in nanoseconds; a float counts as seconds.

        In a history without times, the order of lines gives the times. Raises HistoryError for an invalid
        time.
        """
        if time is None and process == NEMESIS:
            return self._last_time
        if isinstance(time, str) and time.isdecimal():
            if len(time) > len(str(limits.MAX_TIME_NS)):
                raise build_event_error(line, limits.TIME_OUT_OF_RANGE)
            time = int(time)  # JavaScript writes integers beyond 2 ** 53 as strings
        if isinstance(time, bool) or not isinstance(time, int | float | None):
            raise _build_field_error(line, {"time": time}, "time", "nanoseconds as a whole number")
        if time is not None and abs(time) > limits.MAX_TIME_NS:
            raise build_event_error(line, limits.TIME_OUT_OF_RANGE)
        self._check_clock(line, time)
        if time is None:
            self._last_time += 1
        else:
            self._last_time = time if isinstance(time, int) else round(time * _NS)
        return self._last_time

    def _check_clock(self, line: int, time: float | None) -> None:
        """Raises HistoryError unless the time has the first event's form: whole, decimal or missing."""
        if self._clock is None:
            self._clock = type(time)
        elif self._clock is not type(time):
            now = _CLOCKS[type(time)]
            before = _CLOCKS[self._clock]
            raise build_event_error(
                line, f'"time" is {now}, and was {before} before; write whole nanoseconds'
            )


def read_events(path: Path) -> Iterator[Event]:
    """Reads a file's events in order, from JSON lines or any other supported format.

    Raises HistoryError with file and line number where something is not an event.
    """
    return iter(HistoryReader(path))


def _parse_lenient_line(
    number: int, line: bytes, error: msgspec.DecodeError | UnicodeDecodeError
) -> dict[str, Any]:
    """Parses the JSON object on a line that the strict decoder rejected with `error`.

    Allows trailing commas, and raises HistoryError if the line is still no object.
    """
    text = line.strip().rstrip(b", \t")
    try:
        text.decode()  # Otherwise a file in UTF-16 would be reported as malformed JSON.
        if isinstance(error, msgspec.ValidationError):
            record = msgspec.json.decode(text)
        else:
            # Strings are matched first, so that no comma inside one is taken.
            record = msgspec.json.decode(_LAST_COMMA.sub(lambda match: match[1] or b"", text))
    except msgspec.DecodeError as malformed:
        if "out of range" in str(malformed):
            raise build_event_error(number, limits.TOO_MANY_DIGITS) from error
        if not text.endswith(b"}") and text.startswith(b"{"):
            why = f"the line ends inside an object ({malformed}); if the recording was cut off, leave it out"
            raise build_event_error(number, why) from error
        raise build_event_error(number, f"{malformed} in {text[:80].decode(errors='replace')!r}") from error
    except UnicodeDecodeError as malformed:
        raise build_event_error(number, describe_invalid_utf8(malformed.object[malformed.start])) from error
    if not isinstance(record, dict):
        raise build_event_error(
            number, f"found {_as_json(record)[:80]}; write one JSON object for each event"
        )
    return record


def _build_field_error(line: int, record: dict[str, Any], name: str, expected: str) -> HistoryError:
    """Returns the error for a missing or invalid field, which says what to write instead."""
    found = f'"{name}" is {_as_json(record[name])[:80]}' if name in record else f'there is no "{name}"'
    return build_event_error(line, f"{found}; write {expected}")


def _is_observation(event: Event) -> bool:
    """Returns whether an event completes an operation that is neither a blind write nor a read of nothing."""
    if event.type != "ok" or event.process == "nemesis" or event.f in ("write", "put", "append"):
        return False
    return event.value is not None or event.f not in ("read", "get")


def _as_json(value: Any) -> str:
    """Returns the value as compact JSON with sorted keys."""
    return json.dumps(value, ensure_ascii=False, separators=(",", ":"), sort_keys=True)


def _sort_by_index(entries: Iterable[tuple[int, Event, Any]]) -> list[tuple[int, Event]]:
    """Maps (line, event, index) to (line, event), sorted by index and with strictly increasing times.

    Jepsen's checkers take the order of events from the index. `:time` is measured separately, and can run
    backwards from one index to the next.

    Times are raised as little as possible. Nothing changes unless each client event has its own index.
    """
    records = list(entries)
    indexes = [index for _, event, index in records if event.process != NEMESIS]
    if all(isinstance(index, int) for index in indexes) and len(set(indexes)) == len(indexes):
        records.sort(key=lambda entry: entry[2] if isinstance(entry[2], int) else -1)
        for before, event in pairwise(event for _, event, _ in records if event.process != NEMESIS):
            event.time = max(event.time, before.time + 1)
    return [(line, event) for line, event, _ in records]
