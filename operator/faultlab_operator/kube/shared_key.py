"""Secrets that hold one random key, which the operator creates once and never overwrites."""

import base64
import contextlib
import logging
import secrets
from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, Final

from faultlab_operator.errors import Conflict, NotFound, SecretUnusable

if TYPE_CHECKING:
    from faultlab_operator.kube.client import KubeClient

log = logging.getLogger(__name__)

FIELD: Final = "key"
MIN_KEY_BYTES: Final = 16
"""The minimum length in bytes, which the key's consumers also enforce."""
RANDOM_BYTES: Final = 32


async def establish_key(kube: KubeClient, namespace: str, name: str, size: int = RANDOM_BYTES) -> str:
    """Returns the key in a Secret of the lab, which is first created with `size` random bytes if missing.

    Raises SecretUnusable or KubeError.
    """
    labels = {"app.kubernetes.io/part-of": "faultlab", "app.kubernetes.io/managed-by": "faultlab"}
    metadata = {"name": name, "namespace": namespace, "labels": labels}
    return require_key_text(await establish_secret(kube, metadata, size))


async def establish_secret(
    kube: KubeClient, metadata: dict[str, Any], size: int = RANDOM_BYTES
) -> dict[str, Any]:
    """Returns the Secret that `metadata` names. A missing one is created, with a key of `size` random bytes.

    Raises KubeError.
    """
    namespace = metadata["namespace"]
    name = metadata["name"]
    with contextlib.suppress(NotFound):
        return await kube.get("Secret", namespace, name)
    with contextlib.suppress(Conflict):  # Another process was faster.
        await kube.create(build_key_secret(metadata, size))
        log.info("created Secret %s/%s", namespace, name)
    return await kube.get("Secret", namespace, name)


def require_key_text(secret: Mapping[str, Any]) -> str:
    """Returns the key in a Secret of the lab. Raises SecretUnusable, which says how to replace the Secret."""
    key = extract_key_text(secret)
    if key is not None:
        return key
    namespace = secret["metadata"]["namespace"]
    name = secret["metadata"]["name"]
    problem = describe_secret_problem(secret, "printable ASCII characters")
    raise SecretUnusable(
        f"Secret {namespace}/{name} {problem}, and the operator does not overwrite it: delete it "
        f"(`kubectl -n {namespace} delete secret {name}`), and then the operator's and the agents' pods"
    )


def build_key_secret(metadata: dict[str, Any], size: int = RANDOM_BYTES) -> dict[str, Any]:
    """Returns the manifest of a Secret with a new random key of printable characters."""
    data = {FIELD: base64.b64encode(secrets.token_hex(size).encode()).decode()}
    return {"apiVersion": "v1", "kind": "Secret", "metadata": metadata, "type": "Opaque", "data": data}


def extract_key_bytes(secret: Mapping[str, Any]) -> bytes | None:
    """Returns the Secret's key exactly as a mounted file shows it, or None if it is missing or too short."""
    try:
        key = base64.b64decode((secret.get("data") or {}).get(FIELD) or "", validate=True)
    except ValueError:
        return None
    return key if len(key) >= MIN_KEY_BYTES else None


def extract_key_text(secret: Mapping[str, Any]) -> str | None:
    """Returns the Secret's key as text for an HTTP header, or None if it is not usable as such."""
    try:
        key = (extract_key_bytes(secret) or b"").decode("ascii").strip()
    except UnicodeDecodeError:
        return None
    return key if len(key) >= MIN_KEY_BYTES and key.isprintable() else None


def describe_secret_problem(secret: Mapping[str, Any], unit: str) -> str:
    """Says why the Secret has no usable key, in words that follow its name: "has no `key`"."""
    if not (secret.get("data") or {}).get(FIELD):
        return f"has no `{FIELD}`"
    return f"has a `{FIELD}` without {MIN_KEY_BYTES} {unit}"
