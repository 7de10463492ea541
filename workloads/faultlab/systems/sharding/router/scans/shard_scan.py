"""Reads each place of a region once, whichever shard has it, also while places pass from one to another.

Each shard of the map is asked for just the places that it has by the map (covering.py). Where one has others
the map is old, or they are passing on at this moment: then a newer map is waited for, and shards whose places
it says otherwise are asked again. What comes out is as if each place had been read once, at some time between
the request and its answer: a key that was there all the while is in it, once.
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
    """Which group has which places, by the latest map: kept, as a ring has a thousand of them."""

    def __init__(self, maps: Maps) -> None:
        self._maps = maps
        self._seen: ShardMap | None = None
        self._by_group: dict[GroupId, Intervals] = {}

    def within(self, region: Interval) -> dict[GroupId, Intervals]:
        """The groups that have some of the region, and what of it."""
        current = self._maps.current
        if current is not None and current is not self._seen:
            self._by_group = {
                where.group: places
                for shard, where in current.shards.items()
                if (places := current.places_of(shard))
            }
            self._seen = current
        if region == EVERYTHING[0]:
            return self._by_group
        parts = ((group, intersection(places, (region,))) for group, places in self._by_group.items())
        return {group: places for group, places in parts if places}


class _Part:
    """The place of one group's answer."""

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
    """One of them."""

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
        """`then` is called once: with what each group has answered to `command`, or with an error line.
        `only` selects the groups to ask."""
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
        """Asks the shards that have not answered yet, by the latest map."""
        if not self._owned_ranges.within(self._region):
            self._rest(why_unavailable(self._maps, None))
            return
        wanted = self._wanted()
        missing = [part for part in wanted.items() if part not in self._answers]
        if not missing:
            self._then({part[0]: self._answers[part] for part in wanted.items()})
            return
        self._waiting = len(missing)
        for group, places in missing:
            command = cover(self._region, places, self._command)
            part = _Part(self, group, places)
            self._router.send_part(group, Kind.READ, command, part, self._deadline_s)

    def answered(self, group: GroupId, places: Intervals, result: Result) -> None:
        """A group has answered, or will not."""
        if not isinstance(result, str) or not result.startswith("-"):
            self._answers[group, places] = result
        elif not result.startswith(ELSEWHERE):
            self._failures.append(Failure(shard_name(self._maps, group), result))
        self._waiting -= 1
        if self._waiting:
            return
        wanted = self._wanted()
        if self._failures:
            self._then(read_failed(self._failures, len(wanted)))
        elif all(part in self._answers for part in wanted.items()):
            self.go_on()
        else:
            self._rest("some keys are moving to another shard")

    def _wanted(self) -> dict[GroupId, Intervals]:
        groups = self._owned_ranges.within(self._region)
        return {group: places for group, places in groups.items() if self._only is None or self._only(group)}

    def _rest(self, why: str) -> None:
        self._maps.want_newer()
        if self._timer.time() + _REST_S >= self._deadline_s:
            self._then(error_line(f"TRYAGAIN {why}; no partial result was returned, try again"))
        else:
            self._timer.call_later(_REST_S, self.go_on)
