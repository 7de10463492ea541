"""API server request and error formats, independent of the HTTP client."""

import json
from typing import Any, Final

Document = dict[str, Any]

APPLY: Final = "application/apply-patch+yaml"
"""Server-side apply; JSON is YAML."""
MERGE: Final = "application/merge-patch+json"


def build_path(
    api_version: str,
    plural: str,
    namespace: str | None = None,
    name: str | None = None,
    subresource: str | None = None,
) -> str:
    """Builds the Kubernetes API's URL path of a collection, object or subresource.

    `api_version` is as in manifests, such as `v1` or `apps/v1`.
    """
    parts = ["/apis" if "/" in api_version else "/api", api_version]
    if namespace:
        parts += ["namespaces", namespace]
    parts.append(plural)
    parts += [part for part in (name, subresource) if part]
    return "/".join(parts)


def delete_options(uid: str | None = None, grace_seconds: int | None = None) -> Document:
    """Returns the request body that deletes an object, and its children in the background.

    With `uid`, only the object that has this uid is deleted.
    """
    options: Document = {"apiVersion": "v1", "kind": "DeleteOptions", "propagationPolicy": "Background"}
    if uid is not None:
        options["preconditions"] = {"uid": uid}
    if grace_seconds is not None:
        options["gracePeriodSeconds"] = grace_seconds
    return options


def parse_status(body: str) -> Document:
    """Parses the Status document in the body of an error response.

    If the body is not JSON, as from a proxy or from a pod behind one, the result only has a message.
    """
    try:
        document = json.loads(body)
    except ValueError:
        return {"message": body.strip()[:500]}
    return document if isinstance(document, dict) else {}
