"""Measures the load on the shards that a node leads or serves reads for.

`count` is called for every operation, so it mostly counts down: at low load every operation is sampled, at
higher load about 1,000 a second, at random intervals. With n samples in the window, a key or shard that has
the share p of a node's load is estimated as p, with a standard deviation of sqrt(p (1 - p) / n): at 3,000 it
is within 2 percentage points 19 times out of 20. Space-Saving may add one part in KEYS to a key.

Time is cut into slices, each from one `sample` to the next; the window is the latest of them.
"""

from collections import deque
from collections.abc import Iterable, Mapping
from random import Random

from ..placement.shard_map import ShardId
from .contract import KeySample, NodeSample, ShardSample
from .frontier import Frontier
from .space_saving import SpaceSaving, merged

WINDOW_S = 3.0
SHORTEST_SLICE_S = 0.25
SAMPLE_SIZE = 500
"""Operations in a slice after which the sampling rate halves."""
KEYS = 128
"""Counters of Space-Saving."""
HOT_KEYS = 8
"""The number reported per shard."""
HOT_SHARE = 0.01
"""Keys with a smaller share of the node's load are not reported."""
LONGEST_KEY = 1024
"""In bytes: longer keys are never reported as hot, and only their prefixes locate the load."""
ENOUGH = 20
"""The minimum number of samples for reporting a balance point."""
BYTES_LIKE_AN_OPERATION = 16_384
"""This many bytes are assumed to cost as much CPU as an operation does without any."""


class _Tally:
    """One shard in one slice."""

    __slots__ = ("ahead", "data_bytes", "places", "reads", "writes")

    def __init__(self) -> None:
        self.reads = self.writes = self.data_bytes = 0.0
        self.ahead: dict[bytes, tuple[int, bytes]] = {}
        """By series (frontier.py): the writes that went beyond it, and the highest of their keys."""
        self.places: list[tuple[bytes, float]] = []
        """Each sample, with the number of operations that it represents."""


class _Slice:
    """All shards between two samples."""

    def __init__(self, began_s: float) -> None:
        self.began_s = self.ended_s = began_s
        self.refused = 0
        self.sampled = 0
        self.cpu_s = 0.0
        self.shards: dict[ShardId, _Tally] = {}
        self.keys: SpaceSaving[tuple[ShardId, bytes, bool]] = SpaceSaving(KEYS)


class Meter:
    """One for each node. Not for several threads."""

    def __init__(self, node: str, *, now_s: float, chance: Random) -> None:
        self._node = node
        self._random = chance.random
        self._slice = _Slice(now_s)
        self._window: deque[_Slice] = deque()
        self._frontiers: dict[ShardId, Frontier] = {}
        self._each = 1
        """The sampling interval, in operations."""
        self._skip = 1
        """Operations until the next one that is."""
        self._cpu_s: float | None = None
        self._latest = NodeSample(node, 0.0, 0.0, ())

    def count(self, shard: ShardId, key: bytes, place: bytes, reads: bool, size: int) -> None:
        """An operation was served here: a write or linearizable read of a shard that this node leads, or a
        read that it answers as a follower or by a rule (`Cached`).

        `key` is the client's word, without what a rule adds to it; `place` is where it lies after all. `size`
        is that of key and value in bytes.
        """
        if self.is_due():
            self.record(shard, key, place, reads, size)

    def is_due(self) -> bool:
        """Counts one operation; replaces `count` where its arguments are costly to compute. Returns True if
        the caller must pass this operation to `record`."""
        self._skip -= 1
        return not self._skip

    def refuse(self) -> None:
        """One was refused for want of capacity."""
        self._slice.refused += 1

    def sample(self, now_s: float, keys: Mapping[ShardId, int], cpu_s: float = 0.0) -> NodeSample:
        """The last seconds. Asked again within SHORTEST_SLICE_S it answers the same.

        `keys` has the shards that this node leads now, each with the number of keys in it; `cpu_s` is what
        the process has used so far, to be divided among the shards.
        """
        done = self._slice
        if now_s - done.began_s < SHORTEST_SLICE_S:
            return self._latest
        done.ended_s = now_s
        done.cpu_s = 0.0 if self._cpu_s is None else max(0.0, cpu_s - self._cpu_s)
        self._cpu_s = cpu_s
        self._window.append(done)
        while self._window[0].ended_s <= now_s - WINDOW_S:
            self._window.popleft()
        operations = sum(tally.reads + tally.writes for tally in done.shards.values())
        self._each = max(1, round(operations / SAMPLE_SIZE))
        self._slice = _Slice(now_s)
        self._frontiers = {shard: each for shard, each in self._frontiers.items() if shard in keys}
        for frontier in self._frontiers.values():
            frontier.turn()
        self._latest = self._sum_up(keys)
        return self._latest

    def record(self, shard: ShardId, key: bytes, place: bytes, reads: bool, size: int) -> None:
        """Records the details of an operation for which `is_due` returned True."""
        now = self._slice
        tally = now.shards.get(shard)
        if tally is None:
            tally = now.shards[shard] = _Tally()
        weight = self._each
        tally.data_bytes += size * weight
        if len(place) > LONGEST_KEY:
            place = place[:LONGEST_KEY]
        tally.places.append((place, weight))
        if reads:
            tally.reads += weight
        else:
            tally.writes += weight
            frontier = self._frontiers.get(shard)
            if frontier is None:
                frontier = self._frontiers[shard] = Frontier()
            series = frontier.goes_beyond(place)
            if series is not None:
                ahead, highest = tally.ahead.get(series, (0, b""))
                tally.ahead[series] = ahead + weight, max(highest, key[:LONGEST_KEY])
        if len(key) <= LONGEST_KEY:
            now.keys.add((shard, key, reads), weight)
        now.sampled += 1
        if now.sampled % SAMPLE_SIZE == 0:
            self._each *= 2
        # Distances vary, up to twice the mean: of a load that comes in rounds not always the same key is met.
        self._skip = 1 if self._each == 1 else 1 + int(self._random() * (2 * self._each - 1))

    def _sum_up(self, keys: Mapping[ShardId, int]) -> NodeSample:
        window = self._window
        seconds = window[-1].ended_s - window[0].began_s
        tallies: dict[ShardId, list[_Tally]] = {shard: [] for shard in keys}
        for each in window:
            for shard, tally in each.shards.items():
                tallies.setdefault(shard, []).append(tally)
        served = sum(tally.reads + tally.writes for many in tallies.values() for tally in many)
        hot = self._hot_keys(seconds, HOT_SHARE * served)
        data_bytes = sum(tally.data_bytes for many in tallies.values() for tally in many)
        work = served + data_bytes / BYTES_LIKE_AN_OPERATION
        cpu = sum(each.cpu_s for each in window) / seconds / work if work else 0.0
        return NodeSample(
            node=self._node,
            served=served / seconds,
            refused=sum(each.refused for each in window) / seconds,
            shards=tuple(
                _shard_sample(shard, many, seconds, cpu, keys.get(shard), hot.get(shard, ()))
                for shard, many in sorted(tallies.items())
            ),
        )

    def _hot_keys(self, seconds: float, least: float) -> dict[ShardId, tuple[KeySample, ...]]:
        rates: dict[ShardId, dict[bytes, list[float]]] = {}
        for (shard, key, reads), count in merged([each.keys for each in self._window]).items():
            if count > least:
                rates.setdefault(shard, {}).setdefault(key, [0.0, 0.0])[not reads] = count / seconds
        return {
            shard: tuple(
                KeySample(key, *rate)
                for key, rate in sorted(of.items(), key=lambda each: -sum(each[1]))[:HOT_KEYS]
            )
            for shard, of in rates.items()
        }


def _shard_sample(
    shard: ShardId,
    tallies: list[_Tally],
    seconds: float,
    cpu: float,
    keys: int | None,
    hot: tuple[KeySample, ...],
) -> ShardSample:
    """`cpu` is what one operation without data takes, as a share of a core over all of the window. `keys` is
    None where the node does not lead the shard."""
    reads, writes = sum(each.reads for each in tallies), sum(each.writes for each in tallies)
    data_bytes = sum(each.data_bytes for each in tallies)
    beyond, frontier = _most_ahead(tallies)
    return ShardSample(
        shard=shard,
        reads=reads / seconds,
        writes=writes / seconds,
        data_bytes=data_bytes / seconds,
        cpu=cpu * (reads + writes + data_bytes / BYTES_LIKE_AN_OPERATION),
        keys=keys or 0,
        hot=hot,
        balance=balance(place for each in tallies for place in each.places),
        ahead=beyond / writes if writes else 0.0,
        frontier=frontier,
        led=keys is not None,
    )


def _most_ahead(tallies: list[_Tally]) -> tuple[int, bytes | None]:
    """Returns the fastest-growing series' writes beyond the end, and its highest key."""
    series: dict[bytes, tuple[int, bytes]] = {}
    for tally in tallies:
        for name, (ahead, highest) in tally.ahead.items():
            before = series.get(name, (0, b""))
            series[name] = before[0] + ahead, max(before[1], highest)
    return max(series.values(), default=(0, None))


def balance(places: Iterable[tuple[bytes, float]]) -> bytes | None:
    """The place before which most nearly half of the weight lies; None with fewer than ENOUGH, or where one
    place alone has more than half."""
    ordered = sorted(places)
    if len(ordered) < ENOUGH:
        return None
    half = sum(weight for _, weight in ordered) / 2
    best, distance = None, half
    before = here = 0.0
    last = ordered[0][0]
    for place, weight in ordered:
        if place != last:
            if here > half:
                return None
            if abs(before - half) < distance:
                best, distance = place, abs(before - half)
            last, here = place, 0.0
        before += weight
        here += weight
    return None if here > half else best
