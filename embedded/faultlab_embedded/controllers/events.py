"""Deletes Events after an hour, and the oldest ones beyond 5,000."""

import asyncio
from contextlib import suppress
from datetime import UTC, datetime, timedelta

from faultlab_embedded.schema.times import format_time
from faultlab_embedded.store.errors import ApiError
from faultlab_embedded.store.registry import Registry
from faultlab_kube.objects import Object

LIFETIME = timedelta(hours=1)
MAX_EVENTS = 5000
_SWEEP_INTERVAL_S = 30.0


async def sweep_events(registry: Registry) -> None:
    """Deletes expired and surplus Events periodically until cancelled."""
    while True:
        sweep_once(registry, datetime.now(UTC))
        await asyncio.sleep(_SWEEP_INTERVAL_S)


def sweep_once(registry: Registry, at: datetime) -> None:
    """Deletes the Events that are older than LIFETIME at time `at`, and the oldest beyond MAX_EVENTS."""
    cutoff = format_time(at - LIFETIME)
    events = sorted(registry.list("events"), key=_get_last_timestamp)
    expired_count = sum(_get_last_timestamp(event) < cutoff for event in events)
    for event in events[: max(expired_count, len(events) - MAX_EVENTS)]:
        with suppress(ApiError):
            registry.delete("events", event["metadata"]["namespace"], event["metadata"]["name"])


def _get_last_timestamp(event: Object) -> str:
    """Returns when an Event last occurred, as text that sorts by time.

    Series and events.k8s.io Events keep that time in different fields.
    """
    series = (event.get("series") or {}).get("lastObservedTime")
    timestamp = series or event.get("lastTimestamp") or event.get("eventTime")
    return str(timestamp or event["metadata"].get("creationTimestamp") or "")
