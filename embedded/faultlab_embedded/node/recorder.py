"""Records the Events of the node and the controllers; a repeated Event increments its count."""

import logging
import secrets
from collections import OrderedDict

from faultlab_embedded.schema.times import now_rfc3339
from faultlab_embedded.store.errors import ApiError, NotFound
from faultlab_embedded.store.registry import Registry
from faultlab_kube.objects import Object

_MAX_CACHED_EVENTS = 1024
_MAX_MESSAGE = 1024
log = logging.getLogger(__name__)


class EventRecorder:
    """Writes Events for one component. An Event that cannot be stored is logged and dropped."""

    def __init__(self, registry: Registry, component: str, host: str = "") -> None:
        self._registry = registry
        self._source = {"component": component, **({"host": host} if host else {})}
        self._event_names: OrderedDict[tuple[str, ...], str] = OrderedDict()

    def normal(self, obj: Object, reason: str, message: str, field_path: str = "") -> None:
        """Records an Event of type Normal about an object."""
        self._record(obj, "Normal", reason, message, field_path)

    def warning(self, obj: Object, reason: str, message: str, field_path: str = "") -> None:
        """Records an Event of type Warning about an object."""
        self._record(obj, "Warning", reason, message, field_path)

    def _record(self, obj: Object, kind: str, reason: str, message: str, field_path: str) -> None:
        """Creates an Event about the object, or increments the count of an identical earlier Event."""
        meta = obj["metadata"]
        namespace = meta.get("namespace") or "default"
        message = message[:_MAX_MESSAGE]
        key = (namespace, str(meta.get("uid")), kind, reason, message, field_path)
        try:
            if key in self._event_names and self._repeat(namespace, self._event_names[key]):
                return
            self._event_names[key] = self._create(obj, namespace, kind, reason, message, field_path)
        except ApiError as error:
            log.info("event %s of %s/%s dropped: %s", reason, namespace, meta["name"], error)
        if len(self._event_names) > _MAX_CACHED_EVENTS:
            self._event_names.popitem(last=False)

    def _repeat(self, namespace: str, name: str) -> bool:
        """Increments the count of an existing Event. Returns False if the Event no longer exists."""
        try:
            event = self._registry.get("events", namespace, name)
        except NotFound:
            return False
        change = {"count": int(event.get("count") or 1) + 1, "lastTimestamp": now_rfc3339()}
        self._registry.patch("events", namespace, name, change)
        return True

    def _create(
        self, obj: Object, namespace: str, kind: str, reason: str, message: str, field_path: str
    ) -> str:
        """Stores a new Event of the type `kind` about `obj`, and returns the Event's name."""
        meta = obj["metadata"]
        involved = {
            "apiVersion": obj.get("apiVersion", "v1"),
            "kind": obj.get("kind", "Pod"),
            "name": meta["name"],
            "uid": meta.get("uid", ""),
            "resourceVersion": meta.get("resourceVersion", ""),
        }
        if meta.get("namespace"):
            involved["namespace"] = meta["namespace"]
        if field_path:
            involved["fieldPath"] = field_path
        name = f"{meta['name']}.{secrets.token_hex(8)}"
        self._registry.create(
            "events",
            {
                "apiVersion": "v1",
                "kind": "Event",
                "metadata": {"name": name, "namespace": namespace},
                "involvedObject": involved,
                "type": kind,
                "reason": reason,
                "message": message,
                "count": 1,
                "firstTimestamp": now_rfc3339(),
                "lastTimestamp": now_rfc3339(),
                "source": self._source,
                "reportingComponent": self._source["component"],
                "reportingInstance": self._source.get("host", ""),
            },
        )
        return name
