"""Histories: clients' requests and responses in Jepsen's format, one JSON object per line."""

from faultlab.history.events import Event, EventType, HistoryError, encode_event, write_events
from faultlab.history.operations import Operation, Outcome, pair_events
from faultlab.history.reading import HistoryReader, read_events

__all__ = [
    "Event",
    "EventType",
    "HistoryError",
    "HistoryReader",
    "Operation",
    "Outcome",
    "encode_event",
    "pair_events",
    "read_events",
    "write_events",
]
