"""The errors of refused faults and failed agent requests."""

from faultlab_operator.errors import OperatorError


class FaultError(OperatorError):
    """Root of this package's errors."""


class Refusal(FaultError):
    """The fault will not be injected.

    `reason` is for programs, and the message says what to write instead.
    """

    def __init__(self, reason: str, message: str) -> None:
        super().__init__(message)
        self.reason = reason


class NotYet(FaultError):
    """The fault cannot be injected now, but may be soon, such as once a leader has been elected."""

    def __init__(self, reason: str, message: str) -> None:
        super().__init__(message)
        self.reason = reason


class AgentError(FaultError):
    """A node's agent could not be reached, or refused a request. The message names the node and its response.

    `unsure` means that the request was sent but not answered, so it may have been carried out, or may still
    be.
    """

    def __init__(self, message: str, *, unsure: bool = False) -> None:
        super().__init__(message)
        self.unsure = unsure
