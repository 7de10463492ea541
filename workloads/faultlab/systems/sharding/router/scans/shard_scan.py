"""Reads each token of a region exactly once, even while ranges move between shards.

Each shard is asked for exactly the ranges that the map gives it (covering.py). If a shard owns different
ranges, the map is out of date or a move is finishing. The scan then waits for a newer map, and queries the
shards whose ranges differ again. The result is as if each token had been read once, at some time between the
request and its reply. A key that existed throughout appears exactly once.
"""

from collections.abc import Callable, Mapping
from typing import TypeAlias

from faultlab.runtime.host import Timer
from faultlab.runtime.resp.encoder import Result, error_line
from faultlab.runtime.resp.handler import Kind
from faultlab.systems.sharding.availability import why_unavailable
from faultlab.systems.sharding.directory.maps import Maps
from faultlab.systems.sharding.placement.intervals import EVERYTHING, Interval, Intervals, intersection
from faultlab.systems.sharding.placement.shard_map import GroupId, ShardMap
from faultlab.systems.sharding.router.by_keys import shard_name
from faultlab.systems.sharding.router.covering import cover
from faultlab.systems.sharding.router.failures import Failure, read_failed
from faultlab.systems.sharding.router.router import TIMEOUT_S, Router
from faultlab.systems.sharding.store.shard_store import ELSEWHERE

_REST_S = 0.01

Answers: TypeAlias = Mapping[GroupId, Result]


class OwnedRanges:
    """The ranges that each group owns in the latest map. Cached, because a ring has a thousand of them."""

    def __init__(self, maps: Maps) -> None:
        self._maps = maps
        self._seen: ShardMap | None = None
        self._by_group: dict[GroupId, Intervals] = {}

    def within(self, region: Interval) -> dict[GroupId, Intervals]:
        """Returns the groups that own some of the region, each with its ranges within the region."""
        current = self._maps.current
        if current is not None and current is not self._seen:
            self._by_group = {
                placement.group: ranges
                for shard, placement in current.shards.items()
                if (ranges := current.places_of(shard))
            }
            self._seen = current
        if region == EVERYTHING[0]:
            return self._by_group
        overlaps = ((group, intersection(ranges, (region,))) for group, ranges in self._by_group.items())
        return {group: ranges for group, ranges in overlaps if ranges}


class _Part:
    """The slot that receives one group's reply."""

    __slots__ = ("_group", "_places", "_survey")

    def __init__(self, survey: "ShardScan", group: GroupId, places: Intervals) -> None:
        self._survey = survey
        self._group = group
        self._places = places

    def resolve(self, result: Result, member: str | None, term: int | None) -> None:
        """Handles one shard's reply."""
        del member, term
        self._survey.answered(self._group, self._places, result)


class ShardScan:
    """One read that is sent to all shards in a region."""

    def __init__(
        self,
        router: Router,
        maps: Maps,
        timer: Timer,
        owned_ranges: OwnedRanges,
        region: Interval,
        command: bytes,
        then: Callable[[Answers | str], None],
        only: Callable[[GroupId], bool] | None = None,
    ) -> None:
        """Prepares the scan, which `advance` starts.

        `on_result` is called once: with each group's reply to `command`, or with an error reply.
        `group_filter` selects the groups to query.
        """
        self._only = only
        self._router = router
        self._maps = maps
        self._timer = timer
        self._owned_ranges = owned_ranges
        self._region = region
        self._command = command
        self._then = then
        self._deadline_s = timer.time() + TIMEOUT_S
        self._answers: dict[tuple[GroupId, Intervals], Result] = {}
        self._failures: list[Failure] = []
        self._waiting = 0

    def go_on(self) -> None:
        """Queries the groups of the latest map that have not replied yet, or delivers the result if
        all have."""
        if not self._owned_ranges.within(self._region):
            self._rest(why_unavailable(self._maps, None))
            return
        targets = self._wanted()
        missing = [target for target in targets.items() if target not in self._answers]
        if not missing:
            self._then({group: self._answers[group, owned] for group, owned in targets.items()})
            return
        self._waiting = len(missing)
        for group, ranges in missing:
            command = cover(self._region, ranges, self._command)
            slot = _Part(self, group, ranges)
            self._router.send_part(group, Kind.READ, command, slot, self._deadline_s)

    def answered(self, group: GroupId, places: Intervals, result: Result) -> None:
        """Records a group's reply or error. After the last one, finishes the scan or schedules a retry."""
        if not isinstance(result, str) or not result.startswith("-"):
            self._answers[group, places] = result
        elif not result.startswith(ELSEWHERE):
            self._failures.append(Failure(shard_name(self._maps, group), result))
        self._waiting -= 1
        if self._waiting:
            return
        targets = self._wanted()
        if self._failures:
            self._then(read_failed(self._failures, len(targets)))
        elif all(target in self._answers for target in targets.items()):
            self.go_on()
        else:
            self._rest("some keys are moving to another shard")

    def _wanted(self) -> dict[GroupId, Intervals]:
        """Returns the groups to query according to the latest map, each with its ranges."""
        groups = self._owned_ranges.within(self._region)
        return {group: ranges for group, ranges in groups.items() if self._only is None or self._only(group)}

    def _rest(self, reason: str) -> None:
        """Retries after a pause in which a newer map may arrive, or fails with `reason` at the deadline."""
        self._maps.want_newer()
        if self._timer.time() + _REST_S >= self._deadline_s:
            self._then(error_line(f"TRYAGAIN {reason}; no partial result was returned, try again"))
        else:
            self._timer.call_later(_REST_S, self.go_on)
