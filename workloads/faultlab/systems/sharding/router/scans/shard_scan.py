"""Reads each token of a region exactly once, even while ranges move between shards.

Each shard is asked for exactly the ranges that the map gives it (covering.py). If a shard owns different
ranges, the map is out of date or a move is finishing. The scan then waits for a newer map, and queries the
shards whose ranges differ again. The result is as if each token had been read once, at some time between the
request and its reply. A key that existed throughout appears exactly once.
"""

from collections.abc import Callable, Mapping

from faultlab.runtime.host import Timer
from faultlab.runtime.resp.encoder import Result, error_line
from faultlab.runtime.resp.handler import Kind
from faultlab.systems.sharding.availability import explain_unavailable
from faultlab.systems.sharding.directory.maps import MapCache
from faultlab.systems.sharding.placement.intervals import EVERYTHING, Interval, Intervals, intersection
from faultlab.systems.sharding.placement.shard_map import GroupId, ShardMap
from faultlab.systems.sharding.router.covering import encode_covered_read
from faultlab.systems.sharding.router.failures import Failure, format_read_failure
from faultlab.systems.sharding.router.multi_key import describe_group
from faultlab.systems.sharding.router.router import TIMEOUT_S, Router
from faultlab.systems.sharding.router.rule_book import NOT_MIGRATED
from faultlab.systems.sharding.store.shard_store import ELSEWHERE

_RETRY_S = 0.01

type ShardReplies = Mapping[GroupId, Result]


class OwnedRanges:
    """The ranges that each group owns in the latest map. Cached, because a ring has a thousand of them."""

    def __init__(self, maps: MapCache) -> None:
        self._maps = maps
        self._cached_map: ShardMap | None = None
        self._by_group: dict[GroupId, Intervals] = {}

    def find_owners_within(self, region: Interval) -> dict[GroupId, Intervals]:
        """Returns the groups that own some of the region, each with its ranges within the region."""
        current = self._maps.current
        if current is not None and current is not self._cached_map:
            self._by_group = {
                placement.group: ranges
                for shard, placement in current.shards.items()
                if (ranges := current.ranges_of(shard))
            }
            self._cached_map = current
        if region == EVERYTHING[0]:
            return self._by_group
        overlaps = ((group, intersection(ranges, (region,))) for group, ranges in self._by_group.items())
        return {group: ranges for group, ranges in overlaps if ranges}


class _GroupSlot:
    """The slot that receives one group's reply."""

    __slots__ = ("_group", "_ranges", "_scan")

    def __init__(self, scan: ShardScan, group: GroupId, ranges: Intervals) -> None:
        self._scan = scan
        self._group = group
        self._ranges = ranges

    def resolve(self, result: Result, member: str | None, term: int | None) -> None:
        """Passes one shard's reply to the scan, with the ranges that the group was asked for."""
        del member, term
        self._scan.on_reply(self._group, self._ranges, result)


class ShardScan:
    """One read that is sent to all shards in a region."""

    def __init__(
        self,
        router: Router,
        maps: MapCache,
        timer: Timer,
        owned_ranges: OwnedRanges,
        region: Interval,
        command: bytes,
        on_result: Callable[[ShardReplies | str], None],
        group_filter: Callable[[GroupId], bool] | None = None,
    ) -> None:
        """Prepares the scan, which `advance` starts.

        `on_result` is called once: with each group's reply to `command`, or with an error reply.
        `group_filter` selects the groups to query.
        """
        self._group_filter = group_filter
        self._router = router
        self._maps = maps
        self._timer = timer
        self._owned_ranges = owned_ranges
        self._region = region
        self._command = command
        self._on_result = on_result
        self._deadline_s = timer.time() + TIMEOUT_S
        self._replies: dict[tuple[GroupId, Intervals], Result] = {}
        self._failures: list[Failure] = []
        self._waiting = 0

    def advance(self) -> None:
        """Queries the groups of the latest map that have not replied yet, or delivers the result if all have.
        Retries later if no group is known to own any of the region, or parts of counters could pass for keys.
        """
        if self._router.rule_book.unmigrated:
            self._retry_later(NOT_MIGRATED)
            return
        if not self._owned_ranges.find_owners_within(self._region):
            self._retry_later(explain_unavailable(self._maps, None))
            return
        targets = self._find_targets()
        missing = [target for target in targets.items() if target not in self._replies]
        if not missing:
            self._on_result({group: self._replies[group, owned] for group, owned in targets.items()})
            return
        self._waiting = len(missing)
        for group, ranges in missing:
            command = encode_covered_read(self._region, ranges, self._command, self._maps.version)
            slot = _GroupSlot(self, group, ranges)
            self._router.send_multi_key(group, Kind.READ, command, slot, self._deadline_s)

    def on_reply(self, group: GroupId, ranges: Intervals, result: Result) -> None:
        """Records a group's reply or error.

        After the last one, delivers the result or a read failure, or schedules a retry if keys have moved.
        """
        if not isinstance(result, str) or not result.startswith("-"):
            self._replies[group, ranges] = result
        elif not result.startswith(ELSEWHERE):
            self._failures.append(Failure(describe_group(self._maps, group), result))
        self._waiting -= 1
        if self._waiting:
            return
        targets = self._find_targets()
        if self._failures:
            self._on_result(format_read_failure(self._failures, len(targets)))
        elif all(target in self._replies for target in targets.items()):
            self.advance()
        else:
            self._retry_later("some keys are moving to another shard")

    def _find_targets(self) -> dict[GroupId, Intervals]:
        """Returns the groups to query according to the latest map, each with its ranges."""
        groups = self._owned_ranges.find_owners_within(self._region)
        return {
            group: ranges
            for group, ranges in groups.items()
            if self._group_filter is None or self._group_filter(group)
        }

    def _retry_later(self, reason: str) -> None:
        """Retries after a pause in which a newer map may arrive, or fails with `reason` at the deadline."""
        self._maps.mark_outdated()
        if self._timer.time() + _RETRY_S >= self._deadline_s:
            self._on_result(error_line(f"TRYAGAIN {reason}; no partial result was returned, try again"))
        else:
            self._timer.call_later(_RETRY_S, self.advance)
