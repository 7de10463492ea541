"""The rules of the protocol that a test or a lesson can break."""

from enum import StrEnum


class BrokenRule(StrEnum):
    """Each switches off one rule. The values are the names for `--break-rule` and `breakRule`."""

    LAST_ARRIVAL_WINS = "lastArrivalWins"
    """A site keeps the write that arrived last, so sites can end with different values."""
    SEND_ONCE = "sendOnce"
    """A lost batch is not sent again."""
    REPLACE_UNREAD = "replaceUnread"
    """A write also replaces versions that its client has not read."""
    IGNORE_CAUSES = "ignoreCauses"
    """A write is applied on arrival, even if its causes are still missing."""
