"""Marks equal HTTP requests in a history, without revealing their URLs, credentials or bodies."""

import re
import secrets
from hashlib import blake2b
from typing import Any, Final

_KEY: Final = secrets.token_bytes(32)
"""The hash key never leaves this process, so nobody can test a guessed credential against a fingerprint."""
_TRACING_HEADER: Final = re.compile(r"trace|baggage|\bb3\b|(request|correlation)-?id|idempotency", re.I)
"""Headers that differ between equal requests. Any other header may be a credential."""


def compute_fingerprint(response: Any) -> str | None:
    """Returns a keyed hash of the method, URL, headers and body of the request that got this response.

    Only fingerprints of one process are comparable. Returns None for a streamed body or an unknown client.
    """
    try:
        redirects = getattr(response, "history", None)
        request = (redirects[0] if redirects else response).request
        body = request.payload if hasattr(request, "payload") else request.body
        headers = [header for header in request.headers.items() if not _TRACING_HEADER.search(str(header[0]))]
        head = ascii((request.method, request.url, headers))
        digest = blake2b(head.encode(), key=_KEY, digest_size=8)
        digest.update(body.encode(errors="replace") if isinstance(body, str) else body or b"")
    except Exception:  # A custom client may report any object, and its request must still be recorded.
        return None
    return digest.hexdigest()
