"""The interface between the worker and an effect."""

import math
from collections import defaultdict

from faultlab_chaos.tracing.syscalls import Call


class Refused(Exception):
    """The effect is not possible in this container."""


class Effect:
    """One fault in one container. It must not change anything that would keep acting without the worker."""

    problem = ""
    """Why it is not proven to act; empty once a measurement shows that it does."""
    holding = False
    """Keeps all threads stopped. May change in `begin`, `wake` and `on_exec`."""
    awaits_stop = False
    """The agent's request is answered only when every thread has stopped."""
    hides_exit = False
    """Outlasts the container, and keeps its exit from the runtime for that long."""
    wake_at = math.inf
    """When to call `wake`, on the monotonic clock. May change in `begin` and `wake`."""
    intercepts: frozenset[int] = frozenset()
    """The system calls that are offered to `selects`."""
    delay_s = 0.0
    """How long a selected call waits; the delays of several effects add up."""
    error = 0
    """The errno with which a selected call fails instead of being executed."""

    def __init__(self, process: int) -> None:
        self.process = process
        self.counters: defaultdict[str, float] = defaultdict(float)
        """Totals, so that those of a pod's successive containers can be added."""
        self.damage: list[dict[str, object]] = []
        """Lasting changes to files since the last report: see `wire.Damage`."""
        self.unfollowed: list[dict[str, str]] = []
        """Files that it has had to leave alone since the last report: see `wire.UnfollowedFile`."""

    def begin(self) -> None:
        """Called at once, or at the trigger's moment. Raises Refused or OSError."""

    def wake(self, now: float) -> None:
        """Called at `wake_at`."""

    def selects(self, call: Call) -> bool:
        """Whether the effect applies to a call that is being entered. Raises OSError."""
        return call.number in self.intercepts

    def before_call(self, call: Call) -> None:
        """A selected call is about to be executed."""

    def after_call(self, call: Call, result: int, /) -> None:
        """The kernel returns `result` for a selected call; an errno is negative."""

    def on_exec(self) -> None:
        """One of the container's processes is about to run another program. Raises OSError."""

    def on_exit(self, exit_code: int) -> None:
        """The container has ended, and the runtime does not know yet. A signal's code is negative."""

    def end(self) -> None:
        """Takes the last measurements and frees what the effect holds."""


def printable(path: str) -> str:
    """Makes a file's name, which may be any bytes, fit for a report."""
    return "".join(character if character.isprintable() else "?" for character in path)[-255:]
