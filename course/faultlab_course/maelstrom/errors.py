"""The errors that end a test early. Each message is one sentence that says what to do."""

from collections.abc import Sequence

from faultlab_course.maelstrom.router.journal import Message
from faultlab_course.maelstrom.tracebacks import LoggedError


class OptionError(ValueError):
    """The test cannot begin: an option is wrong, or the program cannot be started."""


class NodeError(Exception):
    """A node broke the protocol, exited or flooded the network."""

    def __init__(
        self,
        node: str,
        message: str,
        *,
        advice: str = "",
        messages: Sequence[Message] = (),
        logged: LoggedError | None = None,
    ) -> None:
        """The keywords are as in a `Finding`."""
        super().__init__(message)
        self.node = node
        self.advice = advice
        self.messages = messages
        self.logged = logged
