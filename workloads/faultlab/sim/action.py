"""One fault of a run, as data: its effect, target, start and duration.

An action can name its target by role (`leader`, `follower`). The role is resolved when the action starts.
"""

import msgspec

from .loop import MS
from .topologies import Cut


class Action(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True, rename="camel"):
    """One fault, or one command to the cluster."""

    id: int
    """The index in the original plan, which shrinking preserves."""
    at_ns: int
    kind: str
    """A kind that the system's `Faults` class handles."""
    target: str = ""
    """`leader`, `follower` (the `pick`th of those that do not lead) or a machine's name; empty: all."""
    pick: int = 0
    lasts_ns: int = 0
    """The time until the action is undone; 0 if there is nothing to undo."""
    amount: float = 0.0
    """A quantity whose meaning depends on the kind; see `describe`."""
    cut: Cut = {}
    """The links that a `cut` action blocks. If there is a `target`, it is first swapped with `pivot`."""
    pivot: str = ""
    voters: tuple[str, ...] = ()
    """The voters that a `members` action requests."""
    detail: str = ""

    def describe(self) -> str:
        """Returns a short description of the action, for traces."""
        parts: list[str] = [self.kind]
        if self.detail:
            parts.append(self.detail)
        if self.target:
            parts.append(self.target if self.target != "follower" else f"follower {self.pick}")
        if self.cut:
            parts.append(
                "; ".join(
                    f"{receiver} does not hear {', '.join(senders)}" for receiver, senders in self.cut.items()
                )
            )
        if self.voters:
            parts.append(", ".join(self.voters))
        if self.amount:
            parts.append(f"{self.amount:.3g}")
        if self.lasts_ns:
            parts.append(f"for {self.lasts_ns / MS:.0f} ms")
        return " ".join(parts)
