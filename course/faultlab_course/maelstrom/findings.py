"""Checks are declared once, with their question. A finding is a check's answer in one run, with its proof."""

from collections.abc import Mapping, Sequence
from typing import Literal, NamedTuple

from faultlab.contract.summary import Figure
from faultlab.history import Operation
from faultlab_course.maelstrom.router.journal import Message
from faultlab_course.maelstrom.tracebacks import LoggedError


class Check(NamedTuple):
    """A question about a run. Its methods build the finding for each possible result."""

    name: str
    question: str

    def passed(self, message: str) -> Finding:
        """Returns the finding that the run passed this check."""
        return Finding(self, "pass", message)

    def unknown(self, message: str) -> Finding:
        """Returns the finding that the run does not answer this check's question."""
        return Finding(self, "unknown", message)

    def failed(self, message: str, *operations: Operation, advice: str = "") -> Finding:
        """Returns the finding that the run failed this check, with the operations that prove it."""
        return Finding(self, "fail", message, operations, advice=advice)


class Finding(NamedTuple):
    """The result of one check in one run, with its evidence."""

    check: Check
    result: Literal["pass", "fail", "unknown"]
    message: str
    """One sentence without its full stop."""
    operations: Sequence[Operation] = ()
    """The operations that prove a failure."""
    messages: Sequence[Message] | None = None
    """The messages that explain a failure. None leaves the choice to `scene`."""
    advice: str = ""
    """Sentences on the cause, only as far as the run has evidence of it."""
    drawing: Sequence[str] = ()
    """The checker's own diagram of the proof, for a fixed-width font."""
    figures: Sequence[Figure] = ()
    remarks: Sequence[str] = ()
    """Sentences on what is suspect, but allowed."""
    logged: LoggedError | None = None
    """The error of a node's log that the message or the advice quotes."""
    blamed: Sequence[tuple[str, int]] = ()
    """The nodes that the explanation blames, each with the time at which its log is of interest."""
    lost: Mapping[str, Sequence[int] | Mapping[str, Sequence[int]]] = {}
    """The values that each node lacked in the end, in order. For logs, the offsets by key."""
