"""The overhead of hot spot metering on a ShardedStore node, per operation and at a given load.

    python benchmarks/meter.py
    python benchmarks/meter.py --rate 30000

Operations are counted as a node with 16 shards would, keys drawn by Zipf 0.99, and summed up twice a second.
"""

import argparse
from itertools import accumulate
from random import Random
from time import process_time

from faultlab.systems.sharding.mitigator.meter import Meter
from faultlab.systems.sharding.placement.space import TokenSpace

SHARDS = 16
KEYS = 10_000
SLICE_S = 0.5


def main() -> None:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--rate", type=int, default=15_000, help="operations a second")
    parser.add_argument("--seconds", type=int, default=20, help="of load, not of waiting")
    arguments = parser.parse_args()
    chance = Random(1)
    space = TokenSpace()
    keys = [b"user:%06d" % number for number in range(KEYS)]
    weights = list(accumulate((rank + 1) ** -0.99 for rank in range(KEYS)))
    a_slice = [
        (hash(key) % SHARDS, key, space.token_of(key), chance.random() < 0.5, 64)
        for key in chance.choices(keys, cum_weights=weights, k=int(arguments.rate * SLICE_S))
    ]
    meter = Meter("demo-0", now_s=0.0, rng=chance)
    held = dict.fromkeys(range(SHARDS), KEYS // SHARDS)
    counting = summing = looping = 0.0
    slices = int(arguments.seconds / SLICE_S)
    for number in range(slices):
        began = process_time()
        for _shard, _key, _place, _reads, _size in a_slice:
            pass
        looped = process_time()
        for shard, key, location, reads, size in a_slice:
            meter.count(shard, key, location, reads, size)
        counted = process_time()
        meter.sample((number + 1) * SLICE_S, held)
        summing += process_time() - counted
        counting += counted - looped
        looping += looped - began
    counting -= looping
    seconds = slices * SLICE_S
    print(f"an operation: {counting / slices / len(a_slice) * 1e9:.0f} ns")
    print(f"a sample: {summing / slices * 1e3:.1f} ms")
    print(f"at {arguments.rate} operations/s: {(counting + summing) / seconds:.2%} of a core")


if __name__ == "__main__":
    main()
