"""The interface between the worker and an effect."""

import math
from collections import defaultdict

from faultlab_chaos.tracing.syscalls import Call


class EffectRefused(Exception):
    """The effect is not possible in this container."""


class Effect:
    """One fault in one container. It must not change anything that would keep acting without the worker."""

    problem = ""
    """Why the effect is not proven to work. Empty once a measurement shows that it does."""
    holding = False
    """Whether all threads must be kept stopped. May change in `begin`, `wake` and `on_exec`."""
    awaits_stop = False
    """Whether the agent's request is answered only once every thread has stopped."""
    hides_exit = False
    """Whether the effect outlasts the container, and hides its exit from the runtime meanwhile."""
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
        """The files that the effect has had to leave alone since the last report: see `wire.UnfollowedFile`.
        """

    def begin(self) -> None:
        """Starts the effect, at once or at the trigger's failpoint. Raises EffectRefused or OSError."""

    def wake(self, now: float) -> None:
        """Does the effect's periodic work. Called at `wake_at`."""

    def selects(self, call: Call) -> bool:
        """Returns whether the effect applies to a call that is being entered. Raises OSError."""
        return call.number in self.intercepts

    def before_call(self, call: Call) -> None:
        """Called just before a selected call is executed."""

    def after_call(self, call: Call, result: int, /) -> None:
        """Called when a selected call returns `result`, which is a negative errno on failure."""

    def on_exec(self) -> None:
        """Called when one of the container's processes is about to run another program. Raises OSError."""

    def on_exit(self, exit_code: int) -> None:
        """Called when the container has ended, before the runtime knows.

        A signal gives a negative `exit_code`.
        """

    def end(self) -> None:
        """Takes the last measurements and frees the effect's resources."""


def to_printable(path: str) -> str:
    """Returns a path, which may contain any bytes, as at most 255 printable characters for a report."""
    return "".join(character if character.isprintable() else "?" for character in path)[-255:]
