"""The rules of the protocol that a test or a lesson can break."""

from enum import StrEnum


class BrokenRule(StrEnum):
    """Each switches off one rule. The values are the names for `--break-rule` and `breakRule`."""

    FORGET_PROMISE = "forgetPromise"
    """An acceptor does not record its promise, so it still accepts lower ballots."""
    IGNORE_ACCEPTED = "ignoreAccepted"
    """A proposer proposes its own value, although another may be chosen already."""
