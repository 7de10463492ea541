"""Measures the load on the shards that a node leads or serves reads for.

`count` is called for every operation, so it usually only decrements a counter. At low load every operation is
sampled; at higher load about 1,000 per second are, at random intervals. With n samples in the window, a key
or shard with the share p of a node's load is estimated as p, with a standard deviation of sqrt(p (1 - p) /
n). With 3,000 samples the estimate is within 2 percentage points 19 times out of 20. Space-Saving may add 1 /
`KEY_COUNTERS` of the load to a key.

Time is cut into slices, each from one call of `sample` to the next. The window consists of the slices of the
last `WINDOW_S` seconds.
"""

from collections import Counter, deque
from collections.abc import Iterable, Mapping
from itertools import chain
from random import Random

from faultlab.contract.facts.sharding import LoadInterval

from ..placement.shard_map import ShardId
from .contract import KeySample, NodeSample, ShardSample
from .frontier import Frontier
from .space_saving import SpaceSaving, merge_counts

WINDOW_S = 3.0
MIN_SLICE_S = 0.25
SAMPLE_SIZE = 500
"""The number of samples in a slice after which the sampling rate halves."""
KEY_COUNTERS = 128
"""The number of counters with which Space-Saving tracks the busiest keys."""
MAX_HOT_KEYS = 8
"""The maximum number of hot keys reported per shard."""
MIN_HOT_SHARE = 0.01
"""Keys with a smaller share of the node's load are not reported."""
MAX_KEY_BYTES = 1024
"""Longer keys are never reported as hot, and only their prefixes locate the load."""
MIN_BALANCE_SAMPLES = 20
"""The minimum number of samples for reporting a balance point."""
BYTES_PER_OPERATION_COST = 16_384
"""This many bytes are assumed to cost as much CPU as an operation does without any."""


class _Tally:
    """The load on one shard during one time slice."""

    __slots__ = ("ahead", "data_bytes", "reads", "tokens", "writes")

    def __init__(self) -> None:
        self.reads = self.writes = self.data_bytes = 0.0
        self.ahead: dict[bytes, tuple[int, bytes]] = {}
        """For each series (frontier.py): the number of writes that extended it, and their highest key."""
        self.tokens: list[tuple[bytes, float]] = []
        """The token of each sampled operation, with the number of operations that the sample represents."""


class _Slice:
    """The load on all shards between two calls of `Meter.sample`."""

    def __init__(self, began_s: float) -> None:
        self.began_s = self.ended_s = began_s
        self.refused = 0
        self.sampled = 0
        self.cpu_s = 0.0
        self.shards: dict[ShardId, _Tally] = {}
        self.keys: SpaceSaving[tuple[ShardId, bytes, bool]] = SpaceSaving(KEY_COUNTERS)


class Meter:
    """Measures the load of one node by sampling its operations. Not thread-safe."""

    def __init__(self, node: str, *, now_s: float, rng: Random) -> None:
        self._node = node
        self._random = rng.random
        self._slice = _Slice(now_s)
        self._window: deque[_Slice] = deque()
        self._frontiers: dict[ShardId, Frontier] = {}
        self._interval = 1
        """The sampling interval, in operations."""
        self._countdown = 1
        """The number of operations until the next one is sampled."""
        self._cpu_s: float | None = None
        self._latest = NodeSample(node, 0.0, 0.0, ())

    def count(self, shard: ShardId, key: bytes, token: bytes, is_read: bool, size: int) -> None:
        """Counts an operation that this node served.

        That is a write or linearizable read of a shard that the node leads, or a read that it served as a
        follower or from its cache. `key` is the key as the client sent it, and `token` is its position in the
        shard map after any key rule is applied. `size` is the size of key and value in bytes.
        """
        if self.should_sample():
            self.record(shard, key, token, is_read, size)

    def should_sample(self) -> bool:
        """Counts one operation, and returns whether the caller must pass it to `record`.

        Use this instead of `count` if the arguments are costly to compute.
        """
        self._countdown -= 1
        return not self._countdown

    def count_refusal(self) -> None:
        """Counts an operation that was refused for lack of capacity."""
        self._slice.refused += 1

    def sample(self, now_s: float, key_counts: Mapping[ShardId, int], cpu_s: float = 0.0) -> NodeSample:
        """Ends the current slice, and returns the node's load over the window.

        A second call within `MIN_SLICE_S` returns the same sample. `key_counts` maps each shard that this
        node leads to its number of keys. `cpu_s` is the CPU time that the process has used so far, which is
        divided among the shards.
        """
        finished = self._slice
        if now_s - finished.began_s < MIN_SLICE_S:
            return self._latest
        finished.ended_s = now_s
        finished.cpu_s = 0.0 if self._cpu_s is None else max(0.0, cpu_s - self._cpu_s)
        self._cpu_s = cpu_s
        self._window.append(finished)
        while self._window[0].ended_s <= now_s - WINDOW_S:
            self._window.popleft()
        operations = sum(tally.reads + tally.writes for tally in finished.shards.values())
        self._interval = max(1, round(operations / SAMPLE_SIZE))
        self._slice = _Slice(now_s)
        self._frontiers = {
            shard: frontier for shard, frontier in self._frontiers.items() if shard in key_counts
        }
        for frontier in self._frontiers.values():
            frontier.end_slice()
        self._latest = self._summarize_window(key_counts)
        return self._latest

    def record(self, shard: ShardId, key: bytes, token: bytes, is_read: bool, size: int) -> None:
        """Tallies an operation for which `should_sample` returned True, weighted by the sampling interval.

        Also draws the gap to the next sample, and doubles the interval after every SAMPLE_SIZE samples. See
        `count`.
        """
        current = self._slice
        tally = current.shards.get(shard)
        if tally is None:
            tally = current.shards[shard] = _Tally()
        weight = self._interval
        tally.data_bytes += size * weight
        if len(token) > MAX_KEY_BYTES:
            token = token[:MAX_KEY_BYTES]
        tally.tokens.append((token, weight))
        if is_read:
            tally.reads += weight
        else:
            tally.writes += weight
            frontier = self._frontiers.get(shard)
            if frontier is None:
                frontier = self._frontiers[shard] = Frontier()
            series = frontier.record_write(token)
            if series is not None:
                ahead, highest = tally.ahead.get(series, (0, b""))
                tally.ahead[series] = ahead + weight, max(highest, key[:MAX_KEY_BYTES])
        if len(key) <= MAX_KEY_BYTES:
            current.keys.add((shard, key, is_read), weight)
        current.sampled += 1
        if current.sampled % SAMPLE_SIZE == 0:
            self._interval *= 2
        # A random gap of up to twice the mean avoids always sampling the same key of a periodic load.
        self._countdown = 1 if self._interval == 1 else 1 + int(self._random() * (2 * self._interval - 1))

    def _summarize_window(self, key_counts: Mapping[ShardId, int]) -> NodeSample:
        """Combines the window's time slices into the node's sample: rates, costs and hot keys by shard."""
        window = self._window
        seconds = window[-1].ended_s - window[0].began_s
        tallies: dict[ShardId, list[_Tally]] = {shard: [] for shard in key_counts}
        for time_slice in window:
            for shard, tally in time_slice.shards.items():
                tallies.setdefault(shard, []).append(tally)
        all_tallies = list(chain.from_iterable(tallies.values()))
        served = sum(tally.reads + tally.writes for tally in all_tallies)
        hot = self._find_hot_keys(seconds, MIN_HOT_SHARE * served)
        data_bytes = sum(tally.data_bytes for tally in all_tallies)
        work = served + data_bytes / BYTES_PER_OPERATION_COST
        cpu = sum(time_slice.cpu_s for time_slice in window) / seconds / work if work else 0.0
        return NodeSample(
            node=self._node,
            served=served / seconds,
            refused=sum(time_slice.refused for time_slice in window) / seconds,
            shards=tuple(
                _summarize_shard(
                    shard, shard_tallies, seconds, cpu, key_counts.get(shard), hot.get(shard, ())
                )
                for shard, shard_tallies in sorted(tallies.items())
            ),
            latest=self._summarize_slice(window[-1]),
        )

    def _summarize_slice(self, time_slice: _Slice) -> LoadInterval:
        """Returns the load of one slice alone."""
        seconds = time_slice.ended_s - time_slice.began_s
        rates = {shard: (tally.reads + tally.writes) / seconds for shard, tally in time_slice.shards.items()}
        keys: Counter[str] = Counter()
        for (_, key, _), count in merge_counts([time_slice.keys]).items():
            keys[key.decode("utf-8", "replace")] += round(count)
        return LoadInterval(
            self._node,
            round(seconds, 3),
            served=round(sum(rates.values()), 1),
            refused=round(time_slice.refused / seconds, 1),
            shards={f"shard {shard}": round(rate, 1) for shard, rate in rates.items() if shard},
            keys={key: round(count / seconds, 1) for key, count in keys.most_common(MAX_HOT_KEYS)},
        )

    def _find_hot_keys(self, seconds: float, min_count: float) -> dict[ShardId, tuple[KeySample, ...]]:
        """Returns each shard's busiest keys, counting reads or writes only if they exceed `min_count`."""
        rates: dict[ShardId, dict[bytes, list[float]]] = {}  # Each list is [reads, writes] per second.
        counts = merge_counts([time_slice.keys for time_slice in self._window])
        for (shard, key, is_read), count in counts.items():
            if count > min_count:
                rates.setdefault(shard, {}).setdefault(key, [0.0, 0.0])[0 if is_read else 1] = count / seconds
        hot_keys: dict[ShardId, tuple[KeySample, ...]] = {}
        for shard, key_rates in rates.items():
            samples = [KeySample(key, reads, writes) for key, (reads, writes) in key_rates.items()]
            samples.sort(key=lambda sample: -(sample.reads + sample.writes))
            hot_keys[shard] = tuple(samples[:MAX_HOT_KEYS])
        return hot_keys


def _summarize_shard(
    shard: ShardId,
    tallies: list[_Tally],
    seconds: float,
    cpu: float,
    keys: int | None,
    hot: tuple[KeySample, ...],
) -> ShardSample:
    """Combines one shard's tallies from a window of `seconds` into its sample.

    `cpu` is the cost of one operation without data, as a share of a core over the whole window. `keys` is the
    shard's number of keys, or None if the node does not lead the shard.
    """
    reads = sum(tally.reads for tally in tallies)
    writes = sum(tally.writes for tally in tallies)
    data_bytes = sum(tally.data_bytes for tally in tallies)
    ascending_writes, frontier = _find_fastest_series(tallies)
    return ShardSample(
        shard=shard,
        reads=reads / seconds,
        writes=writes / seconds,
        data_bytes=data_bytes / seconds,
        cpu=cpu * (reads + writes + data_bytes / BYTES_PER_OPERATION_COST),
        keys=keys or 0,
        hot=hot,
        balance=find_balance_point(chain.from_iterable(tally.tokens for tally in tallies)),
        ahead=ascending_writes / writes if writes else 0.0,
        frontier=frontier,
        led=keys is not None,
    )


def _find_fastest_series(tallies: list[_Tally]) -> tuple[int, bytes | None]:
    """Returns the number of writes that extended the fastest-growing series, and that series' highest key."""
    series: dict[bytes, tuple[int, bytes]] = {}
    for tally in tallies:
        for name, (ahead, highest) in tally.ahead.items():
            total_ahead, highest_so_far = series.get(name, (0, b""))
            series[name] = total_ahead + ahead, max(highest_so_far, highest)
    return max(series.values(), default=(0, None))


def find_balance_point(weighted_tokens: Iterable[tuple[bytes, float]]) -> bytes | None:
    """Returns the token that divides the total weight most evenly.

    Returns None for fewer than `MIN_BALANCE_SAMPLES` samples, or if one token has more than half of the
    weight.
    """
    ordered = sorted(weighted_tokens)
    if len(ordered) < MIN_BALANCE_SAMPLES:
        return None
    half = sum(weight for _, weight in ordered) / 2
    best = None
    best_distance = half
    weight_before = token_weight = 0.0
    previous_token = ordered[0][0]
    for token, weight in ordered:
        if token != previous_token:
            if token_weight > half:
                return None
            if abs(weight_before - half) < best_distance:
                best = token
                best_distance = abs(weight_before - half)
            previous_token = token
            token_weight = 0.0
        weight_before += weight
        token_weight += weight
    return None if token_weight > half else best
