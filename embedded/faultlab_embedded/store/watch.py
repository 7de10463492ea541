"""Selections of a resource's objects, and watchers that follow them."""

from dataclasses import dataclass

from faultlab_embedded.store.log import Change, ChangeLog, EventType, Record
from faultlab_embedded.store.selectors import FieldMatch, LabelMatch, parse_fields, parse_labels

WATCH_BATCH = 256
"""How many changes a watcher reads at a time."""


@dataclass(frozen=True, slots=True)
class Selection:
    """A filter on a resource's objects; None matches all."""

    namespace: str | None = None
    labels: LabelMatch | None = None
    fields: FieldMatch | None = None

    @classmethod
    def parse(cls, namespace: str | None, labels: str | None, fields: str | None) -> Selection:
        """Parses selector strings. Raises BadRequest."""
        return cls(namespace, parse_labels(labels), parse_fields(fields))

    def matches(self, record: Record) -> bool:
        """Returns whether the record passes the namespace, label and field filters."""
        return (
            (self.namespace is None or record.namespace == self.namespace)
            and (self.labels is None or self.labels(record.labels))
            and (self.fields is None or self.fields(record.namespace, record.name, record.decode))
        )


class Watcher:
    """Follows one resource's changes through one selection."""

    def __init__(self, log: ChangeLog, since: int, selection: Selection) -> None:
        self._log = log
        self._selection = selection
        self._position = log.position_after(since)
        self._woken = log.subscribe()

    def close(self) -> None:
        """Unsubscribes from the log. Idempotent."""
        self._log.unsubscribe(self._woken)

    async def next(self) -> list[tuple[EventType, Record]]:
        """Waits for and returns the next changes that match the selection, at least one.

        An object that changes into or out of the selection is reported as ADDED or DELETED. Raises Expired if
        the reader is too far behind. May be cancelled at any time without losing a change.
        """
        while True:
            self._woken.clear()
            changes = self._log.read(self._position, WATCH_BATCH)
            self._position += len(changes)
            if events := [event for change in changes if (event := self._to_event(change)) is not None]:
                return events
            if not changes:
                await self._woken.wait()

    def _to_event(self, change: Change) -> tuple[EventType, Record] | None:
        """Returns the event that this selection sees for a change, or None if it sees none.

        An object that starts to match appears as ADDED, and one that stops matching as DELETED.
        """
        matched_before = change.before is not None and self._selection.matches(change.before)
        matches_after = change.type != "DELETED" and self._selection.matches(change.record)
        if not matched_before and not matches_after:
            return None
        if not matches_after:
            return "DELETED", change.build_previous_record()
        return ("MODIFIED" if matched_before else "ADDED"), change.record
