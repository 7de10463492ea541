"""Hashes inline scripts and styles, so that a page's policy can allow these and no others."""

import base64
import hashlib


def format_source_hash(content: str) -> str:
    """Returns the hash-source that allows this inline content in a Content-Security-Policy (CSP level 2)."""
    digest = base64.b64encode(hashlib.sha256(content.encode()).digest()).decode()
    return f"'sha256-{digest}'"
