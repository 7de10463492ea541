"""The interface through which the router runs the nodes."""

from collections.abc import Callable, Mapping
from typing import Protocol

from faultlab.sim.loop import Loop
from faultlab_course.maelstrom.router.journal import Log


class Host(Protocol):
    """Runs nodes by name. `ProcessHost` implements it with real processes."""

    loop: Loop
    on_line: Callable[[str, bytes], None]
    """Set by the router, and called with a node's name and each line that it prints."""

    @property
    def logs(self) -> Mapping[str, Log]:
        """What each node wrote to stderr."""

    def start(self, node: str) -> None:
        """Starts a node, or starts it again after `kill`."""

    def write(self, node: str, line: bytes) -> None:
        """Queues a line, newline included, for the node's input."""

    def kill(self, node: str) -> None:
        """Ends a node at once. `start` can start it again."""

    def pause(self, node: str) -> None:
        """Freezes a node, with its memory intact, until `resume`."""

    def resume(self, node: str) -> None:
        """Lets a paused node continue."""

    def unfinished_line(self, node: str) -> bytes:
        """Returns what the node has printed since its last newline."""

    def advance(self, until_ns: int) -> None:
        """Runs the nodes and the loop until the time `until_ns`. Raises NodeError."""
