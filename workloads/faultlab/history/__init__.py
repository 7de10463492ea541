"""Histories: clients' requests and responses in Jepsen's format, one JSON object per line.

Example:

    from pathlib import Path
    from faultlab.history import Event, pair_events, read_events, write_events

    path = Path("history.ndjson")
    write_events(path, [Event(0, "invoke", "write", "x", 1, 100), Event(0, "ok", "write", "x", 1, 250)])
    for operation in pair_events(read_events(path)):
        print(operation.describe(), operation.outcome)
"""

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
