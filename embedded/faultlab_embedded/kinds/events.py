"""events.k8s.io/v1: another view of core events."""

from __future__ import annotations

from faultlab_embedded.store.strategy import Object

_RENAMED = {
    "involvedObject": "regarding",
    "message": "note",
    "source": "deprecatedSource",
    "firstTimestamp": "deprecatedFirstTimestamp",
    "lastTimestamp": "deprecatedLastTimestamp",
    "count": "deprecatedCount",
    "reportingComponent": "reportingController",
}


class EventView:
    """Converts Events between core/v1 (stored) and events.k8s.io/v1 (served)."""

    def from_storage(self, obj: Object) -> Object:
        """Converts a stored core/v1 Event to events.k8s.io/v1."""
        renamed = {_RENAMED.get(key, key): value for key, value in obj.items()}
        return {**renamed, "apiVersion": "events.k8s.io/v1"}

    def to_storage(self, obj: Object) -> Object:
        """Converts an events.k8s.io/v1 Event to core/v1, for storage."""
        stored_names = {new: old for old, new in _RENAMED.items()}
        return {**{stored_names.get(key, key): value for key, value in obj.items()}, "apiVersion": "v1"}
