"""Posts rate-limited Kubernetes Events about the lab's objects.

The same reason and message about the same object within AGGREGATE_S increments the first Event's count. An
object may have BURST Events at once, and then one every REFILL_S; further ones are dropped. The members' own
events, on which verdicts rest, do not pass through here.
"""

import logging
import secrets
import time
from collections import OrderedDict
from collections.abc import Mapping
from dataclasses import dataclass
from datetime import UTC, datetime
from typing import Any, Final, Protocol

from faultlab.masking.masker import mask_text
from faultlab_operator.errors import KubeError, LeadershipLost

log = logging.getLogger(__name__)

AGGREGATE_S: Final = 600.0
BURST: Final = 25
REFILL_S: Final = 10.0
MAX_REMEMBERED: Final = 512
"""How many Events, and how many objects' token buckets, are remembered. The oldest are forgotten."""

COMPONENT: Final = "faultlab-operator"


@dataclass(slots=True)
class _PostedEvent:
    namespace: str
    name: str
    count: int
    at: float


@dataclass(slots=True)
class _TokenBucket:
    tokens: float
    at: float


class ObjectWriter(Protocol):
    """The methods of the API client that the recorder needs."""

    async def create(self, obj: Mapping[str, Any]) -> object:
        """Creates the object at the API server."""

    async def patch(self, kind: str, namespace: str, name: str, patch: Mapping[str, Any]) -> object:
        """Applies a patch to the named object at the API server."""


class EventRecorder:
    """Posts Kubernetes Events, merging repeated ones and limiting their rate for each object."""

    def __init__(self, kube: ObjectWriter) -> None:
        self._kube = kube
        self._posted: OrderedDict[tuple[str, str, str], _PostedEvent] = OrderedDict()
        self._budgets: OrderedDict[str, _TokenBucket] = OrderedDict()

    async def record(self, involved: Mapping[str, Any], kind: str, reason: str, message: str) -> None:
        """Posts an Event, or increments the count of a recent identical one.

        Drops the Event if the object is over its limit. A failed write is only logged.
        """
        metadata = involved["metadata"]
        subject = str(metadata.get("uid") or f"{metadata.get('namespace')}/{metadata['name']}")
        if not self._take_token(subject):
            return
        now = time.monotonic()
        event_key = (subject, reason, message)
        previous = self._posted.get(event_key)
        try:
            if previous is not None and now - previous.at < AGGREGATE_S:
                previous.count += 1
                patch = {"count": previous.count, "lastTimestamp": _format_timestamp(datetime.now(UTC))}
                await self._kube.patch("Event", previous.namespace, previous.name, patch)
                return
            name = f"{metadata['name']}.{secrets.token_hex(8)}"
            namespace = metadata.get("namespace") or "default"
            await self._kube.create(_build_event(involved, name, namespace, kind, reason, message))
            _remember(self._posted, event_key, _PostedEvent(namespace, name, 1, now))
        except (KubeError, LeadershipLost) as error:
            self._posted.pop(event_key, None)
            log.info("event %s about %s was not written: %s", reason, metadata["name"], error)

    def _take_token(self, subject: str) -> bool:
        """Takes a token from the object's bucket, and returns whether one was available."""
        now = time.monotonic()
        bucket = self._budgets.get(subject) or _TokenBucket(BURST, now)
        tokens = min(BURST, bucket.tokens + (now - bucket.at) / REFILL_S)
        _remember(self._budgets, subject, _TokenBucket(max(0.0, tokens - 1), now))
        return tokens >= 1


def _remember(store: OrderedDict[Any, Any], key: Any, value: Any) -> None:
    """Stores the value, and evicts the least recently stored entries beyond `MAX_REMEMBERED`."""
    store[key] = value
    store.move_to_end(key)
    while len(store) > MAX_REMEMBERED:
        store.popitem(last=False)


def _format_timestamp(timestamp: datetime) -> str:
    """Formats a UTC time as RFC 3339 in whole seconds."""
    return timestamp.strftime("%Y-%m-%dT%H:%M:%SZ")


def _build_event(
    involved: Mapping[str, Any], name: str, namespace: str, kind: str, reason: str, message: str
) -> dict[str, Any]:
    """Returns a new Event about `involved`, of type `kind`, with its message masked and truncated."""
    metadata = involved["metadata"]
    now = datetime.now(UTC)
    return {
        "apiVersion": "v1",
        "kind": "Event",
        "metadata": {"name": name, "namespace": namespace},
        "involvedObject": {
            "apiVersion": involved.get("apiVersion", ""),
            "kind": involved.get("kind", ""),
            "name": metadata["name"],
            "namespace": namespace,
            "uid": metadata.get("uid", ""),
            "resourceVersion": metadata.get("resourceVersion", ""),
        },
        "type": kind,
        "reason": reason,
        "message": mask_text(message, "prose")[:1024],
        "count": 1,
        "firstTimestamp": _format_timestamp(now),
        "lastTimestamp": _format_timestamp(now),
        "action": reason,
        "source": {"component": COMPONENT},
        "reportingComponent": COMPONENT,
        "reportingInstance": COMPONENT,
    }
