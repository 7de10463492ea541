"""Keeps the beginning of the latest response to each kind of failed request.

The latest one shows why a service still fails after a fault. Decoding and masking wait until the load has
ended, so that they do not delay its users.
"""

import html
import re
import time
from collections.abc import Iterable
from typing import Any, Final, NamedTuple

from faultlab.contract.responses import MAX_SAMPLE_LENGTH, MAX_SAMPLES, ResponseSample
from faultlab.load.service.recorder import MAX_KEY_LENGTH
from faultlab.masking.load import SECRETS

MAX_ENDPOINTS_PER_ERROR: Final = 8
MAX_ERRORS_PER_ENDPOINT: Final = 8
"""Limits the bodies kept for one endpoint, so that they do not displace those of all other endpoints."""
MAX_BODY_BYTES: Final = 32 * 1024
"""Enough to get past the styles and scripts of a framework's debug page."""
MAX_SECRET_LENGTH: Final = 8192

_ID: Final = re.compile(r"\b[^\W\d]*+\d[\w-]*|\?\S+")
_CHARSET: Final = re.compile(r"""charset=["']?([\w-]+)""", re.I)
_NOT_TEXT: Final = re.compile(r"[\x00-\x08\x0e-\x1a\ufffd]")
_MARKUP: Final = re.compile(r"<(script|style)\b.*?(?:</\1>|\Z)|<[a-z/!][^<>]*+(?:>|\Z)", re.I | re.S)


class Body(NamedTuple):
    """The decompressed content of a response, with its status and headers."""

    content: bytes
    status: int
    headers: Any


def get_buffered_body(response: Any, status: int) -> Body | None:
    """Returns the body if the client has already read it.

    `response.content` would consume a stream, or wait for it. These attributes are the caches of
    geventhttpclient, and of requests and httpx.
    """
    content = getattr(response, "_cached_content", None) or getattr(response, "_content", None)
    if content and isinstance(content, bytes | bytearray):
        return Body(bytes(content[:MAX_BODY_BYTES]), status, getattr(response, "headers", None))
    return None


class _LatestByKind[Value]:
    """Keeps the latest value for each endpoint, status and error.

    No single endpoint or error can take all the room.
    """

    def __init__(self) -> None:
        self.latest: dict[tuple[str, str], Value] = {}

    def put(self, endpoint: str, status: int | None, error: str, value: Value) -> None:
        """Stores the value as the latest of its kind, ignoring ids.

        Drops a new kind if a limit is reached.
        """
        route = _ID.sub("#", endpoint[:MAX_KEY_LENGTH])
        failure = f"{status} {_ID.sub('#', error)}"
        if (route, failure) in self.latest or (
            len(self.latest) < MAX_SAMPLES
            and sum(known == route for known, _ in self.latest) < MAX_ERRORS_PER_ENDPOINT
            and sum(known == failure for _, known in self.latest) < MAX_ENDPOINTS_PER_ERROR
        ):
            self.latest[route, failure] = value


class ResponseSampler:
    """Collects the error responses of one process."""

    def __init__(self) -> None:
        self._kinds = _LatestByKind[tuple[int, str, str, Body]]()

    def add(self, endpoint: str, error: str, body: Body) -> None:
        """Notes a failed request. `error` is its masked error in the history."""
        self._kinds.put(endpoint, body.status, error, (time.time_ns(), endpoint, error, body))

    def build_samples(self) -> list[ResponseSample]:
        """Returns a sample of the latest error response of each kind, with its body decoded, masked and
        truncated.
        """
        return [_build_sample(*failure) for failure in self._kinds.latest.values()]


def merge_samples(samples: Iterable[ResponseSample]) -> list[ResponseSample]:
    """Returns the latest sample of each kind among those of several workers."""
    kinds = _LatestByKind[ResponseSample]()
    for sample in sorted(samples, key=lambda sample: sample.time_ns):
        kinds.put(sample.endpoint, sample.status, sample.error, sample)
    return list(kinds.latest.values())


def _build_sample(time_ns: int, endpoint: str, error: str, body: Body) -> ResponseSample:
    """Returns the beginning of a failed request's response as masked text, without HTML markup."""
    content_type = str(body.headers.get("content-type") or "") if hasattr(body.headers, "get") else ""
    text = _decode(body.content, content_type)
    truncated = len(body.content) == MAX_BODY_BYTES
    if len(_NOT_TEXT.findall(text)) > len(text) // 10:
        text = "(binary data)"
        truncated = False
    text = SECRETS.masker.mask(text)
    if truncated:
        # The masker cannot recognize a secret of which only the beginning was kept.
        text = text[:-MAX_SECRET_LENGTH]
    if "html" in content_type.lower() and text.lstrip().startswith("<"):
        text = SECRETS.masker.mask(" ".join(html.unescape(_MARKUP.sub(" ", text)).split()))
    return ResponseSample(
        time_ns,
        _replace_surrogates(SECRETS.mask_name(endpoint)[:MAX_KEY_LENGTH]),
        _replace_surrogates(error),
        body.status,
        _replace_surrogates(SECRETS.mask(content_type)[:MAX_KEY_LENGTH]),
        _replace_surrogates(text[:MAX_SAMPLE_LENGTH]),
        truncated or len(text) > MAX_SAMPLE_LENGTH,
    )


def _decode(content: bytes, content_type: str) -> str:
    """Decodes a body by the charset of its content type, or as UTF-8. Replaces invalid bytes."""
    charset = _CHARSET.search(content_type)
    try:
        return content.decode(charset[1] if charset else "utf-8", "replace")
    except LookupError, ValueError:
        return content.decode(errors="replace")


def _replace_surrogates(text: str) -> str:
    """Replaces lone surrogates with `?`, so that the text can be encoded as UTF-8."""
    return text.encode(errors="replace").decode()
