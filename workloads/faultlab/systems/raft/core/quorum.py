"""Computes majorities for elections, commits, read rounds, leases and check-quorum.

In joint consensus (thesis, 4.3) each half of the configuration must agree by a majority of its own.
"""

from collections.abc import Callable, Mapping
from typing import Literal

from faultlab.systems.raft.core.configuration import Configuration, NodeId
from faultlab.systems.raft.rules import Rule


def majority(voters: int) -> int:
    """Returns the size of a majority of `voters`."""
    return voters // 2 + 1


class Quorum:
    """The majority rule of one configuration. Without voters it is never met."""

    __slots__ = ("_half", "_halves", "_needed")

    def __init__(self, configuration: Configuration, break_rule: Rule | None = None) -> None:
        halves = [configuration.voters]
        if configuration.outgoing and break_rule != "oneMajority":
            halves.append(configuration.outgoing)
        others = configuration.learners if break_rule == "countLearners" else ()
        self._halves = [((*half, *others), majority(len(half))) for half in halves]
        """The members of each half of the configuration, with the number of them that is a majority."""
        self._half, self._needed = self._halves[0]

    def find_agreed_value(self, value: Callable[[NodeId], int]) -> int:
        """Returns the highest value that a quorum has reached. The configuration must have voters.

        `value` returns a member's value, such as its match index or the latest round that it confirmed.
        """
        if len(self._halves) == 1:
            return sorted(map(value, self._half))[-self._needed]
        return min([sorted(map(value, members))[-needed] for members, needed in self._halves])

    def outcome(self, votes: Mapping[NodeId, bool]) -> Literal["won", "lost", "open"]:
        """Returns "won" if the votes so far give a majority, "lost" if they no longer can, else "open".

        Joint consensus needs a majority of both the old and the new voters.
        """
        result: Literal["won", "open"] = "won"
        for members, needed in self._halves:
            granted = sum([votes.get(node, False) for node in members])
            if granted < needed:
                result = "open"
                if granted + sum([node not in votes for node in members]) < needed:
                    return "lost"
        return result
