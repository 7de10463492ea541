"""API server request and error formats, independent of the HTTP client."""

import json
from typing import Any, Final

Document = dict[str, Any]

APPLY: Final = "application/apply-patch+yaml"
"""Server-side apply; JSON is YAML."""
MERGE: Final = "application/merge-patch+json"


def path(
    api_version: str,
    plural: str,
    namespace: str | None = None,
    name: str | None = None,
    subresource: str | None = None,
) -> str:
    """Builds the path of a collection, object or subresource. `api_version` as in manifests: `v1`,
    `apps/v1`."""
    parts = ["/apis" if "/" in api_version else "/api", api_version]
    if namespace:
        parts += ["namespaces", namespace]
    parts.append(plural)
    parts += [part for part in (name, subresource) if part]
    return "/".join(parts)


def deletion(uid: str | None = None, grace_seconds: int | None = None) -> Document:
    """The body that deletes an object, and its children in the background. Where a uid is named, only the
    object that has it."""
    options: Document = {"apiVersion": "v1", "kind": "DeleteOptions", "propagationPolicy": "Background"}
    if uid is not None:
        options["preconditions"] = {"uid": uid}
    if grace_seconds is not None:
        options["gracePeriodSeconds"] = grace_seconds
    return options


def refusal(body: str) -> Document:
    """The Status document that a server refuses with. Has but a message where the answer is no such document,
    as from a proxy or from a pod behind one."""
    try:
        document = json.loads(body)
    except ValueError:
        return {"message": body.strip()[:500]}
    return document if isinstance(document, dict) else {}
