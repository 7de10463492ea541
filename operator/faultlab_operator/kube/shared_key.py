"""Secrets that hold one random key, which the operator creates once and never overwrites."""

import base64
import binascii
import secrets
from collections.abc import Mapping
from typing import Any, Final

FIELD: Final = "key"
MIN_KEY_BYTES: Final = 16
"""The minimum length in bytes, which the key's consumers also enforce."""
RANDOM_BYTES: Final = 32


def build_key_secret(metadata: Mapping[str, Any]) -> dict[str, Any]:
    """Returns the manifest of a Secret with a new random key of printable characters."""
    key = base64.b64encode(secrets.token_hex(RANDOM_BYTES).encode()).decode()
    return {
        "apiVersion": "v1",
        "kind": "Secret",
        "metadata": dict(metadata),
        "type": "Opaque",
        "data": {FIELD: key},
    }


def extract_key_bytes(secret: Mapping[str, Any]) -> bytes | None:
    """Returns the Secret's key exactly as a mounted file shows it, or None if it is missing or too short."""
    try:
        key = base64.b64decode((secret.get("data") or {}).get(FIELD) or "", validate=True)
    except (binascii.Error, ValueError):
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
