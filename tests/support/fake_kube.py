"""A stand-in for the operator's API client."""

import itertools
from collections.abc import Mapping
from typing import Any

from faultlab_kube.merge_patch import apply_merge_patch, compute_merge_patch
from faultlab_operator.common.times import format_time
from faultlab_operator.core import Cache, SystemClock
from faultlab_operator.errors import NotFound

_versions = itertools.count(1)


class CachedKube:
    """Writes straight into the cache, as the API server's answers would."""

    def __init__(self, cache: Cache) -> None:
        self.cache = cache
        self.deleted: list[tuple[str, str]] = []

    async def get(self, kind: str, namespace: str, name: str) -> Mapping[str, Any]:
        if found := self.cache.get(kind, namespace, name):
            return found
        raise NotFound(404, "NotFound", f"no {kind} {name}")

    async def apply(self, obj: Mapping[str, Any], **_: Any) -> dict[str, Any]:
        metadata = obj["metadata"]
        known = self.cache.get(obj["kind"], metadata["namespace"], metadata["name"]) or {}
        return self.put({**known, **obj, "metadata": {**known.get("metadata", {}), **metadata}})

    async def patch(
        self, kind: str, namespace: str, name: str, patch: Mapping[str, Any], **_: Any
    ) -> dict[str, Any]:
        known = self.cache.get(kind, namespace, name)
        assert known is not None
        return self.put(apply_merge_patch(known, patch))

    async def patch_status(
        self, kind: str, namespace: str, name: str, status: Mapping[str, Any], *, uid: str
    ) -> bool:
        known = self.cache.get(kind, namespace, name)
        if (
            known is None
            or known["metadata"]["uid"] != uid
            or not compute_merge_patch(known.get("status") or {}, status)
        ):
            return False
        self.put({**known, "status": dict(status)})
        return True

    async def delete(self, kind: str, namespace: str, name: str, **_: Any) -> bool:
        known = self.cache.get(kind, namespace, name)
        if known is None:
            return False
        self.deleted.append((kind, name))
        self.cache.drop(known)
        return True

    def put(self, obj: dict[str, Any]) -> dict[str, Any]:
        metadata = obj["metadata"]
        version = next(_versions)
        obj = {
            **obj,
            "metadata": {
                "uid": f"uid-{version}",
                "generation": 1,
                "creationTimestamp": format_time(SystemClock().now()),
                **metadata,
                "resourceVersion": str(version),
            },
        }
        self.cache.put(obj)
        return obj
