"""The options that shape a generated load."""

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass


@dataclass(frozen=True, kw_only=True)
class LoadOptions:
    """What a generated load may do, and what it sends with each request."""

    explores: bool
    """Whether to look for a document and for pages. Otherwise only a `GET /` that is 404 is replaced."""
    allows_writes: bool
    headers: Mapping[str, str]
    """The user's headers. Their values may be secrets."""
    host_header: str | None
    """Replaces the Service's address in `Host`. No connection is ever made to this host."""
    paths: Sequence[str]
    actions: Sequence[str]
    is_copy: bool
    is_isolated: bool
    """Whether the service is a copy without a route to the outside."""
    secrets: Collection[str] = ()
    """The values to mask where a response is quoted."""
