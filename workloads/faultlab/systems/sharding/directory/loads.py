"""The load samples of all nodes, collected by the directory's leader."""

from collections import defaultdict, deque
from collections.abc import Collection
from itertools import chain
from statistics import fmean

import msgspec

from faultlab.contract.facts.sharding import MAX_INTERVAL_S, LoadInterval
from faultlab.contract.sharding import KeyLoad, LoadSample

from ..mitigator.contract import NodeSample, ShardSample
from ..placement.shard_map import ShardId

STALE_S = 2.0
"""A node that has sent no sample for this long counts as serving nothing."""
MAX_INTERVALS = 8
"""How many of each node's latest intervals are kept."""

_encoder = msgspec.msgpack.Encoder()
_decoder = msgspec.msgpack.Decoder(NodeSample)


def encode_sample(sample: NodeSample) -> bytes:
    """Encodes a load sample for the wire."""
    return _encoder.encode(sample)


def decode_sample(data: bytes) -> NodeSample:
    """Decodes a load sample; raises MsgspecError."""
    return _decoder.decode(data)


class LoadSamples:
    """The latest sample of each node, and its latest intervals."""

    def __init__(self) -> None:
        self._samples: dict[str, tuple[float, NodeSample]] = {}
        self._intervals: dict[str, deque[tuple[float, LoadInterval]]] = {}

    def add(self, now_s: float, sample: NodeSample) -> None:
        """Stores a node's latest sample."""
        self._samples[sample.node] = now_s, sample
        interval = sample.latest or LoadInterval(sample.node, 0.5, sample.served, sample.refused, {})
        self._intervals.setdefault(sample.node, deque(maxlen=MAX_INTERVALS)).append((now_s, interval))

    def list_intervals(self, since_s: float, now_s: float, keys: Collection[str]) -> tuple[LoadInterval, ...]:
        """Returns the intervals that have arrived since `since_s`, each with its age and only these keys.

        One that arrived at that very time is included: it may have come just after the previous call.
        """
        intervals: list[LoadInterval] = []
        for at_s, interval in chain.from_iterable(self._intervals.values()):
            if at_s >= since_s:
                rates = interval.keys and {key: rate for key, rate in interval.keys.items() if key in keys}
                intervals.append(msgspec.structs.replace(interval, age_s=round(now_s - at_s, 3), keys=rates))
        return tuple(intervals)

    def get_last_second(self, node: str, now_s: float) -> tuple[float, float] | None:
        """Returns the rates that a node served and refused in its last two intervals; None if unknown."""
        latest = list(self._intervals.get(node, ()))[-2:]
        intervals = [interval for _, interval in latest if interval.seconds <= MAX_INTERVAL_S]
        if not intervals or now_s - latest[-1][0] > MAX_INTERVAL_S or intervals[-1] is not latest[-1][1]:
            return None
        seconds = [interval.seconds for interval in intervals]
        served = fmean((interval.served for interval in intervals), seconds)
        return served, fmean((interval.refused for interval in intervals), seconds)

    def get_recent(self, now_s: float) -> list[NodeSample]:
        """Returns the samples that are younger than STALE_S."""
        return [sample for at_s, sample in self._samples.values() if now_s - at_s < STALE_S]

    def get_shard_rates(self, now_s: float) -> dict[ShardId, float]:
        """Returns each shard's operations per second, summed over all nodes.

        Leaves out shard 0, which is reported by groups that do not know their shard yet.
        """
        rates: defaultdict[ShardId, float] = defaultdict(float)
        for _, shard in self._list_shard_samples(now_s):
            if shard.shard:
                rates[shard.shard] += shard.reads + shard.writes
        return dict(rates)

    def get_shard_costs(self, now_s: float) -> dict[ShardId, tuple[float, float]]:
        """Returns each shard's (bytes per second, share of a core), summed over the nodes' recent samples."""
        costs: defaultdict[ShardId, tuple[float, float]] = defaultdict(lambda: (0.0, 0.0))
        for _, shard in self._list_shard_samples(now_s):
            data_bytes, cpu = costs[shard.shard]
            costs[shard.shard] = data_bytes + shard.data_bytes, cpu + shard.cpu
        return dict(costs)

    def get_key_counts(self, now_s: float) -> dict[ShardId, int]:
        """Returns each shard's number of keys, as reported by its leader."""
        return {shard.shard: shard.keys for _, shard in self._list_shard_samples(now_s) if shard.led}

    def get_leaders(self, now_s: float) -> dict[ShardId, str]:
        """Returns each shard's leader, as reported by the nodes."""
        return {shard.shard: node for node, shard in self._list_shard_samples(now_s) if shard.led}

    def summarize(self, now_s: float) -> LoadSample:
        """Returns the mean load of nodes and shards, and who leads each shard."""
        return LoadSample(
            nodes={sample.node: round(sample.served, 1) for sample in self.get_recent(now_s)},
            shards={f"shard {shard}": round(rate, 1) for shard, rate in self.get_shard_rates(now_s).items()},
            led={f"shard {shard}": node for shard, node in self.get_leaders(now_s).items()},
        )

    def max_to_mean(self, now_s: float) -> float | None:
        """Returns the busiest node's load divided by the mean; None without load."""
        served = [sample.served for sample in self.get_recent(now_s)]
        return max(served) * len(served) / sum(served) if sum(served) > 0 else None

    def find_hot_keys(self, now_s: float, count: int = 8) -> tuple[KeyLoad, ...]:
        """Returns the store's `count` busiest keys with their share of all operations, busiest first."""
        total = sum(sample.served for sample in self.get_recent(now_s))
        rates: defaultdict[bytes, float] = defaultdict(float)
        for _, shard in self._list_shard_samples(now_s):
            for key in shard.hot:
                rates[key.key] += key.reads + key.writes
        hottest = sorted(rates, key=lambda name: -rates[name])[:count]
        if not total:
            return ()
        return tuple(KeyLoad(name.decode("utf-8", "replace"), rates[name] / total) for name in hottest)

    def _list_shard_samples(self, now_s: float) -> list[tuple[str, ShardSample]]:
        """Returns every recent shard sample with the node that sent it."""
        shards: list[tuple[str, ShardSample]] = []
        for sample in self.get_recent(now_s):
            shards += [(sample.node, shard) for shard in sample.shards]
        return shards
