"""Puts a scatter rule in force, provided that none of its keys exists.

A key that existed would be stored under two names. So that no client creates one after they were counted,
there are two phases:

1. The rule enters the map as `pending`. A node that knows it refuses its keys, and their senders retry.
2. Every shard records in its log that its nodes must know that map. Then the keys are counted, and the rule
   is put in force or dropped.

Nothing is stored under a pending rule, so a new leader of the directory simply drops it.
"""

from collections.abc import Callable, Collection

import msgspec
from msgspec.structs import replace

from faultlab.runtime.resp.encoder import Result
from faultlab.runtime.resp.handler import Kind

from ..placement.intervals import Interval, intersection
from ..placement.shard_map import GroupId, Scattered, ShardMap
from ..placement.space import prefix_end
from ..store import steps
from ..versions import check_versions
from . import changes
from .maps import MapCache

PENDING_RULES_VERSION = 2
"""The first version of a node that knows pending rules (versions.py)."""
_MAP_CHANGED = "the map changed meanwhile"


class _Attempt(msgspec.Struct):
    """A rule that is pending in the map."""

    rule: Scattered
    on_done: Callable[[str], None]
    last_move: int
    """The latest move when the rule entered the map. A later one could hide keys from the count."""
    failure: str | None = None
    """Why the rule must be dropped; "" if it may be put in force, and None until that is known."""


class Scatterer:
    """Adds scatter rules to the map while this node leads the directory, one at a time."""

    def __init__(
        self,
        change: Callable[[ShardMap, Callable[[bool], None]], bool],
        maps: MapCache,
        send: Callable[[GroupId, Kind, bytes, Callable[[Result], None]], None],
        version_of: Callable[[str], int | None],
    ) -> None:
        """`change` and `send` are the controller's functions that write a map and reach a group."""
        self._change = change
        self._maps = maps
        self._send = send
        self._version_of = version_of
        self._attempt: _Attempt | None = None

    def scatter(self, rule: Scattered, on_done: Callable[[str], None]) -> None:
        """Starts to add the rule. Calls `on_done` with "" once it is in force, or with why it is not."""
        current = self._maps.current
        assert current is not None
        problem = check_versions(current.nodes, self._version_of, PENDING_RULES_VERSION)
        if not _find_owners(current, rule).isdisjoint(changes.find_busy_groups(current)):
            problem = "their shard takes part in a move"
        if problem is not None:
            on_done(problem)
            return
        announced = changes.set_rule(current, replace(rule, pending=True))

        def on_announced(changed: bool) -> None:
            if changed:
                self._attempt = _Attempt(rule, on_done, announced.last_move)
                self._verify(self._attempt, announced)
            else:
                on_done(_MAP_CHANGED)

        if self._attempt is not None or not self._change(announced, on_announced):
            on_done(_MAP_CHANGED)

    def advance(self, current: ShardMap) -> None:
        """Puts a verified rule in force, and drops one that failed or that a former leader left pending.

        The directory's leader calls this on every tick at which no map is being written.
        """
        attempt = self._attempt
        pending = next((rule for rule in current.rules if isinstance(rule, Scattered) and rule.pending), None)
        if pending is None:
            if attempt is not None:
                self._attempt = None
                attempt.on_done("" if attempt.rule in current.rules else attempt.failure or _MAP_CHANGED)
        elif attempt is None or attempt.failure or attempt.last_move != current.last_move:
            self._change(changes.drop_rule(current, pending), lambda _: None)
        elif attempt.failure is not None:
            self._change(changes.set_rule(current, attempt.rule), lambda _: None)

    def stop(self) -> None:
        """Gives up the pending rule, because this node no longer leads the directory."""
        self._attempt = None

    def _verify(self, attempt: _Attempt, announced: ShardMap) -> None:
        """Makes every group require the map with the pending rule, and then counts the rule's keys."""

        def on_counted(counts: list[Result]) -> None:
            problem = "some of these keys are there already, or a shard did not answer"
            attempt.failure = problem if any(counts) else ""

        def on_required(replies: list[Result]) -> None:
            if any(reply != "+OK" for reply in replies):
                attempt.failure = "a shard did not answer"
                return
            count = steps.encode_count(attempt.rule.first, prefix_end(attempt.rule.prefix), False)
            self._ask_all(_find_owners(announced, attempt.rule), Kind.READ, count, on_counted)

        groups = {shard.group for shard in announced.shards.values()} | changes.find_busy_groups(announced)
        self._ask_all(groups, Kind.WRITE, steps.encode_require_map_version(announced.version), on_required)

    def _ask_all(
        self,
        groups: Collection[GroupId],
        kind: Kind,
        command: bytes,
        on_replies: Callable[[list[Result]], None],
    ) -> None:
        """Sends a command to the groups, and calls back once all have replied."""
        replies: list[Result] = []

        def on_reply(result: Result) -> None:
            replies.append(result)
            if len(replies) == len(groups):
                on_replies(replies)

        for group in sorted(groups):
            self._send(group, kind, command, on_reply)


def _find_owners(current: ShardMap, rule: Scattered) -> set[GroupId]:
    """Returns the groups that may store the rule's keys under their own names."""
    keys = (Interval(rule.first, prefix_end(rule.prefix)),)
    return {
        placement.group
        for shard, placement in current.shards.items()
        if current.space.kind != "keys" or intersection(current.ranges_of(shard), keys)
    }
