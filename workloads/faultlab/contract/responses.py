"""The samples of error responses that a load serves at `GET /faultlab/responses`."""

from typing import Final

import msgspec

NO_RESPONSE_BODIES: Final = "faultlab.dev/no-response-bodies"
"""The annotation by which a Scenario tells its LoadTest to keep no samples."""
MAX_SAMPLES: Final = 30
MAX_SAMPLE_LENGTH: Final = 4096
"""The limit on a body in characters. The operator masks further secrets, and then truncates it again."""


class ResponseSample(msgspec.Struct, frozen=True, rename="camel"):
    """The latest response to one kind of failed request. Its text is masked."""

    time_ns: int
    """The wall time."""
    endpoint: str
    error: str
    status: int | None
    content_type: str
    body: str
    truncated: bool = False
