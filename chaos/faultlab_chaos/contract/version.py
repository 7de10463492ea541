"""The version that agents and the operator report, and the one check of it.

Requests between the lab's programs have no fallbacks for other versions. So no new fault or run begins while
the versions differ. Renewals and heals are never checked, because an active fault must still be able to end.
"""

from collections.abc import Mapping
from typing import Final

VERSION: Final = "0.7.0"
"""A copy of `faultlab.__version__`, which the agent cannot import. `make generate` updates it."""
VERSION_HEADER: Final = "Faultlab-Version"
"""Every response has this header, also that of `/healthz`, which needs no credentials."""


def describe_mismatch(responder: str, headers: Mapping[str, str], caller: str) -> str:
    """Names the versions of both programs if a response came from another version; otherwise returns ""."""
    version = headers.get(VERSION_HEADER)
    if version == VERSION:
        return ""
    reported = f"has version {version:.40}" if version else "is too old to report its version"
    return f"{responder} {reported}, and {caller} has version {VERSION}"
