"""The rules of the protocol that a test or a lesson can break."""

from enum import StrEnum


class BrokenRule(StrEnum):
    """Each switches off one rule. The values are the names for `--break-rule` and `breakRule`."""

    PREPARE_TWICE = "prepareTwice"
    """A member accepts a second proposal in the same view."""
    SKIP_COMMIT = "skipCommit"
    """A member decides as soon as it is prepared, although the next primary may never hear of that."""
    IGNORE_PREPARED = "ignorePrepared"
    """A new primary proposes what it likes, although another value may be decided already."""
    ANSWER_UNDECIDED = "answerUndecided"
    """A member answers clients with a value that is only proposed."""
    NEVER_CHANGE_VIEW = "neverChangeView"
    """Members wait for ever for a faulty primary."""
