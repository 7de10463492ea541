"""The types of status updates: conditions without timestamps, and Events."""

from typing import NamedTuple

ConditionValue = tuple[bool, str, str]
"""A condition's status, reason and message."""


class StatusEvent(NamedTuple):
    """A Kubernetes Event to post because a status changed. `kind` is Normal or Warning."""

    kind: str
    reason: str
    message: str
