"""Finds the messages that carry a value of a set. Their bodies have the user's own format.

A small integer turns up by chance, as a count of hops or in a vector clock. So a field is believed to carry a
value only if it also carries most of a sample of the other values.
"""

from collections.abc import Iterator, Mapping, Sequence
from typing import Any, Final, NamedTuple

import msgspec

from faultlab.history import Operation
from faultlab.sim.loop import MS
from faultlab_course.maelstrom.record import Record
from faultlab_course.maelstrom.router.journal import ARRIVED, Message

_PROMPT_NS: Final = 50 * MS
_VALUES_COMPARED: Final = 7
_CLIENTS_FIELDS: Final = ("message", "element")


class CarryingMessages(NamedTuple):
    """The messages that carried one value."""

    messages: Sequence[Message]
    ambiguous: bool
    """Whether further messages have its number, but perhaps by chance."""


class _Field(NamedTuple):
    name: str
    is_collection: bool


class CarrierSearch:
    """Searches the messages of one run."""

    def __init__(self, record: Record, adds: Mapping[int, Sequence[Operation]]) -> None:
        """`adds` maps each value to its adds that may have happened, in order of time."""
        self._record = record
        self._adds = adds
        self._field_has_value: dict[tuple[_Field, int], bool] = {}

    def find(self, value: int) -> CarryingMessages:
        """Returns the messages between servers that carry the value in a field in which most other values
        appear too. The result is marked as ambiguous if the number also occurs in other messages.
        """
        until_ns = self._record.journal.full_at_ns or self._record.end_ns
        others = [other for other, adds in self._adds.items() if other != value and adds[0].start < until_ns]
        sample = sample_evenly(others, _VALUES_COMPARED)
        messages: list[Message] = []
        ambiguous = False
        for message, fields in self._find_sightings(value):
            if any(self._carries_most(field, sample) for field in fields):
                messages.append(message)
            else:
                ambiguous = True
        return CarryingMessages(messages, ambiguous)

    def _carries_most(self, field: _Field, values: Sequence[int]) -> bool:
        """Returns whether more than half of the values appear in this field of some message."""
        for value in values:
            if (field, value) not in self._field_has_value:
                self._field_has_value[field, value] = any(
                    field in fields for _, fields in self._find_sightings(value)
                )
        return sum(self._field_has_value[field, value] for value in values) > len(values) / 2

    def _find_sightings(self, value: int) -> Iterator[tuple[Message, set[_Field]]]:
        """Yields the messages that have the number, from a sender who could know it, with its fields.

        A heartbeat's counter passes every number in time. So a lone integer counts only in a field that the
        client used, or in which the first node promptly passed it on.
        """
        record = self._record
        adds = self._adds[value]
        digits = b"%d" % value
        known_since_ns = {add.member: add.start - MS for add in reversed(adds)}
        lone_names = set(_CLIENTS_FIELDS)
        for message in record.journal.messages:
            if digits not in message.body or message.dest.startswith("c"):
                continue
            if message.sent_ns < known_since_ns.get(message.origin, record.end_ns + 1):
                continue
            fields = _find_fields_with(message.body, value)
            if message.origin == adds[0].member and message.sent_ns < adds[0].start + _PROMPT_NS:
                lone_names |= {field.name for field in fields if not field.is_collection}
            if not (fields := {field for field in fields if field.is_collection or field.name in lone_names}):
                continue
            if message.fate == ARRIVED:
                known_since_ns[message.dest] = min(
                    message.ended_ns, known_since_ns.get(message.dest, message.ended_ns)
                )
            yield message, fields


def sample_evenly(values: Sequence[int], count: int) -> Sequence[int]:
    """Returns at most `count` evenly spaced values, including the first and the last."""
    if len(values) <= count:
        return values
    return [values[step * (len(values) - 1) // (count - 1)] for step in range(count)]


def _find_fields_with(body: bytes, number: int) -> set[_Field]:
    """Returns the fields whose value is the number, or that contain it as an item or a key at any depth."""
    try:
        todo: list[tuple[str, Any]] = [("", msgspec.json.decode(body))]
    except ValueError, RecursionError:
        return set()
    found: set[_Field] = set()
    while todo:
        outermost, value = todo.pop()
        if (number if isinstance(value, list) else str(number)) in value:
            found.add(_Field(outermost, is_collection=True))
        children = value.items() if isinstance(value, dict) else (("", element) for element in value)
        for name, child in children:
            if isinstance(child, list | dict):
                todo.append((outermost or name, child))
            elif child == number and name not in ("", "msg_id", "in_reply_to"):
                found.add(_Field(name, is_collection=False))
    return found
