"""The key that identifies an object to a reconciler: kind, namespace and name."""

from collections.abc import Mapping
from typing import Any, NamedTuple


class Key(NamedTuple):
    """Identifies one object. `kind` is written as in manifests, such as `LoadTest`."""

    kind: str
    namespace: str
    name: str

    def __str__(self) -> str:
        return f"{self.kind} {self.namespace}/{self.name}"


def get_object_key(obj: Mapping[str, Any]) -> Key:
    """Returns the key of an object in the API server's JSON form."""
    metadata = obj["metadata"]
    return Key(obj["kind"], metadata.get("namespace", ""), metadata["name"])
