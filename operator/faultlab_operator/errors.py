"""The operator's exceptions: one tree."""

from collections.abc import Mapping
from typing import Self


class OperatorError(Exception):
    """The base of the operator's errors. A message names the thing, what was expected, and what to do."""


class KubeError(OperatorError):
    """The API server refused a request, or could not be reached."""

    def __init__(
        self, status: int, reason: str, message: str, causes: Mapping[str, str] | None = None
    ) -> None:
        super().__init__(message)
        self.status = status
        """The HTTP status, or 0 if there was no response."""
        self.reason = reason
        self.causes = dict(causes or {})
        """The messages in the response's `details.causes`, by their reason."""

    @property
    def server_message(self) -> str:
        """The API server's own message, without the prefix that names the request."""
        return str(self).partition(f": {self.status} {self.reason}: ")[2] or str(self)


class NotFound(KubeError):
    """The object, or its kind, does not exist."""


class Conflict(KubeError):
    """The object already exists, or somebody else changed it in the meantime."""


class Refused(KubeError):
    """The API server rejected the request as invalid or forbidden (400, 403, 405, 422)."""


class Unavailable(KubeError):
    """There was no response, or the response says to retry later (429, 5xx) or with a new token (401)."""


class LeadershipLost(OperatorError):
    """This process is not the leader, or its lock is about to expire, so it must not act."""


class SecretUnusable(OperatorError):
    """A Secret that should contain a shared key exists, but cannot be used. The message says what to do."""


class Blocked(OperatorError):
    """A system or a load cannot be set up for now. Its status gets the reason and the message."""

    def __init__(self, reason: str, message: str) -> None:
        super().__init__(message)
        self.reason = reason
        """The reason for a condition, as one CamelCase word."""

    @property
    def condition(self) -> tuple[bool, str, str]:
        """The status, reason and message of the condition that reports it."""
        return False, self.reason, str(self)


class BadSpec(OperatorError):
    """A spec that passes its CRD's validation but cannot be carried out. The message says what to write."""


class MemberUnreachable(OperatorError):
    """A pod of a system or a load did not answer its admin or page port."""


class MemberRefused(OperatorError):
    """A member refused an admin command."""

    def __init__(self, message: str, status: int, leader: str | None) -> None:
        super().__init__(message)
        self.status = status
        """HTTP status."""
        self.leader = leader
        """The leader to ask instead, if the member knows it."""


class BadSetting(OperatorError):
    """An environment variable that cannot be used; the message names it and says what to write."""


class StorageError(OperatorError):
    """A run's file cannot be stored: the disk is full, or the file would exceed its size limit."""

    @classmethod
    def from_os_error(cls, error: OSError, failure: str) -> Self:
        """Returns an error whose message says what failed, the system's reason, and what to do."""
        reason = error.strerror or type(error).__name__
        advice = "give the operator's data directory more room, or lower FAULTLAB_KEEP_BYTES"
        return cls(f"{failure}: {reason}; {advice}")
