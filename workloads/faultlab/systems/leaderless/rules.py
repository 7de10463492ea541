"""The rules of the protocol that a test or a lesson can break."""

from enum import StrEnum


class BrokenRule(StrEnum):
    """Each switches off one rule. The values are the names for `--break-rule` and `breakRule`."""

    SHORT_QUORUM = "shortQuorum"
    """A coordinator waits for one replica too few, so a read can miss an acknowledged write."""
    ANSWER_BEFORE_REPAIR = "answerBeforeRepair"
    """A read does not wait for its repair, so a later read can return an older value."""
    IGNORE_CONTEXT = "ignoreContext"
    """A write also replaces versions that its client has not read."""
    DROP_HINTS = "dropHints"
    """A substitute acknowledges a write without keeping it."""
    DROP_TOMBSTONES = "dropTombstones"
    """A delete leaves no tombstone, so a copy that missed it brings the value back."""
    HASH_KEYS_ONLY = "hashKeysOnly"
    """Merkle trees ignore the values, so anti-entropy overlooks a stale copy."""
