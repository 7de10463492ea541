"""The rules of the shop that a test or a lesson can break."""

from enum import StrEnum


class BrokenRule(StrEnum):
    """Each switches off one rule. The values are those of `contract.shop.Rule`, which the resource offers."""

    FORGET_DECISION = "forgetDecision"
    """The coordinator does not log a commit, so it presumes an abort after a restart."""
    ABORT_IN_DOUBT = "abortInDoubt"
    """A prepared participant gives up waiting, although the others may have committed."""
    FORGET_SAGAS = "forgetSagas"
    """A restarted orchestrator does not resume its unfinished sagas."""
    FORGET_CANCEL = "forgetCancel"
    """A compensation leaves no note, so the step still takes effect if it arrives later."""
    RELAY_ABOVE_LAST = "relayAboveLast"
    """The relay reads only above the last row that it sent, and skips rows that commit late."""
    MAIL_ON_REPLAY = "mailOnReplay"
    """A projector that replays its events mails the confirmations again."""
    SKIP_UNFINISHED = "skipUnfinished"
    """A consumer stores an offset beyond a message that it has not finished."""
