"""Which shard owned a key and which node led it at any moment of a run, from the nodes' events. Pure."""

from array import array
from dataclasses import dataclass, field
from functools import cached_property
from typing import NamedTuple

from faultlab.contract.facts import facts_of, with_facts
from faultlab.contract.facts.sharding import CureNotice, GroupLed, Handover, LoadPicture
from faultlab_operator.systems.contract import SystemRun


class Leader(NamedTuple):
    node: str
    group: int | None
    """The Raft group that holds the shard. A move gives it a new one. None if known from samples only."""
    since_ns: int


@dataclass(slots=True)
class WriteTimes:
    """Only the times of some writes, since a long run's operations do not fit in memory."""

    first_start: int
    last_start: int
    acknowledged: "array[int]" = field(default_factory=lambda: array("q"))


class ShardHistory:
    """Times are nanoseconds on the history's clock."""

    def __init__(self, run: SystemRun) -> None:
        self._run = run
        self._events = sorted(
            ((event.time_ns, event) for event in run.events if event.time_ns is not None),
            key=lambda pair: pair[0],
        )
        self._handovers: dict[Handover, int] = {}
        self._elections: dict[int | None, list[tuple[int, int, str]]] = {}
        """By group: term, time and winner."""
        self._samples: list[tuple[int, LoadPicture]] = []
        for time_ns, event in self._events:
            if event.type == "Took" and (handover := facts_of(event, Handover)):
                # A new leader may report its predecessor's handover again.
                self._handovers.setdefault(handover, time_ns)
            elif (led := facts_of(event, GroupLed)) and event.subject:
                self._elections.setdefault(led.group, []).append((event.term or 0, time_ns, event.subject))
            elif picture := facts_of(event, LoadPicture):
                self._samples.append((time_ns, picture))

    def shards_at(self, time_ns: int) -> list[int]:
        """Returns the shards that own keys at this time, which excludes merged ones."""
        taken = self._taken(time_ns)
        borders = {border or "" for handover in taken for piece in handover.places for border in piece}
        owners = {shard for border in borders if (shard := _owner(taken, border))}
        return sorted(owners | (self._sampled(time_ns).keys() - {handover.shard for handover in taken}))

    def leader(self, shard: int, time_ns: int) -> Leader | None:
        """The node elected last; None if the events do not show it."""
        group = next((each.group for each in self._taken(time_ns) if each.shard == shard), None)
        elections = [each for each in self._elections.get(group, ()) if each[1] <= time_ns]
        if group is None or not elections:
            sampled = self._sampled(time_ns).get(shard)
            return Leader(sampled, None, time_ns) if sampled else None
        _, since_ns, node = max(elections)
        return Leader(node, group, since_ns)

    def successor(self, shard: int, old: Leader, start_ns: int, end_ns: int) -> Leader | None:
        """The first other node to lead the shard in that time, through an election or a move."""
        for time_ns, event in self._events:
            if start_ns < time_ns <= end_ns and event.type in ("ShardLed", "Took", "LoadSeen"):
                new = self.leader(shard, time_ns)
                if new is not None and new.node != old.node:
                    return new._replace(since_ns=time_ns)
        return None

    def writes(self, shard: int, time_ns: int) -> list[WriteTimes]:
        """All writes of the run to the places that the shard owned at that time."""
        taken = self._taken(time_ns)
        return [times for place, times in self._writes_by_place.items() if _owner(taken, place) == shard]

    def _taken(self, time_ns: int) -> list[Handover]:
        """The latest first."""
        return [handover for handover, at_ns in reversed(self._handovers.items()) if at_ns <= time_ns]

    @cached_property
    def _writes_by_place(self) -> dict[str, WriteTimes]:
        # Its table of slots takes 1 MB, and the operator's own process judges nothing.
        from faultlab.systems.sharding.placement.space import Space

        cures = {
            each.cure
            for event, each in with_facts(self._run.events, CureNotice)
            if event.type == "CureApplied"
        }
        if cures & {"scatter", "subShard"}:
            return {}  # These store a key under other names, so the key no longer identifies its shard.
        partitioning = self._run.settings.get("partitioning") or {}
        space = Space(
            "keys" if partitioning.get("type") == "range" else "slots",
            partitioning.get("hashFunction") or "crc16",
        )
        found: dict[str, WriteTimes] = {}
        for op in self._run.operations:
            if op.is_write and op.key is not None:
                place = space.place(op.key.encode()).hex()
                times = found.get(place) or found.setdefault(place, WriteTimes(op.start, op.start))
                times.last_start = op.start
                if op.outcome == "ok" and op.completed is not None:
                    times.acknowledged.append(op.completed)
        return found

    def _sampled(self, time_ns: int) -> dict[int, str]:
        """Leaders as the directory reports them once a second. Of a store that is older than the run nothing
        else is known, because its earlier events are not recorded."""
        for at_ns, picture in reversed(self._samples):
            if at_ns <= time_ns:
                return {int(name.removeprefix("shard ")): node for name, node in picture.led.items()}
        return {}


def _owner(latest_first: list[Handover], place: str) -> int | None:
    """Places are in hex, which sorts as their bytes do."""
    for handover in latest_first:
        if any(start <= place and (end is None or place < end) for start, end in handover.places):
            return handover.shard
    return None
