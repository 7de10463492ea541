"""The types of status updates: conditions without timestamps, and Events."""

from typing import Final, NamedTuple

OVERLOADED: Final = "Overloaded"
"""The condition that says whether a system refuses operations for lack of capacity."""

ConditionValue = tuple[bool, str, str]
"""A condition's status, reason and message."""


class StatusEvent(NamedTuple):
    """A Kubernetes Event to post because a status changed. `kind` is Normal or Warning."""

    kind: str
    reason: str
    message: str
